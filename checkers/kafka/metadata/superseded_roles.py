"""NoSupersededRole: a node leaves its role as soon as it receives a message that ends the role.

The other rules of fencing compare a node with the epochs that it has adopted. A node that ignores the news adopts
nothing, and would pass them. So this rule goes by what the node has received.

*NoSupersededRole.* Example: broker 1 leads orders-0 in epoch 4. It applies the record that leaves the partition without
a leader, and goes on acknowledging writes with acks=1. The next leader has none of them.

*NoSupersededRole.* A KRaft broker knows all metadata up to the last batch or snapshot that it has loaded. A replica's
role ends with a new leader epoch, with its removal from the replicas, or with its topic. Other nodes know what is in a
request that they have answered without an error: LeaderAndIsr, StopReplica, Vote, and the beginning or end of a quorum
epoch. What a node does in the same instant is not checked, because it changes its roles one by one.

*NoSupersededRole.* In virtual time only the appends of a leading KRaft broker are checked, because a message may be
sent long after it was made. A broker knows the metadata up to the offset in its heartbeat: MetadataLoader raises that
offset only after the replicas have changed their roles.
"""

from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import KRAFT, MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy import causes
from fencepost.checkers.state.metadata_view import PartitionChange, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

SUPERSEDED = Rule(
    "NoSupersededRole",
    "A node does not act as leader or follower in an epoch after it has received the end of that role.",
    "KIP-101, KIP-595, KIP-631",
    kind=MECHANISM,
    layer=Layer.METADATA,
)

_ReplicaRole = ev.LeaderStart | ev.FollowerStart


class _News(NamedTuple):
    """The event with which a node has learned that its role is over, and a name for what it received."""

    event: Event
    words: str


class _Loaded(NamedTuple):
    """The event which shows that a broker has the metadata below `end_offset`."""

    event: ev.MetadataApplied | ev.RaftSnapshotLoaded | ev.ControllerRequest
    end_offset: int


class SupersededRoles(BaseChecker):
    """Checks that a replica stops acting in its role once its node has learned that the role is over."""

    name = "superseded-roles"
    claim = ClaimKind.EPOCH_FENCING
    rules = tapped_rules = (SUPERSEDED,)
    due = MappingProxyType({SUPERSEDED: ev.LogAppend})
    views = (View.QUORUM,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == KRAFT if header.is_tapped else header.offers(ev.RoleSuperseded.F)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (node, partition) -> its role; -> why that is over. The partition is None for the metadata log.
        self._roles: dict[tuple[int, str | None], _ReplicaRole | ev.RaftState] = {}
        self._news: dict[tuple[int, str | None], _News] = {}
        #: The quorum's changes of partitions, in the order of their offsets.
        self._changes: list[PartitionChange] = []
        #: KRaft broker -> the last metadata that its process has loaded; -> how many of the changes that has
        self._loaded: dict[int, _Loaded] = {}
        self._known_changes: dict[int, int] = {}

    # --- roles ------------------------------------------------------------------------------------------------------

    @handles()
    def _on_role(self, event: _ReplicaRole | ev.RaftState) -> None:
        self._roles[event.node, event.key] = event
        self._news.pop((event.node, event.key), None)

    @handles()
    def _on_opened(self, event: ev.LogOpened) -> None:
        self._roles.pop((event.node, event.key), None)
        self._news.pop((event.node, event.key), None)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        self._roles = {replica: role for replica, role in self._roles.items() if role.node != event.node}
        self._news = {replica: news for replica, news in self._news.items() if replica in self._roles}
        self._loaded.pop(event.node, None)
        self._known_changes.pop(event.node, None)

    # --- news -------------------------------------------------------------------------------------------------------

    @handles()
    def _on_request(self, event: ev.RoleSuperseded) -> None:
        if (event.node, event.key) in self._roles:
            self._news.setdefault((event.node, event.key), _News(event, f"the {event.message} of node {event.from_}"))

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if event.role == "broker":
            self._learn(event.node, _Loaded(event, event.end_offset))
        elif (changes := self.state.metadata.changes) is not None:
            self._changes += changes.partitions
            # A broker can apply a batch before any controller has reported its records.
            for broker, loaded in self._loaded.items():
                self._learn(broker, loaded)

    @handles()
    def _on_snapshot(self, event: ev.RaftSnapshotLoaded) -> None:
        # In a combined node, it may have been the controller that loaded it.
        if event.node not in self.header.controllers:
            self._learn(event.node, _Loaded(event, event.end_offset))

    @handles()
    def _on_heartbeat(self, event: ev.ControllerRequest) -> None:
        if event.metadata_offset >= 0:
            self._learn(event.from_, _Loaded(event, event.metadata_offset + 1))

    def _learn(self, broker: int, loaded: _Loaded) -> None:
        self._loaded[broker] = loaded
        known = self._known_changes.get(broker, 0)
        while known < len(self._changes) and self._changes[known].offset < loaded.end_offset:
            change = self._changes[known]
            known += 1
            replica = broker, key_of(change.partition)
            role = self._roles.get(replica)
            if isinstance(role, _ReplicaRole) and _ends(change, role):
                self._news.setdefault(replica, _News(loaded.event, f"the metadata record at offset {change.offset}"))
            elif change.after is not None and isinstance(role, _ReplicaRole) and change.after.topic_id == role.topic_id:
                self._news.pop(replica, None)  # removed from the replicas and added again, within one epoch
        self._known_changes[broker] = known

    # --- acts -------------------------------------------------------------------------------------------------------

    @handles()
    def _on_act(
        self,
        event: ev.LogAppend
        | ev.LogTruncate
        | ev.HighWatermark
        | ev.IsrProposed
        | ev.ProduceAnswered
        | ev.RaftAppend
        | ev.RaftHighWatermark,
    ) -> None:
        if self.header.is_tapped:
            if not (isinstance(event, ev.LogAppend) and event.role == "leader"):
                return
            if event.node not in self._loaded:
                self.skip(SUPERSEDED, causes.NOT_OBSERVED)
                return
        self.compared(SUPERSEDED)
        news = self._news.get((event.node, event.key))
        if news is None or news.event.time_us == event.time_us:
            return
        role = self._roles[event.node, event.key]
        if self.is_new(role.index):
            message = (
                f"At {seconds(event.time_us)} node {event.node} still acted ({event.f}) as {_role_words(role)} in "
                f"epoch {role.leader_epoch}. It had known since {seconds(news.event.time_us)} that this role was over, "
                f"from {news.words}"
            )
            self.report(SUPERSEDED, message, event, (role.index, news.event.index))


def _ends(change: PartitionChange, role: _ReplicaRole) -> bool:
    if change.partition != identity(role.key, role.topic_id):
        return False
    if change.after is None or change.after.leader_epoch > role.leader_epoch:
        return True
    return change.after.partition_epoch > role.partition_epoch and role.node not in change.after.replicas


def _role_words(role: _ReplicaRole | ev.RaftState) -> str:
    if isinstance(role, ev.RaftState):
        return f"{role.state} of the metadata log"
    return f"{'leader' if isinstance(role, ev.LeaderStart) else 'follower'} of {role.key}"
