"""The fixture `virtual_cluster`: runs a test's coroutine against a simulated cluster, in virtual time.

The coroutine runs in a forked process, in lockstep with the cluster, through the same code as `fencepost exec`. How it
ended comes back as an `Ending`, and its changes to the test's objects are copied back (`SharedObjects`). A failed
assertion makes the run INVALID. One that was never reached makes it UNKNOWN.

Under Hypothesis, an example that tested nothing by chance is set aside with `defer`. The test fails if too many are.

The marker's arguments give a `Deployment`: the cluster, its topics and what to check. An `ApplicationPlan` performs a
`RunCase`, which is a seed with faults, on a cluster that its `time` makes. That cluster's `LiveClusterRecord` has what
goes into the verdict beside the history: failures, notes, and gaps, which are the reasons for UNKNOWN.
"""

import inspect
import pickle
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, Self

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import is_by_chance
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.property.cluster.deployments import deployment_of
from fencepost.harness.property.cluster.failed_runs import is_shown, store_failed_application
from fencepost.harness.property.cluster.shared_objects import SharedObjects
from fencepost.harness.property.cluster.unread_topics import unread_topics
from fencepost.harness.property.context import context
from fencepost.harness.property.examples import defer, note_run, note_tested, warn, warn_of
from fencepost.harness.property.libraries import require_known_libraries
from fencepost.harness.property.strategies.applications import application_faults
from fencepost.harness.property.untraced import untraced
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.result import cluster_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.tools.applications.cluster.topic_access import Record, why_unknown
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.planned_faults import planned_faults
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord, Verification
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, Time
from fencepost.harness.tools.applications.virtual.cluster import SteppedCluster
from fencepost.harness.tools.applications.virtual.coroutines import Application, Ending, Program, launch_coroutine
from fencepost.harness.tools.applications.virtual.difference import difference
from fencepost.harness.tools.applications.virtual.patches import find_patches, lifted
from fencepost.harness.tools.applications.virtual.preparation import prepare
from fencepost.harness.tools.applications.virtual.supervisor import Launcher
from fencepost.histories.errors import InputError
from fencepost.histories.text.flags import Interface, spelled_for
from fencepost.nemesis.core.faults import Fault

#: The keys under which examples are counted as tested or as set aside.
_RUNS, _RECORDS = "the runs of virtual_cluster", "the records of a topic"
_NONE_INJECTED = "the application reached no step at which a generated fault begins"
_HASHING = (
    "PYTHONHASHSEED is not 0, so another pytest process may order sets differently and get other runs; "
    "run pytest with PYTHONHASHSEED=0"
)


class _TestCluster(SteppedCluster):
    """A cluster whose verdict also depends on how the coroutine has ended."""

    @property
    def endings(self) -> dict[int, Ending]:
        """Return how each instance of the coroutine has ended.

        That is its first failure that no restart makes up for, or else the end of its last start.
        """
        endings = {instance: list(map(pickle.loads, data)) for instance, data in sorted(self.observed.results.items())}
        return {
            instance: next(
                (failure for failure in own if failure.is_assertion or failure.is_unhandled or failure.outcome), own[-1]
            )
            for instance, own in endings.items()
        }

    def stop(self, watch: ProgressListener = NO_PROGRESS) -> None:
        if self._has_ended:
            return
        super().stop(watch)
        for ending in self.endings.values():
            if ending.is_assertion:
                continue  # a violation, which `_completed` adds
            if ending.is_unhandled:
                self.note_failures([f"nothing handled the {ending.error[0]} of a task, a callback or a thread"])
            elif ending.unreached is not None:
                words = f"the coroutine was stopped before its assertion at {ending.unreached}; assert after `run`"
                self.diagnostics.add_gaps(Gap(GapKind.NOT_CHECKED, words))
            elif ending.waiting is not None:
                words = f"a task was stopped before its assertion at {ending.waiting}; await or cancel it"
                self.diagnostics.add_gaps(Gap(GapKind.NOT_CHECKED, words))
        if not self.diagnostics.failures:
            unread, notes = unread_topics(self.server.execution.recorder.events)
            self.diagnostics.add_gaps(*[Gap(GapKind.NOTHING_RECEIVED, words) for words in unread])
            self.diagnostics.add_notes(*notes)

    def _completed(self, run_record: LiveClusterRecord) -> LiveClusterRecord:
        if any(ending.is_assertion for ending in self.endings.values()):
            # Report it like a `--verify` command that has exited with 1.
            checks = replace(run_record.checks, verification=Verification(1, [], is_assertion=True))
            run_record = replace(run_record, checks=checks)
        return super()._completed(run_record)


