"""Whether waits can be skipped on this machine. A self-test checks what the library assumes of libc and the kernel.

With `--skip-waits`, a C library is preloaded into the tested programs. It gives them a clock that jumps to the next
deadline whenever all their threads sleep; a signal then wakes the thread that is due. During a wait whose end is not
known, the clock runs at the real rate instead. The self-test is a program that waits for 200 s on that clock.
"""

import os
import platform
import selectors
import subprocess
import sys
import time
from contextlib import closing
from functools import cache
from importlib.util import find_spec

from fencepost.harness.tools.applications.skipping.blocking import MACHINES
from fencepost.harness.tools.applications.skipping.clock import SkippingClock

#: A sleep needs the signal. A condition variable needs glibc to read its timeout again after that. The thread that
#: waits without a timeout needs /proc to show its system call.
_SELF_TEST = """
import _thread, ctypes, errno, time
lock = _thread.allocate_lock()
lock.acquire()
_thread.start_new_thread(lock.acquire, ())
began = time.time()
time.sleep(100)
libc, condition, mutex = ctypes.CDLL(None), (ctypes.c_long * 16)(), (ctypes.c_long * 16)()
libc.pthread_mutex_lock(mutex)
error = libc.pthread_cond_timedwait(condition, mutex, (ctypes.c_long * 2)(int(began) + 201))
print(error == errno.ETIMEDOUT and 200 <= time.time() - began < 210)
"""
#: The self-test fails after 300 s on its clock, or after 2 s in which the clock could not jump.
_MOST_NS, _MOST_REAL_RATE_NS = 300_000_000_000, 2_000_000_000


def library() -> str | None:
    """Return the path of the compiled C library for `--skip-waits`, or None."""
    spec = find_spec("fencepost.harness.tools.applications.skipping._clock")
    return None if spec is None else spec.origin


@cache
def why_unsupported(path: str | None) -> str | None:
    """Return why the library at this path cannot skip waits here, or None."""
    if platform.system() != "Linux" or platform.machine() not in MACHINES:
        return "that needs Linux on x86-64 or ARM64"
    if path is None:
        return "the library was not built; reinstall with a C compiler and glibc 2.31 or newer"
    try:
        return _self_test(path)
    except OSError as error:
        return f"the self-test failed: {error.strerror}"


def _self_test(path: str) -> str | None:
    with (
        closing(SkippingClock(path)) as clock,
        selectors.DefaultSelector() as selector,
        subprocess.Popen(
            [sys.executable, "-I", "-S", "-c", _SELF_TEST],
            env={**os.environ, **clock.with_clock({})},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        ) as process,
    ):
        assert process.stdout is not None
        selector.register(process.stdout, selectors.EVENT_READ)
        end_ns = time.monotonic_ns() + _MOST_NS
        try:
            # `select` moves the clock, by up to 2 s or until the program prints. `real_rate_ns` counts by reason.
            while clock.monotonic_ns() < end_ns and not clock.select(selector, 2):
                if clock.real_rate_ns.total() > _MOST_REAL_RATE_NS:
                    return f"in the self-test, {clock.real_rate_ns.most_common()[0][0]}"
        finally:
            process.kill()
        return None if process.stdout.read().strip() == b"True" else "in the self-test, a wait did not end on time"
