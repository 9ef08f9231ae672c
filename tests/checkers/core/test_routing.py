"""`handles` sends events to methods by their annotations."""

import pytest

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, OK, Event


class Example(EventRouter):
    def __init__(self) -> None:
        self.calls: list[str] = []

    @handles()
    def _on_role(self, event: ev.LeaderStart | ev.FollowerStart) -> None:
        self.calls.append("role")

    @handles()
    def _on_leader(self, event: ev.LeaderStart) -> None:
        self.calls.append("leader")

    @handles(OK)
    def _on_fetch(self, event: ev.OffsetFetch) -> None:
        self.calls.append("fetch")


class WithFaults(Example):
    @handles()
    def _on_fault(self, event: ev.Injected) -> None:
        self.calls.append("fault")


def calls(consumer: Example, type_: str, f: str, node: int | None = 1) -> list[str]:
    consumer.feed(Event(0, 0, type_, f, node=node))
    return consumer.calls


def test_the_annotations_say_what_is_consumed():
    assert (
        Example.consumes == WithFaults.consumes == {"leader-start", "follower-start", "fetch-offsets", "final-offsets"}
    )
    assert (Example.consumes_faults, WithFaults.consumes_faults) == (False, True)


@pytest.mark.parametrize(
    ("type_", "f", "expected"),
    [
        (OBSERVE, "leader-start", ["role", "leader"]),
        (OBSERVE, "follower-start", ["role"]),
        (OBSERVE, "log-append", []),
        (OK, "final-offsets", ["fetch"]),
        (INVOKE, "final-offsets", []),
        (FAULT, "kill", ["fault"]),
        (FAULT, "heal", []),
    ],
)
def test_each_method_that_fits_is_called_in_order(type_, f, expected):
    assert calls(WithFaults(), type_, f) == expected


def test_an_observation_without_a_node_is_an_error():
    with pytest.raises(ValueError, match="no node"):
        calls(Example(), OBSERVE, "leader-start", node=None)
