"""Puts into words the proof that some transactions have no order at an isolation level.

A proof has cycles in a graph of "must come before". A node is a transaction, or its start or its commit if the level
tells them apart; `node // width` is the transaction. An edge's reason is a read of a write, the order of a session,
real time, or an order of two writes to one key. Such an order is given by the history, inferred from a path in the
graph, or assumed in one of several cases.

The text names the transactions, derives each inferred order from its path, and then walks along each cycle: "T1 came
before T2, because T2 read x = 1, which T1 wrote."
"""

from typing import Any

from fencepost.checkers.anomalies.report import CONTRADICTION, Anomaly
from fencepost.checkers.anomalies.transactions.consistency import NO_PREFIX_ORDER, NO_SERIAL_ORDER, NO_SNAPSHOT_ORDER
from fencepost.checkers.anomalies.transactions.exact.choices import choices_on
from fencepost.checkers.anomalies.transactions.exact.precedence import (
    GIVEN,
    READ_FROM,
    SESSION,
    Edge,
    WriteOrder,
)
from fencepost.checkers.anomalies.transactions.exact.proof import Inference, Proof
from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.anomalies.transactions.transaction import READ, shown
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import OK
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.notation import key_name, literal

_HEADLINES = {
    NO_SERIAL_ORDER: "have no serial order",
    NO_SNAPSHOT_ORDER: "have no order of snapshots and commits without a write conflict",
    NO_PREFIX_ORDER: "have no commit order of which each saw a prefix",
}


def explain_proof(proof: Proof, *, lists: bool) -> Anomaly:
    """Turn a proof into an anomaly.

    Its data has `write_orders` (the inferred orders, each with its `steps`), and either `steps` (the cycle) or `cases`
    (the `steps` of the cycle that follows from each `assumed` combination of orders).
    """
    return _Explanation(proof, lists).anomaly()


