"""What the runs of a library have shown beside their verdicts: fatal errors, storms, busy loops and flaws of Kafka."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fencepost.checkers.kafka.client_library.facts import ClientFacts
from fencepost.checkers.kafka.client_library.giving_up import error_kind
from fencepost.checkers.policy.causes import DELAYED_END
from fencepost.harness.application.client.waste import Waste
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.results.terminal.layout import Rank
from fencepost.harness.results.terminal.screen import Screen
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import DriverError


def sightings_of(result: ApplicationResult, waste: Sequence[Waste]) -> dict[str, Any]:
    """Return those of one run, as JSON data."""
    roles = ClientFacts.of(result.run.header).roles
    fatal = {
        (roles[one.instance], error_kind(one.message)): {"role": roles[one.instance], "message": one.message}
        for one in result.events
        if isinstance(one, DriverError) and one.is_fatal
    }
    worst = {(one.role, one.request): one for one in sorted(waste, key=lambda one: one.rate * one.duration_us)}
    return {
        "fatal_errors": list(fatal.values()),
        "waste": [one._asdict() for one in worst.values()],
        "has_flaw": any(one["reason"] == DELAYED_END.name for one in result.report["excused"]),
    }


class Sightings:
    """Adds up equal sightings.

    runs: the name of each, with what `sightings_of` has returned for it.
    """

    def __init__(self, runs: Iterable[tuple[str, Mapping[str, Any]]]) -> None:
        #: (role, kind of error) -> its first message, and the runs that had it
        self._fatal: dict[tuple[str, str], tuple[str, list[str]]] = {}
        self._flawed: list[str] = []
        found: list[tuple[Waste, str]] = []
        for name, run in runs:
            for error in run.get("fatal_errors", ()):
                kind = error["role"], error_kind(error["message"])
                self._fatal.setdefault(kind, (error["message"], []))[1].append(name)
            found += [(Waste(**one), name) for one in run.get("waste", ())]
            if run.get("has_flaw"):
                self._flawed.append(name)
        #: (role, request) -> the worst, and the runs that had one, beginning with that
        self._waste: dict[tuple[str, str | None], tuple[Waste, list[str]]] = {}
        for one, name in sorted(found, key=lambda pair: -pair[0].rate * pair[0].duration_us):
            self._waste.setdefault((one.role, one.request), (one, []))[1].append(name)

    def to_data(self) -> dict[str, Any]:
        """Return the fields of `--json`."""
        return {
            "fatal_errors": [
                {"role": role, "message": message, "runs": runs} for (role, _), (message, runs) in self._fatal.items()
            ],
            "waste": [one._asdict() | {"runs": runs} for one, runs in self._waste.values()],
        }

    def add_rows(self, screen: Screen, has_failed: bool) -> None:
        """Add the first of each sort, and the others if there is room. A failure needs the room of fatal errors."""
        if self._flawed:
            screen.caveats("by design", [f"KAFKA-17754, a flaw of the protocol{_where(self._flawed)}"])
        sorts: dict[str, list[str]] = {}
        for one, runs in self._waste.values():
            sorts.setdefault("storm" if one.request else "busy", []).append(one.words + _where(runs))
        for (role, _), (message, runs) in self._fatal.items():
            sorts.setdefault("fatal", []).append(f"{role}: {message}{_where(runs)}")
        for label, lines in sorts.items():
            is_minor = has_failed and label == "fatal"
            if not is_minor:
                screen.caveats(label, [lines.pop(0)])
            for line in lines:
                screen.listed(label, [line], Rank.VERBOSE if is_minor else Rank.IMPORTANT)


def _where(runs: Sequence[str]) -> str:
    others = f" and {count(len(runs) - 1, 'other run')}" if runs[1:] else ""
    return f" ({runs[0]}{others})"
