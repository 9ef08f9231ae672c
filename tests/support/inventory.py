"""What Fencepost offers: Python names, options, fixtures, markers, keys of `fencepost.toml`, and JSON fields.

`python tests/support/inventory.py [PART]` adds what the manual shows of it to `tests/compatibility/released.json`.
The parts `slow` and `real` have the JSON of the commands that take long, and of those that need a JVM.
"""

import contextlib
import inspect
import io
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from annotationlib import Format
from collections.abc import Iterator
from dataclasses import is_dataclass
from enum import Enum
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, Literal, get_origin
from unittest import mock

import click
from small_runs.power_loss import POWER_LOSS, SMALL_SPEC
from suite.locations import ROOT

from fencepost import plugin
from fencepost.harness.cli import entry
from fencepost.harness.property import pytest_plugin
from fencepost.harness.property.cluster import deployments, marker
from fencepost.harness.property.cluster.coroutine_fixture import CoroutineCluster
from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.plugin import fixtures, settings
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.plugins.decisions import ARGUMENTS, DECISIONS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import asked
from fencepost.harness.tools.applications.deployment import config_file, dependencies, feed_tables, topic_schemas

RELEASED = ROOT / "tests" / "compatibility" / "released.json"
#: Modules whose `__all__` is public, or what the documents import from them.
MODULES: dict[str, tuple[str, ...]] = {
    "fencepost": (),
    "fencepost.strategies": (),
    "fencepost.testing": (),
    "fencepost.checkers.anomaly_models": ("ANOMALY_MODELS",),
    "fencepost.checkers.linearizability": ("Inconsistent", "Operation", "linearizable"),
    "fencepost.checkers.linearizability.models": ("MODELS", "Nondeterministic", "SequentialModel", "make_model"),
    "fencepost.histories.formats": ("read_operations",),
    "fencepost.histories.pairing": ("pair",),
    "fencepost.checkers.core.claims": ("ClaimKind",),
    "fencepost.checkers.core.routing": ("handles",),
    "fencepost.checkers.core.rule": ("Layer",),
    "fencepost.checkers.kafka.deadlines": ("Deadline", "DeadlineChecker", "timed_rule"),
    "fencepost.harness.wire.broker.api": ("api",),
    "fencepost.harness.wire.broker.call": ("Call",),
    "fencepost.histories.vocabulary": (
        *("CoordinatorLoaded", "CoordinatorLoading", "CoordinatorUnloaded"),
        *("FollowerStart", "LeaderStart", "NodeStopped", "QuietEnd"),
    ),
}
SMALL = ("--schedule", "small.json", "--json")
#: Commands that print JSON, in the order in which each finds what it needs.
COMMANDS: dict[str, tuple[str, ...]] = {
    "run": ("run", "--seed", "1", *SMALL),
    "campaign": ("campaign", "--seed", "1", "--runs", "1", "--jobs", "1", "--budget", "100ms", *SMALL),
    "replay": ("replay", "store/kraft-1", "--json"),
    "replay --at": ("replay", "store/kraft-1", "--at", "violation", "--json"),
    "check": ("check", "store/kraft-1", "--json"),
    "check --model": ("check", "history.jsonl", "--model", "register", "--json"),
    "shrink": ("shrink", "store/kraft-1", "--jobs", "1", "--budget", "100ms", "--json"),
    "bugs": ("bugs", "--json"),
    "bugs show": ("bugs", "show", "KAFKA-1211", "--json"),
    "faults": ("faults", "--json"),
    "compare": ("compare", "--partitions", "10", "--what", "topic-create", "--jobs", "1", "--json"),
    "soak": ("soak", "--runs", "1", "--duration", "1s", "--jobs", "1", "--json"),
}
_ONE_NODE = "--brokers 1 --controllers 1"
_EXEC = f"exec --json {_ONE_NODE} --expect each --duration 3s"
_REAL_KAFKA = f"real kafka --json --combined {_ONE_NODE} --faults pause --duration 10s"
#: The commands of the further parts. They run in a copy of `examples/mistakes`.
FURTHER_COMMANDS = {
    "slow": {
        "exec": f"{_EXEC} --verify false",
        "exec --schedule": f"{_EXEC} --schedule lost-ack,crash-before-commit",
        "exec --runs": f"{_EXEC} --jobs 1 --runs 1 --schedule lost-ack",
        "exec --sweep": f"{_EXEC} --jobs 1 --config . --case aborted -- python service.py read-aborted",
        "exec --skip-waits": f"{_EXEC} --skip-waits",
        "exec --init": "exec --json --init --config new.toml --feed orders:5/s --duration 3s python service.py",
        "cluster": f"cluster --json {_ONE_NODE} --client-certs",
        "client": "client aiokafka --json --virtual-time --jobs 1 --role producer --case NOT_LEADER_OR_FOLLOWER",
        "advise": "advise --json --jobs 1 --runs 1 --budget 1s --brokers 1 --controllers 1 --must-survive power",
        "advise --migration": "advise --migration --json --jobs 1 --partitions 1 --server-properties zk.properties",
        "bugs hunt": "bugs hunt KAFKA-1211 --json --jobs 1 --runs 1",
    },
    "real": {
        "real kafka": _REAL_KAFKA,
        "real kafka --runs": f"{_REAL_KAFKA} --runs 1",
        "conform": "conform --json --runs 1 --jobs 1",
        "real zookeeper": "real zookeeper --json --zookeepers 1 --faults pause --duration 10s",
    },
}
#: The objects whose keys are fixed. Those of others are data, such as the names of rules.
_NESTED = ("application", "skip_waits", "evidence", "written_by", "library", "before", "after")
HISTORY = [{"process": 0, "type": kind, "f": "read", "value": value} for kind, value in (("invoke", None), ("ok", 1))]


