"""The rows of a violation: what happened, the steps that led to it, and what the experiments showed.

A step is an event on the way to the violation. It is a mistake ("contrary") if a node acted against the cluster's true
state. An experiment is the same run with one change, such as a fault less.
"""

from collections.abc import Iterable, Sequence

from fencepost.harness.results.analysis.flaw_lines import change_lines, decision_lines, flaw_lines
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.violations.explanation import Explanation, StateDifference
from fencepost.harness.results.violations.order import rules, worst_first
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.details import Detail, DetailKind
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

_MOST_OTHERS, _MOST_FAULTS = 3, 6
#: A logged error of at most so many lines is shown whole.
_ALWAYS_WHOLE_LINES = 12
#: The label of each outcome of an experiment.
_OUTCOMES = {"passes": "passes", "fails": "fails", "fails otherwise": "fails"}


def rules_words(violations: Sequence[ReportedViolation]) -> str:
    """Name the broken rules for a headline: the explained one, "then" the others with the worst first."""
    first = violations[0].rule
    others = [rule for rule in rules(worst_first(violations)) if rule != first]
    if len(others) > _MOST_OTHERS + 1:
        others[_MOST_OTHERS:] = [f"{len(others) - _MOST_OTHERS} more rules"]
    return f"{first}, then {joined(others)}" if others else first


def add_message(screen: Screen, violation: ReportedViolation, shown: Shown = Shown.ALWAYS) -> None:
    """Add a row with the violation's rule, its time and its message."""
    message, when = plain_message(violation.message), seconds(violation.time_us)
    when = "" if when in message else f" at {when}"
    screen.heading((f"  {violation.rule}", "bold"), f"{when}: {message}", hang=4, shown=shown)


def add_explanation(screen: Screen, violation: ReportedViolation) -> None:
    """Add the steps to a violation, each with its remarks, then the experiments and where the runs diverge."""
    explanation = violation.explanation
    add_difference(screen, explanation.difference)
    screen.listed("because", violation.because or ())
    _add_steps(screen, violation)
    _add_log_lines(screen, explanation)
    if before := explanation.before:
        screen.listed(
            "state", [f"before step {before.step}, {line}" for line in before.state[:1]], Shown.BACKGROUND, hang=2
        )
        screen.listed("state", before.state[1:], Shown.VERBOSE, hang=2)
        screen.listed("pending", before.in_progress[:1], Shown.BACKGROUND, hang=2)
        screen.listed("pending", before.in_progress[1:], Shown.VERBOSE, hang=2)
    said = {step.words for step in explanation.steps}
    faults = [fault for fault in violation.faults or () if fault not in said]
    if len(faults) > _MOST_FAULTS and not screen.verbose:
        faults = [*faults[: _MOST_FAULTS - 1], f"and {len(faults) - _MOST_FAULTS + 1} more (--verbose shows all)"]
    screen.listed("during", faults, Shown.BACKGROUND, hang=2)
    for outcome, label in _OUTCOMES.items():
        experiments = [experiment for experiment in explanation.experiments or () if experiment.outcome == outcome]
        breaks = [
            f": breaks {joined(experiment.rules)}" if outcome == "fails otherwise" else "" for experiment in experiments
        ]
        screen.listed(
            label,
            [experiment.change + more for experiment, more in zip(experiments, breaks, strict=True)],
            Shown.VERBOSE,
            hang=2,
        )
    # The first moment at which the failing run differs from an experiment that passes.
    if divergence := explanation.divergence:
        lines = [f"at {seconds(divergence.time_us)} from the run {divergence.run}"]
        lines += [f"only here: {line}" for line in divergence.failing[:1]]
        lines += [f"only there: {line}" for line in divergence.passing[:1]]
        screen.listed("diverges", lines, Shown.VERBOSE, hang=2)


