"""The fast paths in C do what the Python methods do, and leak nothing."""

import gc
import pickle
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from compiler import installed_with_compiler
from kernel_nodes import EchoNode, kinds, two_nodes
from soak_cases import soak_after

from fencepost import RunSpec
from fencepost.harness.simulation.execution import Execution
from fencepost.model.kernel.fast_paths import METHODS, use_fast_paths
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream

built = pytest.mark.skipif(not METHODS, reason="the fast paths are not built")


@pytest.fixture(autouse=True)
def _restore() -> Iterator[None]:
    was_on = any(vars(cls)[name] is fast_path for cls, name, fast_path, _ in METHODS)
    use_fast_paths(True)
    yield
    use_fast_paths(was_on)


def _both_ways(work: Callable[[], Any]) -> Any:
    """Return the result of the work, which must be the same in C and in Python."""
    compiled = work()
    use_fast_paths(False)
    assert work() == compiled
    return compiled


@installed_with_compiler
def test_where_there_is_a_compiler_the_fast_paths_are_built() -> None:
    assert (Node, "schedule") in [method[:2] for method in METHODS]


@built
@pytest.mark.parametrize("mode", soak_after(2, ["kraft", "zk", "migration"]))
@pytest.mark.parametrize("seed", soak_after(1, range(20)))
def test_a_run_is_the_same_with_and_without_them(mode: str, seed: int) -> None:
    def history() -> Any:
        execution = Execution(RunSpec(seed, mode, draws_cluster=True))
        execution.run_to_end()
        scheduler = execution.cluster.simulation.scheduler
        return scheduler.events, scheduler.sequence, execution.recorder.events

    assert len(_both_ways(history)[2]) > 1_000


@built
def test_unusual_arguments_are_left_to_python() -> None:
    def history() -> Any:
        simulation, _, one, _ = two_nodes()
        one.schedule(1 << 70, one.on_timer, 1)
        one.schedule(delay_us=7, callback=one.kill)
        one.schedule(2.5, one.on_timer, 2)
        one.observe(f="a", leader_epoch=1)
        one.observe("b", "key", **{"".join(("val", "ue")): 3})
        simulation.scheduler.run_until(10)
        return one.seen, simulation.recorder.events, Stream(1, "s").below(1 << 80)

    seen, events, _ = _both_ways(history)
    assert seen == [("timer", 2, 2.5)]
    assert [(event.f, event.key, event.value) for event in events[2:4]] == [("a", None, None), ("b", "key", 3)]


@built
def test_errors_are_those_of_python() -> None:
    simulation, _, one, _ = two_nodes()
    with pytest.raises(TypeError, match="multiple values"):
        one.observe("f", "key", key="again")
    with pytest.raises(ValueError, match="positive"):
        Stream(1, "s").below(0)
    with pytest.raises(AttributeError):
        EchoNode.__new__(EchoNode).schedule(1, print)
    one.schedule(1, divmod, 1, 0)
    with pytest.raises(ZeroDivisionError):
        simulation.scheduler.run_until(10)


@built
def test_a_message_in_flight_can_be_pickled() -> None:
    simulation, _, one, _ = two_nodes()
    one.ping(2, 7)
    simulation, one = pickle.loads(pickle.dumps((simulation, one)))
    simulation.scheduler.run_until(10_000)
    assert kinds(one) == [("answer", 7)]


@built
def test_they_leak_no_memory() -> None:
    def allocated_after_exchanges() -> int:
        simulation, _, one, two = two_nodes()
        for number in range(1_000, 3_000):
            one.ping(2, number)
            two.schedule(Stream(1, "s").below(number), two.on_timer, number)
            two.observe("a", value=[number], leader_epoch=number)
            simulation.scheduler.run_until(number * 1_000)
        assert len(one.seen) > 1_900
        del simulation, _, one, two
        gc.collect()
        return sys.getallocatedblocks()

    before = allocated_after_exchanges()
    assert allocated_after_exchanges() - before < 500
