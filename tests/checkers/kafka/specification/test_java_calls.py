"""Java's consumer pauses, seeks, commits in callbacks and reports its lag as its documentation says."""

import pytest
from written.real_history import KEY, ClientHistory
from written.served_history import ServedHistory

from fencepost.checkers.kafka.specification.java_calls import JavaCalls
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.workload import SINGLE_CALLS

RECORDS = "abcde"


def with_owner(*calls: str, **header: object) -> ServedHistory:
    return ServedHistory(target="kafka", virtual_time=True, java_calls=calls, **header).at(5).joins("a", KEY).at(10)


def poll(history: ServedHistory, **fields: object) -> ServedHistory:
    return history.asks("poll", None, {"group": "billing", "consumer": "a", "records": {}, **fields})


@pytest.mark.parametrize(("paused", "is_wrong"), [(KEY, True), ("orders-1", False)])
def test_a_poll_returns_no_record_of_a_paused_partition(paused: str, is_wrong: bool) -> None:
    history = poll(with_owner("paused"), paused=[paused], records={KEY: [[0, "x"]]})
    assert history.broken(JavaCalls) == ["PauseHoldsBackRecords"] * is_wrong


@pytest.mark.parametrize("between", [None, "lag", "fault", "rebalance"])
def test_a_lag_stays_unknown_only_with_a_cause(between: str | None) -> None:
    history = with_owner("current_lag")
    for second in range(10, 19):
        poll(history.at(second), lags={KEY: 3 if (second, between) == (14, "lag") else None})
        if (second, between) == (14, "fault"):
            history.suffers("pause", 1001, 0.5)
        if (second, between) == (14, "rebalance"):
            history.rebalances("a", "assigned", KEY)
    assert history.broken(JavaCalls) == ["LagBecomesKnown"] * (between is None)


@pytest.mark.parametrize("is_generated", [False, True])
@pytest.mark.parametrize("call", ["paused", "seek", "current_lag", "commit_on_revoke", "wakeup_us"])
def test_only_a_written_call_must_take_place(call: str, is_generated: bool) -> None:
    (result,) = poll(with_owner(call, has_generated_calls=is_generated)).checked(JavaCalls)
    assert len(result.gaps) == (not is_generated)


@pytest.mark.parametrize(
    ("written", "read", "paused", "gaps"),
    [(1, 0, [KEY], 0), (0, 0, [KEY], 1), (1, 1, [KEY], 1), (1, 0, [KEY, "o-9"], 1)],
)
def test_each_paused_partition_must_hold_back_a_record(written: int, read: int, paused: list[str], gaps: int) -> None:
    history = with_owner("paused")
    if written:
        append = {"topic_id": "orders", "role": "leader", "base_offset": 0, "records": ["x"]}
        history.observe("log-append", 11, append, KEY, leader_epoch=0)
    if read:
        poll(history, records={KEY: [[0, "x"]]})
    (result,) = poll(history, paused=paused).checked(JavaCalls)
    assert len(result.gaps) == gaps


def call(history: ServedHistory, name: str, entry: int, takes_place: bool) -> None:
    value = {"group": "billing", "consumer": "a", "records": {}, "entry": entry}
    if name == "membership":
        history.reports("a", "joined", "consumer")
        if takes_place:
            history.asks("unsubscribe", "billing", {"membership": "remain", "entry": entry})
        return
    history.client(INVOKE, "poll", None, value, 0)
    if name == "seek":
        seek = {"partition": KEY, "where": "end", "former": 2, "offset": 2 + takes_place}
        history.observe("consumer-sought", 1001, {"consumer": "a", "member": "a", **seek}, "billing")
    history.client(OK, "poll", None, value | {"is_woken": takes_place, "lags": {KEY: 0} if takes_place else {}}, 0)


@pytest.mark.parametrize("name", SINGLE_CALLS)
@pytest.mark.parametrize(("outcomes", "missed"), [("01", [0]), ("10", [1]), ("11", []), ("011", [])])
def test_each_written_call_must_take_place_in_one_repetition(name: str, outcomes: str, missed: list[int]) -> None:
    f = "unsubscribe" if name == "membership" else "poll"
    history = with_owner(name, asked_entries=[[entry, f, "billing", 0, [name]] for entry in range(2)])
    for position, outcome in enumerate(outcomes):
        call(history, name, position % 2, outcome == "1")
    (result,) = history.checked(JavaCalls)
    assert [gap.partition(" (")[0] for gap in result.gaps] == [f"in operation {entry}" for entry in missed]


