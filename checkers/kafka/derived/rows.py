"""Checks that state which a node keeps in memory, such as an index or a cache, equals what it is derived from.

`RowChecker` is the base class that compares the rows of a `derived-state` event with the expected ones. `Indexes`
checks the reports that bring those along, in their field `source`.

An index that is updated step by step equals a scan of the data that it indexes.

The history has neither a broker's metadata log nor the data of znodes, so the node reports the scan with the index.

*IndexMatchesSource.* Example: a voter truncates its log, and its epoch index keeps the removed epoch.

A ZooKeeper server's sessions are compared with the history: a tree has no session that was closed.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: `table/key` -> value
type Rows = dict[str, Any]

#: A message names at most this many rows.
_NAMED_ROWS = 3


class RowChecker(BaseChecker):
    """Reports the rows in which derived state differs from its source."""

    needs = frozenset({ev.DerivedState.F})

    def compare(
        self,
        rule: Rule,
        event: ev.DerivedState,
        rows: Mapping[str, Any],
        expected: Mapping[str, Any],
        source: str,
        is_on_one_branch: bool = False,
        exemptions: Iterable[Exemption] = (),
    ) -> None:
        """Count a check, and report it unless `rows` equals `expected`.

        source: where `expected` comes from.
        """
        self.compared(rule)
        if rows == expected or self.is_exempt(rule, exemptions, event):
            return
        names = sorted(name for name in {**rows, **expected} if rows.get(name) != expected.get(name))
        differences = [
            f"`{name}` is {rows.get(name, 'missing')} and should be {expected.get(name, 'absent')}"
            for name in names[:_NAMED_ROWS]
        ]
        if len(names) > _NAMED_ROWS:
            differences.append(f"{len(names) - _NAMED_ROWS} more rows differ")
        of_key = "" if event.key is None else f" of {event.key}"
        self.report(
            rule,
            f"At {seconds(event.time_us)} the derived state of node {event.node} ({event.what}{of_key}) "
            f"differs from {source}: {'; '.join(differences)}.",
            event,
            is_on_one_branch=is_on_one_branch,
            details=Details(row=tuple(names[0].split("/")) if names else ()),
        )


INDEX = Rule(
    "IndexMatchesSource",
    "Raft's epoch index and voters, ZooKeeper's ephemerals and sessions, and other indexes equal their source.",
    "KIP-595, Zab",
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class Indexes(RowChecker):
    """Checks that a node's in-memory indexes match the data that they are derived from.

    Each report costs time in proportion to its rows and to the number of sessions.
    """

    name = "derived-indexes"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (INDEX,)
    due = MappingProxyType({INDEX: ev.ControllerReady | ev.QuietEnd})
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: session -> the zxid that closed it
        self._closed: dict[int, int] = {}

    @handles()
    def _on_session(self, event: ev.ZkSession) -> None:
        if event.what == "closed":
            self._closed[event.session] = event.zxid

    @handles()
    def _on_report(self, event: ev.DerivedState) -> None:
        if event.source is None:
            return
        self.compare(INDEX, event, event.rows, event.source, "a scan of its source")
        if not event.sessions:
            return
        last_zxid = event.offset  # the last transaction that the server has applied
        closed = [
            session for session in event.sessions if session in self._closed and self._closed[session] <= last_zxid
        ]
        rows = {f"session/{session}": "open" for session in closed}
        self.compare(INDEX, event, rows, {}, "the transactions that it has applied")
