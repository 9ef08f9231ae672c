"""A crash that an operation asks for is no event, so the history must show the end of each consumer."""

from types import SimpleNamespace

import pytest

from fencepost.harness.engines.kafka.client_process import CRASHED, ClientProcess
from fencepost.histories.recorder import Recorder


@pytest.mark.parametrize(("code", "closed"), [(CRASHED, ["a", "b"]), (1, ["a"])])
def test_a_crash_closes_each_open_consumer_once(code: int, closed: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    recorder, host = Recorder(), SimpleNamespace(node_id=1001, start=lambda command: None)
    process = ClientProcess(SimpleNamespace(programs={}, recorder=recorder), host)
    monkeypatch.setattr(process, "command", list)
    for consumer, state in (("a", "joined"), ("b", "joined"), ("a", "closed")):
        value = {"consumer": consumer, "state": state}
        process.receive({"kind": "observed", "f": "consumer-state", "group": "billing", "value": value})
    process.has_exited(code)
    assert [event.consumer for event in recorder.events if event.state == "closed"] == closed
