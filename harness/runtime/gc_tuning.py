"""Run Python's cycle collector less often during a simulation.

A run allocates fast and keeps nearly everything in its history. By default the collector runs after every 700 new
objects, finds nothing, and takes a seventh of the run's time.
"""

import gc
from contextlib import AbstractContextManager

#: New objects between two collections. An ordinary run allocates fewer, so one collection after it is enough. In longer
#: runs, at most a few hundred megabytes of garbage wait for the next collection.
_THRESHOLD_OBJECTS = 1_000_000


class _InfrequentGc:
    """This is not a generator, whose end allocates an exception and so starts a collection at once.

    A caller that drops the run's history first spares the collector half of its work.
    """

    def __enter__(self) -> None:
        self._before = gc.get_threshold()
        gc.set_threshold(max(self._before[0], _THRESHOLD_OBJECTS), *self._before[1:])

    def __exit__(self, *_: object) -> None:
        gc.set_threshold(*self._before)


def infrequent_gc() -> AbstractContextManager[None]:
    """Raise the collector's threshold inside the block."""
    return _InfrequentGc()
