"""A commit does not succeed with a generation that a client has seen replaced."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.specification.generations import KeptGenerations
from fencepost.histories.event import INVOKE, OK

FENCED = ["CommitGenerationLinearizable"]
COMMIT = {"offsets": {KEY: 1}, "member": "old", "generation": 3}


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("join ask answer", FENCED),
        ("ask join answer", []),
        ("join delete ask answer", []),
        ("join convert ask answer", []),
    ],
)
def test_a_commit_needs_a_generation_that_was_current_during_it(steps: str, expected: list[str]) -> None:
    history = PartitionHistory(scheduled_operations=1, recovery_us={"quorum": 1, "brokers": 1, "connections": 1})
    state = {"consumer": "c", "member": "m", "protocol": "consumer", "topics": [], "state": "joined"}
    actions = {
        "join": lambda: history.asks("subscribe", "g", {"topics": ["orders"]}, OK, {}, 1, generation=4),
        "delete": lambda: history.asks("delete-group", "g", {}, OK, {}, 2),
        "convert": lambda: history.observe("consumer-state", 1001, "g", state),
        "ask": lambda: history.add(INVOKE, "commit-offsets", process=0, key="g", value=COMMIT),
        "answer": lambda: history.completes("commit-offsets", "g", OK, COMMIT),
    }
    for step in steps.split():
        actions[step]()
    assert broken_rules(history.header, history.events, KeptGenerations) == expected