@pytest.mark.parametrize(
    ("protocol", "seconds", "is_wrong"), [("consumer", 6, True), ("consumer", 1, False), ("classic", 6, False)]
)
def test_a_close_that_its_process_does_not_outlive_is_checked_by_its_duration(
    protocol: str, seconds: int, is_wrong: bool
) -> None:
    history = with_owner("membership").reports("a", "joined", protocol)
    history.asks("unsubscribe", "billing", {"membership": "remain"}, "CRASHED", seconds)
    assert history.broken(JavaCalls) == ["ConsumerClosesAsAsked"] * is_wrong


def reading(**header: object) -> ClientHistory:
    """Return a history in which a consumer has read the first two of five records."""
    history = ClientHistory(virtual_time=True, clients=[1001], observations=None, **header)
    for offset, record in enumerate(RECORDS):
        history.produce(record, offset)
    observe(history, "consumer-rebalanced", how="assigned", partitions=[KEY])
    read(history, 0, 1)
    return history


def observe(history: ClientHistory, f: str, **fields: object) -> None:
    history.recorder.observe(history.now_us, f, 1001, "g", {"consumer": "c", "member": "m", **fields}, None, None)


def read(history: ClientHistory, *offsets: int, seek: tuple[str, int] | None = None) -> None:
    history.write(INVOKE, "poll", None, {"group": "g"})
    if seek:
        observe(history, "consumer-sought", partition=KEY, where=seek[0], former=2, offset=seek[1])
    records = {KEY: [[offset, RECORDS[offset]] for offset in offsets]}
    history.write(OK, "poll", None, {"group": "g", "consumer": "c", "records": records})


def rules(history: ClientHistory, checker: str) -> list[str]:
    history.final(*RECORDS)
    result = history.results()[checker]
    assert not result.crashed, result.notes
    return [violation.rule for violation in result.violations]


@pytest.mark.parametrize(("first", "is_wrong"), [(0, True), (1, False), (2, True)])
def test_a_poll_continues_where_its_consumer_has_sought(first: int, is_wrong: bool) -> None:
    history = reading()
    read(history, first, seek=("back", 1))
    assert rules(history, "kept-offsets") == ["PollContinuesAtPosition"] * is_wrong


@pytest.mark.parametrize(
    ("seek", "is_wrong"), [(("beginning", 0), False), (("beginning", 1), True), (("end", 5), False), (("end", 4), True)]
)
def test_a_seek_finds_the_start_or_the_end_of_the_log(seek: tuple[str, int], is_wrong: bool) -> None:
    history = reading()
    read(history, seek=seek)
    assert rules(history, "kept-logs") == ["LatestOffsetCommitted"] * is_wrong


@pytest.mark.parametrize(
    ("reset", "step", "expected"),
    [
        ("latest", "rebalance", []),
        ("earliest", "rebalance", ["CommittedOffsetReadable"]),
        ("latest", "commit and rebalance", ["CommittedOffsetReadable"]),
        ("latest", "", ["PollContinuesAtPosition"]),
    ],
)
def test_a_consumer_skips_to_the_latest_offset_only_without_another(reset: str, step: str, expected: list[str]) -> None:
    history = reading(consumer_properties={"auto.offset.reset": reset})
    if "commit" in step:
        history.commit(2)
    if "rebalance" in step:
        observe(history, "consumer-rebalanced", how="assigned", partitions=[KEY])
    read(history, 4)
    assert rules(history, "kept-offsets") == expected


@pytest.mark.parametrize(("sought", "is_wrong"), [(5, False), (4, True)])
def test_a_commit_passes_only_the_unread_records_that_a_seek_has_passed(sought: int, is_wrong: bool) -> None:
    history = reading()
    read(history, seek=("end", sought))
    history.ask("commit-offsets", "g", {"offsets": {KEY: 5}, "member": "m"}, {})
    assert rules(history, "delivery") == ["AutoCommitNotAhead"] * is_wrong
