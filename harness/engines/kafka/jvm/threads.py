"""The threads of the simulated processes, as `core/Stacks.java` describes them."""

from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple, Self

_OF_LANGUAGE = ("java.", "sun.", "scala.")
#: Fewer frames could end inside a library, before the code of Kafka that called it.
_SHOWN_FRAMES = 20


class Activity(Enum):
    """What a thread does. The value follows its name in a sentence."""

    #: For work, or with a time limit.
    WAITS = "waits"
    AWAITS_LOCK = "waits for a lock"
    #: For a future, a latch or a semaphore, without a time limit.
    AWAITS_RESULT = "waits for another thread"
    RUNS = "runs"
    #: See `core/Loop.java`.
    REPEATS = "repeats a loop without progress"
    #: The watchdog has ended the run while this thread ran.
    RUNS_AWAY = "was stopped"


class JavaThread(NamedTuple):
    """A thread at one moment.

    since_us: when it began to wait, or when it last waited.
    frames: the innermost first, such as "kafka.Kafka.main(Kafka.scala:97)".
    """

    host: int
    name: str
    activity: Activity
    since_us: int
    frames: Sequence[str]

    @classmethod
    def of(cls, host: str, name: str, activity: str, since_us: str, *frames: str) -> Self:
        """Read the fields of a line."""
        return cls(int(host), name, Activity[activity], int(since_us), frames)

    @property
    def place(self) -> str:
        """The innermost frames of the program, such as "Kafka.start:12 < Kafka.main:97"."""
        own = [frame.partition("(") for frame in self.frames if not frame.startswith(_OF_LANGUAGE)][:_SHOWN_FRAMES]
        return " < ".join(f"{'.'.join(method.split('.')[-2:])}:{line.split(':')[-1][:-1]}" for method, _, line in own)
