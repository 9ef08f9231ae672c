"""A server that leaves out one step of its work breaks a rule, and the correct one does not."""

import pytest

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generators.clients import topic_creations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.transaction_steps import Send
from fencepost.histories.workload import Op

TOPIC = topic_creations("t", 500_000, 3, {})
RESTART = [{"kind": "shutdown", "at": "1500ms", "duration": "500ms", "target": "leader t-0"}]
JOINS = [
    Op("subscribe", at_us=at_us, client=client, group="g", topics=["t"], protocol=protocol)
    for client, (at_us, protocol) in enumerate([(1_000_000, "classic")] * 2 + [(3_000_000, "consumer")])
]
BALANCING = {"leader.imbalance.check.interval.seconds": "1"}
COMPACTING = {"log.roll.ms": "50", "log.cleaner.backoff.ms": "100"}
COMMITS = [Op("commit-offsets", at_us=n * 200_000, client=0, group="g", offsets=[["t", 0, n]]) for n in range(5, 12)]
TRANSACTIONS = [Op("txn", at_us=1_000_000, client=0, key="id", steps=[Send("t", 0)])] * 4
REMOVAL = [{"kind": "remove-controller", "at": "1s", "duration": "1s", "target": "standby-controller"}]
#: rule -> the omitted function, and a run that needs it
CASES = {
    "ShutdownIsControlled": (
        "broker.lifecycle.BrokerLifecycle.begin_controlled_shutdown",
        RunSpec(1, faults=RESTART, workload=TOPIC),
    ),
    "GroupFollowsRequests": (
        "broker.groups.consumer.heartbeats.upgraded_rows",
        RunSpec(1, faults=[], workload=[*TOPIC, *JOINS]),
    ),
    "CompactionRemovesReplaced": (
        "broker.storage.compaction.Compaction.is_latest",
        RunSpec(1, properties=COMPACTING, faults=[], workload=[*TOPIC, *COMMITS]),
    ),
    "TxnResponseIsTrue": (
        "broker.transactions.endings.TransactionEndings.rotates_producer_id",
        RunSpec(1, properties={"fencepost.producer.epoch.max": "3"}, faults=[], workload=[*TOPIC, *TRANSACTIONS]),
    ),
    "VoterAdditionEnds": (
        "raft.voter_changes.VoterChanges._on_versions",
        RunSpec(1, duration_us=2_000_000, faults=REMOVAL, workload=TOPIC),
    ),
    "PreferredLeaderRestored": (
        "zk_controller.election_events.ElectionEvents._balance",
        RunSpec(
            1, "zk", properties=BALANCING, faults=RESTART, workload=[*TOPIC, *topic_creations("u", 8_000_000, 3, {})]
        ),
    ),
}


@pytest.mark.parametrize("is_omitted", [False, True])
@pytest.mark.parametrize("rule", CASES)
def test_the_rule_needs_the_step(monkeypatch, rule: str, is_omitted: bool) -> None:
    function, spec = CASES[rule]
    if is_omitted:
        monkeypatch.setattr(f"fencepost.model.{function}", lambda *_: True if ".is_" in function else ())
    execution = Execution(spec)
    execution.run_until(60_000_000 if spec.faults is REMOVAL else 9_000_000)
    broken = {one.rule for each in run_checkers(execution.header, execution.recorder.events) for one in each.violations}
    assert rule in broken if is_omitted else not broken
