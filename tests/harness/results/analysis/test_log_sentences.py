"""The events of a replica's log in sentences."""

import pytest

from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.header import Header


@pytest.mark.parametrize(("reason", "ending"), [({"why": "time"}, " (by time)"), ({}, "")])
def test_a_deletion_names_its_reason_only_if_the_history_has_one(reason: dict[str, str], ending: str) -> None:
    event = Event(0, 0, OBSERVE, "log-start", node=1, key="orders-0", value={"log_start_offset": 2, **reason})
    sentence = event_sentence(event, HistoryIndex(Header.of({"brokers": [1]}), [event]))
    assert sentence == f"broker 1 deleted orders-0 below offset 2{ending}"
