"""Read faults from the data of a spec or a schedule file, and check their fields against their kinds."""

import re
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.aliases import KIND_ALIASES
from fencepost.nemesis.core.cluster import supports_mode
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.faults import NOT_GIVEN, Fault, Trigger, trigger_from_data
from fencepost.nemesis.core.fields import (
    AT,
    CATASTROPHIC,
    DRAWS,
    DURATION,
    EVERY,
    FIELDS,
    FORCED,
    PART_OF,
    REPEATS,
    FaultError,
)
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.core.targets import check_target, is_set, members
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES

_COMMON = (
    *("kind", "name", "at_us", "at_point", "duration_us", "until", "target", "draws", "asked", "beyond", "part_of"),
    *("every_us", "repeats", "up_to"),
)


def kinds_of(mode: Mode) -> tuple[str, ...]:
    """Return the kinds that generated schedules use by default in this mode."""
    return tuple(name for name, kind in KINDS.items() if supports_mode(kind.modes, mode) and not kind.only_if_named)


def unknown_kind(name: Any, known: Iterable[str]) -> str:
    """Return the error message for a kind that is not among `known`."""
    if name is None:
        return 'the fault has no kind, such as "kind": "pause"'
    return f"unknown kind of fault {name!r:.60}; " + did_you_mean(
        name, known, listed_by="fencepost faults", other_words=KIND_ALIASES
    )


def _field_hint(kind: Any, name: str) -> str:
    """Return the "did you mean" hint for an unknown field of a fault of this kind."""
    own = (*KINDS[kind].needs, *KINDS[kind].may) if isinstance(kind, str) and kind in KINDS else FIELDS
    return did_you_mean(name, (*_COMMON, *own))


def parse_fault(written: Fault | Mapping[str, Any], where: str) -> Fault:
    """Read a fault in any spelling, and give it the defaults of its kind. Raises InputError, beginning with `where`."""
    data = written.to_data() if isinstance(written, Fault) else written
    try:
        return fault_from_data(stored_form(dict(data) if isinstance(data, Mapping) else data, where), where)
    except FaultError as error:
        raise InputError(str(error)) from None


def fault_from_data(data: Any, where: str) -> Fault:
    """Read one fault. Raises FaultError, beginning with `where`, for a missing, wrong or unknown field."""
    if not isinstance(data, dict):
        raise FaultError(f"{where}: a fault must be an object with a kind, a time and a duration, not {data!r:.60}")
    for name in data:
        if name not in (*_COMMON, *FIELDS):
            raise FaultError(f"{where}: unknown field {name!r}; {_field_hint(data.get('kind'), name)}")
    if not isinstance(data.get("kind"), str) or data["kind"] not in KINDS:
        raise FaultError(f"{where}: {unknown_kind(data.get('kind'), KINDS)}")
    if ("at_us" in data) == ("at_point" in data):
        both = "at and at_point contradict each other; keep one of them"
        neither = 'the fault has no time; give it "at", such as "at": "3s", or "at_point"'
        raise FaultError(f"{where}: {both if 'at_us' in data else neither}")
    name = data.get("name")
    if name is not None and not (isinstance(name, str) and name):
        raise FaultError(f"{where}: name must be a text that is not empty, not {name!r:.60}")
    if "remains" in data and data.get("duration_us", 0) != 0:
        raise FaultError(f"{where}: a fault that remains has no duration; keep one of them")
    needs_none = "remains" in data or not KINDS[data["kind"]].lasts
    if "duration_us" not in data and not needs_none:
        raise FaultError(f'{where}: the fault has no duration; give it one, such as "duration": "1s"')
    if "until" in data and needs_none:
        raise FaultError(f"{where}: until ends a fault early, but this one has no duration; take it out")
    fault = Fault(
        data["kind"],
        DURATION.read(data.get("duration_us", 0 if needs_none else None), "duration_us", where),
        AT.read(data["at_us"], "at_us", where) if "at_us" in data else None,
        trigger_from_data(data["at_point"], where) if "at_point" in data else None,
        _target(data, where),
        name=name,
        draws=DRAWS.read(data["draws"], "draws", where) if "draws" in data else None,
        asked=FORCED.read(data["asked"], "asked", where) if "asked" in data else NOT_GIVEN,
        beyond=CATASTROPHIC.read(data.get("beyond", False), "beyond", where),
        until=trigger_from_data(data["until"], where, "until") if "until" in data else None,
        part_of=PART_OF.read(data.get("part_of"), "part_of", where),
        every_us=EVERY.read(data["every_us"], "every_us", where) if "every_us" in data else None,
        repeats=REPEATS.read(data["repeats"], "repeats", where) if "repeats" in data else None,
        up_to=_upper_ends(data, where) if "up_to" in data else None,
        **_own_fields(data, where),
    )
    refusal = KINDS[fault.kind].trigger_refusal(fault.at_point) or _repetition_refusal(fault)
    if refusal is not None:
        raise FaultError(f"{where}: {refusal}")
    return fault


