"""Checks that an application goes on after the faults.

A send's `owner` is the application's instance, and its `life` counts the earlier stops of that instance. Of the run's
`app_header`, `was_stopped` means that Fencepost ended the application, `must_catch_up` is `--until-caught-up`, and
`has_failed` is an exit with an error.

*ConsumerProgress.* Example: a consumer leaves its loop at the first failed delivery, and its process stays alive. Its
group has committed 9 of 100 records. If that lasts for the time limit, the run is INVALID. If the run ends earlier, it
is UNKNOWN. A test that reads a few records after the fault and then ends is VALID, with a note.
So is one that starts and closes its own consumers, however long the cluster runs afterwards.

*ConsumerProgress.* A group owes progress on the inputs of `--pipeline` and `--feed`, and on the topics that it commits.
Its other topics, such as a changelog that it has paused, get a note. If it has committed nothing, all its topics count.
If a fault hits its start, it must fetch its partitions within the time limit, although the feed has not begun.

*ConsumerProgress.* A crash loop is a stall before the time limit: six processes have fetched one record and exited, the
last of them at least 65 s after any fault. With `--recover-within`, only that time counts.

*ConsumerProgress*, *ProducerProgress.* The time limit counts from the end of the last fault, and starts again with each
progress. It is the sum of the longest session, rebalance, produce and transaction timeouts that the clients sent, the
brokers' session and lag timeouts, and 10 s; after a power loss, 60 s more. After refused calls it adds the wait for
the next retry, up to three times the longest so far. `--recover-within` replaces it. Only an
offset commit shows a group's progress for certain.
"""

from dataclasses import dataclass, field
from itertools import pairwise
from statistics import median

from fencepost.checkers.core.details import Details
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.groups import GroupLag, crash_rounds, lag_of, unfetched
from fencepost.checkers.kafka.application.identities import group_changes
from fencepost.checkers.kafka.application.logins import blame_of, open_refusals
from fencepost.checkers.kafka.application.loops import LateOutput, Loop
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.reader_progress import crash_loop, is_retrying, unfetched_stall
from fencepost.checkers.kafka.application.readers import failed_attempts, last_work_us, unread_outside_groups
from fencepost.checkers.kafka.application.recovery_timeout import backoff_us, end_of, limit_us
from fencepost.checkers.kafka.application.rules import CONSUMER_PROGRESS, OUTPUT_ENDS, PRODUCER_PROGRESS
from fencepost.checkers.kafka.application.stall_causes import CRASH_ROUNDS, why_stalled
from fencepost.checkers.kafka.application.writers import FINAL_ERRORS, sends_of, unacknowledged_tail
from fencepost.checkers.kafka.guarantees.damage import Damage, Party, reference
from fencepost.checkers.kafka.guarantees.traffic import Send
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.durations import rough_duration, seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import AppProduce

#: A group that has moved on within this time, or within twice its usual time, is still working.
_WORKING_US = 1_000_000
#: A producer that has not repeated a refused record for this long has given it up.
_RETRY_PAUSE_US = 35_000_000
_SEND_AGAIN = "Send again, with a new producer after a fatal error, or exit"


