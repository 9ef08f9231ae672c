"""Maelstrom's echo: every response must equal its request, directly or in the field `echo` of a map."""

from collections.abc import Iterable, Iterator

from fencepost.checkers.anomalies.function_names import Functions
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import Check, named, run_rule
from fencepost.checkers.core.budget import Budget
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal

_FUNCTIONS = Functions("an echo workload", {"echo": ()})


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the responses that differ from their request. `unknown` if no request with a value got a response."""
    return run_rule(_findings, _FUNCTIONS, calls, budget)


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for call in check.returned(calls, "echo"):
        answer = call.result
        if isinstance(answer, dict) and answer != call.argument:
            answer = answer.get("echo", answer)
        if answer is None and call.argument is None:
            check.evidence.leave_out("echoes without a value")
            continue
        check.evidence.check("echoes")
        if answer != call.argument:
            yield Anomaly(
                "wrong-echo",
                f"{named(call)} asked {literal(call.argument)} and got {literal(answer)}",
                (call.index,),
                {"asked": plain_value(call.argument), "got": plain_value(answer)},
            )
    if not check.evidence.checked:
        check.evidence.gap("nothing was tested: no echo ever returned a value")


MODEL = AnomalyModel(
    "messages that must come back as they were sent (Maelstrom's echo)",
    analyse,
    options={},
    kinds={"wrong-echo": "A response differs from its request."},
    functions=_FUNCTIONS,
)
