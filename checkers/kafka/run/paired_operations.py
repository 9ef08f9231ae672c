"""Checks that the invocations and the completions of a history form pairs.

A history that lacks an invocation or a completion hides that operation from the rules, so the verdict is UNKNOWN.
Example: a simulated client records that its unsubscribe has succeeded, but not that it has begun.
"""

from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


class PairedOperations(BaseChecker):
    """Checks that each process alternates between an invocation and its completion.

    Its last operation may stay open.
    """

    name = "paired-operations"
    views = (View.WHOLE,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the run is a simulation without processing times.

        The histories of earlier releases keep their verdicts.
        """
        return has_known_timing(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._open: dict[int, Event] = {}

    @handles()
    def _on_operation(self, event: ev.KafkaOperation) -> None:
        began = self._open.pop(event.process, None)
        if event.type == INVOKE:
            self._open[event.process] = event
            if began is not None:
                self._report_unpaired(began, "completion")
        elif began is None or began.f != event.f:
            self._report_unpaired(event, "invocation")

    def _report_unpaired(self, event: Event, missing: str) -> None:
        if self.is_new(event.f, missing):
            self.gap(f"the history has no {missing} of process {event.process}'s {event.f} at {seconds(event.time_us)}")
