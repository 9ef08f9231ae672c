"""Loads the C extension (`native/`) that reads ordinary lines of a history, and holds them compactly.

With a C compiler, EDN and JSON Lines are read [several times faster](figures.md#the-whole-command), with the same
results. `FENCEPOST_PURE=1` in the environment turns that off. It gains most if each event is one line with Jepsen's
fields and metadata such as `node`, the lines are in the order of time, and commands complete with their own value, nil
or true. Other histories take about twice the time and the memory. Porcupine's format gains most if each line is one
operation, with whole numbers as its times, and no two operations of one `ClientId` overlap.
"""

import importlib
import os
from typing import Any

#: Increase this whenever the extension's interface changes. A stale build with another number is ignored.
_INTERFACE = 4

_reader: Any
try:
    _reader = importlib.import_module("fencepost.histories._reader")
except ImportError:
    _reader = None


def extension() -> Any:
    """Return the extension's module, or None if it was not built or is not wanted."""
    is_wanted = os.environ.get("FENCEPOST_PURE", "") in ("", "0")
    return _reader if is_wanted and getattr(_reader, "INTERFACE", None) == _INTERFACE else None
