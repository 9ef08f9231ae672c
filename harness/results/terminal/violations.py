"""The rows of a violation: what happened, the steps that led to it, and what the experiments showed.

A step is an event on the way to the violation. It is a mistake ("contrary") if a node acted against the cluster's true
state. An experiment is the same run with one change, such as a fault less. Each row has a rank, by which the screen
drops rows if room is short.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import pairwise

from fencepost.harness.results.analysis.flaw_lines import change_lines, flaw_lines
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.terminal.layout import Rank
from fencepost.harness.results.terminal.screen import Row, Screen
from fencepost.harness.results.violations.explanation import StateDifference, Step
from fencepost.harness.results.violations.order import rules, worst_first
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.details import Detail, DetailKind
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.durations import seconds

_MOST_OTHERS, _MOST_FAULTS = 3, 6
#: A logged error of at most so many lines is shown whole, even if the screen is full.
_ALWAYS_WHOLE_LINES = 12
#: The label and the rank of each outcome of an experiment.
_OUTCOMES = {
    "passes": ("passes", Rank.USEFUL),
    "fails": ("fails", Rank.VERBOSE),
    "fails otherwise": ("fails", Rank.VERBOSE),
}


def rules_words(violations: Sequence[ReportedViolation]) -> str:
    """Name the broken rules for a headline: the explained one, "then" the others with the worst first."""
    first = violations[0].rule
    others = [rule for rule in rules(worst_first(violations)) if rule != first]
    if len(others) > _MOST_OTHERS + 1:
        others[_MOST_OTHERS:] = [f"{len(others) - _MOST_OTHERS} more rules"]
    return f"{first}, then {joined(others)}" if others else first


def add_message(screen: Screen, violation: ReportedViolation, rank: Rank = Rank.ALWAYS) -> Row:
    """Add a row with the violation's rule, its time and its message."""
    message, when = plain_message(violation.message), seconds(violation.time_us)
    when = "" if when in message else f" at {when}"
    return screen.heading((f"  {violation.rule}", "bold"), f"{when}: {message}", hang=4, rank=rank)


def add_explanation(screen: Screen, violation: ReportedViolation) -> None:
    """Add the steps to a violation, each with its remarks, then the experiments and where the runs diverge."""
    explanation = violation.explanation
    add_difference(screen, explanation.difference)
    screen.listed("because", violation.because or (), Rank.IMPORTANT)
    step_rows = _add_steps(screen, violation)
    if before := explanation.before:
        state = screen.listed("state", before.state[:1], Rank.STATE, hang=2)
        state.prefix = partial(_with_number, "before step {}, ", step_rows[: before.step])
        screen.listed("state", before.state[1:], Rank.FURTHER_STATE, hang=2, below=state)
        # Without a known mistake, any traced step may be the cause, and must not give way.
        is_mistake = explanation.steps[before.step - 1].kind == "contrary"
        screen.listed(
            "pending", before.in_progress[:1], Rank.PENDING_AT_MISTAKE if is_mistake else Rank.PENDING, hang=2
        )
        screen.listed("pending", before.in_progress[1:], Rank.FURTHER_STATE, hang=2)
    faults = violation.faults or []
    if len(faults) > _MOST_FAULTS and not screen.verbose:
        faults = [*faults[: _MOST_FAULTS - 1], f"and {len(faults) - _MOST_FAULTS + 1} more (--verbose shows all)"]
    screen.listed("in force", faults, hang=2)
    for outcome, (label, rank) in _OUTCOMES.items():
        experiments = [experiment for experiment in explanation.experiments or () if experiment.outcome == outcome]
        breaks = [
            f": breaks {joined(experiment.rules)}" if outcome == "fails otherwise" else "" for experiment in experiments
        ]
        screen.listed(
            label,
            [experiment.change + more for experiment, more in zip(experiments, breaks, strict=True)],
            rank,
            hang=2,
        )
    # The first moment at which the failing run differs from an experiment that passes.
    if divergence := explanation.divergence:
        lines = [f"at {seconds(divergence.time_us)} from the run {divergence.run}"]
        lines += [f"only here: {line}" for line in divergence.failing[:1]]
        lines += [f"only there: {line}" for line in divergence.passing[:1]]
        screen.listed("diverges", lines, Rank.VERBOSE, hang=2)


def add_difference(screen: Screen, difference: StateDifference | None) -> None:
    """Add the entries in which two nodes differ. The first is always shown."""
    if difference is None:
        return
    for position, (name, *values) in enumerate(difference.entries):
        sides = "; ".join(f"{side}: {value}" for side, value in zip(difference.sides, values, strict=True))
        among = f" (1 of {difference.total} entries)" if position == 0 and difference.total > 1 else ""
        screen.listed("differs", [f"{name}{among}. {sides}"], Rank.FURTHER_STATE if position else Rank.ALWAYS, hang=2)
    screen.listed("differs", filter(None, [difference.note]), hang=2)


