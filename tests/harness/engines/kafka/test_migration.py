"""The migration of whole Kafka 3.9.1. CI runs one rollback, and the conformance tests run each flaw and its control."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from suite.prerequisites import providing

from fencepost.harness.engines.kafka import jvms
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.judging import explanation
from fencepost.harness.judging.questions import determinism
from fencepost.harness.spec.schedules.flaw_steps import flaw_schedule
from fencepost.histories import vocabulary as ev
from fencepost.histories.history import read_history
from fencepost.model.migration.rollback import QuorumRemoval

pytestmark = pytest.mark.needs("java")
#: A flaw -> a rule that it breaks.
FLAWS = {
    "MIG-RECREATED-TOPIC": "RolledBackWhole",
    "MIG-ADDED-PARTITION": "MigrationEventuallyCompletes",
    "MIG-LOST-CLAIM": "MigrationEventuallyCompletes",
    "MIG-ABORTED-UNFENCING": "EventuallyUnfenced",
    "MIG-EXPIRED-SESSION": "MigrationEventuallyCompletes",
    "MIG-KEPT-PARTITION": "CommittedMetadataRead",
    "MIG-STATELESS-PARTITION": "WrittenUpToOffset",
    "MIG-UNRECORDED-COPY": "MigrationEventuallyCompletes",
    "MIG-EARLY-OBEDIENCE": "LeaderCompleteness",
    "MIG-UNSEEN-RESTART": "UncleanReplicaExcluded",
    "MIG-LEADER-GONE": "NoFencedBrokerInIsr",
    "MIG-LATE-SETTING": "WrittenBehind",
    "MIG-LEFTOVER-SETTINGS": "MigrationEventuallyCompletes",
    "MIG-SKIPPED-RESYNC": "WrittenUpToOffset",
    "MIG-SNAPSHOT-BEFORE-COPY": "ServerEventuallyReturns",
}


@pytest.fixture(scope="module", autouse=True)
def _shared_jvm() -> Iterator[None]:
    with providing("kafka"):
        kafka_artifacts("3.9.1")
    yield
    jvms.close_kept_jvm()


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(explanation, "MAX_FAULTS_OF_WHOLE_KAFKA", 0)  # each experiment would be a further run
    return in_process(monkeypatch, capsys)


def run(fencepost: Command, schedule: str) -> dict[str, Any]:
    Path("schedule.json").write_text(schedule)
    _, out, err = fencepost("real", "kafka", "--virtual-time", "--json", "--seed", "1", "--schedule", "schedule.json")
    assert out, err
    return dict(json.loads(out))


def flaws_behind(report: dict[str, Any], rule: str) -> set[str]:
    return {flaw["id"] for one in report["violations"] if one["rule"] == rule for flaw in one["flaws"]}


def test_a_rollback_that_loses_a_topic_is_invalid_in_a_fresh_jvm_too(fencepost: Command) -> None:
    report = run(fencepost, flaw_schedule("MIG-RECREATED-TOPIC"))
    assert report["verdict"] == "invalid"
    assert flaws_behind(report, "RolledBackWhole") == {"MIG-RECREATED-TOPIC"}


@pytest.mark.conformance
@pytest.mark.parametrize("flaw", [*FLAWS, "MIG-LOST-ANSWER"])
def test_the_schedule_of_a_flaw_names_it(fencepost: Command, monkeypatch: pytest.MonkeyPatch, flaw: str) -> None:
    monkeypatch.setattr(determinism, "_needs_fresh_jvm", lambda *_: False)
    report = run(fencepost, flaw_schedule(flaw))
    assert report["verdict"] == "invalid"
    assert flaws_behind(report, FLAWS.get(flaw, "MigrationEventuallyCompletes")) == {flaw}


@pytest.mark.parametrize(
    "flaw", [pytest.param(one, marks=[pytest.mark.conformance] * (one != "MIG-ADDED-PARTITION")) for one in FLAWS]
)
def test_the_control_of_a_flaw_is_valid(fencepost: Command, flaw: str) -> None:
    assert run(fencepost, flaw_schedule(flaw, is_control=True))["verdict"] == "valid"


@pytest.mark.conformance
@pytest.mark.parametrize("is_control", [False, True], ids=["MIG-STRAY-TOPIC", "MIG-STRAY-TOPIC-control"])
def test_a_broker_that_has_missed_a_deletion_refuses_the_new_topic(fencepost: Command, is_control: bool) -> None:
    """No rule sees it, because the broker's restart in KRaft mode ends it before the recovery does."""
    folder = Path(run(fencepost, flaw_schedule("MIG-STRAY-TOPIC", is_control))["run_directory"])
    *_, write = (one for one in read_history(folder / "history.jsonl").events if isinstance(one, ev.Produce))
    assert (write.type, write.error) == (("ok", None) if is_control else ("info", "NOT_LEADER_OR_FOLLOWER"))
    assert ("does not match the topic ID" in (folder / "logs" / "2.log").read_text()) != is_control


@pytest.mark.conformance
@pytest.mark.parametrize("is_control", [False, True], ids=["ROLL-BACK-EPOCH", "ROLL-BACK-EPOCH-control"])
def test_a_rollback_must_raise_the_controller_epoch(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, is_control: bool
) -> None:
    """The operator of whole Kafka takes that step. Here it follows Kafka's manual from before KAFKA-20488."""
    monkeypatch.setattr(determinism, "_needs_fresh_jvm", lambda *_: False)
    monkeypatch.setattr(QuorumRemoval, "must_compare_epochs", lambda _: is_control)
    report = run(fencepost, Path(__file__).with_name("roll-back-epoch.json").read_text())
    assert report["verdict"] == ("valid" if is_control else "invalid")
    assert flaws_behind(report, "IsrEventuallyConverges") == (set() if is_control else {"ROLL-BACK-EPOCH"})
    logs = "".join(path.read_text() for path in Path(report["run_directory"], "logs").glob("[12].log"))
    assert ("was already written by another controller" in logs) != is_control


def _with_faults(*faults: dict[str, Any]) -> str:
    return json.dumps(json.loads(flaw_schedule("MIG-LOST-CLAIM")) | {"faults": faults})


@pytest.mark.conformance
def test_a_migration_that_waits_for_a_lost_broker_is_unknown(fencepost: Command) -> None:
    report = run(fencepost, _with_faults({"kind": "kill", "at": "1500ms", "remains": True, "target": "node 2"}))
    assert report["verdict"] == "unknown"
    assert "did not get past the step await-dual-writes" in json.dumps(report)


@pytest.mark.conformance
def test_a_broker_that_exits_is_started_again_in_time_for_a_fault_at_the_takeover(fencepost: Command) -> None:
    """It finds the session of its killed process in ZooKeeper."""
    kill = {"kind": "kill", "at": "1500ms", "duration": "100ms", "target": "node 2"}
    late = {"kind": "pause", "at_point": {"point": "migration.dual-write"}, "duration": "100ms", "target": "here"}
    report = run(fencepost, _with_faults(kill, late))
    assert report["verdict"] == "valid"
    assert "server 2 exited" in json.dumps(report)
