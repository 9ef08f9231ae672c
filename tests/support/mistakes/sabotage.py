"""Ways to spoil the check of a valid history: parts of it go missing, or a checker does not do its work."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.suite.accounts import by_kind
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.completeness import check_completeness
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.checkers.suite.settlement import conclude
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header

Spoil = Callable[[type[BaseChecker]], type[BaseChecker]]
#: The kinds of read, each with the field that has what was read.
READS = (
    ("final-read", "records"),
    ("poll", "records"),
    ("final-offsets", "offsets"),
    ("fetch-offsets", "offsets"),
    ("app-log", "batches"),
)


def verdict(header: Header, events: Sequence[Event]) -> str:
    """Check a history as a run does. Unlike a stored one, it has no digest that would show an edit."""
    check_completeness(header, by_kind(events), whole := Claim(ClaimKind.COMPLETE_RUN))
    if whole.gaps:  # No checker can make it valid then, and they take a hundred times as long.
        return "unknown"
    return conclude(header, events, run_checkers(header, events)).verdict


@dataclass
class Run:
    """A valid history. The methods that begin with `with` return the verdict after one change."""

    header: Header
    events: Sequence[Event]

    @cached_property
    def results(self) -> list[Result]:
        return run_checkers(self.header, self.events)

    @property
    def kinds(self) -> list[str]:
        return sorted({event.f for event in self.events})

    @property
    def fields(self) -> Iterator[tuple[str, ...]]:
        """The paths of the header's fields, with those about a user's program."""
        yield from ((name,) for name in self.header)
        yield from ((part, name) for part in ("application", "client") for name in self.header.get(part, ()))

    def without_events(self, is_dropped: Callable[[Event], bool]) -> str:
        """The others are numbered again, as if these had never been recorded. A skipped index would be noticed."""
        kept = (event for event in self.events if not is_dropped(event))
        return verdict(self.header, [event._replace(index=index) for index, event in enumerate(kept)])

    def without_kind(self, kind: str) -> str:
        return self.without_events(lambda event: event.f == kind)

    def without_field(self, path: tuple[str, ...]) -> str:
        return verdict(Header.of(_without(self.header, path)), self.events)

    def has_read(self, kind: str, field: str) -> bool:
        return any(_is_answer(event, kind) and event.value.get(field) for event in self.events)

    def with_empty_reads(self, kind: str, field: str) -> str:
        def emptied(event: Event) -> Event:
            return event._replace(value={**event.value, field: type(event.value[field])()})

        events = [emptied(one) if _is_answer(one, kind) and one.value.get(field) else one for one in self.events]
        return verdict(self.header, events)

    def with_fields(self, event: Event, **fields: object) -> str:
        changed = event._replace(value={**event.value, **fields})
        return verdict(self.header, [changed if one is event else one for one in self.events])

    def unnoticed_checkers(self, spoil: Spoil) -> list[str]:
        """Return the checkers that make fewer checks when they alone are spoilt, while the run stays valid."""
        spoilt = run_checkers(self.header, self.events, [spoil(checker) for checker in CHECKERS])
        unnoticed = []
        for sound, broken in zip(self.results, spoilt, strict=True):
            if broken.verdict != "unknown" and (broken.crashed or _work(broken) < _work(sound)):
                results = [broken if one is sound else one for one in self.results]
                if conclude(self.header, self.events, results).verdict == "valid":
                    unnoticed.append(sound.checker)
        return unnoticed

    def unnoticed(self) -> set[str]:
        """Make every change, and name those after which the run is still valid."""
        assert verdict(self.header, self.events) == "valid"
        return {
            *(f"no {kind}" for kind in self.kinds if self.without_kind(kind) == "valid"),
            *(f"header without {'.'.join(path)}" for path in self.fields if self.without_field(path) == "valid"),
            *(f"empty {one[0]}" for one in READS if self.has_read(*one) and self.with_empty_reads(*one) == "valid"),
            *(f"{name} {how}" for how, spoil in SPOILS.items() for name in self.unnoticed_checkers(spoil)),
        }


def _without(data: Any, path: tuple[str, ...]) -> dict[str, Any]:
    first, *rest = path
    if rest:
        return {**data, first: _without(data[first], tuple(rest))}
    return {name: value for name, value in data.items() if name != first}


def _is_answer(event: Event, kind: str) -> bool:
    return event.f == kind and (event.process is None or event.type == OK) and isinstance(event.value, dict)


def _work(result: Result) -> int:
    return sum(claim.comparisons + claim.waived.total() for claim in result.claims)


def _overriding(**methods: object) -> Spoil:
    return lambda checker: type(checker.__name__, (checker,), methods)


def _raise(*_: object) -> None:
    raise RuntimeError("this checker is broken")


def _return(*_: object) -> None:
    return


#: The ways in which a checker can fail to do its work.
SPOILS = {
    "ignores its events": _overriding(feed=_return),
    "returns before its final checks": _overriding(finish=BaseChecker.finish),
    "returns an empty result": _overriding(finish=lambda checker: Result(checker.name)),
    "returns nothing": _overriding(finish=_return),
    "raises at the start": _overriding(__init__=_raise),
    "raises at an event": _overriding(feed=_raise),
    "raises at the end": _overriding(finish=_raise),
}