@dataclass
class _TestTime(Time):
    """Makes the clusters in which a test's coroutine runs in virtual time.

    inputs: the records that each topic begins with.
    cluster: that of the last run.
    """

    program: Program
    shared: SharedObjects
    inputs: Mapping[str, Any]
    cluster: _TestCluster = field(init=False)

    def new_cluster(self, run_plan: LiveClusterPlan, run: RunCase, watch: ProgressListener) -> _TestCluster:
        with _of_the_marker():
            prepared = prepare(run_plan.deployment, None, run, watch)
            self.cluster = _TestCluster(Launcher(lambda _: partial(launch_coroutine, self.program)), run_plan, prepared)
        self.shared.follow(self.cluster.observed)
        for topic, records in self.inputs.items():
            self.cluster.produce_many(topic, records)
        return self.cluster


@dataclass(frozen=True, slots=True)
class CoroutineRun:
    """A run of `virtual_cluster` that has passed.

    value: what the coroutine of instance 0 has returned.
    """

    result: ApplicationResult
    value: Any
    _cluster: SteppedCluster

    def records(self, topic: str) -> list[Record]:
        """Return the committed records, partition after partition.

        Raises InputError if the topic has never existed, and no pipeline has it. Under Hypothesis, the test fails only
        if that is so in every example.
        """
        if (why := why_unknown(self._cluster.server, self._cluster.plan.expected, topic)) is None:
            note_tested((_RECORDS, topic))
        elif defer((_RECORDS, topic), why):
            return []
        return self._cluster.records(topic)

    def assert_valid(self) -> Self:
        """Return the run, which `run` has checked already."""
        return self


class CoroutineCluster:
    """The object behind the fixture `virtual_cluster`. Each run has a new cluster, as the test's marker says."""

    def __init__(self, options: Mapping[str, Any], originals: Mapping[ModuleType, Mapping[str, Any]]) -> None:
        self._options, self._originals = options, originals
        #: How often `run` has been called, in all tests.
        self.calls = 0

    def __repr__(self) -> str:
        return "virtual_cluster"

    def run(
        self,
        application: Application,
        faults: Iterable[Any] = (),
        *,
        inputs: Mapping[str, Any] | None = None,
        seed: int | None = None,
        until_caught_up: bool = False,
        restarts: int = 0,
    ) -> CoroutineRun:
        """Run a coroutine function once for each instance. Raises AssertionError unless the run is valid.

        application: it may take the bootstrap servers. It runs in a fork; the test gets its changes after the run.
        faults: from `application_faults`, or as for `live_cluster.inject`.
        inputs: by topic, the records that are there first, as for `live_cluster.produce_many`.
        until_caught_up, restarts: as the options of `fencepost exec`.
        """
        __tracebackhide__ = True
        self.calls += 1
        require_known_libraries("virtual_cluster")  # an example of Hypothesis exists only now
        if not (callable(application) or inspect.isawaitable(application)):
            raise InputError(f"virtual_cluster.run: {application!r:.60} is not a coroutine function")
        with _of_the_marker():
            deployment, own = deployment_of(self._options)
        if own.directory is not None:
            warn("@pytest.mark.virtual_cluster: directory has no effect, because each run gets a new one")
        deployment = _for_coroutine(deployment, until_caught_up, restarts)
        # --fencepost-seed overrides the argument, and that overrides the marker.
        seed = next(candidate for candidate in (context.seed, seed, own.seed) if candidate is not None)
        # The simulator needs the real `time.time` and the like. So the test's mocks are lifted for it, and handed to
        # the coroutine. `untraced` turns off Hypothesis' line tracing, which is slow.
        patches = find_patches(self._originals)
        with untraced(), lifted(patches):
            shared = SharedObjects(application)
        time = _TestTime(
            Program(application, shared.inventory, patches, len(deployment.instances)), shared, inputs or {}
        )
        plan = ApplicationPlan(deployment, real_time.perform, time=time)
        given = [faults] if isinstance(faults, str | Mapping) else faults
        run = RunCase("test", seed, planned_faults(given), is_quiet=True)
        run = run._replace(baseline=own.baseline)
        if run.faults:
            # That strategy fails a test which never uses its faults.
            note_tested(application_faults)
        try:
            with untraced(), lifted(patches), shared, spelled_for(Interface.COROUTINE):
                return _checked(plan, run, time)
        finally:
            if inspect.iscoroutine(application):
                application.close()


