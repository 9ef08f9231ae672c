"""The harness's own record of one run of an application: all that happened and that the history does not show.

A `Deployment` says what the user has asked for, and never changes. A `Course` collects what came of it: the frozen
records of the feeder, the supervisors and the script, what the user's commands printed, and why the run cannot be VALID
(its gaps). In the fields' comments, "it" is the application.

The checkers see only the history. So at the end, `final_header` copies what they need from the course into the
history's header, as `ApplicationHeader`.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.checkers.kafka.application.pipelines.sides import IDS
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.application.deployment.description import Deployment, Expectations
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.deployment.run_records import FeedRecord, FoundIds, ScriptRecord, UnusualRecord
from fencepost.harness.application.effects.expected import ExpectedEffects
from fencepost.harness.application.effects.observation import Observation
from fencepost.harness.application.effects.outboxes import held_inputs
from fencepost.harness.application.processes.records import ProcessRecord
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.contents import UNREADABLE, ContentSpec
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppCommit, AppJoin, AppLeave, AppProduce

#: topic -> the (key, value) of its committed records, partition after partition
Outputs = dict[str, list[tuple[bytes | None, bytes | None]]]


class Verification(NamedTuple):
    """The result of `--verify`, if it could be started and has ended.

    output: its last lines.
    """

    code: int
    output: list[str]
    #: It stands for an assertion of a test.
    is_assertion: bool = False


class Confirmation(StrEnum):
    """What real time has shown of a failure with skipped waits."""

    FAILED = "failed"
    PASSED = "passed"
    UNDECIDED = "undecided"
    #: It was not repeated, because another failure of its cause has returned.
    SAME_CAUSE = "same-cause"


class Durations(NamedTuple):
    """How long a run took whose waits were skipped.

    clock_us: on the clock of its programs.
    real_us: on that of the machine.
    real_rate_us: the part of both in which the clock could not jump.
    reason: the main reason for that part, unless it is short.
    may_mislead: the clock has jumped, and a program has called a server that keeps real time.
    confirmation: set if such a run has failed.
    rules: those that it broke, if it was repeated.
    """

    clock_us: int
    real_us: int
    real_rate_us: int
    reason: str | None
    may_mislead: bool = False
    confirmation: Confirmation | None = None
    rules: Sequence[str] = ()


@dataclass(slots=True)
class Course:
    """What became of a deployment in one run."""

    deployment: Deployment = field(default_factory=Deployment)
    #: The outputs of a run without faults. If the deployment needs them and there are none, this is such a run.
    baseline: Outputs | None = None
    #: What runs without faults have shown about the consumers without a pipeline; None in such a run.
    effects: ExpectedEffects | None = None
    #: The groups that are known to commit offsets, even if a fault keeps them from their first.
    committing: list[str] = field(default_factory=list)
    #: The partitions that it is known to read, even if a fault keeps it from its first fetch.
    reading: Sequence[str] = ()

    #: Each scenario, with the indexes of its faults.
    scenarios: list[tuple[str, range]] = field(default_factory=list)
    #: The instances that a scenario was aimed at, by the index of its first fault, if it was meant for one group.
    aimed: dict[int, Sequence[int]] = field(default_factory=dict)
    #: The indexes of the faults that the caller knows were skipped.
    refused: set[int] = field(default_factory=set)
    #: Why the run cannot be valid, apart from what its history shows.
    gaps: list[Gap] = field(default_factory=list)
    #: What the verdict should mention without depending on it.
    notes: list[str] = field(default_factory=list)

    #: The application's requests are the events from `first_event` on, and before `last_event`.
    first_event: int = 0
    last_event: int | None = None
    #: The virtual time at which it had exited, or was asked to stop. None stands for the end of the run.
    ended_us: int | None = None
    #: It was meant to run until it had caught up, so it must not end before that.
    must_catch_up: bool = False

    #: It ran inside the simulation, and was stopped with this message for what cannot be simulated.
    is_virtual: bool = False
    unsupported: str | None = None
    #: None unless its waits were skipped.
    durations: Durations | None = None
    #: The ports of the other servers that it has called, if its waits were skipped. 0 is a Unix socket.
    called_ports: set[int] = field(default_factory=set)
    #: Ctrl-C has ended it.
    is_interrupted: bool = False
    #: The machine's monotonic time at which it is ended, however far it is; and whether that has happened.
    cut_off_s: float = math.inf
    is_cut_off: bool = False
    #: Its groups need not wait for the sessions of processes that have ended.
    removes_dead_members: bool = False
    #: A seed has chosen when its faults come, so they may come at its very end.
    is_seeded: bool = False
    #: The virtual time at which the first faults were given, from which their own times count.
    faults_from_us: int | None = None
    #: The names of the requests that it has sent, such as `produce`. It is filled when it has ended.
    used_apis: set[str] = field(default_factory=set)
    #: Why a program that Fencepost was to start has sent no request, or None. Most other gaps follow from that.
    not_connected: str | None = None
    #: Whether `--output-ids` printed any before the application had started.
    has_old_output: bool = False
    #: The reasons for closed connections that a gap gives, so that no note needs to.
    quoted_refusals: list[str] = field(default_factory=list)
    #: Why a lack of progress or a failed `--verify` need not be the application's fault, or None.
    environment_gap: str | None = None

    #: Each is empty until its owner has ended.
    fed: FeedRecord = field(default_factory=FeedRecord)
    processes: ProcessRecord = field(default_factory=ProcessRecord)
    script: ScriptRecord = field(default_factory=ScriptRecord)
    observed: Observation | None = None
    found_ids: FoundIds = field(default_factory=FoundIds)

    #: Further files of the stored run, which hold the application's text: name -> what writes it.
    files: dict[str, Callable[[Path], None]] = field(default_factory=dict)

    #: Those of the deployment, as they were prepared after the setup.
    feeds: Sequence[Feed] = ()
    #: By instance, the port on which it takes the requests of a feed.
    ports: dict[int, int] = field(default_factory=dict)
    #: The recovery timeout.
    limit_us: int = 0
    #: The routes of the input in a run without faults, if this one has needed such a control.
    control: Mapping[str, Sequence[str]] | None = None

    #: The lines of `--input-ids` and `--output-ids`.
    input_ids: list[str] | None = None
    output_ids: list[str] | None = None
    #: They return those lines during the run; none if the command fails.
    output_ids_now: Callable[[], list[str]] | None = None
    input_ids_now: Callable[[], list[str]] | None = None
    #: The ids that `--input-ids` printed last.
    held_ids: Sequence[str] = ()
    verification: Verification | None = None

    #: How its commands failed, a line each. `gaps` has them too.
    failures: list[str] = field(default_factory=list)
    #: The last lines that it or its setup printed.
    output: list[str] = field(default_factory=list)
    #: The instances that had stalled when it was stopped.
    stuck: Sequence[int] = ()
    #: The run was ended because the recovery timeout had passed without progress.
    was_stalled: bool = False

    @property
    def expected(self) -> Expectations:
        """What the application must do."""
        return self.deployment.expected

    @property
    def needs_same_input(self) -> bool:
        """Whether all runs must have the same amount of input. In a first run, that may yet turn out."""
        is_compared = (
            self.deployment.has_undeclared_input if self.effects is None else self.effects.input_us is not None
        )
        return is_compared or self.expected.needs_baseline

    def note_failures(self, failures: Iterable[str]) -> None:
        """Note how commands of the user have failed, a line each. The verdict cannot be valid then."""
        for failure in map(format, failures):  # a failure may name options
            self.failures.append(failure)
            self.gaps.append(Gap(GapKind.COMMAND_FAILED, failure))


def running_facts(execution: WireExecution, course: Course, healed_us: list[int]) -> ApplicationHeader:
    """Return what the checkers can be told while the application runs.

    healed_us: the times at which the user ended all faults. It is not copied, so the caller can add later ones.
    """
    contents = execution.wire_spec.contents or ContentSpec()
    in_outboxes = held_inputs(course.observed, course.effects) if course.observed and course.effects else []
    return ApplicationHeader(
        pipelines=[pipeline.sides for pipeline in course.expected.pipelines],
        dead_letters={name: list(topics) for name, topics in course.expected.dead_letters.items()} or None,
        owners={str(each): one.name for one in course.deployment.services for each in one.pipelines} or None,
        allow=list(course.expected.allow),
        expect=course.expected.expect,
        hosts=[host.node_id for host in execution.hosts],
        own_client=OWN_CLIENT_ID,
        first_event=course.first_event,
        last_event=NEVER if course.last_event is None else course.last_event,
        healed_us=healed_us,
        must_catch_up=course.must_catch_up,
        is_service=course.deployment.runs_until_stopped,
        committing=course.committing,
        reading=list(course.reading),
        held_ids=list(filter(None, contents.hashes_of_texts([*course.held_ids, *in_outboxes]))),
        fed=course.deployment.fed,
        services=[service.name for service in course.deployment.instances if service.name],
        recover_within_us=course.expected.recover_within_us,
        has_verify=course.expected.verify is not None,
    )


def final_header(execution: WireExecution, course: Course, gaps: Iterable[Gap]) -> Header:
    """Return the header of a finished run. It has keyed hashes, but no id, key or value."""
    missing = execution.missing_features()
    gaps = [*(Gap(GapKind.MISSING_FEATURE, gap) for gap in missing.values()), *gaps]
    if course.observed is not None and course.effects is None:
        gaps.append(Gap(GapKind.NEEDS_EFFECTS, "no two runs without faults have shown where the input must end"))
    header = Header.of(execution.header)
    header.application = _final_facts(execution, course, gaps).to_data()
    header.refused_faults = sorted(course.refused)
    header.scheduled_faults -= len(course.refused)
    header.requested_faults = [index for index in header.requested_faults if index not in course.refused]
    return with_claims(header)


def _final_facts(execution: WireExecution, course: Course, gaps: Iterable[Gap]) -> ApplicationHeader:
    contents, kinds = execution.wire_spec.contents or ContentSpec(), {gap.message: gap.kind.value for gap in gaps}
    healed_us = [one.time_us for one in execution.inputs if one.kind in (Kind.END_FAULTS, Kind.FINISH)]
    script = course.script
    unusual = script.unusual or UnusualRecord("")
    droppable = contents.ids_of(unusual.droppable, unusual.topic, execution.schemas).found
    accepted_us = [request.answered_us for request in course.fed.requests if request.is_accepted]
    topics = sorted(execution.view.topics().keys() - set(INTERNAL_TOPICS))

    def hashed(ids: Iterable[str] | None) -> list[str] | None:
        return None if ids is None else list(filter(None, contents.hashes_of_texts(ids)))

    baseline = None
    if course.baseline is not None:
        baseline = {topic: list(map(contents.hashes, records)) for topic, records in course.baseline.items()}
    return replace(
        running_facts(execution, course, healed_us),
        gaps=list(kinds),
        gap_kinds=kinds,
        ended_us=course.ended_us or (healed_us[-1] if healed_us else execution.cluster.now_us),
        was_stopped=course.processes.was_stopped,
        was_stalled=course.was_stalled,
        has_failed=bool(course.failures),
        environment_gap=course.environment_gap,
        exits=[list(ended) for record in course.processes.supervisors for ended in record.exits],
        droppable=course.found_ids.droppable or contents.hashes(droppable),
        found_ids=course.found_ids.by_batch or None,
        effects=course.observed.found(course.effects, contents).to_data()
        if course.observed and course.effects
        else None,
        compacted=list(filter(execution.view.is_compacted, topics)),
        suspects=[list(one) for one in course.processes.suspects],
        accepted=list(course.expected.accepted),
        verified=None if course.verification is None else course.verification.code,
        is_assertion=course.verification is not None and course.verification.is_assertion,
        input_ids=hashed(course.input_ids),
        output_ids=hashed(course.output_ids),
        accepted_ids=hashed(course.fed.accepted_ids) if course.deployment.endpoints else None,
        accepted_us=dict(zip(hashed(course.fed.accepted_ids) or (), accepted_us, strict=True))
        if accepted_us and course.input_ids is None
        else None,
        unsure_ids=contents.hashes_of_texts(course.fed.unsure_ids),
        baseline=baseline,
        baseline_ids=_baseline_ids(execution, contents, course.baseline) if course.baseline else None,
        requests=[
            [request.sent_us, *contents.hashes_of_texts([request.id if request.is_accepted else None])]
            for request in sorted(course.fed.requests, key=lambda request: request.sent_us)
        ],
        disturbed_us=script.disturbed_us if script.unusual or script.has_spare else None,
        control=course.control,
        closed_us=None if course.processes.supervisors else _closed_groups(execution) or None,
        halted_by=script.halted_by,
        unusual_keys=contents.hashes(unusual.added_keys),
        batch_keys=_keys_beside_failures(execution, contents) or None,
        dead_letter=list(script.dead_letter) if script.unusual else [],
        keepers=list(script.keepers),
    )


def _closed_groups(execution: WireExecution) -> dict[str, int]:
    """Return when each group's clients closed their last connection to its coordinator, unless one may still work."""
    closed_us = {taken.connection: taken.time_us for taken in execution.inputs if taken.kind == Kind.CLOSE}
    connections: dict[str, list[int]] = {}
    for event in execution.recorder.events:
        if isinstance(event, AppJoin | AppLeave | AppCommit):
            connections.setdefault(event.key, []).append(event.connection)
    return {
        group: max(closed_us.get(number, 0) for number in numbers)
        for group, numbers in connections.items()
        if numbers[-1] in closed_us and execution.gateway.left_open.isdisjoint(numbers)
    }


def _keys_beside_failures(execution: WireExecution, contents: ContentSpec) -> dict[str, list[str | None]]:
    """The history has keys only for the topics of pipelines. The order of a retry needs them in any topic."""
    answers = [event for event in execution.recorder.events if isinstance(event, AppProduce) and event.type != INVOKE]
    failed = {answer.key for answer in answers if answer.type != OK and topic_of(answer.key) not in contents.id_topics}
    keys = {}
    for answer in answers:
        if answer.key in failed:
            with suppress(*UNREADABLE):
                keys[answer.batch] = contents.hashes(record.key for record in execution.records_of(answer.batch))
    return keys


def _baseline_ids(execution: WireExecution, contents: ContentSpec, baseline: Outputs) -> dict[str, list[str]]:
    """A baseline has no headers, so an id that is in one is left out."""
    found = {}
    for topic, pairs in baseline.items():
        ids = [key for key, _ in pairs]
        if topic != IDS:
            ids = contents.ids_of((ClientRecord(0, 0, *pair, ()) for pair in pairs), topic, execution.schemas).found
        found[topic] = list(filter(None, contents.hashes(ids)))
    return found
