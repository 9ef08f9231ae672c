"""Describe scheduled faults, and the data that a disk lost, in words.

A fault has a `kind` and a `target`, and begins at a time (`at_us`) or when a node
reaches a failpoint (`at_point`). The target `struck` is the node that an earlier, named fault has hit. `FIELDS` lists
the optional parameters of all kinds.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.text.durations import rounded_duration
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.events import RECEIVED, SENT, SYNCED, SYNCING, is_of_application, meaning_of
from fencepost.nemesis.core.failpoints import POINTS
from fencepost.nemesis.core.faults import Fault, without_unused_names
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.target_text import target_text
from fencepost.nemesis.core.targets import is_set
from fencepost.nemesis.schedule.lines import fault_line

#: Descriptions of target roles. Any other role is written as "a <role>".
_TARGETS = {
    "active-controller": "the active controller",
    "standby-controller": "a standby controller",
    "zookeeper": "a ZooKeeper server",
    "zookeeper-leader": "the ZooKeeper leader",
    "zookeeper-follower": "a ZooKeeper follower",
    "leader": "the leader of {partition}",
    "follower": "a follower of {partition}",
    "replica": "a replica of {partition}",
    "coordinator": "the coordinator of {partition}",
    "group-coordinator": "the coordinator of group {group}",
    "node": "node {id}",
    "here": "the node concerned",
    "peer": "the other end of the message",
    "previous": "the node of the previous fault",
    "struck": "{name}",
    "plugin": "the node that {function} chooses",
    "transaction-coordinator": "the transaction coordinator of {transactional_id}",
}
#: The same roles at a step of an application.
_AT_STEPS = {"here": "that broker", "peer": "that instance"}


def schedule_lines(schedule: Sequence[Fault]) -> list[str]:
    """Return each fault as a line that can be typed, or in words if it has no such line."""
    return [
        fault_line(fault.to_data()) or f"{scheduled_fault_words(fault, schedule)}, {_when(fault)}"
        for fault in without_unused_names(schedule)
    ]


def _when(fault: Fault) -> str:
    """Say when a fault begins: "at 2 s", or "when a broker has begun to lead a partition (broker.became-leader)"."""
    trigger, time = fault.at_point, rounded_duration(fault.begin_us)
    if trigger is None:
        return f"at {time}"
    point = trigger.point
    is_of_server = point.startswith((SENT, RECEIVED, SYNCING, SYNCED))
    meaning = POINTS[point].meaning if point in POINTS else meaning_of(point) if is_of_server else ""
    step = f"{meaning.replace('this message', 'a message')} ({point})" if meaning else f"a node reaches {point}"
    words = f"{rounded_duration(trigger.delay_us)} after {step}" if trigger.delay_us else f"as soon as {step}"
    words += f", the {_ordinal(trigger.count)} time" if trigger.count > 1 else ""
    return f"{words}, counted from {time}" if fault.begin_us else words


def _ordinal(number: int) -> str:
    return f"{number}{'th' if number % 100 in (11, 12, 13) else {1: 'st', 2: 'nd', 3: 'rd'}.get(number % 10, 'th')}"


def scheduled_fault_words(fault: Fault, schedule: Sequence[Fault]) -> str:
    """Describe a fault without its time: "cut-roles of the leader of orders-0 for 5.301 s (others: brokers)"."""
    # The names that the nemesis generates mean nothing to a reader.
    names = {other.name: _node_of(other) for other in schedule if other.name}
    words = kind_words(fault.kind)
    if fault.target:
        is_of_step = fault.at_point is not None and is_of_application(fault.at_point.point)
        own = _AT_STEPS.get(fault.target["role"]) if is_of_step else None
        words += f" of {own or _target_words(fault.target, names)}"
    if fault.remains:
        words += " until the end"
    elif fault.duration_us == UNTIL_HEALED_US:
        words += " until the heal"
    elif fault.duration_us:
        words += f" for {rounded_duration(fault.duration_us)}"
    if fault.until:
        words += f" or until {fault.until.point}"
    given = [field for field in FIELDS if field not in ("remains", "whole") and getattr(fault, field) is not None]
    details = ", ".join(_field_words(field, getattr(fault, field), names) for field in given)
    words += f" ({details})" if details else ""
    return f"{words}, part of {fault.plugin_fault}" if fault.part_of else words


def _node_of(fault: Fault) -> str:
    when = fault.at_point.point if fault.at_point else rounded_duration(fault.begin_us)
    return f"the node of {kind_words(fault.kind)} at {when}"


def _field_words(field: str, value: Any, names: Mapping[str, str]) -> str:
    label = field.removesuffix("_us").replace("_", " ")
    if field == "other":
        return f"{label}: {_target_words(value, names)}"
    if field.endswith("_us"):
        return f"{label}: {rounded_duration(value)}"
    return f"{label}: {value}"


def _target_words(target: Mapping[str, Any], names: Mapping[str, str]) -> str:
    """Describe a target, such as {"role": "leader", "partition": "orders-0"}.

    names: the words for the nodes of other faults, to which its fields `name` and `but` refer.
    """
    if is_set(target) and (text := target_text(target)):
        return text
    fields = dict(target)
    role = fields.pop("role")
    excluded = fields.pop("but", None)
    if fields.get("name") in names:
        fields["name"] = names[fields["name"]]
    if role in _TARGETS:
        words = _TARGETS[role].format_map(fields)
    elif fields:
        words = " ".join([role, *map(str, fields.values())])
    else:
        words = f"a {role}"
    return words if excluded is None else f"{words} other than {names.get(excluded, excluded)}"


def disk_loss_words(value: dict[str, Any], who: str, file: str) -> str:
    """Describe a `disk-lost` event.

    who: the node's name.
    """
    if "from_offset" not in value:
        if value.get("wiped"):
            return f"{who} lost {file} when its disk was wiped"
        return f"{who} lost the unsynced data of {file} in a power loss"
    records = int(value["end_offset"]) - int(value["from_offset"])
    what = f"of {file}, from offset {value['from_offset']} on,"
    if value.get("damaged"):
        return f"{who} truncated {count(records, 'record')} {what} because of a checksum error"
    if value.get("wiped"):
        return f"{who} lost {count(records, 'record')} {what} when its disk was wiped"
    if "failure" in value:
        return f"{who} lost {count(records, 'unsynced record')} {what} because its disk was {value['failure']}"
    if value.get("torn"):
        return f"{who} lost {count(records, 'record')} {what} in a write that a power loss interrupted"
    return f"{who} lost {count(records, 'unsynced record')} {what} in a power loss"


def kind_words(kind: str) -> str:
    """Return the name of a kind of fault for a sentence. Users write `cut-roles` as `partition` or `drop`."""
    return "network cut" if kind == "cut-roles" else kind
