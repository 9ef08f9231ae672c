"""The registry of anomaly models, by the names that `fencepost check --model` takes.

An anomaly model searches the history of one workload, such as Jepsen's `bank`, for known kinds of wrong result. The
registry is a mapping that imports a model only when it is looked up.
"""

from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.histories.on_demand import OnDemand, imported

_SESSIONS = ("sequential", "monotonic-reads", "read-your-writes", "monotonic-writes", "writes-follow-reads")
_WORKLOADS = ("bank", "long-fork", "set-full", "total-queue", "unique-ids", "causal-reverse", "subkeys", "g2")
#: The package of each model, and its name there or that of its registry.
_HOMES = {
    "kafka": "logs:MODEL",
    "list-append": "transactions:LIST_APPEND",
    "rw-register": "transactions:RW_REGISTER",
    **dict.fromkeys((*_SESSIONS, "bounded-staleness"), "weak_consistency:WEAK_MODELS"),
    **dict.fromkeys((*_WORKLOADS, "monotonic", "pn-counter", "echo"), "workloads:WORKLOADS"),
}


def _load(name: str) -> AnomalyModel:
    found: AnomalyModel | dict[str, AnomalyModel] = imported("fencepost.checkers.anomalies", _HOMES[name])
    return found[name] if isinstance(found, dict) else found


#: `ANOMALY_MODELS[name].analyse(calls, **options)` returns an `AnomalyReport`.
ANOMALY_MODELS = OnDemand(_HOMES, _load)
