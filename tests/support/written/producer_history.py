"""Histories of one transactional producer of protocol version 1, with its coordinator and its partition's leader."""

from typing import Any

from fencepost.histories.event import FAULT
from written.partition_history import FAIL, INVOKE, KEY, OK, TOPIC_ID, PartitionHistory

EXPIRATION_US, TIMEOUT_US = 10_000, 15_000
HOME = "__transaction_state-0"
PRODUCER = {"producer_id": 7, "producer_epoch": 0}


class ProducerHistory(PartitionHistory):
    """Broker 1 leads orders-0 and coordinates the id `app`, whose producer 7 is initialised."""

    def __init__(self, **header: Any) -> None:
        super().__init__(transactions=True, timing={"producer_id_expiration_us": EXPIRATION_US}, **header)
        self._offsets = {KEY: 0, HOME: 0}
        self.observe("txn-coordinator-loaded", 1, HOME, {}, coordinator_epoch=1)
        request = {"producer": "p", "timeout_us": TIMEOUT_US}
        self.add(INVOKE, "init-transactions", process=0, key="app", value=request)
        self.writes_state("Empty", "init")
        self.add(OK, "init-transactions", process=0, key="app", value=request, **PRODUCER)

    def _append(self, key: str, **fields: Any) -> int:
        offset = self._offsets[key]
        self._offsets[key] += 1
        batch = {"topic_id": TOPIC_ID if key == KEY else "state", "base_offset": offset, "records": [f"r{offset}"]}
        self.observe("log-append", 1, key, {**batch, "role": "leader", **fields}, leader_epoch=0)
        return offset

    def writes_state(
        self, state: str, why: str, timeout_us: int = TIMEOUT_US, partitions: tuple[str, ...] = (), **epochs: int
    ) -> None:
        place = {"partition": HOME, "record_offset": self._append(HOME)}
        written = {"state": state, "why": why, "partitions": list(partitions), "timeout_us": timeout_us, **place}
        self.observe("txn-state-written", 1, "app", written, coordinator_epoch=1, **PRODUCER, **epochs)

    def commits_states(self) -> None:
        value = {"topic_id": "state", "high_watermark": self._offsets[HOME], "role": "leader"}
        self.observe("high-watermark", 1, HOME, value, leader_epoch=0)

    def batch(self) -> None:
        self._append(KEY, producer=[7, 0, 0], transactional=True)

    def marker(self, epoch: int = 0) -> None:
        self._append(KEY, producer=[7, epoch, -1], marker=["ABORT", 1])

    def idle(self) -> None:
        """Let 20 ms pass under a fault."""
        for _ in range(20):
            self.add(FAULT, "pause", node=3, value={"nodes": [3], "duration_us": 1_000})

    def forgets(self, node: int = 1) -> None:
        self.about("producers-expired", node, {"producer_ids": [7]})

    def follower_forgets(self) -> None:
        self.forgets(2)

    def forgets_verification(self, key: str = KEY, producer: int = 7, age_us: int = EXPIRATION_US) -> None:
        self.observe("verification-expired", 1, key, {"topic_id": TOPIC_ID, "producer": producer, "age_us": age_us})

    def begin(self) -> None:
        self.add(INVOKE, "txn", process=0, key="app", value={"producer": "p"})

    def fails(self, error: str, version: int = 1, **fields: Any) -> None:
        """End the transaction with a send to orders-0 that was not acknowledged."""
        value = {"producer": "p", "sends": [[KEY, "x", None]], **fields}
        self.add(FAIL, "txn", process=0, key="app", value=value, error=error, transaction_version=version, **PRODUCER)
