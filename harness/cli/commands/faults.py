"""`fencepost faults`: list the names that a schedule can use."""

import inspect
import json
from typing import Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.values import Choice
from fencepost.harness.run_options.given import Options, reads
from fencepost.histories.errors import EXIT_VALID
from fencepost.histories.modes import MODES, Mode
from fencepost.nemesis.core.cluster import supports_mode

WHAT = ("kinds", "targets", "points", "scenarios", "examples")


class FaultListOptions(Options):
    what: str
    mode: Mode | None = None
    as_json: bool


@click.command(short_help="List the kinds of fault, targets, points and scenarios.")
@click.argument("what", type=Choice(WHAT), default="kinds", metavar="[kinds|targets|points|scenarios]")
@shared.MODE.here("Only what this mode supports is listed.")
@shared.JSON
@reads(FaultListOptions)
def faults(options: FaultListOptions) -> int:
    """List the names that a schedule can use: kinds of fault, targets, points (failpoints in the protocol at which a
    fault can be injected) or scenarios (schedules that come with Fencepost).

    \b
    fencepost faults
    fencepost faults points --mode zk
    """
    # `examples` is the earlier name of the scenarios for a cluster.
    lists = {"kinds": _kinds, "targets": _targets, "points": _points, "scenarios": _scenarios, "examples": _examples}
    rows = lists[options.what]()
    rows = [row for row in rows if options.mode is None or supports_mode(row["modes"], options.mode)]
    if options.as_json:
        click.echo(json.dumps(rows, indent=2))
        return EXIT_VALID
    formatter = click.HelpFormatter(max_width=100)
    for heading in dict.fromkeys(row["heading"] for row in rows):
        with formatter.section(heading.capitalize()):
            formatter.write_dl([(row["name"], _words(row)) for row in rows if row["heading"] == heading])
    click.echo(formatter.getvalue().strip())
    return EXIT_VALID


def _words(row: dict[str, Any]) -> str:
    only = "" if len(row["modes"]) != 1 else f" (--mode {row['modes'][0]} only)"
    needs = f"; needs {', '.join(row['needs'])}" if row.get("needs") else ""
    return f"{row['meaning']}{only}{needs}"


def _kinds() -> list[dict[str, Any]]:
    from fencepost.nemesis.kinds import KINDS

    return [
        {
            "name": kind.name,
            "heading": kind.plane,
            "modes": kind.modes,
            "needs": [*(["target"] if kind.has_target else []), *(name.removesuffix("_us") for name in kind.needs)],
            "meaning": _event(kind),
        }
        for kind in KINDS.values()
        if kind.modes
    ]


def _event(kind: object) -> str:
    """Return the real event that a kind of fault stands for, from its docstring."""
    return " ".join(inspect.cleandoc(type(kind).__doc__ or "").split()).partition("Stands for: ")[2].rstrip(".")


def _targets() -> list[dict[str, Any]]:
    from fencepost.nemesis.core.targets import ROLE_NEEDS, ROLES

    examples = {
        "partition": "PARTITION",
        "id": "ID",
        "name": "FAULT",
        "function": "NAME",
        "rack": "NAME",
        "transactional_id": "ID",
    }
    return [
        {
            "name": f"{role} {examples[ROLE_NEEDS[role]]}" if role in ROLE_NEEDS else role,
            "heading": "targets",
            "modes": ["zk"] if role.startswith("zookeeper") else ["kraft", "zk"],
            "meaning": meaning,
        }
        for role, meaning in ROLES.items()
    ]


def _points() -> list[dict[str, Any]]:
    from fencepost.nemesis.core.events import general_points, meaning_of
    from fencepost.nemesis.core.failpoints import POINTS

    in_mode = {mode: general_points(mode) for mode in MODES if mode != "migration"}
    rows = [("points", point.name, point.modes, point.meaning) for point in POINTS.values()]
    for name in general_points("migration"):
        rows.append(
            ("general points", name, tuple(mode for mode in in_mode if name in in_mode[mode]), meaning_of(name))
        )
    return [
        {"name": name, "heading": heading, "modes": modes, "meaning": meaning} for heading, name, modes, meaning in rows
    ]


def _scenarios() -> list[dict[str, Any]]:
    from fencepost.harness.application.deployment.scenarios import SCENARIOS

    of_applications = [
        {"name": name, "heading": "for an application", "modes": ["kraft", "zk"], "meaning": scenario.description}
        for name, scenario in SCENARIOS.items()
    ]
    return [*of_applications, *(row | {"heading": "for a cluster"} for row in _examples())]


def _examples() -> list[dict[str, Any]]:
    from fencepost.harness.simulation.schedules.schedule_file import examples
    from fencepost.histories.store import read_json

    found = {name: read_json(path) for name, path in examples().items()}
    return [
        {
            "name": name,
            "heading": "examples",
            "modes": [data["mode"]] if "mode" in data else ["kraft", "zk"],
            "meaning": data["about"],
        }
        for name, data in found.items()
    ]
