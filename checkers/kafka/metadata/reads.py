"""Checks the reads and writes of metadata that clients make.

Examples of violations:

- CommittedMetadataRead: `describe-topics` at offset 40 lists "orders", which was removed at offset 35.
- MonotonicMetadataRead: a broker answers from offset 40, restarts, and answers the same client from offset 30. A
  correct broker serves no client before it has applied its new registration, which has a later offset.
- AcknowledgedMetadataWrite: a controller acknowledges `create-topic` before the record is committed, and is deposed.

*CommittedMetadataRead*, *MonotonicMetadataRead.* A ZooKeeper-mode broker reports no offset, so its list of topics and
the order of its reads are not checked.

`entries` checks the settings, quotas, credentials and ACLs that clients read and write.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import WITH_QUORUM, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.metadata.versions import Versions
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

COMMITTED = Rule(
    "CommittedMetadataRead",
    "A read of metadata may be stale, but returns committed state: that of the offset that it names.",
    "KIP-631",
)
MONOTONIC = Rule(
    "MonotonicMetadataRead",
    "A broker never gives a client older metadata than it gave that client before, even after a restart.",
    "KIP-631",
    modes=WITH_QUORUM,
)
ACKNOWLEDGED = Rule(
    "AcknowledgedMetadataWrite",
    "An acknowledged change of a topic, setting, quota, credential or ACL is committed.",
    "manual",
)


class MetadataReads(BaseChecker):
    """Checks the clients' reads and writes of metadata against the committed records.

    Checks writes and the order of reads at once, and the contents of reads at the end.
    """

    name = "metadata-reads"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (COMMITTED, MONOTONIC, ACKNOWLEDGED)
    due = MappingProxyType({COMMITTED: ev.DescribeTopics, ACKNOWLEDGED: ev.CreateTopic | ev.DeleteTopic})
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: A process id modulo this number is its client.
        self._clients = max(1, len(header.clients))
        self._names: dict[str, str] = {}
        self._topics = Versions()
        self._reads: list[ev.DescribeTopics] = []
        self._reads_without_offset = 0
        #: (client, broker) -> offset and event of its last read
        self._last: dict[tuple[int, int], tuple[int, int]] = {}

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if self.state.branches.is_new_after_fork(event):  # It may reuse the offsets that earlier reads name.
            self._check_reads()
        for offset, kind, fields in self.state.metadata.new_records:
            if kind == "TopicRecord":
                self._names[fields["topic_id"]] = fields["name"]
                self._topics.set(offset, fields["name"], fields["topic_id"])
            elif kind == "RemoveTopicRecord":
                self._topics.set(offset, self._names.get(fields["topic_id"], ""), None)

    @handles(OK)
    def _on_read(self, event: ev.MetadataRead) -> None:
        if event.offset < 0:
            self._reads_without_offset += 1
            if isinstance(event, ev.DescribeTopics):
                self.skip(COMMITTED, NOT_OBSERVED)
            return
        self._check_order(event, event.process % self._clients)
        if isinstance(event, ev.DescribeTopics):
            self._reads.append(event)

    def _check_reads(self) -> None:
        for event in self._reads:
            self._check_topics(event)
        self._reads.clear()

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._reads)

    def finish(self) -> Result:
        self._check_reads()
        if self._reads_without_offset:
            self.notes.append(
                f"{self._reads_without_offset} reads name no metadata offset: "
                f"{MONOTONIC.name} and lists of topics were not checked"
            )
        return super().finish()

    def _check_order(self, event: ev.MetadataRead, client: int) -> None:
        broker, offset = event.node_, event.offset
        before = self._last.get((client, broker))
        self._last[(client, broker)] = (offset, event.index)
        if before is None:
            return
        self.compared(MONOTONIC)
        if offset < before[0]:
            self.report(
                MONOTONIC,
                f"At {seconds(event.time_us)} broker {broker} answered client {client}'s {event.f} from metadata "
                f"offset {offset}, after an answer from offset {before[0]} (event {before[1]}). The offset must "
                "never decrease.",
                event,
                (before[1],),
                node=broker,
            )

    def _check_topics(self, event: ev.DescribeTopics) -> None:
        offset = event.offset
        self.compared(COMMITTED)
        different = differences(event.topics, self._topics.at(offset))
        if different:
            self.report(
                COMMITTED,
                f"At {seconds(event.time_us)} broker {event.node_} answered {event.f} from metadata offset "
                f"{offset}. The answer differs from the committed metadata at that offset: {different}.",
                event,
                node=event.node_,
            )

    @handles(OK)
    def _check_write(self, event: ev.CreateTopic | ev.DeleteTopic) -> None:
        topic_id = event.topic_id or ""
        is_done = event.f == "create-topic" or topic_id in self.state.metadata.removed
        self.compared(ACKNOWLEDGED)
        if not is_done or self._names.get(topic_id) != event.key:
            self.report(
                ACKNOWLEDGED,
                f"At {seconds(event.time_us)} process {event.process}'s {event.f} of {event.key} (topic_id {topic_id}) "
                "was acknowledged, but no committed record makes that change. A write must be committed before it is "
                "acknowledged.",
                event,
            )


def differences(shown: Mapping[str, Any], committed: Mapping[str, Any]) -> str:
    """Describe up to three entries in which a response differs from the committed table; "" if there are none."""
    names = sorted(name for name in {**shown, **committed} if shown.get(name) != committed.get(name))
    return ", ".join(f"{name}: {shown.get(name)} instead of {committed.get(name)}" for name in names[:3])
