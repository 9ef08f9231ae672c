"""Symbolic targets, such as "a follower of orders-0". They are resolved to nodes when the fault is injected.

If several nodes fit, the fault's own random stream chooses one, so a replay chooses the same node. A fault that is
`asked` or `beyond` prefers a running node. Any target can have `but`, which excludes the node that the named fault hit.

A fault on a rack hits each server of the rack that its kind applies to. `previous` and `struck` then mean the server
with the highest id.

A target is a *set* if it has `count` (a number, or one of `SHARES`) or `and` (further targets).
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC, group_partition
from fencepost.histories.partition_names import split_partition, topic_of
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.aliases import ROLE_ALIASES
from fencepost.nemesis.core.cluster import Cluster

#: The meaning of each role.
ROLES = {
    "active-controller": "a node that believes it is the active controller; also as `the controller`",
    "standby-controller": "a controller that is not active",
    "controller": "any controller",
    "broker": "any broker",
    "server": "any broker, controller or ZooKeeper server",
    "client": "any client",
    "zookeeper": "any ZooKeeper server",
    "zookeeper-leader": "a ZooKeeper server that believes it is the leader",
    "zookeeper-follower": "any other ZooKeeper server",
    "leader": "the leader of the partition",
    "follower": "a follower of the partition",
    "replica": "the leader or a follower of the partition",
    "coordinator": "the leader of that partition of __consumer_offsets",
    "group-coordinator": "the coordinator of that group; also as `coordinator GROUP`",
    "transaction-coordinator": "the coordinator of that id",
    "node": "the node with that id; also as `broker 2`, `client 0`",
    "rack": "all servers of the rack (`broker.rack`) at once",
    "here": "the node that reached the fault's point",
    "peer": "the other end of that point's message",
    "previous": "the node that the last fault with a target hit",
    "struck": "the node that the named fault hit",
    "plugin": "a node that this function of a plugin returns",
}
#: The additional field that some roles require.
ROLE_NEEDS = {
    "leader": "partition",
    "follower": "partition",
    "replica": "partition",
    "coordinator": "partition",
    "node": "id",
    "struck": "name",
    "rack": "rack",
    "plugin": "function",
    "group-coordinator": "group",
    "transaction-coordinator": "transactional_id",
}
#: The role `node` can have one of these as its `type`, so that "controller 1" never hits broker 1.
NODE_TYPES = ("broker", "controller", "zookeeper", "client")
#: The counts that depend on how many nodes have the role. A minority is the largest one.
SHARES = ("all", "majority", "minority")
_COUNTABLE = (*NODE_TYPES, "server", "standby-controller", "zookeeper-follower", "follower", "replica", "plugin")
#: The most partitions of a coordinators' topic that a target can count.
_MAX_PARTITIONS = 10_000


def is_set(target: Mapping[str, Any]) -> bool:
    """Return whether the target has a count or further targets."""
    return "count" in target or "and" in target


def members(target: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the target without its `and`, followed by the targets in there."""
    if "and" not in target:
        return [target]
    return [{name: value for name, value in target.items() if name != "and"}, *target["and"]]


