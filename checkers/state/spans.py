"""Intervals of a run's time, in microseconds."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER


class Span(NamedTuple):
    """An interval that includes both ends."""

    from_us: int
    until_us: int

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us

    def has(self, time_us: int) -> bool:
        return self.from_us <= time_us <= self.until_us

    def overlaps(self, other: Span) -> bool:
        return self.from_us <= other.until_us and other.from_us <= self.until_us

    def extended(self, by_us: int) -> Span:
        """Return the span with a later end."""
        return Span(self.from_us, min(self.until_us + by_us, NEVER))


ALWAYS = Span(0, NEVER)


def merged(spans: Iterable[Span]) -> list[Span]:
    """Return the spans in order, with those that overlap as one."""
    result: list[Span] = []
    for span in sorted(spans):
        if result and span.from_us <= result[-1].until_us:
            result[-1] = Span(result[-1].from_us, max(span.until_us, result[-1].until_us))
        else:
            result.append(span)
    return result


def overlapping(span: Span, spans: Sequence[Span]) -> Span | None:
    """Return the first of the merged spans that overlaps this one, or None."""
    position = bisect_left(spans, span.from_us, key=attrgetter("until_us"))
    return spans[position] if position < len(spans) and spans[position].overlaps(span) else None


def outside(span: Span, spans: Sequence[Span]) -> Iterator[Span]:
    """Yield the parts of a span that none of the merged spans covers."""
    from_us = span.from_us
    for other in spans:
        if other.overlaps(span):
            if from_us < other.from_us:
                yield Span(from_us, other.from_us)
            from_us = other.until_us
    if from_us < span.until_us:
        yield Span(from_us, span.until_us)


def within(spans: Iterable[Span], limits: Sequence[Span]) -> Iterator[Span]:
    """Yield the parts of the spans that the merged limits cover."""
    for span in spans:
        for limit in filter(span.overlaps, limits):
            yield Span(max(span.from_us, limit.from_us), min(span.until_us, limit.until_us))


def while_true(changes: Iterable[tuple[int, bool]]) -> Iterator[Span]:
    """Yield the times in which a condition held. changes: the time and the new value, in the order of time."""
    since_us = None
    for time_us, holds in changes:
        if holds and since_us is None:
            since_us = time_us
        elif not holds and since_us is not None:
            yield Span(since_us, time_us)
            since_us = None
    if since_us is not None:
        yield Span(since_us, NEVER)
