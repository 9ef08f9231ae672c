"""Checks that whole Kafka serves each partition to a share consumer that keeps polling.

*ShareMemberIsServed.* Example: three partitions have a backlog, and the fetches get only records of two
(KAFKA-21344). The limit is a session and the time for a request. A link that is cut explains a wait only while the
broker behind it is the leader or the coordinator. The history has no assignments, so only a group's sole member is
checked. Its group must start at `earliest`, and the partition must have no transaction.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import KRAFT, Assumption, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.share_groups.rules import loss_of_whole_state
from fencepost.checkers.kafka.specification.denials import denials
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import Span, merged, outside, within
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.group_partitions import OFFSETS_TOPIC, PERSISTER_US, SHARE_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.text.durations import seconds

SERVED = Rule(
    "ShareMemberIsServed",
    "A share consumer that keeps polling gets records of each partition in which some wait, if it reaches the leader.",
    "KIP-932",
    modes=(KRAFT,),
    assumes=(Assumption.TIME,),
    layer=Layer.CLIENTS,
    demands_service=True,
)
#: A member may need a few polls for what it has fetched ahead, and one for each other partition.
_LEAST_POLLS = 20
_START = "share.auto.offset.reset"
#: A group's other settings change its times.
_HARMLESS_SETTINGS = (_START, "share.isolation.level", "share.delivery.count.limit")

type _Polls = Sequence[ClientCall[ev.SharePoll]]


class ShareService(BaseChecker):
    """Compares the polls of each share consumer with the brokers' responses, at the end of the history."""

    name = "share-service"
    claim = ClaimKind.RECOVERY
    rules = tapped_rules = (SERVED,)
    targets = ()
    needs = frozenset({ev.ShareFetched.F})
    consumes = frozenset[str]()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_share_groups

    def finish(self) -> Result:
        calls = self.state.calls
        members = defaultdict[tuple[str, str], list[ClientCall[ev.SharePoll]]](list)
        for poll in calls.of(ev.SharePoll):
            members[poll.asked.key, poll.asked.consumer].append(poll)
        written = dict.fromkeys(write.asked.key for write in calls.of(ev.Produce) if write.is_ok)
        for (group, consumer), polls in members.items():
            if len(polls) < _LEAST_POLLS or not self._starts_at_earliest(group):
                continue
            rivals = (other for (name, rival), other in members.items() if name == group and rival != consumer)
            of_member = [*map(self._membership, rivals), *self._pauses(polls)]
            for key in written:
                if all(topic_of(key) in poll.asked.topics for poll in polls) and self._is_plain(key):
                    self._check(key, polls, of_member)
        return super().finish()

    def _starts_at_earliest(self, group: str) -> bool:
        changes = self.state.timeline.all(ev.AlterGroupConfig, key=group)
        if any(change.name not in _HARMLESS_SETTINGS for change in changes):
            return False
        first = self.state.timeline.all(ev.SharePoll, key=group)[0]
        starts = [change for change in changes if change.name == _START]
        is_set = any(start.type == OK and start < first for start in starts)
        return is_set and all(start.value_ == "earliest" for start in starts)

    def _is_plain(self, key: str) -> bool:
        """Whether each acknowledged record of a partition stays at its offset, and no transaction holds it back."""
        log = self.state.ledger.named.get(key)
        if log is None or any(log.losses()) or len(self.state.metadata.ids_of(topic_of(key))) > 1:
            return False
        has_transaction = any(append.is_of_transaction for append in self.state.timeline.all(ev.LogAppend, key=key))
        return not has_transaction and not self.state.timeline.all(ev.DeleteTopic, key=topic_of(key))

    @property
    def _session_us(self) -> int:
        return self.state.limits.setting_us("group.share.session.timeout.ms", 45_000)

    def _membership(self, polls: _Polls) -> Span:
        """Return how long a consumer may have partitions or locks."""
        first, limits = polls[0].asked, self.state.limits
        closes = self.state.timeline.all(ev.ShareClose, key=first.key)
        close = next((close for close in closes if close.consumer == first.consumer and close.type == OK), None)
        left_us = close.time_us if close else polls[-1].answer.time_us + limits.join_us
        lock_us = limits.setting_us("group.share.record.lock.duration.ms", 30_000)
        return Span(first.time_us, left_us + max(self._session_us, lock_us))

    def _pauses(self, polls: _Polls) -> Iterator[Span]:
        gaps = (Span(poll.answer.time_us, following.asked.time_us) for poll, following in pairwise(polls))
        return (gap for gap in gaps if gap.length_us > self.state.limits.response_us)

    def _asks_for_records(self, poll: ClientCall[ev.SharePoll]) -> bool:
        """Whether a poll fetches. After a renewal, it only returns the renewed records again."""
        earlier = self.state.timeline.earlier(poll.asked.index, ev.ShareAcknowledge, key=poll.asked.key)
        last = next((answers for answers in earlier if answers.consumer == poll.asked.consumer), None)
        return last is None or all(how != ev.RENEW for offsets in last.offsets.values() for _, how in offsets)

    def _check(self, key: str, polls: _Polls, of_member: Sequence[Span]) -> None:
        state, group, client = self.state, polls[0].asked.key, polls[0].client
        home, cuts = state.metadata.home(OFFSETS_TOPIC, group), state.disturbances.cuts_of_client(client)
        explained = [*of_member, *state.disturbances.of_servers([key, home, SHARE_TOPIC])]
        explained += (span.extended(PERSISTER_US) for span in state.disturbances.of_server_faults())
        explained += denials(self.header, state, f"topic:{topic_of(key)}", f"group:{group}")
        explained += state.disturbances.of_client(client) if cuts is None else ()
        for cut, nodes in cuts or ():
            explained += within(merged([*self._led_by(nodes, key), *self._led_by(nodes, home)]), [cut])
        # The consumer may ask a broker behind a cut for metadata.
        limit_us = self._session_us + state.limits.response_us + (state.limits.silence_us if cuts else 0)
        asking = [poll for poll in polls if poll.is_ok and self._asks_for_records(poll)]
        for wait in self._waits(group, key, Span(polls[0].asked.time_us, polls[-1].answer.time_us)):
            for calm in outside(wait, merged(explained)):
                self.compared(SERVED)
                unserved = [poll.answer for poll in asking if calm.has(poll.asked.time_us)]
                late = (
                    poll
                    for poll in unserved[_LEAST_POLLS - 1 :]
                    if calm.from_us + limit_us < poll.time_us <= calm.until_us
                )
                if (poll := next(late, None)) is not None:
                    message = (
                        f"From {seconds(calm.from_us)} to {seconds(poll.time_us)}, consumer {poll.consumer} of share "
                        f"group {group} polled {unserved.index(poll) + 1} times, and got none of the waiting records "
                        f"of {key}. It was the only member, and could reach the leader and its coordinator"
                    )
                    cause = loss_of_whole_state(state, group, [topic_of(key)], poll, index_of(key))
                    self.report(SERVED, message, poll, (unserved[0].index,), key=key, cause=cause)
                    break

    def _led_by(self, nodes: set[int], key: str) -> Iterator[Span]:
        starts = self.state.timeline.all(ev.LeaderStart, key=key)
        ends_us = [*(start.time_us for start in starts[1:]), NEVER]
        yield from (
            Span(start.time_us, end_us) for start, end_us in zip(starts, ends_us, strict=False) if start.node in nodes
        )

    def _waits(self, group: str, key: str, polling: Span) -> Iterator[Span]:
        """Yield the times between two responses with records, in which a record has waited for its first delivery."""
        timeline = self.state.timeline
        writes = [write for write in timeline.all(ev.Produce, key=key) if write.type == OK and write.acks == -1]
        fetches = [fetch for fetch in timeline.all(ev.ShareFetched, key=key) if fetch.group == group]
        skipped = [start.log_start_offset for start in timeline.all(ev.LogStart, key=key)]
        skipped += (reset.offset or 0 for reset in timeline.all(ev.AlterShareOffsets, key=group))
        next_offset, since_us = max(skipped, default=0), polling.from_us
        for fetch in (*fetches, None):
            until_us = polling.until_us if fetch is None else min(fetch.time_us, polling.until_us)
            waiting = (write for write in writes if (write.offset_at(len(write.records) - 1) or 0) >= next_offset)
            if (write := next(waiting, None)) is not None and max(since_us, write.time_us) < until_us:
                yield Span(max(since_us, write.time_us), until_us)
            if fetch is not None:
                next_offset = max(next_offset, *(last + 1 for _, last, _ in fetch.ranges))
                since_us = max(since_us, fetch.time_us)
