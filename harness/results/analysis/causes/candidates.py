"""The events and messages that could be steps to a violation, and the score that each begins with.

An event begins with (its weight + the strength of its remarks) * its closeness. The *weight* says how much its kind
usually explains: 0 for routine, 2 for a change of state, 3 for a new leader.

`ranking` then adds to the scores. They only order the candidates, and prove nothing.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from fencepost.harness.results.analysis.causes.exchanges import Exchanges
from fencepost.harness.results.analysis.causes.messages import error_of, is_late
from fencepost.harness.results.analysis.causes.probes import is_probe, is_probing
from fencepost.harness.results.analysis.causes.scope import Closeness, Scope
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.facts.remarks import remarks_on
from fencepost.harness.results.analysis.history_index import (
    CONTRARY,
    RECORD_TRAFFIC,
    ROUTINE,
    UNUSUAL,
    HistoryIndex,
    Remark,
    RemarkKind,
    producer_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OBSERVE, Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: How much an observation says by its kind alone. Those that are not listed are state changes, and get `_CHANGE`.
_CHANGE = 2.0
_WEIGHTS = {
    **dict.fromkeys(ROUTINE | RECORD_TRAFFIC, 0.0),
    **dict.fromkeys(("node-stopped", "node-paused", "node-resumed", "broker-state", "zk-snapshot"), 0.0),
    **dict.fromkeys(("request-accepted", "stale-obeyed", "control-request", "controller-ready"), 0.0),
    **dict.fromkeys(("stable-read", "member-epoch-sent", "request-unanswered", "change-decided"), 0.0),
    **dict.fromkeys(("segment-copying", "local-segments"), 0.0),
    **dict.fromkeys(("segment-stored", "segment-deleted", "local-log-start", "remote-read"), 1.0),
    **dict.fromkeys(("node-started", "log-opened", "follower-start", "isr-changed"), 1.0),
    **dict.fromkeys(("raft-vote-granted", "raft-voters", "raft-snapshot-created", "raft-log-start"), 1.0),
    **dict.fromkeys(
        ("migration-state", "migration-written", "broker-list", "broker-changed", "broker-registered"), 1.0
    ),
    **dict.fromkeys(("coordinator-loading", "offset-commit-accepted", "group-member-expired", "consumer-state"), 1.0),
    **dict.fromkeys(("controller-claimed", "migration-claimed", "leader-start", "leader-seen"), 3.0),
    **dict.fromkeys(("disk-lost", "log-truncate"), 3.0),
}
#: The operations of administrators begin with these words.
_ADMINISTRATION = ("delete-", "alter-", "reassign", "elect-", "add-", "remove-", "unregister-", "create-acl")
#: The operations that change a group or a transaction.
_MEMBERSHIP = ("txn", "init-transactions", "subscribe", "unsubscribe")
#: A request that fails this often is being retried.
MIN_RETRIES = 4
#: The weights of clients' operations, of a transaction's writes, and of a Raft state of a node that has no vote.
_ADMINISTRATION_WEIGHT, _MEMBERSHIP_WEIGHT = 2.0, 1.0
_MARKER_WEIGHT, _TRANSACTIONAL_BATCH_WEIGHT = 2.0, 1.5
_OBSERVER_WEIGHT = 0.5
#: What an observation gains if it refuses a request, and if it deletes metadata.
_REFUSAL_BONUS, _DELETION_BONUS = 1.5, 3
#: Remarks other than the strongest count with this share.
_WEAKER_REMARKS = 0.3


@dataclass(slots=True, eq=False)
class Candidate:
    """An event or a message that may become a step in the explanation of a violation, with its score.

    position: the index of the event, or the number of events before the message.
    message: the message that the node was handling; with `is_sent`, the one that it sent.
    error: the error in the response to that message.
    is_traced: it produced the state that the checker cited, so it becomes a step whatever its score.
    """

    time_us: int
    node: int | None
    position: int
    score: float = 0
    event: Event | None = None
    message: Message | None = None
    is_sent: bool = False
    remarks: list[Remark] = field(default_factory=list)
    error: str | None = None
    closeness: float = 1
    is_traced: bool = False


def weight_of(event: Event) -> float:
    """Return how likely an event is to explain a violation, by its kind and its error; 0 for a routine event."""
    # Fencepost's own poll of a broker changes nothing, even if it fails.
    if (
        event.type == INVOKE
        or isinstance(event, ev.BrokerPolled)
        or (isinstance(event, ev.NodeStarted) and not event.time_us)
    ):
        return 0.0
    if event.type != OBSERVE:
        if event.f.startswith(_ADMINISTRATION):
            return _ADMINISTRATION_WEIGHT
        return _MEMBERSHIP_WEIGHT if event.f in _MEMBERSHIP else 0.0
    if isinstance(event, ev.LogAppend) and producer_of(event) is not None:
        return _MARKER_WEIGHT if event.marker else _TRANSACTIONAL_BATCH_WEIGHT
    if isinstance(event, ev.RaftState) and not event.voter:
        return _OBSERVER_WEIGHT
    weight = _WEIGHTS.get(event.f, _CHANGE)
    if event.error not in (None, "NONODE", "NODEEXISTS"):  # ZooKeeper's clients expect these two
        weight += _REFUSAL_BONUS
    if isinstance(event, ev.MetadataWrite) and any(kind.startswith("Remove") for kind, _ in event.records):
        weight += _DELETION_BONUS
    return weight


def notable(scope: Scope, events: Sequence[Event]) -> list[Event]:
    """Return the state changes and refusals that concern a violation's partitions, groups or nodes."""
    changes = (event for event in events if event.type == OBSERVE and weight_of(event))
    return [event for event in changes if scope.closeness(event) >= Closeness.INVOLVED]


