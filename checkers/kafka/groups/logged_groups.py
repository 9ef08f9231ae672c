"""Compares whole Kafka's responses to the members of a group with that group in its coordinator's log.

When a request was handled is not visible. So a response is right if it fits any state that the group had between the
request and the response. A refusal is not checked, because it can rest on a change that is not yet in the log.

*GroupFollowsRequests.* On whole Kafka, a stored classic assignment must be one that a SyncGroup of that generation has
sent. In the consumer protocol, a member gives up a partition only in a request of its own.

*GroupResponseIsTrue.* On whole Kafka, a classic member's generation counts as old only if its coordinator had shown a
newer one before it read the request.

*GroupResponseIsTrue.* On whole Kafka, a heartbeat or a commit in the consumer protocol may get UNKNOWN_MEMBER_ID only
if the coordinator's log lacks that member then, or soon afterwards. This is not checked in a disturbance, because the
removal may never reach the log.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.groups.consumer_requests import change_problem
from fencepost.checkers.kafka.groups.coordinators import is_entitled
from fencepost.checkers.kafka.groups.rules import FOLLOWS, TRUE_RESPONSE
from fencepost.checkers.kafka.offsets.generations import STALE
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header

_Snapshot = ev.ConsumerGroupChanged
_BEGINNINGS = ("load", "creation")


@dataclass(slots=True)
class _Group:
    """A group since its coordinator has loaded it. `snapshots` is empty unless it uses the consumer protocol."""

    snapshots: list[_Snapshot] = field(default_factory=list)
    generations: list[ev.GroupGeneration] = field(default_factory=list)
    assignments: dict[int, ev.GroupAssignment] = field(default_factory=dict)


class LoggedGroups(ExchangeChecker):
    """Checks the changes of a group and the responses to its members, on whole Kafka."""

    name = "logged-groups"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = tapped_rules = (FOLLOWS, TRUE_RESPONSE, STALE)
    due = MappingProxyType({FOLLOWS: ev.GroupAssignment | _Snapshot})
    targets = ()
    needs = frozenset({ev.GroupRequest.F, _Snapshot.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The requests that were refused as those of an unknown member, although the log had that member.
        self._unknown_members: list[tuple[ev.GroupRequest, ev.GroupResponse]] = []
        #: By coordinator and group.
        self._groups: dict[tuple[int, str], _Group] = {}
        #: Likewise, the states of consumer groups that were dropped, each with the index of that event.
        self._dropped: dict[tuple[int, str], list[tuple[int, list[_Snapshot]]]] = {}
        #: (coordinator, group, generation) -> the assignments in its SyncGroup requests
        self._proposals: dict[tuple[int, str, int], list[Mapping[str, Sequence[str]]]] = {}

    def is_due(self, event: Event) -> bool:
        """A group that is loaded, created or dropped has no two states to compare."""
        return not (isinstance(event, ev.ConsumerGroupChanged) and (event.is_dropped or event.why in _BEGINNINGS))

    def _group(self, event: ev.KeyedObservation) -> _Group:
        return self._groups.setdefault((event.node, event.key), _Group())

    @handles()
    def _on_unload(self, event: ev.CoordinatorUnloaded) -> None:
        for node, name in list(self._groups):
            if node == event.node and self.state.metadata.home(OFFSETS_TOPIC, name) == event.key:
                del self._groups[node, name]

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        if event.of is None:
            self._groups.pop((event.node, event.key), None)

    # --- changes --------------------------------------------------------------------------------------------------

    @handles()
    def _on_request(self, request: ev.GroupRequest) -> None:
        if request.api == "sync":
            self._proposals.setdefault((request.node, request.key, request.generation), []).append(request.assignment)

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        self._group(event).generations.append(event)

    @handles()
    def _check_assignment(self, event: ev.GroupAssignment) -> None:
        self._group(event).assignments[event.generation] = event
        given, proposals = event.assignment, self._proposals.get((event.node, event.key, event.generation), [])
        self.compared(FOLLOWS)
        if not any(all(sent.get(member, []) == share for member, share in given.items()) for sent in proposals):
            did = f"gave generation {event.generation} the assignment {dict(given)}, which no SyncGroup had sent"
            self.report_coordinator(FOLLOWS, did, event)

    @handles()
    def _check_change(self, snapshot: _Snapshot) -> None:
        if snapshot.is_dropped:
            former = snapshot.index, self._group(snapshot).snapshots
            self._dropped.setdefault((snapshot.node, snapshot.key), []).append(former)
        earlier = self._group(snapshot).snapshots if self.is_due(snapshot) else []
        self._groups[snapshot.node, snapshot.key] = _Group(earlier)
        if snapshot.is_dropped:
            return
        earlier.append(snapshot)
        if len(earlier) > 1:
            self.compared(FOLLOWS)
            waiting = self.state.exchanges.possible_causes(ev.GroupRequest, snapshot)
            own: list[ev.GroupRequest | None] = [
                request for request in waiting if request.member in ("", snapshot.member)
            ]
            problems = [change_problem(earlier[-2], snapshot, request) for request in own or [None]]
            if all(problems):
                self.report_coordinator(FOLLOWS, str(problems[0]), snapshot, earlier[-2])

    @handles()
    def _check_commit(self, event: ev.OffsetsAccepted) -> None:
        snapshots = self._group(event).snapshots
        if event.member is None:
            self.skip(STALE, NOT_OBSERVED)
        elif snapshots and event.generation < 0 and isinstance(event, ev.OffsetCommitAccepted):
            self.compared(STALE)
            if members := sorted(snapshots[-1].members):
                did = f"accepted a commit without a member epoch, although it has the members {members}"
                self.report_coordinator(STALE, did, event, snapshots[-1])

    # --- responses ------------------------------------------------------------------------------------------------

    @handles()
    def _note_unknown_member(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        if response.error == "UNKNOWN_MEMBER_ID" and request.api in ("consumer-heartbeat", "commit"):
            states = _since(self._group(response).snapshots, request)
            if states and states[0] < request and all(_has_sender(state, request) for state in states):
                self._unknown_members.append((request, response))

    def finish(self) -> Result:
        timeline = self.state.timeline
        for request, response in self._unknown_members:
            # A coordinator answers from its memory, which is ahead of its log.
            span = Span(request.time_us, response.time_us + self.state.limits.spread_us)
            later = timeline.later(response.index, _Snapshot, key=response.key)
            is_kept = all(_has_sender(state, request) for state in later if state.time_us <= span.until_us)
            is_shown = any(end.time_us >= span.until_us for end in timeline.all(ev.QuietEnd))
            if is_kept and is_shown and not overlapping(span, self.state.disturbances.of_servers([OFFSETS_TOPIC])):
                self.compared(TRUE_RESPONSE)
                did = f"refused the {request.api} of member {request.member} as unknown, although its log has it"
                self.report_coordinator(TRUE_RESPONSE, did, response, request)
        return super().finish()

    @handles()
    def _check_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        if response.error is not None or request.api not in ("sync", "heartbeat", "consumer-heartbeat"):
            return
        group = self._group(response)
        if request.api == "consumer-heartbeat":
            # A response waits until its records are replicated. The group may change its protocol meanwhile.
            dropped = self._dropped.get((response.node, response.key), ())
            former = [state for index, states in dropped if index > request.index for state in states]
            states = _since([*former, *group.snapshots], request)
            # The response may be from a load that has ended since the request.
            is_known = bool(states) and states[0].index < request.index
            problem = _heartbeat_problem(states, request, response, bool(former)) if states else None
            if not states or (problem and not is_known and states[0].why == "load"):
                self.skip(TRUE_RESPONSE, NOT_OBSERVED)
                return
        elif group.generations:
            problem = _classic_problem(group, request, response)
        else:
            self.skip(TRUE_RESPONSE, NOT_OBSERVED)
            return
        self.compared(TRUE_RESPONSE)
        if problem:
            did = f"accepted the {request.api} of member {response.member or request.member}, {problem}"
            self.report_coordinator(TRUE_RESPONSE, did, response, request)


def _since(snapshots: Sequence[_Snapshot], request: ev.GroupRequest) -> Sequence[_Snapshot]:
    """Return the state that the group had when the request was read, and all later ones."""
    first = next((at for at in reversed(range(len(snapshots))) if snapshots[at].index < request.index), 0)
    return snapshots[first:]


def _has_sender(state: _Snapshot, request: ev.GroupRequest) -> bool:
    member = None if state.is_dropped else state.members.get(request.member)
    return member is not None and request.instance in (None, member["instance"])


def _heartbeat_problem(
    states: Sequence[_Snapshot], request: ev.GroupRequest, response: ev.GroupResponse, is_dropped: bool
) -> str | None:
    """Return what is wrong with a response. is_dropped: the group has been downgraded or deleted since the request."""
    name, epoch = response.member or request.member, request.generation
    entitled = (
        at for at, state in enumerate(states) if is_entitled(state, name, request.instance, epoch, request.owned)
    )
    if (first := next(entitled, None)) is None:
        return f"although it had no right to epoch {epoch} or to its instance id"
    members = [state.members.get(name) for state in states[first:]]
    if epoch < 0:
        has_left = any(member is None or member["epoch"] == epoch for member in members)
        # The leave of the last member with the consumer protocol is stored as the downgrade itself.
        return None if has_left or (is_dropped and epoch == ev.LEAVE_EPOCH) else "but its log does not show that leave"
    for member in members:
        if member is not None and member["epoch"] == response.generation:
            is_assigned = response.assignment is None or list(response.assignment) == list(member["assigned"])
            if is_assigned and {*(request.topics or ())} <= {*member["topics"]}:
                return None
    given = "" if response.assignment is None else f" with {list(response.assignment)}"
    return f"and gave it epoch {response.generation}{given}. Its log has {members[-1] or 'no such member'}"


def _classic_problem(group: _Group, request: ev.GroupRequest, response: ev.GroupResponse) -> str | None:
    shown = next((generation for generation in reversed(group.generations) if generation.index < request.index), None)
    if shown is not None and request.generation < shown.generation:
        return f"which had generation {request.generation}. Generation {shown.generation} had begun"
    stored = group.assignments.get(request.generation)
    share = None if stored is None or request.api != "sync" else stored.assignment.get(request.member)
    if share is not None and list(share) != list(response.assignment or ()):
        return f"and gave it {response.assignment}. Its assignment is {list(share)}"
    return None
