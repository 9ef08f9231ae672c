"""Compares the caches of ZooKeeper mode with the znodes: a controller's context, and a broker's metadata cache.

*MetadataMatchesRecords.* In ZooKeeper mode, caches have no offset and follow the znodes with a delay. So a cache is
compared only in what has not changed for some time, and at three moments:

- A broker begins to serve. It must know the ACLs and the brokers' settings that are older than its process.
- A new controller is ready. It has read all znodes, so it must know what is older than its election.
- The run ends. The faults are over, so each cache must know what is older than a second.

*MetadataMatchesRecords.* Between these moments, SettingsBoundedTime limits the delay of settings and ACLs. A change
whose writer may have died before its notification is counted as `not-observed`, until the broker restarts.

A cache is reported as rows with names like paths, such as `config/topic/orders/retention.ms` (see `metadata_replay`).
"""

from collections.abc import Collection, Mapping
from itertools import takewhile
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.derived.broker_caches import BROKER_CACHE, cut_off
from fencepost.checkers.kafka.derived.metadata import METADATA
from fencepost.checkers.kafka.derived.metadata_replay import MetadataReplay
from fencepost.checkers.kafka.derived.rows import RowChecker, Rows
from fencepost.checkers.kafka.recovery.liveness import GRACE_US
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_changes import Change, ZnodeChanges, mirrored_path
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

_CONTEXT = "controller context"
_CACHE = "metadata cache"
#: A broker's cache has the live brokers without their epochs.
_UNKNOWN_EPOCH = -1
#: The prefixes of the rows that mirror znodes. A broker reads the settings of only the topics that it hosts.
_NOTIFIED = ("config/broker/", "acl/")
_MIRRORED = {
    _CONTEXT: ("broker/", "topic/", "replicas/", "leadership/"),
    _CACHE: ("broker/", "topic/", "topic name/", "partition count/", "replicas/", *_NOTIFIED),
}


class _Known(NamedTuple):
    """The part of the metadata that a cache must be up to date with.

    prefixes: the rows whose names begin with one of these are compared.
    until_us: the cache must reflect their changes up to this time.
    unsettled: the rows that are left out.
    """

    prefixes: tuple[str, ...]
    until_us: int
    unsettled: set[str]


