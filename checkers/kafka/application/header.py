"""What the checkers must know about an application's run, and cannot see in its requests.

The harness writes these facts into the history's header, as `application`, so a stored run can be checked again. They
say what was asked for, such as the pipelines, and how the processes and the user's commands ended. Runs of earlier
versions have only the first five fields.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from typing import Any, NamedTuple, Self

from fencepost.checkers.core.claims import ClaimId, ClaimKind, Claims
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.rules import AFTER_FAILURE, ALLOWANCES
from fencepost.histories.header import OF_APPLICATIONS, Header

#: The fields that have another name in the header.
_STORED_AS = {"environment_gap": "doubt"}
#: No request shows when a relay takes a claimed row again. Without `--recover-within` it has this long.
LONGEST_LEASE_US = 3_600_000_000


class Pipeline(NamedTuple):
    """The input topics (sources) and the output topics (sinks) of one processing step of an application.

    dead_letters: the topics for the input that it cannot process. They may be among the sinks.
    service, instances: the service that runs the pipeline, and the numbers of its instances; empty if not known.
    place: the topic, table or file with its outputs, if Fencepost has discovered the pipeline; empty if the user has
        declared it.
    """

    sources: list[str]
    sinks: list[str]
    dead_letters: Sequence[str] = ()
    service: str = ""
    instances: Sequence[int] = ()
    place: str = ""

    @property
    def name(self) -> str:
        """The pipeline's name, such as `orders:invoices`."""
        return f"{','.join(self.sources)}:{','.join(self.sinks) or self.place}"

    @property
    def outputs(self) -> list[str]:
        """All topics that the pipeline writes, including those for dead letters."""
        return list(dict.fromkeys([*self.sinks, *self.dead_letters]))


