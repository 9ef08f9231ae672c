"""Tracks until when faults affect something, such as a node or a link.

A fault is announced with its duration, but its `until` may end it earlier. Example: one fault cuts a link from 1 s to
9 s, and another from 2 s to 5 s. If the first ends early at 3 s, the link is affected until 5 s.
"""

from collections.abc import Hashable, Iterable
from typing import Generic, TypeVar

from fencepost.histories.event import Event

ENDED_EARLY = "ended-early"

K = TypeVar("K", bound=Hashable)


class FaultEnds(Generic[K]):
    """until_us: what is affected -> the end of the last effect on it. kinds: -> the kind of fault with that effect."""

    def __init__(self) -> None:
        self.until_us: dict[K, int] = {}
        self.kinds: dict[K, str] = {}
        #: what is affected -> (the end of the effect, the kind of fault, its index, how long the effect outlasts it)
        self._effects: dict[K, list[tuple[int, str, int | None, int]]] = {}

    def add(self, fault: Event, affected: Iterable[K], until_us: int, after_us: int = 0) -> None:
        """Note a fault that is to end at `until_us`, and whose effect outlasts it by `after_us`."""
        effect = (until_us + after_us, fault.f, fault.value.get("fault"), after_us)
        for key in affected:
            self._effects.setdefault(key, []).append(effect)
            if effect[:2] > (self.until_us.get(key, -1), self.kinds.get(key, "")):
                self.until_us[key], self.kinds[key] = effect[:2]

    def end_early(self, mark: Event) -> None:
        """Take an `ended-early`."""
        ended = mark.value["ended"]
        for key, effects in self._effects.items():
            for place, (until_us, kind, index, after_us) in enumerate(effects):
                if index == ended:
                    effects[place] = (min(until_us, mark.time_us + after_us), kind, index, after_us)
                    self.until_us[key], self.kinds[key] = max(effect[:2] for effect in effects)

    def replace(self, key: K, until_us: int, kind: str) -> None:
        """Replace all effects on `key` by one that no `ended-early` shortens."""
        self._effects[key] = [(until_us, kind, None, 0)]
        self.until_us[key], self.kinds[key] = until_us, kind

    def end(self, key: K, time_us: int) -> None:
        """End all effects on `key` by that time."""
        self.replace(key, min(self.until_us[key], time_us), self.kinds[key])
