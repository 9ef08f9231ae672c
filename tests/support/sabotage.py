"""Ways to spoil the check of a valid history: parts of it go missing, or a checker does not do its work."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.conclusion import conclude
from fencepost.checkers.suite.registry import CHECKERS, ZOOKEEPER_SIDE
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header

Spoil = Callable[[type[BaseChecker]], type[BaseChecker]]


def verdict(header: Header, events: Sequence[Event]) -> str:
    """Check a history as a run does. Unlike a stored one, it has no digest that would show an edit."""
    return conclude(header, events, run_checkers(header, events)).verdict


@dataclass
class Run:
    """A valid history. Each method returns the verdict after one change."""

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

    def without_kind(self, kind: str) -> str:
        """The others are numbered again, as if the model had never recorded that kind."""
        kept = (event for event in self.events if event.f != kind)
        return verdict(self.header, [event._replace(index=index) for index, event in enumerate(kept)])

    def without_field(self, path: tuple[str, ...]) -> str:
        return verdict(Header.of(_without(self.header, path)), self.events)

    def has_read(self, kind: str, field: str) -> bool:
        return any(_is_answer(event, kind) and event.value.get(field) for event in self.events)

    def with_empty_reads(self, kind: str, field: str) -> str:
        def emptied(event: Event) -> Event:
            return event._replace(value={**event.value, field: type(event.value[field])()})

        events = [emptied(one) if _is_answer(one, kind) and one.value.get(field) else one for one in self.events]
        return verdict(self.header, events)

    def working_checkers(self) -> list[type[BaseChecker]]:
        """Return the checkers that have made or skipped a check."""
        working = {_name(result) for result in self.results if _work([result])}
        return [checker for checker in CHECKERS if checker.name in working]

    def with_spoilt(self, checker: type[BaseChecker], spoil: Spoil) -> str | None:
        """None if the spoilt checker makes all the checks that the sound one makes."""
        own = [result for result in self.results if _name(result) == checker.name]
        others = [result for result in self.results if _name(result) != checker.name]
        spoilt = run_checkers(self.header, self.events, [spoil(checker)])
        if _work(spoilt) == _work(own) and not any(result.crashed for result in spoilt):
            return None
        return conclude(self.header, self.events, [*others, *spoilt]).verdict


def _without(data: Any, path: tuple[str, ...]) -> dict[str, Any]:
    first, *rest = path
    if rest:
        return {**data, first: _without(data[first], tuple(rest))}
    return {name: value for name, value in data.items() if name != first}


def _is_answer(event: Event, kind: str) -> bool:
    return event.f == kind and (event.process is None or event.type == OK) and isinstance(event.value, dict)


def _name(result: Result) -> str:
    return result.checker.removesuffix(ZOOKEEPER_SIDE)


def _work(results: Sequence[Result]) -> int:
    return sum(claim.comparisons + claim.waived.total() for result in results for claim in result.claims)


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
