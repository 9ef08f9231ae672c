"""The output of one run of an application: all that has happened and that the history does not show.

Each part of a run, such as the feeder or the checking commands, keeps its own state and reports it as a frozen record.
A `LiveClusterRecord` has them all. The verdict depends only on that and on the history.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap
from fencepost.harness.results.runs.application_facts import Durations
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.http_requests import HttpRequest
from fencepost.harness.tools.applications.effects.observation import Observation
from fencepost.harness.tools.applications.processes.records import ProcessRecord
from fencepost.harness.wire.broker.census import Tallies
from fencepost.harness.wire.codec.batches import ClientRecord


class SentRequest(NamedTuple):
    """An HTTP request that was sent to the application as test input.

    id: None if only the response would have had it.
    is_accepted: it has succeeded, and has an id. Any other may have taken effect or not.
    number: its `${id}`.
    response: the start of its body.
    """

    id: str | None
    is_accepted: bool
    sent_us: int
    answered_us: int
    number: int
    request: HttpRequest
    response: bytes


@dataclass(frozen=True, slots=True)
class FeedRecord:
    """The test input that one run has given to the application.

    written_us: the amount of input, as the time that the feeds need for it at their configured rate.
    records: each with its `${id}` and its topic.
    requests: in the order of their answers.
    failing_service: the one whose requests have failed. Its output is shown.
    failures, gaps, notes: as those of a `LiveClusterRecord`.
    """

    written_us: int = 0
    records: tuple[tuple[int, str, ClientRecord], ...] = field(default=(), repr=False)
    requests: tuple[SentRequest, ...] = field(default=(), repr=False)
    failing_service: str | None = None
    failures: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def accepted_ids(self) -> list[str]:
        return [request.id for request in self.requests if request.is_accepted and request.id is not None]

    @property
    def unsure_ids(self) -> list[str | None]:
        return [request.id for request in self.requests if not request.is_accepted]


@dataclass(frozen=True, slots=True)
class UnusualRecord:
    """The input that a run has made unusual on purpose, such as a tombstone or a duplicate.

    droppable: the records that need no output.
    added_keys: the key of each record that a run without it does not have.
    """

    topic: str
    droppable: tuple[ClientRecord, ...] = ()
    added_keys: tuple[bytes | None, ...] = ()


@dataclass(frozen=True, slots=True)
class ScriptRecord:
    """What has happened in a run whose input and faults follow a script.

    disturbed_us: when the script first disturbed the application, for example with a fault.
    early_requests: the counts of the application's requests up to that time.
    has_spare: the script starts a further instance during the run.
    halted_by: the instance that has exited with an error, if exiting is a correct reaction to the unusual input.
    dead_letter: the service that must dead-letter the unusual input, and the topic for that; or empty.
    keepers: all topics, tables and files in which that input ends up in a run without the fault.
    """

    disturbed_us: int | None = None
    early_requests: Tallies = field(default_factory=dict)
    has_spare: bool = False
    unusual: UnusualRecord | None = None
    halted_by: int | None = None
    dead_letter: Sequence[str] = ()
    keepers: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class FoundIds:
    """The hashed ids of records in which `--key` finds none, and which were matched with an input by their content."""

    by_batch: Mapping[str, Sequence[str | None]] = field(default_factory=dict)
    droppable: Sequence[str | None] = ()


class Verification(NamedTuple):
    """The result of `--verify`, if it could be started and has ended.

    output: its last lines.
    """

    code: int
    output: list[str]
    #: It stands for an assertion of a test.
    is_assertion: bool = False


@dataclass(frozen=True, slots=True)
class SetupRecord:
    """What was prepared before the application started."""

    #: The requests before this index of the history are those of `--setup`, not of the application.
    first_event: int = 0
    #: The deployment's feeds, with their samples and schemas loaded.
    feeds: Sequence[Feed] = ()
    #: By instance, the port on which it takes the HTTP requests of a feed.
    ports: Mapping[int, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """How the entries of the cluster's fault schedule came about."""

    #: The name of each scenario, with the indexes of its entries.
    scenarios: tuple[tuple[str, range], ...] = ()
    #: The instances that a scenario was aimed at, by the index of its first entry, if it was meant for one group.
    aimed: Mapping[int, Sequence[int]] = field(default_factory=dict)
    #: The indexes of the skipped faults for which the caller has got an exception.
    refused: frozenset[int] = frozenset()
    #: A seed or a script has chosen when the faults come, so one may come at the very end of the run.
    is_seeded: bool = False
    #: The virtual time at which the first faults were given, from which their own times count.
    from_us: int | None = None


