"""Stops an application in pdb at a chosen moment of a run in virtual time.

This runs inside the application's process. At that moment Fencepost's own process sends DEBUG through `scheduler`,
which runs the application's threads one at a time. They are all waiting then, mostly deep inside asyncio. So `_arm` has
each thread that resumes install a trace function, and the first to reach a line of the user's own code opens pdb.
"""

import os
import sys
from types import FrameType
from typing import Any

from . import channel, frames
from .scheduler import scheduler


def install() -> None:
    """Register the handler that opens pdb when the simulation asks for it."""
    scheduler.handlers[channel.DEBUG] = _arm


def _arm(name: str) -> None:
    def trace(frame: FrameType, event: str, _: object) -> Any:
        # `_stop` clears `on_resume`, so that no other thread stops too.
        if scheduler.on_resume is None or not frames.is_own(frame.f_code.co_filename):
            return None
        return _stop(name, frame) if event == "line" else trace

    def trace_thread() -> None:
        sys.settrace(trace)
        for frame in frames.callers():
            frame.f_trace = trace

    scheduler.on_resume = trace_thread


def _stop(name: str, frame: FrameType) -> Any:
    """Open pdb at this frame, as `pdb.set_trace` would. `name` is that of the application's instance."""
    import pdb

    class Debugger(pdb.Pdb):
        def set_quit(self) -> None:
            scheduler.send(channel.QUIT)
            os._exit(0)

    scheduler.on_resume = None
    scheduler.tell(channel.STOPPED)
    print(f"fencepost: {name} is stopped at {scheduler.now_us / 1_000_000:.3f} s. Time passes only when it waits.")
    debugger = Debugger(nosigint=True)
    debugger.reset()
    for caller in frames.callers():
        caller.f_trace, debugger.botframe = debugger.trace_dispatch, caller
    debugger.set_step()
    sys.settrace(debugger.trace_dispatch)
    return debugger.trace_dispatch(frame, "line", None)
