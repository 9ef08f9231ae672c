"""`fencepost conform`: real runs that the model could have done, and those that it could not."""

import json
from pathlib import Path
from typing import Any

import pytest

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.conform.comparison import (
    ERRORS,
    MIN_SEEDS,
    RECOVERIES,
    ROLES,
    ModelComparison,
    compare,
)
from fencepost.harness.tools.real_time.conform.facts import ObservedBehaviour, answer_of, facts
from fencepost.harness.tools.real_time.conform.real_run import STARTED_US, RealRun, downtimes, read_real_run
from fencepost.histories.event import FAIL, FAULT, INFO, INVOKE, OK
from fencepost.histories.recorder import Recorder
from fencepost.histories.store import RunWriter

SECOND = 1_000_000


class FakeRun:
    """A history of three combined nodes in seconds; node 1 is killed at 10 s, and the cluster is healed at 30 s."""

    def __init__(self) -> None:
        self.recorder = Recorder()

    def leads(self, second: float, node: int, epoch: int) -> None:
        """Make the node the leader of the quorum and of orders-0."""
        time_us = int(second * SECOND)
        self.recorder.observe(
            time_us, "raft-state", node, None, {"state": "leader", "leader": node}, None, {"leader_epoch": epoch}
        )
        self.recorder.observe(
            time_us,
            "leader-seen",
            node,
            "orders-0",
            {"topic_id": "t", "isr": [1, 2, 3], "told_by": node},
            None,
            {"leader_epoch": epoch},
        )

    def writes(self, second: float, took_s: float = 0.1, error: str | None = None, client: int = 0) -> None:
        value = {"records": ["r"], "acks": -1, "idempotent": True}
        self.recorder.client(int(second * SECOND), INVOKE, "produce", client, "orders-0", value)
        type_ = OK if error is None else FAIL if error == "NOT_ENOUGH_REPLICAS" else INFO
        self.recorder.client(int((second + took_s) * SECOND), type_, "produce", client, "orders-0", value, error)

    def dies(self) -> None:
        value = {"fault": 0, "nodes": [1], "duration_us": 5 * SECOND}
        self.recorder.fault(10 * SECOND, "kill", 1, value)
        self.recorder.observe(10 * SECOND, "node-stopped", 1, None, {"how": "kill"}, None, None)

    def heals(self) -> None:
        self.recorder.fault(30 * SECOND, "heal", None, {"quiet_us": 1})
        self.recorder.fault(40 * SECOND, "quiet-end", None, {"nodes": {}})

    def run(self) -> RealRun:
        events = self.recorder.events
        injected = [event for event in events if event.type == FAULT and "fault" in event.value]
        return RealRun({}, list(events), injected, RunSpec(seed=0))


def _fake_run(
    back_s: float = 2, error: str | None = None, successors: tuple[int, ...] = (2,), errors: int = 1, first: int = 1
) -> FakeRun:
    """Another node leads `back_s` after the death of node 1, or several do in turn; then writes succeed."""
    fake = FakeRun()
    fake.leads(1, first, 1)
    fake.writes(5)
    fake.dies()
    fake.writes(10.05, back_s, "TIMED_OUT", client=1)
    if error is not None:
        for number in range(errors):
            fake.writes(10.1 + number / 10, 0.05, error)
    for number, node in enumerate(successors):
        fake.leads(10 + back_s + 3 * number, node, 2 + number)
    fake.writes(10 + back_s + 0.1)
    fake.heals()
    return fake


def _facts(fake: FakeRun) -> ObservedBehaviour:
    run = fake.run()
    return facts(run.events, run.faults)


def _compared(real: FakeRun, *model: FakeRun) -> ModelComparison:
    run = real.run()
    simulated = [_facts(one) for one in model]
    return compare(run, facts(run.events, run.faults), (simulated * MIN_SEEDS)[: max(MIN_SEEDS, len(simulated))])


def _kinds(comparison: ModelComparison) -> list[str]:
    return [difference.kind for difference in comparison.differences]


def test_a_run_as_the_model_has_it_conforms() -> None:
    comparison = _compared(_fake_run(2.5), _fake_run(1.9), _fake_run(2.2))
    assert (comparison.verdict, comparison.differences) == ("valid", [])
    assert all(comparison.agreed.values())


