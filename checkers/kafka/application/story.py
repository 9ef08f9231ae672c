"""Tells what happened to the first record that a finding is about, from the application's requests.

A proxy cannot read a call, so a story has all calls that an instance made while the record was its next to commit.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import groupby, pairwise

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.story import Act, StoryStep
from fencepost.checkers.kafka.application import expiry
from fencepost.checkers.kafka.application.input_steps import InputSteps
from fencepost.checkers.kafka.application.pipelines.sides import stored_in, stored_topic
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.stopping import ONLY_AT_THE_STOP
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.checkers.kafka.guarantees.traffic import Partition, PolledRecords, Send, Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.plurals import count

#: A longer story keeps half of these from its start, and half from its end.
_MOST_STEPS = 12


def story_of(reader: ApplicationReader, damage: Damage) -> tuple[StoryStep, ...]:
    """Return what happened to the first record of a finding, step by step.

    If the finding names no record, the steps are the faults and the first requests that failed.
    """
    teller = _Teller(reader, damage)
    record_steps = sorted(teller.steps())
    steps = without_cycles(list(_merged(sorted([*record_steps, *teller.context(record_steps)]))))
    if len(steps) > _MOST_STEPS + 1:
        left = steps[(middle := slice(_MOST_STEPS // 2, -_MOST_STEPS // 2))]
        steps[middle] = _shortened(left, damage.others)
    return tuple(steps)


def _shortened(steps: Sequence[StoryStep], cited: Collection[int]) -> Iterator[StoryStep]:
    """Replace the middle of a long explanation by a count, but keep the last two steps that the finding cites."""
    kept = [step for step in steps if step.first in cited][-2:]
    for is_kept, neighbours in groupby(steps, key=kept.__contains__):
        part = list(neighbours)
        if is_kept or len(part) == 1:
            yield from part
        else:
            yield StoryStep(part[0].first, part[-1].last, Act.OTHER, f"({len(part):,} more steps)")


def _merged(steps: Iterable[StoryStep]) -> Iterator[StoryStep]:
    for text, alike in groupby(steps, key=lambda step: step.words):
        first, *more = alike
        yield first._replace(last=more[-1].last, words=f"{text} ({count(1 + len(more), 'time')})") if more else first


def without_cycles(steps: list[StoryStep]) -> list[StoryStep]:
    """Return a record's steps with each repeating sequence shown only once, as for a crash loop."""
    for start in range(min(len(steps), _MOST_STEPS)):
        for period in range(2, _MOST_STEPS // 2):
            end = repeat = start + period
            while end < len(steps) and steps[end].words == steps[end - period].words:
                end += 1
            if (rounds := (end - repeat) // period) > 1:
                text = f"(the last {period} steps came {rounds} more times)"
                return [
                    *steps[:repeat],
                    StoryStep(steps[repeat].first, steps[end - 1].last, Act.OTHER, text),
                    *steps[end:],
                ]
    return steps


def _step(event: Event, act: Act, text: str, instance: int | None = None, has_failed: bool = False) -> StoryStep:
    return StoryStep(event.index, event.index, act, text, instance, has_failed=has_failed)


class _Teller:
    """Collects the fetches, writes and commits that concern the record of a finding."""

    def __init__(self, reader: ApplicationReader, damage: Damage) -> None:
        self._reader, self._damage, self._who = reader, damage, reader.app_header.name_of
        record = damage.first or self._named_record()
        is_input = bool(damage.details.input or damage.stalled)
        self._output = None if is_input else record
        self._name = next(iter(damage.records), None) if record is None else self._id_of(record)
        topic = "" if record is None else stored_topic(record)
        pipelines = [
            pipeline
            for pipeline in reader.app_header.described
            if topic in ((pipeline.sources or [""]) if self._output is None else pipeline.outputs)
        ]
        sources = [source for pipeline in pipelines for source in pipeline.sources]
        same = [record for record in stored_in(reader, sources) if self._name and self._id_of(record) == self._name]
        # With a baseline, many inputs can have one id, which then relates nothing.
        is_related = len(same) < 2 or reader.app_header.expect == "each"
        self._input = record if is_input else next(iter(same), None) if is_related else None
        if self._output is not None and is_related:
            self._input = self._aborted_input(sources, self._output) or self._input
        self._sinks = [sink for pipeline in pipelines for sink in pipeline.outputs] if is_related else []
        self._instances = [number for pipeline in pipelines for number in pipeline.instances]

    def _aborted_input(self, sources: Sequence[str], output: Stored) -> Stored | None:
        """Return a record of an aborted transaction with the output's id, if that was fetched before the output."""
        for partition in [partition for partition in self._reader.finish() if partition.topic in sources]:
            reads = [read for read in partition.reads if read.answer.index < output.send.sent.index]
            for offset, send in self._reader.aborted.get(partition.key, ()):
                for record in (Stored(offset + position, send, position) for position in range(len(send.records))):
                    if (
                        self._name
                        and self._id_of(record) == self._name
                        and any(record.offset in read.offsets for read in reads)
                    ):
                        return record
        return None

    def _id_of(self, record: Stored) -> str | None:
        contents = self._reader.contents.get(record.send)
        return contents.ids[record.place] if contents is not None and contents.ids else None

    def _named_record(self) -> Stored | None:
        batch, _, position = next(iter(self._damage.records), "").partition("#")
        for partition in self._reader.finish():
            offsets = {batch.send: batch.offset for batch in partition.log.batches} if partition.log else {}
            for send in partition.sends:
                if position and send.name == batch and send.records:
                    return Stored(offsets.get(send, send.offset or 0) + int(position), send, int(position))
        return None

    def steps(self) -> Iterator[StoryStep]:
        """Yield what the application did with the record."""
        yield from (writes := list(self._writes()))
        if self._input is not None:
            steps = InputSteps(self._reader, self._input, self._instances)
            yield from self._consumption(steps if steps.reads else InputSteps(self._reader, self._input))
        elif not writes:
            yield from self._errors()

    def _errors(self) -> Iterator[StoryStep]:
        """Yield the first requests that failed, and say so if their instance never wrote again."""
        errors = self._reader.errors
        for answer in errors[: _MOST_STEPS // 2]:
            act, who = Act.WRITE if isinstance(answer, ev.AppProduce) else Act.COMMIT, self._who(answer.instance)
            what = "end its transaction" if isinstance(answer, ev.AppEndTransaction) else f"{act} to {answer.key}"
            yield _step(answer, act, f"{who} tried to {what}, and {_result(answer)}", answer.instance, True)
        for last in errors[-1:]:
            sends = [
                send for partition in self._reader.finish() for send in partition.sends if send.owner == last.instance
            ]
            if sends and all(send.sent.index < last.index for send in sends):
                yield _step(self._damage.event, Act.OTHER, f"{self._who(last.instance)} never wrote again")

    def context(self, record_steps: Sequence[StoryStep]) -> Iterator[StoryStep]:
        """Yield the faults, exits and rebalances among these steps, and the last of each kind before them."""
        first, last = (record_steps[0].first, record_steps[-1].last) if record_steps else (0, NEVER)
        last = self._damage.event.index if self._damage.stalled else last
        exits = [
            StoryStep(end.event - 1, end.event, Act.OTHER, f"{self._who(end.instance)} exited", end.instance, "", True)
            for end in self._reader.ends.exits
        ]
        faults = [
            _step(fault.event, Act.FAULT, self._fault_words(fault.event)) for fault in self._reader.faults.values()
        ]
        moves = sorted(self._assignments(record_steps))
        for steps in (faults, sorted(exits), moves):
            yield from [step for step in steps if step.first < first][-1:]
            yield from (step for step in steps if first <= step.first <= last)
        if self._damage.stalled:
            yield self._stall(record_steps, moves)
        if record_steps and (
            record_steps[-1].act is not Act.COMMIT or all(step.act is not Act.WRITE for step in record_steps)
        ):
            # What ended its work may come after its last step, as a kill does after an early commit.
            yield from sorted(step for step in (*faults, *exits) if step.first > last)[:1]

    def _stall(self, record_steps: Sequence[StoryStep], moves: Sequence[StoryStep]) -> StoryStep:
        group, fetches = f"group {self._damage.key}", [step for step in record_steps if step.act is Act.FETCH]
        if self._damage.key is None:
            text = "no process had got past it at the end" if fetches else "it was still unread at the end"
        elif self._input is None:
            text = f"{group} had records left at the end"
        elif self._damage.blame == ONLY_AT_THE_STOP:
            text = "that came only after Fencepost had begun to stop it"
        elif len(fetches) == 1 and moves and moves[-1].first > fetches[-1].last:
            text = f"{group} never fetched it again, and never committed past it"
        else:
            text = f"{group} never committed past it"
        return _step(self._damage.event, Act.OTHER, text)

    def _writes(self) -> Iterator[StoryStep]:
        reader, output = self._reader, self._output
        for partition in reader.finish():
            stored = {batch.send: batch.offset for batch in partition.log.batches} if partition.log else {}
            for send in [send for send in partition.sends if send.owner is not None and send in reader.contents]:
                if partition.topic in self._sinks and self._name and self._name in reader.contents[send].ids:
                    position = reader.contents[send].ids.index(self._name)
                elif output is not None and partition.topic == stored_topic(output) and output.record in send.records:
                    position = send.records.index(output.record)
                else:
                    if send.sent.index in self._damage.others and partition.topic in reader.app_header.dead_letter[1:]:
                        yield self._write(send, "its dead letter", stored.get(send), 0)
                    elif send.sent.index in self._damage.others and (output or partition.topic in self._sinks):
                        yield self._write(send, "the batch with the other record", stored.get(send), 0)
                    continue
                yield self._write(send, "its output" if self._input else "the record", stored.get(send), position)
                end = None if send.promise else reader.end_of_transaction(send)
                if end and end.commit and end.index in self._damage.others:
                    yield _step(end, Act.COMMIT, f"{self._who(end.instance)} committed that transaction", end.instance)

    def _write(self, send: Send, what: str, offset: int | None, position: int) -> StoryStep:
        assert send.owner is not None
        who, key = self._who(send.owner), str(send.sent.key)
        if not send.is_acknowledged:
            text = (
                f"{who} sent {what} to {key}, and {_result(send.answer)}{'' if offset is None else '; it was written'}"
            )
        elif offset is not None:
            text = f"{who} wrote {what} to offset {offset + position} of {key}"
        else:
            end = "its transaction was aborted" if self._reader.was_aborted(send) else "it is not committed in the log"
            text = f"{who} wrote {what} to {key}, but {end}"
        # The fault that fails a write comes between its request and its response.
        index = send.answer.index if send.answer and send.answer.type == FAIL else send.sent.index
        return StoryStep(
            index, index, Act.WRITE, text, send.owner, topic_of(key), offset is None or not send.is_acknowledged
        )

    def _consumption(self, steps: InputSteps) -> Iterator[StoryStep]:
        partition, offset, deliveries = steps.partition, steps.record.offset, steps.deliveries
        it, readers = f"offset {offset} of {partition.key}", {read.instance for read in steps.reads}
        commits = [
            commit_answer
            for commit_answer in self._reader.commit_answers
            if commit_answer.instance in readers and partition.key in commit_answer.offsets
        ]
        is_aborted = self._reader.was_aborted(steps.record.send)
        for read in deliveries:
            what = (
                "it again"
                if read is not deliveries[0]
                else it + (", whose transaction was aborted" if is_aborted else "")
            )
            yield _step(read.answer, Act.FETCH, f"{self._who(read.instance or 0)} fetched {what}", read.instance)
        yield from self._calls(deliveries, [(commit.offsets[partition.key] - offset, commit) for commit in commits])
        if not deliveries:
            yield _step(steps.record.send.sent, Act.OTHER, f"the record came to {it}, and nobody fetched it")
            if (deletion := expiry.deletion_of(partition, offset)) is not None:
                yield _step(deletion, Act.OTHER, "retention deleted it", has_failed=True)
        beyond = [read for read in steps.reads if read.from_offset > offset]
        for jump in [read for read in beyond if not deliveries or read.answer.index in self._damage.others][:1]:
            text = f"{self._who(jump.instance or 0)} went on behind it, at offset {jump.from_offset}"
            yield _step(jump.answer, Act.FETCH, text, jump.instance)
        yield from self._acknowledgements(partition.key, offset)
        commits = [commit for commit in commits if not isinstance(commit, ev.AppAcknowledge)]
        for commit in [commit for commit in commits if commit.offsets[partition.key] > offset]:
            who = self._who(commit.instance)
            if commit.type != OK and (stored := self._storing_of(commit, partition)) is not None:
                text = f"{who} committed past it, to offset {commit.offsets[partition.key]}"
                yield _step(
                    stored, Act.COMMIT, f"{text}; the broker stored that, but it {_result(commit)}", commit.instance
                )
                if all(read.answer.index < stored.index for read in deliveries):
                    break
            elif commit.type != OK:
                yield _step(
                    commit, Act.COMMIT, f"{who} tried to commit past it, and {_result(commit)}", commit.instance, True
                )
            elif commit.producer is None or any(
                stored_commit.offset == commit.offsets[partition.key]
                for stored_commit in partition.commits.get(commit.key, ())
            ):
                yield _step(
                    commit,
                    Act.COMMIT,
                    f"{who} committed past it, to offset {commit.offsets[partition.key]}",
                    commit.instance,
                )
                break

    def _storing_of(self, answer: ev.AppCommit, partition: Partition) -> Event | None:
        """Return the event in which the broker stored a commit whose sender saw no success."""
        attempts = [attempt for attempt in self._reader.commit_attempts if attempt.offsets == answer.offsets]
        begin = max((attempt.index for attempt in attempts if attempt.index < answer.index), default=NEVER)
        end = min((attempt.index for attempt in attempts if attempt.index > answer.index), default=NEVER)
        for commit in partition.commits.get(answer.key, ()):
            is_stored = isinstance(commit.event, ev.OffsetCommitAccepted) and begin < commit.event.index < end
            if is_stored and commit.offset == answer.offsets[partition.key]:
                return commit.event
        return None

    def _acknowledgements(self, key: str, offset: int) -> Iterator[StoryStep]:
        """Yield what share consumers have said about the record, when they sent it, and whether it was dropped."""
        for request in [
            commit_attempt
            for commit_attempt in self._reader.commit_attempts
            if isinstance(commit_attempt, ev.AppAcknowledge)
        ]:
            for first, last, how in request.ranges.get(key, ()):
                if first <= offset <= last:
                    yield _step(
                        request, Act.COMMIT, f"{self._who(request.instance)} asked to {how} it", request.instance
                    )
        for shared in self._reader.shared.get(key, {}).values():
            if offset in shared.exhausted():
                text = "the broker dropped it at the limit of deliveries"
                yield _step(shared.endings[offset].event, Act.OTHER, text, has_failed=True)

    def _calls(
        self, deliveries: Sequence[PolledRecords], commits: Sequence[tuple[int, ev.AppCommit]]
    ) -> Iterator[StoryStep]:
        """Yield the calls to dependencies that were made while this record was being processed.

        commits: (distance, commit) pairs. The distance is positive if the committed offset is beyond the record.
        """
        end = min((commit.index for distance, commit in commits if distance > 0 and commit.type == OK), default=NEVER)
        reached = {
            distance: commit.index for distance, commit in reversed(commits) if distance <= 0 and commit.index < end
        }
        begin = reached[max(reached)] if reached else 0
        failed = {call.index for call in self._reader.failed_calls}
        for call in self._reader.calls:
            has_failed = call.index in failed
            # A commit is not awaited everywhere, so a failure just before that of the previous record counts too.
            if call.index < end and (has_failed or (begin < call.index and isinstance(call, ev.DependencyAnswer))):
                fetches = (delivery.answer.index for delivery in deliveries if delivery.instance == call.instance)
                if any(index < call.index and not self._has_restarted(call, index) for index in fetches):
                    text = f"{self._who(call.instance)} called {call.key}, and {_call_result(call)}"
                    yield _step(call, Act.CALL, text, call.instance, has_failed)

    def _has_restarted(self, call: ev.DependencyStep, since: int) -> bool:
        """Whether the caller's process has ended between the event `since` and this call.

        A call that a kill cuts off is recorded just after that kill, and still belongs to the old process.
        """
        return not call.cut and self._reader.has_ended_since(call.instance, since, call.index)

    def _assignments(self, record_steps: Sequence[StoryStep]) -> Iterator[StoryStep]:
        """Yield the rebalances that concern the record.

        The first assignment of each group is no news, and is left out.
        """
        key, instances = self._input and self._input.send.sent.key, {step.instance for step in record_steps}
        for group in self._reader.groups.values():
            every = [event for event in group.membership if isinstance(event, ev.AppAssignment)]
            moves = [
                assignment
                for assignment in every
                if (key in assignment.partitions if key else assignment.instance in instances)
            ]
            for before, assignment in pairwise(moves):
                had = any(move.instance == assignment.instance and move.index < assignment.index for move in moves)
                origin = (
                    " again"
                    if before.instance == assignment.instance
                    else f"{' back' * had} from {self._who(before.instance)}"
                )
                text = f"{self._who(assignment.instance)} got {key or 'its partitions'}{origin}"
                yield _step(assignment, Act.ASSIGNMENT, text, assignment.instance)

    def _fault_words(self, fault: ev.Injected) -> str:
        hosts = self._reader.app_header.hosts
        who = ", ".join(self._who(hosts.index(node)) if node in hosts else f"node {node}" for node in fault.nodes)
        if fault.request and fault.answers_with:
            return f"a fault answered {fault.request} with {fault.answers_with}"
        verbs = {
            Trait.SHUTS_DOWN_PROCESS: "got SIGTERM",
            Trait.KILLS_PROCESS: "was killed",
            Trait.PAUSES_PROCESS: "was paused",
        }
        done = next((f"{who} {verb}" for trait, verb in verbs.items() if has_trait(fault.f, trait)), None)
        return done or f"the fault {fault.f} hit {who or fault.topic or 'the cluster'}"


def _result(answer: Event | None) -> str:
    return (
        f"got {answer.error}" if answer is not None and answer.error and answer.error.isupper() else "got no response"
    )


def _call_result(call: ev.DependencyStep) -> str:
    if isinstance(call, ev.DependencyCall) and call.rejection:
        return f"got the {call.protocol} error {call.rejection}"
    if not isinstance(call, ev.DependencyAnswer):
        return "the call did not arrive"
    if call.cut:
        return "the call arrived, but its answer was lost"
    return "its answer was late" if call.delay_us else "got its answer"
