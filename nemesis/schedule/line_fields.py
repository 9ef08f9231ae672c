"""Turns the clauses of a line into the fields of a fault. Each function raises InputError for a clause without use."""

import re
from dataclasses import replace
from decimal import Decimal
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import read_duration
from fencepost.nemesis.core.spellings import UNTIL_HEALED, short_time, stored_form
from fencepost.nemesis.core.target_text import Member, Nodes, target_of
from fencepost.nemesis.core.targets import members
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES
from fencepost.nemesis.kinds.partitions import OthersKind
from fencepost.nemesis.kinds.repeated import RollingRestart
from fencepost.nemesis.schedule.line_clauses import SUBJECT, Clauses
from fencepost.nemesis.schedule.line_links import CUTS, give_others, take_links

#: The time that a cluster with Kafka's own timeouts gets to start.
SLOW_START = "20s"
#: The fields that `by` sets. A kind has at most one.
AMOUNTS = ("latency_us", "delay_us", "offset_us", "loss_per_mille", "rate_ppm")
_RESTARTS = ("restart", "bounce")


def fault_of(clauses: Clauses, ready: str) -> dict[str, Any]:
    """Return the fault as a schedule file has it. ready: when the cluster has started."""
    _take_manner(clauses)
    kind = KINDS.get(clauses.kind)
    if clauses.kind in CUTS or isinstance(kind, OthersKind):
        take_links(clauses)
    elif isinstance(kind, RollingRestart):
        _take_restarted(clauses)
    elif kind is not None and not kind.has_target:
        _take_request(clauses)
    _take_target(clauses)
    _take_amount(clauses)
    _take_times(clauses, ready)
    clauses.give("kind", clauses.kind)
    return {"kind": clauses.kind, **clauses.fields}


def _take_manner(clauses: Clauses) -> None:
    """Read the words that make a verb another kind of fault, or that fit only some kinds."""
    if clauses.verb == "drop" and "by" in clauses.values:
        clauses.kind = "loss"
    only = clauses.nodes[SUBJECT].only if list(clauses.nodes) == [SUBJECT] else None
    is_whole = (only and only.word == "cluster" and not only.count) or (
        not clauses.nodes and clauses.traffic == "network"
    )
    if clauses.verb in ("partition", "split") and is_whole and not clauses.fields:
        clauses.kind, clauses.nodes = "halves", {}
    if clauses.is_in_turn:
        if clauses.verb not in _RESTARTS and clauses.kind != RollingRestart.name:
            raise InputError(f"{clauses.verb} hits its nodes at once; only `restart` takes them one by one")
        clauses.kind = RollingRestart.name
    if clauses.is_together and clauses.kind == RollingRestart.name:
        raise InputError("a rolling restart takes its nodes one by one, and not at once")
    kind = KINDS.get(clauses.kind)
    if clauses.traffic and (kind is None or kind.plane not in ("network", *CLIENT_PLANES)):
        raise InputError(f"{clauses.verb} hits no {clauses.traffic}; `partition`, `delay` and `reset` do")


def _take_restarted(clauses: Clauses) -> None:
    if (nodes := clauses.nodes.pop(SUBJECT, None)) is not None:
        if nodes.only in (Member("broker"), Member("controller"), Member("zookeeper")):
            nodes = Nodes(((replace(nodes.groups[0][0], count="all"),),))
        give_others(clauses, target_of(nodes, clauses.own))
    clauses.fields.setdefault("whole", True)


def _take_request(clauses: Clauses) -> None:
    """Read the words of an operator's request, as in `reassign orders-0 to brokers 2,3`."""
    if "replicas" in clauses.takes and "to" in clauses.nodes:
        brokers = members(target_of(clauses.nodes.pop("to")))
        if any("id" not in broker or broker.get("type", "broker") != "broker" or "but" in broker for broker in brokers):
            raise InputError("the ids of brokers must follow `to`")
        clauses.give("replicas", [broker["id"] for broker in brokers])
    if "election" in clauses.takes:
        of_verb = clauses.verb.removesuffix("-election") if clauses.verb.endswith("-election") else None
        election = clauses.fields.setdefault("election", of_verb or "preferred")
        if of_verb not in (None, election):
            raise InputError("an election is either preferred or unclean; keep one of them")


def _take_target(clauses: Clauses) -> None:
    if clauses.verb == "cut-power" and list(clauses.nodes) == ["to"]:
        clauses.nodes = {SUBJECT: clauses.nodes["to"]}
    if subject := clauses.nodes.pop(SUBJECT, None):
        clauses.give("target", target_of(subject, clauses.own))
    for word in clauses.nodes:
        raise InputError(f"{clauses.verb} takes no `{word}`")


def _take_amount(clauses: Clauses) -> None:
    if (text := clauses.values.get("by")) is None:
        return
    name = next((name for name in AMOUNTS if name in clauses.takes), None)
    if name is None:
        raise InputError(f"{clauses.verb} takes no amount, such as {text!r:.20}; a time follows `at`, `for` or `every`")
    if clauses.direction is not None:
        text = _with_direction(clauses, name, text)
    if name.endswith("_us"):
        clauses.give(name.removesuffix("_us"), text.replace("+", ""))
    elif share := re.fullmatch(r"([-+]?[0-9]{1,9}(?:\.[0-9]{1,6})?)(%|ppm)", text):
        ppm = Decimal(share[1]) * (10_000 if share[2] == "%" else 1)
        clauses.give(name, round(ppm if name == "rate_ppm" else ppm / 1000))
    else:
        raise InputError(f"{clauses.verb} takes a percentage, not {text!r:.20}")


def _with_direction(clauses: Clauses, name: str, text: str) -> str:
    """Return an amount with the sign of `back` or `forward`. Back by 1s..5s is -5s..-1s."""
    direction = str(clauses.direction)
    if name not in ("offset_us", "rate_ppm"):
        raise InputError(f"only a clock moves {direction}; leave that word out")
    if "-" in text:
        raise InputError(f"`{direction}` gives the direction, so the amount has no sign")
    if not direction.startswith("back"):
        return text
    low, _, high = text.replace("+", "").partition("..")
    unit = high.lstrip(".0123456789") if low[-1:].isdigit() else ""
    return f"-{high}..-{low}{unit}" if high else f"-{low}"


def _take_times(clauses: Clauses, ready: str) -> None:
    values, fields, takes = clauses.values, clauses.fields, clauses.takes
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
    elif clauses.kind == "shutdown" and clauses.verb in _RESTARTS:
        fields["duration"] = short_time(restart_us)
    else:
        fields["duration"] = UNTIL_HEALED
        if clauses.kind == RollingRestart.name and "period_us" not in fields:
            fields.setdefault("period", short_time(restart_us * 3 // 2))
