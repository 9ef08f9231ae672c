"""Performs one run of `fencepost client`, in which a driver uses a client library under faults.

To the rest of the harness a driver is an application like any other, so campaigns and shrinking work unchanged;
`ClientPlan` only says what differs.

A run starts one instance for each job, and feeds their input topics. The `Conductor` puts their lines into the history,
and decides when the faults end and when the run is over. Afterwards each violation gets the requests that led to it,
from the `Transcript`. In a case of the sweep, one role runs alone.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from itertools import repeat
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.kafka.client_library.facts import FED, INPUT, OUTPUT, PARTITIONS, PRODUCED, TOPICS, ClientFacts
from fencepost.checkers.kafka.client_library.rules import GUARANTEES, SURVIVES, DriverRole, Usage
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.client.conductor import Conductor
from fencepost.harness.tools.applications.client.driver import environments, hiding_secrets, secrets_in
from fencepost.harness.tools.applications.client.evidence import ViolationSteps
from fencepost.harness.tools.applications.client.jobs import Job, can_retry, is_patient, jobs_of, jobs_of_case
from fencepost.harness.tools.applications.client.library_run import LibraryRun
from fencepost.harness.tools.applications.client.past import PastWriter
from fencepost.harness.tools.applications.client.protocol import Library, Translator
from fencepost.harness.tools.applications.client.sightings import Sightings
from fencepost.harness.tools.applications.client.table import Table
from fencepost.harness.tools.applications.client.transcript import Exchange, Transcript
from fencepost.harness.tools.applications.client.variants import variant_of
from fencepost.harness.tools.applications.client.waste import CpuWatch, Waste, storms_in
from fencepost.harness.tools.applications.cluster.feeder import Feeder
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.run_records import Backlog
from fencepost.harness.tools.applications.deployment.scenarios import PlannedFault
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.series import NO_FAULTS
from fencepost.harness.wire.error_cases import ErrorClass, cases_by_title
from fencepost.harness.wire.generated_faults import kafka_errors
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.text.durations import duration
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds.protocol import Fail

#: The arguments of `LiveCluster` that a driver needs. Only a pipeline's topics get hashes of their values, so the
#: other two are named as one.
CLUSTER = {
    "topics": [f"{topic}:{PARTITIONS}" for topic in TOPICS],
    "pipelines": [f"{INPUT}:{OUTPUT}", f"{FED}:{PRODUCED}"],
}
#: How often a pipeline may give up in one run.
_RESTARTS = 1000
#: A driver has nothing to drain.
_GRACE_US = 10_000_000
_FEEDS = {DriverRole.CONSUMER: Feed(FED, 3), DriverRole.PIPELINE: Feed(INPUT, 3)}
_LOOK_S = 0.5
#: A run that has lost so much time to a busy machine cannot be valid, and only adds to the load.
_HOPELESS_LAG_US = 45_000_000


@dataclass(frozen=True, kw_only=True)
class ClientPlan(ApplicationPlan):
    """What each run of `fencepost client` does.

    library: as the driver has described it.
    properties: the user's, for its clients.
    roles: those that the user has chosen.
    """

    library: Library
    is_aimed: bool = False
    properties: Mapping[str, str] = field(default_factory=dict)
    roles: Sequence[DriverRole] = tuple(DriverRole)

    def jobs(self, run: RunCase) -> list[Job]:
        """Return the work of each instance of the driver. A shrunk run keeps only the instances in `run.only`."""
        if (variant := variant_of(run)) is not None:
            return jobs_of_case(run.seed, self.properties, variant, self.library.calls)
        jobs = jobs_of(
            run.seed,
            self.library.unsupported,
            self.properties,
            is_plain=run.name == NO_FAULTS,
            calls=self.library.calls,
        )
        jobs = [job for job in jobs if job["role"] in self.roles]
        return [jobs[index] for index in run.only if index < len(jobs)] or jobs

    def symptom(self, violation: ReportedViolation) -> tuple[str, ...]:
        """Return what shrinking must preserve of a violation.

        Several bugs can break one rule. They differ in the known bug that is named, or in the call or the error.
        """
        return violation.rule, violation.client_bug or "", *violation.details.symptom

    def further_data(self, result: ApplicationResult) -> dict[str, Any]:
        return result.library_run.to_data() if isinstance(result, ClientResult) else {}

    def parts(self, run: RunCase, rule: str) -> dict[str, list[int]]:
        """For shrinking: return the instances of the client that this rule is about, if the run has others too."""
        role = next((guarantee.role for known, guarantee in GUARANTEES.items() if known.name == rule), None)
        roles = [] if role is None or run.only else [job["role"] for job in self.jobs(run)]
        instances = [index for index, instance_role in enumerate(roles) if instance_role == role]
        return {f"the {role}": instances} if 0 < len(instances) < len(roles) else {}

    def errors_in(self, result: ApplicationResult) -> list[Fault]:
        """For shrinking: return the errors that brokers have sent, as faults that inject them directly."""
        assert isinstance(result, ClientResult)
        # By API, the pairs (error, whether the request takes effect) that Kafka can give. A case is minimal already.
        possible = {} if ClientFacts.of(result.run.header).is_case else kafka_errors()
        return [
            Fault(Fail.name, duration_us=0, request=api, error=error, applied=False, realistic=True)
            for api, error in dict.fromkeys(
                (exchange.api, error) for exchange in result.exchanges for error in exchange.errors
            )
            if (error, False) in possible.get(api, ())
        ]


@dataclass(slots=True)
class ClientResult(ApplicationResult):
    """The result of one run of a client library.

    `data` also has the library and its guarantees, and each violation the requests that led to it.
    """

    exchanges: Sequence[Exchange] = ()
    library_run: LibraryRun = field(kw_only=True)

    @property
    def sightings(self) -> Sightings:
        return Sightings([(f"seed {self.run.spec.seed}", self.library_run)])

    def add_rows(self, screen: Screen) -> None:
        ApplicationResult.add_rows(self, screen)
        Table([self.library_run]).add_rows(screen)
        self.sightings.add_rows(screen, self.verdict == "invalid")


def perform(plan: ApplicationPlan, run: RunCase, watch: ProgressListener) -> ApplicationResult:
    """Run a client library's producer, consumer and pipeline once under faults, and check them. Raises InputError."""
    assert isinstance(plan, ClientPlan)
    jobs = plan.jobs(run)
    # The jobs differ from run to run, so the run without faults does not say what this one must read or commit.
    run = run._replace(instances=len(jobs), committing=(), reading=())
    with infrequent_gc(), hiding_secrets(plan.properties), plan.new_cluster(run, watch) as cluster:
        for job, token_url in zip(jobs, cluster.dependencies.token_urls or repeat(None), strict=False):
            job["properties"] = cluster.security.client_properties(token_url) | dict(plan.properties)
        plan = replace(plan, properties=jobs[0]["properties"])
        watch.begin("running")
        if (variant := variant_of(run)) is not None and variant.role in _FEEDS:
            PastWriter(cluster.server).prepare(variant.role)
        cluster.end_setup()
        cluster.inject(*map(_until_healed, run.faults))
        transcript, waste, used_methods = _conduct(plan, run, jobs, cluster, watch)
        cluster.stop(watch)
    uncalled = [method for method in plan.library.methods if method not in used_methods]
    return _explained(cluster.result(watch), transcript, waste, uncalled)


