"""A command imports only what it needs, because imports take longer than most checks."""

import json
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from pkgutil import iter_modules

import pytest

from fencepost.checkers.anomalies.weak_consistency import WEAK_MODELS
from fencepost.checkers.anomalies.workloads import WORKLOADS
from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.linearizability import models

PROGRAM = """
import atexit, sys
from fencepost.harness.cli import main
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
main()
"""
#: By package, its only modules that each check of JSON Lines may import.
ALLOWED = {
    "fencepost": {"checkers", "harness", "histories"},
    "fencepost.checkers": {"core", "linearizability", "anomalies", "anomaly_models"},
    "fencepost.checkers.anomalies": {"model_aliases"},
    "fencepost.checkers.linearizability.models": {
        "base",
        "kind",
        "reading",
        "effects",
        "by_key",
        "unused_values",
        "verbatim",
    },
    "fencepost.harness": {"cli", "options", "results", "runtime"},
    "fencepost.harness.results": {"checking", "history_check", "terminal"},
    "fencepost.harness.cli.commands": {"check"},
    "fencepost.harness.results.terminal": {"progress"},
}
OTHER_READERS = {f"fencepost.histories.formats.{name}" for name in ("intervals", "edn_history", "run_history")}


@pytest.mark.parametrize(
    ("model", "calls", "own"),
    [
        ("register", [("write", 1), ("read", 1)], {"register"}),
        (
            "list-append",
            [("txn", [["append", "x", 1]]), ("txn", [["r", "x", [1]]])],
            {"transactions", "report", "function_names"},
        ),
    ],
)
def test_a_check_imports_only_what_it_needs(tmp_path: Path, model: str, calls: list, own: set[str]) -> None:
    lines = [{"process": 0, "type": kind, "f": f, "value": value} for f, value in calls for kind in ("invoke", "ok")]
    (history := tmp_path / "history.jsonl").write_text("\n".join(map(json.dumps, lines)))
    command = [sys.executable, "-c", PROGRAM, "check", history, "--model", model]
    modules = set(subprocess.run(command, capture_output=True, text=True, check=True).stderr.split())
    places = [name.rpartition(".") for name in modules]
    assert {name for package, _, name in places if package in ALLOWED and name not in ALLOWED[package]} == own
    assert modules & {"hypothesis", "networkx", "pytest", "yaml", "asyncio", "xml", *OTHER_READERS} == set()


def test_a_campaign_without_files_imports_no_reader_no_advice_and_no_real_server(tmp_path: Path) -> None:
    program = PROGRAM.replace("main()", "import fencepost.harness.search.seed  # as its workers do\nmain()")
    command = [sys.executable, "-c", program, "campaign", "--runs=1", "--jobs=1", "--duration=3s", "--store", tmp_path]
    modules = set(subprocess.run(command, capture_output=True, text=True, check=True).stderr.split())
    packages = {name.split(".")[2] for name in modules if name.startswith("fencepost.harness.")}
    packages -= {"java"}  # A spec can name Kafka's code.
    assert packages == {"cli", "results", "options", "runtime", "search", "spec", "simulation", "judging", "engines"}
    assert {"yaml", "fencepost.harness.options.cluster_files", "fencepost.harness.engines.servers"}.isdisjoint(modules)


def test_the_list_of_bugs_imports_no_checker_and_no_search() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM, "bugs"], capture_output=True, text=True, check=True)
    assert "KAFKA-1211" in done.stdout
    assert {"fencepost.checkers.kafka", "fencepost.harness.search"}.isdisjoint(done.stderr.split())


def test_the_registries_name_every_model() -> None:
    modules = [import_module(f"{models.__name__}.{one.name}") for one in iter_modules(models.__path__)]
    assert {kind.name: kind for module in modules for kind in getattr(module, "KINDS", ())} == dict(models.MODELS)
    assert all(getattr(models, name) is not None for name in models.__all__)
    assert all(ANOMALY_MODELS[name] is model for name, model in (WEAK_MODELS | WORKLOADS).items())
