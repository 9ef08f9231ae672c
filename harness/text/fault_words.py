"""Describe scheduled faults, and the data that a disk lost, in words."""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.histories.durations import rounded_duration
from fencepost.histories.plurals import count
from fencepost.nemesis.core.events import is_of_application
from fencepost.nemesis.core.fields import FIELDS

#: Descriptions of target roles. Any other role is written as "a <role>".
_TARGETS = {
    "active-controller": "the active controller",
    "standby-controller": "a standby controller",
    "zookeeper": "a ZooKeeper server",
    "zookeeper-leader": "the ZooKeeper leader",
    "zookeeper-follower": "a ZooKeeper follower",
    "leader": "the leader of {partition}",
    "follower": "a follower of {partition}",
    "coordinator": "the coordinator of {partition}",
    "node": "node {id}",
    "here": "the node that hit the failpoint",
    "peer": "the other end of the message",
    "previous": "the node of the previous fault",
    "struck": "{name}",
    "transaction-coordinator": "the transaction coordinator of {transactional_id}",
}
#: The same roles at a step of an application.
_AT_STEPS = {"here": "that broker", "peer": "that instance"}


def scheduled_fault_words(fault: Mapping[str, Any], schedule: Sequence[Mapping[str, Any]]) -> str:
    """Describe a fault without its time: "cut-roles of the leader of orders-0 for 5.301 s (others: brokers)"."""
    # The names that the nemesis generates mean nothing to a reader.
    names = {
        other["name"]: f"the node of {other['kind']} "
        + (f"at {rounded_duration(other['at_us'])}" if "at_us" in other else f"at {other['at_point']['point']}")
        for other in schedule
        if "name" in other
    }
    words = str(fault["kind"])
    if fault.get("target"):
        is_of_step = is_of_application(fault.get("at_point", {}).get("point", ""))
        own = _AT_STEPS.get(fault["target"]["role"]) if is_of_step else None
        words += f" of {own or _target_words(fault['target'], names)}"
    if fault.get("remains"):
        words += " until the end"
    elif fault.get("duration_us"):
        words += f" for {rounded_duration(fault['duration_us'])}"
    if "until" in fault:
        words += f" or until {fault['until']['point']}"
    details = [
        f"{name.removesuffix('_us').replace('_', ' ')}: "
        + (
            _target_words(value, names)
            if name == "other"
            else rounded_duration(value)
            if name.endswith("_us")
            else str(value)
        )
        for name in FIELDS
        if name != "remains" and (value := fault.get(name)) is not None
    ]
    return f"{words} ({', '.join(details)})" if details else words


def _target_words(target: Mapping[str, Any], names: Mapping[str, str]) -> str:
    facts = {name: names.get(value, value) if name in ("name", "but") else value for name, value in target.items()}
    role, others = facts["role"], [str(value) for name, value in facts.items() if name not in ("role", "but")]
    plain = " ".join([role, *others]) if others else f"a {role}"
    words = _TARGETS[role].format_map(facts) if role in _TARGETS else plain
    return f"{words} other than {facts['but']}" if "but" in facts else words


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
