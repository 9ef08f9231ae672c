"""A group coordinator's derived state as rows of plain data, for the observation `derived-state`."""

from typing import Any

from fencepost.histories.group_partitions import escaped
from fencepost.model.broker.groups.classic_state import DEAD, STABLE
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.groups.records import OffsetKey
from fencepost.model.protocol.group import partition_name


def coordinator_rows(shard: GroupPartition, is_just_loaded: bool) -> dict[str, Any]:
    """Return the offsets and groups of a partition of __consumer_offsets.

    A group that rebalances is ahead of the log, so only stable groups are included, except just after the load. A
    dead group has no record, so it must not be in memory; it is included to show that.
    """
    rows: dict[str, Any] = {}
    for table, offsets in (("latest offset", shard.latest), ("stable offset", shard.stable)):
        rows.update((f"{table}/{OffsetKey(*place)}", str(value)) for place, value in offsets.items())
    for producer_id, pending in shard.pending.items():
        rows.update((f"pending offset/{key}/{producer_id}", str(value)) for key, (_, value) in pending.items())
    for name, group in shard.groups.items():
        if group.state in (STABLE, DEAD) or (is_just_loaded and group.generation):
            rows[f"group/{escaped(name)}"] = [group.generation, sorted(map(escaped, group.members))]
        if is_just_loaded:
            rows.update(
                (f"assignment/{escaped(name)}/{escaped(member_id)}", "+".join(map(partition_name, member.assignment)))
                for member_id, member in group.members.items()
            )
    return rows


def consumer_group_rows(shard: GroupPartition) -> dict[str, Any]:
    """Return the groups of the consumer protocol as the records that they amount to."""
    return {str(key): str(value) for group in shard.consumer_groups.values() for key, value in group.records().items()}


def instance_rows(shard: GroupPartition) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the groups' indexes of static members, and the same rows from a scan of their members."""
    groups: list[tuple[str, AnyGroup]] = [*shard.groups.items(), *shard.consumer_groups.items()]
    return (
        {
            f"instance/{name}/{instance}": member_id
            for name, group in groups
            for instance, member_id in group.static_members.items()
        },
        {
            f"instance/{name}/{member.instance_id}": member_id
            for name, group in groups
            for member_id, member in group.members.items()
            if member.instance_id is not None
        },
    )
