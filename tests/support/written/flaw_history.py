"""Builds small histories around one partition, and asks whether `--accept` covers their violations."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from fencepost.checkers.core.findings import Result, Violation
from fencepost.checkers.suite.damage import Relation
from fencepost.harness.judging import attribution
from fencepost.harness.judging.acceptance import acceptance_of, accepted_flaws
from fencepost.harness.judging.damage.account import account_of
from fencepost.harness.judging.triggers import flaws_in_run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.modes import Mode
from written.written_history import WrittenHistory

Record = tuple[str, dict[str, Any]]
END_US = 600_000_000


class Cluster(WrittenHistory):
    """A history in which t-0 is on brokers 1 and 2, and has the leader 1."""

    def __init__(self, isr: Sequence[int] = (1, 2), **settings: str) -> None:
        super().__init__()
        self._offset = 0
        self.create("id", isr, **settings)

    def commit(self, *records: Record) -> Event:
        numbered = [[self._offset + place, *record] for place, record in enumerate(records)]
        self._offset += len(records)
        value = {"records": numbered, "end_offset": self._offset, "role": "controller"}
        return self.observe("metadata-applied", 101, value, leader_epoch=1)

    def create(self, topic_id: str, isr: Sequence[int] = (1, 2), **settings: str) -> None:
        topic = {"resource_type": "topic", "resource_name": "t"}
        state = {"leader": 1, "isr": isr, "replicas": [1, 2], "leader_epoch": 0, "partition_epoch": 0}
        state |= {"adding_replicas": [], "removing_replicas": []}
        self.commit(
            ("TopicRecord", {"name": "t", "topic_id": topic_id}),
            *(("ConfigRecord", {**topic, "name": name, "value": value}) for name, value in settings.items()),
            ("PartitionRecord", {"topic_id": topic_id, "partition": 0, **state}),
        )

    def change(self, **fields: Any) -> Event:
        return self.commit(("PartitionChangeRecord", {"topic_id": "id", "partition": 0, **fields}))

    def register(self, broker: int, incarnation: str = "a") -> Event:
        fields = {"broker_id": broker, "broker_epoch": 2, "incarnation_id": incarnation, "fenced": True}
        return self.commit(("RegisterBrokerRecord", fields))

    def of_replica(self, f: str, node: int, epoch: int = 0, **value: Any) -> Event:
        return self.observe(f, node, {"topic_id": "id", "end_offset": 0, **value}, "t-0", leader_epoch=epoch)

    def late(self, api: str, key: str | None = None) -> None:
        self.observe("late-request", 101, {"api": api, "from": 1}, key)

    def lose(self, node: int) -> None:
        self.observe("disk-lost", node, {"from_offset": 0, "end_offset": 5}, "t-0/id")
        self.observe("node-started", node, {})


def at(event: Event, rule: str, key: str | None = None, node: int | None = None) -> Violation:
    return Violation(rule, "", (event.index,), event.time_us, node, key)


def on_whole_kafka(release: str = "4.4.0", mode: Mode = "kraft") -> RunSpec:
    branch, _, patch = release.rpartition(".")
    return replace(RunSpec(1, mode=mode).with_release(branch), kafka_patch=int(patch), whole_kafka=WholeKafka(release))


def failed(
    spec: RunSpec, header: Header, events: Sequence[Event], violations: Sequence[Violation], flaws: Sequence[str] = ()
) -> RunResult:
    result = RunResult(spec, header, events, [Result("checker", list(violations))], "invalid")
    result.account = account_of(flaws or flaws_in_run(spec), result.results, header, events)
    attribution.name_flaws(result)
    return result


def is_accepted(
    cluster: Cluster, *violations: Violation, spec: RunSpec | None = None, flaws: Sequence[str] = ()
) -> bool:
    result = failed(spec or on_whole_kafka(), cluster.header, cluster.recorder.events, violations, flaws)
    return bool(acceptance_of(result, flaws or accepted_flaws(["known"], result.spec)))


def relation_of(cluster: Cluster, violation: Violation) -> Relation | None:
    account = failed(on_whole_kafka(), cluster.header, cluster.recorder.events, [violation]).account
    standing = account.standings.get(violation.identity)
    return standing and standing.relation
