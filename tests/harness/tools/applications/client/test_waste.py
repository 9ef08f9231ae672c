"""Storms of requests and busy loops."""

import pytest

from fencepost.harness.tools.applications.client.transcript import Exchange
from fencepost.harness.tools.applications.client.waste import CpuWatch, storms_in
from fencepost.harness.tools.applications.processes.instances import CpuUse
from fencepost.harness.wire.broker.shared import Session


@pytest.mark.parametrize(
    ("pause_us", "words"), [(20_000, []), (2_000, ["the consumer sent up to 500 Metadata requests a second for 3 s"])]
)
def test_a_storm_has_less_than_a_usual_backoff(pause_us: int, words: list[str]) -> None:
    exchanges = [Exchange(Session(1, 0, 1), "Metadata", 1, time_us, []) for time_us in range(0, 3_000_000, pause_us)]
    assert [one.words for one in storms_in(exchanges, ["consumer"])] == words


@pytest.mark.parametrize(
    ("seconds", "words"),
    [("####......", []), ("....#...#...#", []), (".....#.#.#....", ["the consumer used 90% of a CPU for 3 s"])],
)
def test_a_busy_loop_is_neither_a_start_nor_a_burst(seconds: str, words: list[str]) -> None:
    watch = CpuWatch()
    for age_s in range(len(seconds) + 1):
        watch.add(age_s * 1_000_000, {0: CpuUse(7, age_s, 0.9 * seconds[:age_s].count("#"))})
    assert [one.words for one in watch.busy_loops(["consumer"])] == words
