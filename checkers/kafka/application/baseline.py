"""`--expect baseline` and `--expect final`: compares the output of a pipeline with that of a run without faults.

That run's output is the *baseline*, which the header has as hashes. A pipeline reads the topics `sources` and writes
the topics `sinks`. Without sinks, its output is the ids that a command prints. It is *done* if its consumer groups have
no record left, or if it commits no offsets and has ended as planned.

*SameOutput.* Records are compared by key and value. `baseline` wants the same records, and those of a key in the same
order. `final` wants the same last value for each key. A missing record or value counts only once the application is
done.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import TypeVar

from fencepost.checkers.kafka.application.pipelines import Finding, incomplete_output, other_outputs, stored_in
from fencepost.checkers.kafka.application.progress import Progress
from fencepost.checkers.kafka.application.requests import ApplicationReader
from fencepost.checkers.kafka.application.rules import KEY_ORDER, REPEATED, SAME_OUTPUT, SKIPPED
from fencepost.checkers.kafka.guarantees.damage import NAMED_RECORDS, Damage, Party
from fencepost.histories.event import Event
from fencepost.histories.plurals import count

T = TypeVar("T", bound=Hashable)
#: Stands for the topic of the ids that a command has printed. Each is a key without a value.
IDS = "--output-ids"
_Pair = tuple[str | None, str | None]


def by_key(pairs: Iterable[tuple[T, T]]) -> dict[T, list[T]]:
    """Return the values of each key, in their order."""
    values: dict[T, list[T]] = {}
    for key, value in pairs:
        values.setdefault(key, []).append(value)
    return values


class Comparison:
    """The outputs of one pipeline.

    gaps: why the absence of damage proves nothing.
    compared: the number of records.
    """

    def __init__(self, reader: ApplicationReader, progress: Progress, sources: list[str], sinks: list[str], end: Event):
        self._reader, self._end, self._sources, facts = reader, end, sources, reader.facts
        self.gaps: list[str] = []
        self._outputs: dict[str, list[_Pair]] = (
            {topic: self._pairs(topic) for topic in sinks}
            if sinks
            else {IDS: [(name, None) for name in facts.output_ids or ()]}
        )
        self.compared = sum(map(len, self._outputs.values()))
        own = [one for one in progress.standings if any(each.topic in sources for each in one.partitions)]
        is_over = not facts.has_failed and (not facts.was_stopped or facts.must_catch_up)
        self._is_done = (
            all(not one.left or (is_over and not one.group.has_tried_to_commit) for one in own)
            and (bool(own) or is_over)
            and (bool(sinks) or facts.output_ids is not None)
        )
        #: Without commits, an application that was stopped only seemed to be done.
        self._is_sure = not facts.was_stopped or (bool(own) and not any(one.left for one in own))
        if not self._is_done:
            self.gaps.append("the application had not processed all input when it ended; use --until-caught-up")
        empty, others = [topic for topic, pairs in self._outputs.items() if not pairs], other_outputs(reader)
        if facts.baseline is None and empty and (others or not self.compared):
            wrote = f", but it wrote to {', '.join(others)}" if others else ""
            self.gaps.append(f"the application had no output in {', '.join(empty)}{wrote}; check --pipeline")
        if facts.expect != "final" and (why := incomplete_output(reader, sinks)) is not None:
            self.gaps.append(why)
            self._is_done = False

    def _pairs(self, topic: str) -> list[_Pair]:
        contents = self._reader.contents
        return [
            (contents[one.send].keys[one.place], contents[one.send].values[one.place])
            for one in stored_in(self._reader, [topic])
        ]

    def findings(self) -> Iterator[Finding]:
        """Yield the differences from the baseline. A run without faults has none."""
        facts = self._reader.facts
        if facts.baseline is None:
            return
        for topic, pairs in self._outputs.items():
            assert facts.baseline is not None
            expected = [(key, value) for key, value in facts.baseline.get(topic, ())]
            yield from (self._final if facts.expect == "final" else self._all)(topic, pairs, expected)

    def _has_finished(self) -> bool:
        """Whether missing output is a violation. Otherwise it is a gap."""
        if self._is_done and not self._is_sure:
            self.gaps.append(
                "output is missing, but no offset commit shows that the application was done when it was "
                "stopped; commit offsets, or let it exit by itself"
            )
        return self._is_done and self._is_sure

    def _final(self, topic: str, pairs: list[_Pair], expected: list[_Pair]) -> Iterator[Finding]:
        last, wanted = dict(pairs), dict(expected)
        if None in wanted:
            self.gaps.append(f"{topic} has records without a key, but --expect final compares the last one of each key")
        wrong = [key for key in {**wanted, **last} if key is not None and last.get(key) != wanted.get(key)]
        if wrong and self._has_finished():
            what = f"In {topic}, the last value of {count(len(wrong), 'key')} differs from that"
            yield Finding(SAME_OUTPUT, self._damage(what, wrong), [topic])

    def _all(self, topic: str, pairs: list[_Pair], expected: list[_Pair]) -> Iterator[Finding]:
        have, want, topics = Counter(pairs), Counter(expected), [*self._sources, topic]
        extra, missing = have - want, want - have
        new = [pair for pair in extra.elements() if pair not in want]
        if new:
            what = f"{topic} has {count(len(new), 'record')} with a key and a value that are not in the output"
            yield Finding(SAME_OUTPUT, self._damage(what, [key for key, _ in new]), topics)
        if missing.total() > len(new) and self._has_finished():
            what = f"{topic} lacks {count(missing.total(), 'record')} of the output"
            yield Finding(SKIPPED, self._damage(what, [key for key, _ in missing]), topics)
        if extra.total() > len(new):
            what = f"{topic} has {count(extra.total() - len(new), 'record')} more often than the output"
            yield Finding(REPEATED, self._damage(what, [key for key, value in extra if (key, value) in want]), topics)
        found = by_key(pairs)
        keys = [
            key
            for key, values in by_key(pair for pair in expected if pair not in missing).items()
            if key is not None and not _is_subsequence(values, found.get(key, ()))
        ]
        if keys:
            what = f"In {topic}, the records of {count(len(keys), 'key')} are reordered, compared with the output"
            yield Finding(KEY_ORDER, self._damage(what, keys), topics)

    def _damage(self, what: str, keys: Sequence[str | None]) -> Damage:
        reader = self._reader
        stops = [stop for listed in reader.stops.values() for stop in listed]
        failed = [
            send
            for each in reader.finish()
            for send in each.sends
            if send.owner is not None and not send.is_acknowledged
        ]
        evidence = ""
        if stops or failed:
            evidence = f"its output depends on whether {'an instance is restarted' if stops else 'a write fails'}"
        return Damage(
            f"{what} of the runs without faults",
            Party.APPLICATION.blamed(evidence),
            self._end,
            [stop.index for stop in stops[:1]] or [index for send in failed[:1] for index in send.events],
            records=[key for key in dict.fromkeys(keys) if key is not None][:NAMED_RECORDS],
        )


def _is_subsequence(values: Iterable[T], found: Iterable[T]) -> bool:
    remaining = iter(found)
    return all(value in remaining for value in values)
