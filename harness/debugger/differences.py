"""The differences between the cluster's states at two times."""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.debugger.cluster_state import ClusterState
from fencepost.harness.terminal.replay_output import plain
from fencepost.harness.text.words import NodeNames

_COMMITTED_FIELDS = ("leader", "leader_epoch", "isr", "replicas")
#: Fields that are derived from others or are not useful to a reader.
_LEFT_OUT = ("maximal_isr", "topic_id", "cache")


def differences(before: ClusterState, after: ClusterState, names: NodeNames) -> Iterator[tuple[str, str]]:
    """Yield (subject, "old -> new"): first for the committed metadata, then for each node's own state."""
    if before.controller != after.controller:
        yield "active controller", f"{_node(before.controller, names)} -> {_node(after.controller, names)}"
    for name in sorted({*before.partitions, *after.partitions}):
        if name not in before.partitions or name not in after.partitions:
            yield name, "created" if name in after.partitions else "deleted"
            continue
        was, now = before.partition(name), after.partition(name)
        changed = [
            f"{fact.replace('_', ' ')} {getattr(was, fact)} -> {getattr(now, fact)}"
            for fact in _COMMITTED_FIELDS
            if getattr(was, fact) != getattr(now, fact)
        ]
        if changed:
            yield name, ", ".join(changed)
    for node in sorted({*before.nodes, *after.nodes}):
        yield from _node_differences(names(node), before.nodes.get(node, {}), after.nodes.get(node, {}))


def _node_differences(name: str, was: dict[str, Any], now: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield one line for the process, each of its components, and each partition, group and transaction."""
    parts = {part: fact for part, fact in {**was, **now}.items() if isinstance(fact, dict)}
    alone = [(name, {part: fact for part, fact in one.items() if part not in parts}) for one in (was, now)]
    pairs = [(name, alone[0][1], alone[1][1])]
    for part in parts:
        one, other = dict(was.get(part) or {}), dict(now.get(part) or {})
        for kind in ("partitions", "groups", "transactions"):
            hosted, hosts = one.pop(kind, {}), other.pop(kind, {})
            pairs += [
                (f"{name}, {thing}", hosted.get(thing, {}), hosts.get(thing, {})) for thing in sorted({*hosted, *hosts})
            ]
        pairs.append((f"{name}, {'quorum' if part == 'raft' else part}", one, other))
    for subject, first, second in pairs:
        if first != second and not (first and second):
            yield subject, "added" if second else "removed"
            continue
        changes = [
            f"{fact.replace('_', ' ')} {plain(first.get(fact))} -> {plain(second.get(fact))}"
            for fact in dict.fromkeys([*first, *second])
            if first.get(fact) != second.get(fact) and fact not in _LEFT_OUT
        ]
        if changes:
            yield subject, ", ".join(changes)


def _node(node: int | None, names: NodeNames) -> str:
    return "none" if node is None else names(node)
