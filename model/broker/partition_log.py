"""Appends to a partition's log as leader or follower, truncation, and produces that wait for their commit."""

from typing import Any

from fencepost.model.broker.partition_core import FOLLOWER, LEADER, DelayedProduce, record_id
from fencepost.model.broker.partition_isr import PartitionIsr
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import ProduceRequest, Record


class PartitionLog(PartitionIsr):
    def observe_producer(self, request: ProduceRequest, sender: int) -> None:
        """Record it if a batch is accepted although this log has a newer epoch of its producer."""
        latest = self.producers.epoch(request.producer_id)
        if request.producer_epoch < latest:
            value = {"topic_id": self.topic_id, "request": "Produce", "from": sender, "local_producer_epoch": latest}
            self._observe("request-accepted", value, producer_epoch=request.producer_epoch)

    def append_as_leader(
        self, values: tuple[object, ...], keys: tuple[object, ...] | None, producer_id: int = -1,
        producer_epoch: int = -1, base_sequence: int = -1,
    ) -> tuple[Record, ...]:
        """Append records in the leader's epoch. With a single replica, the high watermark advances at once."""
        base_offset = self.log.end_offset
        records = tuple(
            Record(
                base_offset + index, self.leader_epoch, None if keys is None else keys[index], value, producer_id,
                producer_epoch, base_sequence + index if producer_id >= 0 else -1, self._node.wall_us)
            for index, value in enumerate(values))
        for record in records:
            self.log.append(record)
            self.producers.learn(record)
        self._flush_if_due()
        self._observe_append(records, LEADER)
        self._node.at_point("broker.appended")
        self.maybe_advance_high_watermark()
        self._manager.follower_fetches.complete(self)
        return records

    def append_as_follower(self, records: tuple[Record, ...]) -> None:
        """Append fetched records, which must start at the log end offset."""
        assert not records or records[0].offset == self.log.end_offset, f"{self.name}: gap before the fetched records"
        begin = 0
        for index, record in enumerate(records):
            self.log.append(record)
            if record.leader_epoch != records[begin].leader_epoch:
                self._observe_append(records[begin:index], FOLLOWER)
                begin = index
        if records:
            self._flush_if_due()
            self._observe_append(records[begin:], FOLLOWER)
            self._node.at_point("broker.follower-appended")

    def _flush_if_due(self) -> None:
        """Sync the log before any response if flush.messages is reached (UnifiedLog.append)."""
        if self.log.unflushed >= self.flush_messages():
            self.log.flush()

    def truncate_to(self, end_offset: int) -> None:
        """Truncate the log, and lower the high watermark if necessary."""
        old_end_offset = self.log.end_offset
        self.log.truncate_to(end_offset)
        if end_offset >= old_end_offset:
            return
        value = {
            "topic_id": self.topic_id, "end_offset": self.log.end_offset, "old_end_offset": old_end_offset,
            "high_watermark": self.high_watermark,
        }
        self._observe("log-truncate", value, leader_epoch=self.leader_epoch)
        self.observe_derived_state()
        self._node.at_point("broker.truncated")
        if self.high_watermark > end_offset:
            self.set_follower_high_watermark(end_offset)

    def wait_for_commit(
        self, records: tuple[Record, ...], required_offset: int, timeout_us: int, answer: Any, *context: Any
    ) -> None:
        """Call `answer(error or None, *context)` when the high watermark reaches `required_offset`, or on failure."""
        self.waiting.append(DelayedProduce(
            required_offset, self.leader_epoch, answer, context, self._node.now_us + timeout_us, records))
        self._node.schedule(timeout_us, self._expire_waiting)
        self.complete_waiting()

    def complete_waiting(self) -> None:
        """Answer every produce that the high watermark has passed."""
        if not self.waiting:
            return
        done = [entry for entry in self.waiting if self.high_watermark >= entry.required_offset]
        if not done:
            return
        self.waiting = [entry for entry in self.waiting if self.high_watermark < entry.required_offset]
        enough = self.has_enough_replicas()
        for entry in done:
            if enough and entry.records:
                value = {
                    "topic_id": self.topic_id, "base_offset": entry.records[0].offset, "acks": -1,
                    "end_offset": entry.required_offset, "records": [record_id(record) for record in entry.records],
                }
                self._observe("produce-answered", value, leader_epoch=self.leader_epoch)
            entry.answer(None if enough else errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND, *entry.context)

    def fail_waiting(self, error: str) -> None:
        """Answer every waiting produce with an error."""
        waiting, self.waiting = self.waiting, []
        for entry in waiting:
            entry.answer(error, *entry.context)

    def _expire_waiting(self) -> None:
        now_us = self._node.now_us
        expired = [entry for entry in self.waiting if entry.deadline_us <= now_us]
        if expired:
            self.waiting = [entry for entry in self.waiting if entry.deadline_us > now_us]
            for entry in expired:
                entry.answer(errors.REQUEST_TIMED_OUT, *entry.context)

    def _observe_append(self, records: tuple[Record, ...], role: str) -> None:
        first = records[0]
        value = {
            "topic_id": self.topic_id, "base_offset": first.offset,
            "records": [record_id(record) for record in records], "role": role,
        }
        if role == LEADER and first.producer_id >= 0:
            value["producer"] = [first.producer_id, first.producer_epoch, first.sequence]
        self._observe("log-append", value, leader_epoch=first.leader_epoch)
