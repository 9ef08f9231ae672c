"""Runs the steps of `steps.transactional_log` on a simulated cluster."""

from typing import Any

from model_parts.live_cluster import MS, SECOND, LiveCluster
from steps.transactional_log import BASE_TIME_MS, Batch, End, Fetched, Identity, Mark, Offset, Read, Send

from fencepost.model.protocol import data, transaction
from fencepost.model.protocol.group import FindCoordinatorRequest
from fencepost.model.protocol.records import Payload, RecordBatch


class ModelSide:
    """A `Side` in the model."""

    def __init__(self, bugs: tuple[str, ...] = ()) -> None:
        self._live = LiveCluster(bugs, transaction_state_log_num_partitions="1", log_cleaner_backoff_ms="50")
        while (found := self._live.ask(1, FindCoordinatorRequest("any", for_transactions=True))).error:
            self._live.run(50 * MS)
        self._coordinator: int = found.coordinator_id
        while self.init("any")[0] is not None:
            self._live.run(50 * MS)

    def _ask_leader(self, topic: str, request: Any) -> Any:
        return self._live.ask(self._live.leader(f"{topic}-0"), request)

    def create_topic(self, topic: str, configs: dict[str, str]) -> None:
        self._live.create_topic(topic, configs=configs)

    def init(self, transactional_id: str) -> tuple[str | None, int, int]:
        request = data.InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_us=90 * SECOND)
        response = self._live.ask(self._coordinator, request)
        return response.error, response.producer_id, response.producer_epoch

    def add(self, who: Identity, topic: str) -> Any:
        request = transaction.AddPartitionsToTxnRequest(str(who.transactional_id), *who[1:], ((topic, 0),))
        return self._live.ask(self._coordinator, request).error

    def end(self, who: Identity, step: End) -> tuple[str | None, int]:
        request = transaction.EndTxnRequest(str(who.transactional_id), *who[1:], step.commit, step.version)
        response = self._live.ask(self._coordinator, request)
        return response.error, response.producer_epoch

    def is_ending(self, transactional_id: str, expected: bool) -> bool:
        self._live.run(100 * MS)
        written = [event for event in self._live.events("txn-state-written") if event.key == transactional_id]
        return bool(written[-1].value["state"].startswith("Prepare"))

    def send(self, who: Identity, topic: str, sequence: int, step: Send) -> tuple[str | None, int]:
        keys, values = zip(*step.records, strict=True)
        time_us = self._live.cluster.now_us if step.time_ms is None else (BASE_TIME_MS + step.time_ms) * MS
        response = self._ask_leader(
            topic,
            data.ProduceRequest(
                topic,
                0,
                values,
                step.acks,
                SECOND,
                "User:admin",
                *who[1:],
                sequence,
                keys,
                who.transactional_id,
                step.version,
                Payload("batch", bytes(100), len(values), time_us),
            ),
        )
        return response.error, response.base_offset

    def mark(self, who: Identity, topic: str, step: Mark) -> Any:
        marker = transaction.TxnMarker(*who[1:], step.commit, step.coordinator_epoch, ((topic, 0),), step.version)
        return self._ask_leader(topic, transaction.WriteTxnMarkersRequest((marker,))).results[0][topic, 0]

    def read(self, topic: str, step: Read) -> Fetched:
        self._live.run(100 * MS)  # for the cleaner
        response = self._ask_leader(
            topic,
            data.FetchRequest(
                topic, 0, None, -1, -1, -1, step.offset, -1, 0, 0, step.max_bytes, read_committed=step.read_committed
            ),
        )
        if response.error is not None:
            return Fetched(response.error)
        batches = tuple(map(_batch, response.batches))
        return Fetched(None, response.high_watermark, response.last_stable_offset, response.aborted, batches)

    def offset(self, topic: str, step: Offset) -> tuple[str | None, int]:
        timestamp = step.time_ms if step.time_ms < 0 else (BASE_TIME_MS + step.time_ms) * MS
        request = data.ListOffsetsRequest(topic, 0, timestamp, read_committed=step.read_committed)
        response = self._ask_leader(topic, request)
        return response.error, response.offset


def _batch(batch: RecordBatch) -> Batch:
    records: Any = tuple(
        (record.offset, record.key, batch.marker.outcome if batch.marker else record.value) for record in batch.records
    )
    return Batch(
        batch.base_offset, batch.end_offset, batch.producer_id, batch.producer_epoch, batch.is_transactional, records
    )
