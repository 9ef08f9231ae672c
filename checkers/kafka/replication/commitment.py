"""Rules about what is done with records before they are committed: nobody is told of them.

*AnsweredOnceCommitted.* A produce with acks=all is answered ok when the leader's high watermark has passed its last
record, and a commit of offsets when some replica's has passed its own. Example: broker 1 answers "p1-7" at offset 9 of
orders-0 with ok while its high watermark is 9; it dies, and nobody else has the record.

*OnlyCommittedRead.* A consumer is shown records below a high watermark only. Example: a poll returns offset 9 of
orders-0, and no replica's high watermark was ever above 9; the next leader writes another record there.

*OnlyCommittedOffsetsFetched.* A fetch of offsets with requireStable is answered with committed ones only (KIP-447).
Example: a group's commit of offset 7 of orders-0 waits for its replicas, and a fetch is answered 7 already; the
coordinator dies, and its successor answers 5.

*HighWatermarkWithinLog.* A replica's high watermark lies within its log. Example: a follower whose log ends at 9 takes
its leader's high watermark of 12 for its own; elected, it calls the next three records committed as it writes them.

Each is judged at the moment at which it happens, whether or not a record is lost later.
"""

from typing import Any

from fencepost.checkers.core.observations import ACKS_ALL
from fencepost.checkers.core.rule import (
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.offsets.committed_offsets import KAFKA
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

ANSWERED = Rule(
    "AnsweredOnceCommitted",
    "An `acks=all` write or an offset commit is acknowledged only after the high watermark has passed it.",
    "manual", assumes=())
READ = Rule(
    "OnlyCommittedRead", "A consumer gets only records below a high watermark.",
    "manual", assumes=())
FETCHED = Rule(
    "OnlyCommittedOffsetsFetched",
    "A fetch of offsets with `requireStable` returns only commits below a high watermark.",
    "KIP-447", assumes=())
WITHIN = Rule(
    "HighWatermarkWithinLog", "A replica's high watermark is never beyond the end of its log.",
    "TLA+", assumes=())


_FETCHES = ("fetch-offsets", "final-offsets")


class Commitment(BaseChecker):
    """Checks the rules above in constant time per event."""

    name = "commitment"
    rules = (ANSWERED, READ, FETCHED, WITHIN)
    needs = frozenset({"log-opened", "leader-start", "high-watermark", "log-append", "log-truncate"})
    consumes = frozenset({
        *needs, "produce-answered", "poll", "final-read", "commit-offsets", "offset-commit-accepted", *_FETCHES})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: (broker, topic-partition, topic id) -> where its log ends, and its high watermark
        self._ends: dict[tuple[int | None, str, str], int] = {}
        self._high_watermarks: dict[tuple[int | None, str, str], int] = {}
        #: topic-partition -> the highest high watermark that any replica of that name has had
        self._highest: dict[str, int] = {}
        #: (group, topic-partition, offset) -> the first record that commits it: (its offset, its partition, event)
        self._commits: dict[tuple[str, str, int], tuple[int, str, int]] = {}
        #: process -> whether its fetch of offsets asks for stable ones
        self._stable: dict[int, bool] = {}

    def feed(self, event: Event) -> None:
        if event.process is not None:
            if event.f in _FETCHES:
                self._offsets_fetched(event, event.process)
            elif event.type == OK:
                self._completed(event)
            return
        if event.f == "offset-commit-accepted":
            self._commit_accepted(event)
            return
        value, key = event.value, event.key or ""
        replica = (event.node, key, value["topic_id"])
        if event.f == "produce-answered":
            self._answered(event, self._high_watermarks.get(replica))
        elif event.f == "log-append":
            self._ends[replica] = value["base_offset"] + len(value["records"])
        else:
            if "end_offset" in value:
                self._ends[replica] = value["end_offset"]
            if event.f != "log-truncate":
                self._high_watermarks[replica] = value["high_watermark"]
                self._highest[key] = max(self._highest.get(key, 0), value["high_watermark"])
                self._check_within(event, self._ends.get(replica))

    def _check_within(self, event: Event, end_offset: int | None) -> None:
        high_watermark = event.value["high_watermark"]
        if end_offset is not None and high_watermark > end_offset:
            self.report(
                WITHIN, f"broker {event.node} had {high_watermark} for its high watermark of {event.key} at "
                f"{seconds(event.time_us)} ({event.f}), and its log ended at {end_offset}", event)

    def _answered(self, event: Event, high_watermark: int | None) -> None:
        value = event.value
        if event.error is not None or value.get("acks", ACKS_ALL) != ACKS_ALL or high_watermark is None:
            return
        if value["end_offset"] > high_watermark:
            self.report(
                ANSWERED, f"broker {event.node} answered the produce of {value['records'][0]} at offset "
                f"{value['base_offset']} of {event.key} with ok at {seconds(event.time_us)}, while its high watermark "
                f"was {high_watermark}", event)

    def _completed(self, event: Event) -> None:
        value = event.value or {}
        if event.f == "commit-offsets":
            key, offset = value.get("partition"), value.get("record_offset", -1)
            if key is not None and offset >= self._highest.get(key, 0):
                self.report(
                    ANSWERED, f"a commit of offsets of group {event.key} was answered ok at {seconds(event.time_us)}, "
                    f"with its record at offset {offset} of {key}, where no high watermark was above "
                    f"{self._highest.get(key, 0)} yet", event, (), None, key)
            return
        shown = {event.key or "": value["records"]} if event.f == "final-read" else value["records"]
        for key, records in shown.items():
            last = records[-1][0] if records else -1
            if last >= self._highest.get(key, 0):
                self.report(
                    READ, f"a consumer was shown {records[-1][1]} at offset {last} of {key} at "
                    f"{seconds(event.time_us)}, where no high watermark was above {self._highest.get(key, 0)} yet",
                    event, (), None, key)

    def _commit_accepted(self, event: Event) -> None:
        value = event.value
        for partition, record_offset in (value.get("record_offsets") or {}).items():
            what = event.key or "", partition, value["offsets"][partition]
            record = record_offset, value["partition"], event.index
            self._commits[what] = min(self._commits.get(what, record), record)

    def _offsets_fetched(self, event: Event, process: int) -> None:
        value = event.value or {}
        if event.type == INVOKE:
            self._stable[process] = value.get("require_stable", True)
            return
        if not self._stable.pop(process, False) or event.type != OK:
            return
        for partition, offset in (value.get("stores") or {}).get(KAFKA, value["offsets"]).items():
            record_offset, key, accepted = self._commits.get((event.key or "", partition, offset), (-1, "", 0))
            if record_offset >= self._highest.get(key, 0):
                self.report(
                    FETCHED, f"a fetch with requireStable was answered offset {offset} of {partition} for group "
                    f"{event.key} at {seconds(event.time_us)}. Its commit is at offset {record_offset} of {key}, where "
                    f"no high watermark was above {self._highest.get(key, 0)} yet", event, (accepted,), None, key)
