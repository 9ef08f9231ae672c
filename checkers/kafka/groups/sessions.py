"""Compares the removal of a group's members, in both protocols, with what these members sent.

A removal can be too late or too early. For the first, each member has a clock that every response to it starts again.
The base class reports a clock that passes its `Deadline` while the nodes from `_needs` are healthy. For the second,
each removal is compared with the request that asked for it, or with the member's timeout.

*SilentMemberRemoved.* Example: a new coordinator starts no sessions for the members that it has loaded, so a crashed
one keeps its partitions. A member that waits for a response is not silent. A late removal is counted as not checked
while the coordinator's ISR is below its minimum, or if the run simulates processing times.

*NoEarlyTimeout.* For a group's member, the timeouts are those that it has asked for.
"""

from collections.abc import Iterable, Iterator
from functools import partial
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.groups.rules import FOLLOWS
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.kafka.stability.timeouts import EARLY
from fencepost.checkers.policy.causes import POSTPONED, TIGHT_TIMING
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header, TimingName
from fencepost.histories.text.durations import seconds

SILENT = timed_rule(
    "SilentMemberRemoved",
    "A healthy coordinator removes a member that is silent for a whole session.",
    layer=Layer.COORDINATORS,
)

#: The time for messages and disks; and for a busy coordinator to learn of a new leader epoch.
_MARGIN_US = 300_000
_ELECTION_US = 1_100_000
#: (group, member id)
type _Member = tuple[str, str]
_INTERVAL: TimingName = "group_consumer_heartbeat_interval_us"
_SESSION = "consumer.session.timeout.ms"


