"""The one table of Kafka's flaws, the worst first, and its first rows in the README."""

import re
from collections.abc import Sequence
from pathlib import Path

from docs.generate.markdown import table
from fencepost.harness.spec.schedules.flaw_steps import schedule_settings
from fencepost.model.bugs.affected import KNOWN_RELEASES, Affected, numbers_of
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.flaw_runs import Outcome
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.bugs.released import flaws_of
from fencepost.model.configuration.releases import TABLE

PAGE = Path(__file__).parents[1] / "findings" / "flaws-found-in-kafka.md"
README = Path(__file__).parents[2] / "README.md"
_TABLE = re.compile(r"(?<=<!-- `make docs` writes this table. -->\n\n)(?:\|.*\n)+")
_CONFIRMED = re.compile(r"(?<=own fixes confirm )\d+")
_COMMANDS = "Commands for the other flaws"
_MODES = {"any": "", "kraft": "KRaft", "zk": "ZooKeeper mode", "migration": "a migration"}
_NOT_MEASURED = "not measured"
_COLUMNS = ("Flaw", "Harm", "Needs", "Releases", "Ticket", "Evidence", "Workaround")


def render() -> str:
    """Return the README with the worst flaws, the worst that Kafka's fixes confirm, and the number of those."""
    fixed = confirmed_by_fixes()
    shown = dict.fromkeys([*current()[:4], *fixed[:3]])
    rows = [_row(bug, "docs/findings/")[:5] for bug in shown]
    readme = _CONFIRMED.sub(str(len(fixed)), README.read_text(encoding="utf-8"))
    return _TABLE.sub(lambda _: table(_COLUMNS[:5], rows) + "\n", readme)


def confirmed_by_fixes() -> list[KnownBug]:
    """Return the flaws that we found without knowing of a report, and for which Kafka has merged a whole fix."""
    merged = (bug for bug in current() if bug.releases.merged and not bug.releases.remains)
    return [bug for bug in merged if bug.origin is not Origin.REPORT]


def whole_table() -> str:
    """Return the table for a page of the reference."""
    return table(_COLUMNS, [_row(bug, "../findings/") for bug in current()])


def runs_table() -> str:
    """Return the table of the recorded runs, with a row for each flaw that has any."""
    rows = [
        (bug.bug_id, *(_cell(bug, release) for release in KNOWN_RELEASES), _timeouts_cell(bug), _settings_cell(bug))
        for bug in current()
        if bug.runs
    ]
    return table(("Flaw", *KNOWN_RELEASES, "Kafka's timeouts", "The schedule sets"), rows)


def _cell(bug: KnownBug, release: str) -> str:
    if release not in bug.runnable_releases:
        return ""
    own = (run.outcome for run in bug.runs if run.release == release and not run.has_kafka_timeouts)
    if (outcome := next(own, None)) is Outcome.SHOWN:
        return f"**{outcome}**"
    if not bug.releases.includes(release):
        return outcome or _NOT_MEASURED
    return f"{outcome or _NOT_MEASURED} ({_basis(bug.releases, release)})"


def _basis(affected: Affected, release: str) -> str:
    """Return why a release is in the range, if no recorded run shows that."""
    if affected.is_seen_on_branch(release):
        return "seen"
    own = affected.branch_of(release)
    return "read" if any(numbers_of(name)[:2] == own for name in affected.read) else "assumed"


def _timeouts_cell(bug: KnownBug) -> str:
    return next((run.outcome for run in bug.runs if run.has_kafka_timeouts), _NOT_MEASURED)


def _settings_cell(bug: KnownBug) -> str:
    return ", ".join(f"`{setting}`" for setting in schedule_settings(bug.bug_id))


def current() -> list[KnownBug]:
    """Return the flaws of the model's releases by their harm. Unfixed ones come first, and those seen most often."""
    releases = ((release.name, mode) for release in TABLE.values() for mode in release.modes)
    flaws = {flaw.bug for name, mode in releases for flaw in flaws_of(name, mode) if flaw.bug.is_flaw}
    return sorted(
        flaws,
        key=lambda bug: ([*Stake].index(bug.stake), bool(bug.releases.fixed), -len(bug.releases.seen), bug.bug_id),
    )


def confirmed() -> list[KnownBug]:
    """Return the flaws that real servers have shown, and that no release has fixed."""
    return [bug for bug in all_entries().values() if bug.releases.seen and not bug.releases.fixed]


def commands(page: str) -> dict[str, str]:
    """Return the page's table of commands: the command for the ids in each row."""
    section = page.partition(f"\n## {_COMMANDS}\n")[2].partition("\n## ")[0]
    return dict(re.findall(r"^\| (.+) \| `(.+)` \|$", section, re.MULTILINE))


def descriptions(bug: KnownBug) -> list[str]:
    """Return the links to the page's sections that name the flaw, to its row of commands, and to its bug report."""
    name = rf"(?<![\w-]){bug.bug_id}(?![\w-])"
    page = PAGE.read_text(encoding="utf-8")
    headings = re.findall(rf"^#+ (.*{name}.*)", page, re.MULTILINE)
    headings += [_COMMANDS for flaws in commands(page) if re.search(name, flaws)]
    reports = [bug.report] if bug.report else []
    return [f"#{heading.lower().replace(' ', '-')}" for heading in headings] + reports


def _row(bug: KnownBug, folder: str) -> Sequence[str]:
    """folder: that of the bug reports, as the table's page links to it."""
    links = (folder + PAGE.name * link.startswith("#") + link for link in descriptions(bug))
    name = next((f"[{bug.bug_id}]({link})" for link in links), bug.bug_id)
    releases, evidence = bug.releases.range_words(), bug.releases.evidence_words()
    if bug.releases.fix_tried_on:
        evidence += "; gone with the fix"
    if bug.on_zookeeper is not None:
        releases += f"; on ZooKeeper {other}" if (other := bug.on_zookeeper.range_words()) != releases else ""
        evidence += f"; on ZooKeeper {bug.on_zookeeper.evidence_words()}"
    evidence += "; in both models" if bug.releases.is_always_on else "" if bug.patches else "; not simulated"
    evidence += "†" * bool(bug.needs)
    return (
        name,
        bug.harm_words,
        ", ".join(filter(None, (_MODES[bug.mode], bug.measured_preconditions))),
        releases,
        bug.releases.ticket,
        evidence,
        bug.workaround,
    )
