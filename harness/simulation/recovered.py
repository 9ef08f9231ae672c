"""Detect that a cluster has recovered, so that a run can end early.

The input is the servers' own state (`SimulatedCluster.describe`). The condition is stricter than any liveness rule, so
a cluster that has not recovered always gets the whole recovery period. Service to clients is not checked here; the
clients test it afterwards.
"""

from collections.abc import Collection, Mapping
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
    if state.get("operator", {}).get("next") is not None:
        return False
    nodes: list[dict[str, Any]] = [
        node for name, node in state["nodes"].items() if int(name) not in outside and not node.get("removed")
    ]
    if not all(node["running"] and not node["paused"] for node in nodes):
        return False
    brokers = [node["broker"] for node in nodes if "broker" in node]
    return (
        _has_leader([node["raft"] for node in nodes if node.get("raft", {}).get("voter")])
        and _has_leader(
            [
                {**node["zookeeper"], "epoch": node["zookeeper"]["current_epoch"]}
                for node in nodes
                if "zookeeper" in node
            ]
        )
        and _knows_sessions([node["zookeeper"] for node in nodes if "zookeeper" in node], brokers)
        and _has_idle_controller([node["controller"] for node in nodes if "controller" in node])
        and all(broker["state"] == "RUNNING" and not broker.get("fenced") for broker in brokers)
        and _have_same_metadata(brokers)
        and _are_in_sync(brokers, outside)
        and all(group["state"] in _SETTLED for broker in brokers for group in broker["groups"].values())
        and not any(_is_unfinished(one) for broker in brokers for one in broker.get("transactions", {}).values())
    )


def _knows_sessions(zookeepers: Collection[Mapping[str, Any]], brokers: Collection[Mapping[str, Any]]) -> bool:
    """An ensemble that has lost its disks refuses the brokers, which still believe in their sessions."""
    believed = [broker for broker in brokers if broker.get("session")]
    return not zookeepers or max(server["tree"]["sessions"] for server in zookeepers) >= len(believed)


def _is_unfinished(transaction: Mapping[str, Any]) -> bool:
    """Return whether a coordinator has work left for an id. Its service test would do that work in its place."""
    return transaction["pending"] is not None or transaction["state"] in (ONGOING, *PREPARED)


def have_converged(members: Collection[ListeningMember], state: Mapping[str, Any], partitions: Collection[str]) -> bool:
    """Return whether these consumers are the members of their groups, and own each subscribed partition once."""
    groups = {
        name: group
        for node in state["nodes"].values()
        for name, group in node.get("broker", {}).get("groups", {}).items()
    }
    for name in {member.group for member in members}:
        own = [member for member in members if member.group == name]
        topics = {topic for member in own for topic in member.topics}
        owned = sorted(partition_name(partition) for member in own for partition in member.assignment)
        if (
            not all(member.joined for member in own)
            or name not in groups
            or sorted(groups[name]["members"]) != sorted(member.member_id for member in own)
            or owned != sorted(one for one in partitions if topic_of(one) in topics)
        ):
            return False
    return True


def _has_leader(servers: Collection[dict[str, Any]]) -> bool:
    """Return whether one server leads and all others follow in its epoch. True if there are no servers."""
    states = sorted(server["state"] for server in servers)
    return not servers or (
        len({server["epoch"] for server in servers}) == 1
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
    """Return whether all brokers have the same metadata."""
    known = [broker["cache"] if "cache" in broker else broker["metadata"]["digest"] for broker in brokers]
    return all(one == known[0] for one in known)


def _are_in_sync(brokers: Collection[dict[str, Any]], outside: Collection[int]) -> bool:
    """Return whether each partition has one leader, all replicas in its ISR, and no uncommitted records."""
    leaders: dict[tuple[str, str], int] = {}
    for broker in brokers:
        for name, partition in broker["partitions"].items():
            leads = partition["role"] == "leader"
            leaders[name, partition["topic_id"]] = leaders.get((name, partition["topic_id"]), 0) + leads
            if leads and (
                sorted(partition["isr"]) != sorted(set(partition["replicas"]).difference(outside))
                or len(partition["maximal_isr"]) != len(partition["isr"])
                or partition["high_watermark"] != partition["log_end_offset"]
            ):
                return False
    return all(count == 1 for count in leaders.values())
