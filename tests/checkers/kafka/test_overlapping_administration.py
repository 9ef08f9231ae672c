"""A correct ZooKeeper-mode cluster is not blamed for what an administrator does to a topic in use."""

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.generators.clients import one_write, topic_creations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.transaction_steps import Flush, Send
from fencepost.histories.workload import Op

LOSS = {"kind": "kill", "at_us": 1_500_000, "target": {"role": "node", "id": 3}, "remains": True}
CASES = {
    "a setting that the creation has made": (
        [Op("alter-config", at_us=1_000_000, client=0, key="t", name="flush.ms", value="1000")],
        [],
    ),
    "fewer replicas than min.insync.replicas": (
        [
            Op("reassign", at_us=1_000_000, client=0, key="t-0", replicas=[3]),
            *(one_write(1_000_000, 1, "t", 0) | Op(acks=1, idempotent=False) for _ in range(60)),
        ],
        [],
    ),
    "moves of a partition that needs an unclean election": (
        [
            Op("alter-config", at_us=800_000, client=0, key="t", name="unclean.leader.election.enable", value="true"),
            *(
                Op("reassign", at_us=at_us, client=0, key="t-0", replicas=[broker])
                for at_us, broker in ((1_000_000, 3), (4_000_000, 1), (4_500_000, 2))
            ),
        ],
        [LOSS],
    ),
    "a transaction in a half-deleted topic": (
        [
            Op("txn", at_us=1_000_000, client=1, key="app", steps=[Send("t", 0), Flush()], end="crash"),
            Op("delete-topic", at_us=4_000_000, client=0, key="t"),
        ],
        [LOSS],
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_no_rule_is_broken(case: str) -> None:
    operations, faults = CASES[case]
    workload = [*topic_creations("t", 500_000, 3, {"flush.ms": "1000"}), *operations]
    result = run(RunSpec(1, "zk", duration_us=5_000_000, faults=faults, workload=workload))
    assert [violation.rule for one in result.results for violation in one.violations] == []