def _upper_ends(data: dict[str, Any], where: str) -> dict[str, int]:
    ends = data["up_to"]
    if not isinstance(ends, dict) or not all(
        str(name).endswith("_us") and type(data.get(name)) is int for name in ends
    ):
        raise FaultError(f'{where}: up_to must name times of the fault; write a range, such as "duration": "1s..30s"')
    for name, high_us in ends.items():
        if FIELDS.get(name, AT).read(high_us, name, where) < data[name]:
            raise FaultError(f"{where}: {name.removesuffix('_us')}: a range begins with its lower end, as in 1s..30s")
    return dict(ends)


def _repetition_refusal(fault: Fault) -> str | None:
    if fault.every_us is None:
        if fault.repeats is None:
            return None
        return f"{fault.kind} repeats for its duration" if fault.period_us else "a number of repeats needs `every`"
    if fault.at_point is not None or fault.remains:
        return "a fault that waits for a point, or that remains, cannot have `every`"
    if fault.longest_us("duration_us") >= fault.every_us:
        return "the duration is that of one occurrence, so it must be shorter than `every`"
    return None


def schedule_from_data(data: Sequence[Any], where: str) -> list[Fault]:
    """Read a schedule. Raises FaultError, also for a duplicate name or a reference to a missing fault."""
    faults = [fault_from_data(fault, f"{where}: fault {index}") for index, fault in enumerate(data)]
    names: dict[str, int] = {}
    for index, fault in enumerate(faults):
        if fault.name is not None and names.setdefault(fault.name, index) != index:
            raise FaultError(
                f"{where}: fault {index}: fault {names[fault.name]} has the name {fault.name!r} too; "
                "give each fault another name"
            )
    for index, fault in enumerate(faults):
        for field_name, name in references(fault):
            if (
                field_name == "but"
                and name not in names
                and re.fullmatch(r"(\D+ )?[\d,]+|.*(leader|controller).*", name)
            ):
                raise FaultError(
                    f"{where}: fault {index}: `but` spares the node of a named fault, and cannot take nodes such as "
                    f"{name!r:.60}; list the others, as in `brokers 2,3`"
                )
            if name not in names:
                raise FaultError(
                    f"{where}: fault {index}: {field_name} is {name!r:.60}, but no fault has that name; "
                    + (did_you_mean(name, names) if names else 'give one a "name"'),
                    fault.kind,
                )
    return faults


def references(fault: Fault) -> list[tuple[str, str]]:
    """Return (field, name) for each other fault that this fault refers to."""
    triggers = fault.triggers.values()
    found = [
        (name, value)
        for trigger in triggers
        for name in ("by", "after")
        if (value := getattr(trigger, name)) is not None
    ]
    for target in (fault.target, fault.other or {}, *(trigger.on or {} for trigger in triggers)):
        found += [(name, member[name]) for member in members(target) for name in ("name", "but") if name in member]
    return found


def referred_to(schedule: Sequence[Fault], positions: Iterable[int]) -> set[int]:
    """Return these positions, and those of all faults that they refer to, directly or not."""
    named = {fault.name: position for position, fault in enumerate(schedule)}
    found, waiting = set[int](), list(positions)
    while waiting:
        if (position := waiting.pop()) not in found:
            found.add(position)
            waiting += [named[name] for _, name in references(schedule[position])]
    return found


def renamed(faults: Sequence[Fault], suffix: str) -> list[Fault]:
    """Return the faults with a suffix on their names, and on their references to each other."""
    names = [fault.name for fault in faults]

    def changed(data: dict[str, Any]) -> dict[str, Any]:
        return {
            field: changed(value)
            if isinstance(value, dict)
            else list(map(changed, value))
            if field == "and"
            else value + suffix
            if field in ("name", "but", "by", "after") and value in names
            else value
            for field, value in data.items()
        }

    return [fault_from_data(changed(fault.to_data()), "renaming") for fault in faults]


def without_dangling(faults: Iterable[Fault]) -> list[Fault]:
    """Return a readable schedule from faults whose references may be broken, such as after shrinking.

    Faults that target the node of a missing fault are dropped. Other references to it are removed, and a fault that
    waits for its beginning or end gets a fixed time. If two faults have the same name, the later one loses it.
    """
    kept: list[Fault] = []
    taken: dict[str | None, None] = {}
    for fault in faults:
        kept.append(replace(fault, name=None) if fault.name is not None and fault.name in taken else fault)
        taken[fault.name] = None
    while True:
        names = dict.fromkeys((None, *(fault.name for fault in kept)))
        if all(name in names for fault in kept for _, name in references(fault)):
            return kept
        kept = [_without_missing_names(fault, names) for fault in kept if _has_targets(fault, names)]


