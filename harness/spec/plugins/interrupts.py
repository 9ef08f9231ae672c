"""Says where a plugin's code is when the user interrupts it, and keeps its breakpoints out of extra runs."""

import os
import signal
import sys
import threading
import traceback
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, redirect_stderr
from types import FrameType

from fencepost.harness.runtime.text.plain import say

#: A worker that is ended counts as hung if one call of the plugin lasts this much longer.
_PATIENCE_S = 0.3


@contextmanager
def naming_hung_line(files: Mapping[str, str]) -> Iterator[None]:
    """Print the plugin's current line if Ctrl-C interrupts it in the block. A campaign's workers get SIGTERM instead.

    files: the path of each file of the plugins -> its name for the user.
    """

    def on_termination(_number: int, frame: FrameType | None) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        calls = [call for call, _ in traceback.walk_stack(frame) if call.f_code.co_filename in files]
        threading.Timer(_PATIENCE_S if calls else 0, end_process, [calls[-1:]]).start()

    def end_process(outermost: list[FrameType]) -> None:
        stack = list(traceback.walk_stack(sys._current_frames()[threading.main_thread().ident or 0]))
        if any(call in outermost for call, _ in stack):
            _print_line(stack, files)
        os.kill(os.getpid(), signal.SIGTERM)

    is_main = threading.current_thread() is threading.main_thread()
    takes_signal = is_main and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
    if takes_signal:
        signal.signal(signal.SIGTERM, on_termination)
    try:
        yield
    except KeyboardInterrupt as interrupt:
        _print_line(reversed(list(traceback.walk_tb(interrupt.__traceback__))), files)
        raise
    finally:
        if takes_signal:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


def _print_line(innermost_first: Iterable[tuple[FrameType, int]], files: Mapping[str, str]) -> None:
    for frame, line in innermost_first:
        if file := files.get(frame.f_code.co_filename):
            with redirect_stderr(sys.__stderr__):  # an extra run discards what is printed
                say(f"fencepost: the plugin was at {file}:{line}, in {frame.f_code.co_name}", err=True)
            return


@contextmanager
def ignoring_breakpoints() -> Iterator[None]:
    """Make `breakpoint()` and `pdb.set_trace()` do nothing in the block. The first run has stopped there."""
    hooks = [(sys, "breakpointhook"), *([(sys.modules["pdb"], "set_trace")] if "pdb" in sys.modules else [])]
    before = [getattr(module, name) for module, name in hooks]
    for module, name in hooks:
        setattr(module, name, lambda *_, **__: None)
    try:
        yield
    finally:
        for (module, name), hook in zip(hooks, before, strict=True):
            setattr(module, name, hook)
