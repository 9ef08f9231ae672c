"""Turns the nodes of a line about links, such as `A from B` and `from A to B`, into the fields of a fault."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.fields import OTHERS
from fencepost.nemesis.core.target_text import Member, Nodes, target_of
from fencepost.nemesis.core.targets import NODE_TYPES
from fencepost.nemesis.schedule.line_clauses import SUBJECT, Clauses

#: The clauses decide which of these kinds a line that cuts links becomes.
CUTS = ("isolate", "one-way", "cut-roles", "link")
_EVERYONE = Nodes(((Member("everyone", is_everyone=True),),))
_ALL_NODES = {"role": "server", "count": "all", "and": [{"role": "client", "count": "all"}]}


def take_links(clauses: Clauses) -> None:
    """Give the clauses' target, other end and direction. Raises InputError."""
    has_other_end = any(word != SUBJECT for word in clauses.nodes)
    if not clauses.nodes or (not has_other_end and clauses.fields.keys() & {"other", "others"}):
        return
    first, second, is_directed = _ends(clauses)
    if clauses.kind in ("link", "cut-roles") and not has_other_end and second is _EVERYONE:
        raise InputError(f"{clauses.verb} needs the other end of the links")
    if clauses.kind == "one-way" and not is_directed and "direction" not in clauses.fields:
        raise InputError("one-way needs a direction")
    if has_other_end:
        first, second = _whole_ensemble(first) if is_directed or _is_outside(second) else first, _whole_ensemble(second)
    one, other = target_of(first, clauses.own, second), target_of(second, clauses.own, first)
    direction = "out"
    # The target is the more specific end, because the other end is then chosen among the remaining nodes.
    if (one == _ALL_NODES, *_vagueness(one)) > (other == _ALL_NODES, *_vagueness(other)):
        one, other, direction = other, one, "in"
    clauses.nodes = {}
    clauses.give("target", one)
    if is_directed and not has_trait(clauses.kind, Trait.RESETS_CONNECTIONS):
        clauses.give("direction", direction)
    if clauses.kind in CUTS and other == _ALL_NODES:
        clauses.kind = "one-way" if "direction" in clauses.fields else "isolate"
    else:
        clauses.kind = "cut-roles" if clauses.kind in CUTS else clauses.kind
        give_others(clauses, other)


def _ends(clauses: Clauses) -> tuple[Nodes, Nodes, bool]:
    """Return the two ends of the links, and whether only messages from the first to the second are hit."""
    nodes = {word: _or_everyone(end) if word != SUBJECT else end for word, end in clauses.nodes.items()}
    if list(nodes) == [SUBJECT] and clauses.kind == "link" and len(nodes[SUBJECT].groups) > 1:
        nodes = {"between": nodes[SUBJECT]}
    if list(nodes) == ["between"] and len((both := nodes["between"]).groups) <= 2:
        one, other = both.groups[0], both.groups[-1]
        if other[0].ids and not other[0].word:  # "between brokers 1 and 2"
            other = (replace(other[0], word=one[0].word if one[0].ids else ""), *other[1:])
        return _or_everyone(Nodes((one,))), _or_everyone(Nodes((other,), both.spared)), False
    if "between" in nodes or len(nodes) == 3:
        raise InputError("links have two ends: write `A from B` for both directions, or `from A to B` for one")
    if SUBJECT not in nodes:
        return nodes.get("from", _EVERYONE), nodes.get("to", _EVERYONE), True
    return nodes[SUBJECT], nodes.get("to") or nodes.get("from", _EVERYONE), "to" in nodes and clauses.kind != "link"


def _or_everyone(end: Nodes) -> Nodes:
    only = end.only
    return _EVERYONE if only and (only.is_everyone or (only.count == "all" and not only.word)) else end


def _whole_ensemble(end: Nodes) -> Nodes:
    """Read "ZooKeeper" as all its servers. A client would only turn from one of them to another."""
    only = end.only
    if only and only.word.lower() in ("zookeeper", "zk") and not (only.ids or only.count or only.typed("ANY", "OTHER")):
        return Nodes(((replace(only, count="all"),),))
    return end


def _is_outside(end: Nodes) -> bool:
    """Return whether an end leaves ZooKeeper's servers to the other end. "The rest" and "the other servers" do not."""
    return not any(
        member.is_everyone or member.typed("OTHER") or (member.role in ("zookeeper", "server", "") and not member.ids)
        for group in end.groups
        for member in group
    )


def _vagueness(end: Mapping[str, Any]) -> tuple[bool, bool]:
    is_random = end["role"] in (*NODE_TYPES, "server", "follower", "replica", "standby-controller")
    return _whole_type(end) is not None, is_random


def _whole_type(target: Mapping[str, Any]) -> str | None:
    """Return the value of `others` that means these nodes, if there is one."""
    return next((name for name in OTHERS if target == {"role": name.removesuffix("s"), "count": "all"}), None)


def give_others(clauses: Clauses, target: dict[str, Any]) -> None:
    """Set `others` if the target is all nodes of a type, and else `other`."""
    node_type = _whole_type(target)
    clauses.give("others" if node_type else "other", node_type or target)
