"""The queues of a client do not wait for each other. The broker gives no answer to the first write."""

from typing import Any

import pytest
from model_parts.scripted_brokers import ScriptedClient

from fencepost.model.protocol.data import ProduceRequest

SECOND = 1_000_000


def write(at_us: int, **fields: Any) -> dict[str, Any]:
    return {"at_us": at_us, "f": "produce", "topic": "orders", "partition": 0, "acks": -1, **fields}


def blocked(*operations: dict[str, Any]) -> ScriptedClient:
    setup = ScriptedClient(list(operations))
    setup.broker.answers[ProduceRequest] = [None]
    return setup


def steps(setup: ScriptedClient, until_us: int) -> list[tuple[str, int | None]]:
    return [(event.type, event.process) for event in setup.run_until(until_us)]


def test_a_write_of_another_queue_overtakes_with_its_own_process_and_producer() -> None:
    setup = blocked(write(0, queue="a"), write(1000, queue="b"), write(SECOND // 4, queue="b"))
    assert steps(setup, SECOND) == [("invoke", 8), ("invoke", 14), ("ok", 14), ("invoke", 14), ("ok", 14)]
    assert [event.value.get("sender") for event in setup.run_until(SECOND)] == [None, 1, 1, 1, 1]
    assert not setup.client.idle
    assert setup.client.is_polling


@pytest.mark.parametrize(
    ("first", "second"), [({}, {}), ({"queue": "a"}, {"queue": "a"}), ({"queue": "a"}, {"quiet": "service"})]
)
def test_a_write_waits_in_its_own_queue_and_a_service_test_for_all(first: dict, second: dict) -> None:
    setup = blocked(write(0, **first), write(1000, **second))
    assert [type_ for type_, _ in steps(setup, 200 * SECOND)] == ["invoke", "info", "invoke", "ok"]
    assert setup.client.idle


def test_a_killed_client_ends_all_open_operations() -> None:
    setup = ScriptedClient([write(0, queue="a"), write(0, queue="b")])
    setup.broker.answers[ProduceRequest] = [None, None]
    setup.run_until(SECOND // 2)
    setup.client.on_stop("kill")
    assert steps(setup, SECOND) == [("invoke", 8), ("invoke", 14), ("info", 8), ("info", 14)]


def test_a_reload_replaces_the_rest_of_every_queue() -> None:
    setup = ScriptedClient([write(SECOND, queue="a"), write(2 * SECOND, queue="b"), write(3 * SECOND, queue="a")])
    assert [operation.queue for operation in setup.client.remaining] == ["a", "b", "a"]
    setup.client.reload(setup.client.remaining[2:])
    assert [event.time_us for event in setup.run_until(5 * SECOND) if event.type == "invoke"] == [3 * SECOND]