class Sessions(ExchangeChecker, DeadlineChecker):
    """Checks that a coordinator removes a member when its session expires or it asks to leave, and not before.

    A session timer runs for each member at each coordinator. Every response to the member starts it again.
    """

    name = "sessions"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (SILENT, EARLY, FOLLOWS)
    due = MappingProxyType({SILENT: ev.GroupAssignment, FOLLOWS: ev.GroupMemberRemoved, EARLY: ev.GroupMemberExpired})
    needs = frozenset({ev.GroupRequest.F})
    frequent = frozenset({ev.DerivedState.F, ev.GroupResponse.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._timing = header.timing
        self._is_on_time = has_known_timing(header)
        #: (coordinator, group) -> its members
        self._members: dict[tuple[int, str], set[str]] = {}
        #: member -> its deadline; -> (timer, timeout) for each timeout that it has asked for
        self._deadlines: dict[_Member, Deadline] = {}
        self._timeouts: dict[_Member, set[tuple[str, int]]] = {}
        #: member -> its last request that was noted in `_timeouts`
        self._noted: dict[_Member, ev.GroupRequest] = {}
        #: (coordinator, group, member id) -> its last accepted heartbeat
        self._heard: dict[tuple[int, str, str], ev.GroupRequest] = {}

    # --- requests -------------------------------------------------------------------------------------------------

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        member = response.member or request.member
        may_change = request.api == "consumer-heartbeat" and self.state.settings.has_group_settings(request.key)
        if member and (request.rebalance_timeout_us is not None or may_change):
            self._note_timeouts(member, request)
        if response.error in (None, "REBALANCE_IN_PROGRESS") and "heartbeat" in request.api and request.generation >= 0:
            self._heard[request.node, request.key, member] = request
        self._renew(response, request.key, (member,))

    @handles()
    def _on_settings(self, event: ev.SettingsReceived) -> None:
        """Note a group's new session timeout. A silent member gets it when a coordinator next loads the group."""
        for (group, member), request in self._noted.items():
            if event.key == f"group:{group}":
                self._note_timeouts(member, request)

    def _note_timeouts(self, member: str, request: ev.GroupRequest) -> None:
        """Note the timeouts that a member has asked for, and extend its deadline to cover its longest session.

        The broker sets the session timeout of the consumer protocol, and retries a removal once in each interval.
        """
        member_key = request.key, member
        self._noted[member_key] = request
        times_us = partial(self.state.settings.group_times_us, request.key)
        sessions_us = times_us(_SESSION, "group_consumer_session_timeout_us")
        if request.session_timeout_us:
            sessions_us = [request.session_timeout_us]
        timeouts = self._timeouts.setdefault(member_key, set())
        timeouts.update(("session", session_us) for session_us in sessions_us)
        if request.rebalance_timeout_us is not None:
            timeouts.add(("rebalance", request.rebalance_timeout_us))
        if member_key not in self._deadlines:
            name = member.replace("{", "{{").replace("}", "}}")
            expected = f"Coordinator {{node}} should have removed member {name} from group {{key}}"
            self._deadlines[member_key] = Deadline(
                SILENT, 0, expected, "It has been silent", partial(self._needs, member)
            )
        intervals_us = [self._timing[_INTERVAL], *times_us("consumer.heartbeat.interval.ms", _INTERVAL)]
        within_us = max(sessions_us) + max(intervals_us) + _MARGIN_US
        self._deadlines[member_key].within_us = max(self._deadlines[member_key].within_us, within_us)

    # --- too late -------------------------------------------------------------------------------------------------

    def _renew(self, event: ev.Observation, group: str, members: Iterable[str]) -> None:
        """Start the clocks of these members again, or stop them if they are no longer members."""
        for member in members:
            if (deadline := self._deadlines.get((group, member))) is not None:
                self.stop(deadline, event.node, group)
                if member in self._members.get((event.node, group), ()):
                    self.start(deadline, event, event.node, group)

    def _set_members(self, event: ev.Observation, group: str, members: Iterable[str], renews: bool = True) -> None:
        """Replace a group's members. With `renews`, all clocks start again; otherwise only those of new members."""
        before, now = self._members.get((event.node, group), set()), {*members}
        self._members[event.node, group] = now
        self._renew(event, group, sorted(before | now if renews else before ^ now))

    @handles()
    def _on_load(self, report: ev.DerivedState) -> None:
        for group, (_, members) in loaded_groups(report).items():
            self._set_members(report, group, members)

    @handles()
    def _on_members(self, event: ev.GroupGeneration | ev.ConsumerGroupChanged) -> None:
        renews = isinstance(event, ev.GroupGeneration) or event.why in ("load", "upgrade", "downgrade", "undo")
        if isinstance(event, ev.ConsumerGroupChanged) and event.why == "upgrade":
            self._check_upgrade(event)
        self._set_members(event, event.key, event.members, renews)

    @handles()
    def _on_unload(self, event: ev.CoordinatorUnloaded | ev.NodeStopped) -> None:
        for node, group in list(self._members):
            if node == event.node and event.key in (None, self.state.metadata.home(OFFSETS_TOPIC, group)):
                self._set_members(event, group, ())

    def _needs(self, member: str, clock: Clock) -> Iterator[Needs]:
        """Return what must be healthy for a silent member's removal to be due.

        A member that waits for a response is not silent, and a removal needs a log that can be written.
        Yield nothing if the deadline does not apply now. Otherwise the coordinator must be healthy, and its time counts
        only from a while after its last change of role or ISR, and from the repair of its log directory.
        """
        node = clock.node
        home = self.state.metadata.home(OFFSETS_TOPIC, clock.key)
        kinds = ev.LeaderStart, ev.IsrChanged, ev.FollowerStart, ev.ReplicaStopped
        role = self.state.timeline.last(NOW, *kinds, node=node, key=home)
        is_waiting = any(
            request.member == member for request in self.state.exchanges.waiting(ev.GroupRequest, node, clock.key)
        )
        if not isinstance(role, ev.LeaderStart | ev.IsrChanged) or is_waiting:
            return
        partition = self.state.ledger.named[home]
        leader = partition.leaders[node]
        # The ledger notes a raised minimum only when the high watermark moves, which that minimum may prevent.
        needed = max(partition.min_isr, leader.min_isr, self.state.ledger.required_isr_size(partition, leader))
        if self._is_on_time and len(role.isr) >= needed:
            yield Needs((node,), not_before_us=max(role.time_us + _ELECTION_US, self.state.faults.directories[node]))
        else:
            self.skip_clock(self._deadlines[clock.key, member], clock, POSTPONED if self._is_on_time else TIGHT_TIMING)

    # --- too early ------------------------------------------------------------------------------------------------

    @handles()
    def _check_removal(self, event: ev.GroupMemberRemoved) -> None:
        others = self._members.get((event.node, event.key), set()) - {event.member}
        self._set_members(event, event.key, others.union(filter(None, [event.restored])), renews=False)
        self.compared(FOLLOWS)
        if event.why == "undone" and not self._was_replaced(event):
            did = f"put member {event.restored} in the place of {event.member}, but it had not replaced that member"
            self.report_coordinator(FOLLOWS, did, event)
        request = self.state.exchanges.handled_at(ev.GroupRequest, event)  # None if a timer has removed the member
        if event.why in ("left", "replaced") and not _asks_for(request, event):
            did = f"removed member {event.member} ({event.why}), but no request had asked for that"
            self.report_coordinator(FOLLOWS, did, event)

    def _was_replaced(self, undoing: ev.GroupMemberRemoved) -> bool:
        earlier = self.state.timeline.earlier(undoing.index, ev.GroupMemberRemoved, node=undoing.node, key=undoing.key)
        last = next((request for request in earlier if request.member == undoing.restored), None)
        return last is not None and (last.why, last.instance) == ("replaced", undoing.instance)

    def _check_upgrade(self, event: ev.ConsumerGroupChanged) -> None:
        """Check that an upgrade to the consumer protocol keeps all members, except a replaced static one."""
        self.compared(FOLLOWS)
        before = self._members.get((event.node, event.key), set())
        if len(event.members) < len(before):
            lost = ", ".join(sorted(before.difference(event.members)))
            self.report_coordinator(FOLLOWS, f"upgraded the group without its members {lost}", event)

    @handles()
    def _check_expiry(self, event: ev.GroupMemberExpired) -> None:
        asked = self._timeouts.get((event.key, event.member), ())
        timeout_us = min((timeout_us for timer, timeout_us in asked if timer == event.timer), default=0)
        heard = self._earliest_start(event)
        waited_us = event.waited_us if heard is None else min(event.waited_us, event.time_us - heard.time_us)
        self.compared(EARLY)
        if waited_us < timeout_us:
            message = (
                f"At {seconds(event.time_us)} coordinator {event.node} expelled member {event.member} of group "
                f"{event.key} after {seconds(waited_us)}. That member's {event.timer} timeout is {seconds(timeout_us)}"
            )
            self.report(EARLY, message, event, () if heard is None else (heard.index,))

    def _earliest_start(self, expiry: ev.GroupMemberExpired) -> Event | None:
        """Return an event before which the expired timer cannot have started."""
        if expiry.timer == "session":
            return self._heard.get((expiry.node, expiry.key, expiry.member))
        kinds = ev.GroupGeneration, ev.ConsumerGroupChanged
        for change in self.state.timeline.earlier(expiry.index, *kinds, node=expiry.node, key=expiry.key):
            if isinstance(change, ev.GroupGeneration):
                # A static member that returns changes the members, but begins no generation.
                generations = self.state.timeline.all(ev.GroupGeneration, node=expiry.node, key=expiry.key)
                return next(first for first in generations if first.generation == change.generation)
            member = change.members.get(expiry.member) if isinstance(change, ev.ConsumerGroupChanged) else None
            if member is not None and member["protocol"] != "classic" and not member["revoking"]:
                return change
        return None


def _asks_for(request: ev.GroupRequest | None, removal: ev.GroupMemberRemoved) -> bool:
    """Whether the request asks for this removal. An administrator's LeaveGroup may name only the instance id."""
    if request is None:
        return False
    names_instance = request.instance is not None and request.instance == removal.instance
    if removal.why == "replaced":
        return names_instance and request.api in ("join", "consumer-heartbeat")
    is_leave = request.api == "leave" or (request.api, request.generation) == ("consumer-heartbeat", ev.LEAVE_EPOCH)
    return is_leave and (request.member == removal.member or (names_instance and not request.member))
