"""Turns the ranges and repetitions of written faults into plain faults, which a run stores, replays and shrinks."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import MOST_REPEATS
from fencepost.nemesis.core.targets import RandomSource


def occurrences(
    faults: Sequence[Fault], streams: Callable[[str], RandomSource], end_us: int | None, first: int = 0
) -> list[Fault]:
    """Return the faults with a time from each range. Repetitions come last, so that each fault keeps its position.

    end_us: when all faults end, if that is known. first: the number of the faults before these in the run.
    Raises InputError if the repetitions have no end, or are too many.
    """
    series = [
        [fault] if fault.is_plain else _series(fault, streams(f"times of fault {position}"), end_us)
        for position, fault in enumerate(faults, first)
    ]
    return [each[0] for each in series] + [replace(fault, name=None) for each in series for fault in each[1:]]


def _series(fault: Fault, rng: RandomSource, end_us: int | None) -> list[Fault]:
    if fault.every_us and fault.repeats is None and end_us is None:
        raise InputError(
            f"{fault.kind}: this run has no fixed end, so `every` needs a number of times; "
            'try "pause broker 1 for 2s every 5s 3 times"'
        )
    series = [drawn(fault, rng.between)]
    while (last := series[-1]).every_us and len(series) != fault.repeats:
        following = replace(drawn(fault, rng.between), at_us=last.begin_us + last.every_us)
        # The second one stays even if it is too late. The run is then UNKNOWN, because nothing was repeated.
        is_optional = fault.repeats is None and len(series) > 1
        if is_optional and following.begin_us + max(1, following.duration_us) > (end_us or 0):
            break
        if len(series) == MOST_REPEATS:
            raise InputError(f"{fault.kind}: a fault can occur at most {MOST_REPEATS} times; give a longer `every`")
        series.append(following)
    return [replace(repeated, every_us=None, repeats=None) for repeated in series]


def drawn(fault: Fault, between: Callable[[int, int], int]) -> Fault:
    """Return the fault with a time from each range. between: chooses a number from the first to the second."""
    times: dict[str, Any] = {}
    for name, high_us in sorted((fault.up_to or {}).items()):
        low_us = getattr(fault, name)
        step_us = 1000 if high_us - low_us >= 10_000 else 1
        # A duration or an offset of 0 would be no fault.
        times[name] = low_us + step_us * between(0, (high_us - low_us) // step_us) or min(step_us, high_us)
    return replace(fault, up_to=None, **times)
