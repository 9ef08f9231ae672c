"""Watches an application while it runs, to know when to stop it: when it has caught up, or has stalled.

Each look asks the checkers' `ApplicationProgress` for the lag of each consumer group, and lists the
reasons to keep waiting, from which `waiting.awaited` decides:

1. `_known_work` yields what is certainly left, such as uncommitted records. No quiet time ends that.
2. Only if there is none, `_possible_work` yields what may be left. The less can be seen, the longer the application
   must be quiet: 1 s if offsets show its progress, 7 s if outputs do, and else the whole recovery timeout.

Stopping too early would blame a slow service for a loss. Stopping late only costs time.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.application.groups import GroupLag
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.harness.tools.applications.cluster.live_history import LiveHistory
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.waiting import Wait, WaitingState, awaited
from fencepost.harness.tools.applications.deployment.run_records import FeedRecord
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.text.durations import duration, rough_duration
from fencepost.histories.text.plurals import count

#: The time between two looks at the application's progress.
WATCH_S = 0.25
#: The quiet time of an application whose offsets show that it is done.
_SETTLED_US = 1_000_000
#: That of one whose offsets may be yet to come. It is longer than the default of auto.commit.interval.ms.
_AUTO_COMMIT_US = 7_000_000
#: The wait for the trigger of a fault, and for the end of writes that no input explains.
_PATIENCE_US = 8_000_000
#: A fault that is to last this long waits for the user to end it.
_ENDLESS_US = 3_600_000_000
#: The watch takes at most this share of the time.
_SHARE = 0.1
#: While a fault has long to go, nothing can be decided. Where waits are skipped, the looks would be most of the cost.
_DURING_FAULT_S = 3
#: In virtual time it looks after this long, and later for each event of the history.
_VIRTUAL_S = 0.9
_EVENT_S = 0.0001
#: If only a stall could end the run, it looks so many times less often.
_RARER = 10


class Status(NamedTuple):
    """The progress of a running application at one moment.

    state, words: what it is mainly waited for.
    reasons: the states of all reasons to wait, also of those that have expired.
    is_stalled: the recovery timeout has passed, so the verdict will be INVALID.
    has_recovered: the faults have ended, and it has caught up or is working again.
    is_back: the faults have ended, and each group has all its members and has moved on since.
    is_starting: a fault has hit the start of a consumer, which still has time to fetch all its partitions.
    behind: the instances of the groups that have records left; all if there is no such group.
    time_us: when it was taken.
    limit_us: the recovery timeout.
    """

    state: WaitingState = WaitingState.STARTING
    words: str = ""
    reasons: frozenset[WaitingState] = frozenset()
    is_stalled: bool = False
    has_recovered: bool = False
    is_back: bool = False
    is_starting: bool = False
    behind: Sequence[int] = ()
    time_us: int = 0
    limit_us: int = 0


class ProgressWatch:
    """Polls the progress of a running application, as often as that is cheap. Create it after the setup.

    healed_us: when the faults that have begun end, as of the last look; 0 without any.
    last: the status of that look.
    """

    def __init__(self, context: RunContext) -> None:
        self._server = context.server
        self._context = context
        self._checks = context.checks
        self._fed = FeedRecord()
        with self._server.locked() as execution:
            self._history = LiveHistory(execution, context)
        self.healed_us = 0
        self.last = Status()
        self._next_look_s = 0.0
        self._retired: set[int] = set()
        #: Since when it has had no known work; None while it has some.
        self._idle_from_us: int | None = None
        #: The end of the last faults from which the application has come back.
        self._back_from_us = 0
        #: When `--output-ids` was last asked, and whether it had all the input.
        self._asked_us = 0
        self._has_stored_all = False

    def note_exits(self, supervisors: Sequence[Supervisor]) -> None:
        """Note all exits of the application's processes so far."""
        reader = self._history.reader
        exits = [end for supervisor in supervisors for end in supervisor.exits]
        if len(exits) != len(reader.app_header.exits):
            clean_exits = [end for supervisor in supervisors for end in supervisor.clean_exits]
            reader.app_header = replace(reader.app_header, exits=exits, clean_exits=clean_exits)

    def note_fed(self, fed: FeedRecord) -> None:
        """Expect an output for each HTTP request of the test input that the application has accepted."""
        self._fed = fed

    def note_droppable(self, records: int) -> None:
        """Expect no output for this many input records, which are malformed on purpose."""
        reader = self._history.reader
        reader.app_header = replace(reader.app_header, droppable=[None] * records)

    def retire(self, instance: int) -> None:
        """Do not wait for this instance to rejoin its groups."""
        self._retired.add(instance)

    @property
    def active_us(self) -> int:
        """When the application last wrote, or got new records or partitions, as of the last poll."""
        return self._history.active_us

    def has_unsent_rows(self) -> bool:
        """Run `--input-ids`, and return whether it prints an id for which no record was acknowledged."""
        if (ask := self._checks.input_ids_now) is None:
            return False
        relays = [pipeline for pipeline in self._history.reader.app_header.described if not pipeline.sources]
        sent = self._history.acknowledged_ids([topic for relay in relays for topic in relay.outputs])
        # In virtual time no command can run beside the application.
        held = self._history.hashed(ask() if self._server.is_real_time else self._checks.record.held_ids)
        known = held | self._history.hashed([*self._checks.record.held_ids, *self._fed.accepted_ids])
        # If no record has the id of a row, waiting would not help.
        return bool(held - sent) and (not sent or not sent.isdisjoint(known))

    def status(self, group: str | None = None) -> Status:
        """Return the status of the application, or of one group. With many records, it may be a few seconds old."""
        began_s = self._server.monotonic_s()
        # DONE is never reused, because more input may have come since.
        if began_s < self._next_look_s and self.last.state is not WaitingState.DONE:
            return self.last
        with self._server.locked() as execution:
            self._history.update()
            next_fault_us = self._next_fault_us(execution)
        self.last = self._assess(self._history.progress(), group, next_fault_us)
        self._next_look_s = began_s + self._interval_s(self._server.monotonic_s() - began_s, self.last.time_us)
        return self.last

    def wait(self, group: str | None, timeout_us: int, has_failed: Callable[[], bool]) -> Status:
        """Wait until the application has caught up, stalled or failed, and return its last status.

        If the timeout comes first, the run gets a gap, so it cannot be valid.
        """
        server = self._server
        deadline_s = server.monotonic_s() + timeout_us / 1_000_000
        while True:
            status = self.status(group)
            if status.state is WaitingState.DONE or status.is_stalled or server.error is not None or has_failed():
                return status
            if server.monotonic_s() > deadline_s:
                late = f"the application had not caught up after {duration(timeout_us)}: {status.words}"
                self._context.diagnostics.add_gaps(Gap(GapKind.UNFINISHED, late))
                return status
            server.sleep(WATCH_S)

    # --- how often it looks -------------------------------------------------------------------------------------------

    def rest_s(self) -> float:
        """Return the time until the application's progress is polled again. It grows while the application is idle."""
        if not (self._server.is_real_time and self._history.active_us):
            return WATCH_S
        now_us = self._server.execution.cluster.now_us
        calm_us = min(now_us - self._history.active_us, abs(now_us - self.healed_us))
        return min(_DURING_FAULT_S, max(WATCH_S, _SHARE * calm_us / 1_000_000))

    def _interval_s(self, cost_s: float, now_us: int) -> float:
        """Return how long a status of the application is reused, if it took `cost_s` to compute."""
        plan = self._context.plan
        if not self._server.is_real_time:
            # A run in virtual time must repeat exactly, so the machine's speed must not count.
            interval_s = _VIRTUAL_S + self._history.events * _EVENT_S
            is_awaited = plan.must_catch_up or plan.deployment.runs_until_stopped
            return interval_s if is_awaited else interval_s * _RARER
        if self._context.faults.record.is_seeded and self.healed_us > now_us + _PATIENCE_US:
            return max(cost_s / _SHARE, _DURING_FAULT_S)
        return cost_s / _SHARE

    # --- one look -----------------------------------------------------------------------------------------------------

    def _next_fault_us(self, execution: WireExecution) -> int | None:
        """Return the latest start time of the user's own faults that have not begun, or None if none is waiting.

        A fault that waits for an event counts as time 0. Generated faults are ignored, because they need not happen.
        """
        waiting = [
            fault.at_us or 0
            for index, fault in enumerate(execution.spec.schedule)
            if index not in self._history.reader.faults
            and index not in self._context.faults.record.refused
            and not fault.is_generated
        ]
        return max(waiting, default=None) if not self._history.healed_us else None

    def _assess(self, progress: ApplicationProgress, group: str | None, next_fault_us: int | None) -> Status:
        now_us = progress.now_us
        reader = self._history.reader
        for group_lag in progress.group_lags:
            group_lag.restarting -= self._retired
        group_lags = [group_lag for group_lag in progress.group_lags if group in (None, group_lag.group.name)]
        behind = _behind(progress, group_lags)

        ends_us = (end_of(fault, reader) for fault in reader.faults.values())
        self.healed_us = max((end_us for end_us in ends_us if end_us < now_us + _ENDLESS_US), default=0)
        calm_from_us = max(self.healed_us, next_fault_us or 0)
        is_calm = calm_from_us <= now_us
        if is_calm and _is_back(progress, behind, calm_from_us):
            self._back_from_us = calm_from_us

        known = list(self._known_work(progress, group, group_lags, is_calm))
        self._idle_from_us = None if known else self._idle_from_us or now_us
        reasons = known or list(self._possible_work(progress, group_lags))
        if next_fault_us is not None:
            # Its trigger may be a periodic request, such as a heartbeat. But it may also never come.
            reasons = [*reasons, _until_quiet(WaitingState.FAULT_DUE, _PATIENCE_US)]
        wait = awaited(reasons, self._quiet_us(progress, group_lags, calm_from_us))
        # Without a pipeline no output is owed, so any progress after the faults is a recovery.
        is_working = is_calm and not progress.gaps and not reader.app_header.pipelines
        instances = [instance for group_lag in behind for instance in group_lag.group.instances]
        return Status(
            state=wait.state,
            words=wait.words,
            reasons=frozenset(reason.state for reason in reasons),
            is_stalled=bool(progress.stalls),
            has_recovered=is_working or not known,
            is_back=self._back_from_us == calm_from_us,
            is_starting=progress.is_starting,
            behind=instances or range(len(reader.app_header.hosts)),
            time_us=now_us,
            limit_us=progress.limit_us,
        )

    @property
    def _accepted_us(self) -> int:
        """When the last HTTP request of the test input succeeded, which starts the recovery timeout; else 0."""
        return max((request.answered_us for request in self._fed.requests if request.is_accepted), default=0)

    def _quiet_us(self, progress: ApplicationProgress, group_lags: Sequence[GroupLag], calm_from_us: int) -> int:
        """Return for how long the application has neither read nor written.

        Time under a fault does not count, because it could not work then.
        """
        quiet_us = progress.now_us - max(self._history.active_us, self._accepted_us, calm_from_us)
        idle_us = progress.now_us - (self._idle_from_us or progress.now_us)
        # One that writes heartbeats is never quiet, so only its offsets can show that it is done.
        if _has_offsets(progress, group_lags) and idle_us >= _PATIENCE_US:
            return max(quiet_us, idle_us)
        return quiet_us

    def _known_work(
        self, progress: ApplicationProgress, group: str | None, group_lags: Sequence[GroupLag], is_calm: bool
    ) -> Iterator[Wait]:
        """Yield a reason to wait for each piece of work that is certainly left, such as uncommitted records.

        group_lags: the lag of `group`, or of all groups.
        """
        limit = rough_duration(progress.limit_us)
        if not is_calm:
            yield Wait(WaitingState.UNDER_FAULT, words="waiting for the faults to end")
        if progress.loops:
            yield Wait(WaitingState.WRITING, words=f"waiting for the copies in {progress.loops[0].topic} to end")
        for group_lag in _behind(progress, group_lags):
            left = count(group_lag.left, "record")
            yield Wait(
                WaitingState.BEHIND, words=f"group {group_lag.group.name} has {left} left; it may pause for {limit}"
            )
        if group is None and progress.unfetched_inputs:
            yield Wait(
                WaitingState.BEHIND, words=f"{progress.unfetched_inputs[0]} is not being read; that may take {limit}"
            )
        if group is None and progress.is_retrying:
            yield Wait(WaitingState.BEHIND, words="a process has failed, and the next must get past its records")
        if group is not None and not group_lags:
            yield Wait(WaitingState.JOINING, words=f"waiting for group {group} to join or to commit")
        if progress.is_writing:
            yield Wait(
                WaitingState.WRITING, words=f"a producer has not succeeded since the faults; it may take {limit}"
            )
        if not all(group_lag.is_assigned for group_lag in group_lags):
            yield Wait(WaitingState.JOINING, words="waiting for a group to get its partitions")
        if not (self._history.active_us or self._accepted_us):
            yield Wait(WaitingState.STARTING, words="waiting for the application to read or write")
        if not self._history.has_all_logs:
            yield Wait(WaitingState.NO_LEADER, words="waiting for a partition to get a leader")

    def _possible_work(self, progress: ApplicationProgress, group_lags: Sequence[GroupLag]) -> Iterator[Wait]:
        """Yield reasons to wait for work that no offset shows, such as an output that follows its commit."""
        # An output may follow the commit of its input.
        yield _until_quiet(WaitingState.SETTLING, _SETTLED_US)
        if not _has_offsets(progress, group_lags):
            yield _until_quiet(WaitingState.SETTLING, _AUTO_COMMIT_US)
            # It may have fetched everything at once, and be working through it in silence.
            if self._has_hidden_work(progress):
                yield _until_quiet(WaitingState.UNOBSERVED, progress.limit_us)
            # A relay may poll its table seldom.
            written = sum(self._history.reader.count_in(sinks) for _, sinks in self._history.reader.app_header.topics)
            if written < len(self._checks.record.input_ids or ()):
                yield _until_quiet(WaitingState.OWES_OUTPUT, progress.limit_us)
        # A topic that a group has not committed may be one for retries, whose first record is still to be processed.
        for group_lag in group_lags:
            if group_lag.exempt and progress.lacks_output(group_lag):
                yield _until_quiet(WaitingState.OWES_OUTPUT, progress.limit_us)
            elif group_lag.exempt:
                yield _until_quiet(WaitingState.SETTLING, _AUTO_COMMIT_US)
        # No offset shows what has become of an HTTP request.
        if self._has_request_without_output():
            yield _until_quiet(WaitingState.OWES_OUTPUT, progress.limit_us)

    def _has_request_without_output(self) -> bool:
        accepted = self._history.hashed(self._fed.accepted_ids)
        if not accepted:
            return False
        sinks = [
            topic for sources, outputs in self._history.reader.app_header.topics if not sources for topic in outputs
        ]
        written = self._history.ids_in(sinks)
        if not written:
            return bool(sinks) or not self._history.active_us
        # If no record has the id of a request, the ids are probably not the same, and waiting would not help.
        return bool(accepted & written and accepted - written)

    def _has_hidden_work(self, progress: ApplicationProgress) -> bool:
        """Whether an input has not been read, or is read without commits and without an output that can be seen."""
        pipelines = self._history.reader.app_header.topics
        visible = {topic for sources, sinks in pipelines if sinks for topic in sources}
        outside = [topic for sources, sinks in pipelines if not sinks for topic in sources]
        if outside and self._is_sink_done(progress, outside):
            visible.update(outside)
        uncommitted = {partition.topic for group_lag in progress.unseen for partition in group_lag.partitions}
        return bool(progress.unread or uncommitted - visible)

    def _is_sink_done(self, progress: ApplicationProgress, inputs: list[str]) -> bool:
        """Whether `--output-ids` has each record of these topics."""
        ask = self._checks.output_ids_now
        if ask is None or not self._server.is_real_time:  # in virtual time the whole wait is cheap
            return False
        if any(group_lag.restarting for group_lag in progress.group_lags):  # that instance may still repeat its work
            return False
        since_us = max(self._history.active_us, self.healed_us, self._idle_from_us or progress.now_us)
        # The command may be slow, so it is asked only when the silence has doubled.
        if progress.now_us - since_us >= max(_AUTO_COMMIT_US, 2 * (self._asked_us - since_us)):
            due = self._history.ids_in(inputs) - {None}
            self._asked_us = progress.now_us
            self._has_stored_all = bool(due) and due <= self._history.hashed(ask())
        # An answer from before the last activity is outdated.
        return self._has_stored_all and self._asked_us > since_us


def _until_quiet(state: WaitingState, quiet_us: int) -> Wait:
    return Wait(state, quiet_us, f"it counts as done after {rough_duration(quiet_us)} without a read or a write")


def _behind(progress: ApplicationProgress, group_lags: Sequence[GroupLag]) -> list[GroupLag]:
    """Return the groups with records left. An `unseen` group never commits, so it would always seem to have some."""
    return [group_lag for group_lag in group_lags if group_lag.left and group_lag not in progress.unseen]


def _has_offsets(progress: ApplicationProgress, group_lags: Sequence[GroupLag]) -> bool:
    """Whether committed offsets show the progress of each of these groups."""
    return bool(group_lags) and all(
        group_lag.partitions and group_lag not in progress.unseen for group_lag in group_lags
    )


def _is_back(progress: ApplicationProgress, behind: Sequence[GroupLag], healed_us: int) -> bool:
    if progress.now_us >= healed_us + progress.limit_us:  # more input would show nothing new
        return True
    if any(group_lag.restarting for group_lag in progress.group_lags):  # its return will cause another rebalance
        return False
    return all(
        group_lag.is_assigned and any(step.time_us > healed_us for step in group_lag.advances) for group_lag in behind
    )
