"""Keeps and records what polls of a real cluster have shown: its controller, and each partition's leader and ISR."""

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from fencepost.harness.engines.servers.recorder import RunRecorder

#: The observations that this module records.
OBSERVATIONS = ("leader-seen", "raft-state", "broker-polled")
#: A poll with the same outcome as the last one is recorded after this time.
_REPEAT_US = 1_000_000


class PartitionReport(NamedTuple):
    """What a broker says of a partition that has a leader."""

    key: str
    topic_id: str
    leader: int
    leader_epoch: int
    isr: list[int]
    replicas: list[int]


class ObservedMetadata:
    """The newest answers of the servers.

    now_us: returns a monotonic time.
    controller: the last one reported, or None.
    epochs: those of the quorum in which a leader was seen.
    leaders, replicas: by partition, in the newest known epoch.
    under_replicated: the partitions whose leader reports a replica outside the ISR.
    answered, missed: by broker, how often it answered, and how often it did not or was not listed.
    """

    def __init__(self, recorder: RunRecorder, now_us: Callable[[], int]) -> None:
        self.controller: int | None = None
        self.epochs: set[int] = set()
        self.leaders: dict[str, int] = {}
        self.replicas: dict[str, list[int]] = {}
        self.under_replicated: set[str] = set()
        self.answered: Counter[int] = Counter()
        self.missed: Counter[int] = Counter()
        self._recorder = recorder
        self._now_us = now_us
        self._quorum_epoch = -1
        self._epochs: dict[str, int] = {}
        self._quorum: dict[int, tuple[str, int]] = {}
        #: voter -> the epoch of the leader that reported it, and the time of the voter's last fetch
        self._fetched: dict[int, tuple[int, int]] = {}
        #: (broker, partition) -> the broker's last report
        self._last_reports: dict[tuple[int, str], PartitionReport] = {}
        #: broker -> whether it answered the last poll that was recorded, and when that was
        self._recorded: dict[int, tuple[bool, int]] = {}

    def answers(self, broker: int) -> bool:
        """Return whether the broker answered its last poll."""
        return broker in self._recorded and self._recorded[broker][0]

    def take_outcome(self, broker: int, error: str | None) -> None:
        """Take note of whether a broker has answered a poll."""
        has_answered, now_us = error is None, self._now_us()
        had_answered, recorded_us = self._recorded.get(broker, (None, now_us))
        if has_answered != had_answered or now_us - recorded_us >= _REPEAT_US:
            self._recorded[broker] = has_answered, now_us
            self._record("broker-polled", broker, None, {}, error=error)
        if has_answered:
            self.answered[broker] += 1
        else:
            self.missed[broker] += 1
            # Record all of its partitions again when it answers, so that the history shows its return.
            self._last_reports = {place: report for place, report in self._last_reports.items() if place[0] != broker}

    def take_partition(self, broker: int, report: PartitionReport) -> None:
        """Take note of a partition in a broker's answer."""
        key, topic_id, leader, epoch, isr, replicas = report
        if epoch >= self._epochs.get(key, -1):
            self._epochs[key], self.leaders[key], self.replicas[key] = epoch, leader, replicas
            if broker == leader and len(isr) < len(replicas):
                self.under_replicated.add(key)
            elif broker == leader:
                self.under_replicated.discard(key)
        if self._last_reports.get((broker, key)) != report:
            self._last_reports[broker, key] = report
            value = {"topic_id": topic_id, "isr": isr, "replicas": replicas, "told_by": broker}
            self._record("leader-seen", leader, key, value, epoch)

    def take_leader(self, leader: int, epoch: int) -> None:
        """Take note of the quorum's leader in an epoch."""
        if epoch >= self._quorum_epoch:  # a deposed leader answers until it resigns
            self.controller, self._quorum_epoch = leader, epoch
        self.epochs.add(epoch)

    def take_quorum(self, leader: int, epoch: int, fetched_ms: Mapping[int, int]) -> None:
        """Record the quorum's leader, and as its follower each voter that has fetched since the last response.

        fetched_ms: the time of each voter's last fetch.
        """
        self.take_leader(leader, epoch)
        self._enters(leader, "leader", leader, epoch)
        for voter, time_ms in fetched_ms.items():
            before = self._fetched.get(voter, (epoch, time_ms))
            self._fetched[voter] = epoch, time_ms
            if voter != leader and before[0] == epoch and before[1] != time_ms:
                self._enters(voter, "follower", leader, epoch)

    def _enters(self, node: int, state: str, leader: int, epoch: int) -> None:
        if self._quorum.get(node) != (state, epoch):
            self._quorum[node] = (state, epoch)
            self._record(
                "raft-state", node, None, {"state": state, "leader": leader, "voted": None, "voter": True}, epoch
            )

    def _record(
        self, f: str, node: int, key: str | None, value: Any, epoch: int | None = None, error: str | None = None
    ) -> None:
        epochs = None if epoch is None else {"leader_epoch": epoch}
        self._recorder.observe(0, f, node, key, value, error, epochs)  # the recorder sets the time
