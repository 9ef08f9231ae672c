"""Optional fast paths in C (`native/`) for the kernel's most frequent methods, and for reading an event's fields.

The Python methods define the behaviour. A fast path handles the common case, without a fault, a probe or a tracer, and
calls its Python method in every other. A run is the same with and without them. So a change to one of these methods
needs the same change in `native/methods.h`; a test compares the histories.

Without a C compiler the package installs without them. `FENCEPOST_PURE=1` in the environment switches them off.
"""

import importlib
from typing import Any

from fencepost.histories.event import Event
from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.links import Links
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.probes import Probes
from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.scheduler import Scheduler
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.kernel.transport import Transport

#: Increase this whenever the C code changes. A stale build with another number is ignored.
_INTERFACE = 2
_CLASSES = (Connection, Event, Links, Network, Node, Probes, Recorder, Reply, Scheduler, Simulation, Stream, Transport)


def _load() -> list[tuple[type, str, Any, Any]]:
    try:
        extension = importlib.import_module("fencepost.model.kernel._fast_paths")
    except ImportError:
        return []
    return extension.methods_for({cls.__name__: cls for cls in _CLASSES}) if extension.INTERFACE == _INTERFACE else []


#: (class, attribute, fast path, what it replaces). It is empty if the extension was not built.
METHODS = _load()


def use_fast_paths(is_on: bool) -> None:
    """Switch the fast paths on or off in this process. Do it between runs: scheduled callbacks keep their method."""
    for cls, name, fast_path, in_python in METHODS:
        setattr(cls, name, fast_path if is_on else in_python)
