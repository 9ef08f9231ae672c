"""Builds small histories of a real Kafka cluster."""

from typing import Any

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.recorder import Recorder

KEY = "orders-0"
SECOND_US = 1_000_000


class ClientHistory:
    """A history without internal observations. Each event is one second after the one before."""

    def __init__(self, **header: Any) -> None:
        self.recorder = Recorder()
        self.header = {
            "mode": "kraft",
            "target": "kafka",
            "brokers": [1, 2, 3],
            "observations": ["leader-seen", "raft-state"],
            **header,
        }

    @property
    def now_us(self) -> int:
        return len(self.recorder.events) * SECOND_US

    def write(self, type_: str, f: str, key: str | None, value: Any, process: int = 0, error: str | None = None) -> int:
        self.recorder.client(self.now_us, type_, f, process, key, value, error)
        return self.recorder.events[-1].index

    def ask(
        self,
        f: str,
        key: str | None,
        value: Any,
        answer: Any,
        process: int = 0,
        type_: str = OK,
        error: str | None = None,
    ) -> None:
        self.write(INVOKE, f, key, value, process)
        self.write(type_, f, key, {**value, **answer}, process, error)

    def produce(
        self, record: str, offset: int | None, acks: int = -1, type_: str = OK, idempotent: bool = True
    ) -> None:
        value = {"records": [record], "acks": acks, "idempotent": idempotent}
        self.ask("produce", KEY, value, {"base_offset": offset} if type_ == OK else {}, type_=type_)

    def poll(self, *records: tuple[int, str]) -> None:
        self.ask("poll", None, {"group": "g"}, {"records": {KEY: [list(record) for record in records]}})

    def final(self, *records: str, start: int = 0) -> None:
        found = [[start + place, record] for place, record in enumerate(records)]
        self.ask("final-read", KEY, {}, {"records": found, "log_start_offset": start})

    def leads(self, node: int, epoch: int, told_by: int = 1, key: str = KEY) -> None:
        value = {"topic_id": "t", "isr": [node], "replicas": [1, 2, 3], "told_by": told_by}
        self.recorder.observe(self.now_us, "leader-seen", node, key, value, None, {"leader_epoch": epoch})

    def commit(self, offset: int) -> None:
        self.ask("commit-offsets", "g", {"offsets": {KEY: offset}}, {})

    def wait(self, seconds: int) -> None:
        for _ in range(seconds):
            self.recorder.observe(self.now_us, "broker-polled", 1, None, {}, None, None)

    def heals(self, quiet_us: int = 10 * SECOND_US) -> None:
        self.recorder.fault(self.now_us, "heal", None, {"quiet_us": quiet_us})

    def results(self) -> dict[str, Any]:
        return {result.checker: result for result in run_checkers(self.header, self.recorder.events)}

    def broken(self) -> dict[str, str]:
        """The first message of each rule that was broken."""
        found: dict[str, str] = {}
        for result in self.results().values():
            for violation in result.violations:
                found.setdefault(violation.rule, violation.message)
        return found