def _with_number(template: str, steps_so_far: Sequence[Row], shown: Sequence[Row]) -> str:
    """Fill in a step's number. Only the steps that are shown count, so that the numbers have no gaps."""
    return template.format(sum(row in shown for row in steps_so_far))


def _essential_steps(violation: ReportedViolation) -> list[Step]:
    """Return the step that broke the rule, or else the last one, a plugin's decision, and the wrong decision."""
    steps, before = violation.explanation.steps, violation.explanation.before
    breaking = [step for step in steps if violation.events and violation.events[-1] in step.events]
    of_change = [step for step in steps if step.kind == "change"]
    return [*(breaking or steps)[-1:], *of_change, *([steps[before.step - 1]] if before else [])]


def _add_steps(screen: Screen, violation: ReportedViolation) -> list[Row]:
    """Add the steps, and return their rows. If room is short, faults and late steps stay the longest."""
    steps, essential = violation.explanation.steps, _essential_steps(violation)
    rows: list[Row] = []
    mistakes = [step for step in steps if step.kind == "contrary"]
    for step in steps:
        is_mistake = step.kind == "contrary"
        if is_mistake and step is mistakes[-1]:
            rank, main_rank = Rank.LAST_MISTAKE, Rank.LAST_MISTAKE_REMARK
        elif step.is_traced:
            rank, main_rank = Rank.TRACED_STEP, Rank.TRACED_REMARK
        elif is_mistake:
            rank, main_rank = Rank.STEP, Rank.MISTAKE_REMARK
        else:
            rank = Rank.FAULT_STEP if step.kind == "fault" else Rank.STEP
            main_rank = Rank.STEP_REMARK
        row = screen.listed("because", [step.words], Rank.ALWAYS if step in essential else rank, hang=3)
        rows.append(row)
        row.prefix = partial(_with_number, "{}. ", tuple(rows))
        for position, remark in enumerate(step.remarks):
            rank = main_rank if remark == step.main_remark else Rank.STEP_REMARK
            # The first remark may say what triggered the step. Keep that for the last mistake and for the last step.
            if position == 0 and step.has_trigger and step in (*mistakes[-1:], steps[-1]):
                rank = Rank.LAST_MISTAKE_REMARK
            screen.listed("because", [f"   {remark}"], rank, "yellow" if is_mistake else "dim", hang=5, below=row)
    # A short step from the cluster's start must not take the room that a later, longer one could not use.
    for earlier, later in pairwise(row for row in rows if row.rank in (Rank.STEP, Rank.TRACED_STEP)):
        if earlier.rank == Rank.STEP:
            earlier.below = later
    return rows


def add_details(screen: Screen, details: Iterable[Detail]) -> None:
    """Add the details of an application's failure, those of one kind together."""
    by_label: dict[DetailKind, list[str]] = {}
    for kind, line in details:
        by_label.setdefault(kind, []).append(line)
    has_story = DetailKind.STORY in by_label
    for label, lines in by_label.items():
        if label is DetailKind.STACK:
            screen.listed(label, lines[:1], Rank.PROGRAM_OUTPUT)
            screen.listed(label, lines[1:], Rank.OTHER_STACKS)
        elif label is DetailKind.STORY:
            screen.listed(label, lines, hang=3)
        elif label is DetailKind.LOGGED and len(lines) > _ALWAYS_WHOLE_LINES:
            # If room is short, the last line that is no frame stays: it names the exception.
            kept = max((position for position, line in enumerate(lines) if not line[:1].isspace()), default=0)
            screen.listed(label, lines[:kept], Rank.OTHER_STACKS)
            screen.listed(label, lines[kept : kept + 1])
            screen.listed(label, lines[kept + 1 :], Rank.OTHER_STACKS)
        elif label in (DetailKind.CONFIRMED, DetailKind.LOGGED):
            screen.listed(label, lines)
        elif label is DetailKind.KEYS:
            screen.listed(label, lines, Rank.IMPORTANT if has_story else Rank.PROGRAM_OUTPUT)
        else:
            is_aside = has_story and label is DetailKind.OUTPUT
            screen.quote(label, lines, Rank.IMPORTANT if is_aside else Rank.PROGRAM_OUTPUT)


def add_flaws(screen: Screen, violations: Sequence[ReportedViolation]) -> None:
    """Add the flaws behind the violations of a run as released, and whether they need a plugin's change."""
    screen.listed("plugin", change_lines(violations))
    screen.listed("flaw", flaw_lines(violations), hang=2)
