"""Tells the user's own code from libraries."""

import os
import sys
import sysconfig
from collections.abc import Iterator
from types import FrameType

_FENCEPOST = os.path.realpath(__file__).rsplit(os.sep, 5)[0]
_NOT_OWN = (sysconfig.get_path("stdlib") + os.sep, _FENCEPOST + os.sep, os.path.join(sys.prefix, "bin", ""))


def is_own(filename: str) -> bool:
    """Return whether this file is neither of Python, of an installed package nor of Fencepost."""
    is_installed = any(f"{os.sep}{folder}-packages{os.sep}" in filename for folder in ("site", "dist"))
    is_shipped = filename.startswith(_NOT_OWN) or os.path.realpath(filename).startswith(_NOT_OWN)
    return not (is_installed or is_shipped or filename.startswith("<"))


def callers() -> Iterator[FrameType]:
    """Yield the frames of this thread, the innermost first."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        yield frame
        frame = frame.f_back


def calling_modules() -> list[str]:
    """Return the module of each frame of this thread, the innermost first."""
    return [str(frame.f_globals.get("__name__")) for frame in callers()]


def place(stack: list[tuple[str, int]]) -> str:
    """Return " at FILE:LINE" for the innermost frame of the user's code in this stack, or ""."""
    return next((f" at {os.path.basename(name)}:{line}" for name, line in stack if is_own(name)), "")
