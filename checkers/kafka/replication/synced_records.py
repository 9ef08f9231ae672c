"""SyncedRecordsSurvive: a power loss takes only records that Kafka need not have synced yet.

*SyncedRecordsSurvive.* Example: orders has flush.messages=1. Broker 1 loses power, and with it ten records. That is a
violation even if other replicas still have them.

*SyncedRecordsSurvive.* Kafka syncs a log by `flush.messages`, by `flush.ms` together with
`log.flush.scheduler.interval.ms`, when it compacts the log, and at a clean shutdown. The sync of a rolled segment has
no deadline, and is not required. A wiped disk and a wrong checksum can take synced records too. On whole Kafka, only
`flush.messages` is checked, and no loss that begins below the log start offset. Kafka does not sync those records, and
the history does not show what the segments after them have kept.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

SURVIVE = Rule(
    "SyncedRecordsSurvive",
    "A power loss takes no record that the broker had to sync before.",
    "UnifiedLog, LogManager",
    assumes=(),
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)


class SyncedRecords(BaseChecker):
    """Checks that a power loss takes only records that Kafka need not have synced yet.

    Compares each loss of unsynced data with what `state.syncs` has derived for that log.
    """

    name = "synced-records"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (SURVIVE,)
    due = MappingProxyType({SURVIVE: ev.DiskLost})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.offers(ev.SettingsReceived.F) or header.is_tapped

    def is_due(self, event: Event) -> bool:
        assert isinstance(event, ev.DiskLost)
        return event.key in self.state.ledger.partitions and not (event.wiped or event.damaged)

    @handles()
    def _on_lost(self, event: ev.DiskLost) -> None:
        if not self.is_due(event):
            return
        partition = self.state.ledger.partitions[event.key]
        start = self.state.timeline.last(event.index, ev.LogStart, node=event.node, key=partition.key)
        is_deleted = start and start.topic_id == partition.topic_id and event.from_offset < start.log_start_offset
        if self.header.is_tapped and is_deleted:
            self.skip(SURVIVE, NOT_OBSERVED)
            return
        self.compared(SURVIVE)
        durable = partition.replica(event.node).faults[-1].durable
        if event.from_offset < durable.end_offset:
            message = (
                f"At {seconds(event.time_us)} broker {event.node} lost offsets {event.from_offset} to "
                f"{durable.end_offset - 1} of {partition.key} as unsynced data. It should have synced them, because "
                f"{durable.why}"
            )
            self.report(SURVIVE, message, event, key=partition.key, against=durable.event)
