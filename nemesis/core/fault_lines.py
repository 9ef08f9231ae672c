"""Reads a fault that is written as one line, such as `kill leader orders-0 for 5s`."""

import re
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait

SYNTAX = "KIND [TARGET] [FIELD=VALUE ...] [for DURATION]"
#: The duration of a fault that lasts until it is healed.
UNTIL_HEALED = "24h"


def typed_fault(line: str) -> dict[str, Any]:
    """Read a line such as `kill leader orders-0 for 5s` as a fault of a schedule file that begins at once."""
    kind, *words = line.split() or [""]
    if not kind:
        raise InputError(f"a fault is written {SYNTAX}")
    fault: dict[str, Any] = {"kind": kind, "at": "0s"}
    if words[-2:-1] == ["for"]:
        *words, _, fault["duration"] = words
    elif not has_trait(kind, Trait.INSTANT):
        fault["duration"] = UNTIL_HEALED
    if has_trait(kind, Trait.MEETS_REQUESTS):
        words = _named_words(words)
    if has_trait(kind, Trait.MEETS_CALLS):  # `db on TARGET`
        if words and words[0] != "on" and "=" not in words[0]:
            fault["dependency"] = words.pop(0)
        words = [word for word in words if word != "on"]
    if target := [word for word in words if "=" not in word]:
        fault["target"] = f"node {target[-1]}" if re.fullmatch(r"(broker )?\d+", " ".join(target)) else " ".join(target)
    for name, _, value in (word.partition("=") for word in words if "=" in word):
        fault[name] = _value(name, value)
    return fault


def _named_words(words: list[str]) -> list[str]:
    """Turn `Produce with ERROR on TARGET` into `request=Produce error=ERROR TARGET`."""
    line = re.sub(r"^(\w+) with (\w+)", r"request=\1 error=\2", " ".join(words))
    line = re.sub(r"^([A-Z]\w*)(?= |$)", r"request=\1", line)
    return [word for word in line.split() if word != "on"]


def _value(name: str, text: str) -> Any:
    if name == "replicas" and re.fullmatch(r"\d{1,9}(,\d{1,9})*", text):
        return list(map(int, text.split(",")))
    if name == "other" and text.isdecimal():
        return f"node {text}"
    if re.fullmatch(r"-?\d{1,18}", text) and name != "topic":
        return int(text)
    return {"true": True, "false": False}.get(text, text)
