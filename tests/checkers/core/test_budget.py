"""Every check consults its budget often, and returns `unknown` whenever the budget runs out."""

from collections.abc import Iterator
from functools import partial
from itertools import count
from typing import Any

import pytest
from foreign.log_history import LogHistory
from written.client_history import ClientHistory

from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.core.budget import Exhausted
from fencepost.histories.pairing import Call

#: Operations of a history.
_SIZE = 6_000


class CountingBudget:
    """A budget that counts its calls, and runs out at the given call."""

    memory_bytes: int | None = None

    def __init__(self, last: int | None = None) -> None:
        self.seen = 0
        self._last = last

    def spend(self, configurations: int) -> None:
        self.seen += 1
        if self._last is not None and self.seen >= self._last:
            raise Exhausted("the limit of looks")


def registers() -> list[Call]:
    """One register that several processes write and read in turn."""
    history = ClientHistory()
    for value in range(_SIZE // 2):
        history.run(value % 3, "write", value, value)
        history.run(3 + value % 2, "read", None, value)
    return history.calls()


def transactions(f: str) -> list[Call]:
    """Each transaction writes one key, and reads the write of the previous one."""
    history = ClientHistory()
    for number in range(_SIZE):
        before = [number - 1] if f == "append" else number - 1
        read = [] if number == 0 else [["r", number - 1, before]]
        result = [*read, [f, number, number]]
        history.run(number % 3, "txn", [["r", part[1], None] if part[0] == "r" else part for part in result], result)
    return history.calls()


def log() -> list[Call]:
    """One log that one process writes and another reads."""
    history = LogHistory()
    for offset in range(_SIZE // 2):
        history.send(0, x=[(offset, offset)])
        history.poll(1, {"x": [(offset, offset)]})
    return history.calls()


def cases() -> Iterator[tuple[str, Any]]:
    for name in ("sequential", "monotonic-reads", "monotonic-writes", "bounded-staleness"):
        yield name, registers
    yield "list-append", lambda: transactions("append")
    yield "rw-register", lambda: transactions("w")  # as the command line asks: with what the models imply
    yield "kafka", log


@pytest.mark.parametrize(("name", "history"), [pytest.param(*case, id=case[0]) for case in cases()])
def test_a_check_consults_the_budget_often_and_is_unknown_whenever_it_runs_out(name: str, history: Any) -> None:
    calls, analyse = history(), ANOMALY_MODELS[name].analyse
    if name == "rw-register":
        analyse = partial(analyse, implied_keys=True)
    unlimited = CountingBudget()
    assert analyse(calls, budget=unlimited).verdict == "valid"
    assert unlimited.seen >= 3 * _SIZE / 1_024, "some long loop never looks"
    for last in count(1, max(1, unlimited.seen // 2)):
        if last > unlimited.seen:
            break
        report = analyse(calls, budget=CountingBudget(last))
        assert report.verdict == "unknown"
        assert "the limit of looks" in report.words()


@pytest.mark.soak
def test_a_verdict_stands_though_the_budget_ends_before_further_options_are_tried() -> None:
    calls, analyse = transactions("w"), partial(ANOMALY_MODELS["rw-register"].analyse, all_anomalies=True)
    unlimited = CountingBudget()
    usual = analyse(calls, budget=unlimited).notes
    report = analyse(calls, budget=CountingBudget(unlimited.seen))
    assert report.verdict == "valid"
    assert report.notes == [
        "further options might make it invalid; that search did not finish within the limit of looks",
        *usual,
    ]
