"""A wrong state of a group is a loss by design only while compaction and a loss by design explain it."""

import pytest
from written.checked_history import results_of
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.groups.coordinators import ConsumerGroupStates
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.histories.event import INVOKE

RULE = "EpochsMonotone"


def after_a_loss(is_compacted: bool = True, is_requested: bool = True) -> PartitionHistory:
    """Broker 2 compacts `g#group=e2`, loses `g#group=e3`, wins an unclean election, and loads the log."""
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "g#group=e2", "h#group=e2", "g#group=e3")
    history.reaches(1, 0, 3, (1, 2, 3))
    if is_compacted:
        history.about("log-compacted", 2, {"end_offset": 3, "removed": [0]})
    history.commit(history.change((1, 3)))
    history.dies(2, lost_from=2, damaged=True)
    if is_requested:
        history.add(INVOKE, "elect-leader", process=9, key=KEY, value={"election_type": "unclean"})
    history.elects_uncleanly(2)
    history.leads(2, 1, (2,))
    load(history)
    return history


def load(history: PartitionHistory) -> None:
    history.observe("coordinator-loaded", 2, KEY, {"loaded_to": 2, "log_end_offset": 2}, coordinator_epoch=1)


def snapshot(history: PartitionHistory, group: str, why: str, epoch: int, state: str = "Reconciling") -> None:
    """The group is in this epoch, and its member is in epoch 2."""
    lists = {name: [] for name in ("topics", "target", "assigned", "revoking")}
    member = {"epoch": 2, "previous_epoch": 0, "state": "STABLE", "protocol": "consumer", "instance": None, **lists}
    value = {"why": why, "member": None, "state": state, "partition": KEY, "topics": {}, "held": {}}
    epochs = {"group_epoch": epoch, "assignment_epoch": epoch, "coordinator_epoch": 1}
    history.observe("consumer-group-changed", 2, group, {**value, "members": {"a": member}}, **epochs)


def findings(history: PartitionHistory) -> tuple[list[str], list[str]]:
    """The broken rules, and the reasons of the losses by design."""
    records = next(checker for checker in CHECKERS if checker.name == "committed-records")
    result = results_of(history.header, history.events, records, ConsumerGroupStates)[-1]
    return [one.rule for one in result.violations], [one.reason for one in result.excused]


def test_a_torn_group_is_an_expected_loss():
    history = after_a_loss()
    snapshot(history, "g", "load", 1)
    assert findings(history) == ([], ["lost-with-log"])


@pytest.mark.parametrize(("group", "loss"), [("h", {}), ("g", {"is_compacted": False}), ("g", {"is_requested": False})])
def test_another_group_or_another_loss_is_not_tolerated(group, loss):
    history = after_a_loss(**loss)
    snapshot(history, group, "load", 1)
    assert findings(history) == ([RULE], [])


def test_the_tolerance_ends_when_the_group_is_in_order():
    history = after_a_loss()
    snapshot(history, "g", "load", 1)
    snapshot(history, "g", "heartbeat", 2, "Stable")
    load(history)
    snapshot(history, "g", "load", 1)
    assert findings(history) == ([RULE], ["lost-with-log"])
