"""What forced and catastrophic faults have destroyed, as far as the history shows it.

Kafka's guarantees rest on *assumptions*: committed records and metadata survive somewhere, and clocks do not jump. Some
faults go beyond that on purpose, for example by wiping the disks of all replicas. The policy, which decides whether a
finding is a violation, asks these two classes whether such a fault explains it.

A *forced* fault is one that the user wrote, and that was injected although it was not safe. A *catastrophic* fault is
meant to break an assumption.

Both classes remember the fault (`Injected`) that last hit a node, and attribute the node's later `DiskLost` events to
it. Such an event names a file (`key`). Unless it is `wiped` or `damaged`, it took only unsynced data. A fault with an
`error` was skipped. The header's `asked` and `beyond` list the run's kinds of forced and catastrophic fault.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.rule import Assumption
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import DiskLost, Injected, Recovered

METADATA_FILES = (METADATA_LOG, "zookeeper-log", "zookeeper-snapshot")
_EPOCH_FILES = ("quorum-state", "zookeeper-accepted-epoch", "zookeeper-current-epoch")


class ForcedLosses:
    """The disk losses that forced faults caused. A fault is forced if the user wrote it (`asked` in its event)."""

    def __init__(self, header: Header) -> None:
        self.consumes = frozenset({*header.asked, *header.beyond, "disk-lost"})
        #: index of a `disk-lost` -> the forced fault that caused it and also destroyed synced data
        self.faults: dict[int, str] = {}
        #: node -> the last fault that hit it, if that was forced, and the indexes of its losses since
        self._hit: dict[int, tuple[str, list[int]]] = {}

    def take(self, event: Event) -> None:
        """Update the forced disk losses with an event of `consumes`."""
        if isinstance(event, Injected) and event.error is None:
            for node in event.nodes:
                self._hit.pop(node, None)
                if event.asked:
                    self._hit[node] = (f"{event.f} at {seconds(event.time_us)}", [])
        elif isinstance(event, DiskLost) and event.node in self._hit:
            description, losses = self._hit[event.node]
            losses.append(event.index)
            if event.wiped:
                # A host that is replaced first loses power, and with it the unsynced data.
                self.faults.update(dict.fromkeys(losses, description))


class Destruction(NamedTuple):
    """The event with which an assumption first stopped holding, and the fault that did it."""

    event: Event
    fault: str


class Basis(NamedTuple):
    """The logs and the nodes' clocks that a finding depends on.

    None stands for all, if the history does not show which.
    logs: the partitions, such as "orders-0".
    nodes: those whose clocks can matter.
    """

    logs: Collection[str] | None = None
    nodes: Collection[int] | None = None


class Catastrophes:
    """The assumptions that catastrophic faults (`beyond` in their events) have destroyed.

    A fault that destroys nothing durable changes nothing: a quorum that loses power keeps what it has committed.
    Neither does a wiped follower of the quorum or the ensemble, if it catches up before the next election.
    The effect ends when all servers have recovered, unless committed metadata is gone: Kafka cannot get that back.
    `state.metadata_branches` tells which later findings that loss cannot explain.
    """

    def __init__(self, header: Header) -> None:
        self.consumes = frozenset({*header.beyond, "disk-lost", Recovered.F})
        if header.beyond:
            self.consumes |= {ev.LogOpened.F, ev.RaftState.F, ev.RaftHighWatermark.F, ev.ZkState.F}
        #: The event in which all servers ran and agreed again.
        self.recovered: Event | None = None
        #: Whether a finding has shown that the loss of the quorum's disks had an effect.
        self.has_lost_metadata = False
        self.destroyed: dict[Assumption, Destruction] = {}
        #: partition -> the index of the event in which it first lost records; node -> that in which its clock was moved
        self.damaged_logs: dict[str, int] = {}
        self.moved_clocks: dict[int, int] = {}
        #: partition -> since when a replica has a corrupt batch that Kafka's recovery does not check
        self.unreadable_logs: dict[str, Destruction] = {}
        #: The voters and ZooKeeper servers. A broker's copy of the metadata log decides nothing.
        self._voters = {*header.voters, *header.controllers, *header.zookeepers}
        self._size = len(header.zookeepers or header.voters or header.controllers)
        self._leader: int | None = None
        #: voter -> the end of the synced metadata that it has lost, and that loss, until it has caught up
        self._wiped: dict[int, tuple[int, Destruction]] = {}
        #: node -> the last catastrophic fault that hit it
        self._hit: dict[int, str] = {}
        #: The nodes whose latest fault was catastrophic.
        self._just_hit: dict[int, None] = {}

    def take(self, event: Event) -> None:
        """Update the destroyed assumptions with an event of `consumes`."""
        if isinstance(event, Injected) and event.error is None:
            self._take_fault(event)
        elif isinstance(event, DiskLost) and event.node in self._hit:
            self._take_loss(event, Destruction(event, self._hit[event.node]))
        elif isinstance(event, ev.LogOpened) and event.corrupt_offset is not None and event.node in self._hit:
            self.unreadable_logs.setdefault(event.key, Destruction(event, self._hit[event.node]))
        elif isinstance(event, Recovered):
            self.recovered = event
        elif isinstance(event, ev.RaftState | ev.ZkState):
            self._take_role(event)
        elif isinstance(event, ev.RaftHighWatermark) and event.node in self._wiped:
            end_offset, _ = self._wiped[event.node]
            if event.high_watermark >= end_offset:
                del self._wiped[event.node]

    def end_of(self, assumption: Assumption) -> Event | None:
        """Return the event from which an assumption that was destroyed holds again, if there is one yet."""
        return None if assumption == Assumption.METADATA and self.has_lost_metadata else self.recovered

    def has_destroyed(self, assumption: Assumption, events: Sequence[int], basis: Basis) -> bool:
        """Whether a finding that the events with these indexes show cannot rely on the assumption."""
        if assumption not in self.destroyed or self.destroyed[assumption].event.index > max(events):
            return False
        if (end := self.end_of(assumption)) is not None and end.index < min(events):
            return False
        if assumption == Assumption.RECORDS and basis.logs is not None:
            return any(log in basis.logs and index <= max(events) for log, index in self.damaged_logs.items())
        if assumption == Assumption.TIME and basis.nodes is not None:
            return any(node in basis.nodes and index <= max(events) for node, index in self.moved_clocks.items())
        self.has_lost_metadata |= assumption == Assumption.METADATA
        return True

    def is_unreadable(self, events: Sequence[int], basis: Basis) -> bool:
        """Whether a log that the finding rests on had a corrupt batch by then. No restart repairs that."""
        return any(
            since.event.index <= max(events) and (basis.logs is None or log in basis.logs)
            for log, since in self.unreadable_logs.items()
        )

    def _take_role(self, event: ev.RaftState | ev.ZkState) -> None:
        if isinstance(event, ev.RaftState) and event.voter:
            self._voters.add(event.node)
        if event.state == "following" and event.leader == self._leader:
            self._wiped.pop(event.node, None)
        elif event.state in ("leader", "leading") or event.node == self._leader:
            self._leader = event.node if event.state in ("leader", "leading") else None
            self._destroy_metadata()

    def _destroy_metadata(self) -> None:
        """Note that the votes of the wiped voters count, if there are any."""
        for _, destruction in self._wiped.values():
            self.destroyed.setdefault(Assumption.METADATA, destruction)

    def _take_fault(self, event: Injected) -> None:
        for node in event.nodes:
            self._just_hit.pop(node, None)
            if event.beyond:
                self._hit[node] = f"{event.f} of node {node}"
                self._just_hit[node] = None
                if has_trait(event.f, Trait.MOVES_CLOCK):
                    self.destroyed.setdefault(Assumption.TIME, Destruction(event, self._hit[node]))
                    self.moved_clocks.setdefault(node, event.index)

    def _take_loss(self, event: DiskLost, destruction: Destruction) -> None:
        file, was_synced = key_of(event.key), event.wiped or event.damaged
        if file in METADATA_FILES:
            if was_synced and event.node in self._voters:
                end_offset, first = self._wiped.get(event.node, (0, destruction))
                self._wiped[event.node] = max(end_offset, event.end_offset if event.key == METADATA_LOG else 0), first
                if self._leader in (None, event.node) or 2 * len(self._wiped) >= self._size:
                    self._destroy_metadata()
        elif file not in _EPOCH_FILES and (was_synced or event.node in self._just_hit):
            # A partition's log. Its unsynced records count only if the catastrophic fault itself took them.
            self.destroyed.setdefault(Assumption.RECORDS, destruction)
            self.damaged_logs.setdefault(file, event.index)
