"""A history as text, with one event in each line."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from fencepost.harness.results.analysis.sentences import without_topic_ids
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.escaping import printable

#: In a terminal, an event's line is cut after so many characters.
_MOST_CHARACTERS = 180


@dataclass(frozen=True, slots=True)
class EventFilter:
    """Selects events. None selects all.

    key: a key, or a topic for all its partitions.
    """

    from_us: int | None = None
    until_us: int | None = None
    node: int | None = None
    key: str | None = None

    def matches(self, event: Event) -> bool:
        """Return whether the event is selected. Both ends of the time range count."""
        if event.time_us < (self.from_us or 0) or (self.until_us is not None and event.time_us > self.until_us):
            return False
        return self.node in (None, event.node) and (self.key is None or self.key in _names_of(event.key))


def _names_of(key: object) -> tuple[str, ...]:
    if key is None:
        return ()
    name = without_topic_ids(str(key))
    topic, _, number = name.rpartition("-")
    return (str(key), name, topic) if number.isdecimal() else (str(key), name)


def event_line(event: Event, names: NodeNames) -> str:
    """Format an event as one line. It has no index, so that `diff` is not disturbed by an earlier event."""
    who = f"process {event.process}" if event.process is not None else "nemesis"
    if event.node is not None:
        who = names(event.node)
    about = " ".join(plain(fact) for fact in (event.key, event.error, event.epochs, event.value) if fact is not None)
    return printable(f"{seconds(event.time_us):>12}  {who:<14} {event.type} {event.f} {about}".rstrip())


def numbered_lines(events: Iterable[Event], names: NodeNames) -> Iterator[str]:
    """Yield each event's index and the beginning of its line."""
    return (f"{event.index:>7}  {event_line(event, names):.{_MOST_CHARACTERS}}" for event in events)


def facts(state: dict[str, Any]) -> str:
    """Format a component's state as one line. Digests, and values that are false or empty, are left out."""
    return ", ".join(
        f"{name.replace('_', ' ')} {plain(value)}"
        for name, value in state.items()
        if _is_shown(value) and name != "digest"
    )


def _is_shown(value: Any) -> bool:
    return value is not False and value not in ([], {})


def plain(value: Any) -> str:
    """Format a value of a node's state briefly."""
    if value is None:
        return "-"
    if isinstance(value, dict):
        return f"({facts({str(name): item for name, item in value.items()})})"
    if isinstance(value, list | tuple):
        return f"[{', '.join(plain(item) for item in value)}]"
    text = str(value)
    return f"{text[:12]}..." if len(text) > 40 and text.isalnum() else text
