"""Generates the table of `findings/flaws-found-in-kafka.md`. The rest of that page is written by hand."""

import re
from pathlib import Path

from docs.generate.markdown import table
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.registry import KnownBug

PAGE = Path(__file__).parents[1] / "findings" / "flaws-found-in-kafka.md"
_TABLE = re.compile(r"(?<=<!-- `make docs` writes this table. -->\n\n)(?:\|.*\n)+")
_COMMANDS = "Commands for the other flaws"
_MODES = {"any": "", "kraft": "KRaft", "zk": "ZooKeeper mode", "migration": "a migration"}


def render() -> str:
    """Return the page with a current table. The flaws that have a bug report come first."""
    flaws = sorted(confirmed(), key=lambda bug: not any(link.endswith(".md") for link in descriptions(bug)))
    rows = table(("Flaw", "Harm", "Needs", "Seen on real servers"), map(_row, flaws))
    return _TABLE.sub(lambda _: rows + "\n", PAGE.read_text(encoding="utf-8"))


def confirmed() -> list[KnownBug]:
    """Return the flaws that real servers have shown, and that no release has fixed."""
    return [bug for bug in all_entries().values() if bug.releases.seen and not bug.releases.fixed]


def commands(page: str) -> dict[str, str]:
    """Return the page's table of commands: the command for the ids in each row."""
    section = page.partition(f"\n## {_COMMANDS}\n")[2].partition("\n## ")[0]
    return dict(re.findall(r"^\| (.+) \| `(.+)` \|$", section, re.MULTILINE))


def descriptions(bug: KnownBug) -> list[str]:
    """Return the links to the page's sections that name the flaw, to its row of commands, and to its bug reports."""
    name = rf"(?<![\w-]){bug.bug_id}(?![\w-])"
    page = PAGE.read_text(encoding="utf-8")
    headings = re.findall(rf"^#+ (.*{name}.*)", page, re.MULTILINE)
    headings += [_COMMANDS for flaws in commands(page) if re.search(name, flaws)]
    reports = [
        report.name
        for report in sorted(PAGE.parent.glob("*.md"))
        if re.search(rf"Fencepost's ids? (?:is|are) [^.]*{name}", report.read_text(encoding="utf-8"))
    ]
    return [f"#{heading.lower().replace(' ', '-')}" for heading in headings] + reports


def _row(bug: KnownBug) -> tuple[str, ...]:
    name = next((f"[{bug.bug_id}]({link})" for link in descriptions(bug)), bug.bug_id)
    needs = ", ".join(filter(None, (_MODES[bug.mode], bug.condition)))
    return name, bug.harm_words, needs, bug.releases.checked_words()
