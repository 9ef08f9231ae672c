"""Reports the points for which faults wait. The JVM stops at each, so a fault hits at that very moment.

`AwaitedMessages.java` gets the APIs and moments of the awaited messages, and reports each occurrence as JSON. It
decides itself which messages are rare, because a stop at each would be slow. Those to ZooKeeper stop it only if rare.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import IntEnum
from functools import partial
from typing import Any, NamedTuple

from fencepost.harness.engines.kafka.coordinator_loads import LOADS_HOST, CoordinatorLoads
from fencepost.harness.engines.kafka.jvm.virtual_jvm import Syncing
from fencepost.harness.engines.kafka.programs import ProgramCluster
from fencepost.harness.engines.servers.kafka_servers import CONTROLLER_PORT
from fencepost.harness.spec.virtual_points import (
    AFTER_STATE,
    COUNTERPARTS,
    FOLLOWER_FETCH,
    MESSAGES_OF,
    RAFT_FETCH,
    is_of_load,
    request_and_response,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import OBSERVER_HOST
from fencepost.histories.partition_names import topic_of
from fencepost.model.migration.driver import STATE_POINTS
from fencepost.model.zk_controller import znodes
from fencepost.nemesis.core.events import OBSERVED, RECEIVED, SENT, SENT_NEW, SENT_RARE, SYNCED, SYNCING, is_general
from fencepost.nemesis.core.faults import Fault, Trigger

type Hook = Callable[[str, int, int | None, Any], None]

#: The tap reports in the name of this host.
_POINTS_HOST = 65_010
_FILES = {
    "log": re.compile(r"\.log$|/log\.[0-9a-f]+$"),
    "state": re.compile(r"quorum-state|checkpoint|snapshot|Epoch"),
}


class _Moment(IntEnum):
    """Those of `Exchanges.java`."""

    REQUEST_WRITTEN = 0
    REQUEST_READ = 1
    RESPONSE_WRITTEN = 2
    RESPONSE_READ = 3

    @property
    def family(self) -> str:
        return RECEIVED if self % 2 else SENT

    @property
    def is_response(self) -> bool:
        return self >= _Moment.RESPONSE_WRITTEN


class SentMessage(NamedTuple):
    """A message that is on its way: the nemesis's `socket`.

    message: its type. wire: its connection, and whether it is a response. write: its number in the JVM.
    """

    message: str
    wire: tuple[int, bool]
    write: int


class Points:
    """The points of one run.

    zookeeper_states: those that the observer has last seen.
    faults: the run's schedule.
    is_near: whether the next message may lead to a point.
    """

    def __init__(self, cluster: ProgramCluster, zookeeper_states: Mapping[int, str]) -> None:
        self._zookeeper_states = zookeeper_states
        self.faults: Sequence[Fault] = ()
        self.is_near: Callable[[str], bool] = lambda _: True
        self._cluster, self._jvm = cluster, cluster.clock.jvm
        #: An awaited general point -> the points that it stands for, each with its hook.
        self._awaited: dict[str, list[tuple[str, Hook]]] = {}
        self._general: list[tuple[str, Hook]] = []
        self._of_model: list[tuple[str, Hook]] = []
        self._held: set[tuple[int, bool]] = set()
        self._stops_at_messages = False
        #: The numbers of all faults and of those that have begun, for which `_observing` holds. A run has 40,000 turns.
        self._progress = 0, 0
        self._observing: list[Trigger] = []
        #: A voter whose last recorded state is `leader` -> whether it has appended since.
        self._leaders: dict[int, bool] = {}
        #: The last one that a leader of each partition has shown.
        self._high_watermarks: dict[str, int] = {}
        self._loads = CoordinatorLoads(self._reach)
        cluster.listeners[LOADS_HOST] = self._loads.take
        cluster.clock.before_turn = self._prepare_turn
        cluster.listeners[_POINTS_HOST] = self.receive
        cluster.recorder.subscribe(self._take_event)

    def await_general(self, points: Sequence[str], hook: Hook) -> None:
        """Report these general points, in place of the earlier ones."""
        self._general = [(point, hook) for point in points]
        self._update()

    def await_failpoints(self, hook: Callable[[str, int], None] | None) -> None:
        """Report the failpoints for which the faults wait. None ends all reports."""
        if hook is None:
            self._general, self._of_model = [], []
        else:
            points = dict.fromkeys(trigger.point for fault in self.faults for trigger in fault.triggers.values())
            self._of_model = [
                (point, lambda point, node, *_: hook(point, node)) for point in points if not is_general(point)
            ]
        self._update()

    def _update(self) -> None:
        self._awaited = {}
        for point, hook in dict.fromkeys((*self._general, *self._of_model)):
            self._awaited.setdefault(COUNTERPARTS.get(point, point), []).append((point, hook))
        if self._cluster.evidence is not None:  # only then is there a tap
            self._jvm.tell_tap(" ".join((str(_POINTS_HOST), *self._awaited_messages())))
        self._jvm.stop_at_syncs(any(point.startswith((SYNCING, SYNCED)) for point in self._awaited))

    def _prepare_turn(self, until_us: int) -> None:
        """Any message may lead to an observation. Stopping at each is slow, so do it only while a trigger counts."""
        if (progress := (len(self.faults), len(self._cluster.fired_faults))) != self._progress:
            self._progress, self._observing = progress, self._observing_triggers()
        stops = bool(self._awaited) and any(
            trigger.from_us <= until_us and self.is_near(trigger.point) for trigger in self._observing
        )
        if stops != self._stops_at_messages:
            self._stops_at_messages = stops
            self._jvm.stop_at_messages(stops)

    def _observing_triggers(self) -> list[Trigger]:
        """Return the triggers that wait for an observation or a load, and whose fault is ready for them."""
        fired = self._cluster.fired_faults
        begun = {None, *(self.faults[index].name for index in fired)}
        return [
            trigger
            for index, fault in enumerate(self.faults)
            for trigger in (fault.at_point, fault.until)
            if trigger is not None
            and (COUNTERPARTS.get(trigger.point, trigger.point).startswith(OBSERVED) or is_of_load(trigger.point))
            and trigger.after in begun
            and (index in fired) == (trigger is fault.until)
        ]

    def _awaited_messages(self) -> Iterator[str]:
        if SENT_RARE in self._awaited:
            yield "rare"
        for moment in _Moment:
            if moment.family == SENT and SENT_NEW in self._awaited:
                yield f"*:{moment}"
            for api, names in (*MESSAGES_OF.items(), ("Fetch", RAFT_FETCH), ("Fetch", FOLLOWER_FETCH)):
                if moment.family + names[moment.is_response] in self._awaited:
                    yield f"{api}:{moment}"

    def _reach(self, general: str, node: int, peer: int | None = None, socket: SentMessage | None = None) -> None:
        for point, hook in self._awaited.get(general, ()):
            if self._is_at(node, point):
                hook(point, node, peer, socket)

    def _is_at(self, node: int, point: str) -> bool:
        """Return whether a node has the role of this point. ZooKeeper's leader syncs a proposal as it sends it."""
        match point:
            case "zookeeper.proposed":
                return self._zookeeper_states.get(node) == "leading"
            case "zookeeper.proposal-acknowledged":
                return self._zookeeper_states.get(node) == "following"
            case "transaction.verifying":
                return node in self._cluster.brokers
        return True

    # --- what the JVM reports -----------------------------------------------------------------------------------------

    def receive(self, message: Mapping[str, Any]) -> None:
        moment, client, server = _Moment(message["moment"]), message["client"], message["server"]
        if client == OBSERVER_HOST:
            return
        sender, receiver = (server, client) if moment.is_response else (client, server)
        sent = partial(SentMessage, wire=(message["connection"], moment.is_response), write=message["write"])
        if "of_zookeeper" in message:
            self._reach(SENT_RARE, sender, receiver, sent(message["of_zookeeper"]))
            return
        names = MESSAGES_OF.get(api := message["api"])
        if api == "Fetch" and client not in self._cluster.client_ids:
            names = RAFT_FETCH if message["port"] == CONTROLLER_PORT else FOLLOWER_FETCH
        name = (names or request_and_response(api))[moment.is_response]
        if names and moment.family == RECEIVED:
            self._reach(RECEIVED + name, receiver, sender)
        elif names:
            self._reach(SENT + name, sender, receiver, sent(name))
            self._reach(SENT_NEW, sender, receiver, sent(name))
        if message["is_rare"]:
            self._reach(SENT_RARE, sender, receiver, sent(name))

    def take_sync(self, sync: Syncing) -> None:
        """Take note of an fsync. Those of indexes and of folders have no counterpart in the model."""
        if content := next((name for name, pattern in _FILES.items() if pattern.search(sync.path)), None):
            for name in (content, "any"):
                self._reach((SYNCED if sync.has_ended else SYNCING) + name, sync.host)

    def _take_event(self, event: Event) -> None:
        if self._awaited and event.type == OBSERVE and event.node is not None:
            for point, hook in self._awaited.get(OBSERVED + event.f, ()):
                if self._shows(event, point):
                    hook(point, event.node, None, None)
        match event:
            case ev.NodeStopped():
                self._loads.stop(event.node)
            case ev.RaftState(state="leader"):
                self._leaders[event.node] = False
            case ev.RaftState():
                self._leaders.pop(event.node, None)
            case ev.RaftAppend() if event.node in self._leaders:
                self._leaders[event.node] = True
            case ev.HighWatermark(role="leader"):
                self._high_watermarks[event.key] = event.high_watermark

    def _shows(self, event: Event, point: str) -> bool:
        """Return whether an observation of the right kind shows this point."""
        match event, point:
            case ev.RaftState(), "raft.became-candidate":
                return event.state == "candidate"
            case ev.RaftAppend(), "raft.became-leader":  # by then its role is on the disk, as at the model's point
                return self._leaders.get(event.node) is False
            case ev.RaftVoteGranted(), "raft.vote-granted":
                return event.candidate != event.node
            case ev.RaftAppend(), "raft.appended" | "raft.leader-appended":
                is_of_leader = point == "raft.leader-appended"
                return event.node in self._cluster.controllers and (event.node in self._leaders) == is_of_leader
            case ev.LogAppend(), "broker.appended" | "broker.follower-appended":
                return (event.role == "follower") == (point == "broker.follower-appended")
            case ev.HighWatermark(), "broker.high-watermark":  # a new leader shows its first one without an advance
                return event.role == "leader" and event.high_watermark > self._high_watermarks.get(event.key, 0)
            case ev.ZkCommitted(), "migration.claim-committed":
                return znodes.CONTROLLER_EPOCH in event.znodes and self.is_near(point)
            case ev.MigrationState(), _ if not is_general(point):
                return STATE_POINTS.get(event.state) == point
            case ev.TxnStateWritten(), _ if not is_general(point):
                return AFTER_STATE[event.why] == point
            case ev.LogAppend(), "coordinator.appended":
                return event.role != "follower" and topic_of(event.key) == OFFSETS_TOPIC
        return True

    # --- faults -------------------------------------------------------------------------------------------------------

    def hold(self, sent: SentMessage) -> bool:
        """Hold a message and all later ones of its connection. Return False if that is held already."""
        if sent.wire in self._held:
            return False
        self._held.add(sent.wire)
        self._jvm.change_write(sent.write, "hold")
        return True

    def release(self, sent: SentMessage) -> None:
        """Undo `hold`."""
        self._held.discard(sent.wire)
        self._jvm.change_write(sent.write, "release")

    def reset(self, sent: SentMessage) -> bool:
        """Break a message's connection just as it would arrive. Return False if it is held."""
        if sent.wire not in self._held:
            self._jvm.change_write(sent.write, "reset")
        return sent.wire not in self._held
