"""Compares the cache of a ZooKeeper-mode broker with a replay of what has reached that broker.

*MetadataMatchesRecords.* The cache of a ZooKeeper-mode broker has no offset. It must equal the UpdateMetadata requests
that its process has accepted, and the settings and ACLs that it has read. So a refused request must have changed
nothing. The cache is compared when the broker begins to serve, before a new controller's first request, after each
refused request, and when the process or the run ends.

*MetadataMatchesRecords.* Until the run ends, such a cache may keep a topic that a new controller no longer lists, and
the settings of a deleted topic. Each partition state that it is sent must have been committed.

*CommittedMetadataRead.* A ZooKeeper-mode broker lists the topics and ACLs that its cache must have had during the read.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import takewhile
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.derived.metadata import METADATA
from fencepost.checkers.kafka.derived.rows import RowChecker, Rows
from fencepost.checkers.kafka.recovery.liveness import GRACE_US
from fencepost.checkers.kafka.registers.reads import differences
from fencepost.checkers.kafka.registers.rules import COMMITTED
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

BROKER_CACHE = "broker cache"
_LEADER_DURING_DELETE = -2
#: The values that a row may have, the expected one first. None means that it is absent.
type _Allowed = tuple[Any, ...]
_ABSENT: _Allowed = (None,)
_Receipt = ev.UpdateAccepted | ev.SettingsReceived | ev.AclsReceived | ev.NodeStarted


class _Cache:
    """The rows that one broker's cache may have."""

    def __init__(self) -> None:
        self.rows: dict[str, _Allowed] = {"controller": (-1,)}
        #: (index of an event, a row that it has changed, the row's values until then)
        self._changes: list[tuple[int, str, _Allowed]] = []
        self._index = 0
        self._brokers: Iterable[int] = ()

    def take(self, event: _Receipt) -> None:
        self._index = event.index
        if isinstance(event, ev.UpdateAccepted):
            self._update(event)
        elif isinstance(event, ev.SettingsReceived):
            prefix = f"config/{event.key.replace(':', '/', 1)}/"
            self._replace(prefix, "", {prefix + name: value for name, value in event.settings.items()})
        elif isinstance(event, ev.AclsReceived):
            self._replace(*_acl_rows(event.key, event.acls))
        else:
            self._replace("", "", {"controller": -1})
            self._brokers = ()

    def since(self, index: int) -> dict[str, _Allowed]:
        """Return the values that each row may have had from that event on."""
        rows = dict(self.rows)
        for _, name, before in takewhile(lambda change: change[0] > index, reversed(self._changes)):
            rows[name] = rows.get(name, _ABSENT) + before
        return rows

    def _set(self, name: str, *allowed: Any) -> None:
        before = self.rows.get(name, _ABSENT)
        if allowed != before:
            self._changes.append((self._index, name, before))
            self.rows[name] = allowed
            if allowed == _ABSENT:
                del self.rows[name]

    def _replace(self, prefix: str, suffix: str, rows: Rows) -> None:
        for name, value in {**dict.fromkeys(_names(self.rows, prefix, suffix)), **rows}.items():
            self._set(name, value)

    def _may_drop(self, names: Iterable[str]) -> None:
        for name in names:
            if None not in self.rows[name]:
                self._set(name, *self.rows[name], None)

    def _update(self, event: ev.UpdateAccepted) -> None:
        self._set("controller", event.controller)
        if event.brokers != self._brokers:
            self._brokers = event.brokers
            # The request has no epochs or incarnations of brokers.
            self._replace("broker/", "", {f"broker/{broker}": -1 for broker in event.brokers})
            self._replace(
                "broker state/", "", {f"broker state/{broker}": ["", False, False] for broker in event.brokers}
            )
        if event.topics is not None:
            for name in _names(self.rows, "topic/", ""):
                if event.topics.get(topic := name.removeprefix("topic/")) != self.rows[name][0]:
                    self._may_forget(topic, self.rows[name][0])
        for topic, topic_id, index, leadership, assignment in event.partitions:
            known = self.rows.get(f"topic/{topic}", _ABSENT)[0]
            if leadership[0] == _LEADER_DURING_DELETE:
                if known is not None:
                    self._delete(topic, known, index)
                continue
            if known not in (None, topic_id):
                self._replace("", f"/{known}", {})
            self._set(f"topic/{topic}", topic_id)
            self._set(f"topic name/{topic_id}", topic)
            count = f"partition count/{topic_id}"
            self._set(count, *[max(before or 0, index + 1) for before in self.rows.get(count, _ABSENT)])
            self._set(f"leadership/{topic}-{index}/{topic_id}", leadership)
            self._set(f"replicas/{topic}-{index}/{topic_id}", assignment)

    def _may_forget(self, topic: str, topic_id: str) -> None:
        settings = _names(self.rows, f"config/topic/{topic}/", "")
        self._may_drop([f"topic/{topic}", *_names(self.rows, "", f"/{topic_id}"), *settings])

    def _delete(self, topic: str, topic_id: str, index: int) -> None:
        """Remove a partition. The topic goes with its last one."""
        self._replace("", f"/{topic}-{index}/{topic_id}", {})
        left = _names(self.rows, "replicas/", f"/{topic_id}")
        if all(None in self.rows[name] for name in left):
            self._may_forget(topic, topic_id)
        if not left:
            self._replace("", f"/{topic_id}", {f"topic/{topic}": None})


