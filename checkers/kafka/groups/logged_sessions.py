"""Checks the session timeouts of groups on whole Kafka, by comparing each member's removal with its requests.

Whole Kafka does not show its timers, so removals are read from the coordinator's log. Only the consumer protocol
(KIP-848) writes a record for each removal, so classic groups are not checked.

*SilentMemberRemoved.* On whole Kafka it is checked only at the end. During the last session timeout plus five seconds,
there must have been no fault, and no change of the coordinator's partition.

*NoEarlyTimeout.* On whole Kafka, a member's session begins no earlier than its coordinator's election, and no earlier
than the last request that this coordinator accepted from the member. Example: a classic member has a session of 3 s,
and a new coordinator removes it after 1.5 s. A member whose rebalance can have timed out is not checked.
"""

from collections.abc import Iterator, Sequence

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.groups.sessions import SILENT
from fencepost.checkers.kafka.stability.timeouts import EARLY
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

type _Snapshot = ev.ConsumerGroupChanged
#: The time for a removal to be written. Less would blame a coordinator whose first write times out.
_REMOVAL_US = 5_000_000
#: Kafka's timers count whole milliseconds.
_TICK_US = 2_000
#: Kafka's default of a session in both protocols.
_SESSION_MS = 45_000
_SESSION = "consumer.session.timeout.ms"
#: The requests that start a member's session again.
_RENEWALS = ("join", "sync", "heartbeat", "consumer-heartbeat")


