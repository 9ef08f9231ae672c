"""Fault lines among the `kinds` of a strategy. Hypothesis draws from their ranges, and shrinks to the lower ends."""

import re
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from hypothesis import strategies as st

from fencepost.harness.property.defaults import BEGIN_US
from fencepost.harness.spec.configuration import with_required_quorum
from fencepost.harness.spec.fault_times import length_us, long_enough, ready_at
from fencepost.harness.spec.plugins.faults import own_names
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.text.flags import Interface, spelled_for
from fencepost.nemesis.core.faults import Fault, later
from fencepost.nemesis.schedule.lines import showing_example, typed_fault
from fencepost.nemesis.schedule.occurrences import drawn
from fencepost.nemesis.schedule.reading import parse_fault


class FaultLine(NamedTuple):
    """A line of `kinds`.

    has_time: it says when it begins. Otherwise the strategy chooses that, and its fault begins at 0.
    """

    text: str
    fault: Fault
    has_time: bool

    def drawn(self, draw: st.DrawFn, lengths_us: Sequence[int], spec: RunSpec) -> Fault:
        """Draw a time from each range. A line without `for` gets one of these lengths."""
        fault = replace(drawn(self.fault, lambda low, high: draw(st.integers(low, high))), draws=0)
        if fault.duration_us != UNTIL_HEALED_US:
            return fault
        # A rolling restart needs a turn for each node.
        return replace(fault, duration_us=length_us(fault, spec, "kinds") or draw(st.sampled_from(lengths_us)))

    def placed(self, fault: Fault, at_us: int, heal_us: int | None) -> Fault:
        """Give a drawn fault this time, or an earlier one if it would not end by the heal. Its own time stays."""
        if self.has_time:
            return fault
        if heal_us is not None and (self.fault.duration_us != UNTIL_HEALED_US or fault.whole):
            at_us = min(at_us, heal_us - fault.duration_us - ((fault.repeats or 2) - 1) * (fault.every_us or 0))
        return later(fault, at_us)


def split_lines(kinds: Sequence[str] | None, spec: RunSpec) -> tuple[Sequence[str] | None, list[FaultLine]]:
    """Return the words of `--faults` among the kinds, and the lines. Raises InputError for a wrong line."""
    entries = [kinds] if isinstance(kinds, str) else list(map(str, kinds or ()))
    if not (texts := [entry for entry in entries if re.search(r"[^,\s]\s+[^,\s]", entry)]):
        return kinds, []
    own = tuple(own_names(spec.plugins))
    return [entry for entry in entries if entry not in texts], [_read(text, spec.profile, own) for text in texts]


@lru_cache(maxsize=256)
def _read(text: str, profile: str, own: tuple[str, ...]) -> FaultLine:
    try:
        fault, other = (parse_fault(typed_fault(text, at, own), text) for at in (ready_at(profile), "1us"))
    except InputError as error:
        raise InputError(f"kinds: {error}") from None
    has_time = fault.begin_us == other.begin_us
    return FaultLine(text, fault if has_time else later(fault, -fault.begin_us), has_time)


def check_lines(lines: Sequence[FaultLine], spec: RunSpec, topics: Sequence[str], is_fixed: bool) -> None:
    """Raise InputError for a line that `cluster.run` would refuse. Among generated faults it would only be skipped.

    is_fixed: the test has given the spec's duration.
    """
    created = [Fault("create-topic", at_us=0, topic=topic, draws=0) for topic in topics]  # the workload will do that
    for line in lines:
        alone = with_required_quorum(spec.with_schedule([line.placed(line.fault, BEGIN_US, None), *created]))
        with spelled_for(Interface.TEST), showing_example(has_lines=True):
            alone = long_enough(alone, {0: line.text}, is_fixed, "kinds")
            check_spec(alone, "kinds", hand_written=True)
