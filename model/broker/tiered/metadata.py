"""A broker's producer and consumer of `__remote_log_metadata` (TopicBasedRemoteLogMetadataManager).

They are clients of that topic's leaders, so each broker's view lags. A write is complete when its broker has read it
back. Unlike in Kafka, a write is retried without a time limit, and a consumer that notices a truncation forgets all and
reads from the start (TIERED-METADATA-TIMEOUT, TIERED-METADATA-TRUNCATED).
"""

from collections.abc import Callable
from typing import NamedTuple

from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage, PartitionRegistration
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    LATEST,
    FetchRequest,
    FetchResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ProduceRequest,
    ProduceResponse,
)
from fencepost.model.protocol.tiered_storage import SegmentUpdate

_MAX_FETCH_BYTES = 1 << 20


class _Write(NamedTuple):
    record: SegmentUpdate | str
    then: Callable[[], None]


class MetadataPartition:
    """One partition of that topic, as far as this broker has read it.

    segments: the name of a log -> the latest state of each of its segments, by id.
    """

    def __init__(self, node: Node, config: KafkaConfig, image: MetadataImage, index: int) -> None:
        self._node = node
        self._config = config
        self._image = image
        self._index = index
        self._wait_us = config.request_timeout_us // 6
        self._writes: list[_Write] = []
        self._answered_us: int | None = None
        self._read_from_start()

    def _read_from_start(self) -> None:
        self.segments: dict[str, dict[str, SegmentUpdate]] = {}
        self._position = 0
        self._last_epoch = -1
        self._first_end_offset: int | None = None
        self._poll()

    @property
    def is_ready(self) -> bool:
        """Whether it has reached the end that the partition had when the reading began."""
        return self._first_end_offset is not None and self._position >= self._first_end_offset

    @property
    def is_following(self) -> bool:
        """Whether it is ready, and its last fetch was answered in time."""
        is_answered = self._answered_us is not None and self._node.now_us - self._answered_us < 2 * self._wait_us
        return self.is_ready and is_answered

    def _led_partition(self) -> PartitionRegistration | None:
        state = self._image.partitions.get((self._image.topics.get(REMOTE_METADATA_TOPIC, ""), self._index))
        return state if state is not None and state.leader >= 0 else None

    # --- reading ------------------------------------------------------------------------------------------------------

    def _poll(self) -> None:
        state = self._led_partition()
        if state is None:
            self._poll_later()
            return
        place = REMOTE_METADATA_TOPIC, self._index
        channel = f"remote metadata {self._index}"
        principal = self._config.administrator
        timeout_us = self._config.request_timeout_us
        if self._first_end_offset is None:
            request = ListOffsetsRequest(*place, LATEST, state.leader_epoch, principal)
            self._node.request(state.leader, channel, request, timeout_us, self._on_end_offset)
            return
        position = state.leader_epoch, self._position, self._last_epoch
        fetch = FetchRequest(*place, None, -1, -1, *position, 0, self._wait_us, _MAX_FETCH_BYTES, principal)
        self._node.request(state.leader, channel, fetch, timeout_us, self._on_fetched)

    def _poll_later(self) -> None:
        self._answered_us = None
        self._node.schedule(self._config.replica_fetch_backoff_us, self._poll)

    def _on_end_offset(self, response: ListOffsetsResponse | None) -> None:
        if response is None or response.error is not None:
            self._poll_later()
        else:
            self._first_end_offset = response.offset
            self._poll()

    def _on_fetched(self, response: FetchResponse | None) -> None:
        if response is None or response.error not in (None, errors.OFFSET_OUT_OF_RANGE):
            self._poll_later()
        elif self._position < response.log_start_offset:
            self._position = response.log_start_offset
            self._last_epoch = -1
            self._poll()
        elif response.diverging is not None:
            self._read_from_start()
        else:
            self._answered_us = self._node.now_us
            for batch in response.batches:
                self._position = batch.end_offset
                self._last_epoch = batch.leader_epoch
                for record in batch.records:
                    self._apply(record.value)
            if not response.batches and not self.is_ready:
                self._first_end_offset = None  # the log may have lost that end
            self._poll()

    def _apply(self, record: object) -> None:
        if isinstance(record, SegmentUpdate):
            known = self.segments.setdefault(record.segment.log, {})
            segment_id = record.segment.segment_id
            # A retry or a deposed leader can write an earlier state again.
            if segment_id not in known or known[segment_id].state < record.state:
                known[segment_id] = record
        for write in [write for write in self._writes if write.record == record]:
            self._writes.remove(write)
            self._node.schedule(0, write.then)

    # --- writing ------------------------------------------------------------------------------------------------------

    def write(self, record: SegmentUpdate | str, then: Callable[[], None]) -> None:
        """Append a record, and call `then` once this broker has read it back.

        A unique string in place of an update is a barrier: when it is read back, all earlier updates have been read.
        """
        write = _Write(record, then)
        self._writes.append(write)
        self._send(write)

    def _send(self, write: _Write) -> None:
        if write not in self._writes:
            return
        state = self._led_partition()
        if state is None:
            self._on_produced(None, write)
            return
        timeout_us = self._config.request_timeout_us
        principal = self._config.administrator
        request = ProduceRequest(REMOTE_METADATA_TOPIC, self._index, (write.record,), -1, timeout_us // 2, principal)
        self._node.request(state.leader, "remote metadata", request, timeout_us, self._on_produced, write)

    def _on_produced(self, response: ProduceResponse | None, write: _Write) -> None:
        """Schedule a resend of the write, in case it is not read back.

        Even an acknowledged record is sent again if it is never read, because its log may have lost it.
        """
        is_acknowledged = response is not None and response.error is None
        delay_us = self._config.request_timeout_us if is_acknowledged else self._config.replica_fetch_backoff_us
        self._node.schedule(delay_us, self._send, write)
