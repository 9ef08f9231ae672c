"""NoEarlyTimeout: a member is expelled for silence only after a whole timeout, which a new leader starts again.

*NoEarlyTimeout.* The rule holds during faults too, because it compares only times on one node. Example: a rebalance
completes, its timer is not cancelled, and later expels every member of the stable group. Or a new controller fences a
broker at once, because it did not restart the sessions. `NoSpuriousFencing` and `ZkSessionKept` check the time since
the last contact.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

EARLY = timed_rule(
    "NoEarlyTimeout",
    "A member is expelled only after a whole timeout, which each new leader restarts.",
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class Timeouts(BaseChecker):
    """Checks that a member is expelled for silence only after a whole timeout.

    Looks up when the node took its role, for each expulsion.
    """

    name = "timeouts"
    claim = ClaimKind.RECOVERY
    rules = (EARLY,)
    due = MappingProxyType({EARLY: ev.BrokerChanged | ev.GroupMemberExpired | ev.ZkSessionExpired})
    views = (View.WHOLE,)
    #: With these a timeout starts, so a run that has them is checked.
    consumes = frozenset({"coordinator-loading", "controller-claimed", "zk-state", "leader-start"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the history can show that a member's timer expired.

        Older histories keep their verdicts.
        """
        return header.offers(ev.GroupMemberExpired.F)

    def is_due(self, event: Event) -> bool:
        return not isinstance(event, ev.BrokerChanged) or event.state == "FENCED"

    @handles()
    def _on_member_expired(self, event: ev.GroupMemberExpired) -> None:
        who = f"member {event.member} of group {event.key}"
        if event.waited_us >= event.timeout_us:
            self._check(event, who, event.timeout_us, ev.CoordinatorLoading, event.partition)
            return
        message = (
            f"At {seconds(event.time_us)} node {event.node} expelled {who} after {seconds(event.waited_us)} of its "
            f"{event.timer} timeout of {seconds(event.timeout_us)}"
        )
        self.compared(EARLY)
        self.report(EARLY, message, event)

    @handles()
    def _on_broker_changed(self, event: ev.BrokerChanged) -> None:
        if event.state == "FENCED":
            timeout_us = self.header.timing["broker_session_timeout_us"]
            self._check(event, f"broker {event.broker}", timeout_us, ev.ControllerClaimed)

    @handles()
    def _on_session_expired(self, event: ev.ZkSessionExpired) -> None:
        self._check(event, f"session {event.session}", event.timeout_us, ev.ZkState)

    @handles()
    def _on_isr_proposed(self, event: ev.IsrProposed) -> None:
        """Check that a new leader waits for replica.lag.time.max.ms before it removes a follower from the ISR.

        Only followers that have been in the ISR since the leader epoch began are checked, by the leader's wall clock.
        """
        timeline, node, key = self.state.timeline, event.node, event.key
        start = timeline.last(event.index, ev.LeaderStart, node=node, key=key)
        if start is None:
            return
        isrs = [change.isr for change in timeline.later(start.index, ev.IsrChanged, node=node, key=key)]
        removed = set(start.isr).intersection(*isrs).difference(event.isr)
        if not removed:
            return
        timeout_us = self.header.timing["replica_lag_time_max_us"]
        ahead_us = self.state.clocks.longest_age_us(start, event) - (event.time_us - start.time_us)
        self._check(event, f"{sorted(removed)} from the ISR of {key}", timeout_us, ev.LeaderStart, key, ahead_us)

    def _check(
        self,
        event: ev.Observation,
        who: str,
        timeout_us: int,
        role: type[ev.Observation],
        key: str | None = None,
        ahead_us: int = 0,
    ) -> None:
        """Check that a node has waited long enough. ahead_us: what its clock has gained since it took that role."""
        began = self.state.timeline.last(event.index, role, node=event.node, key=key)
        self.compared(EARLY)
        if began is not None and (waited_us := event.time_us - began.time_us + ahead_us) < timeout_us:
            message = (
                f"At {seconds(event.time_us)} node {event.node} expelled {who}, only "
                f"{seconds(waited_us)} after it took over. The timeout is {seconds(timeout_us)}"
            )
            self.report(EARLY, message, event, (began.index,))
