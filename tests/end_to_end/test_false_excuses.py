"""A mistake stays INVALID although the server's own figures, or a fault elsewhere, seem to explain its harm."""

import json

import pytest
from mistakes.source_edits import Edit, returns
from suite.command_line import in_process

EXPIRY = "broker.groups.offset_expiry:OffsetExpiry._has_expired"
FORGETS_OFFSETS = Edit(
    "broker.groups.offsets:GroupOffsets.handle_offset_fetch", "offsets.get((request.group, wanted))", "None"
)
COMMIT = {"at": "3s", "f": "commit-offsets", "client": 0, "group": "billing", "offsets": [["orders", 0, 2]]}
FETCH = {"at": "9s", "f": "final-offsets", "client": 0, "group": "billing", "partitions": ["orders-0"]}


def topic(name, replicas, configs=None):
    """Return the operations that create a topic and write four records."""
    placement = {"partitions": -1, "replication_factor": -1, "assignments": [replicas], "configs": configs or {}}
    write = {"topic": name, "partition": 0, "count": 1, "acks": -1, "idempotent": False}
    return [
        {"at": "600ms", "f": "create-topic", "client": 0, "key": name, "retry": True, **placement},
        {"at": "1200ms", "f": "produce", "client": 0, "times": 4, "every": "20ms", **write},
    ]


@pytest.fixture
def broken_rules(tmp_path, monkeypatch, capsys):
    """Return a function that runs a schedule without a mistake, which must pass, and then with it."""

    fencepost = in_process(monkeypatch, capsys)

    def rules_of(mistake, workload, faults=(), *options):
        path = tmp_path / "schedule.json"
        faults = faults or [{"kind": "pause", "at": "1s", "duration": "1ms", "target": "node 3"}]
        path.write_text(json.dumps({"duration": "12s", "faults": faults, "workload": workload}))
        command = [
            "run",
            "--seed",
            "1",
            "--schedule",
            str(path),
            "--store",
            str(tmp_path),
            "--json",
            "--brokers",
            "4",
            *options,
        ]
        code, out, errors = fencepost(*command)
        assert code == 0, errors or out
        with mistake.applied():
            claims = json.loads(fencepost(*command)[1])["claims"]
        return {rule for claim in claims for rule, counts in claim["rules"].items() if counts.get("violated")}

    return rules_of


@pytest.mark.parametrize(
    ("limit", "measured", "wrong"),
    [("retention.ms", "self._node.wall_us", "-10**12"), ("retention.bytes", "BYTES_PER_RECORD", "10**6")],
)
def test_retention_does_not_go_by_the_brokers_own_figures(broken_rules, limit, measured, wrong):
    settings = ("log.retention.check.interval.ms=200", "log.initial.task.delay.ms=10", "log.roll.ms=10")
    options = [f"--broker-property={setting}" for setting in settings]
    mistake = Edit("broker.partition_log:PartitionLog.next_batch", measured, wrong)
    assert "OnlyExpiredPrefixDeleted" in broken_rules(
        mistake, topic("orders", [1, 2, 3], {limit: "100000"}), (), *options
    )


def test_a_share_group_starts_where_its_setting_says(broken_rules):
    setting = {"f": "alter-group-config", "key": "jobs", "name": "share.auto.offset.reset", "value": "earliest"}
    poll = {"f": "share-poll", "client": 1, "group": "jobs", "topics": ["orders"], "answers": ["accept"]}
    workload = [
        *topic("orders", [1, 2, 3]),
        {"at": "2s", "client": 0, **setting},
        {"at": "3s", "times": 5, "every": "400ms", **poll},
    ]
    mistake = Edit("broker.share.partition:SharePartition._reset_offset", "", "reset = 'latest'")
    assert broken_rules(mistake, workload) == {"ShareRecordDelivered"}


def test_the_clock_of_another_node_expires_no_offset(broken_rules):
    jump = {"kind": "clock-jump", "at": "2s", "offset": "90s", "target": "standby-controller"}
    settings = (
        "--broker-property",
        "offsets.retention.minutes=1",
        "--broker-property",
        "offsets.retention.check.interval.ms=500",
    )
    workload = [*topic("orders", [1, 2, 3]), COMMIT, FETCH]
    assert "OffsetKeptForRetention" in broken_rules(returns(EXPIRY, True), workload, [jump], *settings)


@pytest.mark.parametrize("kind", ["power-loss", "wiped-disk"])
def test_the_loss_of_another_topic_excuses_no_missing_offset(broken_rules, kind):
    loss = {"kind": kind, "at": "1500ms", "duration": "200ms", "target": "node 4", "beyond": True}
    workload = [*topic("orders", [1, 2, 3]), *topic("other", [4], {"min.insync.replicas": "1"}), COMMIT, FETCH]
    assert "CommittedOffsetReadable" in broken_rules(FORGETS_OFFSETS, workload, [loss])


def test_a_held_message_of_the_controller_to_itself_excuses_no_late_election(broken_rules):
    sent = {"point": "sent:UpdateMetadataResponse", "from": "400ms", "on": "active-controller"}
    faults = [
        {"kind": "hold-message", "at_point": sent, "duration": "11s", "target": "here"},
        {"kind": "kill", "at": "2s", "duration": "10s", "target": "node 4"},
    ]
    mistake = Edit("zk_controller.broker_events:BrokerEvents._apply", "", "if dead: return")
    assert "LeaderBoundedTime" in broken_rules(mistake, topic("orders", [4, 2, 3]), faults, "--mode", "zk")
