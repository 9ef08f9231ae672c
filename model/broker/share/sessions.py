"""A broker's share sessions, and the share-partitions that it has loaded for them (SharePartitionManager).

A member has one session at each leader. When it ends, or its connection closes, the member's records are released in
the partitions that the session still has. When the last such connection of a group closes, the broker forgets the
group's share-partitions. A leader does not know the members of a group, so it also serves a removed one.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from fencepost.model.broker.groups.settings import GroupSettings
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.broker.share.partition import SharePartition
from fencepost.model.broker.share.persister import Persister
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.group import partition_name
from fencepost.model.protocol.share_group import (
    FINAL_EPOCH,
    FIRST_EPOCH,
    ShareAcknowledgeRequest,
    ShareFetchRequest,
    ShareKey,
)


@dataclass(slots=True, eq=False)
class ShareSession:
    """One member's share session at this broker. `epoch` is the session epoch that its next request must have."""

    connection: Connection
    epoch: int = FIRST_EPOCH
    partitions: dict[TopicIdPartition, None] = field(default_factory=dict)


class ShareSessions:
    """The share sessions of one broker, and the share-partitions that it has loaded.

    on_change: called when records may have become available, or a share-partition has been loaded or dropped.
    """

    def __init__(
        self,
        node: Node,
        settings: GroupSettings,
        composer: Composer,
        replicas: ReplicaManager,
        persister: Persister,
        on_change: Callable[[], None],
    ) -> None:
        self._node = node
        self._settings = settings
        self._replicas = replicas
        self._new_partition = partial(composer(SharePartition), node, settings, persister, on_change=on_change)
        self._loadings = 0
        #: By group and member id.
        self.sessions: dict[tuple[str, str], ShareSession] = {}
        self.partitions: dict[ShareKey, SharePartition] = {}
        #: The open connections on which sessions were opened, with their groups and members.
        self._connections: dict[Connection, dict[tuple[str, str], None]] = {}

    def advance(self, request: ShareAcknowledgeRequest, reply: Reply) -> str | None:
        """Open or continue the request's session. Return the error if that is not possible."""
        owner = request.group, request.member_id
        if request.session_epoch == FIRST_EPOCH and (error := self._open(request, reply)):
            return error
        session = self.sessions.get(owner)
        if session is None:
            return errors.SHARE_SESSION_NOT_FOUND
        if request.session_epoch not in (session.epoch, FINAL_EPOCH):
            return errors.INVALID_SHARE_SESSION_EPOCH
        session.epoch += 1
        if isinstance(request, ShareFetchRequest) and request.session_epoch != FINAL_EPOCH:
            named = (*session.partitions, *request.added)
            session.partitions = {partition: None for partition in named if partition not in request.forgotten}
        return None

    def _open(self, request: ShareAcknowledgeRequest, reply: Reply) -> str | None:
        owner, limit = (request.group, request.member_id), self._settings.of(request.group).group_share_max_sessions
        if not isinstance(request, ShareFetchRequest):
            return errors.INVALID_SHARE_SESSION_EPOCH
        if request.acknowledgements:
            return errors.INVALID_REQUEST
        if owner not in self.sessions and len(self.sessions) >= limit:
            return errors.SHARE_SESSION_LIMIT_REACHED
        self.sessions[owner] = ShareSession(reply.connection)
        self._connections.setdefault(reply.connection, {})[owner] = None
        reply.when_closed(self._on_closed)
        return None

    def end(self, group: str, member: str) -> None:
        """End the member's session. Its locks in a partition that it has forgotten stay until they expire."""
        session = self.sessions.pop((group, member), None)
        places = session.partitions if session else {}
        for key, partition in self.partitions.items():
            if key.group == group and key[1:] in places:
                partition.release_all(member)
        value = {"member": member, "partitions": list(map(partition_name, places))}
        self._node.observe("share-session-ended", group, value)

    def _on_closed(self, connection: Connection) -> None:
        for group, member in self._connections.pop(connection, ()):
            session = self.sessions.get((group, member))
            if session is not None and session.connection is connection:
                self.end(group, member)
            if not any(other == group for owners in self._connections.values() for other, _ in owners):
                self._drop([key for key in self.partitions if key.group == group], errors.SHARE_SESSION_NOT_FOUND)

    def leader_error(self, key: ShareKey) -> str | None:
        """Return the error if this broker does not lead the partition."""
        topic = self._replicas.image.topic_names.get(key.topic_id, "")
        is_led = self._replicas.is_leader(f"{topic}-{key.partition}")
        return None if is_led else self._replicas.missing_error(topic, key.partition, key.topic_id)

    def loaded(self, key: ShareKey) -> SharePartition:
        """Return the share-partition of a partition that this broker leads. Begin to load it if necessary."""
        if key not in self.partitions or self.partitions[key].failure is not None:
            replica = self._replicas.partitions[f"{self._replicas.image.topic_names[key.topic_id]}-{key.partition}"]
            self._loadings += 1
            partition = self.partitions[key] = self._new_partition(key, replica, self._loadings)
            partition.load(partial(self._replicas.consumer_requests.offset_for, replica))
        return self.partitions[key]

    def on_resign(self, topic: str, index: int) -> None:
        """Drop the share-partitions of a partition that this broker no longer leads."""
        keys = [
            key
            for key, partition in self.partitions.items()
            if (partition.replica.topic, key.partition) == (topic, index)
        ]
        self._drop(keys, errors.NOT_LEADER_OR_FOLLOWER)

    def _drop(self, keys: list[ShareKey], error: str) -> None:
        for key in keys:
            self.partitions.pop(key).drop(error)
