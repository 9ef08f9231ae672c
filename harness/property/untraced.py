"""Turns off Hypothesis' line tracing during a simulation.

After a test has failed, Hypothesis traces every line to report those that only failing examples run. That makes a
simulation ten times slower, and the reported lines would be Fencepost's, not the test's.

Hypothesis has no switch for part of a test, so its tracer is recognised by name. If that name changes, tracing
continues, which costs time but changes no result.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

#: The names that Hypothesis has used in `sys.monitoring`, which has six tool slots.
_NAMES, _PLACES = ("hypothesis", "scrutineer"), range(6)


@contextmanager
def untraced() -> Iterator[None]:
    """Suspend Hypothesis' tracer inside the block. Debuggers and coverage tools are unaffected."""
    monitoring = sys.monitoring
    followed = {tool: monitoring.get_events(tool) for tool in _PLACES if monitoring.get_tool(tool) in _NAMES}
    for tool in followed:
        monitoring.set_events(tool, monitoring.events.NO_EVENTS)
    try:
        yield
    finally:
        for tool, events in followed.items():
            monitoring.set_events(tool, events)
