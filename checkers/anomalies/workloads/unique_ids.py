"""Jepsen's unique ids: `generate` never gives the same id twice."""

from collections.abc import Hashable, Iterable, Iterator

from fencepost.checkers.anomalies.function_names import Functions
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import Check, named, run_rule
from fencepost.checkers.core.budget import Budget
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal

_FUNCTIONS = Functions("an id generator", {"generate": ("generate-id", "next-id", "next")})


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the ids that were generated more than once. `unknown` with fewer than two ids, or if a response has none."""
    return run_rule(_findings, _FUNCTIONS, calls, budget)


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    given: dict[Hashable, Call] = {}
    for call in check.returned(calls, "generate"):
        check.evidence.check("ids")
        other = given.setdefault(hashable(call.result), call)
        if other is not call:
            yield Anomaly(
                "duplicate-id",
                f"{named(other)} and {named(call)} both got {literal(call.result)}",
                (other.index, call.index),
                {"id": plain_value(call.result)},
            )
    if None in given:
        check.evidence.gap(f"{named(given[None])} returned no id")
    elif check.evidence.checked.get("ids", 0) < 2:
        check.evidence.gap(f"nothing was tested: {'only one' if given else 'no'} id was ever given")


MODEL = AnomalyModel(
    "generated ids that must be unique (Jepsen's and Maelstrom's unique-ids)",
    analyse,
    options={},
    kinds={"duplicate-id": "Two operations got the same id."},
    functions=_FUNCTIONS,
)
