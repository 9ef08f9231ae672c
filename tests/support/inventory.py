"""What Fencepost offers: public names with their parameters, commands with their options, the fields of `--json`.

`python tests/support/inventory.py` prints it as `tests/compatibility/released.json` has it; that file only ever grows.
"""

import contextlib
import inspect
import io
import json
import tempfile
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any

import click
from power_loss import POWER_LOSS, SMALL_SPEC

from fencepost.harness.cli import entry
from fencepost.harness.schedules.schedule_file import asked
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import RunSpec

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
}
SMALL = ("--schedule", "small.json", "--json")
#: Commands that print JSON, in the order in which each finds what it needs.
COMMANDS: dict[str, tuple[str, ...]] = {
    "run": ("run", "--seed", "1", *SMALL),
    "campaign": ("campaign", "--first", "1", "--seeds", "1", "--jobs", "1", "--budget", "100ms", *SMALL),
    "replay": ("replay", "store/kraft-1", "--json"),
    "replay --at": ("replay", "store/kraft-1", "--at", "violation", "--json"),
    "check": ("check", "store/kraft-1", "--json"),
    "check --model": ("check", "history.jsonl", "--model", "register", "--json"),
    "shrink": ("shrink", "store/kraft-1", "--jobs", "1", "--budget", "100ms", "--json"),
    "bugs": ("bugs", "--json"),
    "faults": ("faults", "--json"),
    "compare": ("compare", "--partitions", "10", "--what", "topic-create", "--jobs", "1", "--json"),
    "soak": ("soak", "--seeds", "1", "--duration", "1s", "--jobs", "1", "--json"),
}
HISTORY = [{"process": 0, "type": kind, "f": "read", "value": value} for kind, value in (("invoke", None), ("ok", 1))]


def inventory() -> dict[str, Any]:
    """Return kind -> name -> its parameters, options or fields."""
    return {"python": python_names(), "commands": dict(options("fencepost", entry.cli)), "json": json_fields()}


def python_names() -> dict[str, list[str]]:
    """Each public name: the parameters of functions; the parameters and the members of classes."""
    found = {}
    for name, documented in MODULES.items():
        module = import_module(name)
        for public in documented or module.__all__:
            found[f"{name}.{public}"] = _takes(getattr(module, public))
    return found


def _takes(thing: Any) -> list[str]:
    if isinstance(thing, ModuleType) or not callable(thing):
        return []
    is_error = isinstance(thing, type) and issubclass(thing, BaseException)
    takes = set[str]() if is_error else {f"({name})" for name in inspect.signature(thing).parameters}
    if isinstance(thing, type):
        ours = (base for base in thing.__mro__ if base.__module__.startswith("fencepost"))
        takes |= {
            name
            for base in ours
            for name in (*vars(base), *getattr(base, "__annotations__", ()))
            if not name.startswith("_")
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


def _fields(value: Any) -> Iterator[str]:
    if isinstance(value, list):
        yield from {f"[].{name}" for item in value if isinstance(item, dict) for name in item}
        return
    for name, item in value.items():
        yield name
        if isinstance(item, list):
            yield from (f"{name}{field}" for field in _fields(item))


def missing(released: dict[str, Any], present: dict[str, Any]) -> list[str]:
    """Return the released names that are missing now."""
    gone = []
    for kind, names in released.items():
        for name, takes in names.items():
            if name not in present[kind]:
                gone.append(f"{kind}: {name}")
            gone += [f"{kind}: {name}: {one}" for one in takes if one not in present[kind].get(name, takes)]
    return gone


if __name__ == "__main__":
    print(json.dumps(inventory(), indent=1))
