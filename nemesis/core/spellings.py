"""The short spellings of a fault, in schedule files and in Python: times with a unit, and targets as text.

{"at": "3s", "target": "leader orders-0"}
{"at_us": 3000000, "target": {"role": "leader", "partition": "orders-0"}}     the stored form
"""

import re
from collections.abc import Container, Mapping
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.text.durations import duration, read_duration
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.target_text import read_target, target_text

#: The stored name of each time field, by its short name.
_TIMES = {
    name.removesuffix("_us"): name for name in ("at_us", "duration_us", "every_us", *FIELDS) if name.endswith("_us")
}
_TRIGGER_TIMES = {"from": "from_us", "delay": "delay_us"}
#: The fields of a fault that hold a trigger.
TRIGGER_FIELDS = ("at_point", "until")
#: The short spelling of `UNTIL_HEALED_US`.
UNTIL_HEALED = "until-healed"


def stored_form(data: Any, where: str, own: Container[str] = ()) -> Any:
    """Return a fault's fields in the form of `spec.json`. Anything but a dict is returned unchanged.

    own: the names of the plugins' targets.
    Raises InputError, with a message that begins with `where` and names the field.
    """
    if not isinstance(data, dict):
        return data
    fault = stored_times(_with_upper_ends(data, where), _TIMES, where)
    for name in TRIGGER_FIELDS:
        if isinstance(fault.get(name), dict):
            trigger = fault[name] = stored_times(fault[name], _TRIGGER_TIMES, f"{where}: {name}")
            if isinstance(trigger.get("on"), str):
                trigger["on"] = _target(trigger["on"], f"{where}: {name}: on", own)
    for name in ("target", "other"):
        if callable(fault.get(name)):
            fault[name] = f"plugin {getattr(fault[name], '__name__', '')}"
        if isinstance(fault.get(name), str):
            fault[name] = _target(fault[name], f"{where}: {name}", own)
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
        if (name, value) == ("duration", UNTIL_HEALED):
            read[stored] = UNTIL_HEALED_US
            continue
        try:
            if re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", value.strip()):
                raise InputError(f"{value!r} has no unit; use a duration such as {value}s or {value}ms")
            read[stored] = read_duration(value.removeprefix("-")) * (-1 if value.startswith("-") else 1)
        except InputError as error:
            raise InputError(f"{where}: {name}: {error}") from None
    return read


def _with_upper_ends(data: dict[str, Any], where: str) -> dict[str, Any]:
    """Return the fault with the lower end of each range, such as "1s..30s", and with the upper ends in `up_to`."""
    lower, upper = {}, {}
    for name, value in data.items():
        if name in _TIMES and isinstance(value, str) and ".." in value:
            low, _, upper[name] = value.partition("..")
            lower[name] = low + (upper[name].lstrip("-.0123456789") if low[-1:].isdigit() else "")
    if upper and "up_to" in data:
        raise InputError(f"{where}: a range and up_to say the same; keep one of them")
    return data | lower | {"up_to": stored_times(upper, _TIMES, where)} if upper else data


def _target(text: str, where: str, own: Container[str]) -> dict[str, Any]:
    try:
        return read_target(text, own)
    except InputError as error:
        raise InputError(f"{where}: {error}") from None


def short_form(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return the stored fields of a fault or a trigger as a user writes them. This is the inverse of `stored_form`."""
    written: dict[str, Any] = {}
    for name, value in fields.items():
        if (name, value) == ("duration_us", UNTIL_HEALED_US):
            written["duration"] = UNTIL_HEALED
        elif name.endswith("_us") and type(value) is int:
            written[name.removesuffix("_us")] = short_time(value)
        elif name in ("target", "other", "on") and isinstance(value, Mapping):
            written[name] = target_text(value) or dict(value)
        else:
            written[name] = value
    return written


def short_time(time_us: int) -> str:
    """Return a time exactly, in the spelling of a schedule: "1.01s", "590ms"."""
    if 0 < abs(time_us) < 1_000_000:
        return f"{time_us / 1000:g}ms"
    return duration(time_us).replace(" ", "")


def python_literal(value: object) -> str:
    """Return the `repr` of plain data, but with the double quotes that the manual uses."""
    if isinstance(value, dict):
        return f"{{{', '.join(f'{python_literal(key)}: {python_literal(item)}' for key, item in value.items())}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(python_literal, value))}]"
    return f'"{repr(str(value))[1:-1]}"' if isinstance(value, str) and '"' not in value else repr(value)
