"""The consumer's filter of a fetch response, and the isolation level of its operations."""

import pytest
from model_parts.record_batches import batch, marker, transactional
from model_parts.scripted_brokers import ScriptedClient

from fencepost.model.client.fetched_records import visible_records
from fencepost.model.protocol.data import FetchRequest, FetchResponse

SECOND = 1_000_000
RESPONSE = FetchResponse(
    None,
    11,
    0,
    (
        transactional(0, 1, "a", "b"),
        marker(2, 1, True),
        transactional(3, 1, "aborted"),
        transactional(4, 2, "c"),
        marker(5, 1, False),
        transactional(6, 1, "d"),
        marker(7, 1, True),
        marker(8, 2, True),
        batch(9, "e"),
        marker(10, 2, False),
    ),
    aborted=((1, 3),),
)


@pytest.mark.parametrize(
    ("position", "read_committed", "limit", "values", "next_position"),
    [
        (0, True, None, "a b c d e", 11),
        (0, False, None, "a b aborted c d e", 11),
        (1, True, None, "b c d e", 11),
        (0, True, 1, "a", 1),
        (0, True, 3, "a b c", 5),
    ],
)
def test_markers_and_aborted_records_are_dropped_and_the_position_moves_over_them(
    position: int, read_committed: bool, limit: int | None, values: str, next_position: int
) -> None:
    fetched = visible_records(RESPONSE, position, read_committed, limit)
    assert ([record.value for record in fetched.records], fetched.position) == (values.split(), next_position)


@pytest.mark.parametrize(("empty_responses", "stable_offset"), [(3, 2), (1000, 0)])
def test_a_final_read_waits_for_open_transactions_and_says_how_far_it_got(
    empty_responses: int, stable_offset: int
) -> None:
    setup = ScriptedClient(
        [{"at_us": 0, "f": "final-read", "topic": "orders", "partition": 0, "isolation_level": "read_committed"}]
    )
    setup.broker.answers[FetchRequest] = [FetchResponse(None, 2, last_stable_offset=0)] * empty_responses
    ok = setup.run_until(60 * SECOND)[-1]
    assert (ok.type, ok.value["end_offset"], ok.value["stable_offset"]) == ("ok", 2, stable_offset)
    assert all(request.read_committed for request in setup.broker.of(FetchRequest))
