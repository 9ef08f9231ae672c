"""Jepsen's test of Adya's G2: of two transactions that each insert a row unless there is one, only one may succeed.

    insert [7, [1, nil]] ok, insert [7, [nil, 2]] ok        both saw no row of key 7

The value is `[key, [id in the first table, id in the second]]`. Serializability forbids it, snapshot isolation does
not.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator

from fencepost.checkers.anomalies.function_names import Functions
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import Check, named, run_rule
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import hashable, pair_of
from fencepost.histories.pairing import INFO, Call
from fencepost.histories.text.notation import literal

_FUNCTIONS = Functions("a G2 workload", {"insert": ()})


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the keys with several successful inserts. `unknown` unless a successful insert had a competitor."""
    return run_rule(_findings, _FUNCTIONS, calls, budget)


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    completed = Counter(_key(call) for call in paced(calls, check.spend) if call.type != INFO)
    inserted: dict[Hashable, Call] = {}
    for call in check.returned(calls, "insert"):
        key = _key(call)
        other = inserted.setdefault(key, call)
        if other is not call:
            yield Anomaly(
                "G2",
                f"{named(other)} and {named(call)} both inserted a row of key {literal(key)}, though each "
                "does so only if there is none",
                (other.index, call.index),
                {"key": plain_value(key)},
            )
    contested = sum(completed[key] > 1 for key in inserted)
    check.evidence.check("keys with competing inserts", contested)
    check.evidence.leave_out("keys with one completed insert", len(inserted) - contested)
    if not contested:
        check.evidence.gap(
            "nothing was tested: no key had a successful insert and a second insert that completed"
            if inserted
            else "nothing was tested: no insert ever succeeded"
        )


def _key(call: Call) -> Hashable:
    key: Hashable = hashable(call.key if call.key is not None else pair_of(call, "[key, [id, id]]")[0])
    return key


MODEL = AnomalyModel(
    "pairs of inserts of which at most one may succeed (Jepsen's test of Adya's G2)",
    analyse,
    options={},
    kinds={"G2": "Both transactions of a pair found no row and inserted one."},
    functions=_FUNCTIONS,
)
