"""Compares a real run with the range of what the model did under the same faults.

`fencepost conform` simulates the real run with several seeds, and reduces each run to its `ObservedBehaviour`: how
often each operation got each answer, and what came `After` each fault. A role is that of the controller or of a leader.
Its *succession* is the sequence of its holders, such as (faulted, A, faulted): the leader is killed, another broker
leads, and the first one returns. Real servers are only polled, so each role has a set of possible successions.

These count as differences:

- an error that no seed gives for that operation, or one that every seed gives `OFTEN` times and the real run never;
- a sequence of role holders after a fault that no seed shows;
- a recovery time that lies outside the model's range by more than the tolerance.

Each fault is compared only with the seeds in which it hit a node in the same role. That needs `MIN_SEEDS` seeds.

The tolerance is the polling delay of real servers (`POLLING_DELAY_US`), plus the slowest response before the first
fault, which measures how busy the machine was.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import chain

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.tools.real_time.conform.facts import (
    POLLING_DELAY_US,
    After,
    ObservedBehaviour,
    Succession,
    answer_of,
)
from fencepost.harness.tools.real_time.conform.real_run import REPEATED, RealRun, downtimes
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.text.durations import rough_duration, seconds
from fencepost.histories.text.plurals import count

OFTEN, MIN_SEEDS = 3, 5
ERRORS, ROLES, RECOVERIES = "errors", "roles", "recoveries"


@dataclass(frozen=True, slots=True)
class Difference:
    """A behaviour of the real cluster that the model did not show.

    kind: `ERRORS`, `ROLES` or `RECOVERIES`.
    what, real, model: descriptions.
    event: the index of the relevant event in the real history; None if the difference is a missing event.
    """

    kind: str
    what: str
    real: str
    model: str
    event: int | None


@dataclass(slots=True)
class ModelComparison:
    """The result of comparing a real run with the model.

    agreed: by kind, how many comparisons fell within the model's range.
    not_compared: descriptions of what could not be compared.
    tolerance_us: the allowance for each recovery time.
    """

    seeds: int
    tolerance_us: int
    differences: list[Difference] = field(default_factory=list)
    agreed: dict[str, int] = field(default_factory=lambda: {ERRORS: 0, ROLES: 0, RECOVERIES: 0})
    not_compared: list[str] = field(default_factory=list)

    @property
    def verdict(self) -> Verdict:
        """The verdict: valid if the model could have behaved as the real cluster did."""
        agreements = self.agreed[ERRORS] if self.seeds >= MIN_SEEDS else 0
        return Conclusion.of_comparison(agreements, len(self.differences)).verdict


def compare(real: RealRun, found: ObservedBehaviour, simulated: Sequence[ObservedBehaviour]) -> ModelComparison:
    """Compare the real run's facts (`found`) with the model's, one `ObservedBehaviour` for each seed."""
    comparison = ModelComparison(len(simulated), POLLING_DELAY_US + _slowest_answer_us(real))
    if len(simulated) < MIN_SEEDS:
        comparison.not_compared.append(f"{MIN_SEEDS} seeds are needed, but only {len(simulated)} completed")
        return comparison
    for operation in dict.fromkeys(chain(found.answers, *(run.answers for run in simulated))):
        _compare_answers(comparison, real, found, simulated, operation)
    for number, (fault, after) in enumerate(zip(real.faults, found.after, strict=True)):
        _compare_after(comparison, real, fault, after, [run.after[number] for run in simulated])
    return comparison


# --- errors -----------------------------------------------------------------------------------------------------------


def _compare_answers(
    comparison: ModelComparison,
    real: RealRun,
    found: ObservedBehaviour,
    simulated: Sequence[ObservedBehaviour],
    operation: str,
) -> None:
    here: Counter[str] = found.answers.get(operation, Counter())
    there = [run.answers.get(operation, Counter()) for run in simulated]
    for error in dict.fromkeys(chain(here, *there)):
        counts = [answers[error] for answers in there]
        times = here[error]
        if (times and not any(counts)) or (not times and min(counts) >= OFTEN):
            event = next(
                (event.index for event in real.events if event.f == operation and answer_of(event) == error), None
            )
            seen = f"{times} of {sum(here.values())}" if times else "never"
            model = f"{min(counts)} to {max(counts)}" if any(counts) else "never"
            comparison.differences.append(Difference(ERRORS, f"{operation}: {error}", seen, model, event))
        else:
            comparison.agreed[ERRORS] += 1


# --- what followed a fault --------------------------------------------------------------------------------------------


def _compare_after(
    comparison: ModelComparison, real: RealRun, fault: Event, after: After, simulated: Sequence[After]
) -> None:
    """Compare the changes of leaders and the recovery times after one fault.

    Roles that a faulted node held are compared apart from the others. Each real role needs one possible succession that
    some seed has too.
    """
    name = f"{fault.f}{'' if fault.node is None else f' of {fault.node}'} at {seconds(fault.time_us)}"
    for (role, is_faulted), successions in after.successions.items():
        there = [run.successions[role, is_faulted] for run in simulated if (role, is_faulted) in run.successions]
        label = f"{name}: {role}{'' if is_faulted else ' on other nodes'}"
        if len(there) < MIN_SEEDS:
            simulations = count(len(there), "simulation")
            comparison.not_compared.append(f"{label}: the fault hit the same role in only {simulations}")
            continue
        possible = set().union(*chain.from_iterable(there))
        unmatched = next((succession for succession in successions if not succession & possible), None)
        if unmatched is None:
            comparison.agreed[ROLES] += 1
        else:
            seen = succession_text(max(unmatched, key=len))
            model = " or ".join(sorted(set(map(succession_text, possible))))
            comparison.differences.append(Difference(ROLES, label, seen, model, fault.index))
    for what, recovery_us in after.recoveries_us.items():
        times_us = [run.recoveries_us[what] for run in simulated if what in run.recoveries_us]
        if len(times_us) < MIN_SEEDS:
            continue  # the comparison of roles already covers this
        # A fault that restarts a server again and again also depends on how long Java takes to start.
        allowed_us = comparison.tolerance_us + (_slowest_start_us(real) if fault.f in REPEATED else 0)
        if min(times_us) - allowed_us <= recovery_us <= max(times_us) + allowed_us:
            comparison.agreed[RECOVERIES] += 1
        else:
            seen, low, high, allowed = map(rough_duration, (recovery_us, min(times_us), max(times_us), allowed_us))
            model = f"{low} to {high}, give or take {allowed}"
            comparison.differences.append(
                Difference(RECOVERIES, f"{name}: recovery of {what}", seen, model, fault.index)
            )


def succession_text(succession: Succession) -> str:
    """Return "stays", or the role's holders in order."""
    return "stays" if len(succession) == 1 else " > ".join(succession)


# --- the tolerance ----------------------------------------------------------------------------------------------------


def _slowest_answer_us(real: RealRun) -> int:
    """Return the longest time that a successful operation took before the first fault."""
    until_us = real.faults[0].time_us if real.faults else real.events[-1].time_us
    asked_us: dict[int | None, int] = {}
    slowest_us = 0
    for event in real.events:
        if event.type == INVOKE:
            asked_us[event.process] = event.time_us
        elif event.type == OK and event.time_us < until_us:
            slowest_us = max(slowest_us, event.time_us - asked_us[event.process])
    return slowest_us


def _slowest_start_us(real: RealRun) -> int:
    """Return the longest time from a server's exit to its first response afterwards."""
    return max((back_us - ended_us for _, ended_us, back_us in downtimes(real.events)), default=0)
