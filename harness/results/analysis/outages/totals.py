"""Downtime statistics for one run or many: the median and the worst outage, by service and by fault."""

from collections.abc import Container, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from itertools import accumulate
from typing import Any, NamedTuple, Self

from fencepost.harness.results.analysis.outages.measurement import (
    CLIENTS,
    CONTROLLER,
    COORDINATOR,
    LEADER,
    SERVICES,
    WRITES,
    Outage,
)
from fencepost.harness.runtime.text.fault_words import kind_words
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import rough_duration

#: service -> (its label, the sentence for one outage)
_WORDS = {
    CONTROLLER: ("controller", "there was no active controller for {time}"),
    LEADER: ("leaders", "{key} had no leader{reachable} for {time}"),
    WRITES: ("acks=all", "{key} could not commit acks=all writes for {time}"),
    COORDINATOR: ("groups", "the groups of {key} had no coordinator{reachable} for {time}"),
    CLIENTS: ("as clients saw", "requests for {key} failed or got no answer for {time}"),
}
CUT_OFF_WORDS = " that clients could reach"
#: In JSON and tables, the fault name for outages whose cause the history does not show.
NO_FAULT = "no fault"
#: Beyond this many different lengths for one service and fault, they are rounded down to three digits.
_MOST_LENGTHS = 6000


@dataclass(slots=True)
class OutageStats:
    """The outages of one run, or the sum of several.

    lengths_us: service -> fault -> length -> the number of outages.
    worst: the longest outage of each service.
    worst_in_use: the longest of all, without those of topics that no client used.
    worst_by_cause: the same for each fault and each step of a procedure, in one run.
    """

    lengths_us: dict[str, dict[str, dict[int, int]]] = field(default_factory=dict)
    worst: dict[str, Outage] = field(default_factory=dict)
    worst_in_use: Outage | None = None
    worst_by_cause: dict[str, Outage] = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, outages: Iterable[Outage], used_topics: Container[str] | None = None) -> OutageStats:
        """Count the outages of a run. used_topics: None stands for all."""
        stats = cls()
        for outage in outages:
            stats._count(outage.what, outage.fault or NO_FAULT, {outage.length_us: 1})
            stats._update_worst(outage)
            if (
                used_topics is None
                or outage.key is None
                or outage.what in (COORDINATOR, CLIENTS)
                or topic_of(outage.key) in used_topics
            ):
                stats.worst_in_use = _longer(stats.worst_in_use, outage)
                cause = outage.fault or NO_FAULT
                both = stats.worst_by_cause.get(cause, outage), outage
                stats.worst_by_cause[cause] = max(both, key=lambda outage: (outage.until_back, outage.length_us))
        return stats

    def add(self, other: OutageStats) -> None:
        """Add the outages of another run."""
        for what, by_fault in other.lengths_us.items():
            for fault, lengths_us in by_fault.items():
                self._count(what, fault, lengths_us)
        for outage in other.worst.values():
            self._update_worst(outage)
        self.worst_in_use = _longer(self.worst_in_use, other.worst_in_use)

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

    def summary(self) -> Downtime:
        """Return the count, the median and the worst outage of each service."""
        return Downtime(
            {
                what: ServiceDowntime(
                    _lengths(*self.lengths_us[what].values()),
                    self.worst[what],
                    {fault: _lengths(counts) for fault, counts in sorted(self.lengths_us[what].items())},
                )
                for what in SERVICES
                if what in self.worst
            }
        )

    def to_data(self) -> dict[str, Any]:
        """Return JSON data: for each service the count, the median and the worst outage, overall and by fault."""
        return self.summary().to_data()


def _longer(*outages: Outage | None) -> Outage | None:
    return max(filter(None, outages), key=lambda outage: (outage.length_us, SERVICES.index(outage.what)), default=None)


class Lengths(NamedTuple):
    """The number of some outages, and their median and longest length."""

    number: int
    median_us: int
    worst_us: int

    def to_data(self) -> dict[str, int]:
        return {"count": self.number, "median_us": self.median_us, "worst_us": self.worst_us}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        return cls(data["count"], data["median_us"], data["worst_us"])


