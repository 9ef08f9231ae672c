"""Outages in a history: the intervals in which a service that clients need was unavailable.

    for outage in outages(header, events):
        print(outage.what, outage.key, outage.until_us - outage.from_us, outage.fault, outage.setting)

Four services are measured, each from the moment when it was first available:

- `controller`: the active controller runs, is not paused, and reaches a majority of the current voters (in ZooKeeper
  mode: a server that is part of a quorum).
- `leader`, of each partition: a broker acts as its leader, is not paused, and a client can reach it.
- `writes`, to each partition with acks=all: there is a leader, its ISR has `min.insync.replicas` members, and all of
  them fetch from it. Example: a follower dies, and writes wait until it has left the ISR.
- `coordinator`, of each partition of __consumer_offsets that holds a group: a broker has loaded it, is not paused, and
  a client can reach it.

Roles are tracked for each broker, because a deposed leader or coordinator answers clients until it learns of its
successor, and says nothing about that successor. Outages shorter than `SHORTEST_US` (an orderly handover) are left out.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.analysis.outages.reachability import Reachability
from fencepost.histories.event import FAULT, INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition

CONTROLLER, LEADER, WRITES, COORDINATOR = SERVICES = ("controller", "leader", "writes", "coordinator")
SHORTEST_US = 20_000
#: Used in place of a setting while a new coordinator is still loading its groups.
_LOADING = "loading"


@dataclass(slots=True)
class Outage:
    """An interval in which a service was unavailable. Times are virtual microseconds.

    what: one of `SERVICES`. key: the topic-partition; None for the controller.
    ended: False if the outage lasted to the end of the run.
    fault: the kind of the fault that caused it; None if no fault was active at the nodes involved.
    setting: the property that determines its length, as `name=value`; None if it lasts until the nodes return.
    """

    what: str
    key: str | None
    from_us: int
    until_us: int
    ended: bool
    fault: str | None
    setting: str | None

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us


def outages(header: dict[str, Any], events: Iterable[Event]) -> list[Outage]:
    """Return every outage of a history, ordered by end time."""
    observer = _Observer(header)
    for event in events:
        observer.feed(event)
    return observer.finish()


@dataclass(slots=True)
class _Leadership:
    """One broker's view of a partition that it leads.

    appends: base offset and time of its uncommitted appends; kept only while a `hold` is active.
    """

    epoch: int = -1
    isr: tuple[int, ...] = ()
    replicas: tuple[int, ...] = ()
    min_isr: int = 1
    appends: list[tuple[int, int]] = field(default_factory=list)


@dataclass(slots=True)
class _Partition:
    """The roles that brokers have for one partition.

    leaders: the brokers that act as its leader. latest: the leadership with the highest epoch, even if it has ended.
    led: the last leader that served clients. coordinators: the brokers that have loaded its groups.
    epochs: the leader epoch of each replica. stopped: replicas whose process ended and that do not follow again yet.
    """

    leaders: dict[int, _Leadership] = field(default_factory=dict)
    latest: _Leadership = field(default_factory=_Leadership)
    led: int | None = None
    coordinators: dict[int, None] = field(default_factory=dict)
    epochs: dict[int, int] = field(default_factory=dict)
    stopped: dict[int, None] = field(default_factory=dict)


class _Observer:
    """Tracks which node provides which service, and records an outage while none does."""

    def __init__(self, header: dict[str, Any]) -> None:
        self._is_zk = header.get("mode") in ("zk", "migration")
        #: During a migration, until KRaft takes over: its voters, and its active controller as (epoch, node).
        self._kraft_voters: tuple[int, ...] = tuple(header["controllers"]) if header.get("mode") == "migration" else ()
        self._kraft_controller: tuple[int, int | None] = (-1, None)
        self._quorum: tuple[int, ...] = tuple(
            header.get("zookeepers" if self._is_zk else "voters") or header.get("controllers") or ()
        )
        self._ensemble = self._quorum
        self._clients: tuple[int, ...] = tuple(header.get("clients") or ())
        self._properties: dict[str, str] = header.get("properties") or {}
        #: The factor by which the run shortened the user's timeouts.
        self._time_factor: int = header.get("times_divided_by", 1)
        self._reach = Reachability()
        self._controller: tuple[int, int | None] = (-1, None)
        #: The voters as each controller knows them, where they can change.
        self._voters: dict[int | None, tuple[int, ...]] = {}
        #: When messages last passed between the active controller and a majority, and between (leader, follower).
        self._quorum_passed_us = 0
        self._fetch_passed_us: dict[tuple[int, int], int] = {}
        self._partitions: dict[str, _Partition] = {}
        #: The partitions of the offsets topic that hold a group.
        self._group_partitions: dict[str, None] = {}
        self._served: dict[tuple[str, str | None], None] = {}
        self._open: dict[tuple[str, str | None], Outage] = {}
        self._found: list[Outage] = []
        self._now_us = 0
        self._handlers: dict[str, Callable[[Event], None]] = {
            **dict.fromkeys(Reachability.CONSUMES, self._on_reachability),
            "migration-state": self._on_migration_state,
            "migration-step": self._on_migration_step,
            "controller-claimed": self._claimed,
            "controller-renounced": self._renounced,
            "leader-start": self._on_leader_start,
            "follower-start": self._on_leader_stop,
            "replica-stopped": self._on_leader_stop,
            "isr-changed": self._on_isr_change,
            "coordinator-loaded": self._loaded,
            "coordinator-unloaded": self._unloaded,
            "raft-voters": self._voters_changed,
            "raft-high-watermark": self._quorum_committed,
            "log-append": self._appended,
            "high-watermark": self._committed,
            "subscribe": self._on_subscribe,
            "delete-topic": self._deleted,
        }

    def feed(self, event: Event) -> None:
        self._now_us = event.time_us
        if event.time_us >= self._reach.next_end_us:
            self._end_cuts(event.time_us)
        handler = self._on_reachability if event.type == FAULT else self._handlers.get(event.f)
        if handler is not None:
            handler(event)

    def finish(self) -> list[Outage]:
        """Close the outages that are still open, and return all outages."""
        for outage in self._open.values():
            outage.until_us, outage.ended = self._now_us, False
            if ".ms=" in (outage.setting or ""):
                outage.setting = None  # No timeout has ended it.
            self._found.append(outage)
        return [
            outage
            for outage in self._found
            if outage.length_us >= SHORTEST_US and (outage.what != COORDINATOR or outage.key in self._group_partitions)
        ]

    # --- nodes and links ------------------------------------------------------------------------------------------

    def _on_reachability(self, event: Event) -> None:
        if event.f == "node-stopped" and event.node is not None:
            self._stopped(event.node)
        if self._reach.feed(event):
            self._update_all(event.node if event.f in ("node-stopped", "node-paused") else None)

    def _end_cuts(self, now_us: int) -> None:
        """End the network faults that have expired, each at its own end time."""
        while self._reach.next_end_us <= now_us:
            self._now_us = self._reach.next_end_us
            self._reach.end_cuts(self._now_us)
            self._update_all()
        self._now_us = now_us

    def _stopped(self, node: int) -> None:
        if self._controller[1] == node:
            self._controller = (self._controller[0], None)
        if self._kraft_controller[1] == node:
            self._kraft_controller = (-1, None)
        for partition in self._partitions.values():
            partition.stopped[node] = None
            partition.leaders.pop(node, None)
            partition.coordinators.pop(node, None)

    def _serves(self, node: int) -> bool:
        """Whether a broker runs and a client can reach it. A client that is down or paused is no outage."""
        return self._reach.runs(node) and (
            not self._clients or not all(self._reach.is_cut(node, client) for client in self._clients)
        )

    # --- roles ----------------------------------------------------------------------------------------------------

    def _claimed(self, event: Event) -> None:
        epoch = (event.epochs or {}).get("controller_epoch", 0)
        if event.node in self._kraft_voters:
            self._kraft_controller = (epoch, event.node)
        elif epoch >= self._controller[0]:
            self._controller, self._quorum_passed_us = (epoch, event.node), event.time_us
            self._update_controller()

    def _voters_changed(self, event: Event) -> None:
        self._voters[event.node] = tuple(voter[0] for voter in event.value["voters"])
        self._update_controller()

    def _quorum_committed(self, event: Event) -> None:
        if self._reach.has_holds and event.node == self._controller[1]:
            self._quorum_passed_us = event.time_us
            self._update_controller()

    def _renounced(self, event: Event) -> None:
        if event.node == self._controller[1]:
            self._controller = (self._controller[0], None)
            self._update_controller(event.node)

    def _on_migration_state(self, event: Event) -> None:
        """The KRaft quorum is the controller from its first write to ZooKeeper on."""
        if self._kraft_voters and event.value["state"] == "SYNC_KRAFT_TO_ZK":
            self._is_zk, self._quorum, self._kraft_voters = False, self._kraft_voters, ()
            self._controller = self._kraft_controller
            self._update_controller()

    def _on_migration_step(self, event: Event) -> None:
        """After the operator deletes /controller, a broker can be the controller again."""
        if event.value["step"] == "delete-znodes":
            self._is_zk, self._quorum, self._controller = True, self._ensemble, (-1, None)
            self._update_controller()

    def _on_leader_start(self, event: Event) -> None:
        assert event.node is not None
        partition, value = self._partitions.setdefault(event.key or "", _Partition()), event.value
        leadership = partition.leaders[event.node] = _Leadership(
            (event.epochs or {}).get("leader_epoch", 0),
            tuple(value["isr"]),
            tuple(value.get("replicas", value["isr"])),
            value.get("min_isr") or 1,
        )
        if leadership.epoch >= partition.latest.epoch:
            partition.latest = leadership
        partition.epochs[event.node] = leadership.epoch
        partition.stopped.pop(event.node, None)
        self._update_partition(event.key or "", partition)

    def _on_leader_stop(self, event: Event) -> None:
        partition = self._partitions.get(event.key or "")
        if partition is None or event.node is None:
            return
        if event.f == "follower-start":
            partition.epochs[event.node] = (event.epochs or {}).get("leader_epoch", 0)
            partition.stopped.pop(event.node, None)
        ended = partition.leaders.pop(event.node, None)
        if ended is partition.latest and event.value.get("deleted"):
            self._forget(event.key or "")
        else:
            # A successor that does not take over is as likely a cause as the leader that resigned.
            gone = () if ended is None else (event.node, event.value.get("leader"))
            self._update_partition(event.key or "", partition, *gone)

    def _leadership(self, event: Event) -> _Leadership | None:
        """Return the leadership of the event's broker, if it leads the event's partition."""
        partition = self._partitions.get(event.key or "")
        return None if partition is None or event.node is None else partition.leaders.get(event.node)

    def _on_isr_change(self, event: Event) -> None:
        leadership = self._leadership(event)
        if leadership is not None:
            leadership.isr = tuple(event.value["isr"])
            self._update_partition(event.key or "", self._partitions[event.key or ""])

    def _appended(self, event: Event) -> None:
        leadership = self._leadership(event) if self._reach.has_holds else None
        if leadership is not None:
            leadership.appends.append((event.value["base_offset"], event.time_us))

    def _committed(self, event: Event) -> None:
        """A leader committed records with enough replicas, which ends an outage of writes.

        Another one may begin at once: a follower that is down can have fetched these records before.
        """
        leadership, name = self._leadership(event), event.key or ""
        if leadership is None or event.node is None:
            return
        if (WRITES, name) in self._open and len(leadership.isr) >= leadership.min_isr:
            self._record(WRITES, name, True, (), None)
            self._update_partition(name, self._partitions[name])
        # Each of the records has reached every ISR member since its append, so these connections worked then.
        committed_us = [time_us for offset, time_us in leadership.appends if offset < event.value["high_watermark"]]
        if committed_us:
            del leadership.appends[: len(committed_us)]
            for member in event.value["isr"]:
                link = (event.node, member)
                self._fetch_passed_us[link] = max(committed_us[-1], self._fetch_passed_us.get(link, 0))
            self._update_all()

    def _loaded(self, event: Event) -> None:
        assert event.node is not None
        partition = self._partitions.setdefault(event.key or "", _Partition())
        partition.coordinators[event.node] = None
        self._update_partition(event.key or "", partition)

    def _unloaded(self, event: Event) -> None:
        partition = self._partitions.get(event.key or "")
        if partition is not None and event.node in partition.coordinators:
            del partition.coordinators[event.node]
            self._update_partition(event.key or "", partition, event.node)

    def _on_subscribe(self, event: Event) -> None:
        """A client subscribes, so the partition of the offsets topic that holds its group is needed."""
        if event.type == INVOKE:
            count = int(self._properties.get("offsets.topic.num.partitions", 50))
            self._group_partitions[f"{OFFSETS_TOPIC}-{group_partition(event.key or '', count)}"] = None

    def _deleted(self, event: Event) -> None:
        """A topic that a client asked to delete has no outages."""
        if event.type == INVOKE:
            for name in [name for name in self._partitions if name.rpartition("-")[0] == event.key]:
                self._forget(name)

    def _forget(self, name: str) -> None:
        del self._partitions[name]
        for what in SERVICES:
            self._open.pop((what, name), None)
            self._served.pop((what, name), None)

    # --- availability ---------------------------------------------------------------------------------------------

    def _update_all(self, gone: int | None = None) -> None:
        self._update_controller(gone)
        for name, partition in self._partitions.items():
            self._update_partition(name, partition, gone)

    def _update_controller(self, gone: int | None = None) -> None:
        node = self._controller[1]
        quorum = self._quorum if self._is_zk else self._voters.get(node, self._quorum)
        works = (
            node is not None
            and self._reach.runs(node)
            and (
                self._has_session(node)
                if self._is_zk
                else self._reach.reaches_majority(node, quorum, self._quorum_passed_us)
            )
        )
        timeout = "zookeeper.session.timeout.ms" if self._is_zk else "controller.quorum.fetch.timeout.ms"
        self._record(CONTROLLER, None, works, (node, gone, *quorum), timeout)

    def _has_session(self, node: int) -> bool:
        """Return whether a ZooKeeper-mode controller reaches a server that can lead a majority or follow its leader."""
        reach = self._reach
        can_lead = [one for one in self._quorum if reach.runs(one) and reach.reaches_majority(one, self._quorum)]
        return any(
            reach.connected(node, server) and reach.connected(server, leader)
            for server in self._quorum
            for leader in can_lead
        )

    def _update_partition(self, name: str, partition: _Partition, *gone: int | None) -> None:
        serving = sorted(filter(self._serves, partition.leaders), key=lambda node: partition.leaders[node].epoch)
        if serving:
            partition.led = serving[-1]
        nodes = (partition.led, *gone)
        takes_over = self._failover_setting(name, partition)
        self._record(LEADER, name, bool(serving), nodes, takes_over)
        blocked = [self._blocks_writes(partition, leader) for leader in serving]
        missing, setting = (blocked[-1] if blocked else None) or ([], takes_over)
        self._record(WRITES, name, None in blocked, (*missing, *nodes), setting)
        if name.startswith(OFFSETS_TOPIC):
            works = any(map(self._serves, partition.coordinators))
            self._record(COORDINATOR, name, works, nodes, _LOADING if serving else takes_over)

    def _blocks_writes(self, partition: _Partition, leader: int) -> tuple[list[int], str | None] | None:
        """Return the replicas and the setting that prevent a leader from committing; None if it can commit."""
        own, reach = partition.leaders[leader], self._reach
        missing = [
            member
            for member in own.isr
            if member != leader
            and (
                member in partition.stopped
                or partition.epochs.get(member, -1) > own.epoch
                or not reach.connected(leader, member)
                or reach.is_stalled(leader, member, self._fetch_passed_us.get((leader, member), 0))
            )
        ]
        if len(own.isr) < own.min_isr:
            # The replicas that left the ISR are the cause, however long ago they left.
            return [*missing, *(replica for replica in own.replicas if replica not in own.isr)], "min.insync.replicas"
        return (missing, self._isr_shrink_setting()) if missing else None

    def _failover_setting(self, name: str, partition: _Partition) -> str | None:
        """Return the setting that delays a leader failover: a timeout, or a replication factor of 1."""
        if any(member != partition.led and self._reach.runs(member) for member in partition.latest.isr):
            return "zookeeper.session.timeout.ms" if self._is_zk else "broker.session.timeout.ms"
        if len(partition.latest.replicas) == 1:
            offsets = name.rpartition("-")[0] == OFFSETS_TOPIC
            return "offsets.topic.replication.factor" if offsets else "default.replication.factor"
        return None

    def _isr_shrink_setting(self) -> str:
        """Return the shorter of the two timeouts that remove an unresponsive replica from the ISR."""
        names = (
            "zookeeper.session.timeout.ms" if self._is_zk else "broker.session.timeout.ms",
            "replica.lag.time.max.ms",
        )
        return min(names, key=lambda name: float(self._properties.get(name, "inf")))

    def _record(
        self, what: str, key: str | None, works: bool, nodes: Iterable[int | None], setting: str | None
    ) -> None:
        place = (what, key)
        outage = self._open.get(place)
        if works:
            self._served[place] = None
            if outage is not None:
                del self._open[place]
                outage.until_us = self._now_us
                self._found.append(outage)
        elif outage is not None:
            # The latest obstacle counts. Example: writes wait for a replica to leave the ISR, which is then too small.
            outage.setting = outage.setting if setting == _LOADING else self._with_value(setting, key)
        elif place in self._served:
            fault = self._reach.fault_at(nodes, self._now_us)
            decides = None if fault is None or setting == _LOADING else self._with_value(setting, key)
            self._open[place] = Outage(what, key, self._now_us, self._now_us, True, fault, decides)

    def _with_value(self, setting: str | None, key: str | None) -> str | None:
        if setting is None:
            return None
        partition = self._partitions.get(key or "")
        latest = _Leadership() if partition is None else partition.latest
        by_topic = {
            "min.insync.replicas": latest.min_isr,
            "default.replication.factor": len(latest.replicas),
            "offsets.topic.replication.factor": len(latest.replicas),
        }
        value = str(by_topic.get(setting, self._properties.get(setting, "?")))
        if self._time_factor > 1 and setting.endswith(".ms") and value != "?":
            value = f"{float(value) * self._time_factor:.12g}"
        return f"{setting}={value}"
