"""Linux system calls that Python lacks. Each raises OSError if the kernel refuses.

This module and its users must be importable on any system, because an existing cluster can be tested from anywhere.
"""

import ctypes
import os

REMOUNT, RECURSIVE, PRIVATE = 0x20, 0x4000, 0x40000
_SET_PARENT_DEATH_SIGNAL = 1


def _call(name: str, *arguments: int | bytes | None) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) < 0:
        code = ctypes.get_errno()
        raise OSError(code, f"{name}: {os.strerror(code)}")


def mount(kind: str | None, folder: str, flags: int = 0, options: str = "") -> None:
    """Mount a file system of that kind, or change an existing mount."""
    source = None if kind is None else kind.encode()
    _call("mount", source, os.fsencode(folder), source, flags, options.encode() or None)


def die_with_parent(signal: int) -> None:
    """Ask the kernel to send the signal to this process when its parent exits."""
    _call("prctl", _SET_PARENT_DEATH_SIGNAL, signal, 0, 0, 0)
