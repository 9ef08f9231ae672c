"""The kinds of copies, and how a mistake gets into each. No digest that the copy keeps of itself is updated."""

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import patch

from fencepost.model.metadata.image import MetadataImage
from fencepost.model.migration import mirror
from fencepost.model.migration.zookeeper_metadata import ZooKeeperMetadata
from fencepost.model.raft.snapshots import SnapshotStore
from fencepost.model.zookeeper.storage import Storage
from mistakes.copy_mistakes.entries import DROP, INVENT, OFFSET, RECORDS, VOTERS, ZNODES, Sample, altered, damage


@dataclass
class Mistake:
    """One mistake in one run. is_made: it has changed the copy."""

    kind: str
    change: str
    sample: Sample
    patches: ExitStack
    is_made: bool = False

    def make(self, table: dict[Any, Any], alter: Any = altered) -> None:
        self.is_made |= damage(table, self.sample, self.change, alter)

    def wrap(self, owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
        """Replace a function. The wrapper gets the original before the arguments."""
        original = getattr(owner, name)
        self.patches.enter_context(patch.object(owner, name, lambda *arguments: wrapper(original, *arguments)))

    def in_voters(self, voters: tuple) -> tuple:
        table = dict(enumerate(voters))
        self.make(table, lambda voter: voter._replace(directory_id="other"))
        return tuple(voter if place < len(voters) else voter._replace(node_id=199) for place, voter in table.items())

    def in_entries(self, entries: tuple) -> MetadataImage:
        image = MetadataImage()
        image.load(tuple(entries), 0, 0)
        self.make(getattr(image, self.sample.table))
        return image

    def in_znodes(self, nodes: dict[str, Any]) -> None:
        self.make(nodes, lambda znode: replace(znode, data=altered(znode.data)))


def _image(component: str, mistake: Mistake, node: Any) -> None:
    if mistake.kind == VOTERS:
        node.raft.voter_set = mistake.in_voters(node.raft.voter_set)
    else:
        mistake.make(getattr(getattr(node, component).image, mistake.sample.table))


def _snapshot(mistake: Mistake, node: Any) -> None:
    def add(original, store, snapshot, *digest):
        if store is node.raft.log.snapshots and not mistake.is_made:
            if mistake.kind == VOTERS:
                snapshot = replace(snapshot, voters=mistake.in_voters(snapshot.voters))
            else:
                snapshot = replace(snapshot, entries=mistake.in_entries(snapshot.entries).entries())
        original(store, snapshot, *digest)

    mistake.wrap(SnapshotStore, "add", add)


def _context(mistake: Mistake, node: Any) -> None:
    context, sample = node.broker.controller.parts.context, mistake.sample
    if sample.table == "partitions":
        key = node.broker.image.topic_names[sample.key[0]], sample.key[1]
        mistake.sample = sample._replace(key=key)
    elif sample.table == "brokers":
        mistake.sample = sample._replace(value=sample.value.broker_epoch)
    tables = {"brokers": context.live_brokers, "topics": context.topics, "partitions": context.leadership}
    if sample.table in tables:
        mistake.make(tables[sample.table])


def _tree(mistake: Mistake, node: Any) -> None:
    mistake.in_znodes(node.peer.tree.nodes)


def _tree_snapshot(mistake: Mistake, _: Any) -> None:
    def save(original, storage, snapshot):
        if mistake.sample.is_removed or mistake.sample.key in snapshot.nodes:
            mistake.in_znodes(snapshot.nodes)
        original(storage, snapshot)

    mistake.wrap(Storage, "save", save)


def _offsets(table: str, mistake: Mistake, node: Any) -> None:
    shard = next(shard for shard in node.broker.coordinator._shards.values() if shard.latest)
    mistake.make(getattr(shard, table))


def _dual_writes(mistake: Mistake, _: Any) -> None:
    def wanted(original, image, paths, epoch):
        was_made, right = mistake.is_made, original(image, paths, epoch)
        wrong = mistake.in_entries(image.entries())
        for topic_id in wrong.topics.values():
            indexes = {index for owner, index in wrong.partitions if owner == topic_id}
            wrong.partition_counts[topic_id] = min(set(range(len(indexes) + 1)) - indexes)
        written.update(new := dict.fromkeys(set(mirror.everything(wrong)) - {*mirror.everything(image), *written}))
        znodes = original(wrong, [*paths, *new], epoch)
        mistake.is_made = was_made or znodes != right
        return znodes

    written: dict[str, None] = {}
    mistake.wrap(mirror, "wanted", wanted)


def _handover(mistake: Mistake, _: Any) -> None:
    def with_mistake(then, records, in_sync):
        for record in [record for record in records if type(record).__name__ == mistake.kind][-1:]:
            mistake.is_made = True
            keys = [name for name in ("partition", "entity_name", "name", "principal") if name in record._fields]
            values = [name for name in ("leader_epoch", "value", "salt", "next_producer_id") if name in record._fields]
            field = (keys + values if mistake.change == INVENT else values + keys)[0]
            wrong = record._replace(**{field: altered(getattr(record, field))})
            place = records.index(record)
            records[place : place + 1] = {DROP: [], INVENT: [wrong, record] if keys else [record, wrong]}.get(
                mistake.change, [wrong]
            )
            if mistake.change == DROP and mistake.kind == "TopicRecord":
                records = [other for other in records if getattr(other, "topic_id", None) != record.topic_id]
        then(records, in_sync)

    mistake.wrap(
        ZooKeeperMetadata, "read_records", lambda original, self, then: original(self, partial(with_mistake, then))
    )


class Copy(NamedTuple):
    """A kind of copy.

    scenarios: the first of these that has written the kind of entry is run.
    role: that of the node whose copy is damaged when the scenario is quiet. None plants the mistake at the start.
    restarts: that node restarts soon afterwards, which removes the evidence.
    """

    kinds: tuple[str, ...]
    scenarios: tuple[str, ...]
    role: str | None
    plant: Callable[[Mistake, Any], None]
    restarts: bool = False


_QUORUM, _ENSEMBLE = ("kraft", "migration", "levels"), ("zk", "migration")
COPIES = {
    "active controller": Copy(RECORDS, _QUORUM, "active-controller", partial(_image, "controller"), True),
    "standby controller": Copy(RECORDS, _QUORUM, "standby-controller", partial(_image, "controller"), True),
    "broker image": Copy(RECORDS, _QUORUM, "broker", partial(_image, "broker"), True),
    "controller snapshot": Copy(RECORDS, _QUORUM, "standby-controller", _snapshot),
    "broker snapshot": Copy(RECORDS, _QUORUM, "broker", _snapshot),
    "broker cache": Copy(RECORDS, ("zk",), "broker", partial(_image, "broker"), True),
    "controller context": Copy(RECORDS, ("zk",), "active-controller", _context),
    "handover": Copy(RECORDS, ("migration",), None, _handover),
    "dual writes": Copy(RECORDS, ("migration",), None, _dual_writes),
    "leader tree": Copy(ZNODES, _ENSEMBLE, "zookeeper-leader", _tree, True),
    "follower tree": Copy(ZNODES, _ENSEMBLE, "zookeeper-follower", _tree, True),
    "tree snapshot": Copy(ZNODES, _ENSEMBLE, None, _tree_snapshot),
    "latest offsets": Copy((OFFSET,), ("kraft",), "coordinator", partial(_offsets, "latest"), True),
    "stable offsets": Copy((OFFSET,), ("kraft",), "coordinator", partial(_offsets, "stable"), True),
}
