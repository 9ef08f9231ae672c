"""The worker pool: results, intermediate results, errors and worker deaths."""

import multiprocessing

import pytest
from workers import number_tasks

from fencepost.harness.runtime.pool import NotYet, Pool
from fencepost.histories.errors import FencepostError, InputError


def outcomes(pool: Pool, items: list[int]) -> dict[int, object]:
    return {outcome.item: outcome.death or outcome.error or outcome.value for outcome in pool.run(iter(items))}


@pytest.mark.parametrize("jobs", [1, 3])
def test_every_item_gets_its_value(jobs):
    assert outcomes(Pool(jobs, number_tasks.square), list(range(6))) == {n: n * n for n in range(6)}


def test_a_pool_without_items():
    assert outcomes(Pool(2, number_tasks.square), []) == {}


def test_parts_of_an_item_come_in_order_before_its_value():
    outcomes = list(Pool(2, number_tasks.count_up).run(iter([3, 2])))
    for number in (3, 2):
        mine = [(outcome.value, outcome.is_part) for outcome in outcomes if outcome.item == number]
        assert mine == [*((each, True) for each in range(number)), (f"counted to {number}", False)]


def test_outside_of_a_worker_a_report_goes_nowhere():
    assert number_tasks.count_up(2) == "counted to 2"


def test_a_worker_death_is_reported_and_the_others_continue():
    pool = Pool(2, number_tasks.square)
    found = outcomes(pool, [1, 13, 2, 17, 3])
    assert found == {1: 1, 13: "killed by SIGKILL", 2: 4, 17: "exit code 3", 3: 9}
    assert pool.deaths == 2


def test_the_death_of_an_idle_worker_does_not_repeat_its_last_item():
    others = set(multiprocessing.active_children())

    def items():
        yield 2
        [idle] = set(multiprocessing.active_children()) - others
        idle.kill()
        yield NotYet()
        yield 3

    pool = Pool(1, number_tasks.square)
    assert [(one.item, one.value) for one in pool.run(items())] == [(2, 4), (3, 9)]
    assert pool.deaths == 1


def test_a_fencepost_error_is_returned():
    found = outcomes(Pool(1, number_tasks.square), [19, 2])
    assert isinstance(found[19], InputError)
    assert found[2] == 4


def test_repeated_deaths_end_the_pool():
    with pytest.raises(FencepostError, match="5 worker processes died in a row"):
        outcomes(Pool(1, number_tasks.square), [13] * 9)
