"""The input of the exact search: the committed transactions, what they read and wrote, and the level.

The exact search decides an isolation level by looking for an order of the writes to each key that explains all
reads. Example: T0 writes x = 1, and T1 reads it. Then `written` is [{x: 1}, {}] and `sources` is [{}, {x: 0}].
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.anomalies.transactions.observed import Observed
from fencepost.checkers.anomalies.transactions.transaction import Transaction
from fencepost.checkers.core.budget import Spend, paced
from fencepost.histories.event import OK

#: key -> a writer -> writers that are known to have written the key later.
KnownOrders = Mapping[Any, Mapping[int, Sequence[int]]]


class Level(NamedTuple):
    """An isolation level, named by the anomaly that it forbids.

    base: `NO_PREFIX_ORDER`, `NO_SNAPSHOT_ORDER` or `NO_SERIAL_ORDER`.
    variant: "", `PROCESS` (with session order) or `REALTIME` (with real time too).
    """

    base: str
    variant: str

    @property
    def kind(self) -> str:
        """The name of the anomaly."""
        return self.base + self.variant


@dataclass(frozen=True, slots=True)
class Problem:
    """Committed transactions in the order of their invocations. Numbers are indexes into `transactions`.

    sources: for each transaction, key -> the transaction whose version it read, or INITIAL.
    written: for each transaction, key -> the last value that it wrote.
    known: the order of writes that lists show, or that the user's options give.
    """

    transactions: list[Transaction]
    sources: list[dict[Any, int]]
    written: list[dict[Any, Any]]
    known: KnownOrders

    def restricted(self, members: Iterable[int], spend: Spend) -> Problem:
        """Return the problem of these transactions alone, without their reads of other transactions' writes.

        That only removes constraints. So if the result has no order, this problem has none.
        """
        kept = sorted(members)
        number = {INITIAL: INITIAL} | {old: new for new, old in enumerate(kept)}
        sources = [
            {key: number[source] for key, source in self.sources[old].items() if source in number}
            for old in paced(kept, spend)
        ]
        known: dict[Any, dict[int, list[int]]] = {}
        for old in paced(kept, spend):
            for key in self.written[old]:
                if key in self.known:
                    known.setdefault(key, {})[number[old]] = _next_members(self.known[key], old, number)
        return Problem([self.transactions[old] for old in kept], sources, [self.written[old] for old in kept], known)

    def has_choices(self) -> bool:
        """Whether the known order of some key's writers is not one chain."""
        # Count the chains of each key: one for each writer, less one for each writer that continues a chain.
        ends: Counter[Any] = Counter(key for written in self.written for key in written)
        for key, later in self.known.items():
            ends[key] -= len({following[0] for following in later.values() if len(following) == 1})
        return any(count > 1 for count in ends.values())


def _next_members(later: Mapping[int, Iterable[int]], node: int, number: Mapping[int, int]) -> list[int]:
    """Return the nearest successors of `node` among the transactions that a restricted problem keeps.

    later: transaction -> its direct successors. The search passes through those that are not kept.
    number: the old index of each kept transaction -> its new index, which the result uses.
    """
    found, visited, stack = [], {node}, [node]
    while stack:
        for following in later.get(stack.pop(), ()):
            if following not in visited:
                visited.add(following)
                if following in number:
                    found.append(number[following])
                else:
                    stack.append(following)
    return found


def problem_of(seen: Observed, known: KnownOrders, spend: Spend) -> Problem:
    """Return the problem of a history whose reads are all repeatable and of committed versions.

    An indeterminate transaction that no read shows is left out: to assume that it aborted can only help.
    """
    sources = [{read.key: read.source for read in reads} for reads in paced(seen.reads, spend)]
    whole = Problem(seen.transactions, sources, seen.written, known)
    # `seen.observed` has, for each transaction, the writers whose values it read.
    shown = {writer for observed in seen.observed for writer in observed}
    committed = [node for node, transaction in enumerate(seen.transactions) if transaction.type == OK or node in shown]
    return whole if len(committed) == len(sources) else whole.restricted(committed, spend)
