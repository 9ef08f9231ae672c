"""Validates single values against Kafka's definition of the property and against the model's limits.

An error is one line with the property, its value (unless that may be a secret), and what the value must be.
"""

import contextlib
import re
from collections.abc import Mapping
from dataclasses import Field
from typing import Any

from fencepost.model.configuration.known import (
    READ_OF_TOPICS,
    RELEASES,
    Definition,
    definitions,
    kinds,
    modelled_fields,
    old_consumer_fields,
    shown,
)
from fencepost.model.configuration.properties_file import Property, PropertyError

STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#: The two names of the authorizer that keeps its ACLs in ZooKeeper.
ACL_AUTHORIZERS = ("kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer")

_BITS = {"short": 16, "int": 32, "long": 64}
#: The numbers whose limit is not that of their type.
_HIGHEST = {"transaction.version": 2, "fencepost.client.transaction.version": 2, "fencepost.producer.epoch.max": 32_767}
_PROTOCOL_VERSION = re.compile(r"(\d{1,2})\.(\d{1,2})(?:\.\d{1,2})*(?:-IV(\d{1,2}))?", re.ASCII)
_LAST_INTERNAL_VERSION = 99
#: Kafka's notation for valid values: ranges ("[0,...]", "[1,...,9] or -1") and names ("(case insensitive) [a, b]").
_RANGE = re.compile(r"\[(-?[\d.]+)?,?\.\.\.,?(-?[\d.]+)?\](?: or (-?\d+))?")
_NAMES = re.compile(r"(\(case insensitive\) )?\[([^\[\]:]+)\]")


def check_value(item: Property) -> int | bool | str:
    """Return the value in the model's units (microseconds for times). Raises PropertyError if it is invalid."""
    return _checked(item, modelled_fields()[READ_OF_TOPICS.get(item.name, item.name)])


def check_old_consumer_value(item: Property) -> int | bool | str:
    """Like `check_value`, for a property of the consumer before 0.9."""
    if item.name == "offsets.storage" and item.value not in ("kafka", "zookeeper"):
        raise refused(item, "kafka or zookeeper")
    return _checked(item, old_consumer_fields()[item.name])


def check_defined(item: Property, definition: Definition) -> None:
    """Raise PropertyError if Kafka's ConfigDef rejects the value. Does not check that a class exists."""
    if definition.kind == "boolean":
        check_flag(item)
    elif definition.kind in ("short", "int", "long", "double"):
        _check_numeric(item, definition)
    elif (definition.valid == "non-empty string" or definition.kind == "class") and not item.value:
        raise refused(item, "non-empty")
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
    """Return whether `text` names one of the versions. 3.9 and 3.9.1 both do (MetadataVersion.fromVersionString)."""
    short = ".".join(text.split(".")[: 3 if text.startswith("0.") else 2])
    return any(version == short or version.startswith(f"{short}-") for version in versions)


def _listed(names: list[str]) -> str:
    return names[0] if len(names) == 1 else f"{', '.join(names[:-1])} or {names[-1]}"


def _check_numeric(item: Property, definition: Definition) -> None:
    """Check that the value is a number of the right type and in range."""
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


def _checked(item: Property, holder: Field[Any]) -> int | bool | str:
    metadata = holder.metadata
    unit = metadata["unit"]
    if unit == "flag":
        return check_flag(item)
    if unit == "text":
        return _check_text(item)
    return check_number(item, metadata, _HIGHEST.get(item.name, 2 ** (63 if "long" in kinds(item.name) else 31) - 1))


def check_flag(item: Property) -> bool:
    """Return the boolean value. Raises PropertyError if it is neither true nor false."""
    if item.value.lower() not in ("true", "false"):
        raise refused(item, "true or false")
    return item.value.lower() == "true"


def check_number(item: Property, metadata: Mapping[str, Any], highest: int) -> int:
    """Return the number in the model's units. Raises PropertyError if it is not an integer or is out of range."""
    number = whole_number(item.value)
    if number is None or not metadata["low"] <= number <= highest:
        raise refused(item, f"a whole number from {metadata['low']} to {highest}{_unit_words(metadata['unit'])}")
    return number * int(metadata["scale"])


def _unit_words(unit: str) -> str:
    return {"ms": " (milliseconds)", "s": " (seconds)", "min": " (minutes)", "h": " (hours)"}.get(unit, "")


def _check_text(item: Property) -> str:
    if (of_brokers := READ_OF_TOPICS.get(item.name, item.name)) in READ_OF_TOPICS.values():
        check_defined(item, definitions("broker", RELEASES[-1])[of_brokers])
    if item.name == "super.users":
        for principal in filter(None, (part.strip() for part in item.value.split(";"))):
            kind, _, name = principal.partition(":")
            if not kind or not name:
                raise refused(item, "a list of principals such as User:admin;User:ops")
    if item.name == "inter.broker.protocol.version" and protocol_version(item.value) is None:
        raise refused(item, "a version such as 3.9, 2.6 or 2.7-IV1")
    return item.value


def protocol_version(text: str) -> tuple[int, int, int] | None:
    """Parse a version such as "2.7-IV1" or "0.10.2" into (major, minor, IV), or None. The default IV is the last."""
    match = _PROTOCOL_VERSION.fullmatch(text)
    if match is None:
        return None
    major, minor, internal = match.groups()
    return int(major), int(minor), _LAST_INTERNAL_VERSION if internal is None else int(internal)


def whole_number(text: str) -> int | None:
    """Parse an integer. Return None if the text is not one or has 20 or more digits."""
    digits = text[1:] if text[:1] in ("-", "+") else text
    return int(text) if digits.isascii() and digits.isdigit() and len(digits) < 20 else None


def refused(item: Property, expected: str) -> PropertyError:
    """Return the error that names the property, its value and what the value must be."""
    quoted = len(item.value) > 1 and item.value[0] == item.value[-1] and item.value[0] in "'\""
    return PropertyError(f"{item.origin}: {shown(item)}: must be {expected}{'; remove the quotes' if quoted else ''}")