def documented(names: dict[str, Any], manual: Path = ROOT) -> dict[str, Any]:
    """Return the part of an inventory whose words all occur in the pages for users."""
    pages = [manual / "README.md", *(one for one in manual.glob("docs/**/*.md") if one.parent.name != "development")]
    text = " ".join(page.read_text("utf-8") for page in pages)
    shown = {*re.findall(r"[\w-]+", text), *re.findall(r"\w+", text), "ARGUMENT"}

    def is_shown(name: str) -> bool:
        return shown.issuperset(re.findall(r"[\w-]+", name))

    return {
        kind: {name: [*filter(is_shown, takes)] for name, takes in of_kind.items() if is_shown(name)}
        for kind, of_kind in names.items()
    }


def inventory(part: str = "") -> dict[str, Any]:
    """Return kind -> name -> its parameters, options or fields."""
    if part:
        return {f"json ({part})": further_json_fields(part)}
    return {
        "python": python_names(),
        "commands": dict(options("fencepost", entry.cli)),
        "pytest": pytest_names(),
        "fencepost.toml": file_keys(),
        "json": json_fields(),
    }


def pytest_names() -> dict[str, list[str]]:
    """The plugin's fixtures and options, the arguments of its markers, and the members of what the fixtures give."""
    pytest_plugin.pytest_addoption(parser := mock.MagicMock(), mock.MagicMock())
    of_applications = sorted(deployments._ARGUMENTS)
    markers = {"fencepost": sorted(marker.ARGUMENTS), "live_cluster": [*of_applications, "schedule"]}
    return {
        "fixtures": re.findall(r"^@pytest.fixture.*\ndef ([a-z]\w*)", inspect.getsource(fixtures), re.MULTILINE),
        "options": [call.args[0] for call in parser.getgroup().addoption.call_args_list],
        **{f"marker {name}": markers.get(name, of_applications) for name in settings.FIXTURES},
        "fixture cluster": [name for name in _takes(ClusterUnderTest) if name[0] != "("],
        "fixture virtual_cluster": [name for name in _takes(CoroutineCluster) if name[0] != "("],
    }


def file_keys() -> dict[str, list[str]]:
    """The keys at the top of the file, and in each kind of table."""
    return {
        "top": sorted({*config_file.KEYS, "first"}),
        "service": sorted(config_file.SERVICE_KEYS),
        "feed": sorted(feed_tables.FEED_KEYS),
        "dependency": sorted(dependencies.DEPENDENCY_KEYS),
        "schema": sorted(topic_schemas.SCHEMA_KEYS),
    }


def python_names() -> dict[str, list[str]]:
    """Each public name: the parameters of functions; the parameters and the members of classes."""
    found = {}
    for name, imported in MODULES.items():
        module = import_module(name)
        for public in imported or module.__all__:
            found[f"{name}.{public}"] = _takes(getattr(module, public))
    return found | {f"fencepost.plugin.{name}": _kept_for_plugins(name) for name in plugin.__all__}


def _kept_for_plugins(name: str) -> list[str]:
    """Of the model's classes, only the listed members are public."""
    thing = getattr(plugin, name)
    if thing not in DECISIONS:
        return ARGUMENTS[name].split() if name in ARGUMENTS else _takes(thing)
    _, methods, members = DECISIONS[thing]
    calls = [f"{method}({', '.join(_parameters(getattr(thing, method)))})" for method in methods.split()]
    return [*calls, *members.split()]


def _parameters(function: Any) -> list[str]:
    return list(inspect.signature(function, annotation_format=Format.FORWARDREF).parameters)


