"""The short spellings of a fault, in schedule files and in Python: times with a unit, and targets as text.

{"at": "3s", "target": "leader orders-0"}
{"at_us": 3000000, "target": {"role": "leader", "partition": "orders-0"}}     the stored form
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.text.durations import duration, read_duration
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.targets import NODE_TYPES, ROLE_NEEDS, ROLES

#: The stored name of each time field, by its short name.
_TIMES = {name.removesuffix("_us"): name for name in ("at_us", "duration_us", *FIELDS) if name.endswith("_us")}
_TRIGGER_TIMES = {"from": "from_us", "delay": "delay_us"}
#: Output names a node by one of these words and a number. Clients count from 0; servers have their ids.
_NODE_WORDS = {**{name: name for name in NODE_TYPES}, "zookeeper server": "zookeeper", "instance": "client"}
_NAMED_NODE = re.compile(rf"(?P<word>{'|'.join(_NODE_WORDS)})[ -]+(?P<number>[0-9]{{1,9}})")
#: The fields of a fault that hold a trigger.
TRIGGER_FIELDS = ("at_point", "until")


def stored_form(data: Any, where: str) -> Any:
    """Return a fault's fields in the form of `spec.json`. Anything but a dict is returned unchanged.

    Raises InputError, with a message that begins with `where` and names the field.
    """
    if not isinstance(data, dict):
        return data
    fault = stored_times(data, _TIMES, where)
    for name in TRIGGER_FIELDS:
        if isinstance(fault.get(name), dict):
            trigger = fault[name] = stored_times(fault[name], _TRIGGER_TIMES, f"{where}: {name}")
            if isinstance(trigger.get("on"), str):
                trigger["on"] = _target(trigger["on"], f"{where}: {name}: on")
    for name in ("target", "other"):
        if callable(fault.get(name)):
            fault[name] = f"plugin {getattr(fault[name], '__name__', '')}"
        if isinstance(fault.get(name), str):
            fault[name] = _target(fault[name], f"{where}: {name}")
    return fault


def stored_times(data: dict[str, Any], names: dict[str, str], where: str) -> dict[str, Any]:
    """Return a copy of `data` with its times converted to microseconds.

    names: the stored name of each time field, by its short name. Raises InputError for a time without a unit.
    """
    read: dict[str, Any] = {}
    for name, value in data.items():
        stored = names.get(name)
        if stored is None:
            read[name] = value
            continue
        if stored in data:
            raise InputError(f"{where}: {name} and {stored} say the same; keep one of them")
        if not isinstance(value, str):
            raise InputError(f'{where}: {name} must be a duration such as "3s" or "20ms", not {value!r:.60}')
        try:
            if value[-1:].isdigit():
                raise InputError(f"{value!r} has no unit; use a duration such as {value}s or {value}ms")
            read[stored] = read_duration(value.removeprefix("-")) * (-1 if value.startswith("-") else 1)
        except InputError as error:
            raise InputError(f"{where}: {name}: {error}") from None
    return read


def _target(text: str, where: str) -> dict[str, Any]:
    """ "leader orders-0 but first" -> {"role": "leader", "partition": "orders-0", "but": "first"}."""
    words, _, spared = text.partition(" but ")
    words = words.strip()
    if named := _NAMED_NODE.fullmatch(words.lower()):
        node_type = _NODE_WORDS[named["word"]]
        node = int(named["number"]) + (FIRST_CLIENT_ID if node_type == "client" else 0)
        return {"role": "node", "id": node, "type": node_type} | ({"but": spared.strip()} if spared else {})
    hyphenated = "-".join(words.lower().split())
    role, _, argument = (hyphenated if hyphenated in ROLES else words).partition(" ")
    needed = ROLE_NEEDS.get(role)
    target: dict[str, Any] = {"role": role}
    if argument and needed is None and role in ROLES:
        if role in NODE_TYPES:
            raise InputError(f'{where}: {text!r}: only a number can follow {role}; write "{role}" for any {role}')
        raise InputError(f'{where}: {text!r}: nothing can follow {role}; write "{role}"')
    if argument and needed is not None:
        target[needed] = int(argument) if needed == "id" and argument.strip().isdecimal() else argument.strip()
    if spared:
        target["but"] = spared.strip()
    return target


def short_form(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return the stored fields of a fault or a trigger as a user writes them. This is the inverse of `stored_form`."""
    written: dict[str, Any] = {}
    for name, value in fields.items():
        if name.endswith("_us") and type(value) is int:
            written[name.removesuffix("_us")] = short_time(value)
        elif name in ("target", "other", "on") and isinstance(value, Mapping):
            written[name] = _short_target(value)
        else:
            written[name] = value
    return written


def short_time(time_us: int) -> str:
    """Return a time exactly, in the spelling of a schedule: "1.01s", "590ms"."""
    if 0 < abs(time_us) < 1_000_000:
        return f"{time_us / 1000:g}ms"
    return duration(time_us).replace(" ", "")


def _short_target(target: Mapping[str, Any]) -> str | dict[str, Any]:
    """Return a target as text, or as a dict if no text means exactly the same."""
    parts = [target.get("type", target.get("role"))]
    parts += [value for name, value in target.items() if name not in ("role", "type", "but")]
    text = " ".join(map(str, parts)) + (f" but {target['but']}" if "but" in target else "")
    with suppress(InputError):
        if _target(text, "") == target:
            return text
    return dict(target)


def python_literal(value: object) -> str:
    """Return the `repr` of plain data, but with the double quotes that the manual uses."""
    if isinstance(value, dict):
        return f"{{{', '.join(f'{python_literal(key)}: {python_literal(item)}' for key, item in value.items())}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(python_literal, value))}]"
    return f'"{repr(str(value))[1:-1]}"' if isinstance(value, str) and '"' not in value else repr(value)
