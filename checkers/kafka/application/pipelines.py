"""`--expect each`: each input of a pipeline has one output with the same id, and the records of a key keep their order.

A pipeline reads the topics `sources` and writes the topics `sinks`. `Pipeline` groups the committed records of each
side by their ids, which are hashes, and compares the two. If the ids cannot be relied on, for example because a record
has none, it gives a *gap*, a reason for UNKNOWN, and blames nobody.

A `Stored` is a record in a log, with the `send` (the batch) that wrote it and its `place` in that batch. An id is
called `name` in the code. Without source topics, the inputs are HTTP requests, or the rows of an *outbox*: a table that
the application's *relay* copies to Kafka. These `facts` about the run matter here:

- `droppable`: the id of each input that was made unreadable; None for one without an id.
- `accepted_ids`, `unsure_ids`: the ids of the HTTP requests that have succeeded, and of the others.
- `was_stopped`: the application did not end by itself. `must_catch_up`: it was to run until it had read all input.

*NoSkippedInput.* Topics are read as a consumer with `read_committed` would. An input without output is skipped only if
every group that reads its partition has committed beyond it. Without commits, a later input must have an output, and
the application must be done. An input that retention has deleted before any fetch is skipped too.

An input that Fencepost has made unreadable on purpose may have any output, or none.

A command may supply the ids of either side instead.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application import blame
from fencepost.checkers.kafka.application.progress import Progress
from fencepost.checkers.kafka.application.requests import ApplicationReader
from fencepost.checkers.kafka.application.rules import ABORTED, KEY_ORDER, REPEATED, SKIPPED
from fencepost.checkers.kafka.guarantees.damage import NAMED_RECORDS, Blame, Damage, Party, reference
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories.event import Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.plurals import count
from fencepost.histories.vocabulary import AppFetch

#: id -> its records. An id that a command has printed has None instead.
_ById = dict[str, list[Stored | None]]
#: A relay that has sent nothing for this long is not about to retry.
_IDLE_US = 5_000_000


class Finding(NamedTuple):
    """Damage that a pipeline has done, with the rule that it breaks.

    topics: an allowance for one of them accepts it.
    """

    rule: Rule
    damage: Damage
    topics: Sequence[str]


def stored_in(reader: ApplicationReader, topics: list[str]) -> Iterator[Stored]:
    """Yield the committed records of these topics, partition after partition."""
    for partition in reader.of_topics(topics):
        if partition.log is not None:
            for offset, records, send in partition.log.batches:
                if send is not None and send in reader.contents and send.sent.index < reader.facts.last_event:
                    yield from (Stored(offset + place, send, place) for place in range(len(records)))


def stored_topic(record: Stored) -> str:
    return topic_of(str(record.send.sent.key))


def _about_input(record: Stored) -> Details:
    partition = str(record.send.sent.key)
    return Details(keys=(partition,), input=(partition, record.offset))


def without_id_words(reader: ApplicationReader, records: Sequence[Stored]) -> Iterator[str]:
    """Name the records that have no id, in a sentence for each topic."""
    for topic in dict.fromkeys(map(stored_topic, records)):
        first, *others = (one for one in records if stored_topic(one) == topic)
        why = reader.contents[first.send].undecoded.get(first.place)
        where = f"{'the first ' if others else ''}at offset {first.offset} of {first.send.sent.key}"
        yield f"{topic} has {count(1 + len(others), 'record')} without an id, {where}" + (f": {why}" if why else "")


def other_outputs(reader: ApplicationReader) -> list[str]:
    """Return the topics that the application has written to, and that no pipeline names."""
    named = {topic for inputs, outputs in reader.facts.topics for topic in (*inputs, *outputs)}
    return list(
        dict.fromkeys(
            each.topic
            for each in reader.finish()
            if each.topic not in named and any(send.owner is not None for send in each.sends)
        )
    )


def incomplete_output(reader: ApplicationReader, topics: list[str]) -> str | None:
    """Return why output may be missing for another reason than the application."""
    for partition in reader.of_topics(topics):
        if partition.log is None or partition.log.start_offset or partition.log.compacted_below:
            return f"{partition.key} is not complete, so missing output cannot be found"
    return None


class Pipeline:
    """The comparison of two sides.

    gaps: why the absence of damage proves nothing.
    notes: name the records without an id that an unreadable input explains.
    compared: the number of inputs.
    """

    def __init__(self, reader: ApplicationReader, progress: Progress, sources: list[str], sinks: list[str], end: Event):
        self._reader = reader
        self._progress = progress
        self._sources = sources
        self._sinks = sinks
        self._end = end
        self._source = ", ".join(sources) or ("--input-ids" if reader.facts.accepted_ids is None else "the HTTP feed")
        self._sink = ", ".join(sinks) or "--output-ids"
        self.gaps: list[str] = []
        self.notes: list[str] = []
        self._inputs, _ = self._by_id(sources, reader.facts.input_ids)
        self._outputs, without_id = self._by_id(sinks, reader.facts.output_ids)
        #: The ids of the HTTP requests that have succeeded, if those are the inputs.
        self._accepted = set() if sources else set(reader.facts.accepted_ids or ())
        if not sources:
            self._add_requests()
        self._aborted = self._take_aborted()
        # Where the id was in the unreadable value, the application may have made one up.
        strangers = max(0, len(self._outputs.keys() - self._inputs.keys()) - reader.facts.droppable.count(None))
        #: The outputs that belong to no input. Each may be that of an input which seems to be skipped.
        self._unmatched = without_id + strangers
        self._check_ids(strangers)
        self.compared = len(self._inputs)

    def _by_id(self, topics: list[str], printed: Sequence[str] | None) -> tuple[_ById, int]:
        """Return the records of one side by id, and how many lack an id although they should have one.

        Without topics, take the ids that a command has printed.
        """
        found: _ById = {}
        without_id: list[Stored] = []
        if not topics:
            for name in printed or ():
                found.setdefault(name, []).append(None)
        for record in stored_in(self._reader, topics):
            own = self._reader.contents[record.send].ids[record.place]
            if own is None:
                without_id.append(record)
            else:
                found.setdefault(own, []).append(record)
        droppable = self._reader.facts.droppable
        found = {name: records for name, records in found.items() if name not in droppable}
        # Only an unreadable input itself is in a fed topic. Another topic may have an output of it, without an id.
        expected = droppable.count(None) if set(topics) <= set(self._reader.facts.fed) else len(droppable)
        unexpected = max(0, len(without_id) - expected)
        for words in without_id_words(self._reader, without_id):
            if unexpected:
                self.gaps.append(f"{words}; check --key")
            else:
                self.notes.append(f"{words}; that is expected, because Fencepost wrote an unreadable input")
        return found, unexpected

    def _add_requests(self) -> None:
        """A request that has failed is an input only if it has an output. It must not have two."""
        facts = self._reader.facts
        requests = Counter([*(facts.accepted_ids or ()), *(one for one in facts.unsure_ids if one in self._outputs)])
        unknown = [name for name in self._outputs if name not in requests and name not in self._inputs]
        # Each failed request without a known id can explain one unknown output, unless no output matches at all.
        if len(unknown) < len(self._outputs):
            requests.update(unknown[: facts.unsure_ids.count(None)])
        self._inputs |= {str(name): [None] * number for name, number in requests.items()}

    def _take_aborted(self) -> list[Stored]:
        """Remove the outputs whose ids only aborted inputs have, and return those inputs."""
        reader, found = self._reader, []
        for partition in reader.of_topics(self._sources):
            for offset, send in reader.aborted.get(partition.key, ()):
                if send not in reader.contents or incomplete_output(reader, self._sources):
                    continue
                for place in range(len(send.records)):
                    name = reader.contents[send].ids[place]
                    if name is not None and name not in self._inputs and name in self._outputs:
                        del self._outputs[name]
                        found.append(Stored(offset + place, send, place))
        return found

    def _processed_aborted(self) -> Damage:
        first = self._aborted[0]
        subject = f"The pipeline to {self._sink}" if self._sinks else "By --output-ids, the pipeline"
        return Damage(
            f"{subject} processed {count(len(self._aborted), 'aborted record')} of {self._source}, "
            f"the first at offset {first.offset} of {first.send.sent.key}",
            self._blame_for_aborted(first),
            self._end,
            first.send.events,
            records=[reference(one.send, one.place) for one in self._aborted[:NAMED_RECORDS]],
            details=_about_input(first),
        )

    def _blame_for_aborted(self, record: Stored) -> Blame:
        reads = (read for each in self._reader.of_topics([stored_topic(record)]) for read in each.reads)
        if all(read.answer.read_committed for read in reads if isinstance(read.answer, AppFetch)):
            return Party.APPLICATION_OR_LIBRARY.blamed("the broker had marked the transaction as aborted")
        return Party.SETTING.blamed("its consumer reads uncommitted records", "Set isolation.level=read_committed")

    def _check_ids(self, strangers: int) -> None:
        """Add a gap for each reason not to rely on the ids, and drop the inputs that cannot be compared.

        strangers: the number of output ids that belong to no input.
        """
        facts = self._reader.facts
        ambiguous = [name for name, found in self._inputs.items() if len(found) > 1 and self._is_ambiguous(name)]
        if ambiguous:
            cases = count(len(ambiguous), "case")
            self.gaps.append(
                f"different records of {self._source} have the same id, in {cases}; give a --key that names one "
                "input record, or use --expect baseline"
                if self._sources
                else f"several requests of the HTTP feed have the same id, in {cases}, so the output of one can hide "
                "the loss of another; give the feed an id that names one request"
            )
        if not self._sinks and facts.output_ids is None:
            self.gaps.append("the ids of --output-ids were not read, so the pipeline was not tested")
            self._inputs.clear()
        elif not self._sinks and not facts.output_ids and not (self._reader.stops or self._reader.failed_calls):
            self.gaps.append("--output-ids printed no id; check that it reads what the application writes")
            self._inputs.clear()
        elif not self._inputs and self._sources:
            self.gaps.append(f"{self._source} has no committed record with an id, so the pipeline was not tested")
        elif not self._inputs:
            why = "printed no id" if facts.accepted_ids is None else "had no success"
            self.gaps.append(f"{self._source} {why}, so the pipeline was not tested")
        elif strangers == len(self._outputs) > 0:
            self.gaps.append(f"no record of {self._sink} has the id of a record of {self._source}; check --key")
            self._inputs.clear()
        elif strangers:
            has_aborts = any(
                send.is_transactional and send.promise is None
                for each in self._reader.of_topics(self._sources)
                for send in each.sends
            )
            self.gaps.append(
                f"{self._sink} has {count(strangers, 'id')} of no committed record of {self._source}; "
                "check --key" + (", and that the consumer has isolation.level=read_committed" if has_aborts else "")
            )
        for name in ambiguous:
            self._inputs.pop(name, None)

    def _is_ambiguous(self, name: str) -> bool:
        """Whether the outputs of an id that several inputs have cannot show that each input was processed once.

        Equal records may have an output each. One for all is right only if they are copies of one write. Of requests
        the history has only the ids, so it does not show whether they were equal.
        """
        if name in self._accepted:
            return name in self._outputs
        inputs = list(filter(None, self._inputs[name]))
        if len({record.record for record in inputs}) > 1:
            return True
        lacks_some_outputs = 0 < len(self._outputs.get(name, ())) < len(inputs)
        # Copies of one write have the same timestamp.
        return lacks_some_outputs and len({record.send.stamps[record.place] for record in inputs}) > 1

    def findings(self) -> Iterator[Finding]:
        """Yield the skipped, aborted, repeated and reordered inputs. Call it before reading `gaps`."""
        if (skipped := self._skipped()) is not None:
            yield Finding(SKIPPED, skipped, [*self._sources, *self._sinks])
        if self._aborted:
            yield Finding(ABORTED, self._processed_aborted(), self._sources)
        yield from self._repeated()
        yield from self.reordered()

    def _damage(self, verb: str, how: str, names: list[str], words: Blame, *others: int) -> Damage:
        """Describe a finding about the inputs with these ids. `others` are the indexes of further events to show."""
        record = self._inputs[names[0]][0]
        where = "" if record is None else f", the first at offset {record.offset} of {record.send.sent.key}"
        firsts = [(name, self._inputs[name][0]) for name in names[:NAMED_RECORDS]]
        writers = (send.owner for each in self._reader.of_topics(self._sinks) for send in each.sends)
        # With an outbox, another service than the writer has taken the request.
        service = "" if names[0] in self._accepted else self._reader.facts.of_services(writers)
        subject = f"The pipeline{service} to {self._sink}" if self._sinks else "By --output-ids, the pipeline"
        return Damage(
            f"{subject} {verb} {count(len(names), 'record')} of {self._source}{how}{where}",
            words,
            self._end,
            (*(() if record is None else record.send.events), *others),
            records=[name if one is None else reference(one.send, one.place) for name, one in firsts],
            details=NO_DETAILS if record is None else _about_input(record),
        )

    def _repeated(self) -> Iterator[Finding]:
        """Yield the ids that have more outputs than inputs, as one finding for each output topic."""
        by_topic: dict[str, list[str]] = {}
        for name, inputs in self._inputs.items():
            if len(self._outputs.get(name, ())) > len(inputs):
                last = self._outputs[name][-1]
                by_topic.setdefault("" if last is None else stored_topic(last), []).append(name)
        for topic, names in by_topic.items():
            copies = sorted(filter(None, self._outputs[names[0]]), key=lambda record: record.send.number)
            words = blame.repeated(self._reader, self._inputs[names[0]][0], copies[:2], topic)
            events = [index for record in copies[:2] for index in record.send.events]
            most = max(len(self._outputs[name]) - len(self._inputs[name]) + 1 for name in names)
            how = " twice" if most == 2 else f" up to {most:,} times"
            yield Finding(REPEATED, self._damage("processed", how, names, words, *events), [*self._sources, topic])

    def reordered(self) -> Iterator[Finding]:
        """Yield the reordered inputs. One copy of each output must be in order, as a restart may repeat them."""
        # A lane is (input partition, key, output partition). Lane -> its last output that was in order.
        last: dict[tuple[object, ...], Stored] = {}
        # Output topic -> (the id of a reordered input, its output, the output that it has overtaken).
        late: dict[str, list[tuple[str, Stored, Stored]]] = {}
        for name, (record, *_) in self._inputs.items():
            key = None if record is None else self._reader.contents[record.send].keys[record.place]
            copies = [one for one in self._outputs.get(name, ()) if one is not None]
            if record is None or key is None or key == name or not copies:
                continue
            sink = copies[0].send.sent.key
            lane = (record.send.sent.key, key, sink)
            later = [
                one
                for one in copies
                if one.send.sent.key == sink and (lane not in last or one.offset > last[lane].offset)
            ]
            if later:
                last[lane] = later[0]
            else:
                late.setdefault(stored_topic(copies[0]), []).append((name, copies[0], last[lane]))
        for topic, found in late.items():
            _, early, passed = found[0]
            lead = (
                f"Its output is at offset {early.offset} of {early.send.sent.key}, and that of an earlier record "
                f"with the same key at offset {passed.offset}"
            )
            words = blame.reordered(self._reader, early, passed)._replace(lead=lead)
            damage = self._damage(
                "reordered", "", [name for name, *_ in found], words, *early.send.events, *passed.send.events
            )
            yield Finding(KEY_ORDER, damage, [*self._sources, topic])

    # --- skips --------------------------------------------------------------------------------------------------------

    def _skipped(self) -> Damage | None:
        """Return the inputs that were passed without an output. Inputs that were not reached are a gap."""
        missing = [name for name in self._inputs if name not in self._outputs and not self._has_expired(name)]
        why = incomplete_output(self._reader, self._sinks)
        if missing and not why:
            first = self._inputs[missing[0]][0]
            if first is None or not blame.has_expired_unread(self._reader, first):
                why = self._mismatch(missing)
        if why:
            self.gaps.append(why)
            return None
        passed = self._passed(missing) if self._sources else self._dropped(missing)
        if len(passed) < len(missing) and not self._progress.stalls:
            left = sorted({*missing} - {*passed})
            self.gaps.append(
                f"the pipeline had not processed {count(len(left), 'record')} of {self._source} when the application "
                f"ended; {self._advice_for(left)}"
            )
        if len(passed) <= self._unmatched:
            return None
        inputs = {name: self._inputs[name][0] for name in passed}
        words, events = blame.skipped(self._reader, inputs, self._sinks, self._worked_to())
        return self._damage("skipped", "", passed, words, *events)

    def _advice_for(self, left: list[str]) -> str:
        """Say why these inputs were not reached, and what to do."""
        facts = self._reader.facts
        if facts.has_failed:
            return "it had failed, and --restarts would start it again"
        if facts.must_catch_up and self._progress.unseen:
            return (
                "it was quiet, and no offset commit showed its progress; give it a --duration instead of "
                "--until-caught-up"
            )
        if any(blame.began_after(self._reader, record) for name in left if (record := self._inputs[name][0])):
            return "its consumer went on at a later offset without a commit; set auto.offset.reset=earliest"
        return "let it run until it is done"

    def _has_expired(self, name: str) -> bool:
        """Whether retention has deleted an input, so that no consumer could be sure to get it."""
        record = self._inputs[name][0]
        return record is not None and record.offset < self._reader.expired.get(str(record.send.sent.key), 0)

    def _mismatch(self, missing: list[str]) -> str | None:
        """Return a gap if the application has other inputs or outputs than the pipeline names."""
        reader, others = self._reader, other_outputs(self._reader)
        reads = [read for each in reader.of_topics(self._sources) for read in each.reads]
        if self._sources and not self._outputs and not any(read.offsets for read in reads):
            return f"the application read no record of {self._source}" + (
                ", because it began at the end; set auto.offset.reset=earliest"
                if reads
                else "; check the topics of --pipeline"
            )
        for topic in others:
            ids = {
                reader.contents[one.send].ids[one.place]
                for one in stored_in(reader, [topic])
                if reader.contents[one.send].ids
            }
            if self._sinks and self._outputs and ids.isdisjoint(self._outputs) and ids.issuperset(missing):
                return (
                    f"{count(len(missing), 'record')} of {self._source} went to {topic}; if that is an output, use "
                    f"--pipeline {','.join(self._sources)}:{','.join([*self._sinks, topic])}"
                )
        exists = any(topic in reader.created for topic in self._sinks)
        has_no_output = self._sinks and not reader.of_topics(self._sinks)
        may_be_misnamed = others or not (exists or reader.stops or reader.failed_calls)
        if has_no_output and may_be_misnamed:
            wrote = f", but it wrote to {', '.join(others)}" if others else ""
            return f"the application never wrote to {self._sink}{wrote}; check the topics of --pipeline"
        return None

    def _worked_to(self) -> Counter[str | None]:
        """Return the offset of the last input that has an output, by partition."""
        offsets = Counter[str | None]()
        for name, inputs in self._inputs.items():
            if name in self._outputs:
                for record in filter(None, inputs):
                    offsets[record.send.sent.key] = max(offsets[record.send.sent.key], record.offset)
        return offsets

    def _passed(self, missing: list[str]) -> list[str]:
        """Return those of the inputs without an output that the consumers have gone past, or that expired unread."""
        facts = self._reader.facts
        may_be_in_work = facts.was_stopped and not facts.must_catch_up
        reached = Counter[str | None]() if may_be_in_work else self._worked_to()
        for partition in self._reader.of_topics(self._sources):
            if partition.commits:
                reached[partition.key] = min(commits[-1].offset for commits in partition.commits.values())
        firsts = {name: first for name in missing if (first := self._inputs[name][0]) is not None}
        return [
            name
            for name, first in firsts.items()
            if first.offset < reached[first.send.sent.key] or blame.has_expired_unread(self._reader, first)
        ]

    def _dropped(self, missing: list[str]) -> list[str]:
        """Return the rows of an outbox that its relay is not going to send."""
        facts, progress = self._reader.facts, self._progress
        sent_us = [send.sent.time_us for each in self._reader.of_topics(self._sinks) for send in each.sends]
        idle_us = progress.now_us - max([progress.healed_us, *sent_us])
        if facts.has_failed:
            return []
        if not facts.was_stopped or (sent_us and idle_us >= progress.limit_us):
            return missing
        if idle_us < _IDLE_US or progress.gaps:
            return []
        # The relay is idle, but still has time. Only the rows before the last one that it has sent count as dropped.
        places = {name: place for place, name in enumerate(self._inputs)}
        last = max((places[name] for name in self._outputs if name in places), default=0)
        return [name for name in missing if places[name] < last]
