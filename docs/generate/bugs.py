"""Generates `bugs.md`: the known bugs."""

from docs.generate.flaws import current, runs_table, whole_table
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
each such fix. "Gone with the fix" means that the flaw's failure on 4.4.0 does not occur with the fixed classes.
A flaw whose id is no ticket has its ticket in that column, if we know one."""
_RUNS = """\
`python -m benchmarks.flaw_ranges` has run these schedules on whole Kafka. {} of the {} flaws above are not measured,
and have no row. If a schedule does not fail on the newest release with its flaw, its other runs are left out.

| Result | Meaning |
| --- | --- |
| **fails** | The run is INVALID, and names the flaw. |
| same rule | It breaks a rule of the flaw, but does not name the flaw. No run names a flaw outside its range. |
| other rule | It breaks only other rules. |
| passes | It breaks no rule. Another timing may still show the flaw. |
| incomplete | It breaks no rule, but a fault was skipped or a check is missing. |
| cannot run | Whole Kafka refuses the schedule for this release. |

Parentheses say why a release is in the flaw's range anyway: other runs on its branch have shown the flaw (*seen*), we
have only *read* its code there, or the flaw is *assumed*. The run with Kafka's timeouts is on the newest release
with the flaw, and keeps the schedule's settings and the lengths of its faults. If it does not fail, "Needs" has "short
timeouts in our schedule"; longer faults may still show the flaw."""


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
    runs_part = "## Runs on each release", _RUNS.format(sum(not bug.runs for bug in flaws), len(flaws)), runs_table()
    return page("Known bugs", _INTRODUCTION, *flaws_part, *runs_part, "## Other bugs", *others)
