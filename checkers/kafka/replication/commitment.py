"""Checks that clients learn nothing of a record before it is committed.

Each rule is checked immediately, even if no record is lost later.

*AnsweredOnceCommitted.* Example: broker 1 acknowledges "p1-7" at offset 9 of orders-0 while its high watermark is 9. If
it dies now, no other replica has the record. A retry must wait too. For an offset commit, the high watermark of any
replica counts. On whole Kafka, each member of an ISR must have appended the record at some time before the response.
That holds for the records of groups and transactions too.

*OnlyCommittedRead.* Example: a poll returns offset 9 of orders-0, but no replica's high watermark was ever above 9. The
next leader may write another record there.

*OnlyCommittedOffsetsFetched.* Example: a commit of offset 7 still waits for replication, but an offset fetch already
returns 7. The coordinator dies, and the next one returns 5.

*HighWatermarkWithinLog.* Example: a follower whose log ends at 9 copies the leader's high watermark of 12. If it is
elected, it treats the next three records as committed as soon as it writes them. Or a follower discards its log, starts
over at offset 4, and keeps the high watermark 0. As a leader it has no record at that offset.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.observations import polls_of
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.record_rules import FETCHED
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ACKS_ALL, KAFKA

ANSWERED = Rule(
    "AnsweredOnceCommitted",
    "An `acks=all` write or an offset commit is acknowledged only after the high watermark has passed it.",
    "manual",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
READ = Rule(
    "OnlyCommittedRead",
    "A consumer gets only records below a high watermark.",
    "manual",
    assumes=(),
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
WITHIN = Rule(
    "HighWatermarkWithinLog",
    "A replica's high watermark is never outside its log.",
    "TLA+",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)


class Commitment(BaseChecker):
    """Checks that no record or offset is acknowledged or served before it is committed.

    Takes constant time per event.
    """

    name = "commitment"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (ANSWERED, READ, FETCHED, WITHIN)
    partial_rules = (ANSWERED,)
    due = MappingProxyType({WITHIN: ev.LeaderStart, READ: ev.FinalRead})
    needs = frozenset({"log-opened", "leader-start", "high-watermark", "log-append", "log-truncate"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (broker, topic-partition, topic id) -> its log end offset; and -> its high watermark
        self._ends: dict[tuple[int | None, str, str], int] = {}
        self._high_watermarks: dict[tuple[int | None, str, str], int] = {}
        #: The same -> how it has started over, unless its log was truncated or opened since
        self._resets: dict[tuple[int | None, str, str], ev.LogReset] = {}
        #: topic-partition -> the highest high watermark that any replica has had; and -> the event that showed it
        self._highest: dict[str, int] = {}
        self._highest_in: dict[str, Event] = {}
        #: (group, topic-partition, offset) -> the first record of that commit: (its offset, its partition, event)
        self._commits: dict[tuple[str, str, int], tuple[int, str, int]] = {}

    @handles()
    def _appended(self, event: ev.LogAppend) -> None:
        self._ends[event.node, event.key, event.topic_id] = event.base_offset + len(event.records)

    @handles()
    def _started_over(self, event: ev.LogReset) -> None:
        self._ends[event.node, event.key, event.topic_id] = event.end_offset
        self._resets[event.node, event.key, event.topic_id] = event

    @handles()
    def _check_start(self, event: ev.LeaderStart | ev.FollowerStart) -> None:
        reset = self._resets.get((event.node, event.key, event.topic_id))
        if reset is not None and event.high_watermark < reset.log_start_offset:
            self.report(
                WITHIN,
                f"Broker {event.node} had the high watermark {event.high_watermark} for {event.key} at "
                f"{seconds(event.time_us)} ({event.f}), but its log began at offset {reset.log_start_offset}",
                event,
                against=reset,
            )

    @handles()
    def _position_changed(self, event: ev.LogOpened | ev.LogTruncate | ev.LeaderStart | ev.HighWatermark) -> None:
        key = event.key
        replica = (event.node, key, event.topic_id)
        if not isinstance(event, ev.HighWatermark):
            self._ends[replica] = event.end_offset
        if isinstance(event, ev.LogOpened | ev.LogTruncate):
            self._resets.pop(replica, None)
        if event.f == "log-truncate":
            return
        high_watermark = self._high_watermarks[replica] = event.high_watermark
        if high_watermark > self._highest.get(key, 0):
            self._highest[key], self._highest_in[key] = high_watermark, event
        end_offset = self._ends.get(replica)
        self.compared(WITHIN)
        if end_offset is not None and high_watermark > end_offset:
            self.report(
                WITHIN,
                f"Broker {event.node} had the high watermark {high_watermark} for {key} at "
                f"{seconds(event.time_us)} ({event.f}), but its log ended at offset {end_offset}",
                event,
                against=self._last_change(event, ev.LogAppend, ev.LogOpened, ev.LogTruncate, ev.LeaderStart),
            )

    @handles()
    def _check_acknowledgement(self, event: ev.ProduceAnswered) -> None:
        high_watermark = self._high_watermarks.get((event.node, event.key, event.topic_id))
        if event.error is not None or event.acks != ACKS_ALL or high_watermark is None:
            return
        if self.header.is_tapped:
            self._check_copies(event)
            return
        self.compared(ANSWERED)
        if event.end_offset > high_watermark:
            self.report(
                ANSWERED,
                f"Broker {event.node} acknowledged {event.records[0]} at offset {event.base_offset} of "
                f"{event.key} at {seconds(event.time_us)}, but its high watermark was only {high_watermark}",
                event,
                against=self._last_change(event, ev.LogOpened, ev.LeaderStart, ev.HighWatermark),
            )

    def _check_copies(self, event: ev.ProduceAnswered) -> None:
        partition, copies = self.state.ledger.of(event), self.state.copies
        written = self.state.ledger.written(event.key, event.records[-1])
        entries = [entry for found, entry in written if found is partition and entry.offset == event.end_offset - 1]
        known = [(nodes, entry) for entry in entries if (nodes := copies.lacking(partition, entry)) is not None]
        if not known:
            self.skip(ANSWERED, NOT_OBSERVED)
            return
        self.compared(ANSWERED)
        lacking, entry = min(known, key=lambda candidate: len(candidate[0]))
        if lacking:
            self.report(
                ANSWERED,
                f"Broker {event.node} acknowledged {entry.record} at offset {entry.offset} of {event.key} at "
                f"{seconds(event.time_us)}, but the members {lacking} of its ISR had never appended that record",
                event,
                against=copies.first_append(entry),
                details=Details(nodes=tuple(lacking)),
            )

    @handles(OK)
    def _check_offset_commit(self, event: ev.OffsetWrite) -> None:
        if self.header.is_tapped:
            return  # The coordinator's response is a `produce-answered`.
        position, key = event.record_offset, event.partition
        self.compared(ANSWERED)
        if isinstance(event, ev.CommitOffsets) and event.zxids is None and self.header.is_witnessed:
            # The position in the response is the coordinator's own word, so look for the records too.
            for partition, offset in (event.offsets or {}).items():
                record = self._commits.get((event.key, partition, offset))
                if record is not None and (key is None or record[0] > position):
                    position, key, _ = record
        if key is not None and position >= self._highest.get(key, 0):
            what = "An offset commit" if event.f == "commit-offsets" else f"A {event.f}"
            self.report(
                ANSWERED,
                f"{what} of group {event.key} was acknowledged at {seconds(event.time_us)}. Its "
                f"record is at offset {position} of {key}, {self._not_committed(key)}",
                event,
                key=key,
                against=self._highest_in.get(key),
            )

    @handles(OK)
    def _check_read(self, event: ev.Poll | ev.FinalRead | ev.Txn) -> None:
        for key, records in (item for poll in polls_of(event) for item in poll.items()):
            self.compared(READ)
            last = records[-1][0] if records else -1
            if last >= self._highest.get(key, 0):
                self.report(
                    READ,
                    f"A consumer read {records[-1][1]} at offset {last} of {key} at {seconds(event.time_us)}, "
                    f"{self._not_committed(key)}",
                    event,
                    key=key,
                    against=self._highest_in.get(key),
                )

    @handles()
    def _commit_accepted(self, event: ev.OffsetsAccepted) -> None:
        for partition, record_offset in (event.record_offsets or {}).items():
            committed = event.key, partition, event.offsets[partition]
            record = record_offset, event.partition, event.index
            self._commits[committed] = min(self._commits.get(committed, record), record)

    @handles(OK)
    def _check_offset_fetch(self, event: ev.OffsetFetch) -> None:
        for partition, offset in event.offsets_in(KAFKA).items():
            record_offset, key, accepted = self._commits.get((event.key, partition, offset), (-1, "", 0))
            self.compared(FETCHED)
            if record_offset >= self._highest.get(key, 0):
                self.report(
                    FETCHED,
                    f"An offset fetch returned offset {offset} of {partition} for group "
                    f"{event.key} at {seconds(event.time_us)}. That commit is at offset {record_offset} of {key}, "
                    f"{self._not_committed(key)}",
                    event,
                    (accepted,),
                    key=key,
                    against=self._highest_in.get(key),
                )

    def _last_change(self, event: Event, *kinds: type[Event]) -> Event | None:
        """Return the same replica's last event of these kinds."""
        return self.state.timeline.last(event.index, *kinds, node=event.node, key=event.key)

    def _not_committed(self, key: str) -> str:
        return f"but no replica's high watermark had been above {self._highest.get(key, 0)}"
