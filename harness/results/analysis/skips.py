"""The faults of a schedule that were not injected, with the reasons.

A schedule is the list of faults that a run should inject. Reports list the skipped ones, because such a run has
tested less than was asked. A fault is skipped if it cannot be applied when it is due: its event then has an `error`.
Or it is never triggered. Its trigger is a time (`at_us`), or a failpoint in a node's code (`at_point`).
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.text.durations import duration
from fencepost.nemesis.core.faults import Fault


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


def skipped_faults(schedule: Sequence[Fault], events: Iterable[Event], heal_us: int, ended: bool) -> list[SkippedFault]:
    """Return each skipped fault. Those that were never triggered come last.

    heal_us: the end of the fault period.
    ended: whether the run reached its end. If it did not, untriggered faults are left out.
    """
    fault_events = [event for event in events if isinstance(event, ev.Injected)]
    skipped = [
        SkippedFault(event.fault, event.f, event.time_us, event.error)
        for event in fault_events
        if event.error is not None
    ]
    if not ended:
        return skipped
    begun = {event.fault for event in fault_events}
    never = [
        SkippedFault(index, fault.kind, None, _untriggered_reason(fault, heal_us))
        for index, fault in enumerate(schedule)
        if index not in begun
    ]
    return skipped + never


def _untriggered_reason(fault: Fault, heal_us: int) -> str:
    trigger = fault.at_point
    if trigger is None:
        return f"it was due at {duration(fault.begin_us)}, but the fault period ended at {duration(heal_us)}"
    often = "" if trigger.count == 1 else f" {trigger.count} times"
    by = f" by the target of {trigger.by!r}" if trigger.by else ""
    after = f" after {trigger.after!r}" if trigger.after else ""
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
