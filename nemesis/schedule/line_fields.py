"""Turns the clauses of a line into the fields of a fault. Each function raises InputError for a clause without use."""

import re
from decimal import Decimal
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import read_duration
from fencepost.nemesis.core.fields import OTHERS
from fencepost.nemesis.core.spellings import short_time, stored_form
from fencepost.nemesis.core.target_text import read_target
from fencepost.nemesis.core.targets import NODE_TYPES, is_set, members
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES
from fencepost.nemesis.kinds.partitions import OthersKind
from fencepost.nemesis.kinds.repeated import RollingRestart
from fencepost.nemesis.schedule.line_clauses import SUBJECT, Clauses

#: The duration of a fault that lasts until it is healed.
UNTIL_HEALED = "24h"
#: The time that a cluster with Kafka's own timeouts gets to start.
SLOW_START = "20s"
#: The fields that `by` sets. A kind has at most one.
AMOUNTS = ("latency_us", "delay_us", "offset_us", "loss_per_mille", "rate_ppm")
#: The clauses decide which of these kinds a line that cuts links becomes.
_CUTS = ("isolate", "one-way", "cut-roles", "link")
_EVERYONE = "all servers and all clients"
_THE_REST = re.compile(r"(all )?(the )?(all|every(one|thing)( else)?|others|rest( of the cluster)?|network)")


def fault_of(clauses: Clauses, ready: str) -> dict[str, Any]:
    """Return the fault as a schedule file has it. ready: when the cluster has started."""
    if clauses.verb == "drop" and "by" in clauses.values:
        clauses.kind = "loss"
    kind = KINDS.get(clauses.kind)
    if clauses.kind in _CUTS or isinstance(kind, OthersKind):
        _take_links(clauses)
    elif isinstance(kind, RollingRestart):
        if SUBJECT in clauses.nodes and "others" not in clauses.fields:
            _give_others(clauses, re.sub(r"^(broker|controller|zookeeper)$", r"\1s", clauses.nodes.pop(SUBJECT)))
        clauses.fields.setdefault("whole", True)
    elif kind is not None and not kind.has_target:
        _take_request(clauses)
    _take_target(clauses)
    _take_amount(clauses)
    _take_times(clauses, ready)
    clauses.give("kind", clauses.kind)
    return {"kind": clauses.kind, **clauses.fields}


def _takes(clauses: Clauses) -> tuple[str, ...]:
    kind = KINDS.get(clauses.kind)
    return () if kind is None else (*kind.needs, *kind.may)


def _take_target(clauses: Clauses) -> None:
    if clauses.verb == "cut-power" and list(clauses.nodes) == ["to"]:
        clauses.nodes = {SUBJECT: clauses.nodes["to"]}
    if subject := clauses.nodes.pop(SUBJECT, None):
        kind = KINDS.get(clauses.kind)
        # Such a kind has always ignored a single node after its own name.
        is_ignored = kind is not None and not kind.has_target and kind.plane not in CLIENT_PLANES
        if is_ignored and (clauses.verb != clauses.kind or is_set(read_target(subject))):
            raise InputError(f"{clauses.kind} chooses its nodes itself")
        clauses.give("target", subject)
    for word in clauses.nodes:
        raise InputError(f"{clauses.verb} takes no `{word}`")


def _ends(clauses: Clauses) -> tuple[str, str, bool]:
    """Return the two ends of the links, and whether only messages from the first to the second are hit."""
    nodes = {word: _EVERYONE if word and _THE_REST.fullmatch(text) else text for word, text in clauses.nodes.items()}
    if list(nodes) == [SUBJECT] and clauses.kind == "link" and " and " in nodes[SUBJECT]:
        nodes = {"between": nodes[SUBJECT]}
    if list(nodes) == ["between"] and nodes["between"].count(" and ") <= 1:
        one, _, other = nodes["between"].partition(" and ")
        if other.isdecimal():
            other = f"{read_target(one).get('type', 'node')} {other}"
        return one, _EVERYONE if _THE_REST.fullmatch(other) else other or one, False
    if "between" in nodes or len(nodes) == 3:
        raise InputError("links have two ends: write `A from B` for both directions, or `from A to B` for one")
    if SUBJECT not in nodes:
        return nodes.get("from", _EVERYONE), nodes.get("to", _EVERYONE), True
    return nodes[SUBJECT], nodes.get("to") or nodes.get("from", _EVERYONE), "to" in nodes and clauses.kind != "link"


def _take_links(clauses: Clauses) -> None:
    has_other_end = any(word != SUBJECT for word in clauses.nodes)
    if not clauses.nodes or (not has_other_end and clauses.fields.keys() & {"other", "others"}):
        return
    one, other, is_directed = _ends(clauses)
    if clauses.kind in ("link", "cut-roles") and not has_other_end and other == _EVERYONE:
        raise InputError(f"{clauses.verb} needs the other end of the links")
    if clauses.kind == "one-way" and not is_directed and "direction" not in clauses.fields:
        raise InputError("one-way needs a direction")
    one, other, direction = _relative(one, other), _relative(other, one), "out"
    if has_other_end:  # a client of ZooKeeper would only turn to another server
        other = re.sub(r"(?i)^(zookeeper|zk)$", "zookeepers", other)
        one = re.sub(r"(?i)^(zookeeper|zk)$", "zookeepers", one) if is_directed else one
    # The target is the more specific end, because the other end is then chosen among the remaining nodes.
    if _vagueness(one) > _vagueness(other):
        one, other, direction = other, one, "in"
    clauses.nodes = {SUBJECT: one}
    if is_directed and not has_trait(clauses.kind, Trait.RESETS_CONNECTIONS):
        clauses.give("direction", direction)
    if clauses.kind in _CUTS and other == _EVERYONE:
        clauses.kind = "one-way" if "direction" in clauses.fields else "isolate"
    else:
        clauses.kind = "cut-roles" if clauses.kind in _CUTS else clauses.kind
        _give_others(clauses, other)


