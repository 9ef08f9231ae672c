"""Describes the commands of Kafka's coordinator and their effects, for a patch's first different decision."""

import json
from collections.abc import Mapping
from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.text.durations import seconds

_COMMANDS = {
    "start": "the start of the coordinator",
    "elect": "the election for {log}",
    "resign": "the resignation from {log}",
    "commit": "a new high watermark of {log}",
    "topics": "a change of the topics",
    "settings": "a change of a group's settings",
    "tick": "a timer",
    "inspect": "a look at the offsets of {log}",
    "unreadable": "the end of the load of {log}",
    "read": "the load of {log}",
    "verified": "TxnOffsetCommit",
    "marker": "a transaction marker for {log}",
}
_LONGEST_LINE = 400


class CoordinatorWording:
    """The `Wording` of this part."""

    role = "broker"

    def input_words(self, given: Mapping[str, Any]) -> str:
        """Describe a command, as in "JoinGroup of group billing"."""
        if given["do"] != "request":
            return _COMMANDS[given["do"]].format(log=f"{OFFSETS_TOPIC}-{given.get('partition')}")
        body, name = given["body"], given["api"].title().replace("_", "")
        group = body[0] if isinstance(body, list) else body.get("groupId")
        return name if group is None else f"{name} of group {group}"

    def answer_lines(self, answer: Mapping[str, Any]) -> list[str]:
        """Return a line for each change of the memory, each response, each record, an exception and the next timer."""
        lines = [line for effect in answer["effects"] for line in _effect_lines(effect)]
        match answer.get("waits"):
            case ["records", *_, records]:
                lines += [
                    f"writes {record['type']} {_text(record['key'])} = {_text(record['value'])}" for record in records
                ]
            case ["marker", _, producer_id, _, commits, *_]:
                lines.append(f"writes {'COMMIT' if commits else 'ABORT'} for producer {producer_id}")
        if "fault" in answer:
            lines.append(f"throws {answer['fault']}")
        if answer.get("dueUs") is not None:
            lines.append(f"has its next timer at {seconds(answer['dueUs'])}")
        return [line if len(line) <= _LONGEST_LINE else f"{line[:_LONGEST_LINE]}..." for line in lines]


def _effect_lines(effect: list[Any]) -> list[str]:
    match effect:
        case ["response", _, body]:
            return [f"responds {_text(body)}"]
        case ["memory", index, state, _, _, groups, offsets]:
            lines = [f"has {OFFSETS_TOPIC}-{index} {state.lower()}", *_effect_lines(["offsets", index, offsets])]
            return lines + [f"has group {name}: {_text(group)}" for name, group in groups.items()]
        case ["offsets", _, offsets] if offsets:
            return [f"has {table} offsets: {_text(offsets[table])}" for table in ("latest", "stable", "pending")]
        case ["handled", batched] if batched:
            return [f"has {batched} records in its batch"]
        case ["timer", key, _]:
            return [f"runs the timer {key}"]
    return []


def _text(value: object) -> str:
    return json.dumps(_without_empty(value), separators=(" ", "="), ensure_ascii=False).replace('"', "")


def _without_empty(value: object) -> object:
    if isinstance(value, dict):
        return {name: _without_empty(item) for name, item in value.items() if item not in (None, "", [], {})}
    return list(map(_without_empty, value)) if isinstance(value, list) else value
