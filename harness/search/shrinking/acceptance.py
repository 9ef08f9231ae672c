"""Decides whether `--accept` covers a failing run as released: only if accepted flaws explain all of its violations."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.checked_run.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.simulation.execution.plugin_use import without_changes
from fencepost.harness.simulation.plugins.plugin import change_names
from fencepost.harness.simulation.spec.as_released import exact_release
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.model.bugs.released import flaws_of

#: As a value of `--accept`: every flaw of the release.
KNOWN = "known"
#: A flaw less shifts the timing, so the repaired model gets this many seeds to break a rule too.
_REPAIRED_SEEDS = 4


def accepted_flaws(names: Sequence[str], spec: RunSpec) -> tuple[str, ...]:
    """Return the ids that the values of `--accept` stand for. Raises InputError."""
    if not names:
        return ()
    if spec.flaws is None:
        raise InputError("--accept: the repaired model has no flaws to accept; add --as-released")
    release = exact_release(spec)
    simulated = [flaw.bug.bug_id for flaw in flaws_of(release, spec.mode) if flaw.is_simulated]
    ids = [name.strip().upper() for value in names for name in value.split(",")]
    for name in ids:
        if name not in (*simulated, KNOWN.upper()):
            hint = did_you_mean(name, [*simulated, KNOWN], listed_by=f"fencepost bugs --kafka-version {release}")
            raise InputError(f"--accept {name!r:.60}: Kafka {release} as released has no such flaw; {hint}")
    return tuple(flaw for flaw in simulated if flaw in ids or KNOWN.upper() in ids)


def acceptance_of(result: RunResult, accepted: Collection[str]) -> Gap | None:
    """Return the gap that sets the run aside, or None if it still fails. Call `name_flaws` first, without reuse."""
    subjects = _subjects(result)
    if not accepted or result.verdict != INVALID or result.gaps or result.stopped_at is not None:
        return None
    traced = [result.flaws_by_rule.get(rule) for rule, _ in subjects]
    if not all(flaws and set(flaws) <= set(accepted) for flaws in traced):
        return None
    named = dict.fromkeys(flaw for flaws in traced for flaw in flaws or ())
    if not _has_no_other_cause(result, accepted):
        return None
    return Gap(GapKind.ACCEPTED_FLAW, f"it failed only because of {joined(named)}, which --accept covers")


def _subjects(result: RunResult) -> list[tuple[str, str | None]]:
    """Return each broken rule with each partition, group or key on which it broke."""
    return list(dict.fromkeys((violation.rule, violation.key) for violation in violations_of(result.results)))


def _has_no_other_cause(result: RunResult, accepted: Collection[str]) -> bool:
    """Return whether nothing else in the run breaks the same rules: another flaw, a bug, a change or a setting.

    Attribution looks at rules. It does not tell apart two violations of one rule, or a cause from a shift in timing.
    """
    spec, subjects = result.spec, _subjects(result)
    broken = {rule for rule, _ in subjects}
    own = tuple(flaw for flaw in spec.flaws or () if flaw in accepted)
    others = tuple(flaw for flaw in spec.flaws or () if flaw not in accepted)
    # A baseline has no shortcuts, so its timing would differ from that of a run without changes.
    released = replace(without_changes(spec) if change_names(spec.plugins) else spec, bugs=(), flaws=own)
    if released != spec and not set(subjects) <= set(_subjects(run(released, is_one_of_many=True))):
        return False
    # The repaired model has the flaws that checkers recognise, so their violations would recur.
    recognised = {violation.rule for checker in result.results for violation in checker.violations if violation.flaw}
    if broken <= recognised:
        return True
    controls = [replace(spec, flaws=others)]
    controls += [replace(spec, flaws=(), seed=spec.seed + shift) for shift in range(1, _REPAIRED_SEEDS)]
    for control in controls:
        again = run(control, is_one_of_many=True)
        if again.crash is not None or any(rule in broken - recognised for rule, _ in _subjects(again)):
            return False
    return True
