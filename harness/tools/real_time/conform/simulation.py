"""Runs the model on the spec of a real run, with several seeds, in several processes.

`fencepost conform` asks whether the simulated Kafka (the model) could have done what real servers did. The spec has the
real run's cluster, operations and faults; the seed varies the latencies. Each simulation is reduced to its
`ObservedBehaviour`: the clients' errors, and the leaders and recovery times after each fault. The caller compares the
real run's with those.
"""

from dataclasses import replace

from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.conform.facts import ObservedBehaviour, facts
from fencepost.histories.vocabulary import Injected


def simulate(spec: RunSpec, seeds: int, jobs: int, watch: ProgressListener) -> list[ObservedBehaviour]:
    """Return the model's behaviour for each seed. Seeds with which the model crashed are left out."""
    watch.begin("playing", "seeds", seeds)
    with Workers(simulate_seed, jobs) as workers:
        found = []
        for summary in workers.run(replace(spec, seed=seed) for seed in range(seeds)):
            found.append(summary)
            watch.at(len(found))
    return [summary for summary in found if summary is not None]


def simulate_seed(spec: RunSpec) -> ObservedBehaviour:
    """Run the model once. The facts have an entry for every fault of the spec, even a skipped one."""
    with infrequent_gc():
        execution = Execution(spec)
        execution.run_to_end()
    events = execution.recorder.events
    # `fault` is the position in the schedule. A fault may have several events; in reverse order the first one wins.
    first = {event.fault: event for event in reversed(events) if isinstance(event, Injected)}
    return facts(events, sorted(first.values(), key=lambda call: call.fault or 0))