def _until_healed(fault: PlannedFault) -> PlannedFault:
    """Turn a permanent fault into one that the test ends later, to see the library recover from that too."""
    if not isinstance(fault, Fault) or not fault.remains:
        return fault
    return replace(fault, remains=None, duration_us=UNTIL_HEALED_US)


def _facts(library: Library, run: RunCase, jobs: Sequence[Job]) -> ClientFacts:
    """Return what the checker must know of this run, such as the classes of its injected errors."""
    errors = [fault for fault in run.faults if isinstance(fault, Fault) and fault.kind == Fail.name]
    classes = {f"{fault.request}:{fault.error}": _class_of(str(fault.request), str(fault.error)) for fault in errors}
    retriable = [name for name, error_class in classes.items() if error_class is ErrorClass.RETRIABLE]
    variant = variant_of(run)
    is_case = variant is not None
    is_single = is_case and len(run.faults) == len(retriable) == errors[0].times == 1 if errors else False
    return ClientFacts(
        library=library.name,
        version=library.version,
        roles=[job["role"] for job in jobs],
        unsupported=library.unsupported,
        has_faults=run.name != NO_FAULTS,
        is_case=is_case,
        retriable_error=retriable[0] if is_single else None,
        has_final_error=is_case and ErrorClass.FINAL in classes.values(),
        has_unlisted_error=is_case and None in classes.values(),
        retriable=retriable,
        patient=[instance for instance, job in enumerate(jobs) if is_patient(job)],
        retrying=[instance for instance, job in enumerate(jobs) if can_retry(job)],
        documented=library.documented,
        calls=[usage.value for usage in library.calls],
        must_close=Usage.CLOSE in library.calls and variant is not None and variant.closes_under_fault,
        has_own_timeouts=any(word in name for name in jobs[0]["properties"] for word in ("timeout", "interval")),
    )


