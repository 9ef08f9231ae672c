"""The model plays a real run: one seed after the other, in several processes."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.conform.facts import Facts, facts
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.event import FAULT


def play(spec: RunSpec, seeds: int, jobs: int, watch: ProgressListener) -> list[Facts]:
    """What came of the spec under each seed; those with which the model itself has failed are left out."""
    watch.begin("playing", "seeds", seeds)
    with Workers(play_seed, jobs) as workers:
        played = workers.run(replace(spec, seed=seed) for seed in range(seeds))
        return [one for one in _told(played, watch) if one is not None]


def _told(played: Iterator[Facts | None], watch: ProgressListener) -> Iterator[Facts | None]:
    for number, one in enumerate(played, start=1):
        watch.at(number)
        yield one


def play_seed(spec: RunSpec) -> Facts:
    """The facts of one run of the model, which has as many faults as its spec: one that was skipped, too."""
    with infrequent_gc():
        execution = Execution(spec)
        execution.run_to_end()
    events = execution.recorder.events
    first = {event.value["fault"]: event for event in reversed(events)
             if event.type == FAULT and isinstance(event.value, dict) and "fault" in event.value}
    return facts(events, [first[index] for index in sorted(first)])
