"""Reads a fault as a person types it: `kill leader orders-0 for 5s`, `slow node 2 others=brokers latency=80ms`."""

import re
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait

SYNTAX = "KIND [TARGET] [FIELD=VALUE ...] [for DURATION]"
#: The duration of a fault that lasts until it is healed.
_UNTIL_HEALED = "24h"


def typed_fault(line: str) -> dict[str, Any]:
    """Return the fault in the short form of a schedule file, to begin at once. Raises InputError."""
    kind, *words = line.split() or [""]
    if not kind:
        raise InputError(f"a fault is written {SYNTAX}")
    fault: dict[str, Any] = {"kind": kind, "at": "0s"}
    if words[-2:-1] == ["for"]:
        *words, _, fault["duration"] = words
    elif not has_trait(kind, Trait.INSTANT):
        fault["duration"] = _UNTIL_HEALED
    if target := [word for word in words if "=" not in word]:
        fault["target"] = f"node {target[-1]}" if re.fullmatch(r"(broker )?\d+", " ".join(target)) else " ".join(target)
    for name, _, value in (word.partition("=") for word in words if "=" in word):
        fault[name] = _value(name, value)
    return fault


def _value(name: str, text: str) -> Any:
    if name == "replicas" and re.fullmatch(r"\d{1,9}(,\d{1,9})*", text):
        return list(map(int, text.split(",")))
    if name == "other" and text.isdecimal():
        return f"node {text}"
    return (
        int(text)
        if re.fullmatch(r"-?\d{1,18}", text) and name != "topic"
        else ({"true": True, "false": False}.get(text, text))
    )