def _class_of(request: str, error: str) -> ErrorClass | None:
    """Return the class of an error outside a transaction, or None if the request does not list it."""
    return next(
        (error_case.error_class for error_case in reversed(cases_by_title(request)) if error_case.error == error), None
    )


def _conduct(
    plan: ClientPlan, run: RunCase, jobs: list[Job], cluster: LiveCluster, watch: ProgressListener
) -> tuple[Transcript, list[Waste], set[str]]:
    """Start the drivers and their input, and poll the conductor until the run is over or out of time."""
    server, roles = cluster.server, [job["role"] for job in jobs]
    with server.locked() as execution:
        assert execution.wire_spec.contents is not None
        translator = Translator(execution.wire_spec.contents, secrets_in(plan.properties))
        facts = _facts(plan.library, run, jobs)
        conductor = Conductor(execution, cluster.application.context(), facts, translator, run.seed)
        transcript = Transcript(execution)
        end_us = execution.cluster.now_us + plan.deployment.timeout_us

    def hear(instance: int, lines: list[bytes]) -> None:
        with server.locked():
            conductor.hear(instance, lines)

    command = plan.deployment.services[0].command._replace(output=None, restarts=_RESTARTS, grace_us=_GRACE_US)
    supervisor = cluster.supervise(
        command._replace(variables=environments(jobs), listener=hear, on_exit=conductor.note_exit)
    )
    cpu = CpuWatch()
    with Feeder(server, [feed for role, feed in _FEEDS.items() if role in roles], plan.deployment.timeout_us) as feeder:
        is_over = is_late = False
        while not (is_over or is_late):
            has_ended = supervisor.wait(_LOOK_S) or server.error is not None or feeder.failure is not None
            has_ended |= server.lag.skipped_us > _HOPELESS_LAG_US
            with server.locked() as execution:
                cpu.add(execution.cluster.now_us + server.lag.skipped_us, supervisor.cpu_use())
                is_over = conductor.look() or has_ended
                is_late = execution.cluster.now_us > end_us
            watch.at(0, conductor.words)
    late = f"the run had not ended after {duration(plan.deployment.timeout_us)} ({conductor.words}); raise --timeout"
    cluster.application.give_up(Backlog([index for index, role in enumerate(roles) if role in conductor.stalled]))
    reasons = (conductor.gap, feeder.failure) if is_over else (late,)
    cluster.diagnostics.add_gaps(*[Gap(GapKind.UNFINISHED, why) for why in reasons if why])
    if server.lag.skipped_us > _HOPELESS_LAG_US:
        too_slow = "the run was ended early, because the machine was too slow to keep time; lower --jobs"
        cluster.diagnostics.blame_environment(too_slow)
        cluster.diagnostics.add_gaps(Gap(GapKind.ENVIRONMENT, too_slow))
    return transcript, [*storms_in(transcript.exchanges, roles), *cpu.busy_loops(roles)], translator.used_methods


def _explained(
    checked: ApplicationResult, transcript: Transcript, waste: Sequence[Waste], uncalled: list[str]
) -> ClientResult:
    """Return the result with the requests behind each violation, and with the table of the library's guarantees."""
    shown = LibraryRun.of(checked, waste, uncalled)
    result = ClientResult(*(getattr(checked, attribute.name) for attribute in fields(checked)), library_run=shown)
    result.exchanges = transcript.exchanges
    violations = [violation for violation in result.report.violations if violation.checker == ClientLibrary.name]
    if violations:
        evidence = ViolationSteps(result.run.header, result.events, transcript.exchanges)
        for violation in violations:
            evidence.explain(violation)
    result.report.further_json = {"extra": shown.to_data()} | Table([shown]).to_data() | result.sightings.to_data()
    # What a library logs under faults says little, unless the driver has failed.
    failures = [gap.message for gap in result.run.gaps if gap.kind == GapKind.COMMAND_FAILED]
    has_aborted = any(rule.name in shown.violated for rule in SURVIVES.values())
    facts = result.report.application_facts
    result.report.application = (
        replace(facts, failures=failures) if failures or has_aborted else replace(facts, output=())
    )
    return result
