"""A real application's requests in sentences, and as steps to a violation of its pipeline."""

from typing import Any

import pytest
from reports.reported import reported

from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.histories.event import FAIL, INFO, INVOKE, OBSERVE, OK, Event
from fencepost.histories.header import Header

HEADER = Header.of(
    {
        "mode": "kraft",
        "controllers": [101],
        "brokers": [1],
        "clients": [1001],
        "application": {"pipelines": [["orders", "invoices"]]},
    }
)
SENT = {"count": 6, "acks": 1}


def _plain(f: str) -> dict[str, Any]:
    """The field of a request that is not in a transaction."""
    return {"transactional_id": None} if f in ("app-produce", "app-commit") else {}


def _event(index: int, kind: str, f: str, key: str, error: str | None = None, **value: Any) -> Event:
    return Event(
        index=index,
        time_us=1_000_000 * (index + 1),
        type=kind,
        f=f,
        process=0,
        node=None,
        key=key,
        value={"instance": 0, "broker": 1, **_plain(f), **value},
        error=error,
        epochs=None,
    )


@pytest.mark.parametrize(
    ("event", "words"),
    [
        (_event(0, INVOKE, "app-produce", "orders-2", None, **SENT), "began to send 6 records to orders-2 with acks=1"),
        (
            _event(0, OK, "app-produce", "orders-2", count=1, acks=-1, base_offset=4),
            "sent 1 record to orders-2 with acks=all (acknowledged by broker 1, base offset 4)",
        ),
        (
            _event(0, FAIL, "app-end-transaction", "t", "PRODUCER_FENCED", commit=True),
            "failed to commit the transaction of t: PRODUCER_FENCED",
        ),
        (
            _event(0, INFO, "app-commit", "g", "DISCONNECTED", offsets={"orders-0": 3}),
            "had begun to commit offset 3 of orders-0 for group g, and got an indeterminate result (DISCONNECTED)",
        ),
        (
            _event(0, OK, "app-fetch-offsets", "g", offsets={"orders-0": -1}),
            "read the committed offsets of group g (no offset)",
        ),
        (
            _event(0, OK, "app-assignment", "g", generation=2, partitions=[]),
            "received no partition in generation 2 of group g",
        ),
        (
            _event(0, OK, "app-init-producer", "t", producer=[7, 1]),
            "initialised the transactional id t as producer 7 in epoch 1",
        ),
    ],
)
def test_requests_in_words(event: Event, words: str) -> None:
    assert event_sentence(event, HistoryIndex(HEADER, [event])) == f"instance 0 {words}"


def test_the_steps_to_a_skipped_input_follow_that_record() -> None:
    events = [
        _event(0, OBSERVE, "controller-claimed", "")._replace(
            process=None, node=101, key=None, epochs={"controller_epoch": 1}
        ),
        _event(1, OK, "app-produce", "orders-0", None, **SENT),
        _event(2, OK, "app-fetch", "orders-0", offset=0, batches=[["b0", 0, 6]]),
        _event(3, OK, "app-commit", "g", offsets={"orders-0": 2}),
        _event(4, OK, "app-commit", "g", offsets={"orders-0": 4}),
        _event(5, OK, "app-fetch-offsets", "g", offsets={"orders-0": 4}),
        _event(6, OK, "app-commit", "g", offsets={"orders-0": 6}),
    ]
    violation = {
        "rule": "NoSkippedInput",
        "time_us": events[-1].time_us,
        "events": [1, 6],
        "details": {"input": ["orders-0", 2]},
    }
    assert [step.line for step in Causes(HEADER, events).steps(reported(violation))] == [
        "instance 0 fetched the offsets 0 to 5 of orders-0 at 3.000 s",
        "instance 0 committed offset 4 of orders-0 for group g at 5.000 s. This was the first commit past offset 2 of "
        "orders-0; the instance had no acknowledged output since that record was first fetched",
        "instance 0 read the committed offsets of group g (offset 4 of orders-0) at 6.000 s",
    ]
