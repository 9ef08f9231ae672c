"""Finds the causes of an event or a violation, for the terminal, the report page and the debugger.

`Causes` is the entry point. It answers three questions, with increasing precision:

- `summary`: which faults, leader changes and truncations preceded a violation? (`key_events`)
- `ancestors` and `messages`: which events happened before an event, in Lamport's sense? (`happened_before`)
- `chain`: exactly which simulation step triggered an event, and which step triggered that one? (`chain`)

The first two read only the history, so they also work for real clusters. The third needs the `Trace` of a replay.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any

from fencepost.harness.analysis.causes.cause import Cause
from fencepost.harness.analysis.causes.chain import StepChain
from fencepost.harness.analysis.causes.happened_before import HappenedBefore
from fencepost.harness.analysis.causes.key_events import KeyEvents
from fencepost.harness.analysis.causes.trace import Message, Trace
from fencepost.harness.analysis.describer import Describer
from fencepost.histories.event import Event

__all__ = ["Cause", "Causes"]


class Causes:
    """The causes within one history. Each index is built when it is first needed."""

    def __init__(self, header: dict[str, Any], events: Sequence[Event]) -> None:
        self._events = events
        self.describer = Describer(header, events)

    def summary(self, time_us: int, node: int | None, key: str | None, indexes: Sequence[int]) -> list[Cause]:
        """Return the last relevant faults and state changes before a violation, in time order.

        time_us, node, key: the violation's fields. indexes: the indexes of the events that show it.
        """
        return self._key_events.before(time_us, node, key, indexes)

    def ancestors(self, positions: Iterable[int], limit: int) -> list[int]:
        """Return the positions of these events and of those that happened before them: the last `limit`, in order."""
        return self._happened_before.ancestors(positions, limit)

    @property
    def messages(self) -> list[tuple[int, int]]:
        """The messages that the history implies, as (position of the sender's event, position of the receiver's)."""
        return self._happened_before.messages

    def chain(self, effect: Event | Message, trace: Trace) -> Iterator[Cause]:
        """Yield the steps that led to an event or to the arrival of a message, the latest first."""
        return StepChain(self._events, trace, self.describer).to(effect)

    @cached_property
    def _key_events(self) -> KeyEvents:
        return KeyEvents(self._events, self.describer)

    @cached_property
    def _happened_before(self) -> HappenedBefore:
        return HappenedBefore(self._events)
