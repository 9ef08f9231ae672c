"""Explains a cycle of transactions: lists them, and says in one sentence why each came before the next.

An edge of the cycle is the order of one process, real time, or a dependency through data: one transaction read or
overwrote what the other wrote (wr, ww), or overwrote what the other read (rw). The caller words the data edges, because
lists, registers and logs show them differently.
"""

from collections.abc import Callable
from typing import Any

from fencepost.checkers.anomalies.report import CONTRADICTION, Anomaly
from fencepost.checkers.anomalies.transactions.cycles import Cycle
from fencepost.checkers.anomalies.transactions.graph import EDGE_NAMES, PROCESS, REALTIME, DependencyGraph, EdgeReason
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.text.escaping import printable

#: (edge kind, evidence, name of the earlier transaction, name of the later one) -> the reason for the edge.
Wording = Callable[[int, EdgeReason, str, str], str]


def explain(graph: DependencyGraph, cycle: Cycle, wording: Wording) -> Anomaly:
    """Turn a cycle into an anomaly. `wording` explains the data edges for lists, registers or logs."""
    transactions = [graph.transactions[node] for node in cycle.nodes]
    names = [f"T{place + 1}" for place in range(len(transactions))]
    lines = [
        f"{name} is {transaction.words()}: {transaction.content()}"
        for name, transaction in zip(names, transactions, strict=True)
    ]
    steps: list[dict[str, Any]] = []
    for place, kind in enumerate(cycle.edges):
        following = (place + 1) % len(names)
        before, after = names[place], names[following]
        evidence = graph.evidence.get((cycle.nodes[place], cycle.nodes[following], kind), EdgeReason(None, None))
        if kind == PROCESS:
            why = f"process {transactions[place].process} ran it before {after}"
        elif kind == REALTIME:
            why = f"it completed before {after} was invoked"
        else:
            why = wording(kind, evidence, before, after)
        end = "." if following else CONTRADICTION
        lines.append(f"{before} came before {after}, because {why}{end}")
        steps.append(
            {
                "kind": EDGE_NAMES[kind],
                "from": transactions[place].number,
                "to": transactions[following].number,
                "key": plain_value(evidence.key),
                "value": plain_value(evidence.value),
                "following": plain_value(evidence.following),
            }
        )
    headline = f"{len(names)} transactions depend on each other in a cycle"
    return Anomaly(
        cycle.kind,
        "\n  ".join(map(printable, [headline, *lines])),
        tuple([transaction.number for transaction in transactions]),
        {"steps": steps},
    )
