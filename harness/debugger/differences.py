"""What is not the same in the cluster at two moments."""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.debugger.cluster_state import ClusterState
from fencepost.harness.terminal.replay_output import plain
from fencepost.harness.text.words import NodeNames

_DECIDED = ("leader", "leader_epoch", "isr", "replicas")
#: Follow from others, or say nothing to people.
_LEFT_OUT = ("maximal_isr", "topic_id", "cache")


def differences(before: ClusterState, after: ClusterState, names: NodeNames) -> Iterator[tuple[str, str]]:
    """(whose, what was and what is): first what is decided, then what each node is and believes."""
    if before.controller != after.controller:
        yield "active controller", f"{_node(before.controller, names)} -> {_node(after.controller, names)}"
    for name in sorted({*before.partitions, *after.partitions}):
        if name not in before.partitions or name not in after.partitions:
            yield name, "created" if name in after.partitions else "deleted"
            continue
        was, now = before.partition(name), after.partition(name)
        changed = [f"{fact.replace('_', ' ')} {getattr(was, fact)} -> {getattr(now, fact)}" for fact in _DECIDED
                   if getattr(was, fact) != getattr(now, fact)]
        if changed:
            yield name, ", ".join(changed)
    for node in sorted({*before.nodes, *after.nodes}):
        yield from _node_differences(names(node), before.nodes.get(node, {}), after.nodes.get(node, {}))


def _node_differences(name: str, was: dict[str, Any], now: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """One line for the process, for each of its parts, and for each partition and group."""
    parts = {part: fact for part, fact in {**was, **now}.items() if isinstance(fact, dict)}
    alone = [(name, {part: fact for part, fact in one.items() if part not in parts}) for one in (was, now)]
    pairs = [(name, alone[0][1], alone[1][1])]
    for part in parts:
        one, other = dict(was.get(part) or {}), dict(now.get(part) or {})
        for kind in ("partitions", "groups"):
            hosted, hosts = one.pop(kind, {}), other.pop(kind, {})
            pairs += [(f"{name}, {thing}", hosted.get(thing, {}), hosts.get(thing, {}))
                      for thing in sorted({*hosted, *hosts})]
        pairs.append((f"{name}, {'quorum' if part == 'raft' else part}", one, other))
    for whose, first, second in pairs:
        if first != second and not (first and second):
            yield whose, "is there now" if second else "is there no more"
            continue
        changes = [f"{fact.replace('_', ' ')} {plain(first.get(fact))} -> {plain(second.get(fact))}"
                   for fact in dict.fromkeys([*first, *second])
                   if first.get(fact) != second.get(fact) and fact not in _LEFT_OUT]
        if changes:
            yield whose, ", ".join(changes)


def _node(node: int | None, names: NodeNames) -> str:
    return "nobody" if node is None else names(node)
