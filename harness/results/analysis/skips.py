"""The faults of a schedule that were not injected, with the reasons.

A schedule is the list of faults that a run should inject. Reports list the skipped ones, because such a run has
tested less than was asked. A fault is skipped if it cannot be applied when it is due: its event then has an `error`.
Or it is never triggered. Its trigger is a time (`at_us`), or a failpoint in a node's code (`at_point`).
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.text.durations import duration, seconds
from fencepost.nemesis.core.faults import Fault

#: The role of a target -> the events in which a node takes it.
_SIGNS_OF_ROLE: Mapping[object, tuple[type[Event], ...]] = {
    "active-controller": (ev.ControllerClaimed,),
    "group-coordinator": (ev.CoordinatorLoaded,),
    "transaction-coordinator": (ev.TxnCoordinatorLoaded,),
}


class SkippedFault(NamedTuple):
    """A fault that was not injected.

    fault: its index in the schedule.
    time_us: None if it was never triggered.
    """

    fault: int | None
    kind: str
    time_us: int | None
    why: str

    def words(self) -> str:
        """Return "fault 1 kill at 3 s: node 1 is down already"."""
        when = "" if self.time_us is None else f" at {duration(self.time_us)}"
        return f"fault {self.fault} {self.kind}{when}: {self.why}"


def skipped_faults(schedule: Sequence[Fault], events: Sequence[Event], heal_us: int, ended: bool) -> list[SkippedFault]:
    """Return each skipped fault. Those that were never triggered come last.

    heal_us: the end of the fault period.
    ended: whether the run reached its end. If it did not, untriggered faults are left out.
    """
    fault_events = [event for event in events if isinstance(event, ev.Injected)]
    skipped = [
        SkippedFault(event.fault, event.f, event.time_us, event.error + _about_target(schedule, event, events))
        for event in fault_events
        if event.error is not None
    ]
    if not ended:
        return skipped
    begun = {event.fault for event in fault_events}
    never = [
        SkippedFault(index, fault.kind, None, _untriggered_reason(fault, schedule, heal_us))
        for index, fault in enumerate(schedule)
        if index not in begun
    ]
    return skipped + never


def _about_target(schedule: Sequence[Fault], skip: ev.Injected, events: Sequence[Event]) -> str:
    """If no node had the role that a fault was aimed at, return when one first had it."""
    if skip.nodes or skip.fault is None or skip.fault >= len(schedule):
        return ""
    target = schedule[skip.fault].target
    role, partition = target.get("role"), target.get("partition")
    signs: tuple[type[Event], ...]
    if partition is not None:
        subject, signs = f"{partition} had no leader", (ev.LeaderStart, ev.LeaderSeen)
    elif role in _SIGNS_OF_ROLE:
        subject, signs = f"there was no {role.replace('-', ' ')}", _SIGNS_OF_ROLE[role]
    else:
        return ""
    found = [event for event in events if isinstance(event, signs) and partition in (None, event.key)]
    if partition is not None and not any(event.index < skip.index for event in found):
        subject = f"{partition} did not exist"
    elif role not in (*_SIGNS_OF_ROLE, "leader", "coordinator"):
        return ""  # The partition existed, and lacked such a follower.
    later = next((event for event in found if event.index > skip.index), None)
    return f"; {subject} " + ("until the run ended" if later is None else f"until {seconds(later.time_us)}")


def _untriggered_reason(fault: Fault, schedule: Sequence[Fault], heal_us: int) -> str:
    def named(name: str) -> str:
        """The name of a generated fault means nothing to a reader."""
        numbers = (number for number, other in enumerate(schedule) if other.name == name and other.is_generated)
        return next((f"fault {number}" for number in numbers), repr(name))

    trigger = fault.at_point
    if trigger is None:
        return f"it was due at {duration(fault.begin_us)}, but the fault period ended at {duration(heal_us)}"
    often = "" if trigger.count == 1 else f" {trigger.count} times"
    by = f" by the target of {named(trigger.by)}" if trigger.by else ""
    after = f" after {named(trigger.after)}" if trigger.after else ""
    since = f" from {duration(trigger.from_us)} on" if trigger.from_us else ""
    return f"{trigger.point} was not hit{often}{by}{after}{since} in the fault period"


def skip_counts(skips: Mapping[str, int]) -> list[str]:
    """Turn counts by "kind: reason" into one line for each reason, the most frequent first.

    Example: "3 x no node fits the target (kill 2, pause 1)".
    """
    by_reason: dict[str, dict[str, int]] = {}
    for name, number in skips.items():
        kind, _, reason = name.partition(": ")
        by_reason.setdefault(reason, {})[kind] = number
    ordered = sorted(by_reason.items(), key=lambda item: (-sum(item[1].values()), item[0]))
    return [
        f"{sum(kinds.values())} x {reason} ("
        + ", ".join(f"{kind} {kinds[kind]}" for kind in sorted(kinds, key=lambda kind: (-kinds[kind], kind)))
        + ")"
        for reason, kinds in ordered
    ]
