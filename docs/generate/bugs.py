"""Generates `bugs.md`: one line for each known bug, grouped by mode."""

from docs.generate.markdown import names_in_code, page
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.registry import KnownBug

_INTRODUCTION = """\
`--bug ID` switches a bug on in the simulation. Each line names the rules of which at least one must catch it;
`campaign --until-failure` runs until one does. Some entries are bugs that Kafka had, some are
[flaws that Fencepost found](../explanation/flaws-found-in-kafka.md), and some remove a check that Kafka always had.

"Needs" marks a bug that the default campaign does not reach alone, or only in seeds that choose the setting.
`--bug` adds the settings. `bugs hunt` also adds the kinds of fault; a campaign needs `--faults all,KIND`.

- `fencepost bugs show ID` prints the details: versions, trigger, fix, source and other violated rules.
- `fencepost bugs replay ID` runs a minimal reproduction; `--without` runs it without the bug."""

_HEADINGS = {"any": "Any mode", "kraft": "KRaft mode", "zk": "ZooKeeper mode", "migration": "Migration"}


def render() -> str:
    sections = {mode: [f"## {heading}\n"] for mode, heading in _HEADINGS.items()}
    for bug in all_bugs().values():
        sections[bug.mode].append(_line(bug))
    return page("Known bugs", _INTRODUCTION, *("\n".join(lines) for lines in sections.values()))


def _line(bug: KnownBug) -> str:
    first_sentence = bug.what_went_wrong.partition(". ")[0].removesuffix(".")
    needs = f". Needs {names_in_code(bug.needs)}" if bug.needs else ""
    return f"- `{bug.bug_id}`: {first_sentence}. {names_in_code(bug.rules)}{needs}"
