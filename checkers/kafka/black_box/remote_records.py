"""Checks tiered topics on real brokers, from their final reads.

*RetainedRecordsKept.* Example: orders has retention.bytes=9000000, and orders-0 has got 8 MB. After a restart its log
starts at offset 8, with 4 MB left (KAFKA-20732). The lowest limits that the topic has ever had count.

*RetainedRecordsKept.* The verdict is UNKNOWN if no final read got a record from the remote store, or if retention may
have deleted records.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import KRAFT, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.unclean_elections import unclean_elections
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

RETAINED = Rule(
    "RetainedRecordsKept",
    "The log start offset of a tiered partition rises only as far as retention.ms or retention.bytes allows.",
    "KIP-405",
    modes=(KRAFT,),
    layer=Layer.CLIENTS,
)
#: More than a record needs besides its value, even with a batch of its own.
_OVERHEAD_BYTES = 200
#: For each limit of a topic, the brokers' properties for its default, with their units in those of the limit.
_DEFAULTS = {
    "retention.bytes": {"log.retention.bytes": 1},
    "retention.ms": {"log.retention.ms": 1, "log.retention.minutes": 60_000, "log.retention.hours": 3_600_000},
}


class RemoteRecords(BaseChecker):
    """Compares the start of each final read with the topic's retention."""

    name = "remote-records"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (RETAINED,)
    due = MappingProxyType({RETAINED: ev.FinalRead})
    targets = (HistorySource.REAL_KAFKA,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.workload == "tiered"

    @handles(OK)
    def _on_read(self, read: ev.FinalRead) -> None:
        self.compared(RETAINED)
        if not read.log_start_offset or not self.is_new(read.key):
            return
        what = f"The log of {read.key} starts at offset {read.log_start_offset}"
        if (why := self._why_within_retention(read)) is None:
            self.gap(f"{what}, which retention may allow; test with a longer retention")
        else:
            self.report(RETAINED, f"{what}, but no record is as old as retention.ms, and {why}", read)

    def _why_within_retention(self, read: ev.FinalRead) -> str | None:
        limit_ms = self._lowest_limit(topic_of(read.key), "retention.ms")
        error_us = self.state.clocks.error_us(self.header.brokers, 0, read.time_us)
        if limit_ms is not None and limit_ms * 1000 < read.time_us + error_us:
            return None
        limit_bytes = self._lowest_limit(topic_of(read.key), "retention.bytes")
        if limit_bytes is None:
            return "retention.bytes is unlimited"
        if read.value_bytes is None or self.header.has_transactions:
            return None  # The read does not show all that the log has.
        kept_bytes = read.value_bytes + _OVERHEAD_BYTES * len(read.records)
        if kept_bytes >= limit_bytes or any(unclean_elections(self.state.timeline, read.key)):
            return None
        return f"at most {kept_bytes:,} bytes are left of a retention.bytes of {limit_bytes:,}"

    def _lowest_limit(self, topic: str, name: str) -> int | None:
        timeline = self.state.timeline
        given = [(creation.configs or {}).get(name) for creation in timeline.all(ev.CreateTopic, key=topic)]
        given += [change.value_ for change in timeline.all(ev.AlterConfig, key=topic) if change.name == name]
        texts = [(text, 1) for text in given]
        texts += [(self.header.properties.get(default), unit) for default, unit in _DEFAULTS[name].items()]
        return min((int(text) * unit for text, unit in texts if text and text.isdecimal()), default=None)

    def finish(self) -> Result:
        if not any(read.type == OK and read.remote_records for read in self.state.timeline.all(ev.FinalRead)):
            self.gap("no final read got a record from tiered storage; raise --duration, or lower local.retention.ms")
        return super().finish()
