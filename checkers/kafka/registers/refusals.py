"""Pairs the requests that servers got with their responses, and says which of them can have changed metadata.

*MetadataChangeRequested.* An attempt that got a definite refusal explains no change. Every error is definite except
NOT_CONTROLLER, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT, UNKNOWN_SERVER_ERROR and NEW_LEADER_ELECTED, and for offsets
also NOT_COORDINATOR and COORDINATOR_NOT_AVAILABLE. A refusal may follow a write to ZooKeeper only if the server has
missed the response to that write, or has lost the race to create a topic that it had found absent.
"""

from collections import defaultdict
from typing import NamedTuple

from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.timeline import Timeline
from fencepost.checkers.state.znode_writes import is_answered
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.zxids import QUORUM_BASE

#: After these errors, a request may still change the metadata.
INDEFINITE_ERRORS = frozenset(
    {"NOT_CONTROLLER", "NOT_LEADER_OR_FOLLOWER", "REQUEST_TIMED_OUT", "UNKNOWN_SERVER_ERROR", "NEW_LEADER_ELECTED"}
)
INDEFINITE_OF_OFFSETS = INDEFINITE_ERRORS | {"NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"}


def is_definite_refusal(response: ev.ControllerResponse | ev.GroupResponse) -> bool:
    """Whether a response says that its request has changed nothing."""
    indefinite = INDEFINITE_OF_OFFSETS if isinstance(response, ev.GroupResponse) else INDEFINITE_ERRORS
    return response.error is not None and response.error not in indefinite


class Attempt(NamedTuple):
    """A request as one server got it. Only a heartbeat, which stands for equal ones, has several responses."""

    request: ev.ControllerRequest
    responses: list[ev.ControllerResponse]

    @property
    def is_refused(self) -> bool:
        """Whether it got a definite refusal."""
        return bool(self.responses) and all(map(is_definite_refusal, self.responses))

    @property
    def end(self) -> int:
        """The index of the event by which its change is committed, if it makes one."""
        is_decided = self.is_refused or (self.responses and self.responses[0].error is None)
        return self.responses[0].index if is_decided and self.request.api != "heartbeat" else NOW


class ServerAttempts:
    """The attempts of a history that has ended."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._by_api: dict[str, list[Attempt]] = defaultdict(list)
        responses: dict[int, list[ev.ControllerResponse]] = defaultdict(list)
        for response in timeline.all(ev.ControllerResponse):
            responses[response.request].append(response)
        for request in timeline.all(ev.ControllerRequest):
            self._by_api[request.api].append(Attempt(request, responses[request.request]))

    def of(self, api: str, before: int = NOW) -> list[Attempt]:
        """Return the attempts of one kind that arrived before an event."""
        return [attempt for attempt in self._by_api[api] if attempt.request.index < before]

    def may_have_written(self, attempt: Attempt, commit: Event) -> bool:
        """Whether an attempt was not refused, or its server had no way to know of this write when it refused."""
        if not attempt.is_refused:
            return True
        if not isinstance(commit, ev.MetadataApplied) or commit.node not in self._timeline.header.zookeepers:
            return False
        return commit.index < attempt.end and not is_answered(self._timeline, (commit.end_offset - 1) % QUORUM_BASE)