class ZkCaches(RowChecker):
    """Checks that the caches of ZooKeeper-mode controllers and brokers match the znodes.

    Each report costs time in proportion to its rows.
    """

    name = "derived-caches"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (METADATA,)
    due = MappingProxyType({METADATA: ev.ControllerReady})
    views = (View.ZOOKEEPER,)
    consumes = frozenset({ev.DeleteTopic.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == "zk"

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._replay = MetadataReplay(on_zookeeper=True)
        self._claims: dict[int | None, Event] = {}
        #: The reports that the next `controller-ready` or `quiet-end` checks.
        self._reports: list[ev.DerivedState] = []
        self._changes = ZnodeChanges(header, state.timeline)

    @handles()
    def _on_running(self, event: ev.BrokerState) -> None:
        """A broker reads the znodes before it runs, from a server that has applied the creation of its session."""
        if event.state == "RUNNING" and (
            start := self.state.timeline.last(event.index, ev.NodeStarted, node=event.node)
        ):
            report = self.state.timeline.last(event.index, ev.DerivedState, node=event.node)
            if report is not None and report.what == BROKER_CACHE and report.index > start.index:
                self._check(report, self._known_until(_NOTIFIED, start.time_us))

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        self._replay.take(event, self.state.metadata)

    @handles()
    def _on_report(self, event: ev.DerivedState) -> None:
        if event.what in _MIRRORED:
            self._reports.append(event)

    @handles()
    def _on_claimed(self, event: ev.ControllerClaimed) -> None:
        self._claims[event.node] = event

    @handles()
    def _on_change(self, event: Change) -> None:
        self._changes.take(event)

    # --- what a cache must know -----------------------------------------------------------------------------------

    @handles()
    def _check_reports(self, event: ev.ControllerReady | ev.QuietEnd | ev.MigrationStep) -> None:
        # Earlier releases report the caches at each step of a migration too.
        if not isinstance(event, ev.MigrationStep):
            for report in self._reports:
                is_ready = isinstance(event, ev.ControllerReady)
                until_us = self._claims[event.node].time_us if is_ready else event.time_us - GRACE_US
                self._check(report, self._known_until(_MIRRORED[report.what], until_us))
        self._reports.clear()

    def _known_until(self, prefixes: tuple[str, ...], until_us: int) -> _Known:
        later = takewhile(lambda change: change.event.time_us >= until_us, reversed(self._replay.changes))
        return _Known(prefixes, until_us, {change.name for change in later})

    # --- the comparison -------------------------------------------------------------------------------------------

    def _check(self, report: ev.DerivedState, known: _Known) -> None:
        """Compare a reported cache with the znodes.

        If each row that differs has a known reason, the check is skipped.
        """
        being_deleted = self._rows_being_deleted()
        prefixes = known.prefixes
        if self.header.is_migration and self.state.timeline.is_quorum_in_control:
            # A broker in KRaft mode has no znode. `BrokerCaches` compares these rows with the quorum's registrations.
            prefixes = tuple(prefix for prefix in prefixes if prefix != "broker/")
        if report.what == _CACHE:
            hosted = self._hosted_topics(report.node, known.unsettled.union(being_deleted))
            prefixes += tuple(f"config/topic/{topic}/" for topic in hosted)
        rows = _only(report.rows, prefixes, known.unsettled)
        expected = _only(self._replay.rows, prefixes, known.unsettled)
        if report.what == _CACHE:
            expected |= {name: _UNKNOWN_EPOCH for name in expected if name.startswith("broker/")}
        different = sorted(name for name in {*rows, *expected} if rows.get(name) != expected.get(name))
        left = [name for name in different if name not in being_deleted]
        wrong = [
            name for name in left if report.what != _CACHE or not self._may_have_missed(name, report, known.until_us)
        ]
        if left and not wrong:
            self.skip(METADATA, NOT_OBSERVED)
            return
        if different and not left:
            self.compared(METADATA)
            name = being_deleted[different[0]]
            if self.is_exempt(METADATA, exemptions.deleted_topic(self.state, name), report, topic_of(name)):
                return
        shown = [{name: side[name] for name in wrong or different if name in side} for side in (rows, expected)]
        self.compare(METADATA, report, shown[0], shown[1], "the znodes", exemptions=cut_off(self.state, report.node))

    def _may_have_missed(self, row: str, report: ev.DerivedState, due_us: int) -> bool:
        """Whether the broker may have had no reason to read the row's znode since its last change."""
        table, kind, *parts = row.split("/")
        if table not in ("acl", "config"):
            return False
        path = mirrored_path(":".join(parts[-2:]), True) if table == "acl" else mirrored_path(f"{kind}:{parts[0]}")
        change = next((change.event for change in reversed(self._replay.changes) if change.name == row), None)
        if change is None or not self._changes.may_be_unannounced(path, change, due_us):
            return False
        # A broker that starts may read from a ZooKeeper server that lags, until the ensemble drops that server.
        lag_us = self.header.recovery_us.get("quorum", 0)
        start = self.state.timeline.last(report.index, ev.NodeStarted, node=report.node)
        return start is None or start.time_us <= change.time_us + lag_us

    def _rows_being_deleted(self) -> dict[str, str]:
        """Return the rows of the topics whose deletion was requested, each with the name of such a topic's log.

        A topic's znodes are deleted one by one, and only the last deletion has a record.
        """
        names: dict[str, str] = {}
        for topic_id, created in self.state.metadata.created.items():
            topic = self._replay.rows.get(f"topic name/{topic_id}")
            if topic is not None and self.state.requests.is_deletion_requested(topic, topic_id, created):
                rows = (name for name in self._replay.rows if name.endswith((topic_id, f"topic/{topic}")))
                names.update(dict.fromkeys(rows, f"{topic}-0/{topic_id}"))
        return names

    def _hosted_topics(self, broker: int, changed: Collection[str]) -> list[str]:
        return [
            topic_of(name)
            for name, state in self.state.metadata.partitions.items()
            if broker in state.replicas and f"replicas/{name}" not in changed
        ]


def _only(rows: Mapping[str, Any], prefixes: tuple[str, ...], changed: Collection[str]) -> Rows:
    return {name: value for name, value in rows.items() if name.startswith(prefixes) and name not in changed}
