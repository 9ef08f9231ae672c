"""A mistake in the model breaks a rule, also in the circumstances in which that rule has an exception."""

from typing import Any, NamedTuple

import pytest
from mistakes.source_edits import Edit
from oracles.stated_invariants import unreported_counterexamples

from fencepost.checkers.invariants import STATEMENTS
from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import scenario_from_data

Data = dict[str, Any]
PARTITION = {"topic": "orders", "partition": 0}
CREATION = {"f": "create-topic", "key": "orders", "partitions": -1, "replication_factor": -1, "configs": {}}
WRITE = {"f": "produce", **PARTITION, "count": 1, "acks": -1, "idempotent": False}
FETCH = {"f": "fetch-offsets", "group": "billing", "partitions": ["orders-0"], "require_stable": False}
DENY = {"f": "create-acl", "key": "topic:orders", "operation": "WRITE", "permission": "DENY"}
POLL = {"f": "poll", "group": "billing", "topics": ["orders"], "protocol": "classic", "times": 50, "every": "500ms"}
TIMES_OUT = "return refused(errors.REQUEST_TIMED_OUT)"
ONE_COORDINATOR = {"offsets.topic.num.partitions": "1"}


def at(time_ms: int, operation: Data, client: int = 0, **fields: Any) -> Data:
    return {"at": f"{time_ms}ms", "client": client, **operation, **fields}


def created(time_ms: int = 500) -> Data:
    return at(time_ms, CREATION, assignments=[[1, 2, 3]], retry=True)


def transaction(time_ms: int, *steps: list[Any]) -> Data:
    return at(time_ms, {"f": "txn", "key": "worker", "group": "billing"}, 1, steps=list(steps), attempts=5)


class Case(NamedTuple):
    """statement: the one of `invariants` that must have a counterexample, if any."""

    rule: str
    statement: str | None
    mistake: Edit
    schedule: Data


CASES = {
    "a former controller answers heartbeats": Case(
        "SingleControllerPerEpoch",
        "single-controller",
        Edit(
            "controller.quorum_controller:QuorumController._on_heartbeat",
            "",
            "if not self.is_active and self._node.now_us > 2_000_000:\n"
            "    return reply.send(BrokerHeartbeatResponse(None, True, False, False))",
        ),
        {"faults": [{"kind": "controller-exception", "at": "2500ms"}], "workload": [created()]},
    ),
    "an open transaction hides a committed offset": Case(
        "CommittedOffsetReadable",
        "committed-offsets",
        Edit(
            "broker.groups.offsets:GroupOffsets.visible_offsets",
            "else shard.stable",
            "else {} if shard.pending else shard.stable",
        ),
        {
            "workload": [
                created(),
                transaction(1000, ["offsets", "orders", 0, 5]),
                transaction(2500, ["offsets", "orders", 0, 9], ["pause", "1s"]),
                at(3000, FETCH, 2),
            ]
        },
    ),
    **{
        f"a broker overlooks a notification in the mode {mode}": Case(
            "SettingsBoundedTime",
            "metadata-consistency" if mode == "zk" else None,
            Edit(
                "zk_broker.change_notifications:ChangeNotifications._read_new",
                "if new:",
                "if new and 'acl' not in parent:",
            ),
            {"mode": mode, "duration": "30s", "workload": [created(), at(600, DENY, principal="User:client2")]},
        )
        for mode in ("zk", "migration")
    },
    "a join never completes beside a dead coordinator": Case(
        "NoLastingFailure",
        None,
        Edit("broker.groups.classic.rebalance:GroupRebalance._complete_join", "", "if shard.epoch: return"),
        {
            "shape": {"controllers": 1, "brokers": 4, "clients": 3},
            "properties": ONE_COORDINATOR,
            "faults": [{"kind": "power-loss", "at": "3s", "remains": True, "target": "leader __consumer_offsets-0"}],
            "workload": [created(), at(1000, POLL, 1), at(3100, POLL, 2)],
        },
    ),
    "the end offset of a topic that was created again": Case(
        "LatestOffsetCommitted",
        None,
        Edit("broker.consumer_requests:ConsumerRequests.offset_for", "None, end_offset,", "None, 0,"),
        {
            "workload": [
                created(),
                at(1000, {"f": "delete-topic", "key": "orders"}),
                created(1500),
                at(2000, WRITE),
                at(2500, {"f": "list-offsets", **PARTITION}),
            ]
        },
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_only_the_mistake_breaks_the_rule(name: str) -> None:
    rule, statement, mistake, schedule = CASES[name]
    spec = scenario_from_data({"mode": "kraft", "duration": "4s", "faults": [], **schedule}, [], "the test")
    sound = run(spec)
    with mistake.applied():
        broken = run(spec)
    assert [violation for result in sound.results for violation in result.violations] == []
    assert rule in {violation.rule for result in broken.results for violation in result.violations}
    assert unreported_counterexamples(broken) == []
    if statement:
        assert [any(STATEMENTS[statement](one.header, one.events)) for one in (broken, sound)] == [True, False]


@pytest.mark.parametrize(
    "mistake",
    [
        Edit("broker.record_deletion:delete_records", "", "return reply.discard()"),
        Edit(
            "broker.consumer_requests:ConsumerRequests.offset_for",
            "",
            "return ListOffsetsResponse(errors.OFFSET_NOT_AVAILABLE)",
        ),
        Edit("controller.topic_control:TopicControl.create_partitions", "", TIMES_OUT),
        Edit("controller.replication_control:ReplicationControl.elect_leader", "", TIMES_OUT),
    ],
    ids=["timeouts", "retriable errors", "growths", "elections"],
)
def test_a_generated_workload_tries_often_enough_to_show_a_lasting_failure(mistake: Edit) -> None:
    with mistake.applied():
        broken = run(RunSpec(1, duration_us=2_000_000, faults=[]))
    assert "NoLastingFailure" in {violation.rule for result in broken.results for violation in result.violations}


def test_the_heal_ends_the_wait_for_a_join_that_a_power_loss_has_taken() -> None:
    """The second member's JoinGroup waits for the first when the coordinator dies."""
    power_loss = {"kind": "power-loss", "at": "3050ms", "duration": "200ms", "target": "leader __consumer_offsets-0"}
    polls = [at(1000, POLL, 1, times=2), at(3000, POLL, 2)]
    data = {"mode": "kraft", "duration": "4s", "properties": ONE_COORDINATOR, "faults": [power_loss]}
    result = run(scenario_from_data({**data, "workload": [created(), *polls]}, [], "the test"))
    heal = next(event for event in result.events if event.f == "heal")
    joins = [one for one in result.events[heal.index :] if one.f == "group-request" and one.value["api"] == "join"]
    assert joins
    assert joins[0].time_us < heal.time_us + 1_000_000
