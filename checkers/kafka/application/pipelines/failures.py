"""Finds the crashes and errors that can explain a duplicate.

*NoRepeatedInput.* A failure explains a duplicate if it came between the first fetch of the input and its last output.
Failures are a write or a commit without success, an exit with an error, and each fault except a new partition and a
SIGTERM that the instance has obeyed. A fault of the cluster also counts for the recovery timeout after its end,
because clients can fail without a request. `--allow duplicates-after-failure` accepts only such duplicates.
"""

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.histories.event import Event


class Failures:
    """The times in which the application had a crash or an error."""

    def __init__(self, progress: ApplicationProgress) -> None:
        reader = progress.reader
        self._spans_us = [(error.time_us, error.time_us) for error in reader.errors]
        for window in reader.faults.values():
            fault = window.event
            hits_instance = not set(fault.nodes).isdisjoint(reader.app_header.hosts)
            is_obeyed = fault.f == "shutdown" and hits_instance and window.end_us < fault.time_us + fault.duration_us
            if not is_obeyed and fault.f != "add-partition":
                end_us = end_of(window, reader) + (0 if hits_instance else progress.limit_us)
                self._spans_us.append((fault.time_us, NEVER if fault.remains else end_us))
        self._exits = [end.event for end in reader.ends.exits]

    def came_between(self, first: Event | None, last: Event) -> bool:
        """Return whether the application had a crash or an error between two events. None is the start of the run."""
        index, time_us = (0, 0) if first is None else (first.index, first.time_us)
        return any(index <= exit_index <= last.index for exit_index in self._exits) or any(
            begin_us <= last.time_us and time_us <= end_us for begin_us, end_us in self._spans_us
        )