class BrokerCaches(RowChecker):
    """Checks the caches of ZooKeeper-mode brokers, and the reads that they answer."""

    name = "broker-caches"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (METADATA, COMMITTED)
    due = MappingProxyType({METADATA: ev.UpdateAccepted})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.zookeepers)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._has_receipts = ev.UpdateAccepted.F in (header.observations or ())
        self._caches: dict[int, _Cache] = defaultdict(_Cache)
        #: process -> the index of its read's invocation
        self._invoked: dict[int, int] = {}
        #: The (partition, leader, leader epoch, ISR) that were committed, and the first update that has sent each.
        self._committed: set[tuple[str, int, int, frozenset[int]]] = set()
        self._sent: dict[tuple[str, int, int, frozenset[int]], ev.UpdateAccepted] = {}
        #: The last report of each cache, and when each broker's registration has last changed.
        self._reports: dict[int, ev.DerivedState] = {}
        self._changed_us: dict[int, int] = {}

    @handles()
    def _on_receipt(self, event: _Receipt) -> None:
        self._caches[event.node].take(event)

    @handles()
    def _on_update(self, event: ev.UpdateAccepted) -> None:
        for topic, topic_id, index, (leader, epoch, _, isr), _ in event.partitions:
            if leader != _LEADER_DURING_DELETE:
                self._sent.setdefault((identity(f"{topic}-{index}", topic_id), leader, epoch, frozenset(isr)), event)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is None:
            return
        self._changed_us.update((change.broker, event.time_us) for change in changes.brokers)
        for change in changes.partitions:
            if (state := change.after) is not None:
                self._committed.add((change.partition, state.leader, state.leader_epoch, frozenset(state.isr)))

    @handles()
    def _on_report(self, event: ev.DerivedState) -> None:
        if event.what == "metadata cache":
            self._reports[event.node] = event
        if event.what == BROKER_CACHE:
            expected = _nearest(event.rows, self._caches[event.node].rows)
            self.compare(METADATA, event, event.rows, expected, "the updates that it has accepted")
        elif event.what == "metadata cache" and not self._has_receipts:
            self.skip(METADATA, NOT_OBSERVED)

    @handles()
    def _check_live_brokers(self, event: ev.QuietEnd) -> None:
        """At the end of a run in the middle of a migration, a cache has the brokers that the quorum has unfenced."""
        if not self.state.timeline.is_quorum_in_control:
            return
        unsettled = {broker for broker, time_us in self._changed_us.items() if time_us >= event.time_us - GRACE_US}
        known = [broker for broker in self.state.metadata.brokers if broker not in unsettled]
        expected = {f"broker/{broker}": -1 for broker in known if not self.state.metadata.brokers[broker].fenced}
        for report in (report for report in self._reports.values() if report.time_us == event.time_us):
            names = set(_names(report.rows, "broker/", "")) - {f"broker/{broker}" for broker in unsettled}
            rows = {name: report.rows[name] for name in sorted(names)}
            source = "the registrations with the quorum"
            self.compare(METADATA, report, rows, expected, source, exemptions=cut_off(self.state, report.node))

    @handles(INVOKE, OK)
    def _on_read(self, event: ev.DescribeTopics | ev.DescribeAcls) -> None:
        if event.type == INVOKE:
            self._invoked[event.process] = event.index
        elif event.offset < 0 and not self._has_receipts:
            self.skip(COMMITTED, NOT_OBSERVED)
        elif event.offset < 0:
            self._check_read(event)

    def _check_read(self, event: ev.DescribeTopics | ev.DescribeAcls) -> None:
        if isinstance(event, ev.DescribeTopics):
            prefix, suffix, shown = "topic/", "", {f"topic/{name}": topic for name, topic in event.topics.items()}
        else:
            prefix, suffix, shown = _acl_rows(event.key, [acl.rsplit(" ", 2) for acl in event.entries])
        rows = self._caches[event.node_].since(self._invoked[event.process])
        self.compared(COMMITTED)
        if different := differences(
            shown, _nearest(shown, {name: rows[name] for name in _names(rows, prefix, suffix)})
        ):
            self.report(
                COMMITTED,
                f"At {seconds(event.time_us)} broker {event.node_} answered {event.f} with a state that differs from "
                f"the updates that it had accepted: {different}",
                event,
                node=event.node_,
            )

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._sent)

    def finish(self) -> Result:
        """Check the states that were sent. A busy KRaft controller sends them before it reports them as applied."""
        self.compared(METADATA, len(self._sent))
        for state, event in self._sent.items():
            partition, leader, epoch, isr = state
            if state not in self._committed:
                self.report(
                    METADATA,
                    f"At {seconds(event.time_us)} controller {event.controller} told broker {event.node} that "
                    f"{key_of(partition)} has the leader {leader} and the ISR {sorted(isr)} in leader epoch {epoch}. "
                    "No such state was committed",
                    event,
                    key=key_of(partition),
                )
        self._sent.clear()
        return super().finish()


def cut_off(state: SharedState, broker: int) -> Iterator[Exemption]:
    """Yield the exemptions of a broker that no news can reach any more."""
    yield from exemptions.failed_node(state, broker)
    yield from exemptions.no_majority(state)


def _names(rows: Iterable[str], prefix: str, suffix: str) -> list[str]:
    return [name for name in rows if name.startswith(prefix) and name.endswith(suffix)]


def _acl_rows(resource: str, acls: Iterable[Iterable[str]]) -> tuple[str, str, Rows]:
    """Return the prefix and the suffix of the rows of a resource's ACLs, and these rows."""
    suffix = f"/{resource.replace(':', '/', 1)}"
    return "acl/", suffix, {f"acl/{'/'.join(acl)}{suffix}": True for acl in acls}


def _nearest(rows: Mapping[str, Any], allowed: Mapping[str, _Allowed]) -> Rows:
    """Return the allowed rows that differ least from these."""
    nearest = {name: rows.get(name) if rows.get(name) in values else values[0] for name, values in allowed.items()}
    return {name: value for name, value in nearest.items() if value is not None}
