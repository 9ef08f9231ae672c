"""Pure functions that compute a znode's new data for `ZnodeUpdate`, and the placement of new replicas."""

from typing import Any

from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.placement import Assignments, Placement, alternated_over_racks
from fencepost.model.protocol import errors
from fencepost.model.zk_controller.znode_update import KEEP
from fencepost.model.zk_controller.znodes import AclZnode, ConfigZnode, TopicZnode

Entry = tuple[str, str, str]


def striped(broker_ids: list[int], partitions: int, factor: int, stream: Stream, placement: Placement) -> Assignments:
    """Place leaders round-robin from a random start. Followers use a random shift that grows (AdminUtils)."""
    count = len(broker_ids)
    start, shift = stream.below(count), stream.below(count)
    if placement.has_racks(broker_ids):
        return alternated_over_racks(broker_ids, placement.racks, partitions, factor, start, shift)
    assignments = []
    for partition in range(partitions):
        if partition and (start + partition) % count == 0:
            shift += 1
        first = (start + partition) % count
        followers = [(first + 1 + (shift + place) % (count - 1)) % count for place in range(factor - 1)]
        assignments.append(tuple(broker_ids[place] for place in (first, *followers)))
    return assignments


def more_partitions(
    present: TopicZnode | None,
    count: int,
    broker_ids: list[int],
    stream: Stream,
    placement: Placement,
    found: dict[str, str],
) -> Any:
    """Return the topic with `count` partitions. The topic id, or the error, is stored in `found`."""
    if present is None:
        found["error"] = errors.UNKNOWN_TOPIC_OR_PARTITION
        return KEEP
    found.update(error="", topic_id=present.topic_id)
    missing = count - len(present.replicas)
    factor = len(dict(present.replicas)[0]) - len(dict(present.adding).get(0, ()))
    if missing <= 0:
        found["error"] = errors.INVALID_PARTITIONS
    elif factor > len(broker_ids):
        found["error"] = errors.INVALID_REPLICATION_FACTOR
    if found["error"]:
        return KEEP
    added = enumerate(striped(broker_ids, missing, factor, stream, placement), len(present.replicas))
    return present._replace(replicas=(*present.replicas, *added))


def changed_setting(present: ConfigZnode | None, name: str, value: str | None) -> Any:
    """Return the configuration with a value set, or deleted if it is None.

    It is written even if nothing seems to change (AdminZkClient.changeEntityConfig).
    """
    entries = {} if present is None else dict(present.entries)
    if value is None:
        entries.pop(name, None)
    else:
        entries[name] = str(value)
    return ConfigZnode(tuple(sorted(entries.items())))


def added_entry(present: AclZnode | None, entry: Entry) -> Any:
    """Return the ACL with the entry, or KEEP if the entry seems to exist (AclAuthorizer.updateResourceAcls)."""
    entries = () if present is None else present.entries
    return KEEP if entry in entries else AclZnode(tuple(sorted({*entries, entry})))


def removed_entry(present: AclZnode | None, entry: Entry) -> Any:
    """Return the ACL without the entry. The znode of an empty ACL is deleted."""
    if present is None or entry not in present.entries:
        return KEEP
    rest = tuple(each for each in present.entries if each != entry)
    return AclZnode(rest) if rest else None