def test_an_error_that_the_model_never_gives_is_listed() -> None:
    real = _fake_run(error="NOT_ENOUGH_REPLICAS")
    (difference,) = _compared(real, _fake_run()).differences
    assert (difference.kind, difference.what) == (ERRORS, "produce: NOT_ENOUGH_REPLICAS")
    assert (difference.real, difference.model) == ("1 of 3", "never")
    assert difference.event is not None
    assert real.recorder.events[difference.event].error == "NOT_ENOUGH_REPLICAS"
    assert _compared(real, _fake_run(), _fake_run(error="NOT_ENOUGH_REPLICAS")).verdict == "valid"


def test_an_error_that_the_model_always_gives_is_missed() -> None:
    always = _fake_run(error="NOT_LEADER_OR_FOLLOWER", errors=3)
    (difference,) = _compared(_fake_run(), always).differences
    assert (difference.kind, difference.real, difference.model) == (ERRORS, "never", "3 to 3")
    assert _compared(_fake_run(), always, _fake_run()).verdict == "valid"


def test_timeouts_are_not_compared_as_errors() -> None:
    assert _compared(_fake_run(error="TIMED_OUT"), _fake_run()).verdict == "valid"
    recorder = Recorder()
    for type_, f, error in (
        (FAIL, "produce", "UNKNOWN_TOPIC_OR_PARTITION"),
        (INFO, "produce", "UNKNOWN_TOPIC_OR_PARTITION"),
        (FAIL, "poll", "TIMED_OUT"),
        (FAIL, "poll", "FENCED_INSTANCE_ID"),
        (OK, "poll", None),
    ):
        recorder.client(0, type_, f, 0, None, {}, error)
    assert [answer_of(event) for event in recorder.events] == [
        None,
        "UNKNOWN_TOPIC_OR_PARTITION",
        None,
        "FENCED_INSTANCE_ID",
        "ok",
    ]


def test_a_different_succession_of_leaders_is_listed() -> None:
    stays = _fake_run(successors=())
    comparison = _compared(stays, _fake_run())
    assert _kinds(comparison) == [ROLES, ROLES]
    assert [difference.what for difference in comparison.differences] == [
        "kill of 1 at 10.000 s: controller",
        "kill of 1 at 10.000 s: leaders",
    ]
    assert (comparison.differences[0].real, comparison.differences[0].model) == ("stays", "faulted > A")
    assert _compared(_fake_run(successors=(3,)), _fake_run(successors=(2,))).verdict == "valid", "any successor will do"
    assert _kinds(_compared(_fake_run(successors=(2, 1)), _fake_run())) == [ROLES, ROLES], "it comes back"


def test_a_recovery_outside_of_the_models_range_is_listed() -> None:
    late = _compared(_fake_run(8), _fake_run(2))
    assert _kinds(late) == [RECOVERIES] * 3
    assert [difference.what.rpartition(": ")[2] for difference in late.differences] == [
        "recovery of controller",
        "recovery of leaders",
        "recovery of acks=all",
    ]
    assert (late.differences[0].real, late.differences[0].model) == ("8 s", "2 s to 2 s, give or take 1.1 s")
    assert _kinds(_compared(_fake_run(2), _fake_run(8))) == [RECOVERIES] * 3, "too early, too"
    assert _compared(_fake_run(8), _fake_run(2), _fake_run(8)).verdict == "valid"


def test_too_few_seeds_give_unknown() -> None:
    run = _fake_run().run()
    comparison = compare(run, facts(run.events, run.faults), [_facts(_fake_run())])
    assert comparison.verdict == "unknown"
    assert comparison.not_compared


def test_a_fault_that_hit_another_role_in_the_model_is_not_compared() -> None:
    comparison = _compared(_fake_run(), _fake_run(first=2))
    assert (comparison.differences, len(comparison.not_compared)) == ([], 2)


# --- stored runs ------------------------------------------------------------------------------------------------------

HEADER = {
    "mode": "kraft",
    "seed": 1,
    "target": "kafka",
    "controllers": [1, 2, 3],
    "brokers": [1, 2, 3],
    "zookeepers": [],
    "clients": [1001, 1002],
    "voters": [1, 2, 3],
    "release": "4.1.0",
    "topic_config": {},
    "properties": {
        "controller.quorum.election.timeout.ms": "500",
        "controller.quorum.fetch.timeout.ms": "1000",
        "broker.session.timeout.ms": "3000",
        "broker.heartbeat.interval.ms": "500",
        "num.io.threads": "2",
    },
}
FAULTS = [{"kind": "kill", "at_us": 10 * SECOND, "duration_us": 5 * SECOND, "target": {"role": "broker"}}]


