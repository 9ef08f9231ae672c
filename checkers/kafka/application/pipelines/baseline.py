"""`--expect baseline` and `--expect final`: compares the output of a pipeline with that of a run without faults.

That run's output is the baseline, which the header has as hashes. The application is *done* if its consumer groups
have no record left, or if it commits no offsets and has ended as planned.

*SameOutput.* Records are compared by key and value. `baseline` wants the same records, and those of a key in the same
order. `final` wants the same last value for each key. A missing record or value counts only once the application is
done. Beside an unusual input, the records of its key are left out. `baseline` then demands only that no other record
is missing, and `final` compares the keys that are input keys too, if that input has no content.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.kafka.application.groups import GroupLag
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.findings import PipelineDamage
from fencepost.checkers.kafka.application.pipelines.sides import IDS, incomplete_output, other_outputs, stored_in
from fencepost.checkers.kafka.application.rules import KEY_ORDER, REPEATED, SAME_OUTPUT, SKIPPED
from fencepost.checkers.kafka.guarantees.damage import NAMED_RECORDS, Damage, Party
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count

#: The hashes of a record's key and value.
type _Pair = tuple[str | None, str | None]


def by_key[T: Hashable](pairs: Iterable[tuple[T, T]]) -> dict[T, list[T]]:
    """Return the values of each key, in their order."""
    values: dict[T, list[T]] = {}
    for key, value in pairs:
        values.setdefault(key, []).append(value)
    return values


class OutputComparison:
    """Compares the outputs of one pipeline with those of a run without faults.

    gaps: why the absence of damage proves nothing.
    compared: the number of records.
    """

    def __init__(self, account: Account) -> None:
        reader, progress = account.sides.reader, account.progress
        sources, sinks = account.sides.pipeline.sources, account.sides.pipeline.sinks
        app_header = reader.app_header
        self._reader = reader
        self._account = account
        self._sources = sources
        self.gaps: list[str] = []
        self._outputs = {topic: self._pairs(topic) for topic in sinks}
        if not sinks:
            self._outputs[IDS] = [(name, None) for name in app_header.output_ids or ()]
        self.compared = sum(map(len, self._outputs.values()))
        groups = [
            group_lag
            for group_lag in progress.group_lags
            if any(partition.topic in sources for partition in group_lag.partitions)
        ]
        is_output_known = bool(sinks) or app_header.output_ids is not None
        self._is_done = is_output_known and app_header.halted_by is None and self._has_read_all(groups)
        has_committed_all = bool(groups) and not any(group.left for group in groups)
        #: Without commits, an application that was stopped only seemed to be done.
        self._is_sure = has_committed_all or not app_header.was_stopped
        if account.late:
            self._is_done = False
        elif not self._is_done:
            advice = "" if progress.stalls else f"; use {flags.UNTIL_CAUGHT_UP}"
            self.gaps.append(f"the application had not processed all input when it ended{advice}")
        if app_header.baseline is None:
            self._require_output()
            self._require_no_loss_by_exit()
        if app_header.expect != "final" and (why := incomplete_output(reader, sinks)) is not None:
            self.gaps.append(why)
            self._is_done = False

    def _has_read_all(self, groups: Sequence[GroupLag]) -> bool:
        """Whether the groups that read the sources are done. `left` counts their records beyond the last commit."""
        app_header = self._reader.app_header
        behind = [group_lag.group for group_lag in groups if group_lag.left]
        if groups and not behind:
            return True
        has_ended_as_planned = not app_header.has_failed and (not app_header.was_stopped or app_header.must_catch_up)
        return has_ended_as_planned and not any(group.has_tried_to_commit for group in behind)

    def _require_output(self) -> None:
        """Make the verdict UNKNOWN if the run without faults has no output, or seems to have it in other topics."""
        empty = [topic for topic, pairs in self._outputs.items() if not pairs]
        others = other_outputs(self._reader)
        if empty and (others or not self.compared):
            wrote = f", but it wrote to {', '.join(others)}" if others else ""
            self.gaps.append(f"the application had no output in {', '.join(empty)}{wrote}; check {flags.PIPELINE}")

    def _require_no_loss_by_exit(self) -> None:
        """Make the verdict UNKNOWN if a run without faults seems to have lost input when a process exited.

        The sign is that each input without an output was committed by a process that then exited. Such a run cannot be
        a baseline, because other runs would take the lost inputs for ones that the service filters out.
        """
        dropped = [entry.record for entry in self._account.having(Outcome.DROPPED) if entry.record is not None]
        if dropped and not self._reader.faults and all(map(self._has_exited_after_commit, dropped)):
            self.gaps.append(
                f"{count(len(dropped), 'record')} of {self._account.sides.source} had no output, and the application "
                "exited after it had committed past them, so this run cannot serve as a baseline; correct that exit"
            )

    def _has_exited_after_commit(self, record: Stored) -> bool:
        """Whether the process that first tried to commit past a record has ended."""
        for commit in self._reader.commit_attempts:
            if commit.offsets.get(str(record.send.sent.key), -1) > record.offset:
                return self._reader.has_ended_since(commit.instance, commit.index)
        return False

    def _pairs(self, topic: str) -> list[_Pair]:
        """Return the hashed (key, value) of each committed record of a topic."""
        contents = self._reader.contents
        return [
            (contents[record.send].keys[record.place], contents[record.send].values[record.place])
            for record in stored_in(self._reader, [topic])
        ]

    def findings(self) -> Iterator[PipelineDamage]:
        """Yield how the output differs from that of the run without faults; nothing in that run itself."""
        app_header = self._reader.app_header
        if app_header.baseline is None:
            return
        for topic, pairs in self._outputs.items():
            expected = [(key, value) for key, value in app_header.baseline.get(topic, ())]
            if app_header.unusual_keys:
                yield from self._compare_other_keys(topic, pairs, expected)
            elif app_header.expect == "final":
                yield from self._compare_last_values(topic, pairs, expected)
            else:
                yield from self._compare_records(topic, pairs, expected)

    def _compare_other_keys(self, topic: str, pairs: list[_Pair], expected: list[_Pair]) -> Iterator[PipelineDamage]:
        """Compare the output with that of the run without faults, except for the keys of an added unusual input."""
        app_header = self._reader.app_header
        keys = {key for key, _ in (*pairs, *expected)}.difference(filter(None, app_header.unusual_keys))
        if app_header.expect == "final":
            keys.intersection_update(filter(None, (key for source in self._sources for key, _ in self._pairs(source))))
        pairs, expected = ([pair for pair in side if pair[0] in keys] for side in (pairs, expected))
        if app_header.expect == "final":
            yield from self._compare_last_values(topic, pairs, expected)
        else:
            yield from (finding for finding in self._compare_records(topic, pairs, expected) if finding.rule is SKIPPED)

    def _has_finished(self) -> bool:
        """Whether the application was surely done, so that missing output is a violation and not only UNKNOWN."""
        if self._is_done and not self._is_sure:
            self.gaps.append(
                "output is missing, but no offset commit shows that the application was done when it was "
                "stopped; commit offsets, or let it exit by itself"
            )
        return self._is_done and self._is_sure

    def _compare_last_values(self, topic: str, pairs: list[_Pair], expected: list[_Pair]) -> Iterator[PipelineDamage]:
        last, wanted = dict(pairs), dict(expected)
        if None in wanted:
            self.gaps.append(
                f"{topic} has records without a key, but {flags.expect('final')} compares the last one of each key"
            )
        wrong = [key for key in {**wanted, **last} if key is not None and last.get(key) != wanted.get(key)]
        if wrong and self._has_finished():
            what = f"In {topic}, the last value of {count(len(wrong), 'key')} differs from that"
            yield PipelineDamage(SAME_OUTPUT, self._changed(what, topic, wrong, expected), [topic])

    def _compare_records(self, topic: str, pairs: list[_Pair], expected: list[_Pair]) -> Iterator[PipelineDamage]:
        have = Counter(pairs)
        want = Counter(expected)
        topics = [*self._sources, topic]
        extra, missing = have - want, want - have
        new = [pair for pair in extra.elements() if pair not in want]
        if new:
            what = f"{topic} has {count(len(new), 'record')} with a key and a value that are not in the output"
            yield PipelineDamage(SAME_OUTPUT, self._changed(what, topic, [key for key, _ in new], expected), topics)
        # Each new record may be a changed form of a missing one.
        if missing.total() > len(new) and self._has_finished():
            what = f"{topic} lacks {count(missing.total(), 'record')} of the output"
            yield PipelineDamage(SKIPPED, self._damage(what, [key for key, _ in missing]), topics)
        if extra.total() > len(new):
            what = f"{topic} has {count(extra.total() - len(new), 'record')} more often than the output"
            damage = self._damage(what, [key for key, value in extra if (key, value) in want])
            yield PipelineDamage(
                REPEATED, damage, topics, not self._account.failures.came_between(None, self._account.end)
            )
        keys = _reordered_keys([pair for pair in expected if pair not in missing], pairs)
        if keys:
            what = f"In {topic}, the records of {count(len(keys), 'key')} are reordered, compared with the output"
            yield PipelineDamage(KEY_ORDER, self._damage(what, keys), topics)

    def _changed(self, what: str, topic: str, keys: Sequence[str | None], expected: list[_Pair]) -> Damage:
        """Describe wrong output values, by the first record that the run without faults lacks or has less often."""
        due, wrong, surplus = Counter(expected), set(keys), list[tuple[bool, Stored]]()
        for record, pair in zip(stored_in(self._reader, [topic]), self._pairs(topic), strict=True):
            if pair[0] in wrong and not due[pair]:
                surplus.append((pair in due, record))
            elif due[pair]:
                due[pair] -= 1
        first = min(surplus, key=lambda candidate: (candidate[0], candidate[1].send.number), default=None)
        return self._damage(what, keys, first and first[1])

    def _trigger(self, first: Stored | None) -> tuple[str, list[int]]:
        """Name the crash, error or rebalance that came before the first wrong output, and return its events."""
        reader, owner = self._reader, first and first.send.owner
        before = NEVER if first is None else first.send.sent.index
        ends = [(end.instance, end.event) for end in reader.ends]
        sends = (send for partition in reader.finish() for send in partition.sends if send.owner is not None)
        moves = [
            (assignment.instance, assignment.index)
            for group in reader.groups.values()
            for assignment in [event for event in group.membership if isinstance(event, ev.AppAssignment)][1:]
        ]
        failed = [(send.owner, send.sent.index) for send in sends if not send.is_acknowledged]
        for what, happened in (("a restart", ends), ("a failed write", failed), ("a rebalance", moves)):
            if indexes := [index for instance, index in happened if owner in (None, instance) and index < before]:
                return f"its output differs after {what}", [min(*indexes, self._account.end.index)]
        return "", []

    def _damage(self, what: str, keys: Sequence[str | None], first: Stored | None = None) -> Damage:
        evidence, events = self._trigger(first)
        return Damage(
            f"{what} of the runs without faults",
            Party.APPLICATION.blamed(
                evidence, "Store its state with its offsets, and load it when it gets a partition" if evidence else ""
            ),
            self._account.end,
            events,
            records=[key for key in dict.fromkeys(keys) if key is not None][:NAMED_RECORDS],
            first=first,
        )


def _reordered_keys(expected: list[_Pair], actual: list[_Pair]) -> list[str]:
    found_values = by_key(actual)
    return [
        key
        for key, values in by_key(expected).items()
        if key is not None and not _is_subsequence(values, found_values.get(key, ()))
    ]


def _is_subsequence[T: Hashable](values: Iterable[T], actual: Iterable[T]) -> bool:
    remaining = iter(actual)
    return all(value in remaining for value in values)
