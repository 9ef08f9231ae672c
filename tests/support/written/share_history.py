"""Histories of share groups: one as the clients of real brokers see it, and small simulated runs."""

from dataclasses import replace
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.share_groups.clients import ShareClients
from fencepost.checkers.kafka.share_groups.coordinators import ShareCoordinators
from fencepost.checkers.kafka.share_groups.locks import ShareLocks
from fencepost.checkers.kafka.share_groups.records import ShareRecords
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.schedules.bug_reproductions import reproduction_from_data
from written.checked_history import results_of
from written.real_history import KEY, ClientHistory

OF_SIMULATION = (ShareLocks, ShareRecords, ShareCoordinators)


class ShareHistory(ClientHistory):
    """The group `g` reads orders-0, whose record at offset n is `rn`. A lock lasts 1 s, and a record has 3 attempts."""

    def __init__(self, reset: str = "earliest") -> None:
        settings = {"group.share.record.lock.duration.ms": "1000", "group.share.delivery.count.limit": "3"}
        super().__init__(workload="share", properties=settings)
        for name, value in (("auto.offset.reset", reset), ("isolation.level", "read_committed")):
            self.ask("alter-group-config", "g", {"name": f"share.{name}", "value": value}, {})

    def gets(self, offset: int, count: int = 1, how: str | None = None, error: str | None = None) -> None:
        """A poll returns the record, and the consumer answers it."""
        records = {KEY: [[offset, f"r{offset}", count]]}
        self.ask("share-poll", "g", {"consumer": "c", "topics": ["orders"]}, {"records": records})
        if how:
            answer = {"errors": {KEY: error} if error else {}}
            self.ask("share-acknowledge", "g", {"consumer": "c", "offsets": {KEY: [[offset, how]]}}, answer)

    def idles(self, polls: int, is_final: bool = False) -> None:
        for _ in range(polls):
            self.ask("share-poll", "g", {"consumer": "c", "topics": ["orders"], "final": is_final}, {"records": {}})

    def fault(self) -> None:
        self.recorder.fault(self.now_us, "isolate", 1, {"fault": 0, "nodes": [1], "duration_us": 1})

    def ends(self, records: int, final_polls: int = 5) -> list[Result]:
        self.idles(final_polls, is_final=True)
        self.final(*(f"r{offset}" for offset in range(records)))
        return results_of(self.header, self.recorder.events, ShareClients)


def at(time_ms: int, f: str, client: int = 0, **fields: Any) -> dict[str, Any]:
    """Return an operation about the group `g` and orders-0."""
    usual: dict[str, dict[str, Any]] = {
        "share-poll": {"group": "g", "topics": ["orders"]},
        "produce": {"topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False},
        "alter-group-config": {"key": "g", "retry": True},
        "txn": {"key": "t", "steps": [["send", "orders", 0], ["flush"]]},
    }
    return {"at": f"{time_ms}ms", "client": client, "f": f, **usual.get(f, {"group": "g"}), **fields}


def simulated(*operations: dict[str, Any], brokers: int = 1, faults: Any = ()) -> Execution:
    """Run the operations of two members, which have their partition after 3 s. A lock lasts 1.5 s."""
    topic = {"key": "orders", "partitions": 1, "replication_factor": brokers, "configs": {}, "retry": True}
    start = [
        {"at": "500ms", "client": 0, "f": "create-topic", **topic},
        at(600, "share-poll"),
        at(600, "share-poll", 1),
    ]
    data = {
        **dict.fromkeys(("about", "fix"), ""),
        "mode": "kraft",
        "duration": "15s",
        "steady": True,
        "shape": {"controllers": 1, "brokers": brokers, "clients": 2},
        "faults": list(faults),
        "workload": [*start, *operations],
    }
    execution = Execution(replace(reproduction_from_data(data, "KAFKA-19953", "the test").run, bugs=()))
    execution.run_to_end()
    return execution
