"""The requests that are shown for a stall."""

from types import SimpleNamespace

import pytest

from fencepost.harness.tools.applications.client.evidence import _since_last_success
from fencepost.harness.tools.applications.client.transcript import Exchange
from fencepost.histories.event import OK
from fencepost.histories.recorder import Recorder

_EVENTS = {"Produce": "app-produce", "Fetch": "app-fetch", "OffsetCommit": "app-commit"}


@pytest.mark.parametrize(
    ("sent", "shown"),
    [
        ("Fetch Produce FindCoordinator Fetch Fetch LeaveGroup", "Produce FindCoordinator Fetch LeaveGroup"),
        ("OffsetCommit FindCoordinator Fetch Heartbeat LeaveGroup", "Fetch LeaveGroup"),
    ],
    ids=["pipeline", "consumer"],
)
def test_a_fetch_ends_the_stall_of_a_consumer_but_not_of_a_pipeline(sent: str, shown: str) -> None:
    recorder, exchanges = Recorder(), []
    for time_us, api in enumerate(sent.split()):
        if api in _EVENTS:
            recorder.client(time_us, OK, _EVENTS[api], 0, "input-0", {})
        events = recorder.events[-1:] if api in _EVENTS else []
        exchanges.append(Exchange(SimpleNamespace(broker_id=1), api, 0, time_us, events, time_us))
    groups = _since_last_success(exchanges, recorder.events[-1])
    assert [group[0].api for group in groups] == shown.split()
