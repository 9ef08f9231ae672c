"""Run Python's cycle collector less often: during a simulation, and while modules are imported.

A run allocates fast and keeps nearly everything in its history. By default the collector runs after every 700 new
objects, finds nothing, and takes a seventh of the run's time.
"""

import atexit
import gc
from contextlib import AbstractContextManager
from functools import cache

#: New objects between two collections. An ordinary run allocates fewer, so one collection after it is enough. In longer
#: runs, at most a few hundred megabytes of garbage wait for the next collection.
_THRESHOLD_OBJECTS = 1_000_000
#: The same for a whole process, which may run for days. With the default, a quarter of its start goes into collections.
_PROCESS_THRESHOLD_OBJECTS = 50_000


class _InfrequentGc:
    """A context manager that raises the garbage collector's threshold.

    This is not a generator, whose end allocates an exception and so starts a collection at once.
    A caller that drops the run's history first spares the collector half of its work.
    """

    def __init__(self, objects: int) -> None:
        self._objects = objects

    def __enter__(self) -> None:
        self._before = gc.get_threshold()
        gc.set_threshold(max(self._before[0], self._objects), *self._before[1:])

    def __exit__(self, *_: object) -> None:
        gc.set_threshold(*self._before)


def infrequent_gc() -> AbstractContextManager[None]:
    """Raise the collector's threshold inside the block."""
    return _InfrequentGc(_THRESHOLD_OBJECTS)


@cache
def freeze_once() -> None:
    """Keep all later collections away from the objects that are alive at the first call: mostly modules and classes."""
    gc.collect()
    gc.freeze()


def gc_for_a_command() -> AbstractContextManager[None]:
    """Raise the collector's threshold moderately, for a block that imports most of Fencepost and may be long.

    The collections at the interpreter's exit are left out. They take a fifth as long as the imports.
    """
    atexit.register(gc.freeze)
    return _InfrequentGc(_PROCESS_THRESHOLD_OBJECTS)
