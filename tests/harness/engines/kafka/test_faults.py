"""The effect on whole Kafka of each fault that only virtual time has. The runs share a JVM."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from suite.prerequisites import providing

from fencepost import user_rule
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.engines.kafka import jvms
from fencepost.harness.engines.kafka.engine import KafkaEngine
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.spec.operations.reading import read_written
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.history import History, read_history
from fencepost.model.configuration.shape import Shape

pytestmark = pytest.mark.needs("java")
CREATION = {"at": "100ms", "client": 0, "f": "create-topic", "key": "orders", "partitions": 1, "configs": {}}
WRITES = {"at": "1s", "times": 8, "every": "400ms", "client": 0, "f": "produce", "topic": "orders", "partition": 0}
WORKLOAD = [
    CREATION | {"replication_factor": 3, "assignments": [[1, 2, 3]]},
    WRITES | {"count": 1, "acks": -1, "idempotent": False},
]


@pytest.fixture(scope="module", autouse=True)
def _shared_jvm() -> Iterator[None]:
    with providing("kafka"):
        kafka_artifacts("4.4.0")
    yield
    jvms.close_kept_jvm()


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def report_of(
    fencepost: Command, *faults: object, mode: str = "kraft", workload: Sequence[object] = (), **properties: Any
) -> Any:
    simulation = {"properties": properties}
    schedule = {
        "mode": mode,
        "duration": "5s",
        "simulation": simulation,
        "faults": faults,
        "workload": [*WORKLOAD, *workload],
    }
    Path("schedule.json").write_text(json.dumps(schedule))
    _, out, err = fencepost(
        "real", "kafka", "--virtual-time", "--json", "--schedule", "schedule.json", "--clients", "1"
    )
    assert out, err
    return json.loads(out)


def valid_run(fencepost: Command, *faults: object, **options: Any) -> list[Event]:
    report = report_of(fencepost, *faults, **options)
    assert report["verdict"] == "valid", (report["gaps"], report["violations"][:1])
    return list(read_history(Path(report["run_directory"], "history.jsonl")).events)


def first(events: list[Event], f: str, after_us: int = 0, type_: str | None = None) -> Event:
    return next(one for one in events if one.f == f and one.time_us >= after_us and type_ in (None, one.type))


def test_a_held_request_is_appended_when_it_is_released(fencepost: Command) -> None:
    events = valid_run(fencepost, "hold-message at sent:ProduceRequest for 300ms")
    held = first(events, "hold-message")
    assert 300_000 <= first(events, "log-append", held.time_us).time_us - held.time_us < 330_000


def test_a_reset_in_place_of_a_response_leaves_an_appended_write_in_doubt(fencepost: Command) -> None:
    events = valid_run(fencepost, "reset-at-message at sent:ProduceResponse")
    reset = first(events, "reset-at-message")
    ended = first(events, "produce", reset.time_us)
    assert (reset.node, ended.type, ended.error) == (1, "info", "DISCONNECTED")
    assert ended.value["records"][0] in dict(first(events, "final-read", type_=OK).value["records"]).values()


def test_a_fault_hits_at_the_very_moment_of_a_change_of_role_or_of_an_fsync(fencepost: Command) -> None:
    syncing = {"point": "syncing:log", "from": "4s", "on": "controller"}
    faults = (
        "kill active-controller at 2s for 1s",
        "pause here at raft.became-leader for 50ms",
        {"kind": "power-loss", "target": "here", "duration": "500ms", "at_point": syncing},
    )
    events = valid_run(fencepost, *faults)
    elected = next(one for one in events if isinstance(one, ev.RaftState) and one.state == "leader" and one.time_us)
    pause, loss = first(events, "pause"), first(events, "power-loss")
    appended = next(one for one in events[elected.index :] if (one.f, one.node) == ("raft-append", elected.node))
    assert (pause.node, pause.time_us) == (elected.node, appended.time_us)
    assert first(events, "disk-lost", loss.time_us).node == loss.node


def test_only_the_chosen_write_fails_and_an_access_fault_that_meets_none_is_unknown(fencepost: Command) -> None:
    failing = {"kind": "write-error", "target": "node 1", "file": "orders-0", "call": 2, "times": 1}
    idle = {"kind": "read-error", "target": "node 2", "call": 100_000}
    report = report_of(fencepost, *(fault | {"at": "1700ms", "duration": "2s"} for fault in (failing, idle)))
    events = list(read_history(Path(report["run_directory"], "history.jsonl")).events)
    assert (report["verdict"], report["violations"]) == ("unknown", [])
    assert (first(events, "write-error").error, first(events, "read-error").error) == (None, "no read met it")
    assert 2_200_000 <= first(events, "disk-failed").time_us < 2_300_000, "the write of 1.8 s succeeds"
    assert first(events, "node-started", 1).time_us == 3_700_000


def test_slow_reads_prolong_a_coordinators_load_and_faults_wait_for_its_points(fencepost: Command) -> None:
    commit = {"at": "1s", "client": 0, "f": "commit-offsets", "group": "g", "offsets": [["orders", 0, 0]]}
    loading, loaded = ({"point": f"coordinator.{point}", "from": "2500ms"} for point in ("loading", "loaded"))
    slow = {"kind": "slow-reads", "target": "here", "file": "__consumer_offsets-0", "delay": "100ms", "duration": "2s"}
    stop = {"kind": "shutdown", "target": {"role": "group-coordinator", "group": "g"}, "at": "2600ms", "duration": "2s"}
    faults = stop, slow | {"at_point": loading, "until": loaded}
    events = valid_run(fencepost, *faults, workload=[commit], **{"offsets.topic.num.partitions": "1"})
    slowed = first(events, "slow-reads")
    assert slowed.node != first(events, "shutdown").node
    assert 50_000 <= first(events, "ended-early").time_us - slowed.time_us < 1_000_000


def test_compaction_keeps_the_last_value_of_a_key_and_removes_a_deleted_one(fencepost: Command) -> None:
    configs = {"cleanup.policy": "compact", "segment.ms": 200, "delete.retention.ms": 100}
    write = WRITES | {"topic": "states", "count": 1, "acks": -1, "idempotent": True, "times": 1}
    workload = [
        CREATION | {"key": "states", "replication_factor": 3, "configs": configs | {"min.cleanable.dirty.ratio": 0}},
        *(write | {"at": "600ms", "key": key} for key in ("deleted", "kept", "kept")),
        write | {"at": "1s", "key": "deleted", "tombstone": True},
        write | {"at": "1500ms", "times": 6},
    ]
    events = valid_run(fencepost, workload=workload)
    read = next(one for one in events if isinstance(one, ev.FinalRead) and one.type == OK and one.key == "states-0")
    assert [(offset, record) for offset, record in read.records if "=" in record] == [(2, "kept=p0-2")]


def run_of_file(fencepost: Command, name: str, *options: str) -> tuple[Any, History]:
    schedule = Path(__file__).with_name("schedules") / f"{name}.json"
    arguments = "--real-kafka", "--json", "--seed", "1", "--controllers", "1", "--schedule", schedule, *options
    report = json.loads(fencepost("run", *arguments)[1])
    return report, read_history(Path(report["run_directory"], "history.jsonl"))


def violations_in(history: History, kind: type[Event], **changed: object) -> list[str]:
    """Return the broken rules after all events of a kind have got these values."""
    events = [one._replace(value=one.value | changed) if isinstance(one, kind) else one for one in history.events]
    return [found.rule for result in run_checkers(history.header, events) for found in result.violations]


def test_a_follower_rebuilds_its_log_from_the_remote_store_and_serves_it_as_the_leader(fencepost: Command) -> None:
    report, history = run_of_file(fencepost, "rebuilt-follower")
    assert report["verdict"] == "valid", (report["gaps"], report["violations"][:1])
    (reset,) = (one for one in history.events if isinstance(one, ev.LogReset))
    assert (reset.node, reset.log_start_offset, reset.segment is not None) == (2, 0, True)
    read = first(list(history.events), "final-read", type_=OK)
    assert len(read.value["records"]) == 17
    assert "CommittedOffsetInSomeTier" in violations_in(history, ev.SegmentCopying, start_offset=1)


def test_tiered_storage_and_a_store_fault_that_meet_no_segment_are_unknown(fencepost: Command) -> None:
    creation = CREATION | {"key": "tiered", "replication_factor": 3, "configs": {"remote.storage.enable": "true"}}
    report = report_of(fencepost, "store-outage at 2s for 1s", workload=[creation])
    gaps = " ".join(gap["message"] for gap in report["gaps"])
    assert report["verdict"] == "unknown"
    assert "no segment moved to the remote store" in gaps
    assert "was not injected (fault 0, store-outage" in gaps


def test_consumers_close_as_asked_after_wakeups_and_asynchronous_commits(fencepost: Command) -> None:
    report, history = run_of_file(fencepost, "java-calls")
    assert report["verdict"] == "valid", (report["gaps"], report["violations"][:1])
    assert first(list(history.events), "list-offsets", type_=OK).value["offset"] == 0, "its timestamp is skewed"
    for membership in ("leave", "remain"):
        assert violations_in(history, ev.Unsubscribe, membership=membership) == ["ConsumerClosesAsAsked"]


def test_consumers_pause_seek_and_commit_in_callbacks(fencepost: Command) -> None:
    report, history = run_of_file(fencepost, "java-seeks")
    assert report["verdict"] == "valid", (report["gaps"], report["violations"][:1])
    assert "PauseHoldsBackRecords" in violations_in(history, ev.Poll, paused=["orders-0"])
    assert {"LatestOffsetCommitted", "PollContinuesAtPosition"} <= {
        *violations_in(history, ev.ConsumerSought, offset=7)
    }


def test_consumers_have_the_given_rack_and_offset_reset(fencepost: Command) -> None:
    settings = "--consumer-property", "auto.offset.reset=latest", "--consumer-property", "client.rack=a"
    report, history = run_of_file(fencepost, "java-calls", *settings)
    assert report["verdict"] == "valid", (report["gaps"], report["violations"][:1])
    polls = (event for event in history.events if isinstance(event, ev.Poll) and event.type == OK)
    assert min(offset for poll in polls for offset, _ in poll.records.get("orders-0", ())) > 0
    assert (
        "client.rack"
        in json.loads(Path(report["run_directory"], "spec.json").read_text())["further_settings"]["consumers"]
    )


def test_calls_of_javas_consumer_that_never_take_place_are_unknown(fencepost: Command) -> None:
    member = {"at": "4500ms", "client": 0, "group": "g"}
    workload = [
        member | {"f": "commit-offsets", "asynchronous": True},
        member | {"f": "unsubscribe", "membership": "leave"},
        member | {"f": "poll", "topics": ["orders"], "wakeup": "10s"},
    ]
    report = report_of(fencepost, workload=workload)
    gaps = " ".join(gap["message"] for gap in report["gaps"])
    assert report["verdict"] == "unknown"
    assert all(f"no {call}" in gaps for call in ("asynchronous commit", "consumer was closed", "wakeup")), gaps


@user_rule
class EarlyWrites:
    """No write begins after 1.2 s."""

    def on_event(self, event: Event, check: Any) -> None:
        if event.f == "produce":
            check(event.time_us < 1_200_000, event, "It is late.")


def test_an_attempt_of_shrinking_ends_at_its_time_and_counts_only_earlier_violations() -> None:
    spec = RunSpec(1, shape=Shape(clients=1), duration_us=5_000_000, faults=[], user_rules=(EarlyWrites,))
    spec = replace(spec, workload=read_written(WORKLOAD, "the test", 1)).on_whole_kafka("4.4.0")
    early, late = KafkaEngine().begin(spec), KafkaEngine().begin(spec)
    assert (early.breaks(EarlyWrites.name, 1_100_000), late.breaks(EarlyWrites.name, 2_000_000)) == (False, True)
    assert early.events[-1].time_us < 1_500_000
    assert early.concluded().verdict == "unknown"


def test_voters_are_added_and_removed(fencepost: Command) -> None:
    events = valid_run(fencepost, "add-controller at 500ms for 4s", "remove-controller node 101 at 2500ms for 2s")
    sets = [{voter[0] for voter in one.value["voters"]} for one in events if isinstance(one, ev.RaftVoters)]
    assert {101, 102, 103, 104} in sets
    assert {102, 103, 104} in sets


def test_the_leader_learns_each_new_name_of_a_voter(fencepost: Command) -> None:
    events = valid_run(fencepost, "move-controller node 102 at 500ms", "move-controller node 102 at 3s")
    names = [voter[2] for one in events if isinstance(one, ev.RaftVoters) for voter in one.voters if voter[0] == 102]
    assert list(dict.fromkeys(names)) == ["node-102", "node-102.place-1", "node-102.place-2"]


def test_faults_wait_for_the_records_of_both_coordinators(fencepost: Command) -> None:
    commit = {"at": "2s", "client": 0, "f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 1]]}
    sent = {"at": "3s", "client": 0, "f": "txn", "key": "worker", "steps": [["send", "orders", 0]], "end": "commit"}
    faults = (
        "pause here at coordinator.commit-appended for 20ms",
        "pause here at transaction.prepare-appended for 20ms",
    )
    events = valid_run(fencepost, *faults, workload=[commit, sent])
    decided = next(one for one in events if isinstance(one, ev.TxnStateWritten) and one.why == "end")
    written = [(one.node, one.time_us) for one in (first(events, "offset-commit-accepted"), decided)]
    assert [(one.node, one.time_us) for one in events if one.f == "pause"] == written


def test_a_session_is_ended_while_zookeepers_leader_proposes(fencepost: Command) -> None:
    with providing("kafka"):
        kafka_artifacts("3.9.1")
    faults = ("expire-session broker 2 at 2s", "pause here at zookeeper.proposed for 20ms")
    events = valid_run(fencepost, *faults, mode="zk")
    ended, lists = first(events, "expire-session"), [one for one in events if isinstance(one, ev.BrokerList)]
    epochs = dict.fromkeys(epoch for one in lists for broker, epoch in one.value["brokers"] if broker == 2)
    assert (ended.error, len(epochs)) == (None, 2)
    assert first(events, "pause").node > 200


def test_a_new_broker_takes_over_a_replica(fencepost: Command) -> None:
    events = valid_run(fencepost, "add-broker orders-0 at 500ms for 2s", "remove-broker 2 at 3500ms for 1s")
    assert any(event.node == 4 for event in events if isinstance(event, ev.LogAppend))
    assert first(events, "unregister-broker", type_=OK).key == "2"


def test_a_broker_survives_a_failed_log_directory_and_gives_up_its_partitions(fencepost: Command) -> None:
    properties = {"fencepost.log.directories": "2", "fencepost.metadata.log.directory": "-1"}
    events = valid_run(fencepost, "log-directory-failure broker 1 partition=orders-0 at 1200ms for 3s", **properties)
    successor = next(one for one in events if isinstance(one, ev.LeaderStart) and one.node != 1)
    assert 1_200_000 < successor.time_us < first(events, "node-stopped").time_us
    assert "KAFKA_STORAGE_ERROR" in {event.error for event in events}


@pytest.mark.parametrize(("kind", "failure"), [("full-disk", "full"), ("io-error", "broken")])
def test_a_broker_exits_when_a_write_fails(fencepost: Command, kind: str, failure: str) -> None:
    events = valid_run(fencepost, f"{kind} broker 2 at 1200ms for 2s")
    failed, stopped = first(events, "disk-failed"), first(events, "node-stopped")
    assert (failed.node, failed.value, stopped.node, stopped.value["exit_code"]) == (2, {"failure": failure}, 2, 1)
    assert failed.time_us <= stopped.time_us < first(events, "node-started", 1).time_us == 3_200_000


def test_no_generated_power_loss_begins_within_a_second_of_the_heal(fencepost: Command) -> None:
    loss = {"kind": "power-loss", "duration": "1s"}
    faults = [
        loss | {"at": at, "target": f"broker {node}", "draws": node} for node, at in ((2, "3900ms"), (3, "4100ms"))
    ]
    assert [one.node for one in valid_run(fencepost, *faults) if one.f == "power-loss"] == [2]


@pytest.mark.conformance
def test_clients_reach_a_broker_at_its_new_address_when_their_caches_expire(fencepost: Command) -> None:
    events = valid_run(fencepost, "kill broker 2 at 1s for 1s new_address=true")
    answers = (one for one in events if (one.f, one.node, one.error) == ("broker-polled", 2, None))
    assert 20_000_000 < next(one.time_us for one in answers if one.time_us > 1_000_000) < 35_000_000


@pytest.mark.conformance
def test_a_plain_partition_delivers_a_deletion_after_its_retry(fencepost: Command) -> None:
    schedule = {
        "duration": "10s",
        "simulation": {"properties": {"controller.socket.timeout.ms": "500"}},
        "faults": ["partition brokers from controllers at 2s for 3450ms"],
        "workload": [
            WORKLOAD[0],
            {"at": "2100ms", "client": 0, "f": "delete-topic", "key": "orders"},
            WORKLOAD[0] | {"at": "7s"},
        ],
    }
    Path("schedule.json").write_text(json.dumps(schedule))
    code, out, _ = fencepost("real", "kafka", "--virtual-time", "--schedule", "schedule.json", "--clients", "1")
    assert (code, "TopicLastsUntilDeleted" in out, "LATE-FORWARDED-REQUEST" in out) == (1, True, True)


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ("kill here at transaction.log-read for 1s", "cannot follow at_point transaction.log-read"),
        ("late-timers broker 1 for 1s by 500ms", "cannot follow the fault late-timers"),
        ("kill client 9 for 1s", "there are clients 0 to 5"),
    ],
)
def test_what_whole_kafka_lacks_is_refused_by_name(fencepost: Command, fault: str, words: str) -> None:
    code, out, err = fencepost("real", "kafka", "--virtual-time", "--fault", fault)
    assert (code, out, words in " ".join(err.split())) == (254, "", True), err


def test_a_broker_is_restarted_if_it_is_unregistered_after_the_fault_has_ended(fencepost: Command) -> None:
    events = valid_run(fencepost, "pause controllers at 1s for 800ms", "unregister-broker 3 at 1100ms for 100ms")
    unregistered = [one for one in events if one.f == "unregister-broker" and one.type == OK][-1]
    assert unregistered.time_us > 1_800_000
    assert first(events, "node-started", unregistered.time_us).node == 3
