"""Scores the requests and responses of a replay as possible causes of a violation.

A request's score is (its weight + the strength of its remarks) * its closeness, plus bonuses.

A *control* request goes from a controller to a ZooKeeper-mode broker. After a missed deadline, requests that got
nowhere count most. The sizes of the bonuses were tuned on the known bugs.
"""

from collections.abc import Sequence

from fencepost.harness.results.analysis.causes import messages
from fencepost.harness.results.analysis.causes.candidates import (
    MIN_RETRIES,
    Candidates,
    is_repeated_until,
    retry_remark,
    strength,
)
from fencepost.harness.results.analysis.causes.exchanges import Exchanges
from fencepost.harness.results.analysis.causes.messages import (
    error_of,
    is_control,
    is_for_zookeeper,
    is_late,
    is_steady,
)
from fencepost.harness.results.analysis.causes.scope import Closeness
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.history_index import CONTRARY, UNUSUAL, Remark
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: Clients get these errors all the time, and retry.
_TRANSIENT_ERRORS = (
    "NOT_COORDINATOR",
    "COORDINATOR_NOT_AVAILABLE",
    "COORDINATOR_LOAD_IN_PROGRESS",
    "MEMBER_ID_REQUIRED",
    "CONCURRENT_TRANSACTIONS",
)
#: The factors of the closeness for such an error, and for the refusal of a state that a new controller only repeats.
_TRANSIENT, _RESENT = 0.5, 0.8
#: The weights of a request that changes a replica's role, and of any other that does not flow all the time.
_ROLE_CHANGE, _OTHER_REQUEST = 2, 0.7
#: The bonus of the last control request of its kind, if it changes a role and if not; and what its sending gets on top.
_LAST_ROLE_CHANGE, _LAST_METADATA, _SENDING = 2.5, 1, 1.5
#: The bonus of an error that the violation is about, if it came at once and if the request had waited.
_NAMED_ERROR, _DELAYED_NAMED_ERROR = 5, 7
#: Further bonuses.
_LATE_RESPONSE = 4
_FAILURE_BEFORE_RETRIES = 6
_ABANDONED = 3
#: Retries for this long are not normal, whatever ends them.
_LONG_RETRIES_US = 3_000_000
#: A sender that has not retried for this long has given up.
_GIVEN_UP_US = 1_000_000


