"""Written histories of a cluster that serves its clients, for the rules on failures and owners."""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.histories.event import FAIL, INVOKE, OK
from fencepost.histories.vocabulary import OBSERVATIONS
from written.checked_history import results_of
from written.written_history import WrittenHistory

SECOND = 1_000_000
KEY, HOME = "orders-0", "__consumer_offsets-0"
WRITE = {"records": ["a"], "acks": -1}


class ServedHistory(WrittenHistory):
    """The brokers 11 to 13 have the topic orders, with min.insync.replicas=2. All times are in seconds.

    A fault settles in 3 s, and a silent connection takes 2 s more. A request may wait for 2.2 s, and a rebalance may
    take 4.2 s. A classic consumer waits for a lost JoinGroup for 15 s, and renews its metadata every 20 s.
    """

    def __init__(self, replicas: tuple[int, ...] = (11, 12, 13), **header: Any) -> None:
        properties = {"min.insync.replicas": "2", "broker.session.timeout.ms": "1000", **header.pop("properties", {})}
        defaults = {
            "clients": [1001, 1002],
            "observations": list(OBSERVATIONS),
            "scheduled_operations": 1,
            "reports_rebalances": True,
            "recovery_us": dict.fromkeys(("connections", "quorum", "brokers", "replicas", "groups", "clients"), SECOND),
            "properties": {"max.poll.interval.ms": "10000", "metadata.max.age.ms": "20000", **properties},
        }
        super().__init__(**{**defaults, **header})
        self._offset = 0
        self.commit(("TopicRecord", {"name": "__consumer_offsets", "topic_id": "__consumer_offsets"}))
        self.add_partition("__consumer_offsets", 0)
        self.asks("create-topic", "orders", {"partitions": 1, "replication_factor": len(replicas)})
        self.commit(("TopicRecord", {"name": "orders", "topic_id": "orders"}))
        self.add_partition("orders", 0, replicas)

    def at(self, second: float) -> ServedHistory:
        self.now_us = round(second * SECOND)
        return self

    def commit(self, *records: tuple[str, dict[str, Any]]) -> None:
        numbered = [(self._offset + place, *record) for place, record in enumerate(records)]
        self._offset += len(records)
        self.applied(1, self._offset, f"image {self._offset}", *numbered)

    def add_partition(self, topic: str, index: int, replicas: tuple[int, ...] = (11, 12, 13)) -> None:
        state = {"replicas": list(replicas), "isr": list(replicas), "leader": replicas[0], "leader_epoch": 0}
        self.commit(("PartitionRecord", {"topic_id": topic, "partition": index, "partition_epoch": 0, **state}))

    def change(self, **fields: Any) -> None:
        """Commit a change of orders-0."""
        self.commit(("PartitionChangeRecord", {"topic_id": "orders", "partition": 0, **fields}))

    def suffers(self, kind: str, node: int, seconds: float, **fields: Any) -> ServedHistory:
        self.fault(kind, {"nodes": [node], "duration_us": round(seconds * SECOND), "asked": True, **fields})
        return self

    def asks(
        self, f: str, key: str | None, value: Any, error: str | None = None, seconds: float = 0, client: int = 0
    ) -> ServedHistory:
        self.client(INVOKE, f, key, value, client)
        self.now_us += round(seconds * SECOND)
        self.client(FAIL if error else OK, f, key, value, client, error)
        return self

    def fails(self, error: str = "NOT_ENOUGH_REPLICAS", seconds: float = 0) -> ServedHistory:
        """A write to orders-0 fails."""
        return self.asks("produce", KEY, WRITE, error, seconds)

    # --- the group billing ----------------------------------------------------------------------------------------

    def reports(self, member: str, state: str, protocol: str = "classic", **fields: Any) -> ServedHistory:
        value = {"consumer": member, "member": member, "protocol": protocol, "topics": ["orders"], "state": state}
        self.observe("consumer-state", _client_of(member), value | fields, "billing")
        return self

    def rebalances(self, member: str, how: str, *partitions: str) -> ServedHistory:
        value = {"consumer": member, "member": member, "how": how, "partitions": list(partitions)}
        self.observe("consumer-rebalanced", _client_of(member), value, "billing")
        return self

    def joins(self, member: str, *partitions: str) -> ServedHistory:
        self.asks("subscribe", "billing", {"topics": ["orders"]}, client=_client_of(member) - 1001)
        return self.reports(member, "joined").rebalances(member, "assigned", *partitions)

    def generation(self, *members: str, static: tuple[str, ...] = ()) -> ServedHistory:
        value = {"members": {member: member if member in static else None for member in members}, "leader": members[0]}
        self.observe("group-generation", 11, value, "billing", coordinator_epoch=0, generation=1)
        return self

    def exchange(self, api: str, member: str, error: str | None = None, **fields: Any) -> ServedHistory:
        """fields: those of the request, and in `answer` those of the response."""
        answer = fields.pop("answer", {})
        request = {"request": 1, "api": api, "member": member, "instance": None, **fields}
        self.observe("group-request", 11, request, "billing")
        self.observe("group-response", 11, {"request": 1, **answer}, "billing", error)
        return self

    def checked(self, *checkers: type[BaseChecker]) -> list[Result]:
        self.fault("quiet-end", {"nodes": {}})
        results = results_of(self.header, self.recorder.events, *checkers)
        assert not [result.notes for result in results if result.crashed]
        return results

    def broken(self, *checkers: type[BaseChecker]) -> list[str]:
        return [violation.rule for result in self.checked(*checkers) for violation in result.violations]


def _client_of(member: str) -> int:
    return 1001 if member == "a" else 1002
