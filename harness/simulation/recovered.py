"""Detect that a cluster has recovered, so that a run can end early.

The input is the servers' own state (`SimulatedCluster.describe`). The condition is stricter than any liveness rule, so
a cluster that has not recovered always gets the whole recovery period. Service to clients is not checked here; the
clients test it afterwards.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from fencepost.histories.partition_names import topic_of
from fencepost.model.broker.transactions.state import ONGOING, PREPARED
from fencepost.model.client.groups.listening_member import ListeningMember
from fencepost.model.protocol.group import partition_name

#: The states of a group that is not rebalancing.
_SETTLED = ("Stable", "Empty", "Dead")


def has_recovered(state: Mapping[str, Any], outside: Collection[int] = ()) -> bool:
    """Return whether all servers run, the quorum and the controller work, and replicas and coordinators are done.

    outside: the nodes that a fault has removed permanently; they are ignored. A migration must have finished.
    """
    if state.get("operator", {}).get("next") is not None or any(outstanding_work(state, outside)):
        return False
    # The service test of an id would abort its open transaction in the coordinator's place.
    brokers = _parts(_nodes(state, outside), "broker")
    return all(
        transaction["state"] != ONGOING for broker in brokers for transaction in broker.get("transactions", {}).values()
    )


def outstanding_work(state: Mapping[str, Any], outside: Collection[int], of_groups: bool = True) -> Iterator[str]:
    """Yield a name for each thing that the servers have yet to finish by themselves, such as "partition orders-0".

    of_groups: rebalances count too.
    """
    nodes = _nodes(state, outside)
    yield from (node["name"] for node in nodes if not _is_up(node) or not _is_serving(node.get("broker")))
    brokers, zookeepers = _parts(nodes, "broker"), _parts(nodes, "zookeeper")
    if not _has_leader([replica for replica in _parts(nodes, "raft") if replica.get("voter")], "epoch"):
        yield "quorum"
    if not _has_leader(zookeepers, "current_epoch") or not _knows_sessions(zookeepers, brokers):
        yield "ensemble"
    if not _has_idle_controller(_parts(nodes, "controller")):
        yield "controller"
    if not _have_same_metadata(brokers):
        yield "metadata"
    yield from (f"partition {name}" for name in _out_of_sync(brokers, outside))
    for broker in brokers:
        yield from (f"tiering of {name}" for name in broker.get("tiering", ()))
        if of_groups:
            yield from (f"group {name}" for name, group in broker["groups"].items() if group["state"] not in _SETTLED)
        for name, transaction in broker.get("transactions", {}).items():
            if transaction["pending"] is not None or transaction["state"] in PREPARED:
                yield f"transaction {name}"


def _nodes(state: Mapping[str, Any], outside: Collection[int]) -> list[dict[str, Any]]:
    return [node for name, node in state["nodes"].items() if int(name) not in outside and not node.get("removed")]


def _parts(nodes: list[dict[str, Any]], name: str) -> list[dict[str, Any]]:
    return [node[name] for node in nodes if name in node and _is_up(node)]


def _is_up(node: Mapping[str, Any]) -> bool:
    return node["running"] and not node["paused"]


def _is_serving(broker: Mapping[str, Any] | None) -> bool:
    return broker is None or (broker["state"] == "RUNNING" and not broker.get("fenced"))


def _knows_sessions(zookeepers: Collection[Mapping[str, Any]], brokers: Collection[Mapping[str, Any]]) -> bool:
    """Return whether ZooKeeper has at least as many sessions as the brokers believe they hold.

    An ensemble that has lost its disks refuses the brokers, which still believe in their sessions.
    """
    believed = [broker for broker in brokers if broker.get("session")]
    return not zookeepers or max(server["tree"]["sessions"] for server in zookeepers) >= len(believed)


def have_converged(members: Collection[ListeningMember], state: Mapping[str, Any], partitions: Collection[str]) -> bool:
    """Return whether these consumers are the members of their groups, and own each subscribed partition once."""
    groups = {
        name: group
        for node in state["nodes"].values()
        for name, group in node.get("broker", {}).get("groups", {}).items()
    }
    for name in {member.group for member in members}:
        own = [member for member in members if member.group == name]
        if name not in groups or not _are_the_members(own, groups[name]) or not _own_each_once(own, partitions):
            return False
    return True


def _are_the_members(consumers: Collection[ListeningMember], group: Mapping[str, Any]) -> bool:
    if not all(consumer.joined for consumer in consumers):
        return False
    return sorted(group["members"]) == sorted(consumer.member_id for consumer in consumers)


def _own_each_once(consumers: Collection[ListeningMember], partitions: Collection[str]) -> bool:
    topics = {topic for consumer in consumers for topic in consumer.topics}
    owned = [partition_name(partition) for consumer in consumers for partition in consumer.assignment]
    return sorted(owned) == sorted(partition for partition in partitions if topic_of(partition) in topics)


def _has_leader(servers: Collection[dict[str, Any]], epoch_field: str) -> bool:
    """Return whether one server leads and all others follow in its epoch. True if there are no servers."""
    states = sorted(server["state"] for server in servers)
    return not servers or (
        len({server[epoch_field] for server in servers}) == 1
        and states.count("leader") + states.count("leading") == 1
        and states.count("follower") + states.count("following") == len(states) - 1
    )


def _has_idle_controller(controllers: Collection[dict[str, Any]]) -> bool:
    """Return whether exactly one controller is active and has no pending work."""
    active = [controller for controller in controllers if controller["active"]]
    if len(active) != 1:
        return False
    left = [active[0].get(work) for work in ("pending_batches", "queue", "topics_to_be_deleted", "reassigning")]
    return not any((*left, *active[0].get("unanswered_requests", {}).values()))


def _have_same_metadata(brokers: Collection[dict[str, Any]]) -> bool:
    """Return whether all brokers of one mode have the same metadata."""
    caches = [broker["cache"] for broker in brokers if "cache" in broker]
    images = [broker["metadata"]["digest"] for broker in brokers if "cache" not in broker]
    return all(copy == known[0] for known in (caches, images) for copy in known)


def _out_of_sync(brokers: Collection[dict[str, Any]], outside: Collection[int]) -> Iterator[str]:
    """Yield the partitions that lack a single leader or a replica in their ISR, or that have uncommitted records."""
    leaders: dict[tuple[str, str], int] = {}
    for broker in brokers:
        for name, partition in broker["partitions"].items():
            identity = name, partition["topic_id"]
            leaders.setdefault(identity, 0)
            if partition["role"] != "leader":
                continue
            leaders[identity] += 1
            if (
                sorted(partition["isr"]) != sorted(set(partition["replicas"]).difference(outside))
                or len(partition["maximal_isr"]) != len(partition["isr"])
                or partition["high_watermark"] != partition["log_end_offset"]
            ):
                yield name
    yield from (name for (name, _), count in leaders.items() if count != 1)