class Candidates:
    """The events and messages that may explain one violation. Each is scored when it is first asked for.

    exchanges: the requests and responses of a replay. Without a replay, only events can be candidates.
    """

    def __init__(self, history_index: HistoryIndex, scope: Scope, exchanges: Exchanges | None) -> None:
        self.history_index = history_index
        self.scope = scope
        self.exchanges = exchanges
        #: By an event's index, or by a message and whether the candidate is its sending.
        self._found: dict[int | tuple[Message, bool], Candidate] = {}

    def __iter__(self) -> Iterator[Candidate]:
        return (candidate for candidate in self._found.values() if not self._only_looks(candidate))

    def _only_looks(self, candidate: Candidate) -> bool:
        """Whether it is one of Fencepost's probes. The probe that a server answered wrongly is still a step."""
        handles_probe = candidate.message is not None and is_probing(candidate.message)
        if candidate.event is None:
            return handles_probe
        is_at_fault = candidate.event is self.scope.harm or (candidate.is_traced and not self.scope.is_overdue)
        return not is_at_fault and (handles_probe or is_probe(self.history_index.header, candidate.event))

    def ranked(self) -> list[Candidate]:
        """Return the possible causes, the highest score first."""
        return sorted(self, key=lambda candidate: (-candidate.score, candidate.position))

    def add_fault(self, fault: Event, score: float) -> None:
        """Add an injected fault as a possible cause, with the score that the caller has computed."""
        self._found[fault.index] = Candidate(fault.time_us, fault.node, fault.index, score, fault)

    def of_event(self, event: Event) -> Candidate:
        """Return an event as a possible cause, with remarks on it and on the message that its node was handling."""
        if event.index in self._found:
            return self._found[event.index]
        candidate = Candidate(event.time_us, self.history_index.node_of(event), event.index, event=event)
        candidate.remarks = remarks_on(self.history_index, event, self.scope.partitions)
        if self.exchanges is not None and event.type == OBSERVE:
            candidate.message = self.exchanges.handled(event)
            if candidate.message is not None:
                candidate.remarks += self.exchanges.remarks(candidate.message)
        candidate.closeness = self.scope.closeness(event)
        candidate.score = (weight_of(event) + strength(candidate.remarks)) * candidate.closeness
        self._found[event.index] = candidate
        return candidate

    def of_message(self, message: Message, is_sent: bool = False) -> Candidate:
        """Return the reading of a message, or its sending, as a possible cause. Its score begins at 0."""
        if (message, is_sent) in self._found:
            return self._found[message, is_sent]
        exchanges = self.exchanges
        assert exchanges is not None
        response = exchanges.response(message)
        if not is_sent:
            candidate = Candidate(message.read_us or 0, message.destination, message.read_event)
            candidate.remarks += exchanges.remarks(message)
        elif response is not None and response.read_us is not None and error_of(response):
            # A refused request counts at the time when its sender learns of that.
            candidate = Candidate(response.read_us, message.source, response.read_event)
        else:
            candidate = Candidate(message.sent_us, message.source, exchanges.trace.events_of(message.sent_step).stop)
            candidate.remarks += exchanges.sender_remarks(message)
        if response is not None and not is_late(response):
            candidate.remarks += exchanges.remarks(response)
        candidate.message = message
        candidate.is_sent = is_sent
        candidate.error = error_of(response)
        self._found[message, is_sent] = candidate
        return candidate

    def of_answer(self, response: Message) -> Candidate:
        """Return the sending of a response as a possible cause, scored by what is unusual about the response."""
        assert self.exchanges is not None
        if (response, True) not in self._found:
            answer = self.of_message(response, is_sent=True)
            answer.remarks = list(self.exchanges.answer_remarks(response, self.scope.partitions))
            answer.score = strength(answer.remarks)
            answer.error = error_of(response)
        return self._found[response, True]


def strength(remarks: Sequence[Remark]) -> float:
    """Return the score that an event gets for its remarks: the largest weight, and a little for the others."""
    weights = sorted((remark.weight for remark in remarks), reverse=True)
    return weights[0] + min(UNUSUAL, _WEAKER_REMARKS * sum(weights[1:])) if weights else 0


def is_repeated_until(times_us: Sequence[int], until_us: int) -> bool:
    """Return whether a request was retried for more than half of the time from its first try to `until_us`."""
    return len(times_us) >= MIN_RETRIES and until_us - times_us[-1] < (until_us - times_us[0]) / 2


def retry_remark(times_us: Sequence[int], error: str | None, until_us: int) -> Remark | None:
    """Return a remark if a request, sent at these times, kept failing until shortly before `until_us`."""
    times_us = [time_us for time_us in times_us if time_us <= until_us]
    if error in (None, "NONODE") or not is_repeated_until(times_us, until_us):
        return None
    span = f"from {seconds(times_us[0])} to {seconds(times_us[-1])}"
    words = f"the request was retried, and got {error} {count(len(times_us), 'time')}, {span}"
    return Remark(CONTRARY, words, kind=RemarkKind.RETRIED)
