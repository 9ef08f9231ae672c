"""Explains the anomalies that `weak_levels` finds.

A transaction is *visible* to another that has read one of its writes, or that follows it in its session. For causal
consistency, a chain of such steps counts too. `parents` has these steps: for each transaction, those that it directly
follows. The weak levels demand that a read misses no write of a visible transaction.

`missed` explains a read that plainly lacks such a write. `cycle` explains reads of registers that force the writes into
a circular order.

Transactions are numbers. `seen.written[t]` has the last value that t wrote to each key, and `seen.observed[t]` maps
each writer that t saw to the index of that read in `seen.reads[t]`. A read's `source` is the writer of its value.
Each sentence is also recorded as a step for the JSON report.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any

from fencepost.checkers.anomalies.report import CONTRADICTION, Anomaly
from fencepost.checkers.anomalies.transactions.consistency import CAUSALITY, FRACTURED, NONMONOTONIC, PROCESS
from fencepost.checkers.anomalies.transactions.graph import PROCESS as PROCESS_EDGE
from fencepost.checkers.anomalies.transactions.observed import CommittedRead, Observed
from fencepost.checkers.anomalies.transactions.search import Effort, shortest_path
from fencepost.checkers.anomalies.transactions.shortening import order_between
from fencepost.checkers.anomalies.transactions.transaction import shown
from fencepost.checkers.anomalies.transactions.visibility import Visible
from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.notation import key_name, literal

_HEADLINES = {
    NONMONOTONIC: "a fractured read: a transaction saw another, then missed one of its writes",
    FRACTURED: "a transaction saw another, but missed one of its writes",
    CAUSALITY: "a transaction saw an effect, but missed its cause",
}


class VisibilityExplanation:
    """The explanation of one case. Transactions are named T1, T2, ... as the sentences mention them."""

    def __init__(self, seen: Observed, kind: str, parents: Sequence[list[int]], *, lists: bool, spend: Spend) -> None:
        self._seen, self._kind, self._parents, self._lists, self._spend = seen, kind, parents, lists, spend
        self._names: dict[int, str] = {}
        self._lines: list[str] = []
        self._steps: list[dict[str, Any]] = []
        self._keys: set[Any] = set()

    def missed(self, writer: int, read: CommittedRead) -> Anomaly:
        """Explain a read that misses the write of a visible transaction."""
        self._visible(writer, read.reader)
        written = self._seen.written[writer][read.key]
        omission = (
            f"without {literal(written)}, which {self._name(writer)} appended"
            if self._lists
            else (f"although {self._name(writer)} wrote {shown(written)}")
        )
        self._lines.append(
            f"But {self._name(read.reader)} read {key_name(read.key)} = {shown(read.value)}, {omission}."
        )
        self._step("rw", read.reader, writer, read.key, read.value, written)
        return self._anomaly()

    def cycle(self, nodes: list[int], why: Mapping[tuple[int, int], Visible]) -> Anomaly:
        """Explain a cycle of register writes. `why` has the edges that reads require; the rest are `parents`."""

        def is_constraint(before: int, after: int) -> bool:
            return before not in self._parents[after]

        start = next(at for at, node in enumerate(nodes) if is_constraint(nodes[at - 1], node))
        path = [nodes[start]]
        for before, after in pairwise([*nodes[start:], *nodes[: start + 1]]):
            if is_constraint(before, after):
                self._follow(path, "{before} came before {after}, because {why}.")
                self._overwritten(*why[before, after])
                path = []
            path.append(after)
        self._lines[-1] = self._lines[-1][:-1] + CONTRADICTION
        return self._anomaly()

    def _overwritten(self, writer: int, read: CommittedRead) -> None:
        self._visible(writer, read.reader)
        written = self._seen.written[writer][read.key]
        name, source = self._name(writer), self._name(read.source)
        self._lines.append(
            f"{self._name(read.reader)} read {key_name(read.key)} = {shown(read.value)} of {source}, not "
            f"{shown(written)} of {name}, so {name} came before {source}."
        )
        self._step("ww", writer, read.source, read.key, written, read.value)

    def _visible(self, writer: int, reader: int) -> None:
        """Explain how `writer` became visible to `reader`."""
        path = [writer, reader]
        if writer not in self._seen.observed[reader] and not self._in_session(writer, reader):
            self._spend(1)
            path = (shortest_path(dict(enumerate(self._parents)), reader, writer, Effort(0)) or [])[::-1]
        self._follow(path, "{after} saw {before}, because {why}.")

    def _in_session(self, before: int, after: int) -> bool:
        orders = PROCESS_EDGE if self._kind.endswith(PROCESS) else 0
        return order_between(self._seen.transactions[before], self._seen.transactions[after], orders) != 0

    def _follow(self, path: list[int], sentence: str) -> None:
        """Add a sentence for each edge of a path along `parents`. Consecutive steps of one process are merged."""
        kept = path[:1]
        for node in path[1:]:
            if len(kept) > 1 and self._in_session(kept[-2], node):
                kept.pop()
            kept.append(node)
        for before, after in pairwise(kept):
            first, second = self._name(before), self._name(after)
            index = self._seen.observed[after].get(before)
            if index is None:
                why = f"process {self._seen.transactions[before].process} ran {first} before {second}"
                self._step("process", before, after, None, None, None)
            else:
                _, key, value, _ = self._seen.reads[after][index]
                written = self._seen.written[before][key]
                why = f"{second} read {key_name(key)} = {shown(value)}, " + (
                    f"with {literal(written)}, which {first} appended" if self._lists else f"which {first} wrote"
                )
                self._step("wr", before, after, key, written, None)
            self._lines.append(sentence.format(before=first, after=second, why=why))

    def _name(self, node: int) -> str:
        return self._names.setdefault(node, f"T{len(self._names) + 1}")

    def _step(self, kind: str, before: int, after: int, key: Any, value: Any, following: Any) -> None:
        transactions = self._seen.transactions
        self._keys.add(key)
        self._steps.append(
            {
                "kind": kind,
                "from": transactions[before].number,
                "to": transactions[after].number,
                "key": plain_value(key),
                "value": plain_value(value),
                "following": plain_value(following),
            }
        )

    def _anomaly(self) -> Anomaly:
        named = {name: self._seen.transactions[node] for node, name in self._names.items()}
        lines = [f"{name} is {version.words()}: {version.content(self._keys)}" for name, version in named.items()]
        headline = _HEADLINES[self._kind.removesuffix(PROCESS)]
        return Anomaly(
            self._kind,
            "\n  ".join(map(printable, [headline, *lines, *self._lines])),
            tuple([transaction.number for transaction in named.values()]),
            {"steps": self._steps},
        )
