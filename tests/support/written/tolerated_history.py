"""Written histories with a loss that Kafka accepts, for the tests of tolerances."""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.histories.event import INVOKE
from written.checked_history import results_of
from written.partition_history import PartitionHistory

BESIDE, AFTER = "beside", "after"
SECOND = 1_000_000
OFFSETS, STATES = "__consumer_offsets", "__transaction_state"
#: The checkers of logs. Others would miss the observations that these short histories leave out.
LOGS = ("committed-records", "replication", "client-guarantees", "latest-offsets")


def checked(header: dict[str, Any], events: Any, *names: str) -> list[Result]:
    return results_of(header, events, *(checker for checker in CHECKERS if checker.name in names))


class Cluster(PartitionHistory):
    """Broker 1 has committed r0 and r1 in orders-0. Partition 0 of other topics can be added."""

    def __init__(self, **header: Any) -> None:
        super().__init__(**header)
        self.leads(1, 0, (1, 2, 3))
        self.everyone_writes(0, "r0", "r1")
        self.reaches(1, 0, 2, (1, 2, 3))

    def create(self, topic: str, replicas: tuple[int, ...] = (1, 2, 3), leader: int = 1) -> None:
        state = {"replicas": replicas, "isr": replicas, "leader": leader, "leader_epoch": 0, "partition_epoch": 0}
        fields = {"topic_id": topic, "partition": 0, **state}
        self.commit(("TopicRecord", {"name": topic, "topic_id": topic}), ("PartitionRecord", fields))

    def lose(self, topic: str, record: str, is_requested: bool) -> None:
        """Create a topic, commit a record without broker 3, and elect that broker uncleanly."""

        def observe(f: str, node: int, epoch: int, **value: Any) -> None:
            self.observe(f, node, f"{topic}-0", {"topic_id": topic, **value}, leader_epoch=epoch, partition_epoch=epoch)

        self.create(topic)
        self.commit(self.change((1, 2), topic_id=topic))
        observe("leader-start", 1, 0, isr=[1, 2], high_watermark=0, end_offset=0, min_isr=2)
        for node in (1, 2):
            observe("log-append", node, 0, base_offset=0, records=[record])
        observe("high-watermark", 1, 0, high_watermark=1, role="leader")
        if is_requested:
            self.add(INVOKE, "elect-leader", process=9, key=f"{topic}-0", value={"election_type": "unclean"})
        self.elects_uncleanly(3, topic)
        observe("leader-start", 3, 1, isr=[3], high_watermark=0, end_offset=0, min_isr=2)

    def wait(self, seconds: int) -> None:
        """Let time pass before the last event."""
        self.events[-1] = self.events[-1]._replace(time_us=self.events[-1].time_us + seconds * SECOND)

    def add(self, type_: str, f: str, **fields: Any) -> Any:
        time_us = self.events[-1].time_us + 1_000 if self.events else 0
        self.events[-1] = super().add(type_, f, **fields)._replace(time_us=time_us)
        return self.events[-1]

    def with_bug(self, bug: str | None, leader: int, epoch: int) -> list[Result]:
        """Beside: another partition loses a record. After: a follower keeps the lost r1, and rejoins the ISR."""
        if bug == BESIDE:
            self.lose("audit", "a0", is_requested=False)
        elif bug == AFTER:
            follower = leader % 3 + 1
            self.writes(leader, epoch, "n1", "n2", role="leader")
            self.writes(follower, epoch, "n2")
            self.reaches(leader, epoch, 3, (leader, follower))
        return checked(self.header, self.events, *LOGS)


def forked() -> Cluster:
    """Leader 1 has lost r1 and resumed its epoch. It has f1 where its followers have r1, and all of them have f2."""
    history = Cluster(mode="zk")
    history.dies(1, lost_from=1)
    brokers = [[1, history.offset], [2, 1], [3, 2]]
    history.register(1, fenced=False)
    history.observe("broker-list", 9, None, {"brokers": brokers, "dead": [], "bounced": []}, controller_epoch=2)
    history.leads(1, 0, (1, 2, 3))
    history.writes(1, 0, "f1", role="leader")
    history.everyone_writes(0, "f2")
    history.reaches(1, 0, 3, (1, 2, 3))
    history.follower_reaches(2, 0, 3)
    return history
