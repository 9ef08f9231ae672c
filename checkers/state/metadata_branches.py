"""The metadata log of a KRaft quorum that may lose its disks. It is a tree: a quorum that forgets starts a new branch.

Example: the controllers apply the batches a, b and c, and two of them lose their disks. The new leader has only a, and
commits d. The branches are a-b-c and a-d. Only controllers report records, so a node's digest tells where it is.

Generated faults never make a quorum forget. Without forced or catastrophic faults, nothing is tracked.

Checkers use this to compare a node only with its own branch, and to decide whether forgotten metadata can explain a
finding. A *digest* is the hash of the metadata image after a batch. The header's `asked` lists the faults that the user
has forced, and `beyond` the catastrophic ones.
"""

from dataclasses import dataclass

from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.core.rule import KRAFT
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition

#: The batches from the start of the log.
type Branch = list[ev.MetadataApplied]


@dataclass(frozen=True, slots=True, eq=False)
class _Batch:
    event: ev.MetadataApplied
    parent: _Batch | None


class MetadataBranches(EventRouter):
    """Follows the metadata log through the forks that a loss of synced data can cause.

    has_forked: after a loss of synced metadata, a batch was committed that does not follow the one before it.
    agreed: the `recovered` at which all nodes were at the end of one branch, unless the log has forked since.
    """

    def __init__(self, header: Header) -> None:
        if header.mode not in ("", KRAFT) or not (header.beyond or header.asked):
            self.consumes = frozenset()
        self.has_forked = False
        self.agreed: ev.Recovered | None = None
        self._roles = {"controller": header.controllers, "broker": header.brokers}
        self._has_catastrophes = bool(header.beyond)
        self.has_lost_synced_data = False
        #: The batch that was committed last, and the ends of the branches that were left.
        self._head: _Batch | None = None
        self._abandoned: list[_Batch] = []
        #: (end offset, digest) of each batch in the tree
        self._known: set[tuple[int, str]] = set()
        #: digest -> the last batch that led to this image
        self._batches: dict[str, _Batch] = {}
        #: (node, role) -> the digest of its image. A process that has applied nothing has no entry.
        self._digests: dict[tuple[int, str], str] = {}

    @handles()
    def _on_lost(self, event: ev.DiskLost) -> None:
        # A broker's copy of the log has no say in what is committed.
        is_of_quorum = event.key.startswith(METADATA_LOG) and (
            event.node in self._roles["controller"] or event.node not in self._roles["broker"]
        )
        self.has_lost_synced_data |= is_of_quorum and bool(event.wiped or event.damaged)

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        for role in self._roles:
            self._digests.pop((event.node, role), None)

    @handles()
    def _on_snapshot(self, event: ev.RaftSnapshotLoaded) -> None:
        for role in (event.role,) if event.role else self._roles_of(event.node):
            self._digests[event.node, role] = event.digest

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        before = self._digests.get((event.node, event.role))
        self._digests[event.node, event.role] = event.digest
        is_new = event.records and (event.end_offset, event.digest) not in self._known
        # Only the first report adds a batch to the tree, and only if its parent is known.
        if not is_new or (before is not None and before not in self._batches):
            return
        parent = None if before is None else self._batches[before]
        if self.has_lost_synced_data and self._head is not None and parent is not self._head:
            self._abandoned.append(self._head)
            self.has_forked, self.agreed = True, None
        self._known.add((event.end_offset, event.digest))
        self._head = self._batches[event.digest] = _Batch(event, parent)

    @handles()
    def _on_recovered(self, event: ev.Recovered) -> None:
        if self._head is not None and {*self._digests.values()} == {self._head.event.digest}:
            self.agreed = event

    def _roles_of(self, node: int) -> list[str]:
        return [role for role, nodes in self._roles.items() if node in nodes] or ["broker"]

    @property
    def may_have_forgotten(self) -> bool:
        """Whether nodes may be on different branches. After a catastrophic loss, that is so even before the fork."""
        return self.has_forked or (self.has_lost_synced_data and self._has_catastrophes)

    def is_new_after_fork(self, event: ev.MetadataApplied) -> bool:
        """Whether this is the first report of a batch, and the log has forked. Its offsets may have been used."""
        return self.has_forked and self._head is not None and self._head.event is event

    def all(self) -> list[Branch]:
        """Return the branches, the current one last."""
        return [_branch(end) for end in (*self._abandoned, self._head)]

    def of(self, node: int) -> list[Branch] | None:
        """Return the metadata batches that a node has applied: one list for each of its roles, broker or controller.

        Return None if the node has a metadata image that no controller has reported, so that its branch is unknown.
        """
        digests = [self._digests.get((node, role)) for role in self._roles_of(node)]
        if any(digest is not None and digest not in self._batches for digest in digests):
            return None
        return [[] if digest is None else _branch(self._batches[digest]) for digest in digests]

    def spares(self, key: str | None, since: int) -> bool:
        """Whether a finding about `key` is certainly unrelated to any metadata that the quorum has lost.

        `since` is the index of the finding's first event. All nodes must have agreed on the metadata again before it.
        If the log has forked, `key` must also be a topic that no lost record names, or a partition of such a topic.
        """
        if self.agreed is None or since <= self.agreed.index:
            return False
        if not self.has_forked:
            return True
        *abandoned, current = self.all()
        kept = {event.index for event in current}
        names = _topic_names([event for branch in (*abandoned, current) for event in branch])
        forgotten = {
            fields.get("resource_name") or names.get(fields.get("topic_id", ""))
            for branch in abandoned
            for event in branch
            if event.index not in kept
            for _, _, fields in event.records
        }
        topic, number = split_partition(key or "")
        subjects = {key, topic} if number.isdecimal() else {key}
        return not subjects.isdisjoint(names.values()) and subjects.isdisjoint(forgotten)


def _branch(end: _Batch | None) -> Branch:
    events = []
    while end is not None:
        events.append(end.event)
        end = end.parent
    return events[::-1]


def _topic_names(events: Branch) -> dict[str, str]:
    """Return the names of the topics that these batches create, by their ids."""
    records = (record for event in events for record in event.records)
    return {fields["topic_id"]: fields["name"] for _, kind, fields in records if kind == "TopicRecord"}
