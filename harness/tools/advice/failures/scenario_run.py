"""Finds the worst outcome of one scenario. It tries other seeds and orders of repair if a run was lucky.

A scenario is one enumerated failure of `advise`, such as the loss of two disks, with its repair. The layout is the
small cluster that stands for the user's: only the nodes that matter for one partition. A scripted run injects the
failure while clients write, and its outcome says what was lost and for how long service was down.
"""

import json
import pickle
from dataclasses import dataclass, field, replace
from functools import lru_cache

from fencepost.harness.results.debugger.checkpoints import ClusterPickler
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.release_defaults import DEFAULT_RETENTION_MINUTES, RETENTION
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.cluster.layout import Layout
from fencepost.harness.tools.advice.failures.scenario_clients import (
    ADMIN,
)
from fencepost.harness.tools.advice.failures.scenarios import FailureScenario
from fencepost.harness.tools.advice.failures.scripted_run import NoEvidenceError, NotWorstError, ScriptedRun
from fencepost.harness.tools.advice.results.outcome import (
    DataLoss,
    FailureOutcome,
    unknown,
    worse_of,
)
from fencepost.harness.tools.advice.results.rows import PAUSE_MINUTES
from fencepost.model.configuration.shape import Shape

#: A power loss keeps a random part of the page cache. Up to this many seeds are tried until it loses the last data.
_SEEDS = 12


@dataclass(frozen=True, slots=True)
class ScenarioTask:
    """One scenario on the user's cluster, reduced to the layout."""

    spec: RunSpec
    layout: Layout
    scenario: FailureScenario


def reduced(spec: RunSpec, layout: Layout, clients: int, offsets_partitions: int) -> RunSpec:
    """The spec with only the nodes of the layout."""
    shape = spec.shape
    return replace(
        spec,
        shape=Shape(shape.controllers, layout.brokers, clients, shape.combined, shape.zookeepers),
        properties={**spec.properties, "offsets.topic.num.partitions": str(offsets_partitions)},
    )


def simulate(task: ScenarioTask) -> FailureOutcome:
    """Run the scenario. A crash of the model gives an outcome with a gap in its evidence."""
    spec = reduced(task.spec, task.layout, clients=ADMIN + 1, offsets_partitions=1)
    spec = replace(
        spec,
        mode="zk" if spec.mode == "migration" else spec.mode,
        steady=True,
        excuses=False,
        properties={**spec.properties, "allow.everyone.if.no.acl.found": "true"},
        consumer_properties={**spec.consumer_properties, "max.poll.records": "1"},
    )
    with infrequent_gc():
        for seed in range(spec.seed, spec.seed + _SEEDS):
            try:
                return _worst_outcome(replace(spec, seed=seed), task.layout, task.scenario)
            except NotWorstError:  # the power loss has spared the last data
                continue
            except NoEvidenceError as error:
                return unknown(str(error))
            except Exception as error:  # one broken run must not hide the other rows
                return unknown(f"the model crashed: {type(error).__name__}: {error}")
    return unknown("no simulated power loss destroyed the page cache")


def _worst_outcome(spec: RunSpec, layout: Layout, scenario: FailureScenario) -> FailureOutcome:
    """Run the scenario. If the order of the repairs may have saved data, run it again with a worse order.

    - A broker that had lost data was `overtaken`: another one returned before it and was elected. Now it returns first.
    - A majority of the quorum has lost its disks. Now these empty members return together, before all other nodes.
    """
    if scenario.is_pause:
        return _outcome_of_pause(spec, layout, scenario.active)
    run = _started(spec, layout, scenario.active)
    worst = run.outcome(scenario)
    if run.overtaken is not None and DataLoss.KEPT in (worst.records, worst.offsets):
        worst = worse_of(worst, _started(spec, layout, scenario.active).outcome(scenario, returns_first=run.overtaken))
    if run.empty_majority() and {worst.records, worst.offsets} & {DataLoss.KEPT, DataLoss.COPY_LEFT}:
        worst = worse_of(worst, _started(spec, layout, scenario.active).outcome(scenario, together=True))
    return worst


def _outcome_of_pause(spec: RunSpec, layout: Layout, active: int) -> FailureOutcome:
    """Stop the consumer group for PAUSE_MINUTES, to see whether its offsets expire. No node fails.

    Days take too long to simulate, so the retention and the pause are shortened by the same factor. The pause lasts at
    most twice the retention.
    """
    share = min(PAUSE_MINUTES / int(spec.properties.get(RETENTION, DEFAULT_RETENTION_MINUTES)), 2)
    spec = replace(spec, properties={**spec.properties, RETENTION: "5", "offsets.retention.check.interval.ms": "1000"})
    return _started(spec, layout, active).outcome_of_pause(int(share * config_of(spec).kafka.offsets_retention_us))


def _started(spec: RunSpec, layout: Layout, active: int) -> ScriptedRun:
    """A run that is ready for its first fault. All scenarios of a cluster share this beginning, so it is copied.

    active: the position in the layout of the node that is the active controller.
    """
    # Written just now by this process, and never stored.
    run: ScriptedRun = pickle.loads(_pickled_start(_Start(json.dumps(spec.to_data()), layout, active, spec)))
    return run


@dataclass(frozen=True, slots=True)
class _Start:
    """The cache key of a started cluster that scenarios share. A spec cannot be hashed, so its JSON stands for it."""

    spec_json: str
    layout: Layout
    active: int
    spec: RunSpec = field(compare=False)


@lru_cache(maxsize=8)
def _pickled_start(start: _Start) -> bytes:
    run = ScriptedRun(start.spec, start.layout)
    run.start(start.active)
    return ClusterPickler.dumps(run)
