"""Run Python's cycle collector less often during a simulation.

A run allocates fast and keeps nearly everything in its history. By default the collector runs after every 700 new
objects, finds nothing, and takes a seventh of the run's time.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

#: New objects between two collections. An ordinary run allocates fewer, so one collection after it is enough. In longer
#: runs, at most a few hundred megabytes of garbage wait for the next collection.
_THRESHOLD_OBJECTS = 1_000_000


@contextmanager
def infrequent_gc() -> Iterator[None]:
    """Raise the collector's threshold inside the block."""
    before = gc.get_threshold()
    gc.set_threshold(max(before[0], _THRESHOLD_OBJECTS), *before[1:])
    try:
        yield
    finally:
        gc.set_threshold(*before)
