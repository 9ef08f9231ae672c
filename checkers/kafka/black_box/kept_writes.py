"""Checks every read of an offset, a topic or a setting on a real cluster against the writes before it.

Examples of violations:

- CommittedOffsetReadable: a commit of offset 7 of orders-0 is acknowledged, and no other commit follows. A fetch
  returns 5, or a new consumer begins there. An offset that no client committed is a violation too.
- AcknowledgedMetadataWrite: a topic is created, and a read lists no such topic, or one with another id. A setting is
  removed, and a read shows it again.

*CommittedOffsetReadable*, *AcknowledgedMetadataWrite.* A read may return a write unless another acknowledged write
began after its acknowledgement. An indeterminate write may take effect at any time, or never. A read that fails counts
as not checked. The verdict is UNKNOWN if a read omits a written offset or setting, or if a final one is stale within
the 5 s below.

*CommittedOffsetReadable*, *AcknowledgedMetadataWrite.* A final offset fetch is never stale. A stable one may be only
while a running broker has not learnt that it no longer coordinates the group. Any other read may be stale for 5 s after
the write. Unless it is the last one, it may also be stale during a fault on a server, and afterwards: for a broker's
session timeout and 5 s after a stop, and for at least 35 s after another fault. Such reads count as not checked.

*CommittedOffsetReadable.* An indeterminate commit counts as acknowledged once a fetch has returned it. A transaction
writes its offsets, unless it has asked to abort. With auto-commit, the position after each poll counts as an
indeterminate write. Only a consumer at `read_committed` is taken to fetch stable offsets.

*CommittedOffsetReadable.* These count as not checked: with auto-commit, an offset of 0 and where a consumer begins; an
offset that a commit without recorded offsets may have written; and one that is gone `offsets.retention.minutes` after
its commit. If a final fetch shows one of the last two, the verdict is UNKNOWN. Nor is a consumer's start checked if the
committed offset is beyond all that consumers have read.

*AcknowledgedMetadataWrite.* A read of settings also shows whether the topic exists. A creation without a known id gets
the first one that is listed, unless a deletion can have come between them. On an existing cluster, topics and
settings that no client has asked for are not checked. No later creation explains the id of a deleted topic. A creation
that overlaps a deletion can have made another id first, because a broker resends it. The verdict is UNKNOWN if the last
listing has ids, but lacks one that a creation returned.

*AcknowledgedMetadataWrite.* A creation writes each of the topic's settings. An indeterminate override counts as
acknowledged once a read has returned it. Older histories lack the source of a setting. If one shows a removed value
there, and nothing tells whether that is the default, the verdict is UNKNOWN.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from operator import eq
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.black_box.client_writes import ClientWrites, Writing
from fencepost.checkers.kafka.black_box.consumer_starts import ConsumerStarts
from fencepost.checkers.kafka.black_box.lagging_servers import (
    GRACE_US,
    Period,
    periods_of_deposed_coordinators,
    periods_of_faults,
    periods_of_handovers,
)
from fencepost.checkers.kafka.black_box.written_values import (
    NO_OFFSET,
    OffsetPlace,
    Place,
    Read,
    SettingPlace,
    Special,
    TopicPlace,
    Write,
    normalised,
    offsets_of,
    overwriting,
    topic_value,
)
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.offsets.balance import CommitBalance
from fencepost.checkers.kafka.offsets.committed_offsets import READABLE
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED
from fencepost.checkers.kafka.transaction_causes import cause_for, subject_of
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause
from fencepost.checkers.state import excuses
from fencepost.checkers.state.group_losses import loss_at, loss_of_commit
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

_Reading = ev.OffsetFetch | ev.DescribeTopics | ev.DescribeConfig
_Consuming = ev.Poll | ev.Txn | ev.Subscribe
#: Kafka's default of offsets.retention.minutes.
_RETENTION_MINUTES = 10_080
_WRITTEN = {OffsetPlace: "committed that offset", TopicPlace: "created that topic", SettingPlace: "set that value"}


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
        self._open: dict[int, Event] = {}
        #: Accounts for each acknowledged commit: it must be compared with a later read, or the verdict is UNKNOWN.
        self._balance = CommitBalance(header, state)
        self._writes = ClientWrites(header, state)
        self._answers: list[tuple[Event, _Reading]] = []
        self._consumers = ConsumerStarts(header)
        self._starts: list[Read] = []

    # --- the history --------------------------------------------------------------------------------------------------

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        self._consumers.rebalanced(event)

    @handles()
    def _on_operation(self, event: Writing | _Reading | _Consuming) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
        invocation = event if event.type == INVOKE else self._open.pop(event.process, None)
        if invocation is None:
            return
        if isinstance(event, _Consuming):
            self._starts += self._consumers.starts_in(invocation, event)
        if event.type != INVOKE:
            self._complete(invocation, event)

    def _complete(self, invocation: Event, event: Event) -> None:
        if isinstance(invocation, Writing):
            self._writes.take(invocation, event)
        if isinstance(event, _Reading):
            self._answers.append((invocation, event))
        elif event.type != OK:
            return
        elif isinstance(invocation, ev.CommitOffsets) and isinstance(event, ev.CommitOffsets):
            self._balance.acknowledged(invocation, event)
        elif isinstance(event, ev.Txn):
            self._balance.transaction_committed(invocation, event)
        elif isinstance(event, ev.Poll):
            self._writes.take_poll(invocation, event)

    def _add_unasked_places(self, answer: _Reading) -> None:
        """Let the topics and overrides that no client has asked for be checked. Servers' own topics begin with "_"."""
        places: list[Place] = []
        if isinstance(answer, ev.DescribeTopics):
            places += map(TopicPlace, answer.topics)
        elif isinstance(answer, ev.DescribeConfig):
            places += [TopicPlace(answer.key), *(SettingPlace(answer.key, name) for name in answer.overrides or ())]
        for place in places:
            if not place.topic.startswith("_"):
                self._writes.of.setdefault(place, [])

    def _reads_in(self, invocation: Event, event: _Reading) -> Iterator[Read]:
        places = self._writes.of
        if event.type != OK:
            is_absent = isinstance(event, ev.DescribeConfig) and event.error == "UNKNOWN_TOPIC_OR_PARTITION"
            if is_absent and (topic := TopicPlace(event.key or "")) in places:
                yield Read(topic, Special.ABSENT, invocation, event)
            else:
                self.skip(READABLE if isinstance(event, ev.OffsetFetch) else ACKNOWLEDGED, NOT_OBSERVED)
        elif isinstance(event, ev.OffsetFetch):
            is_stable = event.require_stable or isinstance(event, ev.FinalOffsets)
            for place, offset in offsets_of(event.key, event.offsets).items():
                yield Read(place, offset, invocation, event, is_stable)
            for key in (key for key in event.partitions if key not in event.offsets):
                yield Read(OffsetPlace(event.key, key), NO_OFFSET, invocation, event, is_stable, is_omitted=True)
        elif isinstance(event, ev.DescribeTopics):
            for place in (place for place in places if isinstance(place, TopicPlace)):
                is_listed = place.topic in event.topics
                yield Read(
                    place, topic_value(event.topics[place.topic]) if is_listed else Special.ABSENT, invocation, event
                )
        else:
            for place in (place for place in places if place.topic == event.key):
                if isinstance(place, TopicPlace):
                    yield Read(place, Special.PRESENT, invocation, event)
                elif isinstance(place, SettingPlace):
                    value = event.entries.get(place.name, Special.DEFAULT)
                    yield Read(place, value, invocation, event, is_omitted=value is Special.DEFAULT)

    # --- the checks ---------------------------------------------------------------------------------------------------

    def finish(self) -> Result:
        for invocation in self._open.values():
            if isinstance(invocation, Writing):
                self._writes.take(invocation, None)
        for _, answer in self._answers:
            if answer.type == OK and self._writes.is_complete:
                self._add_unasked_places(answer)
        self._writes.finish()
        reads = [read for answer in self._answers for read in self._reads_in(*answer)]
        for read in reads:
            self._writes.learn_from(read)
        last = {read.place: read for read in reads if _may_be_final(read)}
        for read in (*reads, *self._starts):
            self.compared(_rule_of(read))
            if not self._check(read, is_final=last.get(read.place) is read and self._shows_the_end(read)):
                self.withdraw(_rule_of(read), NOT_OBSERVED)
        if unread := [place for place in self._writes.of if self._is_unread(place, last)]:
            more = f" and {len(unread) - 1} more" if len(unread) > 1 else ""
            self.gap(f"a write was not read back at the end: {unread[0]}{more}")
        for sentence in self._balance.settle(
            self.claim_of(READABLE), lambda key, since: self._writes.may_be_deleted(topic_of(key), since)
        ):
            self.gap(sentence, GapKind.UNSETTLED)
        return super().finish()

    def _shows_the_end(self, last: Read) -> bool:
        """Whether the last read of a place is one of the final reads. Those omit the settings of a deleted topic."""
        if isinstance(last.place, SettingPlace):
            life = self.state.lives.lasting(last.place.topic)
            if life is None or last.ended.index < life.asked:
                return False
        heal = self.state.faults.heal
        return heal is None or last.began.index > heal.index

    def _is_unread(self, place: Place, last: dict[Place, Read]) -> bool:
        """Whether an offset or a setting has an acknowledged write, but the reads have omitted it."""
        life = self.state.lives.lasting(place.topic)
        if life is None or isinstance(place, TopicPlace):
            return False
        writes = [write for write in self._writes.of[place] if write.answer is not None]
        if isinstance(place, OffsetPlace):
            return place not in last and any(write.invocation.index >= life.known_from for write in writes)
        described = [read for read in self._descriptions if read.key == place.topic]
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

    @cached_property
    def _descriptions(self) -> list[ev.DescribeConfig]:
        return [read for _, read in self._answers if isinstance(read, ev.DescribeConfig) and read.type == OK]

    def _check(self, read: Read, is_final: bool) -> bool:
        """Compare a read with the writes. Return False if the history lacks the evidence for that."""
        place, writes = read.place, self._writes.before(read)
        matches = self._matcher(read, writes)
        if isinstance(place, OffsetPlace) and not read.is_omitted:
            self._balance.compared(place.group, place.partition, read.began)
        is_initial = self._may_be_initial(read, matches)
        is_invented = not is_initial and not any(matches(write.value) for write in writes)
        newer = overwriting(writes, matches, is_initial)
        answer = newer.answer if newer and newer.answer and newer.answer.index < read.began.index else None
        if not is_invented and answer is None:
            if is_final and _lacks_id(read, writes):
                self.gap(f"the last listing has no id for {place}, although its creation returned one")
                return False
            return not (read.is_omitted or (read.is_start and self._writes.commits_automatically))
        if self._lacks_evidence(read, writes, is_final):
            return False
        if answer and not is_invented and self._may_be_stale(read, answer, is_final):
            if is_final:
                self.gap(f"the last read of {place} missed a write, but came too soon after it to show a loss")
        elif read.is_omitted:
            if self.is_new("omitted"):
                self.gap(f"at {seconds(read.ended.time_us)} a read left out {place}, which a client had written")
            return False
        elif newer and answer and not (is_invented and isinstance(place, OffsetPlace)):
            self._report(read, newer.invocation, answer, newer.value)
        else:
            message = f"At {seconds(read.ended.time_us)} {_shown(read)}. No client has {_WRITTEN[type(place)]}."
            self.report(_rule_of(read), message, read.ended, (read.began.index,), key=read.ended.key)
        return True

    def _may_be_initial(self, read: Read, matches: Callable[[Any], bool]) -> bool:
        """Whether the read may show what the place had before the first write."""
        if isinstance(read.place, OffsetPlace):
            return matches(NO_OFFSET)
        if not self._writes.was_absent(read.place.topic):
            return True
        # A broker can know a new topic before its settings.
        return matches(Special.ABSENT if isinstance(read.place, TopicPlace) else Special.DEFAULT)

    def _lacks_evidence(self, read: Read, writes: Sequence[Write], is_final: bool) -> bool:
        """Whether a commit or an expiry that the history does not show can explain a wrong offset."""
        if not isinstance(read.place, OffsetPlace) or read.is_omitted:
            return False
        if read.polled_end is not None and any(value > read.polled_end for value in self._current_values(read)):
            return True  # it can be beyond the end of the log, so that the consumer has reset its position
        retention_us = int(self.header.properties.get("offsets.retention.minutes", _RETENTION_MINUTES)) * 60_000_000
        kept = (write for write in writes if write.answer and write.answer.index < read.began.index)
        committed_us = max((write.invocation.time_us for write in kept), default=read.ended.time_us)
        if (read.is_start or read.value == NO_OFFSET) and committed_us + retention_us <= read.ended.time_us:
            why = "may have expired"
        elif self._writes.may_lack_commit(read.place, read):
            why = "may come from a commit whose offsets were not recorded"
        else:
            return False
        if is_final and not (self._writes.commits_automatically and read.value == 0):
            self.gap(f"{read.place} is {read.value} at the end, and {why}")
        return True

    def _matcher(self, read: Read, writes: Sequence[Write]) -> Callable[[Any], bool]:
        """Return a function that says whether a written value explains the read."""
        if isinstance(read.place, TopicPlace) and read.value is not Special.ABSENT:
            if read.value is Special.PRESENT:
                return lambda value: value is not Special.ABSENT
            # No other creation gets the same id again.
            explaining = read.value if any(write.value == read.value for write in writes) else Special.PRESENT
            return lambda value: bool(value == explaining)
        if isinstance(read.place, SettingPlace) and isinstance(read.ended, ev.DescribeConfig) and not read.is_omitted:
            text, overrides = normalised(read.value), read.ended.overrides
            if overrides is not None:
                shown = text if read.place.name in overrides else Special.DEFAULT
                return lambda value: bool(value == shown)
            may_be_default = self._may_be_default(read, text, writes)
            return lambda value: value == text or (value is Special.DEFAULT and may_be_default)
        return lambda value: bool(value <= read.value if read.is_start else value == read.value)

    def _may_be_default(self, read: Read, text: str, writes: Sequence[Write]) -> bool:
        """For a read without the setting's source: whether its value can be the broker's default."""
        assert isinstance(read.place, SettingPlace)
        name = read.place.name
        if all(write.value != text for write in writes):
            return True
        defaults = {
            normalised(other.entries[name])
            for other in self._descriptions
            if name in other.entries
            if all(write.value is Special.DEFAULT for write in self._writes.of.get(SettingPlace(other.key, name), ()))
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

    def _of_coordinators(self, read: Read, group: str) -> list[Period]:
        timeline = self.state.timeline
        is_calm = all(read.ended.time_us < one.from_us or one.until_us < read.began.time_us for one in self._faults)
        exact = periods_of_handovers(self.header, timeline, group) if is_calm else None
        return list(periods_of_deposed_coordinators(self.header, timeline, group)) if exact is None else exact

    def _may_be_stale(self, read: Read, written: Event, is_final: bool) -> bool:
        """Whether an exception lets the read miss a write that was acknowledged before it began."""
        place, about = read.place, str(read.place)
        periods = [] if is_final or read.is_stable else self._faults
        if isinstance(place, OffsetPlace) and not isinstance(read.ended, ev.FinalOffsets):
            periods = [*periods, *self._of_coordinators(read, place.group)]
        found = [] if read.is_stable else [*excuses.not_yet_due(about, written, written.time_us + GRACE_US)]
        for period in periods:
            found += excuses.recent_fault(about, period.until_us) if period.from_us <= read.ended.time_us else ()
        return self.is_excused(_rule_of(read), found, read.ended, about, began=read.began)

    def _report(self, read: Read, invocation: Event, answer: Event, value: Any) -> None:
        place, done, change = read.place, f"it was set to {value}", "changed"
        if isinstance(place, TopicPlace) and value is Special.ABSENT:
            done, change = "it was deleted", "created"
        elif isinstance(place, TopicPlace):
            is_other = isinstance(value, str) and read.value is not Special.ABSENT
            done, change = f"it was created{f' with the id {value}' if is_other else ''}", "deleted"
        elif read.is_start:
            done = f"{place} was set to {value}"
        proof = "as a read showed" if isinstance(answer, _Reading) else "with an acknowledgement"
        message = (
            f"At {seconds(read.ended.time_us)} {_shown(read)}. But {done}, {proof} at "
            f"{seconds(answer.time_us)}, and no client is known to have {change} it since."
        )
        evidence = (invocation.index, answer.index, read.began.index)
        if not isinstance(place, OffsetPlace):
            self.report(ACKNOWLEDGED, message, read.ended, evidence, key=read.ended.key)
        elif read.is_start:  # after a loss, the committed offset may be beyond the end of the log
            losses = (loss_at(self.state, place.partition, offset - 1) for offset in self._current_values(read))
            cause = next((loss for loss in losses if loss is not NO_CAUSE), None)
            cause = cause or self._loss_behind(invocation, answer, place, read)
            self.report(READABLE, message, read.ended, evidence, key=place.group, cause=cause)
        else:
            cause = self._loss_behind(invocation, answer, place, read)
            reason = self.report(READABLE, message, read.ended, evidence, key=place.group, cause=cause)
            self._balance.lost(answer.index, reason)

    def _current_values(self, read: Read) -> Iterator[Any]:
        """Yield the written values that no write had replaced when the read began."""
        writes = self._writes.before(read)
        for value in dict.fromkeys(write.value for write in writes):
            newer = overwriting(writes, partial(eq, value), is_initial=False)
            if newer is None or newer.answer is None or newer.answer.index > read.began.index:
                yield value

    def _loss_behind(self, invocation: Event, answer: Event, place: OffsetPlace, read: Read) -> Cause:
        """Return the loss that the logs show of a commit, or of its transaction's records."""
        cause = loss_of_commit(self.header, self.state, place.group, invocation, place.partition)
        if cause is not NO_CAUSE or not (self.header.is_tapped and isinstance(answer, ev.Txn)):
            return cause
        subject = subject_of(self.state, Transaction(invocation, answer))
        return cause_for(self.header, self.state, subject._replace(shown_by=read.ended.index))


def _rule_of(read: Read) -> Rule:
    return READABLE if isinstance(read.place, OffsetPlace) else ACKNOWLEDGED


def _lacks_id(read: Read, writes: Sequence[Write]) -> bool:
    """Whether a listing has the ids of other topics, but not this one's."""
    if read.value is not Special.PRESENT or not isinstance(read.ended, ev.DescribeTopics):
        return False
    values = [write.value for write in writes], map(topic_value, read.ended.topics.values())
    return all(any(isinstance(value, str) for value in each) for each in values)


def _may_be_final(read: Read) -> bool:
    """Whether the final reads get that place in this way."""
    if isinstance(read.place, TopicPlace):
        return isinstance(read.ended, ev.DescribeTopics)
    return not read.is_omitted and not isinstance(read.ended, ev.FetchOffsets)


def _shown(read: Read) -> str:
    place, value = read.place, read.value
    if isinstance(place, OffsetPlace) and read.is_start:
        return f"a consumer began to read {place.partition} at offset {value}"
    if isinstance(place, TopicPlace) and isinstance(value, str):
        value = f"present with the id {value}"
    elif (
        isinstance(place, SettingPlace)
        and isinstance(read.ended, ev.DescribeConfig)
        and read.ended.overrides is not None
    ):
        value = f"overridden with {value}" if place.name in read.ended.overrides else f"the broker's default, {value}"
    return f"a read showed that {place} is {value}"
