"""A kind of operation that gets no answer even from a healthy cluster was not tested, so the verdict is UNKNOWN.

Rules accept a timeout as an outcome under faults, and the rules of recovery try only some kinds of operation. Example:
each describe-acls of a run times out, also the one before the first fault. No rule then sees an ACL that is read.

Only operations that never wait for another client are counted. A poll, for example, may time out in a rebalance.
"""

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.deadlines import has_known_timing
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header

#: The errors that say nothing about a server or a connection.
_SILENT = (None, "TIMED_OUT", "NEVER_SENT")
_Counted = (
    ev.MetadataRead
    | ev.DeleteOffsets
    | ev.DeleteGroup
    | ev.AlterClient
    | ev.CreatePartitions
    | ev.DeleteAcl
    | ev.ElectLeader
    | ev.Reassign
)


class UnansweredOperations(BaseChecker):
    """The cluster counts as healthy before the first fault, and once it has recovered without a permanent one."""

    name = "unanswered-operations"
    views = (View.WHOLE,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return has_known_timing(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._is_healthy = True
        self._has_lost_nodes = False
        #: process -> its open invocation, if the cluster has been healthy ever since
        self._open: dict[int | None, Event] = {}
        #: kind of operation -> its first invocation that a healthy cluster left without an answer
        self._unanswered: dict[str, Event] = {}
        self._answered: set[str] = set()

    @handles()
    def _on_operation(self, event: _Counted) -> None:
        if event.type == INVOKE:
            if self._is_healthy:
                self._open[event.process] = event
            return
        invocation = self._open.pop(event.process, None)
        if event.type == OK or event.error not in (*_SILENT, "DISCONNECTED"):
            self._answered.add(event.f)
        elif invocation is not None and event.error in _SILENT:
            self._unanswered.setdefault(event.f, invocation)

    @handles()
    def _on_fault(self, event: ev.Injected | ev.Heal | ev.Recovered) -> None:
        if isinstance(event, ev.Heal):
            self._has_lost_nodes = bool(event.outside)
        elif isinstance(event, ev.Recovered):
            self._is_healthy = not self._has_lost_nodes
        elif event.error is None:
            self._is_healthy = False
            self._open.clear()

    def finish(self) -> Result:
        for f, invocation in self._unanswered.items():
            if f not in self._answered:
                self.gap(
                    f"{f} never got an answer, not even without faults at {seconds(invocation.time_us)}, so it "
                    "was not tested"
                )
        return super().finish()
