"""Which transactions each transaction observed, and one order of all transactions that agrees with that.

A transaction *observes* another if one of its reads shows a write of the other. A register shows one write; a list
shows every append in it. The *source* of a read is the last other transaction whose write it shows.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.transactions.observations import Observations
from fencepost.checkers.anomalies.transactions.transaction import READ
from fencepost.checkers.core.pace import Spend, paced
from fencepost.histories.event import OK

#: The source of a read of the initial state.
INITIAL = -1


class Read(NamedTuple):
    """A read of a committed transaction. `reader` and `source` are indexes into `Observations.possible`."""

    reader: int
    key: Any
    value: Any
    source: int


class Observed:
    """The externally visible reads and writes of a history. Each list has one entry per transaction.

    reads: its reads, in order, except reads of its own register writes and of unknown values.
    observed: each transaction that it observed -> the index in `reads` of the first read that shows it.
    written: key -> the last value that it wrote.
    previous: the previous `ok` transaction of its process, or None. An indeterminate transaction may take effect at any
    later time, so nothing follows it in its process.
    """

    def __init__(self, history: Observations, spend: Spend) -> None:
        self.transactions = history.possible
        self.reads: list[list[Read]] = []
        self.observed: list[dict[int, int]] = []
        self.written: list[dict[Any, Any]] = []
        self.previous: list[int | None] = []
        last: dict[Any, int] = {}
        for node, transaction in enumerate(paced(self.transactions, spend)):
            self._add(history, node)
            self.previous.append(last.get(transaction.process))
            if transaction.type == OK:
                last[transaction.process] = node

    def _add(self, history: Observations, node: int) -> None:
        reads: list[Read] = []
        observed: dict[int, int] = {}
        written: dict[Any, Any] = {}
        for f, key, value in self.transactions[node].operations:
            if f != READ:
                written[key] = value
                continue
            writers = history.writers.get(key, {})
            try:
                shown = [writers[element] for element in history.seen(value)]
            except KeyError:
                continue
            others = [writer for writer in shown if writer != node]
            if others or not shown:
                for writer in others:
                    observed.setdefault(writer, len(reads))
                reads.append(Read(node, key, value, others[-1] if others else INITIAL))
        self.reads.append(reads)
        self.observed.append(observed)
        self.written.append(written)

    def parents(self, sessions: bool) -> list[list[int]]:
        """For each transaction those that it observed and, with `sessions`, the previous one of its process."""
        return [
            [*observed, previous] if sessions and previous is not None else list(observed)
            for observed, previous in zip(self.observed, self.previous, strict=True)]

    def order(self, parents: Sequence[list[int]], overwritten: Mapping[int, list[int]], spend: Spend) -> list[int]:
        """Sort the transactions so that each follows its parents and those that it overwrote; empty on a cycle.

        The result stays close to the completion order, which is usually close to the commit order.
        """
        def completion(node: int) -> tuple[bool, int]:
            ret = self.transactions[node].ret
            return ret is None, ret or 0

        def earlier(node: int) -> Iterator[int]:
            return iter([*parents[node], *overwritten.get(node, ())])

        order: list[int] = []
        finished: dict[int, bool] = {}
        roots: Iterable[int] = sorted(range(len(parents)), key=completion)
        for root in paced(roots, spend):
            if root in finished:
                continue
            finished[root] = False
            stack = [(root, earlier(root))]
            while stack:
                node, rest = stack[-1]
                for parent in rest:
                    if parent not in finished:
                        finished[parent] = False
                        stack.append((parent, earlier(parent)))
                        break
                    if not finished[parent]:
                        return []
                else:
                    finished[node] = True
                    order.append(stack.pop()[0])
        return order
