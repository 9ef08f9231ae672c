"""GroupEventuallyConverges for consumers that do not report their partitions.

*GroupEventuallyConverges.* If no consumer has `group.protocol`, an assignor or automatic commits, none reports its
partitions. Each then owns those of its last SyncGroup response. While all their heartbeats succeed, they must together
own each partition of the leader's assignment once. If the leader has assigned nothing, the check is skipped.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.groups.converged_group import GroupDeadlines
from fencepost.checkers.kafka.groups.convergence import Convergence
from fencepost.checkers.kafka.groups.group_activity import polled_group
from fencepost.checkers.kafka.groups.rules import CONVERGES
from fencepost.checkers.policy.causes import NOT_OBSERVED, NOT_YET_DUE
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


@dataclass(slots=True)
class _Group:
    """What the members of a group were told.

    members: id -> the client's node, for those that send heartbeats.
    shares: id -> the partitions in its last SyncGroup response.
    assigned: the partitions in the last assignment of a leader.
    confirmed_us: id -> its last successful heartbeat after the heal.
    changed_us: the last change of the members, of their shares or of their coordinator.
    """

    members: dict[str, int] = field(default_factory=dict)
    shares: dict[str, Sequence[str]] = field(default_factory=dict)
    assigned: Sequence[str] = ()
    confirmed_us: dict[str, int] = field(default_factory=dict)
    changed_us: int = 0
    is_decided: bool = False

    def problem(self) -> str | None:
        """Return how the group differs from a converged one, or None."""
        owners = Counter(partition for member in self.members for partition in self.shares.get(member, ()))
        wrong = next((partition for partition in (*self.assigned, *owners) if owners[partition] != 1), None)
        return wrong and f"{owners[wrong] or 'none'} of its members were told to own {wrong}"


class ToldAssignments(BaseChecker):
    """Checks convergence from SyncGroup responses, at each successful heartbeat after the heal."""

    name = "unobserved-groups"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (CONVERGES,)
    due = MappingProxyType({CONVERGES: ev.Subscribe})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return not Convergence.is_wanted(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._reaction_us = GroupDeadlines.of(header).reaction_us
        self._groups: dict[str, _Group] = defaultdict(_Group)
        #: Those of simulated consumers. A real client does not say when it sends heartbeats.
        self._simulated: dict[str, _Group] = {}

    @handles(OK)
    def _on_operation(self, event: ev.Poll | ev.Subscribe) -> None:
        if name := polled_group(event):
            self._simulated[name] = self._groups[name]

    @handles()
    def _on_member(self, event: ev.GroupHeartbeats) -> None:
        group = self._simulated[event.key] = self._groups[event.key]
        group.changed_us = event.time_us
        if event.sending:
            group.members[event.member] = event.node
        else:
            group.members.pop(event.member, None)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        for group in self._groups.values():
            group.members = {member: node for member, node in group.members.items() if node != event.node}

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        """Note the load of a group. The new coordinator gives every member a whole session, even a dead one."""
        for name, group in self._groups.items():
            if self.state.metadata.home(OFFSETS_TOPIC, name) == event.key:
                group.changed_us = event.time_us

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request, heal = self.state.exchanges.answered, self.state.faults.heal
        if not isinstance(request, ev.GroupRequest) or request.api not in ("join", "sync", "heartbeat"):
            return
        group = self._groups[response.key]
        if request.api != "heartbeat" or response.error is not None:
            group.changed_us = response.time_us
        elif heal is not None:
            group.confirmed_us[request.member] = response.time_us
            self._check(group, response, heal)
        if request.api == "sync" and response.error is None:
            group.shares[request.member] = response.assignment or ()
            if request.assignment:  # Only the leader's request has one.
                group.assigned = [partition for share in request.assignment.values() for partition in share]

    def _check(self, group: _Group, response: ev.GroupResponse, heal: Event) -> None:
        changed_us = max(group.changed_us, heal.time_us)
        confirmed_us = min((group.confirmed_us.get(member, 0) for member in group.members), default=0)
        if confirmed_us <= changed_us:
            return
        if (problem := group.problem()) is None:
            group.is_decided |= bool(group.assigned)
        elif confirmed_us > changed_us + self._reaction_us and self.is_new(response.key):
            group.is_decided = True
            message = (
                f"Group {response.key} has not converged at {seconds(response.time_us)}: {problem}. All their "
                f"heartbeats have succeeded since {seconds(changed_us)}"
            )
            home = self.state.metadata.home(OFFSETS_TOPIC, response.key)
            self.report(CONVERGES, message, response, cause=Survivors(self.header, self.state).unavailable(home))

    def finish(self) -> Result:
        for group in self._simulated.values():
            if group.is_decided or (group.assigned and not group.members):
                self.compared(CONVERGES)
            else:
                self.skip(CONVERGES, NOT_YET_DUE if group.assigned else NOT_OBSERVED)
        return super().finish() if self._simulated else self.not_applicable()
