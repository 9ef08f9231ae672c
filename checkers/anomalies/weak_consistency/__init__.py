"""Consistency models weaker than linearizability: session guarantees, sequential consistency, bounded staleness.

WEAK_MODELS["monotonic-reads"].analyse(calls, initial=0).verdict
"""

from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomalies.weak_consistency import sessions, staleness

#: By the names that `--model` takes.
WEAK_MODELS: dict[str, AnomalyModel] = {**sessions.MODELS, staleness.NAME: staleness.MODEL}
