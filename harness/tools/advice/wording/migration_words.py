"""The texts and the JSON of `advise --migration`, which predicts a cluster's migration from ZooKeeper to KRaft.

For each step they give the action, the worst single crash, and the rollback. The numbers come from simulations, as a
`MigrationAdvice`. Its `figures_us` has the duration of each step, the `total`, and two kinds of downtime: `frozen`, in
which metadata cannot change, and `leaderless`, the longest time for which a partition has no leader.
"""

from typing import Any, NamedTuple

from fencepost.harness.tools.advice.assessing.migration import CrashEffect, MigrationAdvice
from fencepost.harness.tools.advice.compare.migration import STEPS
from fencepost.histories.text.durations import measured_duration
from fencepost.histories.text.plurals import count
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.registry import KnownBug


class StepWords(NamedTuple):
    """One step of a migration, as the operator reads it.

    does: what the operator or the cluster does.
    back: how to roll back to ZooKeeper after this step.
    """

    does: str
    back: str


#: The steps in order. The texts count them from 1, so "step 3" is `take-over`.
WORDS = {
    "start": StepWords("start the controllers", "stop the controllers"),
    "enable": StepWords(
        "restart the brokers, migration enabled",
        "stop the controllers, restart the brokers with their old settings; after the last broker, roll back as in "
        "step 3",
    ),
    "take-over": StepWords(
        "the quorum takes over",
        "stop the controllers, the active one last, set /controller_epoch above "
        "kraft_controller_epoch in /migration if it is lower, delete /controller and /migration at once, restart the "
        "brokers with their old settings",
    ),
    "restart": StepWords("restart the brokers in KRaft mode", "restart them as in step 2, then roll back as in step 3"),
    "finalise": StepWords("restart the controllers, migration disabled", "none"),
}


def worst(crashes: tuple[CrashEffect, ...]) -> str:
    """Describe the worst crash: "a broker crashes: partitions have no leader for 18.0 s"."""
    # The crashes are sorted, the worst first. `downtime_us` is the longer of the two kinds of downtime.
    if not crashes or not crashes[0].downtime_us:
        return "no downtime if one node crashes"
    crash = crashes[0]
    what = "partitions have no leader" if crash.leaderless_us == crash.downtime_us else "metadata cannot change"
    lasts = "until it is back" if crash.until_back else f"for {measured_duration(crash.downtime_us)}"
    return f"{crash.who} crashes: {what} {lasts}"


def totals(advice: MigrationAdvice) -> str:
    """Describe the downtime of a migration in which nothing fails."""
    figures = advice.figures_us
    return (
        f"metadata cannot change for {measured_duration(figures['frozen'])}, a partition has no leader for at most "
        f"{measured_duration(figures['leaderless'])}"
    )


def sizes(advice: MigrationAdvice) -> str:
    """Describe the size of the cluster: "60 partitions of 6 topics"."""
    return f"{count(advice.partitions, 'partition')} of {count(advice.topics, 'topic')}"


def basis(advice: MigrationAdvice) -> str:
    """Describe how the times were obtained."""
    # `measured` has the numbers of partitions that were simulated: the real number, or two to extrapolate from.
    if advice.measured == (advice.partitions,):
        return "from a simulation with all partitions"
    first, last = advice.measured
    return f"extrapolated linearly from simulations with {first:,} and {last:,} partitions"


def flaw_warnings() -> list[str]:
    """Describe each flaw of the migration that real servers have shown. The simulated times assume that none acts."""
    bugs = (bug for bug in all_entries().values() if bug.mode == "migration" and bug.releases.seen)
    return [_warning(bug) for bug in bugs if not bug.releases.fixed]


def _warning(bug: KnownBug) -> str:
    parts = {bug.bug_id: bug.harm_words, "Symptom": bug.symptom, "What to do": bug.workaround}
    return " ".join(f"{label}: {words}." for label, words in parts.items() if words)


def to_data(advice: MigrationAdvice) -> dict[str, Any]:
    """Return the fields of `advise --migration --json`."""
    return {
        "partitions": advice.partitions,
        "topics": advice.topics,
        "simulated_partitions": list(advice.measured),
        **{f"{name}_us": advice.figures_us[name] for name in ("total", "frozen", "leaderless")},
        "flaws": flaw_warnings(),
        "steps": [
            {
                "step": step,
                "does": WORDS[step].does,
                "takes_us": advice.figures_us[step],
                "way_back": WORDS[step].back,
                "strikes": [crash._asdict() for crash in advice.crashes[step]],
            }
            for step in STEPS
        ],
    }
