"""Checks every read of an offset, a topic or a setting on a real cluster against the writes before it.

Examples of violations:

- CommittedOffsetReadable: a commit of offset 7 of orders-0 is acknowledged, and no other commit follows. A fetch
  returns 5, or a new consumer begins there. An offset that no client committed is a violation too.
- AcknowledgedMetadataWrite: a topic is created, and a read lists no such topic, or one with another id. A setting is
  removed, and a read shows it again.

*CommittedOffsetReadable*, *AcknowledgedMetadataWrite.* A read may return a write unless another acknowledged write
began after its acknowledgement. An indeterminate write may take effect at any time, or never. The verdict is UNKNOWN if
the final reads omit a written offset or setting, or if one is stale within the 5 s below.

*CommittedOffsetReadable*, *AcknowledgedMetadataWrite.* A final offset fetch is never stale. A stable one may be only
while a running broker has not learnt that it no longer coordinates the group. Any other read may be stale for 5 s after
the write. Unless it is the last one, it may also be stale during a fault on a server, and afterwards: for a broker's
session timeout and 5 s after a stop, and for at least 35 s after another fault. Such reads count as not checked.

*CommittedOffsetReadable.* An indeterminate commit counts as acknowledged once a fetch has returned it.

*CommittedOffsetReadable.* A transaction writes its offsets. With auto-commit, the position after each poll counts as an
indeterminate write, and so does 0. Only a consumer at `read_committed` is taken to fetch stable offsets.

*AcknowledgedMetadataWrite.* A creation writes each of the topic's settings. Older histories lack the source of a
setting. If one shows a removed value there, and nothing tells whether that is the default, the verdict is UNKNOWN.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.black_box.consumer_starts import ConsumerStarts, Start
from fencepost.checkers.kafka.black_box.lagging_servers import (
    GRACE_US,
    Period,
    periods_of_deposed_coordinators,
    periods_of_faults,
)
from fencepost.checkers.kafka.black_box.written_values import (
    NO_OFFSET,
    OffsetPlace,
    Place,
    SettingPlace,
    Special,
    TopicPlace,
    Write,
    normalised,
    offsets_of,
    overwriting,
)
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.offsets.balance import CommitBalance
from fencepost.checkers.kafka.offsets.committed_offsets import READABLE
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED
from fencepost.checkers.state import excuses
from fencepost.checkers.state.group_losses import loss_at
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

_Writing = ev.CommitOffsets | ev.CreateTopic | ev.DeleteTopic | ev.AlterConfig
_Reading = ev.OffsetFetch | ev.DescribeTopics | ev.DescribeConfig
_Consuming = ev.Poll | ev.Txn | ev.Subscribe


class _Read(NamedTuple):
    """One value that a client has read, between the events `began` and `ended`.

    is_stable: it must reflect every write that was acknowledged before it began.
    is_start: a consumer began there. Markers may lie before its first record, so any lower offset fits.
    """

    place: Place
    value: Any
    began: Event
    ended: Event
    is_stable: bool = False
    is_start: bool = False


class KeptWrites(BaseChecker):
    """Checks that each read returns the last write of its offset, topic or setting."""

    name = "kept-writes"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (READABLE, ACKNOWLEDGED)
    other_claims = MappingProxyType({ACKNOWLEDGED: ClaimKind.METADATA_CONSISTENCY})
    targets = (HistorySource.REAL_KAFKA,)
    needs: frozenset[str] = frozenset()  # consumers need not report their rebalances

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._commits_automatically = header.consumer_properties.get("enable.auto.commit") == "true"
        self._open: dict[int, Event] = {}
        #: Accounts for each acknowledged commit: it must be compared with a later read, or the verdict is UNKNOWN.
        self._balance = CommitBalance(header, state)
        self._writes: dict[Place, list[Write]] = {}
        self._creations: list[tuple[ev.CreateTopic, Event | None]] = []
        self._answers: list[tuple[Event, _Reading]] = []
        self._consumers = ConsumerStarts(header)
        self._starts: list[Start] = []

    # --- the history --------------------------------------------------------------------------------------------------

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        self._consumers.rebalanced(event)

    @handles()
    def _on_operation(self, event: _Writing | _Reading | _Consuming) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
        invocation = event if event.type == INVOKE else self._open.pop(event.process, None)
        if invocation is None:
            return
        if isinstance(event, _Consuming):
            self._starts += self._consumers.starts_in(invocation, event)
        if event.type not in (INVOKE, FAIL):
            self._complete(invocation, event)

    def _complete(self, invocation: Event, event: Event) -> None:
        answer = event if event.type == OK else None
        if isinstance(invocation, _Writing):
            self._note_write(invocation, answer)
            # An earlier attempt got no response, and is an indeterminate write of its own.
            if isinstance(answer, _Writing) and answer.may_act_later:
                self._note_write(invocation, None)
            if isinstance(invocation, ev.CommitOffsets) and isinstance(answer, ev.CommitOffsets):
                self._balance.acknowledged(invocation, answer)
        elif isinstance(event, ev.Txn):
            self._note(offsets_of(event.group, event.offsets), invocation, answer)
            if answer:
                self._balance.transaction_committed(invocation, event)
        elif isinstance(event, ev.Poll) and answer and self._commits_automatically:
            positions = {partition: records[-1][0] + 1 for partition, records in event.records.items() if records}
            self._note(offsets_of(event.group, positions), invocation, None)
            self._note(offsets_of(event.group, event.advanced), invocation, None)
        elif isinstance(event, _Reading) and answer:
            self._answers.append((invocation, event))

    def _note_write(self, write: _Writing, answer: Event | None) -> None:
        values: dict[Place, Any]
        if isinstance(write, ev.CommitOffsets):
            values = offsets_of(write.key, write.offsets or {})
        elif isinstance(write, ev.AlterConfig):
            values = {SettingPlace(write.key, write.name): _written(write.value_)}
        elif isinstance(write, ev.CreateTopic):
            values = {
                TopicPlace(write.key): (isinstance(answer, ev.CreateTopic) and answer.topic_id) or Special.PRESENT
            }
            self._creations.append((write, answer))
        else:
            values = {TopicPlace(write.key): Special.ABSENT}
        self._note(values, write, answer)

    def _note(self, values: dict[Place, Any], invocation: Event, answer: Event | None) -> None:
        for place, value in values.items():
            self._writes.setdefault(place, []).append(Write(value, invocation, answer))

    def _add_settings_of_creations(self) -> None:
        for creation, _ in self._creations:
            for name in creation.configs or {}:
                self._writes.setdefault(SettingPlace(creation.key, name), [])
        for place in (place for place in self._writes if isinstance(place, SettingPlace)):
            is_only_life = not self.state.lives.of(place.topic)[0].is_deleted
            self._writes[place] += [
                Write(_written((creation.configs or {}).get(place.name)), creation, answer, is_only_life)
                for creation, answer in self._creations
                if creation.key == place.topic
            ]

    def _reads_in(self, invocation: Event, event: _Reading) -> list[_Read]:
        if isinstance(event, ev.OffsetFetch):
            is_stable = event.require_stable or isinstance(event, ev.FinalOffsets)
            offsets = offsets_of(event.key, event.offsets)
            return [_Read(place, offset, invocation, event, is_stable) for place, offset in offsets.items()]
        if isinstance(event, ev.DescribeTopics):
            topics = (place for place in self._writes if isinstance(place, TopicPlace))
            return [_Read(place, event.topics.get(place.topic, Special.ABSENT), invocation, event) for place in topics]
        settings = ((SettingPlace(event.key, name), value) for name, value in event.entries.items())
        return [_Read(place, value, invocation, event) for place, value in settings if place in self._writes]

    # --- the checks ---------------------------------------------------------------------------------------------------

    def finish(self) -> Result:
        for invocation in self._open.values():
            if isinstance(invocation, _Writing):
                self._note_write(invocation, None)
        self._add_settings_of_creations()
        reads = [read for answer in self._answers for read in self._reads_in(*answer)]
        self._add_observed_commits(reads)
        last = {read.place: read for read in reads if not isinstance(read.ended, ev.FetchOffsets)}
        for read in reads:
            self._check(read, is_final=last.get(read.place) is read and self._shows_the_end(read))
        for place, offset, since, poll in self._starts:
            is_stable = poll.isolation_level == "read_committed"
            self._check(_Read(place, offset, since, poll, is_stable, is_start=True), is_final=False)
        if unread := [place for place in self._writes if self._is_unread(place, last)]:
            more = f" and {len(unread) - 1} more" if len(unread) > 1 else ""
            self.gap(f"a write was not read back at the end: {unread[0]}{more}")
        for sentence in self._balance.settle(
            self.claim_of(READABLE), lambda key, since: self._may_be_deleted(OffsetPlace("", key), since)
        ):
            self.gap(sentence, GapKind.UNSETTLED)
        return super().finish()

    def _add_observed_commits(self, reads: Sequence[_Read]) -> None:
        """Take the first fetch of an offset that only indeterminate commits have as their acknowledgement."""
        for read in reads:
            if isinstance(read.place, OffsetPlace) and not (self._commits_automatically and read.value == 0):
                writes = [write for write in self._writes.get(read.place, ()) if write.value == read.value]
                first = min(writes, key=lambda write: write.invocation.index, default=None)
                if first and first.invocation.index < read.ended.index and not any(write.answer for write in writes):
                    self._writes[read.place].append(first._replace(answer=read.ended))

    def _shows_the_end(self, last: _Read) -> bool:
        """Whether the last read of a place is one of the final reads. Those omit the settings of a deleted topic."""
        if isinstance(last.place, SettingPlace):
            life = self.state.lives.lasting(last.place.topic)
            if life is None or last.ended.index < life.asked:
                return False
        heal = self.state.faults.heal
        return heal is None or last.began.index > heal.index

    def _may_be_deleted(self, place: OffsetPlace, invoked: int) -> bool:
        """Whether a topic's deletion can have taken with it an offset that was written from this event on.

        A coordinator deletes offsets when it learns of the deletion, which can be after the next creation.
        """
        life = self.state.lives.lasting(place.topic)
        return life is None or invoked < life.known_from

    def _is_unread(self, place: Place, last: dict[Place, _Read]) -> bool:
        """Whether an offset or a setting has an acknowledged write, but the reads have omitted it."""
        life = self.state.lives.lasting(place.topic)
        if life is None or isinstance(place, TopicPlace):
            return False
        writes = [write for write in self._writes[place] if write.answer is not None]
        if isinstance(place, OffsetPlace):
            return place not in last and any(write.invocation.index >= life.known_from for write in writes)
        described = [
            read for _, read in self._answers if isinstance(read, ev.DescribeConfig) and read.key == place.topic
        ]
        is_omitted = bool(described) and place.name not in described[-1].entries
        writes = [write for write in writes if write.invocation.index >= life.asked]
        return bool(writes) and (is_omitted or self._has_only_failed_reads(place, writes))

    def _has_only_failed_reads(self, place: SettingPlace, writes: Sequence[Write]) -> bool:
        """Whether clients tried to read a changed setting after its last change and the heal, and none succeeded."""
        changes = [write.invocation.index for write in writes if isinstance(write.invocation, ev.AlterConfig)]
        if not changes:
            return False
        heal = self.state.faults.heal
        since = max(*changes, heal.index if heal else 0)
        types = {event.type for event in self.state.timeline.later(since, ev.DescribeConfig, key=place.topic)}
        return bool(types) and OK not in types

    def _writes_before(self, read: _Read) -> list[Write]:
        """Return the writes that a read can have seen. An offset that a deletion may have taken is indeterminate."""
        place = read.place
        writes = [write for write in self._writes.get(place, ()) if write.invocation.index < read.ended.index]
        if not isinstance(place, OffsetPlace) or read.ended.index < self.state.lives.of(place.topic)[0].end:
            return writes
        return [
            write._replace(answer=None) if self._may_be_deleted(place, write.invocation.index) else write
            for write in writes
        ]

    def _check(self, read: _Read, is_final: bool) -> None:
        place, writes = read.place, self._writes_before(read)
        rule, matches = READABLE if isinstance(place, OffsetPlace) else ACKNOWLEDGED, self._matcher(read, writes)
        self.compared(rule)
        if isinstance(place, OffsetPlace):
            self._balance.compared(place.group, place.partition, read.began)
            if self._commits_automatically and matches(0):
                return
            if not matches(NO_OFFSET) and not any(matches(write.value) for write in writes):
                words = f"a read returned {read.value} for {place}. No client has committed that offset."
                self.report(
                    rule,
                    f"At {seconds(read.ended.time_us)} {words}",
                    read.ended,
                    (read.began.index,),
                    key=read.ended.key,
                )
                return
        newer = overwriting(writes, matches, is_initial=isinstance(place, OffsetPlace) and matches(NO_OFFSET))
        if newer is None or newer.answer is None or newer.answer.index > read.began.index:
            return
        if not self._may_be_stale(read, newer.answer, is_final):
            self._report(read, newer.invocation, newer.answer, newer.value)
        elif is_final:
            self.gap(f"the last read of {place} missed a write, but came too soon after it to show a loss")

    def _matcher(self, read: _Read, writes: Sequence[Write]) -> Callable[[Any], bool]:
        """Return a function that says whether a written value explains the read."""
        if isinstance(read.place, TopicPlace) and read.value is not Special.ABSENT:
            has_id = read.value not in ("None", "")
            return lambda value: value is not Special.ABSENT and (value in (Special.PRESENT, read.value) or not has_id)
        if isinstance(read.place, SettingPlace) and isinstance(read.ended, ev.DescribeConfig):
            text, overrides = normalised(read.value), read.ended.overrides
            if overrides is not None:
                shown = text if read.place.name in overrides else Special.DEFAULT
                return lambda value: bool(value == shown)
            may_be_default = self._may_be_default(read, text, writes)
            return lambda value: value == text or (value is Special.DEFAULT and may_be_default)
        return lambda value: bool(value <= read.value if read.is_start else value == read.value)

    def _may_be_default(self, read: _Read, text: str, writes: Sequence[Write]) -> bool:
        """For a read without the setting's source: whether its value can be the broker's default."""
        assert isinstance(read.place, SettingPlace)
        name = read.place.name
        if all(write.value != text for write in writes):
            return True
        defaults = {
            normalised(other.entries[name])
            for _, other in self._answers
            if isinstance(other, ev.DescribeConfig) and name in other.entries
            if all(write.value is Special.DEFAULT for write in self._writes.get(SettingPlace(other.key, name), ()))
        }
        if defaults and not self.state.timeline.all(ev.AlterBrokerConfig):
            return text in defaults
        removal = overwriting(writes, lambda value: bool(value == text), is_initial=False)
        is_late = removal and removal.answer and removal.answer.time_us + GRACE_US < read.began.time_us
        if is_late and self.is_new(read.place):
            self.gap(f"{read.place} is {read.value} again, and the history does not show whether that is the default")
        return True

    @cached_property
    def _faults(self) -> list[Period]:
        return periods_of_faults(self.header, self.state.timeline)

    def _may_be_stale(self, read: _Read, written: Event, is_final: bool) -> bool:
        """Whether an exception lets the read miss a write that was acknowledged before it began."""
        place, about = read.place, str(read.place)
        periods = [] if is_final or read.is_stable else self._faults
        if isinstance(place, OffsetPlace) and not isinstance(read.ended, ev.FinalOffsets):
            periods = [*periods, *periods_of_deposed_coordinators(self.header, self.state.timeline, place.group)]
        found = [] if read.is_stable else [*excuses.not_yet_due(about, written, written.time_us + GRACE_US)]
        for period in periods:
            found += excuses.recent_fault(about, period.until_us) if period.from_us <= read.ended.time_us else ()
        rule = READABLE if isinstance(place, OffsetPlace) else ACKNOWLEDGED
        return self.is_excused(rule, found, read.ended, about, began=read.began)

    def _report(self, read: _Read, invocation: Event, answer: Event, value: Any) -> None:
        place, shown = read.place, f"a read showed that {read.place} is {read.value}"
        done, change = f"it was set to {value}", "changed"
        if isinstance(place, TopicPlace):
            is_listed = read.value is not Special.ABSENT
            shown = f"a read showed that {place} is {f'present with the id {read.value}' if is_listed else 'absent'}"
            with_id = f" with the id {value}" if is_listed else ""
            done, change = (
                ("it was deleted", "created") if value is Special.ABSENT else (f"it was created{with_id}", "deleted")
            )
        elif read.is_start and isinstance(place, OffsetPlace):
            shown, done = (
                f"a consumer began to read {place.partition} at offset {read.value}",
                f"{place} was set to {value}",
            )
        proof = "as a read showed" if isinstance(answer, ev.OffsetFetch) else "with an acknowledgement"
        message = (
            f"At {seconds(read.ended.time_us)} {shown}. But {done}, {proof} at "
            f"{seconds(answer.time_us)}, and no client is known to have {change} it since."
        )
        evidence = (invocation.index, answer.index, read.began.index)
        if not isinstance(place, OffsetPlace):
            self.report(ACKNOWLEDGED, message, read.ended, evidence, key=read.ended.key)
        elif read.is_start:  # after a loss, the committed offset may be beyond the end of the log
            cause = loss_at(self.state, place.partition, value - 1)
            self.report(READABLE, message, read.ended, evidence, key=place.group, cause=cause)
        else:
            self._balance.lost(answer.index, self.report(READABLE, message, read.ended, evidence, key=place.group))


def _written(setting: object) -> str | Special:
    return Special.DEFAULT if setting is None else normalised(setting)
