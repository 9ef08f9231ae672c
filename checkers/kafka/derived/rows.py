"""The base class of the checkers that compare the rows of a `derived-state` with the rows of its source."""

from collections.abc import Mapping
from typing import Any

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.histories.durations import seconds
from fencepost.histories.vocabulary import DerivedState

#: `table/key` -> value
Rows = dict[str, Any]

#: A message names at most this many rows.
_NAMED_ROWS = 3


class RowChecker(BaseChecker):
    """Reports the rows in which derived state differs from its source."""

    needs = frozenset({DerivedState.F})

    def compare(
        self, rule: Rule, event: DerivedState, rows: Mapping[str, Any], expected: Mapping[str, Any], source: str
    ) -> None:
        """Report a violation unless `rows` equals `expected`. source: where `expected` comes from, for the message."""
        if rows == expected:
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
        )
