"""Dependency cycles between log operations: G0 and G1c, with their process and realtime variants.

An operation depends on the sender of a record that it polled (wr), and on the sender of the record right before one of
its own (ww). The ww edges are optional: sends of transactions interleave, so cycles with ww edges are normal. There are
no anti-dependencies, because a poll need not reach the end of the log. The search is in `transactions.cycles`.

Example of G1c: T1 polls a record of T2, and T2 polls a record of T1, so each committed before the other. G0 is a
cycle of ww edges alone. The variants also use the order of one process, or of real time.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from fencepost.checkers.anomalies.logs.operations import LogOperation
from fencepost.checkers.anomalies.logs.view import LogView
from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.analysis import metered
from fencepost.checkers.anomalies.transactions.cycles import find_cycles
from fencepost.checkers.anomalies.transactions.explanation import explain
from fencepost.checkers.anomalies.transactions.graph import WR, WW, DependencyGraph, EdgeReason
from fencepost.checkers.core.budget import Budget
from fencepost.histories.event import FAIL
from fencepost.histories.text.notation import literal

INTERLEAVED = "Kafka does not isolate sends, so the records of concurrent producers interleave"


def dependency_cycles(view: LogView, write_dependencies: bool, budget: Budget) -> Iterator[Anomaly]:
    """Yield the explained cycles. Raises Exhausted, after the cycles found so far, when the budget runs out."""
    operations = [
        operation for operation in view.operations if operation.type != FAIL and (operation.sends or operation.polls)
    ]
    graph = DependencyGraph(operations, budget.spend)
    node_of = {operation.number: node for node, operation in enumerate(operations)}
    _link_polls(view, graph, metered(operations, budget), node_of)
    if write_dependencies:
        _link_sends(view, graph, node_of)
    graph.link_processes()
    graph.link_real_time()
    for cycle in find_cycles(graph, budget):
        allowed = INTERLEAVED if cycle.kind.startswith("G0") else view.contract.information_cycles
        yield replace(explain(graph, cycle, _wording), allowed=allowed)


def _link_polls(
    view: LogView, graph: DependencyGraph, operations: Iterable[LogOperation], node_of: dict[int, int]
) -> None:
    for node, operation in enumerate(operations):
        for key, records in operation.polls.items():
            for record in records:
                writer = view.writers.get(key, {}).get(record.value)
                if writer is not None and writer.type != FAIL and not view.is_resent(key, record.value):
                    graph.link(node_of[writer.number], node, WR, EdgeReason(key, record.value))


def _link_sends(view: LogView, graph: DependencyGraph, node_of: dict[int, int]) -> None:
    """Add a ww edge between the senders of consecutive records of each log.

    A record breaks the chain if its sender is in doubt: its offset has several values, its value is at several
    offsets or was sent twice, or its send is unknown or failed.
    """
    for key, log in view.logs.items():
        writers = view.writers.get(key, {})
        previous = None
        for values in log.values:
            value = next(iter(values))
            writer = writers.get(value) if len(values) == 1 and len(log.positions[value]) == 1 else None
            if writer is None or writer.type == FAIL or view.is_resent(key, value):
                previous = None
                continue
            if previous is not None:
                graph.link(node_of[previous[0].number], node_of[writer.number], WW, EdgeReason(key, previous[1], value))
            previous = writer, value


def _wording(kind: int, evidence: EdgeReason, before: str, after: str) -> str:
    key, value, following, _ = evidence
    if kind == WW:
        return f"{before} sent {literal(value)} to log {key} right before {after}'s {literal(following)}"
    return f"{after} polled {literal(value)} from log {key}, which {before} had sent"
