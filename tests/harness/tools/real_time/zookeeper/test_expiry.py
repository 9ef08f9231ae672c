"""`expire-session` on a real ensemble delays no other fault, and counts only if the session has ended."""

import threading
from types import SimpleNamespace

import pytest

pytest.importorskip("kazoo")

from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.harness.tools.real_time.zookeeper.ensemble import Ensemble
from fencepost.model.configuration.shape import Shape


@pytest.mark.parametrize("was_open", [True, False])
def test_the_clock_goes_on_while_a_session_is_being_ended(was_open: bool) -> None:
    clock, has_gone_on, answered = WallClock(), threading.Event(), threading.Event()
    ensemble = Ensemble(SimpleNamespace(link_control=None), clock, Shape(zookeepers=0, clients=1), "", {})
    (client,) = ensemble.client_ids
    ensemble.sessions[client] = SimpleNamespace(expire=lambda _: answered.wait() and was_open)

    def inject() -> None:
        assert ensemble.expire_session(client)
        ensemble.recorder.fault(0, "expire-session", client, {"fault": 0, "nodes": [client]})
        clock.schedule(0, has_gone_on.set)

    clock.schedule(0, inject)
    clock.begin()
    try:
        assert has_gone_on.wait(60)
        assert ensemble.recorder.events[0].error is not None
    finally:
        answered.set()
        clock.stop()
    ensemble.restore()
    assert (ensemble.recorder.events[0].error is None) == was_open
