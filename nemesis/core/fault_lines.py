"""Reads and writes a fault as one line, such as `kill leader orders-0 at 3s for 5s`."""

import re
from collections.abc import Mapping
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.aliases import KIND_SYNONYMS, ROLE_SYNONYMS
from fencepost.nemesis.core.spellings import short_form, stored_form

SYNTAX = "KIND [TARGET] [FIELD=VALUE ...] [for DURATION]"
#: The duration of a fault that lasts until it is healed.
UNTIL_HEALED = "24h"
#: The words that introduce a time, and the field that it goes into.
_TIME_WORDS = {"at": "at", "for": "duration"}
#: These fields say where a fault comes from, and not what it does.
_OF_ORIGIN = ("draws", "asked")


def typed_fault(line: str, at: str = "0s") -> dict[str, Any]:
    """Read a line such as `kill leader orders-0 for 5s` as a fault of a schedule file.

    at: when it begins, unless the line says `at TIME`.
    Raises InputError for an empty line, a time that it lacks, or a field that it gives twice.
    """
    # Results print "20 s", and people copy that.
    kind, *words = re.sub(r"\b(at|for) +([\d.]+) +(?=(?:us|ms|s|m|min|h)\b)", r"\1 \2", line).split() or [""]
    if not kind:
        raise InputError(f"a fault is written {SYNTAX}")
    kind = KIND_SYNONYMS.get(kind, "isolate" if kind == "partition" else kind)
    times = _take_times(words, line)
    fault: dict[str, Any] = {"kind": kind, "at": at, **times}
    if "duration" not in fault and not has_trait(kind, Trait.INSTANT) and "remains=true" not in words:
        fault["duration"] = UNTIL_HEALED
    if has_trait(kind, Trait.MEETS_REQUESTS):
        words = _named_words(words)
    if has_trait(kind, Trait.MEETS_CALLS):  # `db on TARGET`
        if words and words[0] != "on" and "=" not in words[0]:
            fault["dependency"] = words.pop(0)
        words = [word for word in words if word != "on"]
    if target := [word for word in words if "=" not in word]:
        fault["target"] = _target(target)
    written = {"kind", *times, *(["target"] if target else [])}
    for name, _, value in (word.partition("=") for word in words if "=" in word):
        if name in written:
            raise InputError(f"{line!r:.80}: gives the field {name} twice; keep one of them")
        written.add(name)
        fault[name] = _value(name, value)
    return fault


def _take_times(words: list[str], line: str) -> dict[str, str]:
    """Remove `at TIME` and `for DURATION` from the words, and return them as fields."""
    times = {}
    for word, field in _TIME_WORDS.items():
        if word in words:
            position = words.index(word)
            if words.count(word) > 1 or position == len(words) - 1:
                raise InputError(f"{line!r:.80}: give `{word}` once, and with a time, as in `{word} 5s`")
            times[field] = words[position + 1]
            del words[position : position + 2]
    return times


def _target(words: list[str]) -> str:
    first, *rest = words[1:] if words[0] == "the" and words[1:] else words
    if first.isdecimal() and not rest:
        return f"node {first}"
    return " ".join([ROLE_SYNONYMS.get(first, first), *(rest[1:] if rest[:1] == ["of"] else rest)])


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


def fault_line(stored: Mapping[str, Any]) -> str | None:
    """Return the line for a fault in its stored form, or None if no line means the same, as for one with a trigger."""
    fault = {name: value for name, value in stored.items() if name not in _OF_ORIGIN}
    if not fault.get("duration_us") and (fault.get("remains") or has_trait(fault["kind"], Trait.INSTANT)):
        fault.pop("duration_us", None)
    short = short_form(fault)
    words = [short.pop("kind"), *([short.pop("target")] if "target" in short else [])]
    times = [f"{word} {short.pop(field)}" for word, field in _TIME_WORDS.items() if field in short]
    line = " ".join(map(str, [*words, *(f"{name}={_text(name, value)}" for name, value in short.items()), *times]))
    try:
        return line if stored_form(typed_fault(line), "") == fault else None
    except InputError:
        return None


def _text(name: str, value: object) -> str:
    if isinstance(value, list | tuple):
        return ",".join(map(str, value))
    if isinstance(value, bool):
        return str(value).lower()
    return str(value).removeprefix("node ") if name == "other" else str(value)
