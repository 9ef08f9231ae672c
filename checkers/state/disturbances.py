"""The one definition of a *disturbance*: a fault or an administrator's change, and the time to settle after it.

Example: broker 2 is isolated from 5 s to 8 s, and the run's timeouts let it return within 7 s. A read of a copy that
begins by 15 s may be as old as 5 s. A fault on a client disturbs only that client's requests, and an election only its
partition. In KRaft mode, a fault on a broker leaves the other brokers' copies alone. Any server's fault can fail any
request, because a client may ask any broker for metadata. Disturbances that overlap count as one.

A cluster also settles while one server is away and nothing else happens. That time is a *lull*.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER, has_known_timing, metadata_spread_us
from fencepost.checkers.state.client_calls import ClientCalls
from fencepost.checkers.state.event_index import EventIndex
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import index_of, topic_of

#: How long a change may take to reach every broker of a healthy cluster in real time, and in virtual time.
_REAL_SPREAD_US, _VIRTUAL_SPREAD_US = 5_000_000, 2_400_000
#: How long a coordinator's thread may be busy before it handles a change of its role.
BUSY_US = 1_000_000
#: A deposed coordinator may be seen this late, and may take as long to resign.
_RESIGNATION_US = 2_000_000
#: Without a fault, a broker resigns as coordinator within this time after its first fetch from its successor.
_PROMPT_RESIGNATION_US = 100_000
#: Kafka's default of request.timeout.ms and of socket.connection.setup.timeout.max.ms.
_CONNECTION_US = 30_000_000
#: The default of networkaddress.cache.ttl, for which a JVM uses an old address.
_CACHED_ADDRESS_US = 30_000_000
#: Kafka's default of default.api.timeout.ms.
_ADMIN_CALL_US = 60_000_000
_STOPS = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS
#: These can leave a partition or the quorum without a leader, although they have ended.
_DAMAGES = (
    Trait.WIPES_DISK | Trait.FAILS_LOG_DIRECTORY | Trait.CHANGES_BROKERS | Trait.CHANGES_VOTERS | Trait.FAILS_WRITES
)


class Span(NamedTuple):
    """The time of one disturbance, or of several that overlap."""

    from_us: int
    until_us: int

    def has(self, time_us: int) -> bool:
        return self.from_us <= time_us <= self.until_us


def merged(spans: Iterable[Span]) -> list[Span]:
    """Return the spans in order, with those that overlap as one."""
    result: list[Span] = []
    for span in sorted(spans):
        if result and span.from_us <= result[-1].until_us:
            result[-1] = Span(result[-1].from_us, max(span.until_us, result[-1].until_us))
        else:
            result.append(span)
    return result


def _without(spans: Iterable[Span], lulls: Iterable[Span]) -> list[Span]:
    result = merged(spans)
    for lull in lulls:
        parts = (
            (Span(one.from_us, min(one.until_us, lull.from_us)), Span(max(one.from_us, lull.until_us), one.until_us))
            for one in result
        )
        result = [part for pair in parts for part in pair if part.from_us <= part.until_us]
    return result


class Disturbances:
    """Says when copies may be stale, and when requests may fail. Ask only when the history has ended.

    spread_us: the time in which a change reaches every broker of a healthy cluster.
    """

    def __init__(self, header: Header, events: EventIndex, calls: ClientCalls) -> None:
        self._header, self._events, self._calls = header, events, calls
        real_us = _VIRTUAL_SPREAD_US if header.virtual_time else _REAL_SPREAD_US
        fetch_us = header.timing.get("replica_fetch_wait_max_us", 0)
        self.spread_us = real_us if header.target else 2 * metadata_spread_us(header) + fetch_us
        self._stale: dict[frozenset[int] | None, list[Span]] = {}
        self._elected: dict[str, list[Span]] = {}

    def setting_us(self, name: str, default_ms: int) -> int:
        """Return a property of the brokers or the consumers that is in milliseconds."""
        given = self._header.consumer_properties.get(name) or self._header.properties.get(name)
        return round(float(given or default_ms) * 1_000)

    @cached_property
    def clock_error_us(self) -> int:
        """By how much the faults can have moved a wall clock during the run."""
        errors_us = Counter[int]()
        for fault in self._faults:
            drift_us = fault.duration_us * abs(fault.rate_ppm) // 1_000_000
            errors_us.update(dict.fromkeys(fault.nodes, abs(fault.offset_us) + drift_us))
        # One clock can be behind when it stamps a record, and another ahead when it reads that.
        return sum(error_us for _, error_us in errors_us.most_common(2))

    # --- what can be stale --------------------------------------------------------------------------------------------

    def of_copies(self, brokers: Iterable[int] = ()) -> list[Span]:
        """Return when one of these brokers may answer from old metadata; without any, when any server may.

        A broker's copy depends only on itself and on the quorum. In ZooKeeper mode, any broker may be the controller.
        """
        header, asked = self._header, frozenset(brokers)
        reach = asked | {*header.controllers} if asked and not header.zookeepers else None
        if reach not in self._stale:
            faults = (fault for fault in self._faults if self._hits_server(fault) and _reaches(fault, reach))
            spans = [self._span(fault, self._return_us(fault)) for fault in faults]
            settle_us = self._session_us + self.spread_us
            spans += (*self._restarts(settle_us, reach), *self._early_returns(settle_us))
            self._stale[reach] = self._slow_work or _without(spans, (lull for _, lull in self._lulls))
        return self._stale[reach]

    def of_coordinator(self, group: str, read: Span) -> list[Span]:
        """Return when a deposed coordinator of the group cannot have known of its successor."""
        home = f"{OFFSETS_TOPIC}-{group_partition(group, self._offsets_partitions, self._header.coordinator_hash)}"
        if not self._header.is_real_kafka:
            return self._elections(home)
        is_calm = all(read.until_us < one.from_us or one.until_us < read.from_us for one in self.of_copies())
        exact = self._handovers(home) if is_calm else None
        return merged(self._depositions(home) if exact is None else exact)

    def of_leader(self, partition: str) -> list[Span]:
        """Return when a former leader of the partition may answer."""
        if self._header.is_real_kafka:
            return merged([*self.of_copies(), *self._moves(partition)])
        return self._elections(partition)

    # --- what can fail ------------------------------------------------------------------------------------------------

    def of_requests(self, client: int | None, needed: Iterable[str], can_spare_broker: bool = False) -> list[Span]:
        """Return when a client's requests may fail, if they need these topics or partitions."""
        own = (fault for fault in self._faults if not self._hits_server(fault) and client in _nodes_of(fault))
        spans = [self._span(fault, self._recovery_us(fault)) for fault in own]
        lulls = (lull for node, lull in self._lulls if can_spare_broker or node not in self._header.brokers)
        moves = (span for name in needed for span in self._moves(name))
        return self._slow_work or merged([*_without(self._outages, lulls), *spans, *moves])

    def of_admin_call(self, call: Span) -> list[Span]:
        """Return how long a call of Java's Admin may wait for a server that fell silent during it.

        An idle KafkaAdminClient can miss request.timeout.ms, and is bound only by the deadline of the call (KIP-533).
        """
        is_hit = any(call.has(fault.time_us) and _leaves_connections(fault) for fault in self._faults)
        return [Span(call.from_us, min(call.until_us, call.from_us + _ADMIN_CALL_US + BUSY_US))] if is_hit else []

    @cached_property
    def _outages(self) -> list[Span]:
        spans = [Span(0, self._session_us + self.spread_us), *self._restarts(self._recovery_us(None))]
        for fault in filter(self._hits_server, self._faults):
            does_damage = fault.asked or fault.beyond or fault.log is not None or has_trait(fault.f, _DAMAGES)
            spans.append(self._span(fault, NEVER if does_damage else self._recovery_us(fault)))
        changes = self._calls.of(ev.UnregisterBroker, ev.AddController, ev.RemoveController)
        spans += [self._until_recovered(call.asked.time_us, NEVER) for call in changes if not call.has_failed]
        return spans

    @cached_property
    def _lulls(self) -> list[tuple[int, Span]]:
        """Each server that a fault has taken out of a calm cluster, and the time in which the others have settled."""
        lulls = []
        for fault in self._faults:
            if (node := self._spared_by(fault)) is None:
                continue
            stop = next(self._events.later(fault.index, ev.NodeStopped, node=node), None)
            own_us = fault.time_us, stop.time_us if stop and has_trait(fault.f, _STOPS) else fault.time_us
            others = [span for span in self._outages if span.from_us not in own_us]
            is_alone = sum(one.time_us in own_us for one in self._faults) == 1
            if is_alone and not any(span.has(fault.time_us) for span in others):
                from_us = fault.time_us + self._return_us(fault) + (self._lag_us if node in self._header.brokers else 0)
                ends_us = [
                    self._span(fault, 0).until_us,
                    *(one.from_us for one in others if one.from_us > fault.time_us),
                ]
                ends_us += (start.time_us for start in self._events.later(fault.index, ev.NodeStarted, node=node))
                if from_us < min(ends_us):
                    lulls.append((node, Span(from_us, min(ends_us))))
        return lulls

    def _spared_by(self, fault: ev.Injected) -> int | None:
        """Return the one server that a fault silences, if the others can do without it."""
        header = self._header
        is_silent = has_trait(fault.f, _STOPS | Trait.PAUSES_PROCESS) or fault.f == "isolate"
        if not is_silent or len(fault.nodes) != 1 or has_trait(fault.f, _DAMAGES) or header.mode == "migration":
            return None
        node, quorum = fault.nodes[0], header.zookeepers or header.voters
        if node in header.brokers:  # Clients would wait for a broker that keeps its connections.
            return None if node in quorum or _leaves_connections(fault) else node
        return node if node in quorum and len(quorum) > 2 else None

    # --- the nemesis and the administrators ---------------------------------------------------------------------------

    @cached_property
    def _faults(self) -> list[ev.Injected]:
        """The faults on nodes. Those that only make an administrator's request count as that request."""
        return [fault for fault in self._events.all(ev.Injected) if fault.error is None and _nodes_of(fault)]

    @property
    def _slow_work(self) -> list[Span]:
        """With simulated work, even a healthy server can be late."""
        return [] if self._header.is_real_kafka or has_known_timing(self._header) else [Span(0, NEVER)]

    def _hits_server(self, fault: ev.Injected) -> bool:
        clients = set(self._header.clients)
        if fault.links:
            return any(clients.isdisjoint(link) for link in fault.links)
        return not clients.issuperset(fault.nodes)

    def _span(self, fault: ev.Injected, settle_us: int) -> Span:
        """Return the time of a fault, with its effect on messages and disks, and the time to settle."""
        heals = self._events.all(ev.Heal)
        if any(fault.remains and set(heal.outside) & _nodes_of(fault) for heal in heals):
            return Span(fault.time_us, NEVER)
        marks = [*heals, *(mark for mark in self._events.all(ev.EndedEarly) if mark.ended == fault.fault)]
        planned_us = NEVER if fault.remains else fault.time_us + fault.duration_us
        end_us = min([planned_us, *(mark.time_us for mark in marks if mark.index > fault.index)])
        end_us += _CACHED_ADDRESS_US * fault.new_address
        return self._until_recovered(fault.time_us, end_us + fault.latency_us + fault.delay_us + settle_us)

    def _until_recovered(self, from_us: int, until_us: int) -> Span:
        """Nothing has to settle any more once the nemesis has seen all servers recover, unless one stays away."""
        if not any(heal.outside for heal in self._events.all(ev.Heal)):
            marks = (mark for mark in self._events.all(ev.Recovered) if mark.time_us >= from_us)
            until_us = min([until_us, *(mark.time_us + self.spread_us for mark in marks)])
        return Span(from_us, min(until_us, NEVER))

    def _restarts(self, settle_us: int, servers: Collection[int] | None = None) -> Iterator[Span]:
        """Yield the time in which each server was down, also for an upgrade or a migration."""
        for stop in self._events.all(ev.NodeStopped, ev.UpgradeRestart):
            if stop.node not in self._header.clients and (servers is None or stop.node in servers):
                start = self._events.following(stop, ev.NodeStarted)
                yield self._until_recovered(stop.time_us, NEVER if start is None else start.time_us + settle_us)

    def _early_returns(self, settle_us: int) -> Iterator[Span]:
        """Yield the time from each broker's return to ZooKeeper mode until the operator deletes /controller.

        In a rollback in the wrong order, no controller sends metadata to such a broker (KIP-866).
        """
        steps = self._events.all(ev.MigrationStep)
        for step in (one for one in steps if one.step == "zookeeper"):
            deletion = next((one for one in steps if one.step == "delete-znodes" and one.index > step.index), None)
            if deletion is not None:
                yield self._until_recovered(step.time_us, deletion.time_us + settle_us)

    def _moves(self, name: str) -> list[Span]:
        return self._moves_by_name.get(name, [])

    @cached_property
    def _moves_by_name(self) -> dict[str, list[Span]]:
        """By partition and by topic, the elections and reassignments."""
        moves: dict[str, list[Span]] = {}
        for call in self._calls.of(ev.ElectLeader, ev.Reassign):
            if not call.has_failed:
                span = Span(call.asked.time_us, call.answer.time_us + self.spread_us)
                for name in (call.asked.key, topic_of(call.asked.key)):
                    moves.setdefault(name, []).append(span)
        return moves

    # --- the times to settle ------------------------------------------------------------------------------------------

    @cached_property
    def _session_us(self) -> int:
        on_zookeeper = self.setting_us("zookeeper.session.timeout.ms", 18_000) if self._header.zookeepers else 0
        return max(on_zookeeper, self.setting_us("broker.session.timeout.ms", 9_000) if self._has_quorum else 0)

    @property
    def _has_quorum(self) -> bool:
        return bool(self._header.controllers) or not self._header.zookeepers

    def _return_us(self, fault: ev.Injected) -> int:
        """Return the time after a fault in which every server catches up with the metadata."""
        if parts := self._header.recovery_us:
            return parts["quorum"] + parts["brokers"] + parts["connections"] * _leaves_connections(fault)
        return max(self._session_us, _CONNECTION_US * _leaves_connections(fault)) + self.spread_us

    def _recovery_us(self, fault: ev.Injected | None) -> int:
        """Return the time after a fault or a restart in which clients are served again."""
        has_timeouts = fault is not None and _leaves_connections(fault)
        if parts := self._header.recovery_us:
            return sum(parts.values()) - (0 if has_timeouts else parts["connections"])
        return self._session_us + self._lag_us + self.spread_us + (self._silence_us if has_timeouts else 0)

    @cached_property
    def _silence_us(self) -> int:
        """The time after which every client and follower has given up a connection that stays silent.

        A replica fetcher sleeps for request.timeout.ms, and then checks whether more than that has passed
        (NetworkClientUtils.sendAndReceive). If it wakes up on time, it sleeps once more.
        """
        return max(_CONNECTION_US, 2 * int(self._header.properties.get("request.timeout.ms", 30_000)) * 1_000)

    @cached_property
    def _lag_us(self) -> int:
        """The time in which a leader drops a silent follower."""
        return self.setting_us("replica.lag.time.max.ms", 30_000) * 3 // 2

    # --- coordinators -------------------------------------------------------------------------------------------------

    @cached_property
    def _offsets_partitions(self) -> int:
        keys = {one.key for one in self._events.all(ev.LeaderSeen, ev.LeaderStart)}
        return max((index_of(key) + 1 for key in keys if topic_of(key) == OFFSETS_TOPIC), default=1)

    def _elections(self, home: str) -> list[Span]:
        """Return the time from each election until it has spread, or the disturbance that it is part of has ended.

        The controller also elects by itself (auto.leader.rebalance.enable). So a successor's start dates the election,
        but the former leader has no say in when it should have resigned.
        """
        if home not in self._elected:
            starts = [
                Span(one.time_us, one.time_us + self.spread_us) for one in self._events.all(ev.LeaderStart, key=home)
            ]
            ends = merged([*starts[1:], *self.of_copies()])
            spans = (
                Span(own.from_us, end.until_us + BUSY_US) for own in starts[1:] for end in ends if end.has(own.from_us)
            )
            self._elected[home] = merged(spans)
        return self._elected[home]

    def _depositions(self, home: str) -> Iterator[Span]:
        """Yield each time in which a running broker told the polls that it leads, and another named its successor."""
        own, newest = self._events.all(ev.LeaderSeen, key=home), None
        for position, seen in enumerate(own):
            if newest is not None and seen.leader_epoch <= newest.leader_epoch:
                continue
            if newest is not None and seen.node != newest.node:
                later = (one for one in own[position:] if one.leader_epoch >= seen.leader_epoch)
                told = next((one for one in later if one.told_by == newest.node), None)
                stop = self._events.following(newest, ev.NodeStopped)
                if (end_us := min((end.time_us for end in (told, stop) if end), default=NEVER)) >= seen.time_us:
                    yield Span(seen.time_us - _RESIGNATION_US, end_us + _RESIGNATION_US)
            newest = seen

    def _handovers(self, home: str) -> list[Span] | None:
        """Return the same from the brokers' messages, which is more exact. None if those are unknown."""
        starts, spans = self._events.all(ev.LeaderStart, key=home), []
        for start in starts:
            successor = next((one for one in starts if one.leader_epoch > start.leader_epoch), None)
            if successor is not None and successor.node != start.node:
                # A broker that is no replica any more never fetches, so only the polls show what it knows.
                if (told := self._events.following(start, ev.LeaderStart, ev.FollowerStart, key=home)) is None:
                    return None
                spans.append(Span(successor.time_us, told.time_us + _PROMPT_RESIGNATION_US))
        return spans if starts else None


def _nodes_of(fault: ev.Injected) -> set[int]:
    return {*fault.nodes, *(node for link in fault.links or () for node in link)}


def _reaches(fault: ev.Injected, servers: frozenset[int] | None) -> bool:
    """Whether a fault hits one of these servers, or a link between two of them. None stands for all servers."""
    if servers is None:
        return True
    return any(map(servers.issuperset, fault.links)) if fault.links else not servers.isdisjoint(fault.nodes)


def _leaves_connections(fault: ev.Injected) -> bool:
    """Whether peers may have to wait for a timeout, because nothing tells them that a connection is gone."""
    is_closing = fault.f == "kill" or has_trait(fault.f, Trait.SHUTS_DOWN_PROCESS | Trait.RESETS_CONNECTIONS)
    return fault.new_address or not is_closing