def _relative(end: str, opposite: str) -> str:
    """Complete an end that refers to the opposite one, such as "its followers" or "the other brokers"."""
    end = re.sub(r"\b(other|another|rest of the) (?=\w)", "", end)
    if re.fullmatch(r"((the|a) )?(majority|minority)", end):
        return f"{end} of {opposite.split()[-1]}"
    if re.search(r"(^| )(leader|followers?|replicas)$", end) and (found := re.search(r"\S+-[0-9]+$", opposite)):
        is_of_partition = read_target(end)["role"] in ("leader", "follower", "replica")
        return f"{end} {found[0]}" if is_of_partition else end
    return end


def _vagueness(end: str) -> tuple[bool, bool, bool]:
    is_random = read_target(end)["role"] in (*NODE_TYPES, "server", "follower", "replica", "standby-controller")
    return end == _EVERYONE, _whole_type(end) is not None, is_random


def _whole_type(text: str) -> str | None:
    """Return the value of `others` that means these nodes, if there is one."""
    target = read_target(text)
    return next((name for name in OTHERS if target == {"role": name.removesuffix("s"), "count": "all"}), None)


def _give_others(clauses: Clauses, text: str) -> None:
    node_type = _whole_type(text)
    clauses.give("others" if node_type else "other", node_type or text)


def _take_request(clauses: Clauses) -> None:
    """Read the words of an operator's request, as in `reassign orders-0 to brokers 2,3`."""
    needs = [name for name in KINDS[clauses.kind].needs if name not in clauses.fields]
    if "replicas" in _takes(clauses) and "to" in clauses.nodes:
        brokers = [member.get("id") for member in members(read_target(clauses.nodes.pop("to")))]
        if None in brokers:
            raise InputError("the ids of brokers must follow `to`")
        clauses.give("replicas", brokers)
    words = clauses.nodes.get(SUBJECT, "").split()
    if "election" in needs:
        clauses.give("election", "unclean" if "unclean" in (*words, *clauses.verb.split("-")) else "preferred")
        words = [word for word in words if word not in ("unclean", "preferred", "leader", "election", "of", "on")]
        clauses.nodes[SUBJECT] = " ".join(words)
    for name in ("partition", "topic"):
        if name in needs and words and words[:-1] in ([], [name]):
            clauses.give(name, words[-1])
            del clauses.nodes[SUBJECT]


def _take_amount(clauses: Clauses) -> None:
    if (text := clauses.values.get("by")) is None:
        return
    name = next((name for name in AMOUNTS if name in _takes(clauses)), None)
    if name is None:
        raise InputError(f"{clauses.verb} takes no amount, such as {text!r:.20}; a time follows `at`, `for` or `every`")
    if name.endswith("_us"):
        clauses.give(name.removesuffix("_us"), text.removeprefix("+"))
    elif share := re.fullmatch(r"([-+]?[0-9]{1,9}(?:\.[0-9]{1,6})?)(%|ppm)", text):
        ppm = Decimal(share[1]) * (10_000 if share[2] == "%" else 1)
        clauses.give(name, round(ppm if name == "rate_ppm" else ppm / 1000))
    else:
        raise InputError(f"{clauses.verb} takes a percentage, not {text!r:.20}")


def _take_times(clauses: Clauses, ready: str) -> None:
    values, fields, takes = clauses.values, clauses.fields, _takes(clauses)
    if re.match(r"[a-z-]+[.:]\w", values.get("at", "")):
        clauses.give("at_point", {"point": values.pop("at"), "from": ready})
    for word, name in (("at", "at"), ("for", "duration"), ("every", "period" if "period_us" in takes else "every")):
        if word in values:
            clauses.give(name, values[word])
    if (times := values.get("times")) is not None:
        name = "times" if "times" in takes and "every" not in fields else "repeats"
        clauses.give(name, int(times) if re.fullmatch("[0-9]{1,9}", times) else times)
    if "at_point" not in fields:
        fields.setdefault("at", ready)
    if "duration" in fields or has_trait(clauses.kind, Trait.INSTANT) or fields.get("remains"):
        return
    # A node needs about as long to restart as the cluster needs to start.
    restart_us = read_duration(ready) or read_duration(SLOW_START)
    if "every" in fields:
        fields["duration"] = short_time(stored_form({"every": fields["every"]}, clauses.verb)["every_us"] // 2)
    elif clauses.kind == "shutdown" and clauses.verb in ("restart", "bounce"):
        fields["duration"] = short_time(restart_us)
    else:
        fields["duration"] = UNTIL_HEALED
        if clauses.kind == RollingRestart.name and "period_us" not in fields:
            fields.setdefault("period", short_time(restart_us * 3 // 2))
