"""Only requests of one kind, to one server and in one second, add up to a storm."""

import pytest

from fencepost.harness.engines.kafka.evidence.messages import Body, Exchange
from fencepost.harness.engines.kafka.evidence.storms import RequestRates
from fencepost.histories.storms import Storm

STORM = Storm(1001, "FindCoordinator", 2, 80, 80)


@pytest.mark.parametrize(
    ("requests", "servers", "every_us", "expected"),
    [(80, 1, 1_000, [STORM]), (79, 1, 1_000, []), (80, 2, 1_000, []), (200, 1, 20_000, [])],
)
def test_a_storm_has_80_requests_a_second(requests: int, servers: int, every_us: int, expected: list[Storm]) -> None:
    times_us = iter(range(2_000_000, 9_000_000, every_us))
    rates = RequestRates(lambda: next(times_us))
    ((_, _, take),) = rates.subscriptions()
    for number in range(requests):
        take(Exchange(number, "FindCoordinator", 0, 1001, number % servers, Body()))
    assert list(rates.storms()) == expected
