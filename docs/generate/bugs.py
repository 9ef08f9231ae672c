"""Generates `bugs.md`: the known bugs, grouped by mode."""

from docs.generate.markdown import page, table
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.bugs.released import flaws_of
from fencepost.model.configuration.releases import TABLE

_INTRODUCTION = """\
`--bug ID` switches a bug on in the simulation. Some entries are bugs that Kafka had, and some remove a check that Kafka
always had. `fencepost bugs show ID` prints the versions, trigger, fix and source, and the rules of which at least one
must catch it.

A dagger (†) marks a bug that needs a setting, a workload or a kind of fault that some or all default seeds lack.
`--bug` adds the settings. `bugs hunt` also adds the rest; a campaign needs `--workload` or `--faults all,KIND`."""

_HEADINGS = {"any": "Any mode", "kraft": "KRaft mode", "zk": "ZooKeeper mode", "migration": "Migration"}


_FLAWS = """\
This is a selection of the flaws of Kafka 3.9 to 4.4 and its ZooKeeper. The repaired model has only those marked "in
both models". [`--as-released`](releases.md#as-released-or-repaired) switches on those of one release, except for the
ones marked "not simulated".
If its first release or its fix is unknown, a flaw is assumed for the releases that its evidence does not name.
The readings of source code are model-labelled, and most workarounds follow from the cause and were not tried.
[Flaws found in Kafka](../findings/flaws-found-in-kafka.md) has the steps on real servers."""
_COLUMNS = ("Flaw", "Harm", "Releases", "Evidence", "Workaround")


def render() -> str:
    """Return the page: a table of the flaws of the model's releases, and a list of the other bugs."""
    current = {
        flaw.bug for release in TABLE.values() for mode in release.modes for flaw in flaws_of(release.name, mode)
    }
    flaws, others = [], []
    for mode, heading in _HEADINGS.items():
        bugs = [bug for bug in all_entries().values() if bug.mode == mode and bug.is_flaw]
        flaws += [f"### {heading}: flaws", table(_COLUMNS, [_row(bug) for bug in bugs if bug in current])]
        lines = [f"- {_name(bug)}: {bug.summary} ({bug.releases.range_words()})." for bug in bugs if bug not in current]
        others += [f"### {heading}", "\n".join(lines)]
    return page("Known bugs", _INTRODUCTION, "## Flaws of current releases", _FLAWS, *flaws, "## Other bugs", *others)


def _name(bug: KnownBug) -> str:
    return f"`{bug.bug_id}`{'†' if bug.needs else ''}"


def _row(bug: KnownBug) -> tuple[str, ...]:
    releases, evidence = bug.releases.range_words(), bug.releases.evidence_words()
    if bug.on_zookeeper is not None:
        releases += f"; on ZooKeeper {bug.on_zookeeper.range_words()}"
        evidence += f"; on ZooKeeper {bug.on_zookeeper.evidence_words()}"
    remark = "" if bug.patches else " (not simulated)"
    if bug.releases.is_always_on:
        remark = " (in both models)"
    return _name(bug) + remark, bug.harm_words, releases, evidence, bug.workaround
