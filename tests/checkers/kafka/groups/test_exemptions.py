"""A deletion, a transaction or a commit from outside the group exempts only what it can have changed."""

from collections.abc import Callable

import pytest
from written.checked_history import broken_rules, result_of
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.groups.delivery import Delivery
from fencepost.checkers.kafka.groups.ownership import Ownership

KEY = "orders-0"


def rebalances(history: WrittenHistory, consumer: str, how: str, **facts: bool) -> None:
    value = {"consumer": consumer, "member": consumer, "how": how, "partitions": [KEY], **facts}
    history.observe("consumer-rebalanced", 1001, value, "g", generation=1)


def polls(history: WrittenHistory, consumer: str) -> None:
    history.client("ok", "poll", None, {"group": "g", "consumer": consumer, "records": {KEY: [[0, "r0"]]}})


def rules(history: WrittenHistory) -> list[str]:
    return broken_rules(history.header, history.recorder.events, Delivery, Ownership)


def outcome(history: WrittenHistory, type_: str | None, f: str, key: str, value: dict) -> None:
    for each in filter(None, ["invoke", type_]):
        history.client(each, f, key, value, process=1)


def transaction(history: WrittenHistory, type_: str, **did: object) -> None:
    outcome(history, type_, "txn", "t", {"group": "g", "sends": [], "end": "commit", **did})


def skipping(*steps: str) -> Result:
    """The group commits offset 2, and no ordinary poll has returned r0 or r1."""
    history = WrittenHistory(reports_rebalances=True)
    rebalances(history, "a", "assigned")
    history.client("ok", "produce", KEY, {"records": ["r0", "r1"], "acks": -1, "base_offset": 0})
    for step in steps:
        SKIPS[step](history)
    return result_of(history.header, history.recorder.events, Delivery)


SKIPS: dict[str, Callable[[WrittenHistory], object]] = {
    "commit": lambda history: history.client("ok", "commit-offsets", "g", {"member": "a", "offsets": {KEY: 2}}),
    "delete": lambda history: outcome(history, "ok", "delete-topic", "orders", {"topic_id": "id"}),
    "failed-delete": lambda history: outcome(history, "fail", "delete-topic", "orders", {}),
    "markers": lambda history: transaction(history, "ok", sends=[[KEY, "x", 2]]),
    "set-1": lambda history: outcome(history, "ok", "commit-offsets", "g", {"offsets": {KEY: 1}}),
    "set-2": lambda history: outcome(history, "info", "commit-offsets", "g", {"offsets": {KEY: 2}}),
    "open-set": lambda history: outcome(history, None, "commit-offsets", "g", {"offsets": {KEY: 2}}),
    "failed-set": lambda history: outcome(history, "fail", "commit-offsets", "g", {"offsets": {KEY: 2}}),
    "txn-set": lambda history: transaction(history, "ok", offsets={KEY: 2}),
    "aborted-set": lambda history: transaction(history, "fail", offsets={KEY: 2}),
    "txn-elsewhere": lambda history: transaction(history, "ok", offsets={"orders-1": 2}),
    "txn-reads": lambda history: transaction(history, "ok", offsets={KEY: 2}, polls=[{KEY: [[0, "r0"], [1, "r1"]]}]),
    "txn-skips": lambda history: transaction(history, "ok", offsets={KEY: 2}, polls=[{KEY: [[1, "r1"]]}]),
}


@pytest.mark.parametrize(
    ("steps", "is_caught", "reason"),
    [
        ("markers delete commit", False, "deleted-topic"),
        ("markers commit delete", True, None),
        ("markers failed-delete commit", True, None),
        ("delete commit", True, None),
        ("set-2 commit", False, "not-observed"),
        ("open-set commit", False, "not-observed"),
        ("commit set-2", True, None),
        ("set-1 commit", True, "not-observed"),
        ("failed-set commit", True, None),
        ("txn-set commit", False, "not-observed"),
        ("aborted-set commit", True, None),
        ("txn-elsewhere commit", True, None),
        ("txn-reads commit", False, None),
        ("txn-skips commit", True, None),
    ],
)
def test_only_the_records_below_a_moved_offset_may_be_skipped(steps, is_caught, reason):
    result = skipping(*steps.split())
    assert [one.rule for one in result.violations] == ["AutoCommitNotAhead"] * is_caught
    assert [*result.unchecked] == [("AutoCommitNotAhead", reason)] * (reason is not None)


