"""Writes the history of clients that use transactions, one operation after the other."""

from typing import Any

from fencepost.histories.recorder import Recorder

REAL = {"mode": "kraft", "target": "kafka", "transactions": True, "brokers": [1, 2, 3]}
COMMITTED = {"isolation_level": "read_committed"}


class TransactionHistory:
    """Each event is 10 ms after the one before. A send is (partition, record, offset)."""

    def __init__(self) -> None:
        self.recorder = Recorder()
        self.events = self.recorder.events
        self.now_us = 0

    def tick(self) -> int:
        self.now_us += 10_000
        return self.now_us

    def call(
        self,
        f: str,
        key: str | None,
        value: dict[str, Any],
        result: dict[str, Any] | None = None,
        type_: str = "ok",
        error: str | None = None,
        **epochs: int,
    ) -> None:
        self.recorder.client(self.tick(), "invoke", f, 9, key, value)
        self.recorder.client(self.tick(), type_, f, 9, key, {**value, **(result or {})}, error, epochs or None)

    def init(self, producer: str = "a", key: str = "app", type_: str = "ok", **epochs: int) -> None:
        self.call(
            "init-transactions",
            key,
            {"producer": producer, "timeout_us": 1_000_000},
            None,
            type_,
            None if type_ == "ok" else "TIMED_OUT",
            **epochs,
        )

    def begin(self, producer: str = "a", key: str = "app", process: int = 0, **more: Any) -> dict[str, Any]:
        value = {"producer": producer, **COMMITTED, **more}
        self.recorder.client(self.tick(), "invoke", "txn", process, key, value)
        return {"process": process, "key": key, "value": value}

    def end(
        self,
        begun: dict[str, Any],
        type_: str,
        *sends: tuple[str, str, int | None],
        error: str = "ABORTED",
        epochs: dict[str, int] | None = None,
        **more: Any,
    ) -> None:
        did = {
            "sends": [list(send) for send in sends],
            "end": "abort" if type_ == "fail" else "commit",
            "end_us": self.tick(),
            **more,
        }
        self.recorder.client(
            self.tick(),
            type_,
            "txn",
            begun["process"],
            begun["key"],
            {**begun["value"], **did},
            None if type_ == "ok" else error,
            epochs or {"transaction_version": 2},
        )

    def txn(self, type_: str, *sends: tuple[str, str, int | None], producer: str = "a", **more: Any) -> None:
        self.end(self.begin(producer), type_, *sends, **more)

    def poll(self, partition: str, records: dict[int, str], is_committed: bool = True) -> None:
        self.call("poll", None, COMMITTED if is_committed else {}, {"records": {partition: [*records.items()]}})

    def final_read(
        self, partition: str, records: dict[int, str], stable: int = 20, end: int = 20, start: int = 0
    ) -> None:
        self.call(
            "final-read",
            partition,
            COMMITTED,
            {"records": [*records.items()], "log_start_offset": start, "stable_offset": stable, "end_offset": end},
        )

    def heal(self, quiet_us: int = 100_000, **more: Any) -> None:
        self.recorder.fault(self.tick(), "heal", None, {"quiet_us": quiet_us, **more})
