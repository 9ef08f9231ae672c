"""How far the faults of a run may have moved wall clocks. Timeouts and expiries of transactions use wall clocks."""

from fencepost.histories.event import Event
from fencepost.histories.fault_traits import TRAITS, Trait


class ClockError:
    """Takes the events of `CONSUMES`. bound_us: no two readings of wall clocks are wrong by more than this together."""

    CONSUMES = frozenset(kind for kind, traits in TRAITS.items() if traits & Trait.MOVES_CLOCK)

    def __init__(self) -> None:
        self.bound_us = 0

    def take(self, event: Event) -> None:
        if event.error is None:
            value = event.value
            drift_us = value.get("duration_us", 0) * abs(value.get("rate_ppm") or 0) // 1_000_000
            self.bound_us += abs(value.get("offset_us") or 0) + drift_us