@dataclass(frozen=True, slots=True)
class CheckRecord:
    """The results of `--input-ids`, `--output-ids` and `--verify`. None stands for a command without a result."""

    #: All that `--input-ids` has printed, before or after the application ran.
    input_ids: Sequence[str] | None = None
    #: What it printed last: the rows that an outbox still holds.
    held_ids: Sequence[str] = ()
    output_ids: Sequence[str] | None = None
    #: `--output-ids` printed ids before the application had started.
    has_old_output: bool = False
    verification: Verification | None = None


@dataclass(frozen=True, slots=True)
class Backlog:
    """The work that an application had left when the wait for it was given up."""

    #: The instances that were behind. Their stack traces are shown.
    instances: Sequence[int] = ()
    #: The recovery timeout had passed without progress.
    is_stalled: bool = False
    #: A test has demanded this work, by calling `wait_until_caught_up`.
    is_demanded: bool = False


@dataclass(frozen=True, slots=True)
class ServicesRecord:
    """The input that the services were given, and how the wait for them has ended."""

    fed: FeedRecord = field(default_factory=FeedRecord)
    script: ScriptRecord = field(default_factory=ScriptRecord)
    backlog: Backlog = field(default_factory=Backlog)
    recovery_timeout_us: int = 0
    #: `--time-limit` has ended the wait.
    is_cut_off: bool = False


@dataclass(frozen=True, slots=True)
class ClockRecord:
    """What is special to a run in virtual time or with skipped waits. The defaults are those of real time."""

    is_virtual: bool = False
    #: Why the application cannot be checked on this clock, or None.
    unsupported: str | None = None
    #: None unless waits were skipped.
    durations: Durations | None = None
    #: The ports of the other servers that the application has called, if waits were skipped. 0 is a Unix socket.
    called_ports: frozenset[int] = frozenset()
    #: The files that a replay in virtual time needs, each with its writer. They hold the application's text.
    files: Mapping[str, Callable[[Path], None]] = field(default_factory=dict)
    #: The logs of whole Kafka's servers, by the names of their files.
    logs: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class LiveClusterRecord:
    """The plan of one run of an application, and the records of all its parts."""

    plan: LiveClusterPlan
    setup: SetupRecord = field(default_factory=SetupRecord)
    faults: FaultRecord = field(default_factory=FaultRecord)
    services: ServicesRecord = field(default_factory=ServicesRecord)
    processes: ProcessRecord = field(default_factory=ProcessRecord)
    checks: CheckRecord = field(default_factory=CheckRecord)
    clock: ClockRecord = field(default_factory=ClockRecord)

    #: As the run's `Diagnostics` has collected them.
    gaps: tuple[Gap, ...] = ()
    notes: tuple[str, ...] = ()
    failures: tuple[str, ...] = ()
    output: tuple[str, ...] = ()
    environment_gap: str | None = None

    #: The requests from this index of the history on are those of the checking commands.
    last_event: int | None = None
    #: The names of the requests that the application has sent, such as `produce`.
    used_apis: frozenset[str] = frozenset()
    #: Ctrl-C has ended the run.
    is_interrupted: bool = False
    #: Why a program that Fencepost was to start has sent no request, or None. Most other gaps follow from that.
    not_connected: str | None = None
    #: The reasons for closed connections that a gap gives, so that no note needs to.
    quoted_refusals: tuple[str, ...] = ()

    #: Where the input has arrived, if it was traced into topics, databases and files.
    observed: Observation | None = None
    found_ids: FoundIds = field(default_factory=FoundIds)
    #: Where the same input went in a run without faults, by pipeline, if the checker has asked for such a control.
    control: Mapping[str, Sequence[str]] | None = None

    @property
    def deployment(self) -> Deployment:
        return self.plan.deployment

    @property
    def expected(self) -> Expectations:
        return self.plan.expected

    @property
    def fed(self) -> FeedRecord:
        return self.services.fed

    @property
    def script(self) -> ScriptRecord:
        return self.services.script

    @property
    def application_span(self) -> slice:
        """The part of the history after the setup and before the checking commands."""
        return slice(self.setup.first_event, self.last_event)

    def with_gaps(self, *gaps: Gap) -> LiveClusterRecord:
        """Return a copy with further reasons against VALID."""
        return replace(self, gaps=(*self.gaps, *gaps))