class RequestScores:
    """Scores the requests of a replayed run as possible causes of one violation."""

    def __init__(self, candidates: Candidates, exchanges: Exchanges) -> None:
        self._candidates = candidates
        self._exchanges = exchanges
        self._scope = candidates.scope
        self._all_topics = {topic_of(event.key) for event in candidates.history_index.all(ev.LogOpened)}

    def add_all(self) -> None:
        """Score each request before the violation that is rare, late, or differs from the one before it."""
        scope = self._scope
        last_control: dict[tuple[int, type], Message] = {}
        for request, series in self._exchanges.notable():
            if (request.read_us or 0) > scope.last_us:
                continue
            error, closeness = self._error_and_closeness(request)
            self._add_request(request, error, closeness)
            if closeness >= Closeness.RELATED:
                self._add_response(request, closeness)
                if error in scope.errors and request in (series[0], series[-1]):
                    self._prefer_named_error(request)
            if not scope.is_overdue:
                continue
            if request is series[0]:
                self._prefer_repeated(series, error, closeness)
            if error and len(series) < MIN_RETRIES:
                self._prefer_abandoned(request, error, closeness)
            if is_control(request) and request.destination in scope.nodes and closeness >= Closeness.NODE:
                last_control[request.destination, type(request.content)] = request
        for request in last_control.values():
            bonus = _LAST_ROLE_CHANGE if _changes_role(request) else _LAST_METADATA
            self._candidates.of_message(request).score += bonus
            self._candidates.of_message(request, is_sent=True).score += bonus + _SENDING

    def _error_and_closeness(self, request: Message) -> tuple[str | None, float]:
        """Return a request's error, and how much it concerns the violation. Everyday errors count less."""
        error = error_of(self._exchanges.response(request))
        closeness = self._closeness(request)
        if error == "STALE_CONTROLLER_EPOCH" and self._exchanges.is_resent_state(request):
            return None, closeness * _RESENT
        if error in _TRANSIENT_ERRORS:
            return error, closeness * _TRANSIENT
        if error == "NODEEXISTS" and closeness < Closeness.IN_SCOPE:
            return None, Closeness.OTHER_KEY
        return error, closeness

    def _closeness(self, request: Message) -> float:
        scope = self._scope
        is_of_other_group = getattr(request.content, "group", None) not in (None, *scope.keys)
        if is_of_other_group and not hasattr(request.content, "transactional_id"):
            return Closeness.OTHER_KEY
        if messages.creates_topic(request) and messages.mentions(request, (OFFSETS_TOPIC, TRANSACTIONS_TOPIC)):
            return Closeness.OTHER_KEY  # every broker asks for these when it first needs them
        if messages.mentions(request, scope.topics) or scope.producers & messages.producers_of(request):
            return Closeness.IN_SCOPE
        if request.source in self._candidates.history_index.header.clients or messages.mentions(
            request, self._all_topics
        ):
            return Closeness.OTHER_KEY
        if is_for_zookeeper(request):
            return Closeness.NODE if not scope.keys and request.source in scope.nodes else Closeness.REMOTE
        if request.source in scope.nodes or request.destination in scope.nodes:
            return Closeness.NODE
        if scope.has_broker(request.source) or scope.has_broker(request.destination):
            return Closeness.REPLICA_TRAFFIC
        return Closeness.REMOTE

    def _add_request(self, request: Message, error: str | None, closeness: float) -> None:
        weight = 0.0
        if not is_steady(request):
            weight = _ROLE_CHANGE if _changes_role(request) else _OTHER_REQUEST
        if error:
            weight = 2 * weight + 1  # so that even a refused heartbeat counts
        candidate = self._candidates.of_message(request, is_sent=is_for_zookeeper(request))
        candidate.closeness = closeness
        candidate.score += (weight + strength(candidate.remarks)) * closeness
        if messages.claims_partitions(request):
            self._candidates.of_message(request, is_sent=True).score += CONTRARY * closeness + 1

    def _response_before_violation(self, request: Message) -> Message | None:
        response = self._exchanges.response(request)
        return response if response is not None and response.sent_us <= self._scope.last_us else None

    def _add_response(self, request: Message, closeness: float) -> None:
        """Add a response that was read late, or that a deposed coordinator sent."""
        scope = self._scope
        response = self._response_before_violation(request)
        if response is None:
            return
        if is_late(response) and not is_steady(request) and (response.read_us or 0) <= scope.last_us:
            self._candidates.of_message(response).score += _LATE_RESPONSE * closeness
        if closeness == Closeness.IN_SCOPE and any(self._exchanges.coordinator_remarks(response, scope.partitions)):
            self._candidates.of_answer(response)

    def _prefer_named_error(self, request: Message) -> None:
        response = self._response_before_violation(request)
        if response is None:
            return
        if response.sent_step == request.read_step:
            self._candidates.of_message(request).score += _NAMED_ERROR
        else:
            self._candidates.of_answer(response).score += _DELAYED_NAMED_ERROR

    def _prefer_repeated(self, series: Sequence[Message], error: str | None, closeness: float) -> None:
        """Raise the score of a request that keeps failing, or of a heartbeat that keeps getting one answer."""
        scope, first = self._scope, series[0]
        is_related = closeness >= Closeness.RELATED
        times_us = [request.sent_us for request in series]
        until_us = min(scope.time_us, self._exchanges.trace.end_us)
        if is_related and scope.has_coordinator and times_us[-1] - times_us[0] > _LONG_RETRIES_US:
            until_us = min(until_us, times_us[-1])  # the client may go on with another request that fails alike
        remark = retry_remark(times_us, error, until_us)
        if remark is not None:
            previous = self._exchanges.previous_failure(first)
            if previous is not None and is_related:
                self._candidates.of_answer(previous).score += _FAILURE_BEFORE_RETRIES
            retried = self._candidates.of_message(first, is_sent=True)
            retried.remarks.append(remark)
            retried.score += remark.weight * max(closeness, Closeness.REPLICA_TRAFFIC) + 1
        is_own_heartbeat = first.source in scope.nodes and "Heartbeat" in type(first.content).__name__
        if is_own_heartbeat and not scope.keys and not error and is_repeated_until(times_us, until_us):
            waiting = self._candidates.of_message(next(filter(_has_caught_up, series), first))
            words = f"it gave that answer {count(len(times_us), 'time')}, until {seconds(times_us[-1])}"
            waiting.remarks.append(Remark(UNUSUAL, words))
            waiting.score += CONTRARY

    def _prefer_abandoned(self, request: Message, error: str, closeness: float) -> None:
        """Raise the score of a request that failed, and that its sender never tried again."""
        scope = self._scope
        if is_control(request) or messages.is_forwarded(request):
            return
        is_replay_complete = self._exchanges.trace.event_count >= scope.end
        is_old = scope.time_us - request.sent_us > _GIVEN_UP_US
        is_about_scope = closeness >= (_TRANSIENT if error in _TRANSIENT_ERRORS else Closeness.IN_SCOPE)
        if is_replay_complete and is_old and is_about_scope and self._exchanges.is_last(request):
            abandoned = self._candidates.of_message(request, is_sent=True)
            abandoned.remarks.append(Remark(UNUSUAL, "it never sent that request again"))
            abandoned.score += _ABANDONED + strength(abandoned.remarks)


def _changes_role(request: Message) -> bool:
    """Whether a request is LeaderAndIsr or StopReplica."""
    return is_control(request) and type(request.content).__name__ != "UpdateMetadataRequest"


def _has_caught_up(heartbeat: Message) -> bool:
    """Return whether a heartbeat's broker has applied its own registration, whose offset is its epoch."""
    return getattr(heartbeat.content, "current_metadata_offset", -1) >= getattr(heartbeat.content, "broker_epoch", 0)
