"""Races at the end of a ZooKeeper session. Real servers show them only once in several hundred sessions."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import pytest

pytest.importorskip("kazoo")

from kazoo.client import KazooState
from kazoo.exceptions import ConnectionLoss, SessionExpiredError

from fencepost.harness.tools.real_time.zookeeper import session as sessions
from fencepost.harness.tools.real_time.zookeeper.session import ProcessId, ZooKeeperSession
from fencepost.histories.recorder import Recorder

OWN, OTHER = (1, b"own"), (2, b"other")


def give(monkeypatch: pytest.MonkeyPatch, given: list[Any], error: type[Exception] = ConnectionLoss) -> None:
    """Each client gets the next of these sessions, and loses its connection at once. Writes end with the error."""

    class Kazoo:
        handler = sessions._Threads

        def __init__(self, *_: object, **__: object) -> None:
            self.listeners: list[Callable[[str], None]] = []
            self.add_listener = self.listeners.append
            self.stop = self.close = lambda: None

        def start_async(self) -> None:
            self.client_id = given.pop(0)
            for listener in self.listeners:
                listener(KazooState.CONNECTED)
            self.client_id = None

        def set_async(self, *_: object) -> None:
            raise error

    monkeypatch.setattr(sessions, "KazooClient", Kazoo)


@pytest.mark.parametrize(("given", "was_open"), [([OWN, OWN, OWN, OTHER], True), ([OTHER], False)])
def test_a_session_is_closed_until_another_one_is_given_for_it(
    monkeypatch: pytest.MonkeyPatch, given: list[Any], was_open: bool
) -> None:
    left = [OWN, *given]
    give(monkeypatch, left)
    with ZooKeeperSession("", ProcessId(0, 1), Recorder()) as session:
        assert session.connect(lambda: False)
        assert session.expire("") == was_open
    assert not left


def test_the_owner_sends_nothing_during_or_after_the_expiry(monkeypatch: pytest.MonkeyPatch) -> None:
    give(monkeypatch, [OWN])
    recorder = Recorder()
    with ZooKeeperSession("", ProcessId(0, 1), recorder) as session, ThreadPoolExecutor(1) as owner:

        def end_session(*_: object) -> bool:
            wait([owner.submit(session.write, "/a", 1)], timeout=0.05)
            session.lost.set()
            return True

        monkeypatch.setattr(sessions, "_end_session", end_session)
        assert session.connect(lambda: False)
        assert session.expire("")
    assert {event.f for event in recorder.events} == {"connect", "close"}


@pytest.mark.parametrize(("error", "is_over"), [(SessionExpiredError, True), (ConnectionLoss, False)])
def test_an_error_can_show_that_the_session_has_expired(
    monkeypatch: pytest.MonkeyPatch, error: type[Exception], is_over: bool
) -> None:
    give(monkeypatch, [OWN], error)
    recorder = Recorder()
    with ZooKeeperSession("", ProcessId(0, 1), recorder) as session:
        assert session.connect(lambda: False)
        assert session.write("/a", 1) is None
    assert any(event.f == "close" for event in recorder.events) == is_over
