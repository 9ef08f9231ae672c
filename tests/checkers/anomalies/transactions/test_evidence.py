"""A history of transactions is VALID only with evidence, and never after a corruption that its level must notice."""

from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any

import pytest
from foreign.transaction_history import SerialStore, one_by_one, overlapping

from fencepost.checkers.anomalies.report import AnomalyReport
from fencepost.checkers.anomalies.transactions import list_append, rw_register
from fencepost.checkers.anomalies.transactions.consistency import models
from fencepost.histories.errors import HistoryError
from fencepost.histories.pairing import Call

lists = list_append.analyse
registers = partial(rw_register.analyse, implied_keys=True)


@pytest.mark.parametrize("level", models())
def test_losing_every_write_is_valid_at_no_level(level: str) -> None:
    for written in (one_by_one, overlapping):
        lost = written("0: append x 1", "1: append x 2 append y 1 r y [1]", "2: r x []", "3: r x [] r y []")
        assert lists(lost, consistency_models=[level]).verdict != "valid"
        lost = written("0: w x 1", "1: w x 2 w y 1 r y 1", "2: r x null", "3: r x null r y null")
        assert registers(lost, consistency_models=[level]).verdict != "valid"
    assert lists(one_by_one("0: append x 1", "1: r x [1]"), consistency_models=[level]).verdict == "valid"
    assert registers(one_by_one("0: w x 1", "1: r x 1"), consistency_models=[level]).verdict == "valid"


def test_write_skew_is_evidence_only_if_the_transactions_overlap() -> None:
    lines = "0: append x 1 r y []", "1: append y 1 r x []"
    assert lists(overlapping(*lines), consistency_models=["snapshot-isolation"]).verdict == "valid"
    report = lists(one_by_one(*lines), consistency_models=["snapshot-isolation"])
    assert report.verdict == "unknown"
    assert "a database that loses every write gives the same history" in report.words()


def test_what_was_checked_and_left_out_is_counted() -> None:
    report = lists(one_by_one("0: append x 1 r x [1]", "1: r x [1] r y []", "2 info: r x []", "3: "))
    assert report.to_json()["evidence"] == {
        "checked": {"reads": 3, "reads of another transaction's write": 1},
        "left_out": {"transactions without micro-operations": 1},
        "gaps": [],
    }


@pytest.mark.parametrize(("read", "verdict"), [("[1]", "valid"), ("[1, 7]", "invalid"), ("[7, 1]", "unknown")])
def test_an_element_that_was_never_appended(read: str, verdict: str) -> None:
    assert lists(one_by_one("0: append x 1", f"1: r x {read}")).verdict == verdict


def test_a_register_value_that_was_never_written() -> None:
    report = registers(one_by_one("0: w x 1", "1: r x 1", "1: r x 7"))
    assert report.verdict == "unknown"
    assert "one value was read but never written" in report.words()


def test_a_write_of_null_is_indistinguishable_from_the_initial_state() -> None:
    report = registers(one_by_one("0: w x 1", "1: r x 1", "0: w x null", "1: r x null"))
    assert report.verdict == "unknown"
    assert "wrote null to x" in report.words()


@pytest.mark.parametrize(("read", "misordered"), [("[1, 2, 3]", False), ("[2]", True), ("[2, 1, 3]", True)])
def test_appends_of_one_transaction_keep_their_order(read: str, misordered: bool) -> None:
    report = lists(overlapping("0: append x 1 append x 2", "1: append x 3", f"2: r x {read}"))
    assert ("misordered-appends" in report.kinds, report.verdict) == (misordered, "invalid" if misordered else "valid")


def test_a_requested_level_that_is_not_checked_is_a_gap_beside_one_that_is() -> None:
    calls = one_by_one("0: append x 1", "1: r x [1]")
    assert lists(calls, consistency_models=["serializable", "linearizable"]).verdict == "unknown"
    assert lists(calls, anomalies=["G-monotonic"]).verdict == "unknown"


