"""A strategy for faults and operations on one timeline.

Each step's time is relative to the previous step. So when Hypothesis deletes a step, the later steps keep their
distances: a write just before a leader's crash stays just before it. Such examples shrink to the few steps that matter.

A step is one fault, or a burst: one operation of a client, repeated in quick succession.
"""

from collections.abc import Sequence
from typing import NamedTuple

from hypothesis import strategies as st

from fencepost.harness.property.defaults import BEGIN_US, DURATION, SHAPE, TOPICS
from fencepost.harness.property.strategies.faults import fault_at, later, numbered
from fencepost.harness.property.strategies.operations import USUAL, ClientOperation, bursts, operation_at
from fencepost.histories.durations import read_duration
from fencepost.nemesis.core.faults import Fault

#: (whether the step is a fault, its delay after the previous step)
_BEGINNINGS = [(is_fault, pause_us) for pause_us in (10_000, 0, 30_000, 100_000, 300_000) for is_fault in (False, True)]


class FaultsAndWorkload(NamedTuple):
    """The faults and the workload of a run: `cluster.run(*case)`."""

    faults: list[Fault]
    workload: list[ClientOperation]


@st.composite
def faults_and_workloads(
    draw: st.DrawFn,
    mode: str = "kraft",
    clients: int = SHAPE.clients,
    brokers: int = SHAPE.brokers,
    duration: str = DURATION,
    topics: Sequence[str] = TOPICS,
    kinds: Sequence[str] | None = None,
    functions: Sequence[str] = USUAL,
    max_size: int = 10,
) -> FaultsAndWorkload:
    """Generate a sequence of up to `max_size` faults and bursts of operations. A fault can overlap later steps.

    `faults` and `operations` document the other arguments.
    """
    duration_us, at_us = read_duration(duration), BEGIN_US
    case = FaultsAndWorkload([], [])
    fault = fault_at(st.just(BEGIN_US), mode, duration_us, topics, kinds)
    burst = bursts(operation_at(BEGIN_US, clients, brokers, topics, functions))

    def step_after(beginning: tuple[bool, int]) -> st.SearchStrategy[tuple[int, Fault | list[ClientOperation]]]:
        is_fault, delay_us = beginning
        action: st.SearchStrategy[Fault | list[ClientOperation]] = fault if is_fault else burst
        return st.tuples(st.just(delay_us), action)

    steps = st.sampled_from(_BEGINNINGS).flatmap(step_after)
    # Every step is generated for BEGIN_US, when the cluster is up. The loop moves it to its place on the timeline.
    for pause_us, step in draw(st.lists(steps, max_size=max_size)):
        at_us += pause_us
        if at_us >= duration_us:
            break
        if isinstance(step, Fault):
            case.faults.append(later(step, at_us - BEGIN_US))
        else:
            case.workload.extend(
                ClientOperation({**operation, "at_us": operation["at_us"] + at_us - BEGIN_US}) for operation in step
            )
            at_us = case.workload[-1]["at_us"]
    return FaultsAndWorkload(numbered(case.faults), case.workload)