class LoggedSessions(ExchangeChecker):
    """Checks that a coordinator of whole Kafka removes a silent member, but not before the member's timeout."""

    name = "logged-sessions"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = tapped_rules = (SILENT, EARLY)
    targets = ()
    needs = frozenset({ev.GroupRequest.F, ev.ConsumerGroupChanged.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By coordinator and group, the states of a group of the consumer protocol since its load.
        self._snapshots: dict[tuple[int, str], list[_Snapshot]] = {}
        #: By coordinator, group and member, the last request that has renewed the session.
        self._renewals: dict[tuple[int, str, str], ev.GroupRequest] = {}
        #: By group and member, the join without a member id that has given a static member its id.
        self._first_joins: dict[tuple[str, str], ev.GroupRequest] = {}
        #: The removals that no request has asked for: the state, the member, its earliest start and its timeout.
        self._expiries: list[tuple[_Snapshot, str, Event, int]] = []

    @handles()
    def _on_unload(self, event: ev.CoordinatorUnloaded) -> None:
        for node, name in list(self._snapshots):
            if node == event.node and self.state.metadata.home(OFFSETS_TOPIC, name) == event.key:
                del self._snapshots[node, name]

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        if event.of is None:
            self._snapshots.pop((event.node, event.key), None)

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        # The leave of a static member keeps its session as it is.
        is_leave = request.api == "consumer-heartbeat" and request.generation < 0
        if response.error is None and request.api in _RENEWALS and not is_leave:
            self._renewals[request.node, request.key, response.member or request.member] = request
            if request.api == "join" and response.member and not request.member:
                self._first_joins[request.key, response.member] = request

    @handles()
    def _on_change(self, snapshot: ev.ConsumerGroupChanged) -> None:
        earlier = self._snapshots.pop((snapshot.node, snapshot.key), [])
        if snapshot.is_dropped:
            return
        if snapshot.why in ("load", "creation"):
            earlier = []
        self._snapshots[snapshot.node, snapshot.key] = [*earlier, snapshot]
        if earlier:
            self._note_removals(earlier[-1], snapshot)

    # --- too early ----------------------------------------------------------------------------------------------------

    def _note_removals(self, before: _Snapshot, snapshot: _Snapshot) -> None:
        for name, member in before.members.items():
            if name in snapshot.members or self._is_requested(snapshot, name, member):
                continue
            timeout_us = min(self._timeouts_us(snapshot, name, member), default=None)
            start = self._earliest_start(snapshot, name)
            if timeout_us is None or start is None:
                self.skip(EARLY, NOT_OBSERVED)
            else:
                self._expiries.append((snapshot, name, start, timeout_us))

    def _is_requested(self, snapshot: _Snapshot, name: str, member: ev.GroupMember) -> bool:
        """Whether the member has asked to leave, or a request has named its instance id.

        A write can outlast its request, which then gets an error. So each request since the last renewal counts.
        """
        renewal = self._renewals.get((snapshot.node, snapshot.key, name))
        since = -1 if renewal is None else renewal.index
        requests = self.state.timeline.later(since, ev.GroupRequest, node=snapshot.node, key=snapshot.key)
        for request in (*requests, *self.state.exchanges.possible_causes(ev.GroupRequest, snapshot)):
            is_leave = request.api == "leave" or (
                request.api == "consumer-heartbeat" and request.generation == ev.LEAVE_EPOCH
            )
            is_successor = request.member != name and request.instance is not None
            if (is_leave and request.member == name) or (is_successor and request.instance == member["instance"]):
                return True
        return False

    def _timeouts_us(self, snapshot: _Snapshot, name: str, member: ev.GroupMember) -> Iterator[int]:
        """Yield the session timeouts that a member can have. Yield nothing if a rebalance can have timed out."""
        timeline, group = self.state.timeline, snapshot.key
        if member["protocol"] == "classic":
            requests = timeline.all(ev.GroupRequest, key=group)
            joins = [request for request in requests if request.api == "join" and request.member == name]
            if (first := self._first_joins.get((group, name))) is not None:
                joins = sorted([first, *joins])
            # No rebalance timeout begins before the member's first join.
            if joins and snapshot.time_us - joins[0].time_us < (joins[0].rebalance_timeout_us or 0):
                yield from (join.session_timeout_us or 0 for join in joins)
        elif member["epoch"] < 0 or member["state"] != "UNREVOKED_PARTITIONS":
            yield self.state.limits.setting_us(f"group.{_SESSION}", _SESSION_MS)
            yield from self._own_sessions_us(group)

    def _own_sessions_us(self, group: str) -> Iterator[int]:
        """Yield each session timeout that the group was ever given. A running timer keeps its length after a change."""
        changes = self.state.timeline.all(ev.AlterGroupConfig, key=group)
        values = (change.value_ for change in changes if change.name == _SESSION)
        return (int(value) * 1_000 for value in values if value and value.isdecimal())

    def _earliest_start(self, snapshot: _Snapshot, name: str) -> Event | None:
        """Return an event before which the timer that has removed a member cannot have started."""
        metadata, timeline = self.state.metadata, self.state.timeline
        home = next((known for known in metadata.states if key_of(known) == snapshot.partition), "")
        terms = (
            index for index, state in metadata.states.get(home, ()) if state.leader_epoch == snapshot.coordinator_epoch
        )
        election = next((timeline.last(index + 1, ev.MetadataApplied) for index in terms), None)
        renewal = self._renewals.get((snapshot.node, snapshot.key, name))
        return max(filter(None, (election, renewal)), default=None)

    def finish(self) -> Result:
        for snapshot, name, start, timeout_us in self._expiries:
            self.compared(EARLY)
            waited_us = snapshot.time_us - start.time_us
            if waited_us + self.state.disturbances.clock_error_us + _TICK_US < timeout_us:
                did = f"expelled member {name} after {seconds(waited_us)}. Its session timeout is {seconds(timeout_us)}"
                self.report_coordinator(EARLY, did, snapshot, start)
        return super().finish()

    # --- too late -----------------------------------------------------------------------------------------------------

    @handles()
    def _check_sessions(self, end: ev.QuietEnd) -> None:
        for (node, name), snapshots in self._snapshots.items():
            requests = self.state.timeline.all(ev.GroupRequest, node=node, key=name)
            since_us = end.time_us - self._longest_session_us(name, requests) - _REMOVAL_US
            heard = {request.member for request in requests if request.time_us >= since_us}
            before = next((snapshot for snapshot in reversed(snapshots) if snapshot.time_us < since_us), None)
            for member in snapshots[-1].members:
                if member in heard:
                    self.compared(SILENT)
                elif before is None or member not in before.members or not self._could_write(before, since_us):
                    self.skip(SILENT, NOT_OBSERVED)
                else:
                    self.compared(SILENT)
                    did = f"still had the member {member}, which had sent nothing since {seconds(since_us)}"
                    message = f"At {seconds(end.time_us)} coordinator {node} of group {name} {did}"
                    self.report(SILENT, message, end, (before.index,), node, name)

    def _longest_session_us(self, group: str, requests: Sequence[ev.GroupRequest]) -> int:
        """Return the longest session timeout that a member of the group can have.

        A classic member chooses its own timeout, but gets that of the consumer protocol when a coordinator loads it.
        """
        setting_us = self.state.limits.setting_us
        return max(
            setting_us("session.timeout.ms", _SESSION_MS),
            setting_us("group.consumer.session.timeout.ms", _SESSION_MS),
            *self.state.settings.group_times_us(group, _SESSION, "group_consumer_session_timeout_us"),
            *self._own_sessions_us(group),
            *(request.session_timeout_us or 0 for request in requests),
        )

    def _could_write(self, snapshot: _Snapshot, since_us: int) -> bool:
        """Whether the group's coordinator has had no fault, one leader epoch and a full ISR since `since_us`."""
        faults, metadata = self.state.faults, self.state.metadata
        home = metadata.home(OFFSETS_TOPIC, snapshot.key)
        name = next((known for known in metadata.partitions if key_of(known) == home), None)
        if name is None or faults.heal is None or faults.failed:
            return False
        index, state = metadata.states[name][-1]
        change = self.state.timeline.last(index + 1, ev.MetadataApplied)
        if change is None or max(faults.heal.time_us, change.time_us) > since_us:
            return False
        is_same = (state.leader, state.leader_epoch) == (snapshot.node, snapshot.coordinator_epoch)
        return is_same and {*state.isr} == {*state.replicas}