class _Explanation:
    """Builds the text of one proof.

    Transactions are named T1, T2, ... in the order of their invocations.
    """

    def __init__(self, proof: Proof, lists: bool) -> None:
        self._proof, self._lists = proof, lists
        self._graph, self._problem = proof.graph, proof.graph.problem
        self._names = {node: f"T{position}" for position, node in enumerate(proof.members(), 1)}
        self._lines: list[str] = []
        self._keys: set[Any] = set()

    def anomaly(self) -> Anomaly:
        transactions = {name: self._problem.transactions[node] for node, name in self._names.items()}
        self._lines += [
            f"{name} committed, because a read shows one of its writes."
            for name, transaction in transactions.items()
            if transaction.type != OK
        ]
        data: dict[str, Any] = {"write_orders": [self._inference(*item) for item in self._proof.inferences.items()]}
        if len(self._proof.cycles) == 1:
            self._lines.append("So there is a cycle:" if self._proof.inferences else "There is a cycle:")
            data["steps"] = self._cycle(self._proof.cycles[0])
        else:
            self._lines.append(f"Every order of the writes falls under one of {len(self._proof.cycles)} cases.")
            data["cases"] = [self._case(*case) for case in enumerate(self._proof.cycles, 1)]
        headline = f"{len(transactions)} transactions {_HEADLINES[self._graph.level.base]}"
        named = [
            f"{name} is {transaction.words()}: {transaction.content(self._keys)}"
            for name, transaction in transactions.items()
        ]
        return Anomaly(
            self._graph.level.kind,
            "\n  ".join(map(printable, [headline, *named, *self._lines])),
            tuple([transaction.number for transaction in transactions.values()]),
            data,
        )

    def _inference(self, order: WriteOrder, inference: Inference) -> dict[str, Any]:
        self._lines.append(f"{self._order_words(order)}:")
        steps = self._path(inference.path)
        first, second = self._names[order.first], self._names[order.second]
        if inference.reader is not None:
            self._lines.append(
                f"  Yet {self._read_words(inference.reader, order.key)}, the version of {second}, not of {first}."
            )
        elif self._graph.first_write(order.first) == inference.path[0].tail != self._graph.commit(order.first):
            self._lines.append(f"  Both wrote {key_name(order.key)}, so one committed before the other started.")
        return {**self._order_data(order), "steps": steps}

    def _case(self, number: int, cycle: list[Edge]) -> dict[str, Any]:
        assumed = choices_on(cycle)
        self._lines.append(f"Case {number}: {', and '.join(map(self._order_words, assumed))}:")
        return {"assumed": [self._order_data(order) for order in assumed], "steps": self._cycle(cycle)}

    def _cycle(self, cycle: list[Edge]) -> list[dict[str, Any]]:
        steps = self._path(cycle)
        self._lines[-1] = self._lines[-1][:-1] + CONTRADICTION
        return steps

    def _order_words(self, order: WriteOrder) -> str:
        wrote = "appended to" if self._lists else "wrote"
        return f"{self._names[order.first]} {wrote} {key_name(order.key)} before {self._names[order.second]} did"

    def _order_data(self, order: WriteOrder) -> dict[str, Any]:
        return {
            "key": plain_value(order.key),
            "first": self._problem.transactions[order.first].number,
            "second": self._problem.transactions[order.second].number,
        }

    def _path(self, path: list[Edge]) -> list[dict[str, Any]]:
        """Add a sentence for each edge, and return the edges in the format of other cycles."""
        steps = []
        for edge in path:
            before, after = edge.tail // self._graph.width, edge.head // self._graph.width
            kind, why, (key, value, following) = self._reason(edge, before, after)
            self._keys.add(key)
            first, second = self._names[before], self._names[after]
            order = (
                f"{first} came before {second}"
                if self._graph.width == 1
                else (f"{first} {self._verb(edge.tail)} before {second} {self._verb(edge.head)}")
            )
            self._lines.append(f"  {order}, because {why}.")
            steps.append(
                {
                    "kind": kind,
                    "from": self._problem.transactions[before].number,
                    "to": self._problem.transactions[after].number,
                    "key": plain_value(key),
                    "value": plain_value(value),
                    "following": plain_value(following),
                }
            )
        return steps

    def _verb(self, event: int) -> str:
        return "committed" if event % 2 else "started"

    def _reason(self, edge: Edge, before: int, after: int) -> tuple[str, str, tuple[Any, Any, Any]]:
        """Return the kind of an edge, its reason in words, and its key, value and following value."""
        first, second, written = self._names[before], self._names[after], self._problem.written
        if isinstance(edge.reason, WriteOrder):
            return self._overwritten(edge.reason, before)
        if edge.reason == READ_FROM:
            key = next(key for key, source in self._problem.sources[after].items() if source == before)
            wrote = (
                f"with {literal(written[before][key])}, which {first} appended"
                if self._lists
                else f"which {first} wrote"
            )
            return READ_FROM, f"{self._read_words(after, key)}, {wrote}", (key, written[before][key], None)
        why = f"{first} completed before {second} was invoked"
        if edge.reason == SESSION:
            why = f"process {self._problem.transactions[before].process} ran {first} before {second}"
        return edge.reason, why, (None, None, None)

    def _overwritten(self, order: WriteOrder, before: int) -> tuple[str, str, tuple[Any, Any, Any]]:
        key, second = order.key, self._names[order.second]
        following = self._problem.written[order.second][key]
        given = ""
        if order.step == GIVEN and order.first != INITIAL:
            given = " (reads show that order)" if self._lists else " (the options give that order)"
        if before == order.first:
            value = self._problem.written[before][key]
            why = (
                f"{second} appended {literal(following)} to {key_name(key)} after {self._names[before]} "
                f"had appended {literal(value)}"
                if (self._lists)
                else f"{second} overwrote {key_name(key)} = {shown(value)} with {shown(following)}"
            )
            return "ww", why + given, (key, value, following)
        change = (
            f"without {literal(following)}, which {second} appended"
            if self._lists
            else (f"which {second} overwrote with {shown(following)}{given}")
        )
        return "rw", f"{self._read_words(before, key)}, {change}", (key, self._read(before, key), following)

    def _read(self, reader: int, key: Any) -> Any:
        return next(
            value for f, read, value in self._problem.transactions[reader].operations if f == READ and read == key
        )

    def _read_words(self, reader: int, key: Any) -> str:
        return f"{self._names[reader]} read {key_name(key)} = {shown(self._read(reader, key))}"