@dataclass(frozen=True, slots=True)
class ApplicationHeader:
    """What the user expects of an application, and how its processes and checking commands have ended.

    Ids, keys and values are keyed hashes, as in `app-records`. Below, "it" is the application.

    pipelines: [inputs, outputs] for each pipeline. Each side is a comma-separated list of topics, or "" if it is
        outside Kafka and its ids are in `input_ids` or `output_ids`.
    gaps: the reasons for UNKNOWN that the harness has found, such as a command that failed.
    gap_kinds: the `GapKind` of each message in `gaps`.
    hosts: the node of each instance.
    healed_us: the times at which the user ended all faults.
    first_event, last_event: the indexes of the events between which requests count as the application's. Requests with
        the client id `own_client` never do, because Fencepost sends them.
    ended_us: when it exited or was asked to stop; None if that is not known, and progress is not checked.
    was_stopped: it did not end by itself.
    was_stalled: Fencepost ended the run because it saw a stall.
    must_catch_up: it was to run until it had caught up.
    is_service: it was to run until it is stopped.
    has_failed: one of its processes exited with an error.
    baseline: topic -> the [key, value] pairs of a run without faults.
    verified: the exit code of `--verify`.
    has_verify: `--verify` was given, so `verified` must be known.
    is_assertion: `verified` stands for an assertion of a test.
    environment_gap: why a lack of progress or a failed `--verify` need not be its fault, such as a busy machine.
    committing: the groups that commit offsets in a run without faults.
    accepted_ids: the ids of the feed's HTTP requests that have succeeded; None without an HTTP feed.
    accepted_us: by id, when each of those was answered; None if that is not known, or if there is other input.
    unsure_ids: the ids of the feed's other requests, which may or may not have taken effect. An unknown id is None.
    fed: the topics of `--feed`.
    services: the name of each instance's service, if they have names.
    exits: [instance, index of the next event] for each process that has ended by itself.
    droppable: the id of each input that cannot be parsed and so needs no output; None if it has no id.
    compacted: the topics whose cleanup.policy includes `compact`.
    suspects: the known bugs of client libraries whose symptoms the requests show, each as the fields of a `Suspect`.
    accepted: the ids of the client bugs that the user tolerates with `--accept`.
    dead_letters, owners: by the name of a pipeline, its topics of dead letters, and the name of its service.
    baseline_ids: topic -> the ids of the records of `baseline`.
    requests: [time, id] of each HTTP request in their order. The id is None if it has failed.
    disturbed_us: when Fencepost added an instance or sent unusual input. The history has no fault event for either.
    control: pipeline -> where each input went in a run with the same input and without faults.
    halted_by: the instance that has exited with an error at a record that cannot be written. That ends the run.
    unusual_keys: the key of each unusual input that the baseline's run did not have.
    effects: the outputs that Fencepost has discovered by itself, as the JSON data of a `FoundEffects`.
    found_ids: batch name -> the ids of its records, where `--key` finds none that fits. Such a record gets the id of
        the input whose unique values it contains.
    batch_keys: batch name -> the keys of its records. It covers the partitions outside all pipelines to which a write
        has failed.
    held_ids: the inputs that were still in an outbox table at the end, waiting to be sent to Kafka.
    reading: the partitions that it reads in a run without faults.
    closed_us: by group, when its consumers closed their last connection, if Fencepost has not started them.
    dead_letter: [service, topic] that dead-letter the unusual input in a run without faults.
    clean_exits: those of `exits` that had the exit code 0.
    keepers: all topics, tables and files that keep the unusual input in a run without faults.
    """

    pipelines: Sequence[Sequence[str]] = ()
    allow: Sequence[str] = ()
    gaps: Sequence[str] = ()
    hosts: Sequence[int] = ()
    first_event: int = 0
    gap_kinds: Mapping[str, str] = field(default_factory=dict)
    healed_us: Sequence[int] = ()
    last_event: int = NEVER
    own_client: str | None = None
    ended_us: int | None = None
    was_stopped: bool = False
    must_catch_up: bool = False
    is_service: bool = False
    has_failed: bool = False
    recover_within_us: int | None = None
    expect: str = "each"
    baseline: Mapping[str, Sequence[Sequence[str | None]]] | None = None
    input_ids: Sequence[str] | None = None
    output_ids: Sequence[str] | None = None
    has_verify: bool = False
    verified: int | None = None
    is_assertion: bool = False
    environment_gap: str | None = None
    committing: Sequence[str] = ()
    fed: Sequence[str] = ()
    accepted_ids: Sequence[str] | None = None
    unsure_ids: Sequence[str | None] = ()
    services: Sequence[str] = ()
    exits: Sequence[Sequence[int]] = ()
    droppable: Sequence[str | None] = ()
    compacted: Sequence[str] = ()
    suspects: Sequence[Sequence[Any]] = ()
    accepted: Sequence[str] = ()
    dead_letters: Mapping[str, Sequence[str]] | None = None
    owners: Mapping[str, str] | None = None
    baseline_ids: Mapping[str, Sequence[str]] | None = None
    requests: Sequence[Sequence[Any]] = ()
    disturbed_us: int | None = None
    control: Mapping[str, Sequence[str]] | None = None
    halted_by: int | None = None
    unusual_keys: Sequence[str | None] = ()
    accepted_us: Mapping[str, int] | None = None
    effects: Mapping[str, Any] | None = None
    found_ids: Mapping[str, Sequence[str | None]] | None = None
    batch_keys: Mapping[str, Sequence[str | None]] | None = None
    held_ids: Sequence[str] = ()
    reading: Sequence[str] = ()
    dead_letter: Sequence[str] = ()
    closed_us: Mapping[str, int] | None = None
    was_stalled: bool = False
    keepers: Sequence[str] = ()
    clean_exits: Sequence[Sequence[int]] = ()

    @classmethod
    def of(cls, header: Header) -> Self:
        """Read the header's `application`. A field that it lacks has its default."""
        stored = header.application or {}
        given = {item.name: stored.get(_STORED_AS.get(item.name, item.name)) for item in fields(cls)}
        return cls(**{name: value for name, value in given.items() if value is not None})

    def to_data(self) -> dict[str, Any]:
        """Return the header's `application`. An optional field that has its default is left out."""
        stored = {}
        for item in fields(self):
            value = getattr(self, item.name)
            is_default = value == item.default or (item.default == () and not value)
            if value is not None and (item.name in OF_APPLICATIONS or not is_default):
                stored[_STORED_AS.get(item.name, item.name)] = value
        return stored

    @property
    def topics(self) -> list[tuple[list[str], list[str]]]:
        """The input and the output topics of each pipeline."""
        return [(_listed(inputs), _listed(outputs)) for inputs, outputs in self.pipelines]

    @property
    def described(self) -> list[Pipeline]:
        """The pipelines, with their dead letters and their services."""
        pipelines = []
        for name, (sources, sinks) in zip(map(":".join, self.pipelines), self.topics, strict=True):
            service = (self.owners or {}).get(name, "")
            instances = [number for number, instance_service in enumerate(self.services) if instance_service == service]
            pipelines.append(Pipeline(sources, sinks, (self.dead_letters or {}).get(name, ()), service, instances))
        return pipelines

    @property
    def lease_us(self) -> int:
        """For how long after the faults an outbox may hold an input back."""
        return self.recover_within_us or LONGEST_LEASE_US

    @property
    def lacks_feature(self) -> bool:
        """Whether a client has asked for something of Kafka that Fencepost does not have."""
        return GapKind.MISSING_FEATURE in self.gap_kinds.values()

    def leave_open(self, claims: Claims) -> None:
        """Add the harness's reasons against VALID, such as a missed fault, to the claims that they leave unproven."""
        for message in self.gaps:
            kind = GapKind(self.gap_kinds.get(message, GapKind.NOT_CHECKED))
            about = ClaimKind.FAULT if kind.reported == GapKind.FAULT_MISSED else ClaimKind.COMPLETE_RUN
            claims[ClaimId(about)].leave_open(Gap(kind, message))

    def name_of(self, instance: int) -> str:
        """Return how messages name an instance."""
        return instance_name(instance, "".join(self.services[instance : instance + 1]))

    def of_services(self, instances: Iterable[int | None]) -> str:
        """Return " of service NAME" for these instances, or nothing if their services have no names."""
        numbers = set(instances)
        names = dict.fromkeys(name for number, name in enumerate(self.services) if number in numbers)
        return f" of service {' and '.join(names)}" if names else ""

    def allows(self, rule: Rule, *topics: str, is_unexplained: bool = False) -> bool:
        """Whether `--allow` accepts a violation of this rule in one of these topics.

        is_unexplained: it is about duplicates that no crash or error explains.
        """
        return any(
            rule in ALLOWANCES[name]
            and (not topic or topic in topics)
            and not (is_unexplained and name == AFTER_FAILURE)
            for name, _, topic in (text.partition(":") for text in self.allow)
        )


def _listed(topics: str) -> list[str]:
    return topics.split(",") if topics else []


def instance_name(number: int, service: str) -> str:
    """Return how messages name an instance.

    service: the name of its service, or nothing.
    """
    return f"instance {number} ({service})" if service else f"instance {number}"
