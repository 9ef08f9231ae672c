"""Checks that a failure on whole Kafka has an error on which an application can act, even during faults.

*FailureNamesItsCause.* Example: a commit exceeds max.message.bytes, and its coordinator answers UNKNOWN_SERVER_ERROR
(KAFKA-21583). Or a valid call of the Admin client fails with an IllegalArgumentException (KAFKA-21807).
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.refusals.allowed import OF_BUGS
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO
from fencepost.histories.text.durations import seconds

NAMES_CAUSE = Rule(
    "FailureNamesItsCause",
    "A commit never gets UNKNOWN_SERVER_ERROR, and an Admin's call fails only with an exception of Kafka.",
    "manual",
    layer=Layer.CLIENTS,
    demands_service=False,
)
#: A consumer throws the last two on purpose, but an Admin only at a mistake of its caller.
_OF_MISTAKES = (*OF_BUGS, "IllegalArgumentException", "IllegalStateException")
#: A consumer hides the error of these requests in a plain KafkaException. NoFalseRefusal sees that of the others.
_COMMITS = ("commit", "txn-commit")

_OfGroups = ev.ListGroups | ev.DescribeGroup | ev.DeleteGroup | ev.DeleteOffsets | ev.OffsetFetch | ev.AlterShareOffsets
_OfAdmin = ev.Administration | ev.DescribeTransactions | ev.ListOffsets | ev.DeleteRecords | _OfGroups


class UnnamedCauses(BaseChecker):
    """Looks at the error of each refused commit, and of each failed call of an Admin."""

    name = "unnamed-causes"
    claim = ClaimKind.RECOVERY
    rules = tapped_rules = (NAMES_CAUSE,)
    targets = ()
    needs = frozenset({ev.GroupResponse.F})

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        if response.error is None:
            return
        requests = self.state.timeline.earlier(response.index, ev.GroupRequest, node=response.node, key=response.key)
        request = next((request for request in requests if request.request == response.request), None)
        if request is None or request.api not in _COMMITS:
            return
        self.compared(NAMES_CAUSE)
        if response.error == "UNKNOWN_SERVER_ERROR":
            message = (
                f"At {seconds(response.time_us)} broker {response.node} refused a commit of group {response.key} with "
                "UNKNOWN_SERVER_ERROR, which does not tell the application what to do"
            )
            self.report(NAMES_CAUSE, message, response, (request.index,))

    @handles(FAIL, INFO)
    def _on_failure(self, call: _OfAdmin) -> None:
        self.compared(NAMES_CAUSE)
        if call.error in _OF_MISTAKES and self.is_new(call.f, call.key, call.error):
            name = f"{call.f} {call.key or ''}".rstrip()
            message = f"At {seconds(call.time_us)} the Admin client failed a valid {name} with {call.error}"
            self.report(NAMES_CAUSE, message, call)
