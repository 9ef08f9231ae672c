"""The registry of anomaly models, by the names that `fencepost check --model` takes."""

from fencepost.checkers.anomalies import logs as log_anomalies
from fencepost.checkers.anomalies import transactions
from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomalies.weak_consistency import WEAK_MODELS
from fencepost.checkers.anomalies.workloads import WORKLOADS

#: `ANOMALY_MODELS[name].analyse(calls, **options)` returns an `AnomalyReport`.
ANOMALY_MODELS: dict[str, AnomalyModel] = {
    "kafka": log_anomalies.MODEL,
    "list-append": transactions.LIST_APPEND,
    "rw-register": transactions.RW_REGISTER,
    **WEAK_MODELS,
    **WORKLOADS,
}