def subset(faults: Sequence[Fault], kept: Sequence[int]) -> list[Fault]:
    """Return the faults with these indexes. One that followed a removed fault takes over that fault's trigger."""
    removed = {fault.name: fault for position, fault in enumerate(faults) if fault.name and position not in kept}
    rest = []
    for fault in (faults[index] for index in kept):
        trigger = fault.at_point
        while trigger and trigger.point in (FAULT_BEGAN, FAULT_ENDED) and (gone := removed.get(trigger.after or "")):
            delay_us = trigger.delay_us + (gone.duration_us if trigger.point == FAULT_ENDED else 0)
            trigger = gone.at_point and replace(gone.at_point, delay_us=gone.at_point.delay_us + delay_us)
        rest.append(replace(fault, at_point=trigger or fault.at_point))
    return without_dangling(rest)


def _has_targets(fault: Fault, names: Container[str | None]) -> bool:
    """Return whether the fault's targets can still be resolved if only the faults with these names exist."""
    has_occurrence = fault.at_point is None or _can_fire(fault.at_point, names)
    return all(
        target.get("name") in names and (has_occurrence or target.get("role") not in ("here", "peer"))
        for target in (*members(fault.target), *members(fault.other or {}))
    )


def _can_fire(trigger: Trigger, names: Container[str | None]) -> bool:
    return trigger.point not in (FAULT_BEGAN, FAULT_ENDED) or trigger.after in names


def _without_missing_names(fault: Fault, names: Container[str | None]) -> Fault:
    """Return the fault without its references to faults that are not among `names`."""

    def without_missing_but(target: Mapping[str, Any]) -> dict[str, Any]:
        kept = {name: value for name, value in target.items() if name != "but" or value in names}
        return kept | ({"and": list(map(without_missing_but, kept["and"]))} if "and" in kept else {})

    def repaired(trigger: Trigger | None) -> Trigger | None:
        if trigger is None or not _can_fire(trigger, names):
            return None
        is_known = all(member.get("name") in names for member in members(trigger.on or {}))
        on = without_missing_but(trigger.on) if trigger.on and is_known else None
        return replace(
            trigger,
            by=trigger.by if trigger.by in names else None,
            after=trigger.after if trigger.after in names else None,
            on=on,
        )

    at_us, at_point = fault.at_us, repaired(fault.at_point)
    if fault.at_point is not None and at_point is None:
        at_us = fault.at_point.from_us + fault.at_point.delay_us
    return replace(
        fault,
        target=without_missing_but(fault.target),
        at_us=at_us,
        at_point=at_point,
        until=repaired(fault.until),
        other=None if fault.other is None else without_missing_but(fault.other),
    )


def _target(data: dict[str, Any], where: str) -> dict[str, Any]:
    kind = KINDS[data["kind"]]
    if "target" not in data:
        if kind.has_target and kind.default_target is None:
            raise FaultError(f'{where}: {kind.name} needs a target, such as "target": "active-controller"')
        return dict(kind.default_target or {})
    if not kind.has_target and "target" not in kind.ignores:
        raise FaultError(f"{where}: {kind.name} has no target; take it out")
    wrong = check_target(data["target"])
    if wrong is not None:
        raise FaultError(f"{where}: target: {wrong}")
    if is_set(data["target"]) and not kind.has_target and kind.plane not in CLIENT_PLANES:
        raise FaultError(f"{where}: {kind.name} has no target; take it out")
    return dict(data["target"])


def _own_fields(data: dict[str, Any], where: str) -> dict[str, Any]:
    """Read the fields that are specific to the fault's kind. Raises FaultError for a missing, unknown or wrong one."""
    kind = KINDS[data["kind"]]
    for name in kind.lacking(data):
        raise FaultError(f"{where}: {kind.name} needs {name.removesuffix('_us')}: {FIELDS[name].type.allowed}")
    if "other" in kind.may and "other" in data and "others" in data:
        raise FaultError(f"{where}: other and others say the same; keep one of them")
    if isinstance(data.get("other"), dict) and (wrong := check_target(data["other"])):
        raise FaultError(f"{where}: other must be a target: {wrong}")
    own: dict[str, Any] = {}
    for name in data:
        if name in _COMMON:
            continue
        if name not in (*kind.needs, *kind.may, *kind.ignores):
            takes = ", ".join((*kind.needs, *kind.may))
            raise FaultError(
                f"{where}: {kind.name} has no field {name}; " + (f"it can have {takes}" if takes else "take it out")
            )
        own[name] = FIELDS[name].read(data[name], name, where)
    refusal = kind.refusal(own)
    if refusal is not None:
        raise FaultError(f"{where}: {refusal}")
    if own.get("other") is not None:
        own["other"] = dict(own["other"])
    return own
