"""The deletions and unclean elections that administrators have asked for, attempt by attempt.

A response ends only its own attempt. Example: a client sends a deletion to broker 1, gets no response, and succeeds
through broker 3. Broker 1 still has the first attempt, and can delete the next topic of that name with it.

Each attempt deletes at most one topic, or causes one election. A broker that forwards a request again makes one more
attempt. So does a mark in ZooKeeper's /admin/delete_topics that may have outlasted its topic.

Checkers ask here whether a removed topic or an unclean election was requested, because the loss of records is then
expected. A request's outcome is OK, FAIL (no effect) or INFO (indeterminate: it may take effect at any later time).
Moments such as `created`, `removal.event` and `election.event` are indexes of events. The `view` is the committed
metadata, with the creation and the removal of each topic id.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.core.rule import ZK
from fencepost.checkers.state.late_effects import Unanswered
from fencepost.checkers.state.metadata_view import Election, MetadataView, Removal
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import DeleteTopic, ElectLeader, ForwardUnanswered, MetadataApplied


@dataclass(slots=True)
class AdminRequest:
    """An administrator's request, or the attempts that are left of one.

    invoked: the index of its invocation.
    invoked_us: the time of its invocation.
    completed: the index of its completion; None while it is open.
    outcome: OK, FAIL or INFO; None while it is open.
    topic_id: the topic that its response names.
    is_leftover: a retry of the request has succeeded, and this object stands for its earlier, unanswered attempts.
    attempts: how many of the client's attempts had no definite answer.
    resends: how often a broker may have forwarded one of them again.
    removed: the ids of the topics whose removal it explains.
    """

    invoked: int
    invoked_us: int
    completed: int | None = None
    outcome: str | None = None
    topic_id: str | None = None
    is_leftover: bool = False
    attempts: int = 0
    resends: int = 0
    removed: list[str] = field(default_factory=list)


class AdminRequests(EventRouter):
    """The administrators' requests: unclean elections by partition, and deletions by topic.

    may_keep_mark: whether the deletion of the topic with this id can still act on its name.
    """

    def __init__(
        self, header: Header, view: MetadataView, may_keep_mark: Callable[[str], bool] = lambda _: False
    ) -> None:
        #: Earlier releases do not record resends.
        self._has_all_attempts = ForwardUnanswered.F in (header.observations or ()) or header.mode == ZK
        self._may_keep_mark = may_keep_mark
        self._view = view
        self._open: dict[int, AdminRequest] = {}
        self._elections: dict[str, list[AdminRequest]] = {}
        self._deletions: dict[str, list[AdminRequest]] = {}
        self._resends: list[ForwardUnanswered] = []

    @handles()
    def take(self, event: ElectLeader | DeleteTopic) -> None:
        """Record an invocation or a completion."""
        requests = self._deletions if isinstance(event, DeleteTopic) else self._elections
        if event.type != INVOKE:
            if (request := self._open.pop(event.process, None)) is not None:
                request.completed, request.outcome, request.topic_id = event.index, event.type, event.topic_id
                request.attempts = event.open_attempts
                if event.type == OK and request.attempts:
                    leftover = replace(request, outcome=INFO, topic_id=None, is_leftover=True, removed=[])
                    requests[event.key].append(leftover)
                if isinstance(event, DeleteTopic):
                    self._use_attempts(event.key)
        elif isinstance(event, DeleteTopic) or event.election_type.lower() == "unclean":
            request = self._open[event.process] = AdminRequest(event.index, event.time_us)
            requests.setdefault(event.key, []).append(request)

    @handles()
    def _on_resend(self, event: ForwardUnanswered) -> None:
        self._resends.append(event)
        if event.operation == DeleteTopic.F:
            for request in self._deletions.get(event.key or "", ()):
                request.resends += 1

    @handles()
    def _on_applied(self, event: MetadataApplied) -> None:
        for _, kind, fields in self._view.new_records:
            if kind == "RemoveTopicRecord" and fields["topic_id"] in self._view.created:
                self._use_attempts(self._view.name_of(fields["topic_id"]))

    def _use_attempts(self, topic: str) -> None:
        """Assign each removal of a topic of this name to one attempt, which then explains no other.

        No assignment is final, because a response can show that another request has made a removal.
        """
        view = self._view
        for deletion in self._deletions.get(topic, ()):
            deletion.removed.clear()
        for topic_id in filter(view.removed.__contains__, view.ids_of(topic)):
            if request := self.deletion(topic, topic_id, view.created[topic_id], view.removed[topic_id]):
                request.removed.append(topic_id)

    def _is_used_up(self, request: AdminRequest, topic_id: str) -> bool:
        """Whether each attempt of an indeterminate request has deleted another topic than this one."""
        is_counted = request.is_leftover or (request.outcome == INFO and self._has_all_attempts)
        attempts = request.attempts + request.resends
        if not is_counted or topic_id in request.removed or len(request.removed) < attempts:
            return False
        return len(request.removed) >= attempts + sum(map(self._may_keep_mark, request.removed))

    def forwarded(self, operation: str, invoked: int, attempts: int) -> Unanswered:
        """Return how often a request that brokers forward to the controller can still take effect.

        That is the client's unanswered `attempts`, plus each time that a broker may have sent it again. Except for
        deletions, the history does not say which request a broker resent. So all resends of this kind of operation
        after the event `invoked` count.
        """
        resends = sum(resend.operation == operation and resend.index > invoked for resend in self._resends)
        return Unanswered(invoked, attempts + resends if self._has_all_attempts else None)

    def unclean_election(self, key: str, election: Election) -> tuple[AdminRequest | None, list[AdminRequest]]:
        """Return the request that has certainly caused an unclean election, or else the indeterminate ones that can."""
        indeterminate = []
        for request in self._elections.get(key, ()):
            if request.invoked > election.event or request.outcome == FAIL:
                continue
            if request.outcome == OK and request.completed is not None and request.completed < election.event:
                continue
            if request.outcome != INFO:
                return request, []
            indeterminate.append(request)
        return None, indeterminate

    def deletion(self, topic: str, topic_id: str, created: int, removal: Removal) -> AdminRequest | None:
        """Return a deletion request that did not fail and named the topic while it had this id, or None.

        The response may have the id of a later topic with the same name: the client retried after a lost response, and
        so deleted both topics.
        """
        # Try the definite requests first, so that the limited attempts of the others are left for later removals.
        for request in sorted(
            self._deletions.get(topic, ()), key=lambda deletion: (deletion.is_leftover, deletion.outcome == INFO)
        ):
            if request.outcome == FAIL or request.invoked > removal.event or self._is_used_up(request, topic_id):
                continue
            was_open = request.completed is None or removal.event < request.completed
            if request.topic_id is not None and request.topic_id != topic_id and not was_open:
                continue
            if request.outcome == OK and request.completed is not None and request.completed < created:
                continue
            return request
        return None

    def deletions_of(self, topic: str, topic_id: str, created: int) -> list[AdminRequest]:
        """Return the deletion requests that did not fail and may have named the topic while it had this id."""
        return [
            request
            for request in self.deletions(topic)
            if (not topic_id or request.topic_id in (None, topic_id))  # a real cluster's history has no metadata
            and not (topic_id and self._is_used_up(request, topic_id))
            and not (request.outcome == OK and request.completed is not None and request.completed < created)
        ]

    def is_deletion_requested(self, topic: str, topic_id: str, created: int) -> bool:
        """Whether `deletions_of` has a request."""
        return bool(self.deletions_of(topic, topic_id, created))

    def deletions(self, topic: str) -> list[AdminRequest]:
        """Return the deletion requests for that topic name that did not fail."""
        return [request for request in self._deletions.get(topic, ()) if request.outcome != FAIL]
