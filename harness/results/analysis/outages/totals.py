"""Downtime statistics for one run or many: the median and the worst outage, by service and by fault."""

from collections.abc import Iterable
from dataclasses import asdict, dataclass, field
from itertools import accumulate
from typing import Any

from fencepost.harness.results.analysis.outages.measurement import (
    CONTROLLER,
    COORDINATOR,
    LEADER,
    SERVICES,
    WRITES,
    Outage,
)
from fencepost.histories.text.durations import rough_duration

#: service -> (its label, the sentence for one outage)
_WORDS = {
    CONTROLLER: ("controller", "there was no active controller for {time}"),
    LEADER: ("leaders", "{key} had no leader for {time}"),
    WRITES: ("acks=all", "{key} could not commit acks=all writes for {time}"),
    COORDINATOR: ("groups", "the groups of {key} had no coordinator for {time}"),
}
#: The fault name for outages that no fault caused.
NO_FAULT = "no fault"
#: Beyond this many different lengths for one service and fault, they are rounded down to three digits.
_MOST_LENGTHS = 6000


@dataclass(slots=True)
class OutageStats:
    """The outages of one run, or the sum of several.

    lengths_us: service -> fault -> length -> the number of outages.
    worst: the longest outage of each service.
    """

    lengths_us: dict[str, dict[str, dict[int, int]]] = field(default_factory=dict)
    worst: dict[str, Outage] = field(default_factory=dict)

    @classmethod
    def of(cls, outages: Iterable[Outage]) -> "OutageStats":
        stats = cls()
        for outage in outages:
            stats._count(outage.what, outage.fault or NO_FAULT, {outage.length_us: 1})
            stats._update_worst(outage)
        return stats

    def add(self, other: "OutageStats") -> None:
        """Add the outages of another run."""
        for what, by_fault in other.lengths_us.items():
            for fault, lengths_us in by_fault.items():
                self._count(what, fault, lengths_us)
        for outage in other.worst.values():
            self._update_worst(outage)

    def _count(self, what: str, fault: str, lengths_us: dict[int, int]) -> None:
        by_fault = self.lengths_us.setdefault(what, {})
        counts = by_fault.setdefault(fault, {})
        for length_us, number in lengths_us.items():
            counts[length_us] = counts.get(length_us, 0) + number
        if len(counts) > _MOST_LENGTHS:
            rounded, longest_us = dict[int, int](), max(counts)
            for length_us, number in counts.items():
                if length_us < longest_us:
                    length_us -= length_us % 10 ** max(3, len(str(length_us)) - 3)
                rounded[length_us] = rounded.get(length_us, 0) + number
            by_fault[fault] = rounded

    def _update_worst(self, outage: Outage) -> None:
        worst = self.worst.get(outage.what)
        if worst is None or outage.length_us > worst.length_us:
            self.worst[outage.what] = outage

    def to_data(self) -> dict[str, Any]:
        """Return JSON data: for each service the count, the median and the worst outage, overall and by fault."""
        return {
            what: {
                **_figures(*self.lengths_us[what].values()),
                "worst": outage_data(self.worst[what]),
                "by_fault": {fault: _figures(them) for fault, them in sorted(self.lengths_us[what].items())},
            }
            for what in SERVICES
            if what in self.worst
        }


def _figures(*counts: dict[int, int]) -> dict[str, int]:
    lengths_us, numbers = zip(*sorted(pair for each in counts for pair in each.items()), strict=True)
    totals = list(accumulate(numbers))
    median_us = next(length_us for length_us, total in zip(lengths_us, totals, strict=True) if 2 * total >= totals[-1])
    return {"count": totals[-1], "median_us": median_us, "worst_us": lengths_us[-1]}


def outage_data(outage: Outage) -> dict[str, Any]:
    return {name: value for name, value in asdict(outage).items() if name != "what"}


def outage_lines(data: dict[str, Any], verbose: bool = False, times: int = 1) -> list[str]:
    """Format downtime statistics: one line of medians and maxima, then the longest outage with its cause.

    verbose: describe the longest outage of every service.
    times: the factor by which the run shortened the user's timeouts. All durations are multiplied by it.
    """
    if not data:
        return []
    figures = ", ".join(
        f"{_WORDS[what][0]} {rough_duration(times_us['median_us'] * times).removesuffix(' s')} / "
        f"{rough_duration(times_us['worst_us'] * times)}"
        for what, times_us in data.items()
    )
    scale = ", scaled to your cluster's timeouts" if times > 1 else ""
    longest = max(reversed([*data]), key=lambda what: data[what]["worst_us"])
    return [
        f"median / worst{scale}: {figures}",
        *(worst_words(what, times_us["worst"], times) for what, times_us in data.items() if verbose or what == longest),
    ]


def worst_words(what: str, outage: dict[str, Any], times: int = 1) -> str:
    """Describe an outage: "orders-0 had no leader for 0.9 s (kill, broker.session.timeout.ms=900)"."""
    time = rough_duration((outage["until_us"] - outage["from_us"]) * times)
    why = ", ".join(text for text in (outage["fault"] or NO_FAULT, outage["setting"]) if text)
    to_the_end = "" if outage["ended"] else ", until the run ended"
    return f"{_WORDS[what][1].format(key=outage['key'], time=time)}{to_the_end} ({why})"