def _add_log_lines(screen: Screen, explanation: Explanation) -> None:
    """Add the commonest errors and warnings, then the other lines near the steps."""
    for position, line in enumerate(explanation.frequent_lines):
        when = f"{count(line.times, 'time')} from" if line.times > 1 else "at"
        shown = Shown.USEFUL if position else Shown.ALWAYS
        screen.listed("logged", [f"{line.who}, {when} {seconds(line.time_us)}: {line.text}"], shown, hang=2)
    said = {line.text for line in explanation.frequent_lines}
    for quote in explanation.log_lines:
        if quote.text not in said:
            words = f"{quote.who} at {seconds(quote.time_us)}: {quote.text}"
            # The last one is nearest to the harm.
            shown = Shown.USEFUL if quote is explanation.log_lines[-1] else Shown.BACKGROUND
            screen.listed("logged", [words], shown, hang=2)


def add_difference(screen: Screen, difference: StateDifference | None) -> None:
    """Add the entries in which two nodes differ. The first is always shown."""
    if difference is None:
        return
    for position, (name, *values) in enumerate(difference.entries):
        sides = "; ".join(f"{side}: {value}" for side, value in zip(difference.sides, values, strict=True))
        among = f" (1 of {difference.total} entries)" if position == 0 and difference.total > 1 else ""
        screen.listed("differs", [f"{name}{among}. {sides}"], Shown.VERBOSE if position else Shown.ALWAYS, hang=2)
    screen.listed("differs", filter(None, [difference.note]), hang=2)


def _add_steps(screen: Screen, violation: ReportedViolation) -> None:
    """Add every step, numbered as in the report. Of their remarks, the decisive ones need no --verbose, once."""
    steps = violation.explanation.steps
    mistakes = [step for step in steps if step.kind == "contrary"]
    for number, step in enumerate(steps, 1):
        screen.listed("because", [f"{number}. {step.words}"], hang=3)
        is_mistake = step.kind == "contrary"
        decisive = [step.main_remark] if is_mistake or step.is_traced else []
        if step.has_trigger and step in (*mistakes[-1:], steps[-1]):
            decisive += step.remarks[:1]
        later = {other.main_remark for other in mistakes if steps.index(other) >= number}
        for remark in step.remarks:
            is_last_mistake = step in mistakes[-1:] and remark == step.main_remark
            shown = Shown.ALWAYS if is_last_mistake else Shown.USEFUL
            if remark not in decisive or remark in later:
                shown = Shown.VERBOSE
            screen.listed("because", [f"   {remark}"], shown, "yellow" if is_mistake else "dim", hang=5)


def add_details(screen: Screen, details: Iterable[Detail]) -> None:
    """Add the details of an application's failure, those of one kind together."""
    by_label: dict[DetailKind, list[str]] = {}
    for kind, line in details:
        by_label.setdefault(kind, []).append(line)
    for label, lines in by_label.items():
        if label is DetailKind.STACK:
            screen.listed(label, lines[:1])
            screen.listed(label, lines[1:], Shown.VERBOSE)
        elif label is DetailKind.STORY:
            screen.listed(label, lines, hang=3)
        elif label is DetailKind.LOGGED and len(lines) > _ALWAYS_WHOLE_LINES:
            # The last line that is no frame names the exception.
            kept = max((position for position, line in enumerate(lines) if not line[:1].isspace()), default=0)
            screen.listed(label, lines[:kept], Shown.VERBOSE)
            screen.listed(label, lines[kept : kept + 1])
            screen.listed(label, lines[kept + 1 :], Shown.VERBOSE)
        elif label in (DetailKind.CONFIRMED, DetailKind.LOGGED, DetailKind.KEYS):
            screen.listed(label, lines)
        else:
            screen.quote(label, lines)


def add_flaws(screen: Screen, violations: Sequence[ReportedViolation]) -> None:
    """Add the flaws behind the violations of a run as released, and whether they need a plugin's change."""
    screen.listed("plugin", change_lines(violations))
    screen.listed("decision", decision_lines(violations), hang=2)
    flaws = flaw_lines(violations)
    screen.listed("flaw", flaws[:2], hang=2)
    for line in flaws[2:]:
        screen.listed("flaw", [line], Shown.USEFUL, hang=2)
