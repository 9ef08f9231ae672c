"""Fencepost: fault injection and consistency checking for Kafka's control plane and the data it protects.

Run a simulation::

    from fencepost import RunSpec, run

    result = run(RunSpec(seed=7))
    print(result.verdict, result.digest)

Inspect any moment of a stored run::

    from fencepost import open_run

    print(open_run("store/zk-7").at("12.5s").partition("orders-0").isr)

Check a history of any system::

    from fencepost import check_history

    print(check_history("history.edn", "cas-register").verdict)

Names are imported when they are first used.
PYTEST_DONT_REWRITE
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fencepost.checkers.core.verdict import Verdict
    from fencepost.harness.judging.run import run
    from fencepost.harness.results.debugger.stored_run import StoredRun, open_run
    from fencepost.harness.results.history_check import HistoryResult, check_history
    from fencepost.harness.results.runs.result import RunResult
    from fencepost.harness.results.runs.run_report import store_run
    from fencepost.harness.simulation.cluster_state import ClusterState, PartitionState
    from fencepost.harness.spec.reading import spec_from_data
    from fencepost.harness.spec.run_spec import RunSpec
    from fencepost.histories.errors import FencepostError
    from fencepost.histories.event import Event
    from fencepost.histories.history import History, read_history
    from fencepost.histories.modes import Mode
    from fencepost.histories.user_rule import Check, user_rule
    from fencepost.model.configuration.shape import Shape

__version__ = "0.11.0"
__all__ = [
    "Check",
    "ClusterState",
    "Event",
    "FencepostError",
    "History",
    "HistoryResult",
    "Mode",
    "PartitionState",
    "RunResult",
    "RunSpec",
    "Shape",
    "StoredRun",
    "Verdict",
    "check_history",
    "open_run",
    "read_history",
    "run",
    "spec_from_data",
    "store_run",
    "user_rule",
]

_HOMES = {
    "Mode": "histories.modes",
    "Verdict": "checkers.core.verdict",
    "Check": "histories.user_rule",
    "user_rule": "histories.user_rule",
    "ClusterState": "harness.simulation.cluster_state",
    "Event": "histories.event",
    "FencepostError": "histories.errors",
    "History": "histories.history",
    "PartitionState": "harness.simulation.cluster_state",
    "RunResult": "harness.results.runs.result",
    "RunSpec": "harness.spec.run_spec",
    "Shape": "model.configuration.shape",
    "StoredRun": "harness.results.debugger.stored_run",
    "open_run": "harness.results.debugger.stored_run",
    "read_history": "histories.history",
    "run": "harness.judging.run",
    "spec_from_data": "harness.spec.reading",
    "store_run": "harness.results.runs.run_report",
    "HistoryResult": "harness.results.history_check",
    "check_history": "harness.results.history_check",
}


def __getattr__(name: str) -> Any:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module 'fencepost' has no attribute {name!r}")
    from importlib import import_module

    return getattr(import_module(f"fencepost.{home}"), name)
