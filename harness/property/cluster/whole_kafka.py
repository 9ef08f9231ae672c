"""The `cluster` of a test whose marker has `real_kafka`: whole Kafka in virtual time, in place of the model.

The examples of a test share a JVM. A run that the user will see is stored with the servers' logs, and a failing one is
repeated in a fresh JVM. What whole Kafka cannot do is refused by name if the test has written it, and left out if a
strategy or the seed has generated it.
"""

from collections import deque
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from fencepost.checkers.core.verdict import VALID
from fencepost.harness.engines.kafka.from_spec import setup_of
from fencepost.harness.engines.kafka.setup import WRITTEN, VirtualSetup
from fencepost.harness.engines.kafka.stored import read_stored
from fencepost.harness.engines.kafka.target import VirtualTarget
from fencepost.harness.java.class_paths import release_of
from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.property.cluster.failed_runs import is_shown, stored_name
from fencepost.harness.property.cluster.fixture import (
    ClusterRun,
    ClusterUnderTest,
    SteppedCluster,
    handed_to_test,
    running_test,
)
from fencepost.harness.property.cluster.given_faults import Faults
from fencepost.harness.property.cluster.run_spec import spec_of_run
from fencepost.harness.property.context import context
from fencepost.harness.property.defaults import TOPICS
from fencepost.harness.property.examples import note_run
from fencepost.harness.property.strategies.clusters import GeneratedFaults
from fencepost.harness.property.strategies.operations import ClientOperation
from fencepost.harness.property.untraced import untraced
from fencepost.harness.real.run.execution import RealRunResult
from fencepost.harness.real.run.lifecycle import RunRequest, real_run
from fencepost.harness.real.run.spec import VIRTUAL_TIME
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.terminal.output import replay_line
from fencepost.harness.simulation.schedules.virtual_obstacles import virtual_obstacles, without_obstacles
from fencepost.harness.simulation.spec.operations.reading import read_written
from fencepost.harness.simulation.spec.spec import RunSpec, config_of
from fencepost.harness.simulation.spec.timing import phases
from fencepost.harness.simulation.workload.generation import complete
from fencepost.histories.errors import InputError
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.shape import Shape

_REMEMBERED_RUNS = 30


@dataclass(frozen=True, slots=True, repr=False)
class WholeKafkaRun(ClusterRun):
    """One checked run of whole Kafka."""

    @property
    def _changes(self) -> str:
        return f" of Kafka {self._result.header.release}"

    @property
    def _further_notes(self) -> list[str]:
        return []

    def _about(self) -> dict[str, list[str]]:
        spec = self.result.spec
        return {"run": [f"{spec.mode}, seed {spec.seed}{self._changes}, {count(len(spec.schedule), 'fault')}"]}

    def kept(self) -> str:
        result = self.result
        if result.run_directory is None:
            owner, name = stored_name(self.test, result.digest)
            store_run(result, context.folder / context.store, name=name, test=owner)
        assert result.run_directory is not None
        return replay_line(str(context.store / result.run_directory.name))


class WholeKafkaCluster(ClusterUnderTest):
    """A cluster of one release of Kafka that a test can run any number of times."""

    def __init__(self, spec: RunSpec, given: Iterable[str], release: str) -> None:
        super().__init__(spec, given)
        self._release = release
        #: Hypothesis repeats many examples, and each run takes seconds.
        self._recent: deque[tuple[VirtualSetup, RunRequest, RealRunResult]] = deque(maxlen=_REMEMBERED_RUNS)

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
        where = running_test()
        if isinstance(faults, Mapping) and VIRTUAL_TIME in faults:
            if (workload, shape, properties) != (None,) * 3:
                raise InputError(f"{where}: a stored run has its own workload and cluster; give only that run")
            setup, stored, _ = read_stored(dict(faults), where)
            setup = replace(setup, expects_failure=False, is_local_build=False)
            request = RunRequest(stored.seed, stored.duration_us, stored.schedule, excuses=self.spec.excuses)
        else:
            spec = self._spec_of(faults, workload, shape, properties, seed)
            setup = setup_of(spec, self._release, WRITTEN, {})
            request = RunRequest(spec.seed, spec.duration_us, list(spec.schedule), excuses=spec.excuses)
        request = request._replace(
            seed=request.seed if seed is None else seed, is_one_of_many=True, repeats_passes=False
        )
        test = context.test if seed is None else f"{context.test} seed{seed}"
        class_path = kafka_class_path(version=self._release)
        setup = replace(setup, release=release_of(class_path))
        result = next((known for *given, known in self._recent if given == [setup, request]), None)
        if result is None or is_shown():
            result = _run(setup, class_path, request, test)
            self._recent.appendleft((setup, request, result))
        note_run(result.verdict, result.claims)
        return handed_to_test(WholeKafkaRun(result, test, isinstance(faults, GeneratedFaults)))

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
        written = spec.with_schedule(fault for fault in spec.schedule if not fault.is_generated)
        if isinstance(workload, list):
            own = [operation for operation in workload if not isinstance(operation, ClientOperation)]
            written = replace(written, workload=read_written(own, where, spec.shape.clients))
        found = virtual_obstacles(written)
        found += [f"the workload {spec.workload_kind}"] if spec.workload_kind in ("share", "tiered") else []
        if found:
            raise InputError(f"{where}: whole Kafka cannot follow {', '.join(found)}; take that out, or real_kafka")
        config = config_of(spec)
        return without_obstacles(complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape)))

    def start(self, topics: Iterable[str] = TOPICS) -> SteppedCluster:
        """Raise InputError: whole Kafka cannot be driven step by step."""
        raise InputError(f"{running_test()}: `cluster.start()` cannot be used with real_kafka; call `cluster.run()`")


def _run(setup: VirtualSetup, class_path: str, request: RunRequest, test: str) -> RealRunResult:
    target, store = VirtualTarget(setup, class_path, {"virtual_time": True}), context.folder / context.store

    def name_of(result: RealRunResult) -> str | None:
        return stored_name(test, result.digest)[1] if result.verdict != VALID and is_shown() else None

    with untraced(), real_run(target, request, store, stored_name=name_of) as (result, _):
        return result
