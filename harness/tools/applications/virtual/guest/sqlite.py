"""SQLite's clock, randomness and waiting for a lock, through its interface to the system (sqlite.org/vfs.html).

A connection that finds the database locked sleeps and tries again. If it slept in real time, the instance or the task
that holds the lock could not go on.

This runs inside an application's process in virtual time. `install` overwrites three function pointers of SQLite's
default VFS with callbacks that use the simulation's clock (`scheduler`) and `os.urandom`, which is seeded there.
"""

import ctypes
import os
from ctypes import CFUNCTYPE, POINTER, c_int, c_int64, c_void_p
from typing import Any

from .channel import EPOCH_US
from .scheduler import scheduler

#: 1970 in the Julian calendar that SQLite counts in.
_UNIX_EPOCH_MS = 210_866_760_000_000
_Randomness = CFUNCTYPE(c_int, c_void_p, c_int, c_void_p)
_Sleep = CFUNCTYPE(c_int, c_void_p, c_int)
_CurrentTime = CFUNCTYPE(c_int, c_void_p, POINTER(c_int64))


class _Vfs(ctypes.Structure):
    """SQLite's struct sqlite3_vfs, up to version 2."""

    _fields_ = (
        ("numbers", c_int * 3),
        ("up_to_xDlClose", c_void_p * 11),
        ("xRandomness", _Randomness),
        ("xSleep", _Sleep),
        ("xCurrentTime_and_xGetLastError", c_void_p * 2),
        ("xCurrentTimeInt64", _CurrentTime),
    )


def _randomness(_: int, size: int, buffer: int) -> int:
    ctypes.memmove(buffer, os.urandom(size), size)
    return size


def _sleep(_: int, time_us: int) -> int:
    scheduler.sleep(time_us / 1_000_000)
    return time_us


def _current_time(_: int, result: Any) -> int:
    result[0] = _UNIX_EPOCH_MS + (EPOCH_US + scheduler.now_us) // 1000
    return 0


def install() -> bool:
    """Give SQLite the virtual clock and seeded randomness. Return False if this Python hides SQLite's functions."""
    try:
        import _sqlite3

        library = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
        find, reseed = library.sqlite3_vfs_find, library.sqlite3_randomness
    except (AttributeError, ImportError, OSError):
        return False
    find.restype = POINTER(_Vfs)
    vfs = find(None).contents
    callbacks = _Randomness(_randomness), _Sleep(_sleep), _CurrentTime(_current_time)
    # SQLite may call them while Python exits.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(callbacks))
    vfs.xRandomness, vfs.xSleep, vfs.xCurrentTimeInt64 = callbacks
    reseed(0, None)
    return True