class TestMicroOperations:
    @staticmethod
    def spelled(calls: list[Call], **names: str) -> list[Call]:
        return [
            call._replace(
                **{
                    field: [[names.get(f, f), *rest] for f, *rest in getattr(call, field)]
                    for field in ("argument", "result")
                }
            )
            for call in calls
        ]

    @pytest.mark.parametrize(("read", "write"), [("read", "write"), ("get", "put"), ("R", "Set")])
    def test_common_spellings_are_read(self, read: str, write: str) -> None:
        assert registers(self.spelled(one_by_one("0: w x 1", "1: r x 1"), r=read, w=write)).verdict == "valid"
        assert registers(self.spelled(one_by_one("0: w x 1", "1: r x null"), r=read, w=write)).verdict == "invalid"

    def test_other_names_are_refused_with_the_option_that_maps_them(self) -> None:
        with pytest.raises(HistoryError, match=r"no micro-operation 'push'.*--function push="):
            lists(self.spelled(one_by_one("0: append x 1"), append="push"))
        with pytest.raises(HistoryError, match="another --model"):
            lists(one_by_one("0: w x 1"))

    def test_a_string_is_no_micro_operation(self) -> None:
        with pytest.raises(HistoryError, match="'rx' is neither"):
            lists([one_by_one("0: r x []")[0]._replace(result=["rx"])])

    @pytest.mark.parametrize(
        "result", [[], [["r", "y", []]], [["append", "z", 3], ["r", "y", []]], [["append", "z", 2], ["r", "w", []]]]
    )
    def test_a_completion_that_lacks_a_part_of_its_invocation_is_a_gap(self, result: list[Any]) -> None:
        *calls, last = one_by_one("0: append x 1", "1: r x [1]", "2: append z 2 r y []")
        assert lists([*calls, last._replace(result=last.result[::-1])]).verdict == "valid"
        report = lists([*calls, last._replace(result=result)])
        assert report.verdict == "unknown"
        assert "other micro-operations than it was invoked with" in report.words()


def with_final_read(seed: int, *, of_lists: bool) -> list[Call]:
    """A strictly serializable history that ends with three writes to a key and two reads of it, one after another."""
    store = SerialStore(seed, lists=of_lists)
    store.run(60)
    for value in (-1, -2, -3):
        write = [["append" if of_lists else "w", "k9", value]]
        store.history.run(100 - value, "txn", write, write)
    for process in (200, 201):
        store.history.run(process, "txn", [["r", "k9", None]], [["r", "k9", [-1, -2, -3] if of_lists else -3]])
    return store.history.calls()


def corrupted(calls: list[Call], chosen: Callable[[Call], bool], change: Callable[[Any], Any]) -> list[Call]:
    return [
        call._replace(result=[[f, key, change(value) if f == "r" else value] for f, key, value in call.result])
        if call.type == "ok" and chosen(call)
        else call
        for call in calls
    ]


def assert_noticed(analyse: Callable[..., AnomalyReport], calls: list[Call], changes: list[Any], seed: int) -> None:
    """Each change of the last read, or of all reads of its key, and an invented value or total loss at any level."""
    assert analyse(calls).verdict == "valid"
    for change in changes:
        for first in (200, 201):
            broken = corrupted(calls, lambda call, first=first: call.process >= first, lambda _, change=change: change)
            assert analyse(broken).verdict != "valid", change
    rng = Random(seed)
    level = [rng.choice(models())]
    reader = rng.choice([call for call in calls if call.type == "ok" and any(f == "r" for f, *_ in call.result)])
    invented = corrupted(
        calls, lambda call: call is reader, lambda old: [*(old or []), 999] if analyse is lists else 999
    )
    assert analyse(invented, consistency_models=level).verdict != "valid"
    assert analyse(corrupted(calls, lambda _: True, lambda _: None), consistency_models=level).verdict != "valid"


@pytest.mark.parametrize("seed", range(15))
def test_no_corruption_of_lists_is_valid(seed: int) -> None:
    calls = with_final_read(seed, of_lists=True)
    changes = [[-1, -2], [-1, -3], [-2, -3], [], [-1, -2, -2, -3], [-2, -1, -3], [-1, -2, -3, 999], [999, -1, -2, -3]]
    assert_noticed(lists, calls, changes, seed)
    for reader in [call for call in calls if call.type == "ok"]:
        if any(f == "r" and value for f, _, value in reader.result):
            repeated = corrupted(calls, lambda call, reader=reader: call is reader, lambda old: old and [*old, old[0]])
            assert lists(repeated, consistency_models=["read-uncommitted"]).verdict == "invalid"


@pytest.mark.parametrize("seed", range(15))
def test_no_corruption_of_registers_is_valid(seed: int) -> None:
    assert_noticed(registers, with_final_read(seed, of_lists=False), [None, -1, -2, 999], seed)
