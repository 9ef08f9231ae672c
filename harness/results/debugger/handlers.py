"""Names the model's functions that took a step. The step is run again from a checkpoint, under a profiler."""

import sys
from contextlib import suppress
from pathlib import PurePath
from types import FrameType
from typing import Any, NamedTuple

from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.spec.plugins.siblings import MODULE_PREFIX
from fencepost.histories.event import Event

_MODEL, _KERNEL = "fencepost.model.", "fencepost.model.kernel."


class Handler(NamedTuple):
    """A function of the model, and the line that it was at."""

    function: str
    file: str
    line: int


def handlers_of(run: StoredRun, at: Event | Message, is_sent: bool = False) -> list[Handler]:
    """Return the model's functions that dealt with an event or a message, the outermost first.

    For an event, this is the call stack that recorded it. For a message, it is the functions that got the message as an
    argument or, with `is_sent`, the call stack that sent it.
    """
    step = run.trace.step_of(at.index) if isinstance(at, Event) else at.sent_step if is_sent else at.read_step
    time_us = run.trace.time_us(step)
    execution = run.checkpoints.run_before(time_us - 1, list(run.events))
    scheduler, handlers = execution.cluster.simulation.scheduler, list[Handler]()

    def on_event(event: Event) -> None:
        if isinstance(at, Event) and event.index == at.index:
            handlers.extend(_stack(sys._getframe()))

    def on_call(frame: FrameType, what: str, _: Any) -> None:
        if what != "call" or scheduler.events != step + 1 or isinstance(at, Event):
            return
        if any(type(argument) is type(at.content) for argument in frame.f_locals.values()):
            if not is_sent and _is_handler(frame):
                handlers.append(_handler(frame))
            elif is_sent and not handlers and frame.f_globals["__name__"].startswith(_KERNEL):
                handlers.extend(_stack(frame))

    execution.recorder.subscribe(on_event)
    execution.run_until(time_us - 1)
    profiler = sys.getprofile()
    sys.setprofile(on_call)
    try:
        with suppress(Exception):  # the model may crash in this step, as it did in the run
            execution.run_until(time_us)
    finally:
        sys.setprofile(profiler)
    return list(dict.fromkeys(handlers))


def _stack(frame: FrameType | None) -> list[Handler]:
    """Return the model's calls within the current step."""
    stack = []
    while frame is not None and frame.f_globals["__name__"] != _KERNEL + "scheduler":
        if _is_handler(frame):
            stack.append(_handler(frame))
        frame = frame.f_back
    return stack[::-1]


def _is_handler(frame: FrameType) -> bool:
    module = frame.f_globals.get("__name__", "")
    is_helper = frame.f_code.co_name.startswith(("<", "__", "_observe")) or module.endswith("_witness")
    return module.startswith((_MODEL, MODULE_PREFIX)) and not module.startswith(_KERNEL) and not is_helper


def _handler(frame: FrameType) -> Handler:
    if frame.f_globals["__name__"].startswith(MODULE_PREFIX):
        return Handler(frame.f_code.co_qualname, PurePath(frame.f_code.co_filename).name, frame.f_lineno)
    file = PurePath(*frame.f_globals["__name__"].split(".")[1:]).with_suffix(".py")
    return Handler(frame.f_code.co_qualname, file.as_posix(), frame.f_lineno)
