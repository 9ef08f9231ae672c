"""Tells when a service has given up on a dependency that refuses its calls.

A driver repeats a refused call by itself. The service's own error handling has run only once its process exits, or it
goes on to later input. Each partition that has input must go on, because some workers may not need the dependency. One
that had been held up for long stands for its whole topic.
"""

from collections.abc import Iterable, Iterator, Sequence

from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.histories.event import OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.vocabulary import AppCommit, AppProduce, DependencyAnswer, DependencyStep

#: Common drivers and pools wait up to 30 s for a connection before they report an error.
SHORT_REFUSAL_US = 35_000_000


class Blockade:
    """Follows the history while a dependency refuses the calls of these instances.

    refused: their connections and calls that were refused.
    """

    def __init__(self, instances: Sequence[int]) -> None:
        self._instances = instances
        self.refused: list[DependencyStep] = []
        #: By partition, the first offset that was written after the first refusal.
        self._later_input: dict[str, int] = {}
        #: By group and partition, the last committed offset.
        self._committed: dict[tuple[str, str], int] = {}
        #: By partition, the offset of the last write.
        self._written: dict[str, int] = {}
        #: By group and partition, since when input has waited without any progress.
        self._waiting_since_us: dict[tuple[str, str], int] = {}
        #: Each group with the partitions in which it has gone on, and with the topics in which it did after a wait.
        self._gone_on: set[tuple[str, str]] = set()
        self._released: set[tuple[str, str]] = set()

    def feed(self, event: Event) -> None:
        """Take the next event of the history."""
        if isinstance(event, DependencyStep) and event.cut and event.instance in self._instances:
            self.refused.append(event)
        elif isinstance(event, AppProduce) and event.type == OK and event.base_offset is not None:
            self._written[event.key] = event.base_offset
            if self.refused:
                self._later_input.setdefault(event.key, event.base_offset)
        elif isinstance(event, AppCommit) and event.type == OK and event.instance in self._instances:
            for key, offset in event.offsets.items():
                self._take_commit(event.key, key, offset, event.time_us)
        else:
            return
        if self.refused:
            for place in self._behind():
                self._waiting_since_us.setdefault(place, event.time_us)

    def _take_commit(self, group: str, key: str, offset: int, now_us: int) -> None:
        has_moved = offset > self._committed.get((group, key), 0)
        # Auto-commit soon passes the refused record while the driver still retries. More needs another poll.
        if (has_moved and self.is_long(now_us)) or offset > self._later_input.get(key, offset):
            self._gone_on.add((group, key))
        if has_moved and now_us > self._waiting_since_us.pop((group, key), now_us) + SHORT_REFUSAL_US:
            self._released.add((group, topic_of(key)))
        self._committed[group, key] = offset

    def _behind(self) -> list[tuple[str, str]]:
        return [place for place, offset in self._committed.items() if offset <= self._written.get(place[1], -1)]

    def is_long(self, now_us: int) -> bool:
        """Return whether the refusal has outlasted the retries of common drivers."""
        return bool(self.refused) and now_us > self.refused[0].time_us + SHORT_REFUSAL_US

    def has_given_up(self, exits: Iterable[Sequence[int]]) -> bool:
        """Return whether more refusals would show nothing new. `exits` has [instance, event index] pairs."""
        if not self.refused:
            return False
        behind = {(group, key) for group, key in self._behind() if (group, topic_of(key)) not in self._released}
        return bool(self._gone_on and behind <= self._gone_on) or any(
            instance in self._instances and index > self.refused[0].index for instance, index in exits
        )


def retrying_notes(reader: ApplicationReader) -> Iterator[Note]:
    """Yield a note for each refusal that ended while an instance was still retrying."""
    for fault in reader.faults.values():
        if not has_trait(fault.event.f, Trait.MEETS_CALLS):
            continue
        calls = [
            call
            for call in reader.failed_calls
            if call.cut
            and not isinstance(call, DependencyAnswer)
            and fault.event.time_us <= call.time_us <= fault.end_us
        ]
        for instance, dependency in dict.fromkeys((call.instance, call.key) for call in calls):
            own = [call for call in calls if (call.instance, call.key) == (instance, dependency)]
            if own[1:] and _was_retrying(reader, own, fault.end_us):
                yield Note.of(
                    NoteKind.STILL_RETRYING,
                    dependency,
                    f"{reader.app_header.name_of(instance)} was still retrying when {dependency} stopped refusing its "
                    f"calls after {rough_duration(fault.end_us - own[0].time_us)}, "
                    "so its error handling was not reached",
                )


def _was_retrying(reader: ApplicationReader, refused: Sequence[DependencyStep], end_us: int) -> bool:
    first, last = refused[0], refused[-1]
    again = next((call for call in reader.calls if call.instance == first.instance and call.index > last.index), None)
    if again is None or reader.has_ended_since(first.instance, first.index, again.index):
        return False
    commits = [commit for commit in reader.commit_answers if commit.instance == first.instance]
    if not commits and (reader.app_header.unsure_ids or reader.effects.unsure):  # it has answered with errors
        return False
    blockade = Blockade([first.instance])
    writes = (send.answer for partition in reader.finish() for send in partition.sends if send.answer)
    for event in sorted([*refused, *commits, *writes], key=lambda event: event.index):
        if event.time_us <= end_us:
            blockade.feed(event)
    is_stuck = bool(commits) and not any(first.time_us < commit.time_us <= end_us for commit in commits)
    # With exponential backoff, the last wait can be longer than all earlier ones together.
    has_kept_calling = end_us - last.time_us <= 2 * (last.time_us - first.time_us)
    return (is_stuck or has_kept_calling) and not blockade.has_given_up(())
