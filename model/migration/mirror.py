"""Computes the writes that make ZooKeeper match the KRaft metadata (KRaftMigrationZkWriter).

The image is compared with ZooKeeper entity by entity: a topic with its partitions, a configuration, a resource's ACLs,
the producer ids. So a partly written batch can simply be written again. A change of settings or ACLs is followed by a
notification, which makes the ZooKeeper-mode brokers read it.

For a ZooKeeper-mode controller, the partition epoch is the version of the state znode. So a state is written once for
each change that the quorum made. Kafka 3.9 merges several changes into one write, so epochs go back in a rollback.

Not modelled: Kafka 3.9 writes a change without reading ZooKeeper first, and compares everything only after a failover.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from fencepost.model.controller.cluster_control import PRODUCER_ID_BLOCK_SIZE
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.migration.migration_zk import Write
from fencepost.model.migration.zookeeper_metadata import Found
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.context import ReplicaAssignment, encode_assignments

#: path -> data
Znodes = dict[str, Any]

_PRODUCER_IDS = "next_producer_id"


def paths_of(image: MetadataImage, changes: Iterable[tuple[str, Any]]) -> dict[str, None]:
    """Return the znodes that these image changes affect. A topic is represented by its top znode."""
    paths: dict[str, None] = {}
    for table, key in changes:
        if table == "topics":
            paths[znodes.topic_path(key)] = None
            paths[znodes.config_path("topic", key)] = None
        elif table == "partitions" and key[0] in image.topic_names:
            paths[znodes.topic_path(image.topic_names[key[0]])] = None
        elif table == "configs":
            paths[znodes.config_path(*key[:2])] = None
        elif table == "acls":
            paths[znodes.acl_path(*key[3:])] = None
        elif table == "scalars" and key == _PRODUCER_IDS:
            paths[znodes.PRODUCER_ID_BLOCK] = None
    return paths


def everything(image: MetadataImage) -> dict[str, None]:
    """Return the znodes of everything in the image, like `paths_of`."""
    tables = ("topics", "configs", "acls", "scalars")
    return paths_of(image, ((table, key) for table in tables for key in getattr(image, table)))


def wanted(image: MetadataImage, paths: Iterable[str], controller_epoch: int) -> Znodes:
    """Return the intended data of these paths and of the znodes below topics, parents first.

    controller_epoch: the quorum's epoch, which replaces the value of /controller_epoch in partition states.
    """
    found: Znodes = {}
    for path in paths:
        kind, name = path.split("/")[-2:]
        if path.startswith(f"{znodes.TOPICS}/"):
            found.update(_topic(image, name, controller_epoch))
        elif path.startswith(f"{znodes.CONFIG}/"):
            resource = (kind.removesuffix("s"), "" if name == znodes.DEFAULT_ENTITY else name)
            entries = tuple(sorted((key[2], value) for key, value in image.configs.items() if key[:2] == resource))
            if entries or (resource[0] == "topic" and name in image.topics):
                found[path] = znodes.ConfigZnode(entries)
        elif path.startswith(f"{znodes.ACLS}/"):
            acls = tuple(sorted(acl[:3] for acl in image.acls if acl[3:] == (kind, name)))
            if acls:
                found[path] = znodes.AclZnode(acls)
        elif path == znodes.PRODUCER_ID_BLOCK and _PRODUCER_IDS in image.scalars:
            first = image.scalars[_PRODUCER_IDS] - PRODUCER_ID_BLOCK_SIZE
            found[path] = znodes.ProducerIdBlockZnode(-1, first, PRODUCER_ID_BLOCK_SIZE)
    return found


def partition_epochs(image: MetadataImage, paths: Iterable[str]) -> dict[str, int]:
    """Return the partition epochs of these topics, by the path of the state znode."""
    names = [path.rpartition("/")[2] for path in paths if path.startswith(f"{znodes.TOPICS}/")]
    return {
        znodes.state_path(name, index): state.partition_epoch
        for name in names
        if name in image.topics
        for index, state in enumerate(image.topic_partitions(image.topics[name]))
    }


def _topic(image: MetadataImage, name: str, controller_epoch: int) -> Iterator[tuple[str, Any]]:
    topic_id = image.topics.get(name)
    if topic_id is None:
        return
    partitions = dict(enumerate(image.topic_partitions(topic_id)))
    yield (
        znodes.topic_path(name),
        encode_assignments(
            topic_id,
            {
                index: ReplicaAssignment(state.replicas, state.adding_replicas, state.removing_replicas)
                for index, state in partitions.items()
            },
        ),
    )
    yield znodes.partitions_path(name), None
    for index, state in partitions.items():
        yield znodes.partition_path(name, index), None
        yield (
            znodes.state_path(name, index),
            znodes.PartitionStateZnode(
                state.leader, state.leader_epoch, controller_epoch, state.isr, state.leader_recovery_state
            ),
        )


# --- writes -----------------------------------------------------------------------------------------------------------


def writes(present: Found, target: Znodes, epochs: dict[str, int], times_to_write: Callable[[int], int]) -> list[Write]:
    """Return the writes that turn `present` into `target`: deletions (children first), then creations and updates.

    epochs: the partition epochs, by the path of the state znode.
    times_to_write: maps the number of unwritten changes of a state to the number of writes.
    """
    gone = {path: None for path in present if _must_delete(path, present, target)}
    operations: list[Write] = [
        zk.DeleteOp(path)
        for path in sorted(gone, key=lambda path: (-path.count("/"), path))
        if path != znodes.PRODUCER_ID_BLOCK
    ]
    changed = [path for path in gone if path not in target]
    for path, data in target.items():
        is_new = path not in present or path in gone
        if is_new:
            operations.append(zk.CreateOp(path, data))
        times = times_to_write(epochs.get(path, 0) - (0 if is_new else present[path][1].version))
        if times <= 0 and not is_new and not _is_same(present[path][0], data):
            times = 1
        operations += [zk.SetDataOp(path, data)] * times
        if is_new or times > 0:
            changed.append(path)
    return [*operations, *_notifications(changed)]


def _must_delete(path: str, present: Found, target: Znodes) -> bool:
    """Whether a znode is obsolete, or belongs to a former topic with the same name."""
    if path not in target:
        return True
    name = "".join(path.split("/")[3:4])
    topic = znodes.topic_path(name)
    is_of_topic = path.startswith(f"{znodes.TOPICS}/") or path == znodes.config_path("topic", name)
    if not (is_of_topic and topic in present and topic in target):
        return False
    return bool(present[topic][0].topic_id != target[topic].topic_id)


def _is_same(present: Any, data: Any) -> bool:
    """Whether the data is equal, ignoring a state's controller epoch and the owner of a producer id block."""
    if isinstance(present, znodes.PartitionStateZnode) and isinstance(data, znodes.PartitionStateZnode):
        return present._replace(controller_epoch=0) == data._replace(controller_epoch=0)
    if isinstance(present, znodes.ProducerIdBlockZnode) and isinstance(data, znodes.ProducerIdBlockZnode):
        return present.first_producer_id == data.first_producer_id
    return bool(present == data)


def _notifications(changed: Iterable[str]) -> Iterator[Write]:
    """Yield the notifications that make ZooKeeper-mode brokers read the changed settings and ACLs."""
    for path in changed:
        if path.startswith(f"{znodes.CONFIG}/"):
            change: Any = znodes.ConfigChangeZnode(path.removeprefix(f"{znodes.CONFIG}/"))
            yield zk.CreateOp(f"{znodes.CONFIG_CHANGES}/config_change_", change, sequential=True)
        elif path.startswith(f"{znodes.ACLS}/"):
            change = znodes.AclChangeZnode(*path.split("/")[-2:])
            yield zk.CreateOp(f"{znodes.ACL_CHANGES}/acl_changes_", change, sequential=True)
