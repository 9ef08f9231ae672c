"""Whether a cluster has recovered: then nothing more comes of waiting, and what is left to do is done at once.

Asked of what the servers say of themselves (`SimulatedCluster.describe`). It is more than any rule of the quiet phase's
end demands of them, so whoever has not recovered is given all of its time. What clients are served is not seen here:
they ask for it afterwards.
"""

from collections.abc import Collection, Mapping
from typing import Any

#: States of groups in which nobody waits for anybody.
_SETTLED = ("Stable", "Empty", "Dead")


def has_recovered(state: Mapping[str, Any], outside: Collection[int] = ()) -> bool:
    """Whether every server runs, the quorum and the controller are there, and brokers agree and have every replica.

    outside: the nodes that a fault still holds; it is about all others. A migration must have come to its end.
    """
    if state.get("operator", {}).get("next") is not None:
        return False
    nodes: list[dict[str, Any]] = [
        node for name, node in state["nodes"].items() if int(name) not in outside and not node.get("removed")]
    if not all(node["running"] and not node["paused"] for node in nodes):
        return False
    brokers = [node["broker"] for node in nodes if "broker" in node]
    return (
        _is_led([node["raft"] for node in nodes if node.get("raft", {}).get("voter")])
        and _is_led([{**node["zookeeper"], "epoch": node["zookeeper"]["current_epoch"]}
                     for node in nodes if "zookeeper" in node])
        and _is_controlled([node["controller"] for node in nodes if "controller" in node])
        and all(broker["state"] == "RUNNING" and not broker.get("fenced") for broker in brokers)
        and _agree(brokers) and _have_every_replica(brokers, outside)
        and all(group["state"] in _SETTLED for broker in brokers for group in broker["groups"].values()))


def _is_led(servers: Collection[dict[str, Any]]) -> bool:
    """Whether one leads and the others follow in its epoch; nobody has to where there are none."""
    states = sorted(server["state"] for server in servers)
    return not servers or (
        len({server["epoch"] for server in servers}) == 1 and states.count("leader") + states.count("leading") == 1
        and states.count("follower") + states.count("following") == len(states) - 1)


def _is_controlled(controllers: Collection[dict[str, Any]]) -> bool:
    """Whether one controller is active and has nothing left to do."""
    active = [controller for controller in controllers if controller["active"]]
    if len(active) != 1:
        return False
    left = [active[0].get(work) for work in ("pending_batches", "queue", "topics_to_be_deleted", "reassigning")]
    return not any((*left, *active[0].get("unanswered_requests", {}).values()))


def _agree(brokers: Collection[dict[str, Any]]) -> bool:
    """Whether all have the same metadata."""
    known = [broker["cache"] if "cache" in broker else broker["metadata"]["digest"] for broker in brokers]
    return all(one == known[0] for one in known)


def _have_every_replica(brokers: Collection[dict[str, Any]], outside: Collection[int]) -> bool:
    """Whether each partition has one leader, with all replicas in the ISR and everything committed."""
    leaders: dict[tuple[str, str], int] = {}
    for broker in brokers:
        for name, partition in broker["partitions"].items():
            leads = partition["role"] == "leader"
            leaders[name, partition["topic_id"]] = leaders.get((name, partition["topic_id"]), 0) + leads
            if leads and (
                    sorted(partition["isr"]) != sorted(set(partition["replicas"]).difference(outside))
                    or len(partition["maximal_isr"]) != len(partition["isr"])
                    or partition["high_watermark"] != partition["log_end_offset"]):
                return False
    return all(count == 1 for count in leaders.values())
