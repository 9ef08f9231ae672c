"""Generates `bugs.md`: the known bugs."""

from docs.generate.flaws import current, whole_table
from docs.generate.markdown import page
from fencepost.model.bugs.affected import COMPARED_ON
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.registry import Stake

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
_MERGED = f"""\
A fix that is *merged* is in those branches of Kafka as of {COMPARED_ON}, and in none of their releases. We have read
each such fix, and run none. A flaw whose id is no ticket has its ticket in that column, if we know one."""


def render() -> str:
    """Return the page: the table of the flaws of the model's releases, and a list of the other bugs."""
    flaws, others = set(current()), []
    for mode, heading in _HEADINGS.items():
        bugs = [bug for bug in all_entries().values() if bug.mode == mode and bug.is_flaw and bug not in flaws]
        lines = [
            f"- `{bug.bug_id}`{'†' * bool(bug.needs)}: {bug.summary} ({bug.releases.range_words()})." for bug in bugs
        ]
        others += [f"### {heading}", "\n".join(lines)]
    order = f"The worst come first. In this order, users can lose: {'; '.join(Stake)}. That order is model-labelled."
    flaws_part = "## Flaws of current releases", _FLAWS, _MERGED, order, whole_table()
    return page("Known bugs", _INTRODUCTION, *flaws_part, "## Other bugs", *others)
