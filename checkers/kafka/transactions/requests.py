"""Compares a transaction coordinator with the requests that it got, and with its own log.

*TxnStateFollowsRequests.* Example: a coordinator writes PrepareCommit without one of the partitions that the producer
has added. Or it gives a fenced producer its successor's epoch. An id whose first append has failed is only in
memory, without an epoch, and may expire from there.

*TxnResponseIsTrue.* Example: the append of PrepareCommit fails, and the commit is acknowledged all the same. Or the
retry of a commit gets PRODUCER_FENCED. Or a fenced producer keeps getting the retriable CONCURRENT_TRANSACTIONS,
although no change is in progress. Or a producer gets the highest epoch, so that none is left for the marker that
fences it. After the recovery of whole Kafka, each id that a coordinator lists must also have its log's state.

*TxnStateFollowsRequests*, *TxnResponseIsTrue.* This holds after a loss too, because only the records that the
coordinator's log still has count. A failed append stays in the log but not in memory, so a coordinator may be in any
state since its last certain one.

*WrittenOnlyIfAdded.* Example: a leader appends a batch although its verification has failed, so no marker will end it.
This is not checked with `transaction.partition.verification.enable=false`.
"""

from collections.abc import Sequence
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.transactions.base import is_in_memory
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import (
    ABORT,
    COMMIT,
    COMPLETED,
    DEAD,
    EMPTY,
    ONGOING,
    PREPARED,
    LoggedState,
    is_transactional_append,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

FOLLOWS = Rule(
    "TxnStateFollowsRequests",
    "Each state that a transaction coordinator writes follows from its last state and from a request or a timeout.",
    "KIP-98, KIP-360, KIP-890",
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)
TRUE_RESPONSE = Rule(
    "TxnResponseIsTrue",
    "A transaction coordinator confirms only what its log has replicated, and does not refuse the current producer.",
    "KIP-98, KIP-890",
    layer=Layer.COORDINATORS,
)
ADDED = Rule(
    "WrittenOnlyIfAdded",
    "A leader appends a transaction's records only after the coordinator has added the partition in that epoch.",
    "KIP-890",
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)

_VERDICTS = {"commit": COMMIT, "abort": ABORT}
#: The reason for a state -> the requests that can be that reason.
_CAUSED_BY = {"init": ("init",), "bump": ("init",), "fence": ("init",), "add": ("add",), "end": ("commit", "abort")}
_FINAL_ERRORS = ("PRODUCER_FENCED", "INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE", "TRANSACTION_ABORTABLE")
#: A timer's refused change is pending for one instant without a trace in the log, so only repeated responses count.
_BUSY_INSTANTS = 3
_HIGHEST_EPOCH = 32_767


class _Producer(NamedTuple):
    """A producer id with its epoch. The id is negative if the producer has none yet."""

    id: int
    epoch: int


def _sender(request: ev.TxnRequest) -> _Producer:
    return _Producer(*request.producer)


class TransactionRequests(ExchangeChecker):
    """Checks a transaction coordinator's state changes and responses against the requests that it got.

    Each request costs a look at the last states of its id.
    A `LoggedState` is one record of the transaction log: its `name`, such as Ongoing, and `why` it was written. A
    request's `api` is "init", "add", "verify", "commit" or "abort", and its `version` that of the transaction protocol.
    """

    name = "transaction-requests"
    claim = ClaimKind.TRANSACTIONS
    rules = (FOLLOWS, TRUE_RESPONSE, ADDED)
    tapped_rules = rules
    due = MappingProxyType({FOLLOWS: ev.TxnStateWritten, TRUE_RESPONSE: ev.TxnResponse})
    needs = frozenset({ev.TxnRequest.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return super().is_wanted(header) and header.has_transactions

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._verifies = header.properties.get("transaction.partition.verification.enable") != "false"
        self._offsets_partitions = int(header.properties["offsets.topic.num.partitions"])
        self._highest_epoch = int(header.properties.get("fencepost.producer.epoch.max", _HIGHEST_EPOCH))
        self._raises_before_append = "4.0.0" in (header.release, header.upgrade_to)
        #: index of an open request -> the states that its coordinator can have had since it arrived; None for no state
        self._seen_by: dict[int, list[LoggedState | None]] = {}
        #: The states by which a response of whole Kafka has succeeded. Nothing else shows that one is in memory.
        self._confirmed: set[LoggedState] = set()
        #: (producer id, epoch, partition)
        self._added: set[tuple[int, int, str]] = set()
        #: (broker, id, its settled state) -> the times at which it sent CONCURRENT_TRANSACTIONS all the same
        self._busy_us: dict[tuple[int, str, LoggedState | None], set[int]] = {}

    def _possible(self, key: str, node: int, before: int = NOW, may_lag: bool = False) -> list[LoggedState | None]:
        """Return the states that the node can have in memory, the latest first.

        may_lag: the append of the latest state may still be in progress, so the state before it is possible too.
        """
        found: list[LoggedState | None] = []
        for state in reversed(self.state.transaction_logs.states.get(key, ())):
            log = state.partition.replicas.get(node)
            if log is None or state.event.index >= before:
                continue
            if not log.has_copy(state.entry) and not self._outlasts_log(state, node):
                continue
            found.append(None if state.name == DEAD else state)
            load = self.state.timeline.last(NOW, ev.TxnCoordinatorLoaded, node=node, key=state.partition.key)
            is_loaded = load is not None and state.event.index < load.index
            may_be_pending = may_lag and len(found) == 1
            is_certain = is_loaded or (not may_be_pending and self._is_in_memory(state))
            # Older states cannot be in memory, unless compaction has removed this one from the node's log.
            if is_certain and state.entry.offset not in log.absent:
                return found
        return [*found, None]

    def _outlasts_log(self, state: LoggedState, node: int) -> bool:
        """A broker deletes a replica first, and only then does its coordinator resign."""
        timeline, key = self.state.timeline, state.partition.key
        stop = timeline.last(NOW, ev.ReplicaStopped, node=node, key=key)
        if stop is None or not stop.deleted or stop.index < state.event.index or state.replicated is None:
            return False
        role = timeline.last(NOW, ev.TxnCoordinatorLoaded, ev.TxnCoordinatorUnloaded, node=node, key=key)
        if not isinstance(role, ev.TxnCoordinatorLoaded) or role.index > stop.index:
            return False
        return state.event.node == node or state.event.index < role.index  # it never had a successor's state

    def _is_in_memory(self, state: LoggedState) -> bool:
        return state in self._confirmed if self.header.is_tapped else is_in_memory(self.header, self.state, state)

    def _may_be_raised(self, state: LoggedState) -> bool:
        """Whether the coordinator may have a higher producer epoch in memory than this state has.

        In protocol version 1, a coordinator keeps the epoch that it raised for an abort whose append has failed.
        Kafka 4.0.0 does that in version 2 too (KAFKA-19367).
        """
        return state.name == ONGOING and (state.event.transaction_version < 2 or self._raises_before_append)

    def _has_producer(self, state: LoggedState, producer_id: int, epoch: int) -> bool:
        """Whether this producer has the id in this state."""
        if producer_id != state.producer_id:
            return False
        return epoch == state.producer_epoch or (epoch == state.producer_epoch + 1 and self._may_be_raised(state))

    @handles()
    def _on_request(self, request: ev.TxnRequest) -> None:
        self._seen_by[request.index] = self._possible(request.key, request.node, may_lag=request.api == "verify")

    def _partitions_of(self, request: ev.TxnRequest) -> set[str]:
        """Return the partitions that a request names, or its group's partition of __consumer_offsets."""
        if request.group is None:
            return {*request.partitions}
        return {self.state.metadata.home(OFFSETS_TOPIC, request.group, self._offsets_partitions)}

    # --- states ---------------------------------------------------------------------------------------------------

    @handles()
    def _check_state(self, event: ev.TxnStateWritten) -> None:
        new = self.state.transaction_logs.states[event.key][-1]
        for waiting in self.state.exchanges.waiting(ev.TxnRequest, event.node, event.key):
            self._seen_by[waiting.index].append(None if new.name == DEAD else new)
        if new.name == ONGOING:
            self._added.update((new.producer_id, new.producer_epoch, partition) for partition in new.partitions)
        causes = self.state.exchanges.possible_causes(ev.TxnRequest, event)
        requests: list[ev.TxnRequest | None] = [cause for cause in causes if cause.api in _CAUSED_BY.get(new.why, ())]
        request = requests[-1] if requests else None
        self.compared(FOLLOWS)
        possible = self._possible(event.key, event.node, event.index)
        if new.why in _CAUSED_BY and request is None:
            why = "No request had asked for that"
        elif any(self._follows(new, old, asked) for old in possible for asked in requests or [request]):
            return
        else:
            cause = f"its reason ({new.why})" if request is None else _request(request)
            why = f"That does not follow from {_state(possible[0])} and {cause}"
        shown = [shown.index for shown in (request, possible[0] and possible[0].event) if shown]
        message = f"At {seconds(event.time_us)} broker {event.node} wrote {_state(new)} for {event.key}. {why}"
        self.report(FOLLOWS, message, event, shown)

    def _follows(self, new: LoggedState, old: LoggedState | None, request: ev.TxnRequest | None) -> bool:
        """Whether a coordinator may go from the old state to the new one, because of this request or by itself."""
        if request is not None and new.why in ("init", "bump"):
            return _is_initialised(new, old, request)
        if old is None:
            # Only an id whose first append has failed can expire without an earlier state.
            return new.why == "expired" and new.name == DEAD and new.producer_epoch < 0
        if new.event.timeout_us != old.event.timeout_us:
            return False
        if new.why == "expired":
            return new.name == DEAD and old.name in (EMPTY, *COMPLETED)
        if new.why == "markers":
            is_completed = old.name in PREPARED and COMPLETED.get(new.name) == PREPARED[old.name]
            return is_completed and not new.partitions and _succeeds(new.producer, old.producer)
        added = self._partitions_of(request) if request is not None and new.why == "add" else ()
        if new.producer_id != old.producer_id or {*new.partitions} != {*old.partitions, *added}:
            return False
        if request is None or new.why == "fence":
            # The coordinator aborts by itself: after a timeout, or for an InitProducerId (id -1 is a new producer).
            may_fence = request is None or _sender(request).id in (-1, old.producer_id)
            is_aborted = old.name == ONGOING and PREPARED.get(new.name) == ABORT
            return may_fence and is_aborted and new.producer_epoch > old.producer_epoch
        if not self._has_producer(old, *request.producer) or old.name in PREPARED:
            return False
        if new.why == "add":
            return new.name == ONGOING and new.producer_epoch == _sender(request).epoch
        return _decides(new, request) and (old.name == ONGOING or _needs_no_transaction(request))

    # --- responses ------------------------------------------------------------------------------------------------

    @handles()
    def _check_response(self, response: ev.TxnResponse) -> None:
        request: ev.TxnRequest = self.state.exchanges.answered
        seen = self._seen_by.pop(request.index)
        if self.header.is_tapped:  # The request may have waited for a load.
            seen = list(dict.fromkeys((*seen, *self._possible(request.key, request.node))))
        self.compared(TRUE_RESPONSE)
        if response.error is None:
            did, is_last_epoch = "accepted", False
            if request.api not in ("add", "verify") and (given := _Producer(*response.producer)).id >= 0:
                did = f"gave producer id {given.id} and epoch {given.epoch} in response to"
                is_last_epoch = given.epoch >= self._highest_epoch
            replicated = (candidate for candidate in seen if candidate and self.state.may_be_replicated(candidate))
            confirming = [candidate for candidate in replicated if self._confirms(candidate, request, response)]
            if confirming and request.api != "verify":  # That one may be answered from a pending state.
                self._confirmed.add(min(confirming, key=lambda candidate: candidate.event.index))
            if not confirming:
                why = "no replicated state in its log says so. It had"
            elif is_last_epoch:
                why = "no higher epoch is left to fence that producer. It had"
            else:
                return
        elif response.error in _FINAL_ERRORS and all(self._entitles(candidate, request) for candidate in seen):
            did, why = f"sent {response.error} in response to", "it had"
        elif response.error == "CONCURRENT_TRANSACTIONS" and self._is_busy_without_work(seen, response):
            did, why = f"kept sending {response.error} in response to", "no change was in progress. It had"
        else:
            return
        last = max(filter(None, seen), key=lambda candidate: candidate.event.index, default=None)
        message = (
            f"At {seconds(response.time_us)} broker {response.node} {did} {_request(request)} for {request.key}, "
            f"but {why} {_state(last)}"
        )
        self.report(TRUE_RESPONSE, message, response, (request.index, *([last.event.index] if last else ())))

    @handles()
    def _check_description(self, described: ev.TxnDescribed) -> None:
        possible = self._possible(described.key, described.node)
        self.compared(TRUE_RESPONSE)
        if not any(self._is_described(candidate, described) for candidate in possible):
            partitions = f" with {', '.join(described.partitions)}" if described.partitions else ""
            message = (
                f"At {seconds(described.time_us)} broker {described.node} described {described.key} as "
                f"{described.state}{partitions} (producer {described.producer_id}, epoch {described.producer_epoch}), "
                f"but its log has {_state(possible[0])}"
            )
            self.report(TRUE_RESPONSE, message, described, [possible[0].event.index] if possible[0] else [])

    def _is_described(self, state: LoggedState | None, described: ev.TxnDescribed) -> bool:
        """Whether a description shows this state. A coordinator drops each partition that has confirmed its marker."""
        if state is None:  # An id whose first append has failed is only in memory.
            return described.state == EMPTY and described.producer_epoch < 0
        if state.name != described.state:
            return False
        shown, logged = {*described.partitions}, {*state.partitions}
        has_partitions = shown <= logged if state.name in PREPARED else shown == logged
        return has_partitions and self._has_producer(state, described.producer_id, described.producer_epoch)

    def _is_busy_without_work(self, seen: list[LoggedState | None], response: ev.TxnResponse) -> bool:
        """Count a CONCURRENT_TRANSACTIONS response, and return whether the coordinator keeps sending it needlessly.

        It is needless if no change of this transactional id is in progress. The result is True only once for each
        state, so that the violation is reported once.
        """
        state, *others = seen
        if others or (state is not None and state.name in PREPARED):
            return False
        if self.state.exchanges.waiting(ev.TxnRequest, response.node, response.key):
            return False  # The change of that request may be pending, although the log has refused it.
        settled = response.node, response.key, state
        times_us = self._busy_us.setdefault(settled, set())
        times_us.add(response.time_us)
        return len(times_us) >= _BUSY_INSTANTS and self.is_new(*settled)

    def _confirms(self, state: LoggedState, request: ev.TxnRequest, response: ev.TxnResponse) -> bool:
        """Whether a state has what a successful response says."""
        if request.api == "init":
            return (
                state.name == EMPTY and state.event.index > request.index and state.producer == tuple(response.producer)
            )
        if request.api in _VERDICTS:
            return _decides(state, request) and (request.version < 2 or _succeeds(response.producer, state.producer))
        is_open = state.name == ONGOING and self._has_producer(state, *request.producer)
        return is_open and self._partitions_of(request) <= {*state.partitions}

    def _entitles(self, state: LoggedState | None, request: ev.TxnRequest) -> bool:
        """Whether the request is valid in this state, so that the coordinator must not give a non-retriable error."""
        if state is None or (request.api == "init" and _sender(request).id < 0):
            return request.api == "init"
        if request.api in _VERDICTS and _decides(state, request):
            return True
        if state.producer != _sender(request) or self._may_be_raised(state) or state.name in PREPARED:
            return False
        if request.api == "verify":
            return {*request.partitions} <= {*state.partitions}
        return state.name == ONGOING or request.api not in _VERDICTS or _needs_no_transaction(request)

    # --- appends --------------------------------------------------------------------------------------------------

    @handles()
    def _check_append(self, event: ev.LogAppend) -> None:
        if not (self._verifies and is_transactional_append(event)) or event.marker:
            return
        record = self.state.transaction_logs.of(event)[0]
        self.compared(ADDED)
        added = (*record.producer, event.key)
        if added not in self._added and self.is_new(*added):
            message = (
                f"At {seconds(event.time_us)} broker {event.node} appended records of producer {record.producer_id} to "
                f"{event.key}, but no coordinator had added that partition in epoch {record.producer_epoch}"
            )
            self.report(ADDED, message, event)


def _needs_no_transaction(request: ev.TxnRequest) -> bool:
    """Whether the request is valid without an open transaction.

    In protocol version 2, a producer may abort although it has no open transaction.
    """
    return request.api == "abort" and request.version >= 2


def _succeeds(new: Sequence[int], old: Sequence[int]) -> bool:
    """Whether a producer id and epoch are the old ones, or the first epoch of a new id."""
    new_id, new_epoch = new
    old_id, old_epoch = old
    return new_epoch == (old_epoch if new_id == old_id else 0)


def _decides(state: LoggedState, request: ev.TxnRequest) -> bool:
    """Whether the state has the decision that an EndTxn asks for. In protocol version 2 that raises the epoch."""
    decision = state
    while decision.name in COMPLETED and decision.previous is not None:
        decision = decision.previous
    producer = _sender(request).id, _sender(request).epoch + (1 if request.version >= 2 else 0)
    is_asked = (PREPARED | COMPLETED).get(state.name) == _VERDICTS[request.api]
    return is_asked and producer in (state.producer, decision.producer)


def _is_initialised(new: LoggedState, old: LoggedState | None, request: ev.TxnRequest) -> bool:
    """Whether the new state is a correct result of this InitProducerId.

    A producer gets a new epoch. Only the retry of a producer that had the epoch before gets the same (KIP-360).
    """
    if new.name != EMPTY or new.partitions or new.event.timeout_us != request.timeout_us:
        return False
    if old is None:
        return True
    if old.name not in (EMPTY, *COMPLETED):
        return False
    if _sender(request).id < 0 or _sender(request) == old.producer:
        return (
            new.producer_epoch > old.producer_epoch if new.producer_id == old.producer_id else new.producer_epoch == 0
        )
    is_retry = old.producer_epoch in (0, _sender(request).epoch + 1) and not _is_of_new_producer(old)
    return is_retry and new.producer == old.producer


def _is_of_new_producer(state: LoggedState) -> bool:
    """Whether the state's epoch was given to a new producer instance, which fences all earlier ones.

    That is not so if the same producer has only had its epoch bumped.
    """
    while state.previous is not None and state.previous.producer == state.producer:
        if state.why == "bump" or (state.name in PREPARED and state.event.transaction_version >= 2):
            return False
        state = state.previous
    return state.why == "init"


def _state(state: LoggedState | None) -> str:
    if state is None:
        return "no state"
    partitions = f" with {', '.join(state.partitions)}" if state.partitions else ""
    details = f"producer {state.producer_id}, epoch {state.producer_epoch}, timeout {seconds(state.event.timeout_us)}"
    return f"the state {state.name}{partitions} ({details})"


def _request(request: ev.TxnRequest) -> str:
    sender = "a new producer" if _sender(request).id < 0 else "producer {} in epoch {}".format(*request.producer)
    if request.api == "init":
        return f"the request of {sender} for an epoch, with a timeout of {seconds(request.timeout_us)}"
    what = " ".join((request.api, *request.partitions)) if request.group is None else f"add group {request.group}"
    return f"the request of {sender} to {what}"
