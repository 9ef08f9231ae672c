"""`fencepost faults`: list the names that a schedule can use."""

import inspect
import json
import re
from typing import Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.values import Choice
from fencepost.harness.options.given import Options, reads
from fencepost.histories.errors import EXIT_VALID
from fencepost.histories.modes import MODES, Mode
from fencepost.nemesis.core.cluster import supports_mode

WHAT = ("kinds", "targets", "points", "scenarios")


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
    lists = {"kinds": _kinds, "targets": _targets, "points": _points, "scenarios": _scenarios}
    rows = lists[options.what]()
    rows = [row for row in rows if options.mode is None or supports_mode(row["modes"], options.mode)]
    if options.as_json:
        click.echo(json.dumps(rows, indent=2))
        return EXIT_VALID
    formatter = click.HelpFormatter(max_width=100)
    for heading in dict.fromkeys(row["heading"] for row in rows):
        with formatter.section(heading.capitalize()):
            section = [row for row in rows if row["heading"] == heading]
            if options.what == "kinds":
                _write_kinds(formatter, section)
            else:
                formatter.write_dl([(row["name"], _words(row)) for row in section])
    if options.what == "kinds":
        from fencepost.nemesis.schedule.lines import GRAMMAR

        click.echo(f'A line for `fencepost run --fault "LINE"`:\n\n{GRAMMAR}\n')
    click.echo(formatter.getvalue().strip())
    return EXIT_VALID


def _write_kinds(formatter: click.HelpFormatter, rows: list[dict[str, Any]]) -> None:
    """Write each kind's effect, and below it the example, which is not wrapped, so that it can be copied."""
    for row in rows:
        text = _words(row | {"meaning": f"{row['name']} - {row['effect']} Stands for: {row['meaning']}"})
        formatter.write(click.wrap_text(f"{text}.", formatter.width, "  ", "    ") + "\n")
        options = row["example_options"] and f" with {row['example_options']}"
        is_long = len(row["example"] + options) + 8 > formatter.width
        formatter.write(f'      "{row["example"]}"' + ("\n       " if is_long else "") + f"{options}\n")


def _words(row: dict[str, Any]) -> str:
    only = "" if len(row["modes"]) != 1 else f" (--mode {row['modes'][0]} only)"
    return f"{row['meaning']}{only}"


def _kinds() -> list[dict[str, Any]]:
    from fencepost.nemesis.kinds import KINDS

    return [
        {
            "name": kind.name,
            "heading": kind.plane,
            "modes": kind.modes,
            "needs": [*(["target"] if kind.has_target else []), *(name.removesuffix("_us") for name in kind.needs)],
            "meaning": _event(kind),
            "effect": _effect(kind),
            "example": kind.example,
            "example_options": kind.example_options,
        }
        for kind in KINDS.values()
        if kind.modes
    ]


def _effect(kind: object) -> str:
    """Return the first sentence of a kind's docstring, with plain words for the fields that a line has as clauses."""
    sentence = " ".join((type(kind).__doc__ or "").split()).partition(". ")[0] + "."
    sentence = sentence.replace("nodes of type `others`", "nodes").replace("`others`", "other nodes")
    return re.sub(r"`(\w+)_(us|ppm)`", lambda name: name[1].upper(), sentence)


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
        "group": "NAME",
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
    from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS

    of_applications = [
        {"name": name, "heading": "for an application", "modes": ["kraft", "zk"], "meaning": scenario.description}
        for name, scenario in SCENARIOS.items()
    ]
    return [*of_applications, *_of_cluster()]


def _of_cluster() -> list[dict[str, Any]]:
    from fencepost.harness.spec.schedules.schedule_file import examples
    from fencepost.histories.store import read_json

    found = {name: read_json(path) for name, path in examples().items()}
    return [
        {
            "name": name,
            "heading": "for a cluster",
            "modes": [data["mode"]] if "mode" in data else ["kraft", "zk"],
            "meaning": data["about"],
        }
        for name, data in found.items()
    ]
