"""Decides what became of each input record of a pipeline: for example processed, skipped, repeated or pending.

*NoSkippedInput.* Topics are read as a consumer with `read_committed` would. An input without output is skipped if
each group of the service has committed beyond it. Without commits, a later input must have an output, and the process
that fetched it must be done or gone. Under every `--expect`, an input that nobody fetched is skipped if retention has
deleted it, or if the consumer is beyond it and quiet. An input that Fencepost has made unusual on purpose may have any
output, or none.

*NoSkippedInput.* An input that an outbox still holds is only late while the service runs, because a relay may have
claimed its row for some time. It is skipped once `--recover-within` has passed since the faults and the input, or else
an hour. Fencepost waits for that hour if the clock can skip it. Otherwise the run is UNKNOWN. An outbox is what
`--input-ids` prints at the end. Without a pipeline, it is a table that is named so, or that inputs only pass through.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.core.outcomes import Outcome, OutcomeCount
from fencepost.checkers.kafka.application.pipelines.failures import Failures
from fencepost.checkers.kafka.application.pipelines.position import QUIET_US, Position
from fencepost.checkers.kafka.application.pipelines.sides import IDS, Sides, incomplete_output, stored_topic
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.rules import SKIPPED
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories.event import Event
from fencepost.histories.text import flags
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.text.plurals import count


class AccountedInput(NamedTuple):
    """One input of a pipeline, and what became of it.

    name: the input's hashed id; empty if it has none.
    record: None if the input is not in Kafka.
    outputs: the outputs with the same id. An output outside Kafka, whose id `--output-ids` has printed, is None.
    is_unexplained: it was repeated without a crash or an error; or it was dropped, and only `--allow` accepts that.
    topic: the topic or other place of its last output; empty if it has none.
    """

    name: str
    record: Stored | None
    outcome: Outcome
    outputs: Sequence[Stored | None] = ()
    is_unexplained: bool = False
    topic: str = ""


class Account:
    """What became of the inputs of one pipeline.

    end: the last event of the history.
    entries: one for each input.
    is_traced: outputs are matched with inputs by id, as always with `--expect each`. Otherwise only fetches and commits
        show what became of an input.
    worked_to: by partition, the offset of the last input that has an output.
    late: the ids of the inputs that an outbox still has time to send.
    gaps: the reasons why the verdict is UNKNOWN even if nothing wrong is found.
    """

    def __init__(self, sides: Sides, progress: ApplicationProgress, end: Event) -> None:
        self.sides, self.progress, self.end = sides, progress, end
        reader, pipeline = sides.reader, sides.pipeline
        self._is_each = reader.app_header.expect == "each"
        self._due = self._outputs_without_faults()
        self.is_traced = self._is_each or self._has_usable_ids()
        self.failures = Failures(progress)
        self.gaps = list(sides.gaps) if self._is_each else []
        self.worked_to = self._worked_to()
        self._positions = {
            partition.key: Position(progress, partition, pipeline.instances, self.worked_to[partition.key])
            for partition in reader.of_topics(pipeline.sources)
        }
        self._lost_rows = set() if pipeline.sources else set(self._abandoned_rows())
        self.entries = list(self._traced() if self.is_traced else self._untraced())
        self.late = self._late_inputs()
        self._confirm_skips()

    @property
    def must_have_outputs(self) -> bool:
        """Whether an input that was delivered, and lacks its output, counts as skipped."""
        return self.is_traced and (self._is_each or self._due is not None)

    def having(self, outcome: Outcome) -> list[AccountedInput]:
        """Return the inputs with this outcome."""
        return [entry for entry in self.entries if entry.outcome is outcome]

    @property
    def overdue(self) -> list[AccountedInput]:
        """The inputs that had no output after the recovery timeout, and got one when the application was stopped."""
        progress, sides = self.progress, self.sides
        if progress.stalls or not sides.reader.app_header.was_stopped or sides.reader.app_header.ended_us is None:
            return []

        def is_late(output: Stored | None) -> bool:
            return output is not None and output.send.sent.time_us > progress.now_us

        work_us = [step.time_us for group_lag in progress.group_lags for step in group_lag.advances]
        work_us += [output.send.sent.time_us for entry in self.entries for output in entry.outputs if output]
        idle_us = progress.now_us - max((time_us for time_us in work_us if time_us <= progress.now_us), default=0)
        if min(progress.calm_us, idle_us) < progress.limit_us:
            return []
        return [
            entry
            for entry in self.having(Outcome.PROCESSED)
            if entry.outputs and (entry.name in sides.after_stop or all(map(is_late, entry.outputs)))
        ]

    def position_at(self, record: Stored) -> Position:
        return self._positions[str(record.send.sent.key)]

    def counts(self) -> list[OutcomeCount]:
        """Return the number of inputs by outcome and output. An output that got nothing is listed with 0."""
        pipeline = self.sides.pipeline
        records = Counter((entry.outcome, entry.topic) for entry in self.entries)
        unexplained = Counter(
            (entry.outcome, entry.topic) for entry in self.having(Outcome.REPEATED) if entry.is_unexplained
        )
        if self.is_traced:
            for topic in [*(self.sides.alternatives or pipeline.sinks or [self.sides.sink]), *pipeline.dead_letters]:
                records[Outcome.DIVERTED if topic in pipeline.dead_letters else Outcome.PROCESSED, topic] += 0
        return [
            OutcomeCount(pipeline.service, pipeline.name, *key, number, unexplained[key])
            for key, number in records.items()
        ]

    def _outputs_without_faults(self) -> Counter[str] | None:
        """Return how many outputs each id had in the run without faults, or None if there was no such run."""
        baseline, topics = self.sides.reader.app_header.baseline_ids, self.sides.pipeline.sinks or [IDS]
        return None if baseline is None else Counter(name for topic in topics for name in baseline.get(topic, ()))

    def _has_usable_ids(self) -> bool:
        """Whether outputs can be matched with inputs by id, although not each input needs an output.

        That works for a service that filters or routes records, because it keeps their ids. It may not work for an
        aggregation: its outputs can have other ids, and its state can change which inputs get an output.
        """
        sides = self.sides
        if sides.gaps or sides.reader.app_header.expect == "final":
            return False
        sinks = sides.pipeline.sinks or [IDS]
        chosen = {
            name for name, outputs in sides.outputs.items() if any(stored_topic(output) in sinks for output in outputs)
        }
        return self._due is None or chosen - sides.exempt <= self._due.keys()

    def _worked_to(self) -> Counter[str | None]:
        offsets = Counter[str | None]()
        for name, inputs in self.sides.inputs.items():
            if name in self.sides.outputs:
                for record in filter(None, inputs):
                    offsets[record.send.sent.key] = max(offsets[record.send.sent.key], record.offset)
        return offsets

    def _untraced(self) -> Iterator[AccountedInput]:
        """Yield each input's outcome from the fetches and commits alone, because the outputs have no usable ids."""
        by_id: dict[str, Sequence[Stored | None]] = {**self.sides.inputs, "": self.sides.nameless}
        for name, inputs in by_id.items():
            for record in inputs:
                if record is not None and not self.position_at(record).deliveries(record.offset):
                    yield AccountedInput(name, record, self._without_output(name, record))
                else:
                    is_done = record is None or self.position_at(record).has_passed(record.offset)
                    is_done = is_done or not self.sides.reader.commit_attempts
                    yield AccountedInput(name, record, Outcome.PROCESSED if is_done else Outcome.PENDING)

    def _traced(self) -> Iterator[AccountedInput]:
        sides = self.sides
        for name, (first, *copies) in sides.inputs.items():
            entry = self._entry(name, first, 1 + len(copies))
            yield entry
            shared = Outcome.PROCESSED if entry.outcome is Outcome.REPEATED else entry.outcome
            yield from (AccountedInput(name, copy, shared, entry.outputs, topic=entry.topic) for copy in copies)
        for position, record in enumerate(sides.nameless):
            yield AccountedInput(
                "", record, Outcome.DROPPED if position < len(sides.reader.app_header.droppable) else Outcome.PENDING
            )
        yield from [AccountedInput("", None, Outcome.REFUSED)] * sides.refused_requests

    def _entry(self, name: str, record: Stored | None, copies: int) -> AccountedInput:
        sides = self.sides
        if name in sides.doubtful:
            return AccountedInput(name, record, Outcome.PENDING)
        if not (outputs := sides.outputs.get(name)):
            outcome = self._without_output(name, record)
            if outcome is Outcome.DROPPED and sides.keeps_last and name not in sides.exempt:  # it was overwritten
                return AccountedInput(name, record, Outcome.PROCESSED, topic=sides.sink)
            return AccountedInput(name, record, outcome)
        topic = sides.place_of(name)
        due = sides.most if self._is_each else (self._due or Counter())[name] or len(outputs)
        if len(outputs) > sides.most_by_input.get(name, copies * due) and name not in sides.exempt:
            return AccountedInput(
                name, record, Outcome.REPEATED, outputs, not self._follows_failure(record, outputs), topic
            )
        is_diverted = topic in sides.pipeline.dead_letters
        return AccountedInput(
            name, record, Outcome.DIVERTED if is_diverted else Outcome.PROCESSED, outputs, topic=topic
        )

    def _follows_failure(self, record: Stored | None, outputs: Sequence[Stored | None]) -> bool:
        reads = () if record is None else self.position_at(record).deliveries(record.offset)
        # An output outside Kafka has no time.
        last = max(
            (self.end if output is None else output.send.sent for output in outputs), key=lambda event: event.index
        )
        return self.failures.came_between(reads[0].answer if reads else None, last)

    def _without_output(self, name: str, record: Stored | None) -> Outcome:
        if name in self.sides.exempt:
            return Outcome.REFUSED if name in self.sides.refused else Outcome.DROPPED
        needs_output = (self._is_each or name in (self._due or ())) and name not in self.sides.optional
        if record is None:
            if not needs_output:
                return Outcome.DROPPED
            return Outcome.SKIPPED if name in self._lost_rows else Outcome.PENDING
        if record.offset < self.sides.reader.expired.get(str(record.send.sent.key), 0):
            return Outcome.DROPPED  # a fault has deleted it, so no consumer could be sure to get it
        position = self.position_at(record)
        if position.is_before_start(record.offset):
            return Outcome.DROPPED
        if not needs_output and (position.deliveries(record.offset) or position.was_passed_in_setup(record.offset)):
            return Outcome.DROPPED
        return Outcome.SKIPPED if position.has_passed(record.offset) else Outcome.PENDING

    def _abandoned_rows(self) -> list[str]:
        """Return the ids of the inputs outside Kafka, such as an outbox's rows, for which no more output is expected.

        These are all inputs if the application has ended by itself without an error, or has sent nothing for the
        recovery timeout. After a shorter silence, they are the inputs before the last one that has an output.
        """
        sides, progress, rows = self.sides, self.progress, list(self.sides.inputs)
        sent_us = [
            send.sent.time_us for partition in sides.reader.of_topics(sides.pipeline.sinks) for send in partition.sends
        ]
        if sides.pipeline.place:  # it may be a table, which no request to Kafka shows
            sent_us = list(sides.reader.effects.accepted_us.values())
        sent_us = sent_us or list((sides.reader.app_header.accepted_us or {}).values())
        idle_us = progress.now_us - max([progress.healed_us, *sent_us])
        if sides.reader.app_header.has_failed:
            return []
        if not sides.reader.app_header.was_stopped or (sent_us and idle_us >= progress.limit_us):
            return rows
        if idle_us < QUIET_US or progress.gaps:
            return []
        # The relay is idle, but still has time. Only the rows before the last one that it has sent count.
        return rows[: max((position for position, name in enumerate(rows) if name in sides.outputs), default=0)]

    def _late_inputs(self) -> set[str]:
        """Return the ids of the inputs that an outbox still has time to send.

        An input whose record Kafka has acknowledged is not among them. The application will not send it again, so if
        that record is missing, it is lost.
        """
        reader = self.sides.reader
        pipeline = self.sides.pipeline
        if not (self.progress.may_hold_input and pipeline.sinks):
            return set()
        if reader.app_header.allows(SKIPPED, *pipeline.sources, *pipeline.sinks, pipeline.place):
            return set()
        if pipeline.sources and not pipeline.place:  # it only has the same ids as the relay before it
            return set()
        missing = {entry.name for entry in self.having(Outcome.SKIPPED)}
        return missing.intersection(reader.app_header.held_ids).difference(reader.acknowledged_ids(pipeline.outputs))

    def _confirm_skips(self) -> None:
        """Keep an input as skipped only if the history proves that and `--allow` does not accept it.

        Inputs whose outcome stays open make the verdict UNKNOWN.
        """
        sides, pipeline = self.sides, self.sides.pipeline
        self.entries = [
            entry._replace(outcome=Outcome.PENDING) if entry.name in self.late else entry for entry in self.entries
        ]
        skipped = self.having(Outcome.SKIPPED)
        left = [entry for entry in self.having(Outcome.PENDING) if entry.name and entry.name not in sides.doubtful]
        why = self._why_unproven([*skipped, *left]) if self.is_traced else None
        if why:
            self.gaps.append(why)
        elif self.late:
            self.gaps.append(
                f"{count(len(self.late), 'record')} of {sides.source} had not reached {sides.sink} after "
                f"{rough_duration(self.progress.calm_us)}, but the outbox still holds them; give "
                f"{flags.RECOVER_WITHIN} the time after which the relay takes a row again"
            )
        elif left and self._is_each and not self.progress.stalls:
            self.gaps.append(
                f"the pipeline had not processed {count(len(left), 'record')} of {sides.source} when the application "
                f"ended; {self._advice()}"
            )
        # If two inputs lack their output and two outputs match no input, those may be the same two with wrong ids.
        if why or (self._is_each and len(skipped) <= sides.unmatched):
            self._replace_skips(Outcome.PENDING)
        elif sides.reader.app_header.allows(SKIPPED, *pipeline.sources, *pipeline.sinks, pipeline.place):
            self._replace_skips(Outcome.DROPPED)

    def _replace_skips(self, outcome: Outcome) -> None:
        for position, entry in enumerate(self.entries):
            if entry.outcome is Outcome.SKIPPED:
                self.entries[position] = entry._replace(outcome=outcome, is_unexplained=outcome is Outcome.DROPPED)

    def _why_unproven(self, missing: Sequence[AccountedInput]) -> str | None:
        why = incomplete_output(self.sides.reader, self.sides.pipeline.outputs)
        if why or not missing or not self._is_each:
            return why
        first = missing[0].record
        if first is not None and self.position_at(first).has_expired_unread(first.offset):
            return None
        return self.sides.mismatch([entry.name for entry in missing])

    def _advice(self) -> str:
        """Say why the application did not get to some inputs, and what to do."""
        app_header = self.sides.reader.app_header
        if app_header.has_failed:
            if app_header.was_stopped and not self.sides.reader.ends.exits:
                return "the run was cut short"
            return f"it had failed, and {flags.RESTARTS} would start it again"
        if app_header.must_catch_up and self.progress.unseen:
            return (
                f"it was quiet, and no offset commit showed its progress; give it {flags.A_DURATION} instead of "
                f"{flags.UNTIL_CAUGHT_UP}"
            )
        return "let it run until it is done"
