"""Generates `bugs.md`: the known bugs, grouped by mode."""

import re
from pathlib import Path

from docs.generate.markdown import page
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.registry import KnownBug

_FLAWS = Path("findings", "flaws-found-in-kafka.md")

_INTRODUCTION = """\
`--bug ID` switches a bug on in the simulation. Some entries are bugs that Kafka had, and some remove a check that Kafka
always had. `fencepost bugs show ID` prints the versions, trigger, fix and source, and the rules of which at least one
must catch it.

A dagger (†) marks a bug that needs a setting, a workload or a kind of fault that some or all default seeds lack.
`--bug` adds the settings. `bugs hunt` also adds the rest; a campaign needs `--workload` or `--faults all,KIND`."""

_HEADINGS = {"any": "Any mode", "kraft": "KRaft mode", "zk": "ZooKeeper mode", "migration": "Migration"}


def render() -> str:
    """Return the page. It only names the bugs that the page of flaws describes."""
    text = (Path(__file__).parents[1] / _FLAWS).read_text(encoding="utf-8")
    described = set(re.findall(r"[A-Z][A-Z0-9-]+", " ".join(re.findall(r"^(?:#+ .*|- \*\*\S+)", text, re.MULTILINE))))
    parts = []
    for mode, heading in _HEADINGS.items():
        bugs = [bug for bug in all_bugs().values() if bug.mode == mode]
        parts += [f"## {heading}", "\n".join(_line(bug) for bug in bugs if bug.bug_id not in described)]
        if flaws := [_name(bug) for bug in bugs if bug.bug_id in described]:
            parts.append(f"[Flaws found in Kafka](../{_FLAWS.as_posix()}) describes {', '.join(flaws)}.")
    return page("Known bugs", _INTRODUCTION, *parts)


def _name(bug: KnownBug) -> str:
    return f"`{bug.bug_id}`{'†' if bug.needs else ''}"


def _line(bug: KnownBug) -> str:
    first_sentence = bug.what_went_wrong.partition(". ")[0].removesuffix(".")
    return f"- {_name(bug)}: {first_sentence}."
