"""How late a process of the application wakes up. asyncio promises no limit, and a real process is often held up.

In virtual time an application's code takes no time at all. So the simulation adds a random delay, from the run's seed,
each time it wakes a process (a step). That varies the order of events between seeds, and slows down busy loops.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.model.kernel.randomness import Stream

#: (at most so long, weight)
_DELAYS_US = ((100, 235), (2_000, 20), (20_000, 1))
_START_US = (1_000, 50_000)
#: A process that wakes up more often in one second is this much later each time, as if it had used up its CPU.
_QUICK_STEPS, _OVERLOADED_US = 500, 2_000
#: So is one that repeats a request without a pause, as aiokafka does while a partition has no leader. That is costly to
#: run, and shows nothing new. After the first repeats, each adds to the delay, up to a limit.
_PAUSE_US, _QUICK_REPEATS, _REPEAT_US, _MOST_SPIN_US = 90_000, 8, 2_000, 25_000
#: The bytes of a request's frame that hold its API, and those after its correlation id.
_API, _CONTENT = slice(4, 6), slice(12, None)
_PRODUCE = bytes(2)


class _Request(NamedTuple):
    content: bytes = b""
    time_us: int = 0
    repeats: int = 0


@dataclass(slots=True)
class Pace:
    """The seeded scheduling delays of one process in virtual time."""

    _draw: Stream
    _second: int = 0
    _steps: int = 0
    _last_by_api: dict[bytes, _Request] = field(default_factory=dict)
    _spin_us: int = 0
    _spins_until_us: int = 0

    def start_us(self) -> int:
        """Return how long the process takes to start."""
        return self._draw.between(*_START_US)

    def delay_us(self, now_us: int) -> int:
        """Return by how much the process wakes up late this time."""
        usual_us = self._draw.between(1, self._draw.weighted(_DELAYS_US))
        spin_us = self._spin_us if now_us < self._spins_until_us else 0
        return usual_us + spin_us + (_OVERLOADED_US if self._steps > _QUICK_STEPS else 0)

    def note_step(self, now_us: int) -> None:
        """Count a wake-up of the process. One that wakes very often is slowed down."""
        second = now_us // 1_000_000
        self._steps = self._steps + 1 if second == self._second else 0
        self._second = second

    def note_request(self, now_us: int, frame: bytes) -> None:
        """Note a request to a broker, so that a process which repeats one in a tight loop is slowed down."""
        if frame[_API] == _PRODUCE:  # equal records are real work
            return
        last, content = self._last_by_api.get(frame[_API], _Request()), frame[_CONTENT]
        repeats = last.repeats + 1 if content == last.content and now_us - last.time_us < _PAUSE_US else 0
        self._last_by_api[frame[_API]] = _Request(content, now_us, repeats)
        if repeats > _QUICK_REPEATS:
            self._spin_us = min(_MOST_SPIN_US, _REPEAT_US * (repeats - _QUICK_REPEATS))
            self._spins_until_us = now_us + _PAUSE_US
