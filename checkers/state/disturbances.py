"""Says when a correct cluster may fail requests, or answer from stale metadata.

The rules about what clients see are strict, except during a *disturbance*: a fault or an administrator's change, and
the time that the cluster needs to settle afterwards. A *copy* is the metadata that one server has cached.

Example: broker 2 is isolated from 5 s to 8 s, and with the run's timeouts it must catch up within 7 s. Until 15 s,
broker 2 may then answer with the metadata of 5 s.

A fault on a client disturbs only that client's requests, and an election only its partition. In KRaft mode, a fault on
a broker does not affect the other brokers' copies. Any server's fault can fail a request whose client must look up
metadata, because the client may ask any broker. Disturbances that overlap count as one.

A server that is only absent, such as a killed broker, disturbs the cluster when it leaves and when it returns. In
between, it disturbs only the quorums and partitions that cannot work without it (see `shortages`). `time_limits`
defines the times to settle.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property

from fencepost.checkers.core.observations import NEVER, has_known_timing
from fencepost.checkers.state.client_calls import ClientCalls
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.shortages import Absence, Shortages
from fencepost.checkers.state.spans import ALWAYS, Span, merged, overlapping, within
from fencepost.checkers.state.time_limits import BUSY_US, TimeLimits
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import FAILS_IO, Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import index_of, topic_of

#: Metadata polls may show a coordinator's successor this late, and the deposed coordinator may take as long to resign.
_RESIGNATION_US = 2_000_000
#: Without a fault, a broker resigns as coordinator within this time after its first fetch from its successor.
_PROMPT_RESIGNATION_US = 100_000
#: The default of networkaddress.cache.ttl, for which a JVM uses an old address.
_CACHED_ADDRESS_US = 30_000_000
#: Kafka's default of default.api.timeout.ms.
_ADMIN_CALL_US = 60_000_000
_STOPS = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS
#: A broker does not use a log directory again until it restarts.
_FAILS_DISK = Trait.FAILS_LOG_DIRECTORY | FAILS_IO


class Disturbances:
    """Says when copies may be stale, and when requests may fail. Ask only when the history has ended."""

    def __init__(self, header: Header, events: EventIndex, calls: ClientCalls, limits: TimeLimits) -> None:
        self._header, self._events, self._calls, self._limits = header, events, calls, limits
        self._stale: dict[frozenset[int] | None, list[Span]] = {}
        self._of_reach: dict[frozenset[int] | None, list[Span]] = {}
        self._of_clients: dict[int | None, list[Span]] = {}
        self._of_leaders: dict[str, list[Span]] = {}
        self._elected: dict[str, list[Span]] = {}
        self._of_objects: dict[str, list[Span]] = {}

    @cached_property
    def clock_error_us(self) -> int:
        """By how much the faults can have moved a wall clock during the run."""
        errors_us = Counter[int]()
        for fault in self._faults:
            drift_us = fault.duration_us * abs(fault.rate_ppm) // 1_000_000
            errors_us.update(dict.fromkeys(fault.nodes, abs(fault.offset_us) + drift_us))
        # One node's clock can be behind when it stamps a record, and another's ahead when it evaluates that timestamp.
        return sum(error_us for _, error_us in errors_us.most_common(2))

    # --- what can be stale --------------------------------------------------------------------------------------------

    def of_copies(self, brokers: Iterable[int] = ()) -> list[Span]:
        """Return when one of these brokers may answer from old metadata; without any, when any server may.

        A broker's copy depends only on itself and on the quorum. In ZooKeeper mode, any broker may be the controller.
        """
        header, asked = self._header, frozenset(brokers)
        sources = asked | {*header.controllers} if asked and not header.zookeepers else None
        if sources not in self._stale:
            settle_us = self._limits.catch_up_us
            spans = [*self._of_servers(settle_us, sources, self._limits.start_us), *self._early_returns(settle_us)]
            # When a paused broker resumes, it sends the responses that it had prepared before the pause.
            spans += (span for node, span in self._silent_brokers if sources is None or node in sources)
            self._stale[sources] = self._slow_work or merged(spans)
        return self._stale[sources]

    def of_coordinator(self, group: str, read: Span) -> list[Span]:
        """Return when a deposed coordinator of the group cannot have known of its successor.

        read: the time of the request to check. If no disturbance overlaps it, the more exact `_handovers` applies.
        """
        partition = f"{OFFSETS_TOPIC}-{group_partition(group, self._offsets_partitions, self._header.coordinator_hash)}"
        if not self._header.is_real_kafka:
            return self._elections(partition)
        is_calm = all(read.until_us < span.from_us or span.until_us < read.from_us for span in self.of_copies())
        handovers = self._handovers(partition) if is_calm else None
        return merged(self._depositions(partition) if handovers is None else handovers)

    def of_leader(self, partition: str) -> list[Span]:
        """Return when a former leader of the partition may answer."""
        if self._header.is_real_kafka:
            return merged([*self.of_copies(), *self._moves(partition)])
        return self._elections(partition)

    # --- what can fail ------------------------------------------------------------------------------------------------

    def of_requests(self, client: int | None, needed: Iterable[str]) -> list[Span]:
        """Return when a client's requests may fail, if they need these topics or partitions."""
        return merged([*self.of_servers(needed), *self.of_client(client)])

    def of_servers(self, needed: Iterable[str]) -> list[Span]:
        """Return when the servers may fail the requests that need these topics or partitions."""
        return merged([*self._outages(None), *(span for name in needed for span in self._of_object(name))])

    def of_known_leader(self, partition: str) -> list[Span]:
        """Return when a request may fail at a partition's leader, if its client knows that leader.

        In KRaft mode a broker serves its partitions without the controllers and the other brokers. So faults on those
        servers count only once a fault hits a replica, or the partition has changed. They can then delay the election
        of a new leader, or the metadata update that announces that leader.
        """
        if partition not in self._of_leaders:
            self._of_leaders[partition] = self._find_for_known_leader(partition)
        return self._of_leaders[partition]

    def _find_for_known_leader(self, partition: str) -> list[Span]:
        header, replicas, of_any_server = (
            self._header,
            self._shortages.replicas_of(partition),
            self.of_servers([partition]),
        )
        if header.zookeepers or header.steps or header.has_simulated_store or self._slow_work or not replicas:
            return of_any_server
        failover_us = self._limits.failover_us
        relevant = [*self._of_nodes(failover_us, frozenset({*replicas, *header.clients}), failover_us)]
        relevant += (Span(0, self._limits.start_us), *self._of_object(partition))
        direct_hits = merged([*relevant, *(Span(time_us, time_us) for time_us in self._shortages.changes(partition))])
        for outage in merged([*of_any_server, *self.silences]):
            if (first := overlapping(outage, direct_hits)) is not None:
                relevant += within(of_any_server, [Span(first.from_us, outage.until_us)])
        return merged(relevant)

    def of_replicas(self, partition: str) -> list[Span]:
        """Return when a partition's ISR may be too small. That depends only on its replicas and on the quorum."""
        header, replicas = self._header, self._shortages.replicas_of(partition)
        reach = frozenset({*replicas, *header.controllers}) if replicas and not header.zookeepers else None
        return merged([*self._outages(reach), *self._of_object(partition)])

    def of_client(self, client: int | None) -> list[Span]:
        """Return when a fault on a client, or on its links, may fail its requests."""
        if client not in self._of_clients:
            own = (fault for fault in self._faults if not self._hits_server(fault) and client in _nodes_of(fault))
            self._of_clients[client] = merged(
                self._settled(self._time_of(fault), self._after_us(fault)) for fault in own
            )
        return self._of_clients[client]

    def of_faults(self, client: int | None) -> list[Span]:
        """Return when a fault, or an operator's restart of a server, may fail a client's request."""
        failover_us = self._limits.failover_us
        of_servers = [*self._of_servers(failover_us, None, failover_us), *self._early_returns(failover_us)]
        return merged([*of_servers, *self.of_migration(), *self.of_client(client)])

    def of_server_faults(self) -> list[Span]:
        """Return the times of the faults that hit a server, without any time to settle."""
        return [self._time_of(fault) for fault in self._faults if self._hits_server(fault)]

    def cuts_of_client(self, client: int | None) -> list[tuple[Span, set[int]]] | None:
        """Return when a client is cut off from which nodes, or None if it also suffers another kind of fault."""
        own = [fault for fault in self._faults if not self._hits_server(fault) and client in _nodes_of(fault)]
        if not all(fault.links and has_trait(fault.f, Trait.CUTS_LINKS) for fault in own):
            return None
        return [(self._time_of(fault).extended(self._after_us(fault)), set(_nodes_of(fault))) for fault in own]

    def of_absent_brokers(self) -> list[Span]:
        """Return when a request may fail that needs every broker, such as a deletion in ZooKeeper mode."""
        return [self._settled(span) for span in self._shortages.of_brokers()]

    def of_failed_disks(self) -> list[Span]:
        """Return when a broker may run without a log directory."""
        return [self._settled(absence.span) for absence in self._failed_disks]

    def of_reassignments(self, topic: str) -> list[Span]:
        """Return when a partition of the topic is being reassigned."""
        return [self._settled(span) for span in self._shortages.reassignments(topic)]

    @cached_property
    def silences(self) -> list[Span]:
        """When a broker is absent without closing its connections.

        The cluster must keep working without that broker. But a client can try it first in any attempt, and time out.
        With simulated processing times (`_slow_work`), any server can appear silent.
        """
        return merged([*self._slow_work, *(span for _, span in self._silent_brokers)])

    def of_admin_call(self, call: Span) -> list[Span]:
        """Return how long a call of Java's Admin may wait for a server that fell silent during it.

        An idle KafkaAdminClient can miss request.timeout.ms, and is bound only by the deadline of the call (KIP-533).
        """
        is_hit = any(call.has(fault.time_us) and not _closes_connections(fault) for fault in self._faults)
        return [Span(call.from_us, min(call.until_us, call.from_us + _ADMIN_CALL_US + BUSY_US))] if is_hit else []

    def last_hit_us(self, time_us: int) -> int:
        """Return until when the faults that began by `time_us` can have dropped a message to a running node."""
        faults = (fault for fault in self._faults if fault.time_us <= time_us)
        return max(
            (fault.time_us if has_trait(fault.f, _STOPS) else self._time_of(fault).until_us for fault in faults),
            default=0,
        )

    def of_migration(self) -> list[Span]:
        """Return when metadata changes may fail, because a migration from ZooKeeper is in progress (KIP-866)."""
        steps = self._events.all(ev.MigrationStep)
        if not steps:
            return []
        return [self._settled(Span(steps[0].time_us, steps[-1].time_us if self._is_migrated else NEVER))]

    @property
    def _is_migrated(self) -> bool:
        steps = self._events.all(ev.MigrationStep)
        return {step.node_ for step in steps if step.step == "finalise-controller"} >= {*self._header.controllers}

    def _outages(self, reach: frozenset[int] | None) -> list[Span]:
        """Return the disturbances of the servers in `reach` (None for all), and those that affect every server.

        The latter include the cluster's start, a lost majority, and a change of the voters or a step of a procedure.
        """
        if reach not in self._of_reach:
            self._of_reach[reach] = self._find_outages(reach)
        return self._of_reach[reach]

    def _find_outages(self, reach: frozenset[int] | None) -> list[Span]:
        limits = self._limits
        spans = [Span(0, limits.start_us), *self._of_servers(limits.failover_us, reach, limits.failover_us)]
        changes = self._calls.of(ev.UnregisterBroker, ev.AddController, ev.RemoveController)
        spans += (self._settled(call.span) for call in changes if not call.has_failed)
        spans += (self._settled(Span(step.time_us, step.time_us)) for step in self._events.all(ev.MigrationStep))
        spans += self._early_returns(limits.failover_us)
        if self._header.steps:  # The rules about procedures check the time of the steps.
            spans += (self._settled(Span(0, heal.time_us)) for heal in self._events.all(ev.Heal))
        return merged([*spans, *map(self._settled, self._slow_work)])

    def _of_object(self, name: str) -> list[Span]:
        """Return the shortages of a partition or a topic, its elections and its reassignments."""
        if name not in self._of_objects:
            spans = list(map(self._settled, self._shortages.of(name)))
            # If the history has the committed metadata, only a committed move of a partition is a disturbance.
            # Otherwise each request for an election or a reassignment would explain its own failure.
            spans += () if self._events.all(ev.MetadataApplied) else self._moves(name)
            spread_us = self._limits.spread_us
            spans += (Span(time_us, time_us + spread_us) for time_us in self._shortages.moves(name))
            if name in INTERNAL_TOPICS or topic_of(name) in INTERNAL_TOPICS:
                # After each of these, the topic's coordinators must load their state. A broker creates an internal
                # topic only when the first client looks for a coordinator, so that client waits for the creation.
                spans = [span.extended(BUSY_US) for span in spans]
                created_us = min(self._shortages.moves(name), default=0)
                spans.append(Span(max(0, created_us - self._limits.response_us), created_us))
            self._of_objects[name] = merged(spans)
        return self._of_objects[name]

    # --- the nemesis and the administrators ---------------------------------------------------------------------------

    def _of_servers(self, settle_us: int, reach: frozenset[int] | None, restart_us: int) -> Iterator[Span]:
        """Yield the disturbances of `_of_nodes`, and the times without a majority."""
        yield from self._of_nodes(settle_us, reach, restart_us)
        yield from (self._settled(span, 0, settle_us) for span in self._shortages.of_quorums())

    def _of_nodes(self, settle_us: int, reach: frozenset[int] | None, restart_us: int) -> Iterator[Span]:
        """Yield the disturbances of these servers, or of all.

        settle_us: how long each disturbance outlasts its cause.
        restart_us: replaces `settle_us` after the stop or the start of a broker that is not also a controller.
        """
        for fault in self._faults:
            if self._hits_server(fault) and _reaches(fault, reach):
                time = self._time_of(fault)
                whole = self._settled(time, self._after_us(fault), settle_us)
                if self._removed_by(fault):
                    timeouts_us = 0 if _closes_connections(fault) else self._limits.silence_us
                    yield Span(time.from_us, min(whole.until_us, time.from_us + timeouts_us + settle_us))
                    yield Span(min(time.until_us, whole.until_us), whole.until_us)
                else:
                    yield whole
        for node, (stopped_us, started_us), _ in self._downtimes:
            if reach is None or node in reach:
                after_us = settle_us if node in (*self._header.controllers, *self._header.zookeepers) else restart_us
                yield from (self._settled(Span(at_us, at_us), 0, after_us) for at_us in (stopped_us, started_us))

    @cached_property
    def _faults(self) -> list[ev.Injected]:
        """The faults on nodes and links. A fault that only sends an admin request is covered by that request."""
        return [fault for fault in self._events.all(ev.Injected) if fault.error is None and _nodes_of(fault)]

    @property
    def _slow_work(self) -> list[Span]:
        """The whole run, if `fencepost.work.*` simulates processing times: even a healthy server can then be late."""
        return [] if self._header.is_real_kafka or has_known_timing(self._header) else [ALWAYS]

    def _hits_server(self, fault: ev.Injected) -> bool:
        clients = set(self._header.clients)
        if fault.links:
            return any(clients.isdisjoint(link) for link in fault.links)
        return not clients.issuperset(fault.nodes)

    def _time_of(self, fault: ev.Injected) -> Span:
        """Return the time of a fault, with its effect on messages, disks and cached addresses."""
        heals = self._events.all(ev.Heal)
        if any(fault.remains and set(heal.outside) & _nodes_of(fault) for heal in heals):
            return Span(fault.time_us, NEVER)
        marks = [*heals, *(mark for mark in self._events.all(ev.EndedEarly) if mark.ended == fault.fault)]
        planned_us = NEVER if fault.remains else fault.time_us + fault.duration_us
        end_us = min([planned_us, *(mark.time_us for mark in marks if mark.index > fault.index)])
        return Span(fault.time_us, end_us).extended(
            fault.latency_us + fault.delay_us + _CACHED_ADDRESS_US * fault.new_address
        )

    def _after_us(self, fault: ev.Injected) -> int:
        """Return how long connections can stay silent after a fault has ended."""
        if _closes_connections(fault):
            return 0
        if fault.new_address or has_trait(fault.f, _STOPS | Trait.LOSES_PACKETS | Trait.CHANGES_VOTERS):
            return self._limits.silence_us
        if not has_trait(fault.f, Trait.CUTS_LINKS):
            return 0
        # The cut can swallow the reset with which a host announces the end of its process.
        time, nodes = self._time_of(fault), _nodes_of(fault)
        if any(stop.node in nodes and time.has(stop.time_us) for stop in self._events.all(ev.NodeStopped)):
            return self._limits.silence_us
        return self._limits.retransmission_us(time.length_us)

    def _settled(self, cause: Span, silence_us: int = 0, settle_us: int | None = None) -> Span:
        """Return the time of a cause, and the time to settle after it; by default that of a failover.

        The time to settle ends early when the nemesis has seen all servers recover, unless a permanent fault remains.
        """
        span = cause.extended(silence_us + (self._limits.failover_us if settle_us is None else settle_us))
        if any(heal.outside for heal in self._events.all(ev.Heal)):
            return span
        marks = (mark for mark in self._events.all(ev.Recovered) if mark.time_us >= span.from_us)
        return Span(span.from_us, min([span.until_us, *(mark.time_us + self._limits.spread_us for mark in marks)]))

    def _early_returns(self, settle_us: int) -> Iterator[Span]:
        """Yield the time from each broker's return to ZooKeeper mode until the operator deletes /controller.

        In a rollback in the wrong order, no controller sends metadata to such a broker (KIP-866).
        """
        steps = self._events.all(ev.MigrationStep)
        for step in (step for step in steps if step.step == "zookeeper"):
            deletion = next((later for later in steps if later.step == "delete-znodes" and later > step), None)
            if deletion is not None:
                yield self._settled(Span(step.time_us, deletion.time_us), 0, settle_us)

    def _moves(self, name: str) -> list[Span]:
        """Return the elections and reassignments that clients have requested for a partition or a topic."""
        return [
            call.span.extended(self._limits.spread_us)
            for call in self._calls.of(ev.ElectLeader, ev.Reassign)
            if not call.has_failed and name in (call.asked.key, topic_of(call.asked.key))
        ]

    # --- absent servers -----------------------------------------------------------------------------------------------

    def _removed_by(self, fault: ev.Injected) -> Collection[int]:
        """Return the servers that a fault takes away, if it does nothing else.

        An isolated broker is not absent if clients still reach it. It serves them old metadata.
        """
        if has_trait(fault.f, _STOPS | Trait.PAUSES_PROCESS) and not has_trait(fault.f, Trait.CHANGES_BROKERS):
            return fault.nodes
        if fault.f != "isolate":
            return ()
        brokers, links = set(self._header.brokers).intersection(fault.nodes), set(map(tuple, fault.links or ()))
        is_hidden = all((client, broker) in links for broker in brokers for client in self._header.clients)
        return fault.nodes if is_hidden else ()

    @cached_property
    def _silent_brokers(self) -> list[tuple[int, Span]]:
        brokers = {*self._header.brokers, *(start.node for start in self._events.all(ev.LeaderStart))}
        silencing = (fault for fault in self._faults if not _closes_connections(fault))
        removed = ((node, fault) for fault in silencing for node in self._removed_by(fault))
        return [(node, self._time_of(fault)) for node, fault in removed if node in brokers]

    @cached_property
    def _downtimes(self) -> list[Absence]:
        """The times in which servers were down, also for an upgrade or a migration."""
        stops = self._events.all(ev.NodeStopped, ev.UpgradeRestart)
        servers = (stop for stop in stops if stop.node not in self._header.clients)
        return [Absence(stop.node, self._until_start(stop.node, stop.time_us, stop.time_us)) for stop in servers]

    @cached_property
    def _failed_disks(self) -> list[Absence]:
        absences: list[Absence] = []
        for fault in (fault for fault in self._faults if has_trait(fault.f, _FAILS_DISK)):
            time = self._time_of(fault)
            partitions = fault.partitions if has_trait(fault.f, Trait.FAILS_LOG_DIRECTORY) else None
            absences += (Absence(node, self._until_start(node, *time), partitions) for node in fault.nodes)
        return absences

    @cached_property
    def _shortages(self) -> Shortages:
        absences = [*self._downtimes, *self._failed_disks]
        absences += (Absence(node, self._time_of(fault)) for fault in self._faults for node in self._removed_by(fault))
        for call in self._calls.of(ev.UnregisterBroker):  # The broker registers again only when it restarts.
            if not call.has_failed and call.asked.key.isdecimal():
                absences.append(Absence(int(call.asked.key), self._until_start(int(call.asked.key), *call.span)))
        return Shortages(self._header, self._events, absences)

    def _until_start(self, node: int, from_us: int, earliest_us: int) -> Span:
        """Return the time until a node's first start from `earliest_us` on."""
        starts_us = (start.time_us for start in self._events.all(ev.NodeStarted, node=node))
        return Span(from_us, next((start_us for start_us in starts_us if start_us >= earliest_us), NEVER))

    # --- coordinators -------------------------------------------------------------------------------------------------

    @cached_property
    def _offsets_partitions(self) -> int:
        keys = {event.key for event in self._events.all(ev.LeaderSeen, ev.LeaderStart)}
        return max((index_of(key) + 1 for key in keys if topic_of(key) == OFFSETS_TOPIC), default=1)

    def _elections(self, home: str) -> list[Span]:
        """Return the time from each election until it has spread, or the disturbance that it is part of has ended.

        The controller also elects by itself (auto.leader.rebalance.enable). So the start of the new leader gives the
        time of the election. The former leader's own events are not used, because a leader that resigns late would then
        excuse itself.
        """
        if home not in self._elected:
            starts_us = (start.time_us for start in self._events.all(ev.LeaderStart, key=home))
            starts = [Span(start_us, start_us + self._limits.spread_us) for start_us in starts_us]
            ends = merged([*starts[1:], *self.of_copies()])
            spans = (
                Span(own.from_us, end.until_us + BUSY_US) for own in starts[1:] for end in ends if end.has(own.from_us)
            )
            self._elected[home] = merged(spans)
        return self._elected[home]

    def _depositions(self, home: str) -> Iterator[Span]:
        """Yield when a running broker still named itself as leader, while another broker named its successor."""
        own, newest = self._events.all(ev.LeaderSeen, key=home), None
        for position, seen in enumerate(own):
            if newest is not None and seen.leader_epoch <= newest.leader_epoch:
                continue
            if newest is not None and seen.node != newest.node:
                later = (sighting for sighting in own[position:] if sighting.leader_epoch >= seen.leader_epoch)
                told = next((sighting for sighting in later if sighting.told_by == newest.node), None)
                stop = self._events.following(newest, ev.NodeStopped)
                if (end_us := min((end.time_us for end in (told, stop) if end), default=NEVER)) >= seen.time_us:
                    yield Span(seen.time_us - _RESIGNATION_US, end_us + _RESIGNATION_US)
            newest = seen

    def _handovers(self, home: str) -> list[Span] | None:
        """Return the times from each new leader's start until its predecessor knew of it; None if they are unknown.

        This is more exact than `_depositions`, because it uses the brokers' messages instead of metadata polls.
        """
        starts, spans = self._events.all(ev.LeaderStart, key=home), []
        for start in starts:
            successor = next((later for later in starts if later.leader_epoch > start.leader_epoch), None)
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


def _closes_connections(fault: ev.Injected) -> bool:
    """Whether peers learn at once that a connection is gone, and so need not wait for a timeout."""
    is_closing = fault.f == "kill" or has_trait(fault.f, Trait.SHUTS_DOWN_PROCESS | Trait.RESETS_CONNECTIONS)
    return is_closing and not fault.new_address
