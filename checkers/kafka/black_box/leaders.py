"""Checks the leaders and epochs of a real cluster. The brokers are polled, so some epochs may be missed.

Examples of violations:

- AtMostOneLeaderPerLeaderEpoch: broker 1 reports that broker 2 leads orders-0 in epoch 7, and broker 3 reports itself.
- MetadataGoesForward: broker 3 reports the leader of epoch 8, and later sends clients to the leader of epoch 7.
- EpochFencing: the controller accepts a heartbeat of broker 2 with the broker epoch from before its restart. Fencepost
  sends such requests after the workload, and only to clusters that it started itself.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.metadata.epoch_fencing import EPOCH_FENCING
from fencepost.checkers.kafka.replication.isr_membership import ONE_LEADER
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

FORWARD = Rule(
    "MetadataGoesForward",
    "Until it restarts, a broker never reports an older leader epoch of a partition than it reported before.",
    "KIP-320",
    layer=Layer.METADATA,
)


class ReportedLeaders(BaseChecker):
    """Checks that the polled brokers report at most one leader for each leader epoch. Takes constant time per event."""

    name = "told-leaders"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (ONE_LEADER,)
    due = MappingProxyType({ONE_LEADER: ev.LeaderSeen})
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({"leader-seen"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (partition, topic id, epoch) -> the first report of its leader
        self._named: dict[tuple[str | None, str, int], ev.LeaderSeen] = {}

    @handles()
    def _check(self, event: ev.LeaderSeen) -> None:
        epoch = event.leader_epoch
        first = self._named.setdefault((event.key, event.topic_id or "", epoch), event)
        self.compared(ONE_LEADER)
        if first.node != event.node:
            self.report(
                ONE_LEADER,
                f"At {seconds(event.time_us)} broker {event.told_by} reported {event.node} as the "
                f"leader of {event.key} in epoch {epoch}. At {seconds(first.time_us)} broker {first.told_by} "
                f"had reported {first.node}. An epoch must have only one leader.",
                event,
                (first.index,),
            )


class ReportedEpochs(BaseChecker):
    """Checks that the epochs which a polled broker reports never go back (MetadataGoesForward).

    It needs to know when brokers restart.
    """

    name = "told-epochs"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (FORWARD,)
    due = MappingProxyType({FORWARD: ev.LeaderSeen})
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({"leader-seen", "node-started"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: broker -> (partition, topic id) -> its report with the highest epoch
        self._newest: dict[int, dict[tuple[str | None, str], ev.LeaderSeen]] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._newest.pop(event.node, None)

    @handles()
    def _check(self, event: ev.LeaderSeen) -> None:
        reports = self._newest.setdefault(event.told_by, {})
        about = event.key, event.topic_id or ""
        newest = reports.setdefault(about, event)
        epoch, before = event.leader_epoch, newest.leader_epoch
        self.compared(FORWARD)
        if epoch >= before:
            reports[about] = event
            return
        self.report(
            FORWARD,
            f"At {seconds(event.time_us)} broker {event.told_by} reported {event.node} as the leader "
            f"of {event.key} in epoch {epoch}. At {seconds(newest.time_us)} it had reported {newest.node} in epoch "
            f"{before}. It has gone back to stale metadata, and sends clients to a former leader.",
            event,
            (newest.index,),
            event.told_by,
        )


class StaleRequests(BaseChecker):
    """Reports each request with stale epochs (`stale-request`) that a real node accepted."""

    name = "stale-requests"
    claim = ClaimKind.EPOCH_FENCING
    rules = (EPOCH_FENCING,)
    due = MappingProxyType({EPOCH_FENCING: ev.StaleRequest})
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({"stale-request"})

    @handles()
    def _check(self, event: ev.StaleRequest) -> None:
        self.compared(EPOCH_FENCING)
        if event.error is None:
            epochs = ", ".join(f"{name.replace('_', ' ')} {epoch}" for name, epoch in (event.epochs or {}).items())
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} node {event.node} accepted {event.request} with "
                f"{epochs}. It must refuse this stale request.",
                event,
            )