@contextmanager
def _of_the_marker() -> Iterator[None]:
    try:
        with spelled_for(Interface.COROUTINE):
            yield
    except InputError as error:
        raise InputError(f"@pytest.mark.virtual_cluster: {error}") from None


def _for_coroutine(deployment: Deployment, until_caught_up: bool, restarts: int) -> Deployment:
    """Return the deployment with the test's coroutine in place of each service's command.

    The variable FENCEPOST_SERVICE tells the coroutine which service it stands for.
    """
    services = [
        replace(
            service, command=service.command._replace(words=["python"], restarts=restarts or service.command.restarts)
        )
        for service in deployment.services
    ]
    return replace(deployment, services=tuple(services), until_caught_up=until_caught_up or deployment.until_caught_up)


def _checked(plan: ApplicationPlan, run: RunCase, time: _TestTime) -> CoroutineRun:
    __tracebackhide__ = True
    result = plan.run(run, NO_PROGRESS)
    cluster, notes = time.cluster, [_HASHING] if sys.flags.hash_randomization else []
    endings = cluster.endings
    if all(ending.outcome or not ending.error for ending in endings.values()):
        for ending in endings.values():
            ending.raise_outcome()
    if any(ending.error for ending in endings.values()) or not _passes(run, result):
        errors = [ending.text for ending in endings.values() if ending.error]
        raise AssertionError(
            "\n".join(
                [*(error.removeprefix("AssertionError: ") for error in errors), _words(plan, run, time, result, notes)]
            )
        )
    note_run(result.verdict, result.run.claims, header_rows(cluster_of(result.run)))
    warn_of(result.report.application_facts.notes)
    return CoroutineRun(result, endings.get(0, Ending()).value, cluster)


def _passes(run: RunCase, result: ApplicationResult) -> bool:
    """Return whether the run is valid, or is a Hypothesis example that is set aside.

    An example is set aside if no generated fault has begun, or a consumer got nothing. Too many fail the test.
    """
    is_generated = bool(run.faults) and all(isinstance(fault, Fault) and fault.is_generated for fault in run.faults)
    has_no_fault = is_generated and not injected_faults(result.events)
    by_chance = [GapKind.NOTHING_RECEIVED, *([GapKind.NO_FAULT, GapKind.FAULT_MISSED] if has_no_fault else [])]
    gaps = result.run.gaps
    if result.verdict == "unknown" and is_by_chance(gaps, by_chance):
        unread = [gap.message for gap in gaps if gap.kind == GapKind.NOTHING_RECEIVED]
        return defer(_RUNS, unread[0] if unread else _NONE_INJECTED)
    note_tested(_RUNS)
    return result.verdict == "valid"


def _words(
    plan: ApplicationPlan, run: RunCase, time: _TestTime, result: ApplicationResult, notes: Sequence[str]
) -> str:
    """Return the message of a failed run. If the user will see the message, store and repeat the run first."""
    lines = list(notes)
    if is_shown():
        directory = store_failed_application(result, plan.deployment.keeps_records, plan.deployment.store)
        if directory is not None:
            again = plan.run(run, NO_PROGRESS)
            where = difference(Path(directory), again, time.cluster.observed.lines)
            lines.insert(0, "The run repeats exactly." if where is None else f"A second run differs: {where}")
    return "\n".join([result.words().rstrip(), *lines])