@pytest.mark.parametrize(
    ("before", "during", "is_caught"),
    [
        ("set-1", "", True),
        ("txn-set", "", True),
        ("set-2", "", False),
        ("", "set-1", False),
        ("", "txn-set", False),
        ("", "delete", False),
        ("", "failed-set aborted-set txn-elsewhere failed-delete", True),
    ],
)
def test_a_record_may_be_repeated_only_if_the_offset_moved_during_that_ownership(before, during, is_caught):
    history = WrittenHistory(reports_rebalances=True)
    for consumer, steps in (("a", before), ("b", during)):
        for step in steps.split():
            SKIPS[step](history)
        rebalances(history, consumer, "assigned")
        polls(history, consumer)
        rebalances(history, consumer, "revoked", committed=True)
    result = result_of(history.header, history.recorder.events, Delivery)
    assert ("CleanHandOver" in result.counts, "CleanHandOver" in dict([*result.unchecked])) == (
        is_caught,
        not is_caught,
    )


@pytest.mark.parametrize(
    ("steps", "is_checked"), [("read fail", True), ("ok read", True), ("read ok", False), ("info read", False)]
)
def test_a_hand_over_is_checked_unless_its_offset_may_be_deleted(steps, is_checked):
    """The next owner repeats the record. The other steps are the outcome of a request to delete the group."""
    history = WrittenHistory(reports_rebalances=True)
    for step in steps.split():
        if step == "read":
            rebalances(history, "a", "assigned")
            polls(history, "a")
            rebalances(history, "a", "revoked", committed=True)
        else:
            history.client("invoke", "delete-group", "g", {})
            history.client(step, "delete-group", "g", {})
    rebalances(history, "b", "assigned")
    polls(history, "b")
    assert rules(history) == ["CleanHandOver"] * is_checked


@pytest.mark.parametrize(("where", "offset", "is_checked"), [("beginning", 0, False), ("end", 5, True)])
def test_a_seek_explains_no_repetition_below_its_offset(where, offset, is_checked):
    history = WrittenHistory(reports_rebalances=True)
    rebalances(history, "a", "assigned")
    polls(history, "a")
    seek = {"consumer": "a", "member": "a", "partition": KEY, "where": where, "former": 2, "offset": offset}
    history.observe("consumer-sought", 1001, seek, "g")
    rebalances(history, "a", "revoked", committed=True)
    rebalances(history, "b", "assigned")
    polls(history, "b")
    assert rules(history) == ["CleanHandOver"] * is_checked


def handed_over() -> WrittenHistory:
    history = WrittenHistory(reports_rebalances=True)
    rebalances(history, "a", "assigned")
    polls(history, "a")
    rebalances(history, "a", "revoked", committed=True)
    rebalances(history, "b", "assigned")
    return history


@pytest.mark.parametrize("outcome", ["ok", "info", None])
@pytest.mark.parametrize("deleted", [KEY, "orders-1"])
def test_a_deletion_of_offsets_exempts_only_its_partitions(deleted, outcome):
    history = handed_over()
    for type_ in filter(None, ["invoke", outcome]):
        history.client(type_, "delete-offsets", "g", {"partitions": [deleted]}, process=1)
    polls(history, "b")
    assert rules(history) == ["CleanHandOver"] * (deleted != KEY)


def test_a_hand_over_that_an_earlier_offset_may_undo_is_counted():
    history = handed_over()
    history.client("invoke", "commit-offsets", "g", {"member": "c", "offsets": {KEY: 0}}, process=1)
    polls(history, "b")
    result = result_of(history.header, history.recorder.events, Delivery)
    assert (result.violations, result.unchecked) == ([], {("CleanHandOver", "not-observed"): 1})


def test_a_classic_group_has_one_owner_of_a_name_even_after_a_deletion():
    history = WrittenHistory(reports_rebalances=True)
    history.client("invoke", "delete-topic", "orders", {})
    for consumer in "ab":
        rebalances(history, consumer, "assigned")
    assert rules(history) == ["NoDoubleClientAssignment"]
