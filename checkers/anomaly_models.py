"""The kinds of histories whose anomalies can be looked for, by the names under which the command line knows them."""

from fencepost.checkers.anomalies import logs as log_anomalies
from fencepost.checkers.anomalies import transactions
from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomalies.weak_consistency import WEAKER
from fencepost.checkers.anomalies.workloads import WORKLOADS

#: name -> what it is and does; `ANOMALY_MODELS[name].analyse(calls, **options)` gives an `AnomalyReport`.
ANOMALY_MODELS: dict[str, AnomalyModel] = {
    "kafka": log_anomalies.MODEL,
    "list-append": transactions.LIST_APPEND,
    "rw-register": transactions.RW_REGISTER,
    **WEAKER,
    **WORKLOADS,
}
