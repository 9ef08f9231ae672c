"""A violation has the events of both things that its rule has compared."""

import pytest
from written.checked_history import result_of
from written.partition_history import KEY, OK, PartitionHistory

from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.replication.commitment import ANSWERED, Commitment
from fencepost.checkers.policy.policy import Policy
from fencepost.histories import vocabulary as ev


def acknowledges(history):
    history.answers(1, 0, 0, "r0", "r1")


def reads(history):
    history.asks("poll", None, {"group": None}, OK, {"records": {KEY: [[1, "r1"]]}})


def commits_too_much(history):
    history.reaches(1, 0, 3, (1, 2, 3))


def half_committed():
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 1, (1, 2, 3))
    return history


@pytest.mark.parametrize(
    ("mistake", "shown"),
    [
        (acknowledges, ["high-watermark", "produce-answered"]),
        (reads, ["high-watermark", "poll"]),
        (commits_too_much, ["log-append", "high-watermark"]),
    ],
)
def test_the_other_side_comes_before_the_event_that_broke_the_rule(mistake, shown):
    history = half_committed()
    mistake(history)
    (violation,) = result_of(history.header, history.events, Commitment).violations
    assert [history.events[index].f for index in violation.events] == shown


def test_an_event_that_is_only_shown_cannot_excuse_a_finding(monkeypatch):
    class Objects(BaseChecker):
        rules = (ANSWERED,)

        @handles()
        def _on_high_watermark(self, event: ev.HighWatermark) -> None:
            self.report(ANSWERED, "wrong", event, against=history.events[0])

    history, decided, decide = half_committed(), [], Policy.decide
    monkeypatch.setattr(Policy, "decide", lambda self, one: decided.append(one.events) or decide(self, one))
    (violation,) = result_of(history.header, history.events, Objects).violations
    last = history.events[-1].index
    assert (violation.events, decided) == ((0, last), [(last,)])
