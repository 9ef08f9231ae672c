"""ExpiredRecordsDeleted: retention by time goes on after the faults.

*ExpiredRecordsDeleted.* Example: a broker looks for expired segments only once, and its disk fills up. The rule is
checked at the end, for records whose segment had expired when the cluster recovered. It needs `log.retention.ms` and
`log.roll.ms`. The longest times that the leader can have held since it appended the record count.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer
from fencepost.checkers.kafka.deadlines import RecoveryChecker, timed_rule
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.remote_tier import RemoteTier
from fencepost.checkers.state.settings import CLEANUP_POLICY, RETENTION_TIME, SEGMENT_TIME
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

EXPIRED_DELETED = timed_rule(
    "ExpiredRecordsDeleted",
    "After the faults, a leader deletes the segments that have expired.",
    source="UnifiedLog",
    layer=Layer.REPLICATION,
)


class OverdueRetention(RecoveryChecker):
    """Checks that retention by time goes on deleting records after the faults.

    Looks at the first record of each leader's log.
    """

    name = "overdue-retention"
    claim = ClaimKind.RECOVERY
    rules = (EXPIRED_DELETED,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether logs roll and expire by time, and the clients are simulated.

        Real clients choose the timestamps of their records.
        """
        limits_us = header.timing.get("log_retention_us") or 0, header.timing.get("log_roll_us") or 0
        return min(limits_us) > 0 and bool(header.scheduled_operations) and header.application is None

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        recovered = self.state.timeline.last(end.index, ev.Recovered)
        for name, state in self.state.metadata.partitions.items():
            if name not in self.state.ledger.partitions or topic_of(name).startswith("__"):
                continue
            if RemoteTier(self.header, self.state).is_tiered(name):
                continue  # TieringCatchesUp checks both of its tiers.
            if recovered is None or state.leader < 0:
                self.skip(EXPIRED_DELETED, NOT_OBSERVED)
            else:
                self._check(name, state.leader, recovered)

    def _due_us(self, broker: int, recovered: Event) -> int:
        """Return by when the broker has looked at its logs since the recovery."""
        timing, faults = self.header.timing, self.state.faults
        # A moved wall clock delays no timer. `_check` allows for its error.
        timers_us = 0 if faults.has_moved_clock(broker) else faults.ready_since(Needs((broker,), only_timers=True))
        wait_us = max(timing["log_initial_task_delay_us"], timing["log_retention_check_interval_us"])
        return max(recovered.time_us, timers_us, faults.healthy_since((broker,))) + wait_us

    def _check(self, name: str, leader: int, recovered: Event) -> None:
        self.compared(EXPIRED_DELETED)
        partition = self.state.ledger.partitions[name]
        log = partition.replica(leader)
        appends = reversed(self.state.timeline.all(ev.LogAppend, node=leader, key=partition.key))
        first = next((append for append in appends if append.base_offset <= log.start), None)
        if first is None or log.start == log.end:
            return
        settings = self.state.settings
        retentions_us = settings.numbers(leader, name, RETENTION_TIME, first.index)
        policies = settings.values(leader, name, CLEANUP_POLICY, first.index)
        if retentions_us[0] < 0 or not all("delete" in policy for policy in policies):
            return
        segment_us = settings.numbers(leader, name, SEGMENT_TIME, first.index)[-1]
        # Each former leader has stamped its records with its own clock.
        error_us = self.state.clocks.error_us((start.node for start in partition.starts), 0, recovered.time_us)
        error_us += self.state.clocks.largest_skew_us
        expiry_us = first.time_us + retentions_us[-1] + segment_us
        wait_us = self._due_us(leader, recovered) - recovered.time_us + 1
        if recovered.time_us <= expiry_us or self.is_recent(EXPIRED_DELETED, partition.key, recovered, wait_us):
            return
        skew = exemptions.moved_clock(partition.key, first, expiry_us + 2 * error_us)
        if not self.is_exempt(EXPIRED_DELETED, skew, recovered, partition.key):
            what = (
                f"broker {leader} still has offset {log.start} of {partition.key}, which it appended at "
                f"{seconds(first.time_us)}, although retention.ms is {seconds(retentions_us[-1])}"
            )
            self.report_unrecovered(EXPIRED_DELETED, what, first.index, node=leader, key=partition.key)
