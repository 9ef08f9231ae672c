"""Says what a failure means if the user has added nothing to the run, and where to report it."""

from collections.abc import Iterable
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.spec.run_spec import RunSpec, names_own_workload
from fencepost.histories.store import SPEC
from fencepost.nemesis.generators.selection import ALL


def is_all_generated(spec: RunSpec, cluster: ClusterUnderTest) -> bool:
    """Return whether the model is the repaired one, and Fencepost has chosen the settings, faults and operations.

    spec: as the options give it, before anything is generated.
    """
    has_own_model = bool(spec.bugs or spec.plugins or spec.kafka_code or spec.flaws is not None)
    has_own_faults = spec.faults is not None or spec.draw_from != ALL or spec.procedure is not None
    has_own_workload = spec.workload is not None or names_own_workload(spec)
    has_own_rules = bool(spec.user_rules) or not spec.excuses
    return not (has_own_model or has_own_faults or has_own_workload or has_own_rules or cluster.is_own)


def has_crashed(gaps: Iterable[Gap]) -> bool:
    """Return whether a run is UNKNOWN because the model or a checker crashed."""
    return any(gap.kind is GapKind.CRASH for gap in gaps)


def add_own_failure(screen: Screen, run_directory: str | Path | None) -> None:
    """Add that a failure is not the user's, and which file reproduces it."""
    meaning = "nothing of yours is in this run, so this is either a new flaw of Kafka or a mistake in Fencepost"
    screen.listed("note", [f"{meaning}; please report it"], style="yellow")
    if run_directory is not None:
        screen.path("send", Path(run_directory) / SPEC)
