"""Runs the model on the spec of a real run, with several seeds, in several processes."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.conform.facts import Facts, facts
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.event import FAULT


def simulate(spec: RunSpec, seeds: int, jobs: int, watch: ProgressListener) -> list[Facts]:
    """Return the facts of each seed. Seeds with which the model crashed are left out."""
    watch.begin("playing", "seeds", seeds)
    with Workers(simulate_seed, jobs) as workers:
        simulated = workers.run(replace(spec, seed=seed) for seed in range(seeds))
        return [one for one in _with_progress(simulated, watch) if one is not None]


def _with_progress(simulated: Iterator[Facts | None], watch: ProgressListener) -> Iterator[Facts | None]:
    for number, one in enumerate(simulated, start=1):
        watch.at(number)
        yield one


def simulate_seed(spec: RunSpec) -> Facts:
    """Run the model once. The facts have an entry for every fault of the spec, even a skipped one."""
    with infrequent_gc():
        execution = Execution(spec)
        execution.run_to_end()
    events = execution.recorder.events
    first = {
        event.value["fault"]: event
        for event in reversed(events)
        if event.type == FAULT and isinstance(event.value, dict) and "fault" in event.value
    }
    return facts(events, [first[index] for index in sorted(first)])
