"""Compares the output of a pipeline with its input: each input record has one output record with the same id.

Both topics are read as a consumer with read_committed would. An input without output is skipped only if every group
that reads the partition has committed beyond it. Without a group, a later input of its partition must have an output.
"""

from collections import Counter

from fencepost.checkers.kafka.application.traffic import Attempt, Stored, Traffic
from fencepost.checkers.kafka.application.writes import Damage
from fencepost.histories.plurals import count


class Pipeline:
    """The comparison of two topics. gaps: why the absence of damage proves nothing."""

    def __init__(self, traffic: Traffic, source: str, sink: str) -> None:
        self._traffic, self._source, self._sink = traffic, source, sink
        self.gaps: list[str] = []
        self._without_id = Counter[str]()
        self._inputs, self._outputs = self._by_id(source), self._by_id(sink)
        #: The outputs that belong to no input. Each may be that of an input which seems to be skipped.
        self._unmatched = self._without_id[sink] + len(self._outputs.keys() - self._inputs.keys())
        ambiguous = [name for name, found in self._inputs.items() if len({record.hash for _, record in found}) > 1]
        if ambiguous:
            self.gaps.append(f"different records of {source} have the same id, in {count(len(ambiguous), 'case')}; "
                             "give a key that names one input record")
        if not self._inputs:
            self.gaps.append(f"{source} has no committed record with an id, so the pipeline was not tested")
        elif self._outputs and self._outputs.keys().isdisjoint(self._inputs):
            self.gaps.append(f"no record of {sink} has the id of a record of {source}; check the key")
            self._inputs.clear()
        elif strangers := len(self._outputs.keys() - self._inputs.keys()):
            self.gaps.append(f"{count(strangers, 'id')} of {sink} belong to no committed record of {source}; check the "
                             "key, and that the consumer has isolation.level=read_committed")
        for name in ambiguous:
            self._inputs.pop(name, None)

    def _by_id(self, topic: str) -> dict[str, list[tuple[str, Stored]]]:
        found: dict[str, list[tuple[str, Stored]]] = {}
        for partition in self._traffic.partitions_of(topic):
            for record in self._traffic.stored(partition):
                name = record.attempt.ids[record.place]
                self._without_id[topic] += name is None
                if name is not None:
                    found.setdefault(name, []).append((partition, record))
        if without_id := self._without_id[topic]:
            self.gaps.append(f"{topic} has {count(without_id, 'record')} without an id; check the key")
        return found

    def duplicated(self) -> Damage | None:
        """Return the inputs that have more than one output."""
        twice = [name for name, inputs in self._inputs.items() if len(self._outputs.get(name, ())) > len(inputs)]
        if not twice:
            return None
        (partition, record), ((_, one), (_, other), *_) = self._inputs[twice[0]][0], self._outputs[twice[0]]
        if one.attempt.is_transactional and other.attempt.is_transactional:
            cause = ("Two committed transactions have its output. Send the offsets in the transaction, with the "
                     "consumer's group metadata, and turn auto-commit off")
        elif one.hash == other.hash and not one.attempt.is_acknowledged and one.attempt.sent.value["producer"] is None:
            cause = "The producer retried its output without idempotence. Set enable.idempotence=true"
        elif sum(record.offset in offsets for offsets in self._traffic.fetched.get(partition, ())) == 1:
            cause = ("The application read it once, and sent its output twice" if one.attempt.is_acknowledged else
                     "The application sent its output again after an error, but the first was written. Leave retries "
                     "to an idempotent producer")
        else:
            cause = ("Its output was written, but its offset was not committed before a crash or a rebalance. Write "
                     "both in one transaction, or accept this with --allow duplicates")
        return Damage(
            f"The pipeline to {self._sink} processed {count(len(twice), 'record')} of {self._source} twice, the first "
            f"at offset {record.offset} of {partition}", cause, (*one.attempt.events, *other.attempt.events))

    def skipped(self) -> Damage | None:
        """Return the inputs that were passed without an output. Inputs that were not reached are a gap."""
        if self._lacks_output():
            return None
        reached = Counter[str]()
        for name, inputs in self._inputs.items():
            for partition, record in inputs if name in self._outputs else ():
                reached[partition] = max(reached[partition], record.offset)
        for partition, groups in self._traffic.commits.items():
            reached[partition] = min(commit.value["offsets"][partition] for commit in groups.values())
        missing = [(name, *inputs[0]) for name, inputs in self._inputs.items() if name not in self._outputs]
        passed = [one for one in missing if one[2].offset < reached[one[1]]]
        if len(passed) < len(missing):
            has_read = any(partition in self._traffic.fetched for _, partition, _ in missing)
            self.gaps.append(f"the pipeline had not processed {count(len(missing) - len(passed), 'record')} of "
                             f"{self._source} when the application ended; let it run until it is done"
                             + ("" if has_read else ", and check that it has auto.offset.reset=earliest"))
        if len(passed) <= self._unmatched:
            return None
        name, partition, record = passed[0]
        cause, events = self._why_skipped(name, partition, record)
        commits = [commit.index for commit in self._traffic.commits.get(partition, {}).values()]
        return Damage(
            f"The pipeline to {self._sink} skipped {count(len(passed), 'record')} of {self._source}, the first at "
            f"offset {record.offset} of {partition}", cause, (*record.attempt.events, *events, *commits))

    def _lacks_output(self) -> bool:
        """Whether output may be missing for another reason than the application."""
        for partition in self._traffic.partitions_of(self._sink):
            log = self._traffic.logs.get(partition)
            if log is None or log.value["start_offset"] or log.value["is_compacted"]:
                self.gaps.append(f"{partition} is not complete, so skipped input cannot be found")
                return True
        return False

    def _why_skipped(self, name: str, partition: str, record: Stored) -> tuple[str, tuple[int, ...]]:
        traffic = self._traffic
        tried: list[Attempt] = [attempt for sink in traffic.partitions_of(self._sink)
                                for attempt in traffic.attempts[sink].values() if name in attempt.ids]
        if not tried:
            if all(record.offset < offsets.start for offsets in traffic.fetched.get(partition, ())):
                return "The consumer began behind it. Set auto.offset.reset=earliest", ()
            return ("The consumer moved past it, but its output was never sent. Turn auto-commit off, and commit only "
                    "after the output is acknowledged"), ()
        if tried[-1].is_transactional:
            cause = ("Its transaction did not commit, and the consumer went on. Seek to the committed offsets after an "
                     "abort")
        elif tried[-1].is_acknowledged:
            cause = "Its output was acknowledged and then lost. Set acks=all"
        else:
            cause = ("Its output was sent but not acknowledged, and the consumer went on. Check each delivery before "
                     "you commit")
        return cause, tried[-1].events
