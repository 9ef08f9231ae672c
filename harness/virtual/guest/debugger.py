"""Stops in pdb at the next line of the user's own code, when the host says so."""

import os
import sys
from types import FrameType
from typing import Any

from . import channel, frames
from .scheduler import scheduler


def install() -> None:
    """Wait for the host's message."""
    scheduler.handlers[channel.DEBUG] = _arm


def _arm(name: str) -> None:
    def trace(frame: FrameType, event: str, _: object) -> Any:
        if scheduler.on_resume is None or not frames.is_own(frame.f_code.co_filename):
            return None
        return _stop(name, frame) if event == "line" else trace

    def trace_thread() -> None:
        sys.settrace(trace)
        for frame in frames.callers():
            frame.f_trace = trace

    scheduler.on_resume = trace_thread


def _stop(name: str, frame: FrameType) -> Any:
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
