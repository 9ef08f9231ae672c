"""Background work and the main thread keep taking turns, wherever a signal handler raises."""

import sys
from contextlib import suppress

import pytest

from fencepost.harness.tools.applications.virtual.sleeper import Sleeper


@pytest.mark.soak
@pytest.mark.parametrize("lines", [2, 3, 4])
def test_the_cleanup_after_sigterm_can_still_run_the_work(lines):
    seen, callers = [], []

    def work():
        for _ in range(2):
            callers.append(sleeper.is_caller())
            sleeper.wait(0, bool)

    def end_at_line(frame, event, _):
        if event == "line":
            seen.append(frame.f_lineno)
        if len(seen) == lines:
            raise SystemExit
        return end_at_line

    sleeper, tracer = Sleeper(work, 0, lambda *_: None), sys.gettrace()
    with suppress(SystemExit):
        sys.settrace(end_at_line)
        sleeper.resume()
    sys.settrace(tracer)
    assert (len(seen), sleeper.is_caller()) == (lines, False)
    turns = len(callers)
    sleeper.resume()
    assert callers == [True] * (turns + 1)
    while sleeper.is_alive():
        sleeper.resume()
