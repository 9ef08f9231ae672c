"""The verdict on a run, simulated, stored or real, from the results of its checkers."""

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from fencepost.checkers.core.decision import INVALID, Evidence, decide
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import Injected

#: The gap of a run whose schedule has faults of which none was injected. Among many generated runs such a run is left
#: out, because the others have tested the cluster.
NO_FAULT_INJECTED = "no fault of the schedule was injected, so the run says nothing about faults"


class Conclusion(NamedTuple):
    """A verdict and what it rests on. gaps: the `reasons` of the evidence, with their kinds."""

    verdict: str
    evidence: Evidence
    gaps: Sequence[Gap] = ()


def conclude(
    header: dict[str, Any], events: Sequence[Event], results: Sequence[Result], gaps: Iterable[Gap] = ()
) -> Conclusion:
    """The verdict on a history that the checkers have read.

    The evidence counts, for each checker that had something to check, the events that it read.
    gaps: what the caller knows against VALID, such as a crash of the model or a history without its end.
    """
    evidence = Evidence()
    kinds = {gap.message: gap.kind for gap in gaps}
    for result in results:
        kinds |= {f"{result.checker}: {gap}": result.gap_kinds.get(gap, GapKind.NOT_CHECKED) for gap in result.gaps}
        evidence.leave_out("expected losses", max(len(result.excused), sum(result.expected_counts.values())))
        for (rule, reason), number in result.unchecked.items():
            evidence.leave_out(f"checks of {rule} ({reason})", number)
        if result.is_applicable:
            evidence.check(f"events for {result.checker}", result.events_checked)
        else:
            evidence.leave_out("checkers with nothing to check")
    injected = injected_faults(events)
    scheduled = header.get("scheduled_faults", 0)
    evidence.leave_out("faults that were not injected", max(0, scheduled - len(injected)))
    violated = any(result.verdict == INVALID for result in results)
    if scheduled and not injected and not violated and not kinds:
        kinds[NO_FAULT_INJECTED] = GapKind.FAULT_MISSED
    evidence.gap(*kinds)
    typed = [Gap(kinds.get(reason, GapKind.NOT_CHECKED), reason) for reason in evidence.reasons]
    return Conclusion(decide(violated, evidence), evidence, typed)


def injected_faults(events: Iterable[Event]) -> set[int]:
    """The places, in the schedule, of the faults that were injected."""
    faults = (event for event in events if isinstance(event, Injected) and event.error is None)
    return {fault.fault for fault in faults if fault.fault is not None}
