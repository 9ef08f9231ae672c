"""Groups the committed records on both sides of a pipeline by their ids."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from fencepost.checkers.kafka.application.effects import Severity
from fencepost.checkers.kafka.application.header import Pipeline
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count

#: Stands for the topic of the ids that a command has printed.
IDS = flags.OUTPUT_IDS
#: id -> its records. An id that a command has printed, or that a request had, has None instead.
type _ById = dict[str, list[Stored | None]]


def stored_in(reader: ApplicationReader, topics: list[str]) -> Iterator[Stored]:
    """Yield the committed records of these topics, partition after partition."""
    for partition in reader.of_topics(topics):
        if partition.log is not None:
            for offset, records, send in partition.log.batches:
                if send is not None and send in reader.contents and send.sent.index < reader.app_header.last_event:
                    yield from (Stored(offset + position, send, position) for position in range(len(records)))


def stored_topic(record: Stored | None) -> str:
    """Return the topic of a record, or `IDS` for an output that a command has printed."""
    return IDS if record is None else topic_of(str(record.send.sent.key))


def without_id_words(reader: ApplicationReader, records: Sequence[Stored]) -> Iterator[str]:
    """Name the records that have no id, in a sentence for each topic."""
    for topic in dict.fromkeys(map(stored_topic, records)):
        first, *others = (record for record in records if stored_topic(record) == topic)
        why = reader.contents[first.send].undecoded.get(first.place)
        where = f"{'the first ' if others else ''}at offset {first.offset} of {first.send.sent.key}"
        yield f"{topic} has {count(1 + len(others), 'record')} without an id, {where}" + (f": {why}" if why else "")


def other_outputs(reader: ApplicationReader) -> list[str]:
    """Return the topics that the application has written to, and that no pipeline names."""
    named = {topic for pipeline in reader.app_header.described for topic in (*pipeline.sources, *pipeline.outputs)}
    return list(
        dict.fromkeys(
            partition.topic
            for partition in reader.finish()
            if partition.topic not in named and any(send.owner is not None for send in partition.sends)
        )
    )


def incomplete_output(reader: ApplicationReader, topics: list[str]) -> str | None:
    """Return why output may be missing for another reason than the application."""
    for partition in reader.of_topics(topics):
        if partition.log is None or partition.log.start_offset or partition.log.compacted_below:
            return f"{partition.key} is not complete, so missing output cannot be found"
    return None


class Sides:
    """The inputs and the outputs of a pipeline.

    source, sink: how messages name the two sides.
    inputs, outputs: id -> the records with that id; None stands for an item outside Kafka. The outputs include the dead
        letters.
    nameless: the inputs without an id.
    refused_requests: the number of HTTP requests that have failed, and have no output.
    aborted: the inputs of aborted transactions that have an output.
    refused: the ids in the output batches that the brokers refuse permanently. A client fails all records of such a
        batch, not only the offending one.
    exempt: the ids that may have any output or none: those of `refused`, and of deliberately malformed inputs.
    optional: the ids that need no output.
    after_stop: the ids whose outputs the harness found only after it had stopped the application.
    keeps_last: the output has only the last input of each key.
    alternatives: the outputs among which the service chooses at random.
    most, most_by_input: how many outputs an input record may have, and by id the totals that replace that.
    missing, extra: what too few outputs mean for the verdict, and what any other finding means.
    doubtful: the ids for which it is unclear which output belongs to which input, as when two inputs share an id.
    unmatched: the number of outputs that match no input. Each could belong to an input that appears to be skipped.
    gaps: why the ids cannot be relied on.
    notes: sentences about the records that lack an id for an expected reason, such as a poison pill.
    """

    def __init__(self, reader: ApplicationReader, pipeline: Pipeline) -> None:
        app_header = reader.app_header
        self.reader = reader
        self.pipeline = pipeline
        self.source = ", ".join(pipeline.sources) or (
            flags.INPUT_IDS if app_header.accepted_ids is None else "the HTTP feed"
        )
        self.sink = ", ".join(pipeline.sinks) or pipeline.place or IDS
        self.gaps: list[str] = []
        self.notes: list[str] = []
        self.inputs: _ById = {}
        self.nameless: list[Stored] = []
        self.aborted: list[Stored] = []
        self.accepted: set[str] = set()
        self.doubtful: set[str] = set()
        self.optional: set[str] = set()
        self.after_stop: set[str] = set()
        self.most = 1
        self.most_by_input: Mapping[str, int] = {}
        self.missing = self.extra = Severity.VIOLATION
        self.keeps_last = False
        self.alternatives: list[str] = []
        self.unmatched = 0
        self.refused_requests = 0
        self._read()

    def _read(self) -> None:
        reader = self.reader
        app_header = reader.app_header
        pipeline = self.pipeline
        self.refused = {
            name
            for send in reader.refused_for_good()
            if send in reader.contents and topic_of(str(send.sent.key)) in pipeline.outputs
            for name in reader.contents[send].ids
            if name is not None
        }
        self.exempt = {*filter(None, app_header.droppable), *self.refused}
        self.inputs, self.nameless = self._by_id(
            stored_in(reader, pipeline.sources), None if pipeline.sources else app_header.input_ids
        )
        self._unexpected(self.nameless, pipeline.sources)
        self.outputs, without_id = self._by_id(
            self._output_records(), None if pipeline.sinks else app_header.output_ids
        )
        #: The ids of the HTTP requests that have succeeded, if those are the inputs.
        self.accepted = set() if pipeline.sources else set(app_header.accepted_ids or ())
        self.refused_requests = 0 if pipeline.sources else self._add_requests()
        self.aborted = self._take_aborted()
        # Where the id was in the unreadable value, the application may have made one up.
        strangers = max(
            0, len(self.outputs.keys() - self.inputs.keys() - self.exempt) - app_header.droppable.count(None)
        )
        self.unmatched = self._unexpected(without_id, pipeline.outputs) + strangers
        self.doubtful = self._ambiguous()
        if why := self._why_untested(strangers):
            self.gaps.append(why)
            self.doubtful.update(self.inputs)
        elif strangers:
            self._note_strangers(strangers)

    def place_of(self, name: str) -> str:
        """Return the topic of the last output with this id."""
        return stored_topic(self.outputs[name][-1])

    def checked_words(self, title: str, records: int) -> str:
        """Return the phrase for the result's line `checked`. `title` is that of the pipeline's claim."""
        return f"{title} ({count(records, 'record')}, {flags.expect(self.reader.app_header.expect)})"

    def id_of(self, record: Stored) -> str | None:
        return self.reader.contents[record.send].ids[record.place]

    def key_of(self, record: Stored) -> str | None:
        return self.reader.contents[record.send].keys[record.place]

    def _output_records(self) -> Iterator[Stored]:
        """Yield the committed records of the pipeline's output topics.

        Pipelines may share their dead letters. Each then has those that its service wrote for its inputs.
        """
        pipeline = self.pipeline
        named = Counter(topic for declared in self.reader.app_header.described for topic in declared.dead_letters)
        for record in stored_in(self.reader, pipeline.outputs):
            if named[stored_topic(record)] < 2 or self._is_own_dead_letter(record):
                yield record

    def _is_own_dead_letter(self, record: Stored) -> bool:
        app_header, pipeline, name = self.reader.app_header, self.pipeline, self.id_of(record)
        if pipeline.instances and record.send.owner not in pipeline.instances:
            return False
        return name is None or name in self.inputs or (not pipeline.sources and name in (app_header.accepted_ids or ()))

    def _by_id(self, records: Iterable[Stored], printed: Sequence[str] | None) -> tuple[_ById, list[Stored]]:
        """Group records, and the ids that a command has printed, by id. Also return the records without an id."""
        by_id: _ById = {}
        without_id: list[Stored] = []
        for name in printed or ():
            by_id.setdefault(name, []).append(None)
        for record in records:
            if (record_id := self.id_of(record)) is None:
                without_id.append(record)
            else:
                by_id.setdefault(record_id, []).append(record)
        return by_id, without_id

    def _unexpected(self, without_id: Sequence[Stored], topics: list[str]) -> int:
        """Report the records without an id, and return how many of them no deliberately malformed input explains."""
        app_header = self.reader.app_header
        # Only an unreadable input itself is in a fed topic. Another topic may have an output of it, without an id.
        expected = app_header.droppable.count(None) if set(topics) <= set(app_header.fed) else len(app_header.droppable)
        expected += 0 if topics == self.pipeline.sources else len(self.refused)
        unexpected = max(0, len(without_id) - expected)
        for sentence in without_id_words(self.reader, without_id):
            if unexpected:
                self.gaps.append(f"{sentence}; check {flags.KEY}")
            else:
                self.notes.append(f"{sentence}; that is expected, because Fencepost spoilt or refused a record")
        return unexpected

    def _add_requests(self) -> int:
        """Add the HTTP requests to the inputs, and return how many have failed without an output.

        A failed request may have taken effect or not, so it counts as an input only if it has an output.
        """
        app_header = self.reader.app_header
        requests = Counter(
            [
                *(app_header.accepted_ids or ()),
                *(unsure_id for unsure_id in app_header.unsure_ids if unsure_id in self.outputs),
            ]
        )
        unknown = [name for name in self.outputs if name not in requests and name not in self.inputs]
        # Each failed request without a known id can explain one unknown output, unless no output matches at all.
        if len(unknown) < len(self.outputs):
            requests.update(unknown[: app_header.unsure_ids.count(None)])
        self.inputs |= {str(name): [None] * number for name, number in requests.items()}
        return len(app_header.accepted_ids or ()) + len(app_header.unsure_ids) - requests.total()

    def _take_aborted(self) -> list[Stored]:
        """Remove the outputs whose ids only aborted inputs have, and return those inputs."""
        reader, aborted = self.reader, []
        for partition in reader.of_topics(self.pipeline.sources):
            for offset, send in reader.aborted.get(partition.key, ()):
                if send not in reader.contents or incomplete_output(reader, self.pipeline.sources):
                    continue
                for position in range(len(send.records)):
                    name = reader.contents[send].ids[position]
                    if name is not None and name not in self.inputs and name in self.outputs:
                        del self.outputs[name]
                        aborted.append(Stored(offset + position, send, position))
        return aborted

    def _ambiguous(self) -> set[str]:
        """Return the ids that several different inputs share. They make the verdict UNKNOWN."""
        shared = (name for name, records in self.inputs.items() if len(records) > 1 and name not in self.exempt)
        ambiguous = set(filter(self._is_ambiguous, shared))
        if ambiguous:
            cases = count(len(ambiguous), "case")
            self.gaps.append(
                f"different records of {self.source} have the same id, in {cases}; give a {flags.KEY} that names one "
                f"input record, or use {flags.expect('baseline')}"
                if self.pipeline.sources
                else f"several requests of the HTTP feed have the same id, in {cases}, so the output of one can hide "
                "the loss of another; give the feed an id that names one request"
            )
        return ambiguous

    def _is_ambiguous(self, name: str) -> bool:
        """Whether several inputs share this id in such a way that the output of one could hide the loss of another.

        That is so if the records differ. If they are equal, it is so only if they have some but too few outputs, and
        different timestamps: equal timestamps mark a producer's retry, for which one output is enough. The history does
        not show whether HTTP requests were equal, so their shared id is ambiguous as soon as it has an output.
        """
        if name in self.accepted:
            return name in self.outputs
        inputs = list(filter(None, self.inputs[name]))
        if all(map(self._is_upstream_output, inputs)):
            return False  # they are copies, even if each has its own time in it
        if len({record.record for record in inputs}) > 1:
            return True
        lacks_some_outputs = 0 < len(self.outputs.get(name, ())) < len(inputs)
        # Copies of one write have the same timestamp.
        return lacks_some_outputs and len({record.send.stamps[record.place] for record in inputs}) > 1

    def _is_upstream_output(self, record: Stored) -> bool:
        """Whether an input record is the output of another pipeline, made from the one input with its id."""
        app_header, topic = self.reader.app_header, stored_topic(record)
        is_output = record.send.owner is not None and any(
            topic in pipeline.outputs for pipeline in app_header.described
        )
        return is_output and app_header.expect == "each"

    def _why_untested(self, strangers: int) -> str | None:
        """Say why no input can be compared. `strangers` is the number of output ids that belong to no input."""
        reader, app_header = self.reader, self.reader.app_header
        if not self.pipeline.sinks and app_header.output_ids is None:
            return f"the ids of {flags.OUTPUT_IDS} were not read, so the pipeline was not tested"
        if not self.pipeline.sinks and not self.outputs and not (reader.ends or reader.failed_calls):
            return f"{flags.OUTPUT_IDS} printed no id; check that it reads what the application writes"
        if self.inputs.keys() <= self.exempt and self.pipeline.sources:
            return f"{self.source} has no committed record with an id, so the pipeline was not tested"
        if not self.inputs:
            why = "printed no id" if app_header.accepted_ids is None else "had no success"
            return f"{self.source} {why}, so the pipeline was not tested"
        if strangers == len(self.outputs.keys() - self.exempt) > 0:
            return f"no record of {self.sink} has the id of a record of {self.source}; check {flags.KEY}"
        return None

    def _note_strangers(self, strangers: int) -> None:
        has_aborts = any(
            send.is_transactional and send.promise is None
            for partition in self.reader.of_topics(self.pipeline.sources)
            for send in partition.sends
        )
        self.gaps.append(
            f"{self.sink} has {count(strangers, 'id')} of no committed record of {self.source}; "
            f"check {flags.KEY}" + (", and that the consumer has isolation.level=read_committed" if has_aborts else "")
        )

    def mismatch(self, missing: list[str]) -> str | None:
        """Return a reason for UNKNOWN if these ids may lack outputs because `--pipeline` names the wrong topics."""
        reader, others = self.reader, other_outputs(self.reader)
        reads = [read for partition in reader.of_topics(self.pipeline.sources) for read in partition.reads]
        if self.pipeline.sources and not self.outputs and not any(read.offsets for read in reads):
            remedy = (
                "set the group's share.auto.offset.reset=earliest"
                if reader.shared
                else "set auto.offset.reset=earliest, and do not seek to the end"
            )
            return f"the application read no record of {self.source}" + (
                f", because it began at the end; {remedy}" if reads else f"; check the topics of {flags.PIPELINE}"
            )
        for topic in others:
            ids = {
                reader.contents[record.send].ids[record.place]
                for record in stored_in(reader, [topic])
                if reader.contents[record.send].ids
            }
            if self.pipeline.sinks and self.outputs and ids.isdisjoint(self.outputs) and ids.issuperset(missing):
                return (
                    f"{count(len(missing), 'record')} of {self.source} went to {topic}; if that is an output, use "
                    + format(
                        flags.pipeline(f"{','.join(self.pipeline.sources)}:{','.join([*self.pipeline.sinks, topic])}")
                    )
                )
        exists = any(topic in reader.created for topic in self.pipeline.sinks)
        has_no_output = self.pipeline.sinks and not reader.of_topics(self.pipeline.outputs)
        may_be_misnamed = others or not (exists or reader.ends or reader.failed_calls or self.accepted)
        if has_no_output and may_be_misnamed:
            wrote = f", but it wrote to {', '.join(others)}" if others else ""
            return f"the application never wrote to {self.sink}{wrote}; check the topics of {flags.PIPELINE}"
        return None

    def why_first_output_is_untested(self) -> str | None:
        """Return a reason for UNKNOWN if the main output got no record, as when each input became a dead letter."""
        pipeline = self.pipeline
        first = next((topic for topic in pipeline.sinks if topic not in pipeline.dead_letters), self.sink)
        used = dict.fromkeys(stored_topic(record) for record in self._output_records() if record.send.owner is not None)
        if first in used or (not pipeline.sinks and self.reader.app_header.output_ids):
            return None
        instead = f", and all output went to {', '.join(used)}" if used else ""
        return f"{first} never got a record{instead}, so the code that writes it was not tested; check the input"
