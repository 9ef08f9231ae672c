"""Describes the brokers, partitions and consumer groups of a running simulated cluster, as JSON data.

These are the answers to the GET requests of the control port, the HTTP server through which a test watches the cluster.
They are read straight from the memory of the simulated nodes (`execution.cluster`), without Kafka requests. InputError
means that the answer is not known at the moment, as during an election.
"""

from typing import Any

from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.harness.tools.applications.cluster.topic_access import without_undecided_and_aborted
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import split_partition, topic_of
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.protocol.group import partition_name


def _state(execution: WireExecution) -> ClusterState:
    if not execution.is_simulated:
        raise InputError("only the simulated cluster tells this; ask real brokers with an admin client")
    return ClusterState(execution)


def brokers_of(execution: WireExecution) -> dict[str, Any]:
    """Return the `controller`, and the `brokers`, each with `id` and `state` (`up`, `paused` or `down`)."""
    nodes = map(execution.cluster.node, execution.cluster.brokers)
    brokers = []
    for node in nodes:
        state = "up" if node.running else "down"
        brokers.append({"id": node.node_id, "state": "paused" if node.paused else state})
    return {"controller": _state(execution).controller, "brokers": brokers}


def partitions_of(execution: WireExecution) -> dict[str, Any]:
    """Return the users' `partitions` by name, each with `leader` (or null), `leader_epoch`, `isr` and `replicas`.

    They come from the committed metadata, where a killed broker leads until it is fenced.
    """
    state = _state(execution)
    partitions = {
        partition.name: {
            "leader": None if partition.leader < 0 else partition.leader,
            "leader_epoch": partition.leader_epoch,
            "isr": partition.isr,
            "replicas": partition.replicas,
        }
        for partition in (state.partition(name) for name in state.partitions if not name.startswith("__"))
    }
    return {"partitions": partitions}


def groups_of(execution: WireExecution) -> dict[str, Any]:
    """Return the `groups` by name, each with `state`, `members`, `lag` and `partitions`.

    A group is listed once it has joined or committed. Each partition has `committed` (or null) and `lag`: the number of
    records beyond the committed offset that a consumer with `read_committed` gets. Without a commit, it counts from the
    log's start.
    """
    cluster, partitions = execution.cluster, _state(execution).partitions
    groups = {}
    for name in partitions:
        topic, index = split_partition(name)
        if topic == OFFSETS_TOPIC:
            # The leader of each partition of __consumer_offsets coordinates the groups that are stored in it.
            leader = execution.view.newest_leader(name)
            coordinator = None if leader is None else cluster.running_brokers()[leader].coordinator
            if coordinator is None or coordinator.list_groups().error is not None:
                raise InputError(f"{name} has no coordinator at the moment")
            # A shard is the coordinator's state for one such partition. A broker may have several.
            for shard, group in coordinator.served():
                if shard.index == int(index):
                    groups[group.group_id] = _group(execution, shard, group, partitions)
    return {"groups": dict(sorted(groups.items()))}


def _group(execution: WireExecution, shard: GroupPartition, group: AnyGroup, partitions: list[str]) -> dict[str, Any]:
    # `stable` has the committed offsets by (group id, partition), without those of open transactions.
    committed = {
        partition_name(key[1]): committed.offset for key, committed in shard.stable.items() if key[0] == group.group_id
    }
    subscribed = {topic for member in group.members.values() for topic in member.topics}
    positions = {
        name: {"committed": committed.get(name), "lag": _lag(execution, name, committed.get(name, 0))}
        for name in partitions
        if name in committed or topic_of(name) in subscribed
    }
    lag = sum(position["lag"] or 0 for position in positions.values())
    return {"state": group.state, "members": len(group.members), "lag": lag, "partitions": positions}


def _lag(execution: WireExecution, partition: str, offset: int) -> int:
    """Return how many records after this offset a consumer with read_committed would get.

    Transaction markers and aborted records do not count, because they would leave a lag for ever.
    """
    try:
        log = [batch for batch in execution.committed_batches(partition) if batch.end_offset > offset]
    except LookupError as error:
        raise InputError(f"{error} at the moment") from None
    return sum(batch.end_offset - max(offset, batch.base_offset) for batch in without_undecided_and_aborted(log))