def _stored(folder: Path, fake: FakeRun, header: dict[str, Any] = HEADER, **spec: Any) -> Path:
    whole = {
        "version": 1,
        "target": "kafka",
        "mode": "kraft",
        "seed": 1,
        "duration_us": 30 * SECOND,
        "setup": {},
        "faults": FAULTS,
        **spec,
    }
    with RunWriter(folder, "real-kafka-1", whole) as writer:
        writer.history(header, fake.recorder.events)
        return writer.finish({"verdict": "valid"}, "fencepost real kafka --schedule")


def test_the_spec_repeats_the_real_run(tmp_path: Path) -> None:
    real = read_real_run(_stored(tmp_path, _fake_run()))
    spec = real.spec
    assert (spec.mode, spec.shape.combined, spec.shape.brokers, spec.shape.clients) == ("kraft", True, 3, 2)
    assert spec.properties["broker.session.timeout.ms"] == "3000"
    assert spec.faults is not None
    (fault,) = spec.faults
    assert (fault["at_us"], fault["target"]) == (10 * SECOND + STARTED_US, {"role": "active-controller"})
    assert fault["duration_us"] == 5 * SECOND
    assert spec.workload is not None
    assert {operation["f"] for operation in spec.workload} == {"produce"}
    assert spec.workload[0] == {
        "at_us": 5 * SECOND + STARTED_US,
        "client": 0,
        "f": "produce",
        "topic": "orders",
        "partition": 0,
        "count": 1,
        "acks": -1,
        "idempotent": True,
    }


def test_a_takeover_of_an_instance_id_is_repeated(tmp_path: Path) -> None:
    fake = FakeRun()
    fake.recorder.client(SECOND, INVOKE, "poll", 0, None, {"group": "reporting", "instance": "instance-3"})
    fake.recorder.client(2 * SECOND, INVOKE, "commit-offsets", 0, "reporting", {"offsets": {}})
    fake.recorder.client(3 * SECOND, INVOKE, "poll", 1, None, {"group": "billing"})
    fake.dies()
    fake.heals()
    workload = read_real_run(_stored(tmp_path, fake)).spec.workload
    assert workload is not None
    assert [(operation["group"], operation["instance"]) for operation in workload] == [
        ("reporting", "instance-3"),
        ("reporting", "instance-3"),
        ("billing", None),
    ]


def test_an_operation_without_a_key_is_repeated(tmp_path: Path) -> None:
    fake = _fake_run()
    fake.recorder.client(35 * SECOND, INVOKE, "describe-topics", 1, None, {})
    workload = read_real_run(_stored(tmp_path, fake)).spec.workload
    assert workload is not None
    assert workload[-1] == {"at_us": 35 * SECOND + STARTED_US, "client": 1, "f": "describe-topics"}


def test_a_process_stays_down_until_the_real_one_answers(tmp_path: Path) -> None:
    fake = _fake_run()
    fake.recorder.observe(15 * SECOND, "node-started", 1, None, {}, None, {"incarnation": 2})
    fake.leads(27, 1, 3)
    assert downtimes(fake.recorder.events) == [(1, 10 * SECOND, 27 * SECOND)]
    spec = read_real_run(_stored(tmp_path, fake)).spec
    assert spec.faults is not None
    assert spec.faults[0]["duration_us"] == 17 * SECOND


@pytest.mark.parametrize(
    ("spec", "header", "says"),
    [
        ({"target": "zookeeper"}, HEADER, "a run of zookeeper alone"),
        ({}, {name: value for name, value in HEADER.items() if name != "properties"}, "a run on an existing cluster"),
    ],
)
def test_other_runs_are_refused(tmp_path: Path, spec: dict[str, Any], header: dict[str, Any], says: str) -> None:
    with pytest.raises(Exception, match=says):
        read_real_run(_stored(tmp_path, _fake_run(), header, **spec))


def test_a_run_of_the_simulation_is_refused(tmp_path: Path) -> None:
    run = _stored(tmp_path, _fake_run())
    (run / "spec.json").write_text(json.dumps(RunSpec(seed=1).to_data()))
    with pytest.raises(Exception, match="this is a simulated run"):
        read_real_run(run)
