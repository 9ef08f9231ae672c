"""The choice of a broker for a request that any broker can answer."""

from types import SimpleNamespace
from typing import Any

from fencepost.model.client.connections import Connections


def connections() -> tuple[Connections, Any]:
    client = SimpleNamespace(
        now_us=0,
        config=SimpleNamespace(backoff_us=lambda failures: 100 << failures),
        stream=SimpleNamespace(below=lambda count: 0),
    )
    return Connections(client, client.config, client.stream), client  # type: ignore[arg-type]


def test_the_least_loaded_connected_broker_is_chosen() -> None:
    known, _ = connections()
    for broker in (1, 2):
        known.note_request(broker)
        known.note_answer(broker, True)
    known.note_request(1)
    assert known.least_loaded((1, 2, 3)) == 2


def test_without_a_connected_broker_a_connecting_one_is_chosen() -> None:
    known, _ = connections()
    known.note_request(2)
    assert known.least_loaded((1, 2, 3)) == 2


def test_a_broken_connection_is_not_chosen_even_with_requests_in_flight() -> None:
    known, client = connections()
    known.note_request(1)
    known.note_request(1)
    client.now_us = 50
    known.note_answer(1, False)
    assert known.least_loaded((1, 2, 3)) == 2
    client.now_us = 10_000
    assert known.least_loaded((1, 2, 3)) == 2, "nor once it may be tried again"
