"""NoFalseRefusal: a valid request to healthy nodes succeeds. `allowed` lists when it need not.

*NoFalseRefusal.* Other rules accept an error as a normal response, so a server that refuses too much would pass.
Example: a leader refuses each acknowledgement of one record, which is delivered five times and archived. A timeout or
a retriable error is left to NoLastingFailure.

*NoFalseRefusal.* The rule covers every scheduled operation. The nodes are healthy if no fault affects
the client, the brokers that can have answered, the controllers or a majority, and they have had the time to recover.
That is not so in the middle of a migration. With simulated processing times, only the errors that state a fact are
checked. Each error that is excused counts as not checked.

*NoFalseRefusal.* On whole Kafka, a refusal that can follow from the release or from a setting of the run is not
checked. For example, MESSAGE_TOO_LARGE is a violation unless the run sets a limit of size, or sends 1 MB at once.
An exception without an error code is checked only if it shows a bug, as a NullPointerException does. A denial is
compared with the ACLs if its request names one resource of that type, and is not a poll.

*NoFalseRefusal.* A sequence may be out of order only if a write of that client has failed, or a leader has lacked one
of its records. It is a loss by design if a later batch overtook the refused one at a leader without state for the
producer (KAFKA-14359), or if a second such leader has just stored the overtaken batch.
"""

from collections.abc import Iterable, Iterator
from itertools import chain
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.refusals.allowed import (
    DENIALS,
    FACT_OF,
    RETRIABLE,
    is_of_java,
    is_retriable,
    refusal_for,
)
from fencepost.checkers.kafka.refusals.facts import may_be_outdated
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest, PartitionVersion
from fencepost.checkers.kafka.refusals.sequences import Sequences
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

FALSE_REFUSAL = Rule(
    "NoFalseRefusal",
    "A valid request to healthy nodes succeeds, and an error that states a fact is true even during faults.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    demands_service=True,
)


class FalseRefusals(BaseChecker):
    """Checks that a valid request to healthy nodes succeeds.

    Looks for an explanation of each operation that ends with an error.
    """

    name = "false-refusals"
    claim = ClaimKind.RECOVERY
    rules = tapped_rules = partial_rules = (FALSE_REFUSAL,)
    due = MappingProxyType({FALSE_REFUSAL: ev.KafkaOperation})
    needs = frozenset({"log-truncate"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._sequences = Sequences(state)
        #: process -> its open operation
        self._invoked: dict[int, ev.KafkaOperation] = {}
        self._versions: dict[str, list[PartitionVersion]] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the run has scheduled operations, or its header does not list its observations.

        A real client's request can be malformed in ways that the history does not show.
        """
        return bool(header.scheduled_operations) or header.is_tapped or header.observations is None

    def is_due(self, event: Event) -> bool:
        return event.type in (FAIL, INFO) and event.error not in (None, *RETRIABLE)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is not None:
            for change in changes.partitions:
                versions = self._versions.setdefault(key_of(change.partition), [])
                versions.append(PartitionVersion(event.time_us, change.after))

    @handles()
    def _on_consumer(self, event: ev.ConsumerState) -> None:
        if event.error == "INVALID_REQUEST" and event.state == "left":
            self.report(
                FALSE_REFUSAL,
                f"The leave of member {event.member} from group {event.key} was "
                "refused with INVALID_REQUEST, although its client had been able to join",
                event,
            )

    @handles(INVOKE)
    def _on_invocation(self, event: ev.KafkaOperation) -> None:
        self._invoked[event.process] = event

    @handles(FAIL, INFO)
    def _on_failure(self, event: ev.KafkaOperation) -> None:
        if event.error is not None:  # A write with acks=0 gets no response.
            self._check(event, event.error)

    @handles(OK)
    def _on_partial_success(self, event: ev.CommitOffsets | ev.ShareAcknowledge) -> None:
        for part, error in (event.refused if isinstance(event, ev.CommitOffsets) else event.errors).items():
            self._check(event, error, part)

    @handles(OK, FAIL, INFO)
    def _on_write(self, event: ev.Produce) -> None:
        self._sequences.take_completion(event)

    def _check(self, completion: ev.KafkaOperation, error: str, part: str | None = None) -> None:
        invocation = self._invoked[completion.process]
        request = FailedRequest(self.header, self.state, self._versions, invocation, completion, error, part)
        if is_retriable(request):
            return
        if is_of_java(request):
            self.skip(FALSE_REFUSAL, NOT_OBSERVED)
            return
        self.compared(FALSE_REFUSAL)
        if isinstance(completion, ev.Produce) and error == "OUT_OF_ORDER_SEQUENCE_NUMBER":
            self._check_sequence(request, completion)
        elif error in FACT_OF:
            self._check_fact(request)
        elif (row := refusal_for(request)) is None or row.applies is None:
            other = exemptions.left_to_other_rule(request.subject, invocation) if row else ()
            slow = () if request.is_on_time else exemptions.tight_timing(self.state)
            if not self._is_exempt(FALSE_REFUSAL, request, _faults(request), other, slow):
                self._report(request, "it was valid, and the nodes that it needs were healthy")

    def _is_exempt(self, rule: Rule, request: FailedRequest, *found: Iterable[Exemption]) -> bool:
        return self.is_exempt(rule, chain(*found), request.completion, request.subject, began=request.invocation)

    def _check_fact(self, request: FailedRequest) -> None:
        is_true = FACT_OF[request.error].applies
        if (is_true and is_true(request)) or (
            may_be_outdated(request) and self._is_exempt(FALSE_REFUSAL, request, _faults(request))
        ):
            return
        # A broker records no decision about a resource without ACLs.
        is_recorded = self.header.properties.get("allow.everyone.if.no.acl.found") == "true"
        if request.error in DENIALS and not (is_recorded and self.header.offers(ev.Authorised.F)):
            self.withdraw(FALSE_REFUSAL, NOT_OBSERVED)
        else:
            self._report(request, "nothing in the request, or in a state that the node can have had, makes that true")

    def _check_sequence(self, request: FailedRequest, refused: ev.Produce) -> None:
        if (overtaking := self._sequences.overtaking(refused)) is not NO_CAUSE:
            self._report(request, "the client had sent its batches in order", overtaking)
        elif self._is_exempt(FALSE_REFUSAL, request, self._sequences.exemptions_of(refused)):
            return
        elif self._sequences.is_in_doubt(refused):
            self.withdraw(FALSE_REFUSAL, NOT_OBSERVED)
        else:
            self._report(request, "none of the client's writes to that partition had failed or was lost since its last")

    def _report(self, request: FailedRequest, although: str, cause: Cause = NO_CAUSE) -> None:
        completion = request.completion
        name = f"{completion.f} {request.key}".rstrip()
        message = f"At {seconds(completion.time_us)} a client's {name} failed with {request.error}, although {although}"
        self.report(FALSE_REFUSAL, message, completion, (request.invocation.index,), cause=cause)


def _faults(request: FailedRequest) -> Iterator[Exemption]:
    yield from exemptions.recent_fault(request.subject, request.healthy_since_us - 1)
