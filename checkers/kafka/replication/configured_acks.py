"""Records that producers sent as the user configured them, with less than acks=all, and that are gone.

*NoAckedRecordLost*, once more: with acks=1 a leader answers ok before anybody else has the record, so that its death
can cost it. Kafka keeps its promise; the setting promises too little, and is the finding. Example: with acks=1 broker 1
answers "p1-7" at offset 9 of orders-0 and dies before broker 2 has fetched it; broker 2 leads on from offset 9.

Judged only where the user configured the producers: Fencepost's own send some records so to see what becomes of them.
With acks=0 nothing is acknowledged; a record counts from when a leader has written it.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.replication.committed_records import ACKED
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.partition_ledger import LeaderStart, PartitionLedger
from fencepost.checkers.state.replica_logs import Entry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

#: `acks` as producers are configured -> as a produce has it.
_WEAK = {"0": 0, "1": 1}


class ConfiguredAcks(BaseChecker):
    """Checks the rule above at the end of the history, one finding for each leader that began without such records."""

    name = "configured-acks"
    rules = (ACKED,)
    needs = frozenset({"log-append", "leader-start", "metadata-applied"})
    consumes = frozenset({"produce"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._acks = header["producer_properties"]["acks"]
        self._open: dict[int, Event] = {}
        #: (topic-partition, record) -> the answer
        self._answered: dict[tuple[str, str], Event] = {}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return (header.get("producer_properties") or {}).get("acks") not in (None, "all")

    def feed(self, event: Event) -> None:
        if event.process is None:
            return
        if event.type == INVOKE:
            self._open[event.process] = event
            return
        sent = self._open.pop(event.process, None)
        if sent is not None and event.type == OK and sent.value["acks"] == _WEAK[self._acks]:
            for record in sent.value["records"]:
                self._answered[event.key or "", record] = event

    def finish(self) -> Result:
        """Judge every record that was answered."""
        lost: dict[tuple[str, int], list[tuple[PartitionLedger, LeaderStart, Entry, Event]]] = {}
        for (key, record), answer in self._answered.items():
            places = self.state.ledger.written(key, record)
            losses = [self._loss(partition, entry) for partition, entry in places]
            if places and None not in losses:
                (partition, entry), start = places[-1], losses[-1]
                assert start is not None
                lost.setdefault((partition.name, start.epoch), []).append((partition, start, entry, answer))
        for records in lost.values():
            self._report(records)
        return super().finish()

    def _loss(self, partition: PartitionLedger, entry: Entry) -> LeaderStart | None:
        """The leader that began without the entry; None if it is there, is not owed, or was told of as committed."""
        newest = partition.newest
        if newest is None or partition.forked or partition.topic_id in self.state.metadata.removed:
            return None
        if partition.replica(newest.node).holds(entry) or partition.forgiveness(entry) is not None:
            return None
        return next((start for start in partition.starts if start.follows(entry) and not start.holds(entry)), None)

    def _report(self, records: list[tuple[PartitionLedger, LeaderStart, Entry, Event]]) -> None:
        partition, start, entry, answer = records[0]
        more = f" and {len(records) - 1} more" if len(records) > 1 else ""
        self.report(
            ACKED, f"{entry.record}, sent with acks={self._acks} and "
            f"written at offset {entry.offset} of {partition.key} in epoch {entry.epoch}{more}: broker {start.node} "
            f"began to lead in epoch {start.epoch} at {seconds(start.event.time_us)} without it, for no other replica "
            "had to have it", start.event, (answer.index,), start.node, partition.key,
            cause=Cause(setting=f"acks={self._acks}"))