def _takes(thing: Any) -> list[str]:
    if isinstance(thing, ModuleType) or not callable(thing) or get_origin(thing) is Literal:
        return []
    # The arguments of errors and enumerations are Python's own, and differ between its releases.
    is_standard = isinstance(thing, type) and issubclass(thing, BaseException | Enum) and not is_dataclass(thing)
    takes = set[str]() if is_standard else {f"({name})" for name in _parameters(thing)}
    if isinstance(thing, type):
        ours = (base for base in thing.__mro__ if base.__module__.startswith("fencepost"))
        takes |= {
            name
            for base in ours
            for name in (*vars(base), *inspect.get_annotations(base, format=Format.FORWARDREF))
            if not name.startswith("_")
        }
        methods = [(name, getattr(thing, name, None)) for name in takes]
        takes |= {
            name + one
            for name, method in methods
            if inspect.isfunction(method)
            for one in _takes(method)
            if one != "(self)"
        }
    return sorted(takes)


def options(name: str, command: click.Command) -> Iterator[tuple[str, list[str]]]:
    """Each command: its arguments and options, and what one may choose from."""
    takes = []
    for parameter in command.params:
        spelled = [*parameter.opts, *parameter.secondary_opts] if isinstance(parameter, click.Option) else ["ARGUMENT"]
        choices = parameter.type.choices if isinstance(parameter.type, click.Choice) else ()
        takes += [*spelled, *(f"{spelled[0]} {choice}" for choice in choices)]
    yield name, sorted(takes)
    if isinstance(command, click.Group):
        for below in command.commands.values():
            yield from options(f"{name} {below.name}", below)


def json_fields() -> dict[str, list[str]]:
    """Each command with `--json`: its fields, and those of the objects in its lists."""
    found = {}
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        Path("small.json").write_text(json.dumps({**SMALL_SPEC.to_data(), "faults": asked(POWER_LOSS)}))
        Path("history.jsonl").write_text("".join(json.dumps(line) + "\n" for line in HISTORY))
        for name, arguments in COMMANDS.items():
            with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.redirect_stderr(io.StringIO()):
                entry.cli.main(list(arguments), standalone_mode=False)
            found[name] = sorted(_fields(json.loads(out.getvalue())))
        for path in Path("store/kraft-1").glob("*.json"):
            found[path.name] = sorted(_fields(json.loads(path.read_text())))
    # The small run has few kinds of operation.
    generated = [Execution(RunSpec(seed)).spec.workload for seed in range(4)]
    found["spec.json"] = sorted(
        {*found["spec.json"], *(field for workload in generated for field in _fields({"workload": workload}))}
    )
    return found


def further_json_fields(part: str) -> dict[str, list[str]]:
    """Like `json_fields`. Of real runs it has only the fields at the top, because their lists vary."""
    found, variables = {}, {**os.environ, "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    with tempfile.TemporaryDirectory() as scratch:
        folder = shutil.copytree(ROOT / "examples" / "mistakes", Path(scratch, "example"))
        (folder / "zk.properties").write_text("zookeeper.connect=localhost:2181\n")
        variables["XDG_STATE_HOME"] = scratch
        for name, line in FURTHER_COMMANDS[part].items():
            words = [sys.executable, "-m", "fencepost", *shlex.split(line)]
            done = subprocess.run(words, cwd=folder, env=variables, input="quit\n", capture_output=True, text=True)
            assert done.stdout, f"{line}: {done.stderr}"
            objects = map(json.loads, done.stdout.split("\n", 1) if name == "cluster" else [done.stdout])
            found[name] = sorted({field for one in objects for field in (one if part == "real" else _fields(one))})
    return found


def _fields(value: Any) -> Iterator[str]:
    if isinstance(value, list):
        yield from {f"[].{name}" for item in value if isinstance(item, dict) for name in item}
        return
    for name, item in value.items():
        yield name
        if isinstance(item, list):
            yield from (f"{name}{field}" for field in _fields(item))
        elif isinstance(item, dict) and name in _NESTED:
            yield from (f"{name}.{field}" for field in _fields(item))


def missing(released: dict[str, Any], present: dict[str, Any]) -> list[str]:
    """Return the names of the first that the second lacks."""
    gone = []
    for kind, names in released.items():
        for name, takes in names.items():
            if name not in present[kind]:
                gone.append(f"{kind}: {name}")
            gone += [f"{kind}: {name}: {one}" for one in takes if one not in present[kind].get(name, takes)]
    return gone


def recorded(present: dict[str, Any]) -> dict[str, Any]:
    """Return what `released.json` has of the same kinds."""
    released = json.loads(RELEASED.read_text("utf-8"))
    return {kind: released.get(kind, {}) for kind in present}


def record(present: dict[str, Any]) -> None:
    """Add the names to `released.json`."""
    released = json.loads(RELEASED.read_text("utf-8"))
    for kind, names in present.items():
        known = released.setdefault(kind, {})
        known |= {name: sorted({*known.get(name, ()), *takes}) for name, takes in names.items()}
    RELEASED.write_text(json.dumps(released, indent=1) + "\n", "utf-8")


if __name__ == "__main__":
    record(documented(inventory(*sys.argv[1:])))
