"""A poll continues at its consumer's position, or at the group's offset."""

import pytest
from written.real_history import KEY, ClientHistory

CONTINUES, READABLE = ["PollContinuesAtPosition"], ["CommittedOffsetReadable"]
RECORDS = "abcde"


def with_records(**header: object) -> ClientHistory:
    history = ClientHistory(**{"virtual_time": True, "clients": [1001], "observations": None, **header})
    write(history)
    return history


def write(history: ClientHistory) -> None:
    for offset, record in enumerate(RECORDS):
        history.produce(record, offset)


def assign(history: ClientHistory) -> None:
    value = {"consumer": "c", "member": "m", "how": "assigned", "partitions": [KEY]}
    history.recorder.observe(history.now_us, "consumer-rebalanced", 1001, "g", value, None, None)


def poll(history: ClientHistory, *offsets: int, consumer: str | None = "c") -> None:
    records = {KEY: [[offset, RECORDS[offset]] for offset in offsets]}
    history.ask("poll", None, {"group": "g"}, {"records": records, "consumer": consumer})


def rules(history: ClientHistory) -> list[str]:
    result = history.results()["kept-offsets"]
    assert not result.crashed, result.notes
    return [violation.rule for violation in result.violations]


@pytest.mark.parametrize("has_final_read", [True, False])
@pytest.mark.parametrize(("second", "expected"), [(2, []), (3, CONTINUES), (1, CONTINUES)])
def test_a_consumer_neither_skips_nor_repeats(has_final_read: bool, second: int, expected: list[str]) -> None:
    history = with_records()
    assign(history)
    poll(history, 0, 1)
    poll(history, second)
    if has_final_read:
        history.final(*RECORDS)
    assert rules(history) == expected


@pytest.mark.parametrize("consumer", ["c", None])
@pytest.mark.parametrize(("first", "expected"), [(1, []), (0, READABLE), (4, READABLE)])
def test_after_a_rebalance_it_begins_at_the_groups_offset(
    consumer: str | None, first: int, expected: list[str]
) -> None:
    history = with_records()
    poll(history, 0, consumer=None)
    history.commit(1)
    poll(history, 1, 2, consumer=None)
    if consumer:
        assign(history)
    poll(history, first, consumer=consumer)
    assert rules(history) == expected


@pytest.mark.parametrize(("final", "expected"), [("aXcde", []), (RECORDS, CONTINUES)])
def test_it_goes_back_only_if_its_last_record_was_lost(final: str, expected: list[str]) -> None:
    history = with_records()
    assign(history)
    poll(history, 0, 1)
    poll(history, 0)
    history.final(*final)
    assert rules(history) == expected


@pytest.mark.parametrize(("second", "expected"), [(1, []), (2, CONTINUES)])
def test_a_position_ends_with_its_topic_and_the_next_topic_is_checked(second: int, expected: list[str]) -> None:
    history = with_records()
    assign(history)
    poll(history, 0, 1, 2)
    history.ask("delete-topic", "orders", {}, {})
    history.ask("create-topic", "orders", {}, {})
    write(history)
    poll(history, 0)
    poll(history, second)
    history.final(*RECORDS)
    assert rules(history) == expected


@pytest.mark.parametrize(("seen", "expected"), [((1, 3, 3), []), ((1, 3, 1), ["CommittedOffsetLinearizable"])])
def test_an_unanswered_commit_stays_once_it_was_seen(seen: tuple[int, ...], expected: list[str]) -> None:
    history = with_records()
    history.commit(1)
    history.ask("commit-offsets", "g", {"offsets": {KEY: 3}}, {}, type_="info")
    for offset in seen:
        history.ask("fetch-offsets", "g", {"partitions": [KEY], "require_stable": True}, {"offsets": {KEY: offset}})
    assert rules(history) == expected
