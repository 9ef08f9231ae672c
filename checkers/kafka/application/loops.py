"""Finds output that goes on after the input has ended.

A `Stored` is a record in a log, with its send and its place in that. An output is a *copy* of an input if both have the
same id. A consumer group's `GroupLag` lists when it moved on (`advances`).

*OutputEnds.* Example: a service reads its own dead-letter topic, fails again, and writes each record back to it. The
rule counts the copies of one input that are written after the last input was passed and the last fault has ended. It
looks at the topics that the application reads itself, and at the outputs of `--expect each`. The run is INVALID if the
copies still go on after the recovery timeout, after 30 s with 100 copies, or with 2,000 copies. The 30 s do
not apply with `--recover-within`, so give that to a service that retries for long. A heartbeat is no copy.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

from fencepost.checkers.kafka.application.groups import GroupLag
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.damage import Damage, Party, reference
from fencepost.checkers.kafka.guarantees.traffic import Partition, Send, Stored
from fencepost.histories.text import flags
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.text.plurals import count

#: Fewer copies are ordinary duplicates.
_LEAST_COPIES = 4
#: The limit for progress can be minutes, in which a loop would fill the memory.
_MANY_COPIES = 100
_MANY_COPIES_US = 30_000_000
_MOST_COPIES = 2_000
#: A loop has ended after a pause of so many times its longest, and at least of this time.
_PAUSES = 3
_LEAST_PAUSE_US = 3_000_000


@dataclass(frozen=True, slots=True)
class Loop:
    """A record that is still being written again and again.

    first: its first copy after the end of the input.
    copies: how many batches have contained it since then, divided by the number of inputs with its id.
    length_us: the time from the first of them to the last.
    is_read: the application reads the topic too.
    is_copy: True if the records repeat one input. False if they are outputs whose ids match no input.
    """

    topic: str
    first: Stored
    copies: int
    length_us: int
    is_read: bool
    is_copy: bool

    def is_endless(self, limit_us: int, is_users_limit: bool) -> bool:
        """Return whether the record has been written again for so long, or so often, that the loop counts as endless.

        limit_us: the recovery timeout.
        """
        if self.length_us >= limit_us or self.copies >= _MOST_COPIES:
            return True
        return not is_users_limit and self.copies >= _MANY_COPIES and self.length_us >= _MANY_COPIES_US

    @property
    def damage(self) -> Damage:
        """The finding that reports this loop as endless output."""
        send = self.first.send
        written = (
            f"one record was written {count(self.copies, 'time')}"
            if self.is_copy
            else f"{count(self.copies, 'record')} with other ids were written for each input"
        )
        return Damage(
            f"The output to {self.topic} does not end. After the input had ended, {written} in "
            f"{rough_duration(self.length_us)}, first at offset {self.first.offset} of {send.sent.key}",
            Party.APPLICATION.blamed(
                f"it reads {self.topic}, and writes to it again" if self.is_read else "it keeps repeating its output",
                f"Limit the attempts for a record; if they do end, give a longer {flags.RECOVER_WITHIN}",
            ),
            send.answer or send.sent,
            send.events,
            send.sent.key,
            records=[reference(send, self.first.place)],
        )


class LateOutput:
    """What the application has written after the end of its input and of the faults, up to `now_us`.

    batches: topic -> the first record of each batch written in that time. Topics with too few batches for a loop are
        left out.
    """

    def __init__(self, reader: ApplicationReader, group_lags: Sequence[GroupLag], healed_us: int, now_us: int) -> None:
        self._reader = reader
        self._now_us = now_us
        partitions = reader.finish()
        self._read = {partition.topic for partition in partitions if partition.reads}
        self._sinks = {
            topic for _, sinks in reader.app_header.topics for topic in sinks if reader.app_header.expect == "each"
        }
        readable = (send for partition in partitions if partition.topic in self._read for send in partition.sends)
        #: A send without an owner comes from the setup or a feed, and not from the application.
        self._inputs = [send for send in readable if send.owner is None and send.sent.time_us <= now_us]
        self.batches: dict[str, list[Stored]] = {}
        if self._inputs:
            late = self._output_since(partitions, max(healed_us, self._end_of_input_us(group_lags)))
            self.batches = {topic: firsts for topic, firsts in late.items() if len(firsts) >= _LEAST_COPIES}

    def _end_of_input_us(self, group_lags: Sequence[GroupLag]) -> int:
        """Return when an input was last written, or passed by a consumer group."""
        times_us = [send.sent.time_us for send in self._inputs]
        times_us += [step.time_us for group_lag in group_lags for step in group_lag.advances if step.is_of_input]
        # A commit at the application's exit does not undo what came before it.
        return max(time_us for time_us in times_us if time_us <= self._now_us)

    def _output_since(self, partitions: Sequence[Partition], since_us: int) -> dict[str, list[Stored]]:
        late: dict[str, list[Stored]] = {}
        for partition in partitions:
            if partition.log is None or partition.topic not in self._read | self._sinks:
                continue
            firsts = late.setdefault(partition.topic, [])
            for offset, _, send in partition.log.batches:
                if send is not None and send.owner is not None and since_us < send.sent.time_us <= self._now_us:
                    firsts.append(Stored(offset, send, place=0))
        return late

    def loops(self) -> list[Loop]:
        """Return for each topic the record that the application has written again most often since its input ended."""
        if not self.batches:
            return []
        inputs = Counter(name for send in self._inputs for name in self._ids(send))
        by_topic = [self._loops_in(topic, inputs) for topic in self.batches]
        return [max(loops, key=lambda loop: loop.copies) for loops in by_topic if loops]

    def _loops_in(self, topic: str, inputs: Counter[str]) -> list[Loop]:
        """Return the loops in one topic, by grouping its late records by id. Ids that match no input form one group.

        inputs: how many input records have each id.
        """
        by_id: dict[str | None, dict[Send, Stored]] = {}
        for offset, send, _ in sorted(self.batches[topic], key=lambda first: first.send.number):
            for position, name in enumerate(self._ids(send)):
                if name in inputs or topic in self._sinks:
                    copies = by_id.setdefault(name if name in inputs else None, {})
                    copies.setdefault(send, Stored(offset + position, send, position))
        loops = []
        for own_id, copies in by_id.items():
            number = len(copies) // max(1, inputs.total() if own_id is None else inputs[own_id])
            times_us = [send.sent.time_us for send in copies]
            if number >= _LEAST_COPIES and self._goes_on(times_us):
                first = next(iter(copies.values()))
                length_us = times_us[-1] - times_us[0]
                loops.append(Loop(topic, first, number, length_us, topic in self._read, is_copy=own_id is not None))
        return loops

    def _goes_on(self, times_us: Sequence[int]) -> bool:
        pause_us = max(after - before for before, after in pairwise(times_us))
        return self._now_us - times_us[-1] <= max(_LEAST_PAUSE_US, _PAUSES * pause_us)

    def _ids(self, send: Send) -> list[str]:
        """Return the id of each record in a batch. A record without an id is known by the hash of its content."""
        if (contents := self._reader.contents.get(send)) is None:
            return []
        return [name or record for name, record in zip(contents.ids or send.records, send.records, strict=True)]
