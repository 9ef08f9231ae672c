"""A real run beside the range of what the model did under the same faults.

Outside of the model's range are

- an error that a client got and no seed of the model gives for that operation, or one that every seed gives
  `OFTEN` times and the real cluster never;
- a course that a role took after a fault, and in no seed of the model;
- a recovery that was longer than the longest of the model's by more than the tolerance, or shorter than its shortest.

A fault is compared with the seeds in which it met the same: the controller, say. Where these are fewer than `FEW`, it
cannot be told.

The tolerance is taken from the real run itself. Real servers are asked once in a while who leads (`UNSEEN_US`), and a
busy machine answers late: as late as it did before the first fault.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import chain

from fencepost.checkers.core.findings import INVALID, UNKNOWN, VALID
from fencepost.harness.conform.facts import UNSEEN_US, After, Course, Facts, answer_of
from fencepost.harness.conform.real_run import REPEATED, RealRun, absences
from fencepost.histories.durations import rough_duration, seconds
from fencepost.histories.event import INVOKE, OK, Event

OFTEN, FEW = 3, 5
ERRORS, ROLES, RECOVERIES = "errors", "roles", "recoveries"


@dataclass(frozen=True, slots=True)
class Difference:
    """Something that the model did not do. kind: `ERRORS`, `ROLES` or `RECOVERIES`. what, real, model: in words.

    event: the index of the real history's event to look at; None where something is missing.
    """

    kind: str
    what: str
    real: str
    model: str
    event: int | None


@dataclass(slots=True)
class Comparison:
    """What came of it. agreed: by kind, how many things were compared and fell into the model's range.

    untold: what could not be compared, in words. tolerance_us: what every recovery time is allowed.
    """

    seeds: int
    tolerance_us: int
    differences: list[Difference] = field(default_factory=list)
    agreed: dict[str, int] = field(default_factory=lambda: {ERRORS: 0, ROLES: 0, RECOVERIES: 0})
    untold: list[str] = field(default_factory=list)

    @property
    def verdict(self) -> str:
        """Valid if the model could have done it."""
        if self.differences:
            return INVALID
        return VALID if self.agreed[ERRORS] and self.seeds >= FEW else UNKNOWN

    def note(self, difference: Difference | None, kind: str) -> None:
        """Count what was compared."""
        if difference is None:
            self.agreed[kind] += 1
        else:
            self.differences.append(difference)


def compare(real: RealRun, found: Facts, played: Sequence[Facts]) -> Comparison:
    """found: the real run's facts. played: those of the model, one for each seed."""
    comparison = Comparison(len(played), UNSEEN_US + _slowest_answer_us(real))
    if len(played) < FEW:
        comparison.untold.append(f"{FEW} seeds of the model are needed, and {len(played)} came to their end")
        return comparison
    for operation in dict.fromkeys(chain(found.answers, *(one.answers for one in played))):
        _compare_answers(comparison, real, found, played, operation)
    for number, (fault, after) in enumerate(zip(real.struck, found.after, strict=True)):
        _compare_after(comparison, real, fault, after, [one.after[number] for one in played])
    return comparison


# --- errors -----------------------------------------------------------------------------------------------------------


def _compare_answers(
    comparison: Comparison, real: RealRun, found: Facts, played: Sequence[Facts], operation: str
) -> None:
    here: Counter[str] = found.answers.get(operation, Counter())
    there = [one.answers.get(operation, Counter()) for one in played]
    for error in dict.fromkeys(chain(here, *there)):
        counts = [answers[error] for answers in there]
        times, difference = here[error], None
        if (times and not any(counts)) or (not times and min(counts) >= OFTEN):
            event = next((event.index for event in real.events
                          if event.f == operation and answer_of(event) == error), None)
            model = f"{min(counts)} to {max(counts)}" if any(counts) else "never"
            difference = Difference(
                ERRORS, f"{operation}: {error}", f"{times} of {sum(here.values())}" if times else "never", model, event)
        comparison.note(difference, ERRORS)


# --- what followed a fault --------------------------------------------------------------------------------------------


def _compare_after(
    comparison: Comparison, real: RealRun, fault: Event, after: After, played: Sequence[After]
) -> None:
    name = f"{fault.f}{'' if fault.node is None else f' of {fault.node}'} at {seconds(fault.time_us)}"
    for (role, is_struck), courses in after.courses.items():
        there = [one.courses[role, is_struck] for one in played if (role, is_struck) in one.courses]
        whose = f"{name}: {role}{'' if is_struck else ' elsewhere'}"
        if len(there) < FEW:
            comparison.untold.append(f"{whose}: in {len(there)} seeds of the model only it met the same")
            continue
        possible = set().union(*chain.from_iterable(there))
        strange = next((course for course in courses if not course & possible), None)
        comparison.note(None if strange is None else Difference(
            ROLES, whose, course_words(max(strange, key=len)),
            " or ".join(sorted({course_words(course) for course in possible})), fault.index), ROLES)
    for what, recovery_us in after.recoveries_us.items():
        times_us = [one.recoveries_us[what] for one in played if what in one.recoveries_us]
        if len(times_us) < FEW:
            continue  # the role's course tells already
        allowed_us = comparison.tolerance_us + (_slowest_start_us(real) if fault.f in REPEATED else 0)
        fits = min(times_us) - allowed_us <= recovery_us <= max(times_us) + allowed_us
        comparison.note(None if fits else Difference(
            RECOVERIES, f"{name}: {what} back", rough_duration(recovery_us),
            f"{rough_duration(min(times_us))} to {rough_duration(max(times_us))}, "
            f"give or take {rough_duration(allowed_us)}", fault.index),
            RECOVERIES)


def course_words(course: Course) -> str:
    """ "stays", or who had the role one after the other."""
    return "stays" if len(course) == 1 else " > ".join(course)


# --- the tolerance ----------------------------------------------------------------------------------------------------


def _slowest_answer_us(real: RealRun) -> int:
    """The longest that a client waited for success before the first fault."""
    until_us = real.struck[0].time_us if real.struck else real.events[-1].time_us
    asked_us: dict[int | None, int] = {}
    slowest_us = 0
    for event in real.events:
        if event.type == INVOKE:
            asked_us[event.process] = event.time_us
        elif event.type == OK and event.time_us < until_us:
            slowest_us = max(slowest_us, event.time_us - asked_us[event.process])
    return slowest_us


def _slowest_start_us(real: RealRun) -> int:
    """The longest that a server took to be back once its process had ended."""
    return max((back_us - ended_us for _, ended_us, back_us in absences(real.events)), default=0)
