"""What a value must be: by Kafka's own definition of its property, and by what the model can hold.

A bad value is refused in one line that names the property, its value (unless that may be a secret) and what it must be.
"""

import contextlib
import re
from collections.abc import Mapping
from dataclasses import Field
from typing import Any

from fencepost.model.configuration.known import (
    TOPIC_PROPERTIES,
    Definition,
    kinds,
    modelled_fields,
    old_consumer_fields,
    shown,
)
from fencepost.model.configuration.properties_file import Property, PropertyError

STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#: The one that keeps its ACLs in ZooKeeper, by its two names.
ACL_AUTHORIZERS = ("kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer")

_BITS = {"short": 16, "int": 32, "long": 64}
_PROTOCOL_VERSION = re.compile(r"(\d{1,2})\.(\d{1,2})(?:\.\d{1,2})*(?:-IV(\d{1,2}))?", re.ASCII)
_LAST_INTERNAL_VERSION = 99
#: Kafka's words for valid values: a range, "[0,...]" or "[1,...,9] or -1", and names, "(case insensitive) [a, b]".
_RANGE = re.compile(r"\[(-?[\d.]+)?,?\.\.\.,?(-?[\d.]+)?\](?: or (-?\d+))?")
_NAMES = re.compile(r"(\(case insensitive\) )?\[([^\[\]:]+)\]")


def check_value(item: Property) -> int | bool | str:
    """The value in the model's units (microseconds for times). Raises PropertyError when it cannot have that value."""
    return _checked(item, modelled_fields()[TOPIC_PROPERTIES.get(item.name, item.name)])


def check_old_consumer_value(item: Property) -> int | bool | str:
    """As `check_value`, for a property of the consumer before 0.9."""
    if item.name == "offsets.storage" and item.value not in ("kafka", "zookeeper"):
        raise refused(item, "kafka or zookeeper")
    return _checked(item, old_consumer_fields()[item.name])


def check_defined(item: Property, definition: Definition) -> None:
    """Refuse what Kafka's ConfigDef refuses. Classes are not looked for."""
    if definition.kind == "boolean":
        check_flag(item)
    elif definition.kind in ("short", "int", "long", "double"):
        _check_measure(item, definition)
    elif (definition.valid == "non-empty string" or definition.kind == "class") and not item.value:
        raise refused(item, "not empty")
    elif "-IV" in definition.valid:
        if not _is_version(item.value, definition.valid.strip("[]").split(", ")):
            raise refused(item, "a version such as 3.9, 2.6 or 2.7-IV1")
    elif (names := _NAMES.fullmatch(definition.valid)) is not None:
        any_case, valid = bool(names[1]), names[2].split(", ")
        given = re.split(r"\s*,\s*", item.value) if definition.kind == "list" and item.value else [item.value]
        if definition.kind == "list" and not item.value:
            return
        for word in given:
            if (word.upper() if any_case else word) not in [name.upper() if any_case else name for name in valid]:
                raise refused(item, _listed(valid))


def _is_version(text: str, versions: list[str]) -> bool:
    """Whether it is one of them: 3.9 and 3.9.1 stand for the last of 3.9 (MetadataVersion.fromVersionString)."""
    short = ".".join(text.split(".")[:3 if text.startswith("0.") else 2])
    return any(version == short or version.startswith(f"{short}-") for version in versions)


def _listed(names: list[str]) -> str:
    return names[0] if len(names) == 1 else f"{', '.join(names[:-1])} or {names[-1]}"


def _check_measure(item: Property, definition: Definition) -> None:
    """A number of its type and in its range."""
    number: float | None = whole_number(item.value)
    if definition.kind == "double":
        number = None
        with contextlib.suppress(ValueError):
            number = float(item.value.rstrip("dDfF"))
        low, high = float("-inf"), float("inf")
    else:
        high = 2 ** (_BITS[definition.kind] - 1) - 1
        low = -high - 1
    limits = _RANGE.fullmatch(definition.valid)
    if limits is not None:
        kind = float if definition.kind == "double" else int
        low, high = kind(limits[1]) if limits[1] else low, kind(limits[2]) if limits[2] else high
        if limits[3] is not None and number == int(limits[3]):
            return
    if number is None or not low <= number <= high:
        what = "a number" if definition.kind == "double" else "a whole number"
        alone = f", or {limits[3]}" if limits and limits[3] else ""
        unit = _unit_words("ms" if item.name.endswith(".ms") else "")
        raise refused(item, f"{what} from {low} to {high}{alone}{unit}")


def _checked(item: Property, holder: "Field[Any]") -> int | bool | str:
    metadata = holder.metadata
    unit = metadata["unit"]
    if unit == "flag":
        return check_flag(item)
    if unit == "text":
        return _check_text(item)
    return check_number(item, metadata, 2 ** (63 if "long" in kinds(item.name) else 31) - 1)


def check_flag(item: Property) -> bool:
    """Whether it is set. Raises PropertyError when it is neither true nor false."""
    if item.value.lower() not in ("true", "false"):
        raise refused(item, "true or false")
    return item.value.lower() == "true"


def check_number(item: Property, metadata: Mapping[str, Any], highest: int) -> int:
    """The number in the model's units, by its field's metadata. Raises PropertyError for none, or one out of range."""
    number = whole_number(item.value)
    if number is None or not metadata["low"] <= number <= highest:
        raise refused(item, f"a whole number from {metadata['low']} to {highest}{_unit_words(metadata['unit'])}")
    return number * int(metadata["scale"])


def _unit_words(unit: str) -> str:
    return {"ms": " (milliseconds)", "s": " (seconds)", "min": " (minutes)"}.get(unit, "")


def _check_text(item: Property) -> str:
    if item.name == "super.users":
        for principal in filter(None, (part.strip() for part in item.value.split(";"))):
            kind, _, name = principal.partition(":")
            if not kind or not name:
                raise refused(item, "a list of principals such as User:admin;User:ops")
    if item.name == "inter.broker.protocol.version" and protocol_version(item.value) is None:
        raise refused(item, "a version such as 3.9, 2.6 or 2.7-IV1")
    return item.value


def protocol_version(text: str) -> tuple[int, int, int] | None:
    """(major, minor, IV) of a version such as "2.7-IV1" or "0.10.2"; without an IV it is the last; None for others."""
    match = _PROTOCOL_VERSION.fullmatch(text)
    if match is None:
        return None
    major, minor, internal = match.groups()
    return int(major), int(minor), _LAST_INTERNAL_VERSION if internal is None else int(internal)


def whole_number(text: str) -> int | None:
    """The number that a text is, or None when it is none or has 20 digits and more."""
    digits = text[1:] if text[:1] in ("-", "+") else text
    return int(text) if digits.isascii() and digits.isdigit() and len(digits) < 20 else None


def refused(item: Property, expected: str) -> PropertyError:
    """The error that names the property, its value and what it must be."""
    quoted = len(item.value) > 1 and item.value[0] == item.value[-1] and item.value[0] in "'\""
    return PropertyError(
        f"{item.origin}: {shown(item)}: must be {expected}{'; take the quotes out' if quoted else ''}")
