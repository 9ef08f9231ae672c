"""Which transactions each transaction observed, and one order of all transactions that agrees with that.

A transaction *observes* another if one of its reads shows a write of the other. A register shows one write; a list
shows every append in it.

The checks of read atomic and causal consistency, and the exact search for stronger levels, start from this index.
Transactions are numbered by their place among those that did not fail. INITIAL is the source of the initial state.
"""

from collections.abc import Mapping, Sequence
from math import inf
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.transactions.observations import INITIAL, Observations
from fencepost.checkers.core.budget import Spend, paced
from fencepost.histories.event import OK


class CommittedRead(NamedTuple):
    """A read of a committed transaction. `reader` and `source` are indexes into `Observations.possible`."""

    reader: int
    key: Any
    value: Any
    source: int


class Observed:
    """The externally visible reads and writes of a history. Each list has one entry per transaction.

    written: key -> the last value that it wrote.
    reads: its reads, in order, except reads of its own register writes and of unknown values.
    observed: each transaction that it observed -> the index in `reads` of the first read that shows it.
    previous: the previous `ok` transaction of its process, or None. An indeterminate transaction may take effect at any
    later time, so nothing follows it in its process.
    """

    def __init__(self, history: Observations, spend: Spend) -> None:
        self.transactions = history.possible
        self.written = history.written
        self._spend = spend
        self._parents: dict[bool, list[list[int]]] = {}
        self._orders: dict[bool, list[int]] = {}
        self.reads: list[list[CommittedRead]] = [[] for _ in self.transactions]
        self.observed: list[dict[int, int]] = [{} for _ in self.transactions]
        for node, key, value, source in paced(history.reads, spend):
            reads = self.reads[node]
            if type(value) is tuple:
                source = self._observe_all(history, node, key, value)
            elif source is not None and source != INITIAL and source != node:
                self.observed[node].setdefault(source, len(reads))
            if source is not None and source != node:
                reads.append(tuple.__new__(CommittedRead, (node, key, value, source)))  # twice as fast as Read(...)
        self.previous: list[int | None] = []
        last: dict[Any, int] = {}
        for node, transaction in enumerate(self.transactions):
            self.previous.append(last.get(transaction.process))
            if transaction.type == OK:
                last[transaction.process] = node

    def _observe_all(self, history: Observations, node: int, key: Any, value: Any) -> int | None:
        """Record the writers that a list shows, and return the source. None if it has an unknown element."""
        writers = history.writers.get(key, {})
        try:
            shown = [writers[element] for element in history.seen(value)]
        except KeyError:
            return None
        others = [writer for writer in shown if writer != node]
        for writer in others:
            self.observed[node].setdefault(writer, len(self.reads[node]))
        if others:
            return others[-1]
        return node if shown else INITIAL

    def parents(self, sessions: bool) -> list[list[int]]:
        """For each transaction those that it observed and, with `sessions`, the previous one of its process."""
        if sessions not in self._parents:
            self._parents[sessions] = [
                [*observed, previous] if sessions and previous is not None else list(observed)
                for observed, previous in zip(self.observed, self.previous, strict=True)
            ]
        return self._parents[sessions]

    def order(self, sessions: bool, overwritten: Mapping[int, list[int]] | None = None) -> list[int]:
        """Sort the transactions so that each follows its parents and those that it overwrote; empty on a cycle.

        The result stays close to the completion order, which is usually close to the commit order.
        """
        if overwritten:
            earlier = [[*some, *overwritten.get(node, ())] for node, some in enumerate(self.parents(sessions))]
            return self._sorted(earlier)
        if sessions not in self._orders:
            self._orders[sessions] = self._sorted(self.parents(sessions))
        return self._orders[sessions]

    def _sorted(self, earlier: Sequence[list[int]]) -> list[int]:
        """Sort topologically by an iterative depth-first search. A parent that is still on the stack means a cycle."""
        completions = [inf if transaction.ret is None else transaction.ret for transaction in self.transactions]
        order: list[int] = []
        finished: list[bool | None] = [None] * len(earlier)  # None until it is visited
        for root in paced(sorted(range(len(earlier)), key=completions.__getitem__), self._spend):
            if finished[root]:
                continue
            finished[root] = False
            stack = [(root, iter(earlier[root]))]
            while stack:
                node, rest = stack[-1]
                for parent in rest:
                    if finished[parent] is None:
                        finished[parent] = False
                        stack.append((parent, iter(earlier[parent])))
                        break
                    if not finished[parent]:
                        return []
                else:
                    finished[node] = True
                    order.append(stack.pop()[0])
        return order
