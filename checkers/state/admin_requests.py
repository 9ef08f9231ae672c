"""The deletions and unclean elections that administrators have asked for, attempt by attempt.

A response ends only its own attempt. Example: a client sends a deletion to broker 1, gets no response, and succeeds
through broker 3. Broker 1 still has the first attempt, and can delete the next topic of that name with it.
"""

from dataclasses import dataclass, replace

from fencepost.checkers.core.routing import Consumer, handles
from fencepost.checkers.state.metadata_view import Election, MetadataView, Removal
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.vocabulary import DeleteTopic, ElectLeader, MetadataApplied


@dataclass(slots=True)
class AdminRequest:
    """An administrator's request, or one attempt at it.

    invoked, completed: event indexes. An open request has no `completed` or `outcome`.
    topic_id: the topic that it has acted on, if that is known.
    is_leftover: it is an unanswered attempt of a request that has succeeded otherwise. It can delete one topic.
    """

    invoked: int
    invoked_us: int
    completed: int | None = None
    outcome: str | None = None
    topic_id: str | None = None
    is_leftover: bool = False


class AdminRequests(Consumer):
    """The administrators' requests: unclean elections by partition, and deletions by topic."""

    def __init__(self, view: MetadataView) -> None:
        self._view = view
        self._open: dict[int, AdminRequest] = {}
        self._elections: dict[str, list[AdminRequest]] = {}
        self._deletions: dict[str, list[AdminRequest]] = {}

    @handles()
    def take(self, event: ElectLeader | DeleteTopic) -> None:
        """Record an invocation or a completion."""
        requests = self._deletions if isinstance(event, DeleteTopic) else self._elections
        if event.type != INVOKE:
            if (request := self._open.pop(event.process, None)) is not None:
                request.completed, request.outcome, request.topic_id = event.index, event.type, event.topic_id
                for _ in range(event.open_attempts):
                    requests[event.key].append(replace(request, outcome=INFO, topic_id=None, is_leftover=True))
        elif isinstance(event, DeleteTopic) or event.election_type.lower() == "unclean":
            request = self._open[event.process] = AdminRequest(event.index, event.time_us)
            requests.setdefault(event.key, []).append(request)

    @handles()
    def _use_leftovers(self, event: MetadataApplied) -> None:
        """Assign a removal that no other request explains to one leftover attempt, which then explains no other."""
        view = self._view
        for _, kind, fields in view.new_records:
            if kind == "RemoveTopicRecord" and (topic_id := fields["topic_id"]) in view.created:
                request = self.deletion(
                    view.name_of(topic_id), topic_id, view.created[topic_id], view.removed[topic_id]
                )
                if request is not None and request.is_leftover:
                    request.topic_id = topic_id

    def unclean_election(self, key: str, election: Election) -> tuple[AdminRequest | None, AdminRequest | None]:
        """Return the request behind an unclean election as (certain, None), or as (None, indeterminate or None)."""
        indeterminate = None
        for request in self._elections.get(key, ()):
            if request.invoked > election.event or request.outcome == FAIL:
                continue
            if request.outcome == OK and request.completed is not None and request.completed < election.event:
                continue
            if request.outcome != INFO:
                return request, None
            indeterminate = request
        return None, indeterminate

    def deletion(self, topic: str, topic_id: str, created: int, removal: Removal) -> AdminRequest | None:
        """Return a deletion request that did not fail and named the topic while it had this id, or None.

        The response may have the id of a later topic with the same name: the client retried after a lost response, and
        so deleted both topics.
        """
        for request in sorted(self._deletions.get(topic, ()), key=lambda one: one.is_leftover):
            if request.outcome == FAIL or request.invoked > removal.event:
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
            and not (request.outcome == OK and request.completed is not None and request.completed < created)
        ]

    def is_deletion_requested(self, topic: str, topic_id: str, created: int) -> bool:
        """Whether `deletions_of` has a request."""
        return bool(self.deletions_of(topic, topic_id, created))

    def deletions(self, topic: str) -> list[AdminRequest]:
        """Return the deletion requests for that topic name that did not fail."""
        return [request for request in self._deletions.get(topic, ()) if request.outcome != FAIL]
