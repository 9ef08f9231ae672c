"""A ZooKeeper-mode controller that drops an accepted operation is named."""

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.generators.clients import new_topic
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.workload import Op
from fencepost.model.zk_controller.reassignment import PartitionReassignment
from fencepost.model.zk_controller.topic_deletion import TopicDeletionManager
from fencepost.model.zk_controller.topic_events import TopicEvents

RULE = "AcceptedOperationEnds"
WORKLOAD = [
    Op(at_us=500_000, client=0) | new_topic("moved", 1, 1, {}) | Op(assignments=[[1]]),
    Op(at_us=500_000, client=1) | new_topic("gone", 1, 3, {}),
    Op("reassign", at_us=1_000_000, client=0, key="moved-0", replicas=[2]),
    Op("delete-topic", at_us=1_000_000, client=1, key="gone"),
]


def findings(faults: list[dict]) -> list[str]:
    result = run(RunSpec(1, "zk", duration_us=2_000_000, faults=faults, workload=WORKLOAD))
    return [one.message for checked in result.results for one in checked.violations if one.rule == RULE]


@pytest.mark.parametrize(
    ("component", "method", "words"),
    [
        (TopicDeletionManager, "complete_replicas", "deletion of gone"),
        (TopicEvents, "on_topic_change", "creation of moved"),
        (PartitionReassignment, "_finish", "reassignment of moved-0"),
    ],
)
def test_an_operation_that_hangs(monkeypatch, component, method, words):
    monkeypatch.setattr(component, method, lambda *_: None)
    assert any(f"has not completed the {words}" in message for message in findings([]))


@pytest.mark.parametrize(
    "faults", [[], [{"kind": "kill", "at_us": 900_000, "target": {"role": "node", "id": 3}, "remains": True}]]
)
def test_operations_end_or_wait_for_a_failed_broker(faults):
    assert findings(faults) == []
