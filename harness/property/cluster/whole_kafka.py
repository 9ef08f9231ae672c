"""The `cluster` of a test whose marker has `real_kafka`: whole Kafka in virtual time, in place of the model.

The examples of a test share a JVM. What whole Kafka cannot do is refused by name if the test has written it, and left
out if a strategy or the seed has generated it.
"""

from collections import deque
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from fencepost.harness.property.cluster.failed_runs import is_shown
from fencepost.harness.property.cluster.fixture import (
    ClusterRun,
    ClusterUnderTest,
    SteppedCluster,
    handed_to_test,
    run_for_test,
    running_test,
)
from fencepost.harness.property.cluster.given_faults import Faults
from fencepost.harness.property.cluster.run_spec import spec_of_run
from fencepost.harness.property.context import context
from fencepost.harness.property.defaults import TOPICS
from fencepost.harness.property.examples import note_run
from fencepost.harness.property.strategies.clusters import GeneratedFaults
from fencepost.harness.property.strategies.operations import ClientOperation
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.generation import complete
from fencepost.harness.spec.obstacles.virtual_obstacles import refuse_obstacles, without_obstacles
from fencepost.harness.spec.operations.reading import read_written
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec, on_release, real_releases
from fencepost.harness.spec.schedules.schedule_file import is_spec
from fencepost.harness.spec.timing import phases
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape

_REMEMBERED_RUNS = 30


class WholeKafkaCluster(ClusterUnderTest):
    """A cluster of one release of Kafka that a test can run any number of times."""

    def __init__(self, spec: RunSpec, given: Iterable[str], accept: Iterable[str] = ()) -> None:
        super().__init__(spec, given, accept)
        #: Hypothesis repeats many examples, and each run takes seconds.
        self._recent: deque[tuple[RunSpec, ClusterRun]] = deque(maxlen=_REMEMBERED_RUNS)

    def run(
        self,
        faults: Faults | None = None,
        workload: Iterable[dict[str, Any]] | str | None = None,
        *,
        seed: int | None = None,
        shape: Shape | None = None,
        properties: Mapping[str, Any] | None = None,
    ) -> ClusterRun:
        """Run whole Kafka and check its history. `faults` may also be the `spec.json` of a run in virtual time."""
        where, release = running_test(), real_releases(self.spec)[0]
        if is_spec(faults):
            if (workload, shape, properties) != (None,) * 3:
                raise InputError(f"{where}: a stored run has its own workload and cluster; give only that run")
            spec = spec_from_data(faults, where).with_user_rules(self.spec.user_rules)
            spec = on_release(spec, release)
            spec = replace(
                spec, seed=spec.seed if seed is None else seed, excuses=self.spec.excuses, expects_failure=False
            )
        else:
            spec = self._spec_of(faults, workload, shape, properties, seed)
        test = context.test if seed is None else f"{context.test} seed{seed}"
        run = None if is_shown() else next((known for given, known in self._recent if given == spec), None)
        if run is None:
            run = run_for_test(spec, test, isinstance(faults, GeneratedFaults), accept=self.settings.accept)
            self._recent.appendleft((spec, run))
        else:
            note_run(run._counted.verdict, run._counted.claims)
        return handed_to_test(run)

    def _spec_of(
        self,
        faults: Faults | None,
        workload: Iterable[dict[str, Any]] | str | None,
        shape: Shape | None,
        properties: Mapping[str, Any] | None,
        seed: int | None,
    ) -> RunSpec:
        where = running_test()
        if isinstance(workload, Iterable) and not isinstance(workload, str | Mapping):
            workload = list(workload)
        spec = spec_of_run(self.settings, faults, workload, where, shape, properties)
        spec = spec if seed is None else replace(spec, seed=seed)
        if "schedule" in self.settings.given:
            return spec
        written = spec.with_schedule(fault for fault in spec.schedule if not fault.is_generated)
        if isinstance(workload, list):
            own = [operation for operation in workload if not isinstance(operation, ClientOperation)]
            written = replace(written, workload=read_written(own, where, spec.shape.clients))
        refuse_obstacles(written, where)
        config = config_of(spec)
        return without_obstacles(complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape)))

    def start(self, topics: Iterable[str] = TOPICS) -> SteppedCluster:
        """Raise InputError: whole Kafka cannot be driven step by step."""
        raise InputError(f"{running_test()}: `cluster.start()` cannot be used with real_kafka; call `cluster.run()`")
