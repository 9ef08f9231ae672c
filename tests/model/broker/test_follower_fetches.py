"""A late fetch does not replace the follower's parked fetch."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from fencepost.model.broker.follower_fetches import FollowerFetches
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.data import FollowerFetchRequest

_REQUEST = FollowerFetchRequest(replica_id=2, replica_epoch=7, max_wait_us=50_000, partitions=())


class _Reply:
    """A fake reply. opened_us: when its connection was accepted."""

    connection = None

    def __init__(self, opened_us: int = 5) -> None:
        self.opened_us = opened_us
        self.answers: list[Any] = []

    def go_idle(self, wait_us: int, on_wake: Callable[..., None], *context: Any) -> None:
        """Never go idle: every fetch is simulated."""

    def send(self, response: Any) -> None:
        self.answers.append(response)

    def discard(self) -> None:
        """Send nothing."""


def _answered_after(second: _Reply) -> _Reply:
    """Send two fetches, let both time out, and return the first."""
    due: list[Callable[[], None]] = []

    def schedule(delay_us: int, callback: Callable[..., None], *args: Any) -> list[Any]:
        due.append(lambda: callback(*args))
        return [0, 0, callback, args, None, 0]

    node: Any = SimpleNamespace(schedule=schedule, wall_us=0)
    manager: Any = SimpleNamespace(partitions={}, image=MetadataImage())
    fetches: Any = FollowerFetches(node, manager)
    first = _Reply()
    fetches.handle(_REQUEST, first)
    fetches.handle(_REQUEST, second)
    for wake in due:
        wake()
    return first


def test_the_fetch_that_waits_is_answered_though_an_older_one_arrives() -> None:
    assert len(_answered_after(_Reply(opened_us=4)).answers) == 1


def test_the_next_fetch_takes_the_place_of_the_one_that_waits() -> None:
    second = _Reply()
    assert _answered_after(second).answers == []
    assert len(second.answers) == 1
