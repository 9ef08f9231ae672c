"""How long clusters were away, added up over one run or many: median and worst, by what fault, decided by what."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from statistics import median_low
from typing import Any

from fencepost.harness.analysis.outages.measurement import CONTROLLER, COORDINATOR, LEADER, WHAT, WRITES, Outage
from fencepost.histories.durations import rough_duration

#: Of each kind of outage: what it is called, and what is to be said of one partition.
_WORDS = {
    CONTROLLER: ("controller", "there was no active controller for {time}"),
    LEADER: ("leaders", "{key} had no leader for {time}"),
    WRITES: ("acks=all", "{key} took no writes with acks=all for {time}"),
    COORDINATOR: ("groups", "the groups of {key} had no coordinator for {time}"),
}
#: Said of outages that no fault caused.
NO_FAULT = "no fault"


@dataclass(slots=True)
class OutageStats:
    """Outages added up. lengths_us: by what was away and by fault (`NO_FAULT`). worst: the longest of each kind."""

    lengths_us: dict[str, dict[str, list[int]]] = field(default_factory=dict)
    worst: dict[str, Outage] = field(default_factory=dict)

    @classmethod
    def of(cls, outages: Iterable[Outage]) -> "OutageStats":
        """Those of one run."""
        away = cls()
        for outage in outages:
            by_fault = away.lengths_us.setdefault(outage.what, {})
            by_fault.setdefault(outage.fault or NO_FAULT, []).append(outage.length_us)
            away._take_worst(outage)
        return away

    def add(self, other: "OutageStats") -> None:
        """Add another run's."""
        for what, by_fault in other.lengths_us.items():
            for fault, lengths_us in by_fault.items():
                self.lengths_us.setdefault(what, {}).setdefault(fault, []).extend(lengths_us)
        for outage in other.worst.values():
            self._take_worst(outage)

    def _take_worst(self, outage: Outage) -> None:
        worst = self.worst.get(outage.what)
        if worst is None or outage.length_us > worst.length_us:
            self.worst[outage.what] = outage

    def to_data(self) -> dict[str, Any]:
        """As plain data, by what was away: how often, the median and the worst; the same by fault."""
        return {
            what: {
                **_figures([length_us for lengths_us in self.lengths_us[what].values() for length_us in lengths_us]),
                "worst": outage_data(self.worst[what]),
                "by_fault": {fault: _figures(them) for fault, them in sorted(self.lengths_us[what].items())},
            } for what in WHAT if what in self.worst}


def _figures(lengths_us: list[int]) -> dict[str, int]:
    return {"count": len(lengths_us), "median_us": median_low(lengths_us), "worst_us": max(lengths_us)}


def away_name(what: str) -> str:
    """What was away, after "without"."""
    return {CONTROLLER: "an active controller", LEADER: "a leader, for a partition",
            WRITES: "writes with acks=all, for a partition", COORDINATOR: "a coordinator, for a group"}[what]


def outage_data(outage: Outage) -> dict[str, Any]:
    """One outage as plain data."""
    return {"key": outage.key, "from_us": outage.from_us, "until_us": outage.until_us, "ended": outage.ended,
            "fault": outage.fault, "setting": outage.setting}


def outage_lines(data: dict[str, Any], verbose: bool = False, times: int = 1) -> list[str]:
    """What people are told of `to_data`: median and worst in a line, then the longest outage and what it came of.

    verbose: the worst of each kind, with its fault. times: how much longer each lasts in the user's cluster, whose
    times the run has shortened.
    """
    if not data:
        return []
    figures = ", ".join(
        f"{_WORDS[what][0]} {rough_duration(one['median_us'] * times).removesuffix(' s')} / "
        f"{rough_duration(one['worst_us'] * times)}"
        for what, one in data.items())
    whose = ", in your cluster's own time" if times > 1 else ""
    longest = max(reversed([*data]), key=lambda what: data[what]["worst_us"])
    return [f"median / worst{whose}: {figures}",
            *(worst_words(what, one["worst"], times) for what, one in data.items() if verbose or what == longest)]


def worst_words(what: str, outage: dict[str, Any], times: int = 1) -> str:
    """An outage in words: "orders-0 had no leader for 0.9 s (kill, broker.session.timeout.ms=900)".

    outage: of `outage_data`. times: as of `outage_lines`.
    """
    time = rough_duration((outage["until_us"] - outage["from_us"]) * times)
    why = ", ".join(text for text in (outage["fault"] or NO_FAULT, outage["setting"]) if text)
    to_the_end = "" if outage["ended"] else ", to the end"
    return f"{_WORDS[what][1].format(key=outage['key'], time=time)}{to_the_end} ({why})"
