"""Finds the leaders that a written fault has deposed, and that no write reached before they learned of it.

Example: broker 1 is cut off from ZooKeeper at 10 s, and replaced at 28 s. It leads until 39 s, and would lose each
write with acks=1 that it got. If it got none, the run says nothing about that loss.
"""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import seconds

#: A leader that is told of its successor learns it sooner than this, with Kafka's timeouts.
_PROMPTLY_US = 1_000_000
type _Span = tuple[int, int]


class DeposedLeader(NamedTuple):
    """A broker that led a partition from its successor's start until the event `learned`.

    began: the start of its own leadership. fault: the position of the written fault that hit it.
    """

    began: ev.LeaderStart
    successor: ev.LeaderStart
    learned: Event
    fault: int

    def __str__(self) -> str:
        return (
            f"fault {self.fault} deposed broker {self.began.node} as the leader of {self.began.key} at "
            f"{seconds(self.successor.time_us)}, but no write reached it before it learned that at "
            f"{seconds(self.learned.time_us)}"
        )


def unreached_leaders(timeline: Timeline, partitions: Collection[str], written: Collection[int]) -> list[DeposedLeader]:
    """Return one for each broker and fault, if the broker took no write for any partition that it had lost.

    partitions: those that the workload writes to. written: the positions of the faults that the user wrote.
    """
    faults = [fault for fault in timeline.faults if fault.fault in written]
    lost: dict[tuple[int, int], list[DeposedLeader]] = {}
    for partition in sorted(partitions):
        for leader in _deposed(timeline, partition, faults):
            lost.setdefault((leader.fault, leader.began.node), []).append(leader)
    return [
        exposed[0]
        for leaders in lost.values()
        if not any(_was_reached(timeline, leader) for leader in leaders)
        if (exposed := [leader for leader in leaders if _was_exposed(timeline, leader)])
    ]


def _deposed(timeline: Timeline, partition: str, faults: list[ev.Injected]) -> Iterator[DeposedLeader]:
    #: broker -> its start as a leader, and its successor's
    unaware: dict[int, tuple[ev.LeaderStart, ev.LeaderStart]] = {}
    changes = timeline.replicas(partition).changes()
    for event, replicas in [*changes, *((end, {}) for end in timeline.all(ev.QuietEnd))]:
        leading = {
            broker: replica.start
            for broker, replica in replicas.items()
            if replica.leads and isinstance(replica.start, ev.LeaderStart)
        }
        for broker, (began, successor) in list(unaware.items()):
            if leading.get(broker) is not began:
                del unaware[broker]
                fault = next((fault for fault in faults if _hits(timeline, fault, broker, successor.time_us)), None)
                if fault is not None and fault.fault is not None:
                    yield DeposedLeader(began, successor, event, fault.fault)
        if isinstance(event, ev.LeaderStart):
            for broker, began in leading.items():
                if began.topic_id == event.topic_id and began.leader_epoch < event.leader_epoch:
                    unaware.setdefault(broker, (began, event))


def _hits(timeline: Timeline, fault: ev.Injected, broker: int, time_us: int) -> bool:
    is_named = broker in fault.nodes or any(broker in link for link in fault.links or ())
    begin_us, end_us = _span_us(timeline, fault)
    return is_named and begin_us <= time_us <= end_us


def _span_us(timeline: Timeline, fault: ev.Injected) -> _Span:
    end_us = timeline.fault_end_us(fault)
    return fault.time_us, NOW if end_us is None else end_us


def _was_reached(timeline: Timeline, leader: DeposedLeader) -> bool:
    """Whether it has appended a record that its successor lacks, before or after that one's start."""
    began = leader.began
    last = timeline.last(leader.learned.index, ev.LogAppend, node=began.node, key=began.key)
    return (
        last is not None
        and last.role == "leader"
        and last.base_offset + len(last.records) > leader.successor.epoch_start_offset
    )


def _was_exposed(timeline: Timeline, leader: DeposedLeader) -> bool:
    """Whether it ran, and clients could reach it, for longer than it takes to be told."""
    broker, clients = leader.began.node, timeline.header.clients
    away = [_span_us(timeline, fault) for fault in timeline.faults if _keeps_away(fault, broker, clients)]
    open_us, since_us = 0, leader.successor.time_us
    for begin_us, end_us in sorted([*away, (leader.learned.time_us, NOW)]):
        open_us += max(0, begin_us - since_us)
        since_us = max(since_us, end_us)
    return open_us * timeline.header.times_divided_by > _PROMPTLY_US


def _keeps_away(fault: ev.Injected, broker: int, clients: Collection[int]) -> bool:
    """Whether the fault pauses the broker, or is on the links from all clients to it."""
    if has_trait(fault.f, Trait.PAUSES_PROCESS):
        return broker in fault.nodes
    if not has_trait(fault.f, Trait.CUTS_LINKS | Trait.HOLDS_MESSAGES):
        return False
    links = set(map(tuple, fault.links or ()))
    return all((client, broker) in links or (broker, client) in links for client in clients)