def _lengths(*counts: dict[int, int]) -> Lengths:
    lengths_us, numbers = zip(*sorted(pair for each in counts for pair in each.items()), strict=True)
    totals = list(accumulate(numbers))
    median_us = next(length_us for length_us, total in zip(lengths_us, totals, strict=True) if 2 * total >= totals[-1])
    return Lengths(totals[-1], median_us, lengths_us[-1])


class ServiceDowntime(NamedTuple):
    """The outages of one service: all of them, the longest, and those of each kind of fault."""

    lengths: Lengths
    worst: Outage
    by_fault: Mapping[str, Lengths]


@dataclass(frozen=True, slots=True)
class Downtime:
    """The summary of `OutageStats` that is shown and stored. It has only the services that had an outage."""

    services: Mapping[str, ServiceDowntime]

    def to_data(self) -> dict[str, Any]:
        """Return the field `away` of `--json`."""
        return {
            what: {
                **service.lengths.to_data(),
                "worst": {
                    name: value
                    for name, value in asdict(service.worst).items()
                    if name not in ("what", "until_back") and (name != "is_cut_off" or value)
                },
                "by_fault": {fault: lengths.to_data() for fault, lengths in service.by_fault.items()},
            }
            for what, service in self.services.items()
        }

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`. Raises LookupError, TypeError or AttributeError for other data."""
        return cls(
            {
                what: ServiceDowntime(
                    Lengths.from_data(service),
                    Outage(what, **service["worst"]),
                    {fault: Lengths.from_data(lengths) for fault, lengths in service["by_fault"].items()},
                )
                for what, service in data.items()
            }
        )

    def lines(self, verbose: bool = False, times: int = 1) -> list[str]:
        """Return one line of medians and maxima, then the longest outage with its cause.

        verbose: describe the longest outage of every service.
        times: the factor by which the run shortened the user's timeouts. All durations are multiplied by it.
        """
        if not self.services:
            return []
        figures = ", ".join(
            f"{_WORDS[what][0]} {rough_duration(service.lengths.median_us * times).removesuffix(' s')} / "
            f"{rough_duration(service.lengths.worst_us * times)}"
            for what, service in self.services.items()
        )
        scale = ", scaled to your cluster's timeouts" if times > 1 else ""
        outages = [service.worst for service in self.services.values()]
        shown = outages if verbose else [max(reversed(outages), key=lambda outage: outage.length_us)]
        return [f"median / worst{scale}: {figures}", *(outage_words(outage, times) for outage in shown)]


def outage_words(outage: Outage, times: int, with_cause: bool = True) -> str:
    """Describe an outage: "orders-0 had no leader for 0.9 s (kill, broker.session.timeout.ms=900)"."""
    time = rough_duration(outage.length_us * times)
    why = ", ".join(text for text in (outage.fault and kind_words(outage.fault), outage.setting) if text)
    to_the_end = "" if outage.ended else ", until the run ended"
    if outage.ended and outage.until_back:
        to_the_end = ", until a broker was back"
    reachable = CUT_OFF_WORDS if outage.is_cut_off else ""
    sentence = _WORDS[outage.what][1].format(key=outage.key or "the controller", time=time, reachable=reachable)
    return sentence + to_the_end + (f" ({why})" if with_cause and why else "")


def start_notes(header: Header, events: Iterable[Event]) -> list[str]:
    """Return how long the steps' downtime assumes that a broker takes to start, if one has started in a step."""
    started_us, longest_us, has_begun = dict[int | None, int](), 0, False
    for event in events:
        has_begun = has_begun or isinstance(event, ev.StepBegan)
        if has_begun and isinstance(event, ev.NodeStarted):
            started_us[event.node] = event.time_us
        elif isinstance(event, ev.BrokerState) and event.state == "RUNNING" and event.node in started_us:
            longest_us = max(longest_us, event.time_us - started_us.pop(event.node))
    if not longest_us:
        return []
    time = rough_duration(longest_us * header.times_divided_by)
    return [f"downtime assumes that a broker starts within {time}; add what yours need beyond that"]


def scale_notes(times: int) -> list[str]:
    """Return a caveat for the downtime of steps, if the run has shortened the user's timeouts by this factor."""
    note = (
        f"downtime is scaled by {times} from shortened timeouts, which overstates a handover that waits for no timeout"
    )
    return [note] if times > 1 else []