def wanted_count(member: Mapping[str, Any], fitting: int) -> int:
    """Return how many nodes a target without `and` names, if this many have its role."""
    count = member.get("count", "all" if member.get("role") == "rack" else 1)
    return int({"all": fitting, "majority": fitting // 2 + 1, "minority": (fitting - 1) // 2}.get(count, count))


def check_target(data: Any) -> str | None:
    """Return what is wrong with a target in its stored form, or None."""
    if not isinstance(data, dict) or "and" not in data:
        return _check_member(data)
    if not isinstance(data["and"], list):
        return f"and must be a list of targets, not {data['and']!r:.60}"
    return next(filter(None, map(_check_member, members(data))), None)


def _check_member(data: Any) -> str | None:
    if not isinstance(data, dict):
        return f'a target must be a text such as "broker" or "leader orders-0", not {data!r:.60}'
    role = data.get("role")
    if not isinstance(role, str) or role not in ROLES:
        return f"unknown role {role!r:.60}; " + did_you_mean(
            role, ROLES, listed_by="fencepost faults targets", other_words=ROLE_ALIASES
        )
    needed, count = ROLE_NEEDS.get(role), data.get("count", 1)
    if "count" in data and role not in _COUNTABLE:
        return f"the role {role} takes no count"
    if count not in SHARES and (type(count) is not int or count < 1):
        return f"count must be a number from 1, or one of {', '.join(SHARES)}, not {count!r:.60}"
    for name in data:
        is_node_type = role == "node" and name == "type" and data[name] in NODE_TYPES
        if name not in ("role", "but", "count", needed) and not is_node_type:
            return f"the role {role} has no field {name!r}; take it out"
    if role == "coordinator" and needed not in data:
        return 'coordinator needs a group, such as "coordinator billing"'
    if needed is not None and needed not in data:
        example = {
            "partition": "orders-0",
            "id": "2",
            "name": "the name of a fault",
            "rack": "north",
            "function": "shortest_log",
            "group": "billing",
            "transactional_id": "txn-0",
        }[needed]
        return f'{role} needs {"an" if needed == "id" else "a"} {needed}, such as "{role} {example}"'
    for name, kind, what in (
        ("partition", str, "a topic-partition, such as orders-0"),
        ("id", int, "a node id"),
        ("name", str, "the name of a fault"),
        ("but", str, "the name of a fault"),
        ("rack", str, "a rack's name"),
        ("function", str, "the name of a plugin's target"),
        ("group", str, "a text"),
        ("transactional_id", str, "a text"),
    ):
        if name in data and (not isinstance(data[name], kind) or isinstance(data[name], bool)):
            return f"{name} must be {what}, not {data[name]!r:.60}"
    if needed == "partition" and not is_partition(data["partition"]):
        return f"partition must be a topic and a number, such as orders-0, not {data['partition']!r:.60}"
    if role == "coordinator" and topic_of(data["partition"]) != OFFSETS_TOPIC:
        return (
            f"coordinator needs a group or a partition of __consumer_offsets, not {data['partition']!r:.60}; "
            "for other partitions use leader"
        )
    return None


def is_topic(name: Any) -> bool:
    """Return whether `name` is a valid Kafka topic name."""
    fits = isinstance(name, str) and re.fullmatch(r"[A-Za-z0-9._-]{1,249}", name) is not None
    return fits and name not in (".", "..")


def is_partition(name: Any) -> bool:
    """Return whether `name` has the form topic-index."""
    return (
        isinstance(name, str)
        and re.fullmatch(r"0|[1-9][0-9]{0,8}", split_partition(name)[1]) is not None
        and is_topic(split_partition(name)[0])
    )


class RandomSource(Protocol):
    """A source of random choices: one named stream of the run."""

    def below(self, bound: int) -> int:
        """Return a uniform integer in [0, bound)."""

    def between(self, low: int, high: int) -> int:
        """Return a uniform integer in [low, high]."""

    def chance(self, numerator: int, denominator: int) -> bool:
        """Return True with probability numerator/denominator."""

    def choice(self, items: Sequence[Any]) -> Any:
        """Return one of the items."""

    def weighted(self, items: Sequence[tuple[Any, int]]) -> Any:
        """Return one item from (item, weight) pairs."""

    def shuffled(self, items: Sequence[Any]) -> list[Any]:
        """Return a shuffled copy."""


class Occurrence(NamedTuple):
    """Where a point was reached.

    node: the node that reached it. peer: the other end of its message.
    socket: the cluster's handle for the socket that a message was just sent to. Its `message` is the type.
    """

    node: int | None = None
    peer: int | None = None
    socket: Any = None


@dataclass(slots=True)
class TargetBindings:
    """The nodes that the roles `here`, `peer`, `previous` and `struck` refer to.

    here: the node that reached the point of the current fault. peer: the other end of that point's message.
    previous: the node that the last fault hit.
    named: the node that each named fault hit.
    of_plugin: returns the nodes that a plugin's target of this name chooses now.
    """

    here: int | None = None
    peer: int | None = None
    previous: int | None = None
    named: dict[str, int] = field(default_factory=dict)
    of_plugin: Callable[[str], list[int]] | None = None


def candidates(target: Mapping[str, Any], cluster: Cluster, bindings: TargetBindings) -> list[int]:
    """Return all nodes that fit the target now, in ascending order."""
    if "and" in target:
        return sorted({node for member in members(target) for node in candidates(member, cluster, bindings)})
    spared = bindings.named.get(str(target.get("but")))
    return [node for node in _fitting(target, cluster, bindings) if node != spared]


def _fitting(target: Mapping[str, Any], cluster: Cluster, bindings: TargetBindings) -> list[int]:
    role = target.get("role")
    if role == "node":
        is_of_type = "type" not in target or target["id"] in _fitting({"role": target["type"]}, cluster, bindings)
        return [int(target["id"])] if is_of_type else []
    if role == "plugin":
        return [] if bindings.of_plugin is None else bindings.of_plugin(target["function"])
    if role == "rack":
        return sorted(node for node, rack in cluster.racks.items() if rack == target["rack"])
    if role in ("here", "peer", "previous", "struck"):
        node = bindings.named.get(str(target.get("name"))) if role == "struck" else getattr(bindings, role)
        return [] if node is None else [node]
    if role in ("active-controller", "standby-controller"):
        roles = cluster.roles()
        active = roles["active-controller"] or roles.get("raft-leader", [])
        if role == "active-controller":
            return active
        return [node for node in cluster.controllers or cluster.brokers if node not in active]
    if role == "zookeeper-leader":
        return cluster.roles().get(role, [])
    if role == "zookeeper-follower":
        leading = cluster.roles().get("zookeeper-leader", [])
        return [node for node in cluster.zookeepers if node not in leading]
    if role in ("leader", "coordinator"):
        return cluster.leaders_of(target["partition"])
    if role == "transaction-coordinator":
        return _coordinators(TRANSACTIONS_TOPIC, target["transactional_id"], cluster)
    if role == "group-coordinator":
        return _coordinators(OFFSETS_TOPIC, target["group"], cluster)
    if role == "follower":
        leaders = cluster.leaders_of(target["partition"])
        return sorted(node for node in cluster.replicas_of(target["partition"]) if node not in leaders)
    if role == "replica":
        return sorted(cluster.replicas_of(target["partition"]))
    if role == "server":
        return sorted({*cluster.controllers, *cluster.brokers, *cluster.zookeepers})
    by_kind = {
        "controller": cluster.controllers or cluster.brokers,
        "broker": cluster.brokers,
        "client": cluster.client_ids,
        "zookeeper": cluster.zookeepers,
    }
    return sorted(by_kind.get(str(role), ()))


def _coordinators(topic: str, owner: str, cluster: Cluster) -> list[int]:
    """Return the leaders of the partition that stores a group or a transactional id. Empty until its topic exists."""
    missing = (index for index in range(_MAX_PARTITIONS) if not cluster.replicas_of(f"{topic}-{index}"))
    count = next(missing, _MAX_PARTITIONS)
    return cluster.leaders_of(f"{topic}-{group_partition(owner, count, cluster.coordinator_hash)}") if count else []


def resolve(
    target: Mapping[str, Any],
    cluster: Cluster,
    rng: RandomSource,
    bindings: TargetBindings,
    prefer_running: bool = False,
) -> int | None:
    """Return one node that fits the target now, or None. With `prefer_running`, a running node if one fits."""
    nodes = candidates(target, cluster, bindings)
    if prefer_running:
        nodes = [node for node in nodes if cluster.is_running(node)] or nodes
    return rng.choice(nodes) if nodes else None


def resolve_all(
    target: Mapping[str, Any],
    cluster: Cluster,
    rng: RandomSource,
    bindings: TargetBindings,
    prefer_running: bool = False,
) -> list[int]:
    """Return the nodes that a fault hits: a set, a rack, or the one that `resolve` chooses. Empty if too few fit."""
    if is_set(target):
        return resolve_set(target, cluster, rng, bindings)
    if target.get("role") == "rack":
        return candidates(target, cluster, bindings)
    node = resolve(target, cluster, rng, bindings, prefer_running)
    return [] if node is None else [node]


def resolve_set(
    target: Mapping[str, Any], cluster: Cluster, rng: RandomSource, bindings: TargetBindings, taken: Sequence[int] = ()
) -> list[int]:
    """Return as many nodes as the target names, or none. It prefers nodes that are not `taken`, and that run."""
    chosen: list[int] = []
    existing = (*cluster.controllers, *cluster.brokers, *cluster.zookeepers, *cluster.client_ids)
    choices = [(member, candidates(member, cluster, bindings)) for member in members(target)]
    for member, fitting in sorted(choices, key=lambda choice: len(choice[1])):
        if member["role"] == "node" and not set(fitting) <= set(existing):
            return []
        count = wanted_count(member, len(fitting))
        if not 0 < count <= len(fitting):
            return []
        ranked = sorted(
            rng.shuffled(fitting), key=lambda node: (node in (*taken, *chosen), not cluster.is_running(node))
        )
        chosen += ranked[:count]
    return sorted(set(chosen))
