"""Makes the clocks of `time` and `datetime` show the simulation's virtual time.

This runs inside the process of an application under test. `scheduler` has that time, in microseconds from the start of
the run, and its `sleep` lets the simulation advance. The wall clock begins at the fixed date `EPOCH_US`.

`redirect` changes a built-in function in place, so that an earlier `from time import time` is affected too. `original`
returns a copy that stays real, and `set_attribute` is a `setattr` that also works on built-in types.
"""

import datetime
import gc
import time
from collections.abc import Callable
from functools import partial
from types import BuiltinFunctionType
from typing import Any

from .channel import EPOCH_US
from .patching import original, redirect, set_attribute
from .scheduler import scheduler

#: The functions of `time` that read each clock, with the clock's value at virtual time 0.
_ORIGINS_US = {"time": EPOCH_US, "monotonic": 0, "perf_counter": 0, "process_time": 0, "thread_time": 0}


def install() -> None:
    """Make all clocks of this process show the virtual time."""
    for name, origin_us in _ORIGINS_US.items():
        redirect(getattr(time, name), partial(_seconds, origin_us))
        redirect(getattr(time, f"{name}_ns"), partial(_nanoseconds, origin_us))
    redirect(time.clock_gettime, lambda clock: _seconds(_origin_us(clock)))
    redirect(time.clock_gettime_ns, lambda clock: _nanoseconds(_origin_us(clock)))
    redirect(time.sleep, scheduler.sleep)
    for convert in (time.gmtime, time.localtime, time.ctime):
        redirect(convert, partial(_now_by_default, original(convert)))
    strftime, asctime = original(time.strftime), original(time.asctime)
    redirect(time.strftime, lambda form, moment=None: strftime(form, moment or time.localtime()))
    redirect(time.asctime, lambda moment=None: asctime(moment or time.localtime()))
    _install_datetime()


def _seconds(origin_us: int) -> float:
    return (origin_us + scheduler.read_clock_us()) / 1_000_000


def _nanoseconds(origin_us: int) -> int:
    return (origin_us + scheduler.read_clock_us()) * 1_000


def _origin_us(clock: int) -> int:
    return EPOCH_US if clock == time.CLOCK_REALTIME else 0


def _now_by_default(convert: Callable[[float], Any], seconds: float | None = None) -> Any:
    return convert(time.time() if seconds is None else seconds)


def _install_datetime() -> None:
    def now(kind: type[datetime.datetime], tz: datetime.tzinfo | None = None) -> datetime.datetime:
        return kind.fromtimestamp(time.time(), tz)

    def utcnow(kind: type[datetime.datetime]) -> datetime.datetime:
        return now(kind, datetime.UTC).replace(tzinfo=None)

    def today(kind: type[datetime.date]) -> datetime.date:
        return kind.fromtimestamp(time.time())

    readers: dict[str, Callable[..., Any]] = {"now": now, "utcnow": utcnow, "today": today}
    # Such as `default_factory=datetime.now` in a module that a test has imported.
    for bound in gc.get_referrers(datetime.datetime, datetime.date):
        if isinstance(bound, BuiltinFunctionType) and bound.__name__ in readers:
            redirect(bound, partial(readers[bound.__name__], bound.__self__))
    for name, reader in readers.items():
        set_attribute(datetime.date if reader is today else datetime.datetime, name, classmethod(reader))
