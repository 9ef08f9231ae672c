"""Generates `schedules.md`."""

import inspect
from collections.abc import Sequence

from docs.generate.markdown import body, page, table
from fencepost.harness.schedules import schedule_file
from fencepost.nemesis.core import failpoints as points
from fencepost.nemesis.core import faults, targets
from fencepost.nemesis.core.failpoints import POINTS
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.modes import MODE_WORDS
from fencepost.nemesis.kinds import KINDS, Kind
from fencepost.nemesis.sequences import beyond
from fencepost.nemesis.sequences.kraft import FaultSequence


def render() -> str:
    """The page about faults and their targets, from the modules and classes that define them."""
    tables = []
    for plane in dict.fromkeys(kind.plane for kind in KINDS.values()):
        rows = [_kind_row(kind) for kind in KINDS.values() if kind.plane == plane]
        tables += [f"### {plane.capitalize()}", table(("kind", "fields", "what happens", "real event"), rows)]
    used = {name for kind in KINDS.values() for name in (*kind.needs, *kind.may)}
    rows = [(f"`{name}`", FIELDS[name].allowed, FIELDS[name].meaning) for name in FIELDS if name in used]
    return page(
        "Schedules",
        "A schedule is a JSON list of faults, in the form in which `spec.json` stores it. `--schedule FILE` takes a "
        "list, or an object with the list as `faults`, such as a whole `spec.json`. `fencepost faults` prints the "
        "names below.",
        "```json\n[{\"kind\": \"pause\", \"at_us\": 3000000, \"duration_us\": 9000000, "
        "\"target\": {\"role\": \"active-controller\"}}]\n```",
        body(schedule_file.__doc__),
        "## Faults", body(faults.__doc__),
        "## Kinds",
        "Fields in brackets may be left out. Kinds of one mode only are refused in the other, as are its roles and "
        "points.",
        *tables,
        "## Beyond what is promised", body(beyond.__doc__),
        table(("what happens",), [(_told(story),) for story in dict.fromkeys(beyond.BEYOND_SEQUENCES)]),
        "## Fields", "Besides those that every fault has:", table(("field", "what may stand there", "meaning"), rows),
        "## Points", body(points.__doc__),
        table(("point", "what the node has just done", "mode", "passed"), [
            (f"`{name}`", point.meaning, _mode_words(point.modes), point.often) for name, point in POINTS.items()]),
        "## Targets", body(targets.__doc__))


def _told(story: FaultSequence) -> str:
    """What a storyline says of itself, in one line."""
    return " ".join(inspect.cleandoc(story.__doc__ or "").split())


def _kind_row(kind: Kind) -> tuple[str, ...]:
    """One kind's line, from its docstring and the fields that it takes."""
    happens, stands, event = inspect.cleandoc(type(kind).__doc__ or "").partition("Stands for:")
    assert stands, f"the docstring of {kind.name} says which real event it stands for"
    takes = [*(["target"] if kind.has_target else []), *kind.needs]
    fields_ = ", ".join([*(f"`{name}`" for name in takes), *(f"[`{name}`]" for name in kind.may)])
    mode = f" ({_mode_words(kind.modes)} mode only)" if len(kind.modes) == 1 else ""
    return f"`{kind.name}`", fields_, happens + mode, event.strip().rstrip(".")


def _mode_words(modes: Sequence[str]) -> str:
    return " or ".join(MODE_WORDS[mode] for mode in modes)
