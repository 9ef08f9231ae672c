"""Records the history of a run on real servers, from any thread."""

import threading
from collections import Counter
from typing import Any

from fencepost.harness.engines.servers.clock import RunClock
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.recorder import Recorder
from fencepost.histories.vocabulary import MARKS, Injected


class RunRecorder(Recorder):
    """Stamps each event with the time at which it is recorded, so that the order of events agrees with their times."""

    __slots__ = ("_clock", "_fault", "_lock", "begun")

    def __init__(self, clock: RunClock) -> None:
        super().__init__()
        self._clock = clock
        self._lock = threading.Lock()
        #: The last fault: the number of the callback that recorded it, and its event's index.
        self._fault = (-1, 0)
        #: The number of operations of each kind that clients have begun.
        self.begun: Counter[str] = Counter()

    @property
    def now_us(self) -> int:
        """The time that the next event would get."""
        return self._clock.elapsed_us

    @property
    def fault_under_way(self) -> int | None:
        """The event index of the fault that the current callback injects, or None."""
        callback, index = self._fault
        return index if callback == self._clock.callbacks else None

    def amend_fault(self, index: int, error: str | None) -> None:
        """Set why a fault did not happen, or None if it did. Its event is recorded before that is known."""
        with self._lock:
            self.events[index] = self.events[index]._replace(error=error)

    def amend_duration(self, fault: int) -> None:
        """Let the fault at this position of the schedule last until now at most. Its events only had a limit."""
        with self._lock:
            for index, event in enumerate(self.events):
                if isinstance(event, Injected) and event.fault == fault:
                    duration_us = min(event.duration_us, self._clock.elapsed_us - event.time_us)
                    self.events[index] = event._replace(value={**event.value, "duration_us": duration_us})

    def observe(
        self,
        time_us: int,
        f: str,
        node: int | None,
        key: str | None,
        value: Any,
        error: str | None,
        epochs: dict[str, int] | None,
    ) -> None:
        self._add(
            Event(
                index=0,
                time_us=time_us,
                type=OBSERVE,
                f=f,
                process=None,
                node=node,
                key=key,
                value=value,
                error=error,
                epochs=epochs,
            )
        )

    def _add(self, event: Event) -> None:
        with self._lock:
            if event.type == INVOKE:
                self.begun[event.f] += 1
            if event.type == FAULT and event.f not in MARKS:
                self._fault = self._clock.callbacks, len(self.events)
            super()._add(event._replace(index=len(self.events), time_us=self._clock.elapsed_us))
