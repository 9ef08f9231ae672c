"""Checks the clients' reads of topics, settings, quotas, credentials and ACLs.

Examples of violations:

- CommittedMetadataRead: `describe-topics` at offset 40 lists "orders", which was removed at offset 35.
- MonotonicMetadataRead: a broker answers from offset 40, restarts, and answers the same client from offset 30. A
  correct broker serves no client before it has applied its new registration, which has a later offset.

*CommittedMetadataRead.* A KRaft broker returns the entries at the offset that it names, and names no older offset than
it had applied when the read began. A ZooKeeper-mode broker returns settings as its ZooKeeper server had them.

*MonotonicMetadataRead.* A ZooKeeper-mode broker names no offset, so the order of its reads is not checked.
"""

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.registers.committed import Kind, Registers
from fencepost.checkers.kafka.registers.effects import resource_of
from fencepost.checkers.kafka.registers.rules import COMMITTED, MONOTONIC
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_writes import read_offsets
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.zxids import QUORUM_BASE

_Read = ev.DescribeTopics | ev.EntriesRead


class _ReadChecker(BaseChecker):
    """Keeps the committed versions of all entries, and the start of each read."""

    claim = ClaimKind.METADATA_CONSISTENCY
    needs = frozenset({ev.MetadataApplied.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._registers = Registers()
        #: process -> the index of its read's invocation
        self._invoked: dict[int, int] = {}

    def _apply(self, event: ev.MetadataApplied) -> None:
        for offset, kind, fields in self.state.metadata.new_records:
            if not kind.startswith("Partition"):  # No read returns assignments.
                self._registers.apply(event, offset, kind, fields, event.node in self.header.zookeepers)

    @handles(INVOKE)
    def _on_invocation(self, event: _Read) -> None:
        self._invoked[event.process] = event.index

    def _compare(self, event: _Read, offsets: Sequence[int], where: str) -> None:
        """Report a response unless it equals the committed entries at one of these offsets."""
        if isinstance(event, ev.DescribeTopics):
            shown, kind, resource = event.topics, Kind.TOPIC, ""
        else:
            kind = Kind.ACL if isinstance(event, ev.DescribeAcls) else Kind.SETTING
            shown, resource = event.entries, resource_of(event)
        self.compared(COMMITTED)
        if all(differences(shown, self._registers.table_at(kind, resource, offset)) for offset in offsets):
            different = differences(shown, self._registers.table_at(kind, resource, offsets[0]))
            self._report(event, f"with a state that was not committed {where}: {different}")

    def _report(self, event: _Read, how: str) -> None:
        read = event.f if event.key is None else f"{event.f} of {event.key}"
        message = f"At {seconds(event.time_us)} broker {event.node_} answered {read} {how}"
        self.report(COMMITTED, message, event, node=event.node_)


class ZooKeeperReads(_ReadChecker):
    """Checks the settings and ACLs that ZooKeeper-mode brokers return against the znodes."""

    name = "zookeeper-metadata-reads"
    rules = (COMMITTED,)
    due = MappingProxyType({COMMITTED: ev.EntriesRead})
    views = (View.ZOOKEEPER,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.zookeepers)

    def is_due(self, event: Event) -> bool:
        return event.type == OK and isinstance(event, ev.EntriesRead) and event.offset < 0

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        self._apply(event)

    @handles(OK)
    def _on_read(self, event: ev.EntriesRead) -> None:
        if event.offset >= 0:
            return
        offsets = [self.state.metadata.next_offset]
        if isinstance(event, ev.DescribeAcls):
            # They come from the broker's cache. `broker_caches` checks how old that may be.
            acls = self._registers.entries(Kind.ACL, event.key)
            offsets += [version.offset for acl in acls for version in self._registers.versions(acl)]
            self._compare(event, offsets, "in ZooKeeper")
            return
        kind, _, name = resource_of(event).partition(":")
        path, start = f"/config/{kind}s/{name or '<default>'}", self._invoked[event.process]
        read = read_offsets(self.state.timeline, path, start, event.index, event.node_)
        self._compare(event, read or offsets, "on its ZooKeeper server")


class MetadataReads(_ReadChecker):
    """Checks the reads that KRaft brokers answer.

    Their contents are checked at the end, because a broker may apply a record before a controller reports it.
    """

    name = "metadata-reads"
    rules = (COMMITTED, MONOTONIC)
    due = MappingProxyType({COMMITTED: _Read})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: A process id modulo this number is its client.
        self._clients = max(1, len(header.clients))
        self._reads: list[_Read] = []
        #: (client, broker) -> offset and event of its last read
        self._last: dict[tuple[int, int], tuple[int, int]] = {}

    def is_due(self, event: Event) -> bool:
        return event.type == OK and isinstance(event, _Read) and self._is_of_kraft(event)

    def _is_of_kraft(self, event: _Read) -> bool:
        return event.offset >= 0 or not self.header.zookeepers

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if self.state.branches.is_new_after_fork(event):  # It may reuse the offsets that earlier reads name.
            self._check_reads()
        self._apply(event)

    @handles(OK)
    def _on_read(self, event: _Read) -> None:
        if self._is_of_kraft(event):
            self._check_order(event, event.process % self._clients)
            self._check_age(event)
            self._reads.append(event)

    def _check_reads(self) -> None:
        for event in self._reads:
            self._compare(event, [event.offset], f"at metadata offset {event.offset % QUORUM_BASE}")
        self._reads.clear()

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._reads)

    def finish(self) -> Result:
        self._check_reads()
        return super().finish()

    def _check_age(self, event: _Read) -> None:
        earlier = self.state.timeline.earlier(self._invoked.get(event.process, 0), ev.MetadataApplied, node=event.node_)
        applied = next((applied.end_offset - 1 for applied in earlier if applied.role == "broker"), -1)
        if event.offset < applied:
            named, known = event.offset % QUORUM_BASE, applied % QUORUM_BASE
            self._report(event, f"from metadata offset {named}, although it had applied offset {known}")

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


def differences(shown: Mapping[str, Any], committed: Mapping[str, Any]) -> str:
    """Describe up to three entries in which a response differs from the committed table; "" if there are none."""
    names = sorted(name for name in {**shown, **committed} if shown.get(name) != committed.get(name))
    return ", ".join(f"{name}: {shown.get(name)} instead of {committed.get(name)}" for name in names[:3])