@dataclass(slots=True)
class ApplicationProgress:
    """What is known about the application's progress at `now_us`.

    reader: has the application's requests, and the `app_header` about how it was run and how it ended.
    group_lags: for each consumer group, how many records it has `left`, and its `advances`: the steps past records.
    has_ended: it is not running any more.
    stalls: the violations.
    gaps: the work that was left without a violation.
    unseen: the groups that never commit.
    """

    reader: ApplicationReader
    now_us: int
    has_ended: bool = True
    group_lags: list[GroupLag] = field(default_factory=list)
    stalls: list[tuple[Rule, Damage]] = field(default_factory=list)
    gaps: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    unseen: list[GroupLag] = field(default_factory=list)
    #: A producer has not succeeded since the faults, and still has time to.
    is_writing: bool = False
    limit_us: int = 0
    #: When the last fault began and when all had ended; 0 without faults.
    began_us: int = 0
    healed_us: int = 0
    #: Records were written after the end of the input, and only their contents show whether they are copies.
    has_late_output: bool = False
    #: A fault has hit the start of a consumer, which still has time to fetch all its partitions.
    is_starting: bool = False
    #: The input partitions outside all groups whose records it still has time to fetch.
    unfetched_inputs: list[str] = field(default_factory=list)
    #: A process that commits no offsets has failed, and the next has yet to get past its records.
    is_retrying: bool = False
    #: The records that are still being written again and again.
    loops: list[Loop] = field(default_factory=list)

    #: The groups that a later process has replaced with others.
    replaced: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        windows = [fault for fault in self.reader.faults.values() if fault.event.time_us <= self.now_us]
        self.began_us = max((window.event.time_us for window in windows), default=0)
        self.healed_us = max((end_of(window, self.reader) for window in windows), default=0)
        self.limit_us = limit_us(self.reader)
        self.replaced = [change.old.key for change in group_changes(self.reader)]
        for group in self.reader.groups.values():
            if group.name in self.replaced:  # a restart has changed the `group.id`, so nobody reads for it any more
                continue
            group_lag = lag_of(self.reader, group, self.now_us, self.healed_us)
            self.group_lags.append(group_lag)
            if group_lag.left:
                self._check_group(group_lag)
            elif self.healed_us:
                self._check_start(group_lag)
            self._note_exceptions(group_lag)
            self.gaps += [
                f"group {group.name} committed an offset beyond the end of {key}, so its offsets do not show "
                "its progress"
                for key in group_lag.beyond_end
            ]
        if self.reader.app_header.is_service or self.reader.app_header.must_catch_up:
            self._check_failed_attempts()
            self._check_readers()
        for instance in range(len(self.reader.app_header.hosts)):
            self._check_producers(instance)
            if self.has_ended and not self.stalls:
                self._check_locked_out(instance)
        self._check_refused_record()
        if not self.stalls and (self.reader.app_header.was_stopped or not self.has_ended):
            self._check_loops()

    def _check_loops(self) -> None:
        output = LateOutput(self.reader, self.group_lags, self.healed_us, self.now_us)
        self.has_late_output = bool(output.batches)
        self.loops = output.loops()
        for loop in self.loops:
            if loop.is_endless(self.limit_us, is_users_limit=self.reader.app_header.recover_within_us is not None):
                self.stalls.append((OUTPUT_ENDS, loop.damage))
            else:
                self.gaps.append(
                    f"the application was still repeating its output to {loop.topic} when the run ended "
                    f"({count(loop.copies, 'time')} so far); a shorter {flags.RECOVER_WITHIN} decides earlier"
                )

    @property
    def unread(self) -> list[str]:
        """The topics that the setup has filled, if the application has not begun to read any topic."""
        partitions = self.reader.finish()
        if self.group_lags or any(partition.reads for partition in partitions):
            return []
        filled = [
            partition
            for partition in partitions
            if partition.sends and all(send.owner is None for send in partition.sends)
        ]
        return list(dict.fromkeys(partition.topic for partition in filled))

    @property
    def calm_us(self) -> int:
        """The time since the end of the faults and of the input."""
        fed_us = [
            send.sent.time_us for partition in self.reader.finish() for send in partition.sends if send.owner is None
        ]
        requested_us: list[int] = [time_us for time_us, _ in self.reader.app_header.requests]
        return self.now_us - max([self.healed_us, *fed_us, *requested_us])

    @property
    def may_hold_input(self) -> bool:
        """Whether a running service has an outbox whose rows may still be claimed."""
        app_header = self.reader.app_header
        return (
            bool(app_header.held_ids)
            and app_header.was_stopped
            and not app_header.has_failed
            and self.calm_us < app_header.lease_us
        )

    def _waited(self, since_us: int) -> str:
        after = f", although all faults had ended at {seconds(self.healed_us)}" if self.healed_us else ""
        derived = "from the clients' timeouts" + (" and the backoff of its calls" if backoff_us(self.reader) else "")
        origin = flags.RECOVER_WITHIN if self.reader.app_header.recover_within_us else derived
        return (
            f"for {rough_duration(self.now_us - since_us)}{after} (the limit is {rough_duration(self.limit_us)}, "
            f"{origin})"
        )

    # --- consumers ----------------------------------------------------------------------------------------------------

    def _note_exceptions(self, group_lag: GroupLag) -> None:
        group = f"group {group_lag.group.name}"
        if topics := ", ".join(dict.fromkeys(partition.topic for partition in group_lag.exempt)):
            self.notes.append(
                f"{group} never committed {topics}, so no progress was demanded there; "
                f"name an input in {flags.PIPELINE}"
            )
        if group_lag.set_back:
            self.notes.append(
                f"a late commit of {group} set {', '.join(group_lag.set_back)} back, "
                "so a new consumer would repeat work"
            )

    def _check_start(self, group_lag: GroupLag) -> None:
        """Report a group that never fetches an assigned partition.

        Its lag would not show that stall, because the test input waits for the first fetch.
        """
        group = group_lag.group
        if (overdue := unfetched(self.reader, group, self.now_us)) is None:
            return
        assignment, partition = overdue
        since_us = max(self.healed_us, assignment.time_us)
        if self.now_us - since_us < self.limit_us:
            self.is_starting = True
            return
        who = f"Group {group.name}{self.reader.app_header.of_services(group.instances)}"
        blame = Party.APPLICATION_OR_LIBRARY.blamed(
            f"{partition} was assigned to it, but was never fetched", "After an error at the start, try again or exit"
        )
        damage = Damage(
            f"{who} made no progress {self._waited(since_us)}",
            blame,
            assignment,
            [assignment.index],
            group.name,
            stalled=[partition],
            details=Details(keys=(partition,)),
        )
        self.stalls.append((CONSUMER_PROGRESS, damage))

    def _check_failed_attempts(self) -> None:
        for attempts in failed_attempts(self.reader, self.group_lags):
            if self.stalls or not is_retrying(attempts, self.now_us, self.healed_us, self.limit_us):
                continue
            self.is_retrying = True
            if damage := crash_loop(self.reader, attempts, self.healed_us, self.limit_us):
                self.stalls.append((CONSUMER_PROGRESS, damage))

    def _check_readers(self) -> None:
        """Check the progress of the consumers that have no group.

        Without a group only fetches show progress. A consumer may pause them while it works off its buffer.
        """
        if self.stalls or not (waiting := list(unread_outside_groups(self.reader, self.group_lags))):
            return
        record = min(waiting, key=lambda record: record.send.number)
        partitions = [str(record.send.sent.key) for record in waiting]
        since_us = max(self.healed_us, record.send.sent.time_us, last_work_us(self.reader, self.now_us))
        if self.now_us - since_us < self.limit_us:
            self.unfetched_inputs = partitions
            return
        self.stalls.append((CONSUMER_PROGRESS, unfetched_stall(record, partitions, self._waited(since_us))))

    def _check_group(self, group_lag: GroupLag) -> None:
        """Decide whether a group's remaining lag is harmless, a stall, or too recent to tell."""
        app_header, group = self.reader.app_header, group_lag.group
        left = f"group {group.name} had {count(group_lag.left, 'record')} left"
        has_quit = group_lag.left_us is not None
        was_gone_before_fault = (group_lag.left_us or self.now_us) < self.began_us
        has_gone_on = self._has_gone_on(group_lag) or was_gone_before_fault
        may_be_done = self._may_be_done_without_commits(group_lag)
        since_us = self._stalled_since_us(group_lag)
        is_late = self.now_us - since_us >= self.limit_us
        if self._has_closed_on_purpose(group_lag):
            is_unseen = False
            has_ended_on_purpose = True
        elif app_header.was_stopped or app_header.must_catch_up or app_header.is_service:
            # A service must keep its consumers, and read all records.
            is_unseen = may_be_done and not has_quit
            has_ended_on_purpose = False
        else:
            # A test may read a few records after the fault, and then end.
            is_unseen = may_be_done and not has_gone_on
            has_ended_on_purpose = has_gone_on and not group_lag.is_looping and (has_quit or may_be_done or not is_late)
        has_exited_cleanly = self.has_ended and not app_header.was_stopped and not app_header.has_failed
        if is_unseen:
            self.unseen.append(group_lag)
        elif has_ended_on_purpose:
            self.notes.append(Note.of(NoteKind.WORK_LEFT, group.name, f"{left} when the application ended"))
        elif is_late:
            self._stall(group_lag, f"made no progress {self._waited(since_us)}")
        elif (rounds := crash_rounds(self.reader, group_lag, since_us, self.healed_us)) >= CRASH_ROUNDS:
            # A poison pill: each new process fetches the same record and exits, so more waiting would not help.
            self._stall(group_lag, f"exited {rounds} times at one record ({flags.RECOVER_WITHIN} allows more attempts)")
        elif app_header.must_catch_up and has_exited_cleanly and not may_be_done:
            self._stall(group_lag, "had not caught up when the application exited")
        elif app_header.was_stopped and not app_header.must_catch_up and self._is_working(group_lag):
            # `--duration` has ended a service that is only slow, and nobody has demanded that it catches up.
            note = f"{left}, and was still working when the application was stopped"
            self.notes.append(Note.of(NoteKind.WORK_LEFT, group.name, note))
        else:
            idle = "" if has_gone_on else ", and had made no progress since the last fault"
            limit = rough_duration(self.limit_us)
            wait = f"; use {flags.UNTIL_CAUGHT_UP}, which waits for progress for {limit} ({flags.RECOVER_WITHIN})"
            self.gaps.append(f"{left} when the run ended{idle}{'' if app_header.has_failed else wait}")

    def _has_closed_on_purpose(self, group_lag: GroupLag) -> bool:
        """Whether a test closed its consumers while they worked. With `assign` or a static id they send no leave."""
        app_header = self.reader.app_header
        closed_us = (app_header.closed_us or {}).get(group_lag.group.name)
        if closed_us is None or app_header.must_catch_up or app_header.is_service or group_lag.is_looping:
            return False
        # The faults that began after the close say nothing about it.
        faults = [fault for fault in self.reader.faults.values() if fault.event.time_us <= closed_us]
        began_us = max((fault.event.time_us for fault in faults), default=0)
        has_gone_on = not faults or any(step.time_us > began_us for step in group_lag.advances)
        return has_gone_on and closed_us - self._stalled_since_us(group_lag) < self.limit_us

    def _may_be_done_without_commits(self, group_lag: GroupLag) -> bool:
        """Whether a group that never commits has fetched all records, and nothing shows unfinished work."""
        if group_lag.group.has_tried_to_commit or not group_lag.is_delivered:
            return False
        # No output comes for a record that was jumped over, however long the wait.
        return not group_lag.is_looping and (group_lag.has_jumped or not self.lacks_output(group_lag))

    def lacks_output(self, group_lag: GroupLag) -> bool:
        """Whether a pipeline has fewer outputs than inputs. That shows unfinished work where no commit does."""
        reader, topics = self.reader, {partition.topic for partition in group_lag.partitions}
        batches = (send.sent for send in reader.refused_for_good())
        refused = max((batch.count_ for batch in batches if isinstance(batch, AppProduce)), default=0)
        return reader.app_header.expect == "each" and any(
            pipeline.sinks
            and topics.intersection(pipeline.sources)
            and reader.count_in(pipeline.outputs) + len(reader.app_header.droppable) + refused
            < reader.count_in(pipeline.sources)
            for pipeline in reader.app_header.described
        )

    def _has_gone_on(self, group_lag: GroupLag) -> bool:
        """Whether a group has made progress since the last fault began."""
        return not self.began_us or any(
            time_us > self.began_us
            for time_us in (*(advance.time_us for advance in group_lag.advances), *self._writes_us(group_lag))
        )

    def _writes_us(self, group_lag: GroupLag) -> list[int]:
        """Return when the writes of a group that never commits were acknowledged. They show that it goes on."""
        if group_lag.group.has_tried_to_commit or group_lag.is_looping:
            return []
        return [
            send.answer.time_us
            for instance in group_lag.group.instances
            for send in sends_of(self.reader, instance, self.now_us)
            if send.answer is not None and send.is_acknowledged
        ]

    def _stalled_since_us(self, group_lag: GroupLag) -> int:
        """Return since when a group has made no progress.

        A commit counts only if it passes old records, so that new ones cannot hide a partition that is stuck.
        """
        joined_us = group_lag.group.membership[0].time_us if group_lag.group.membership else 0
        due_us = max(self.healed_us, group_lag.arrival_us, joined_us)
        steps_us = [advance.time_us for advance in group_lag.advances if advance.arrival_us <= due_us]
        if group_lag.left_us is None:
            steps_us += self._writes_us(group_lag)
        return max([due_us, *steps_us])

    def _is_working(self, group_lag: GroupLag) -> bool:
        times_us = sorted(
            {advance.time_us for advance in group_lag.advances if self.healed_us < advance.time_us <= self.now_us}
        )
        if len(times_us) < 2 or group_lag.left_us is not None:
            return False
        usual_us = median(after - before for before, after in pairwise(times_us))
        return self.now_us - times_us[-1] <= max(_WORKING_US, 2 * usual_us)

    def _stall(self, group_lag: GroupLag, what: str) -> None:
        assert group_lag.oldest is not None
        (partition, record), membership = group_lag.oldest, group_lag.group.membership
        assert partition.log is not None
        service = self.reader.app_header.of_services(group_lag.group.instances)
        damage = Damage(
            f"Group {group_lag.group.name}{service} {what}. It has {count(group_lag.left, 'record')} left, "
            f"the first at offset {record.offset} of {partition.key}",
            why_stalled(self.reader, group_lag, self._stalled_since_us(group_lag), self.healed_us, self.has_ended),
            partition.log.event,
            [*record.send.events, *(event.index for event in membership[-3:])],
            group_lag.group.name,
            records=[reference(record.send, record.place)],
            stalled=group_lag.behind,
        )
        self.stalls.append((CONSUMER_PROGRESS, damage))

    # --- producers ----------------------------------------------------------------------------------------------------

    def _check_producers(self, instance: int) -> None:
        """Report an instance whose writes to a topic keep failing, or else check its unfinished write."""
        sends = [
            send
            for send in sends_of(self.reader, instance, self.now_us)
            if send.answer is None or send.answer.error not in FINAL_ERRORS
        ]
        by_topic: dict[str, list[Send]] = {}
        for send in sends:
            by_topic.setdefault(topic_of(str(send.sent.key)), []).append(send)
        for topic, listed in by_topic.items():
            failed = unacknowledged_tail(listed)
            since_us = max(self.healed_us, failed[0].sent.time_us) if failed else self.now_us
            if failed and failed[-1].sent.time_us - since_us >= self.limit_us:
                error = next((send.answer.error for send in reversed(failed) if send.answer), "no response")
                self._hang(
                    failed[-1],
                    f"kept writing to {topic} without success {self._waited(since_us)}",
                    f"the cluster had recovered, but the last attempt got {error}",
                )
                return
        groups = [group_lag for group_lag in self.group_lags if instance in group_lag.group.instances]
        unfinished = next(iter(unacknowledged_tail(sends)), self.reader.open_transactions.get(instance))
        # A consumer that has caught up has nothing left to write. If it has dropped a record, that is a skipped input.
        if unfinished is not None and (not groups or any(group.left for group in groups)):
            self._check_unfinished(unfinished, sends)

    def _check_locked_out(self, instance: int) -> None:
        """Report a producer whose logins keep being refused.

        A producer that cannot log in sends nothing. Unless it has a known input, only its logins show that.
        """
        app_header = self.reader.app_header
        is_consumer = any(instance in group_lag.group.instances for group_lag in self.group_lags)
        if is_consumer or app_header.requests or not (sends := sends_of(self.reader, instance, self.now_us)):
            return
        written_us = max((send.sent.time_us for send in sends if send.is_acknowledged), default=0)
        refusals = [login for login in open_refusals(self.reader, [instance]) if login.time_us > written_us]
        if not refusals:
            return
        since_us = max(self.healed_us, refusals[0].time_us)
        if self.now_us - since_us >= self.limit_us:
            self._hang(sends[-1], f"could not log in {self._waited(since_us)}", "its token was refused")
        else:
            why = blame_of(refusals[-1]).statement
            self.gaps.append(f"the {sends[-1].producer} could not log in when the run ended. {why}")

    def _check_refused_record(self) -> None:
        """Report a record that is retried for ever. The time counts from the last input, which may resemble it."""
        fed_us = [
            send.sent.time_us for partition in self.reader.finish() for send in partition.sends if send.owner is None
        ]
        since_us = max([self.healed_us, *fed_us])
        retries = [send for send in self.reader.refused_for_good() if since_us < send.sent.time_us <= self.now_us]
        if retries and not self.stalls and retries[-1].sent.time_us - since_us >= self.limit_us:
            what = f"kept sending a record that {retries[-1].sent.key} refuses {self._waited(since_us)}"
            self._hang(retries[-1], what, "the error is final, so it must give the record up, or exit", advice="")
        elif retries and self.now_us - retries[-1].sent.time_us < min(self.limit_us, _RETRY_PAUSE_US):
            self.is_writing = True

    def _check_unfinished(self, send: Send, sends: list[Send]) -> None:
        """Check a producer that has had no success since it began a write or left a transaction open."""
        what = "left a transaction open" if send.is_acknowledged else f"got no acknowledgement from {send.sent.key}"
        since_us = max(self.healed_us, send.sent.time_us)
        app_header = self.reader.app_header
        attempts = sum(attempt.sent.time_us > self.healed_us for attempt in sends if attempt.number >= send.number)
        has_succeeded = any(
            attempt.promise is not None and attempt.promise.time_us > self.healed_us for attempt in sends
        )
        is_overdue = self.now_us - since_us >= self.limit_us
        if is_overdue and self.may_hold_input and not send.is_acknowledged:
            # The relay of an outbox may send this row again only when its claim on the row has expired.
            self.gaps.append(
                f"the {send.producer} {what}, and had not tried again when the run ended; give {flags.RECOVER_WITHIN} "
                "the time after which the relay takes a row again"
            )
        elif is_overdue:
            self._hang(
                send,
                f"{what} at {seconds(send.sent.time_us)}, and wrote nothing {self._waited(since_us)}",
                "it hangs, or has given up",
            )
        elif not has_succeeded and (app_header.was_stopped or not self.has_ended or attempts > 1):
            self.is_writing = True
            self.gaps.append(
                f"the {send.producer} {what}, and had not succeeded again when the run ended; use "
                f"{flags.UNTIL_CAUGHT_UP}, which waits for {rough_duration(self.limit_us)} ({flags.RECOVER_WITHIN})"
            )

    def _hang(self, send: Send, what: str, evidence: str, advice: str = _SEND_AGAIN) -> None:
        what, last = f"The {send.producer} {what}", send.answer or send.sent
        refusals = [] if send.owner is None else open_refusals(self.reader, [send.owner])
        is_locked_out = refusals and refusals[-1].time_us > send.sent.time_us
        blame = blame_of(refusals[-1]) if is_locked_out else Party.APPLICATION_OR_LIBRARY.blamed(evidence, advice)
        damage = Damage(what, blame, last, send.events, send.sent.key, records=[reference(send, 0)])
        self.stalls.append((PRODUCER_PROGRESS, damage))
