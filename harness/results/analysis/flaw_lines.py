"""Says whether a known flaw of the tested Kafka release, or a plugin's change, causes a violation."""

from collections.abc import Iterable, Sequence

from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count


def flaw_lines(violations: Iterable[ReportedViolation]) -> list[str]:
    """Return a line for the new violations, then those for each setting, and then those for each known flaw."""
    traced = [violation for violation in violations if violation.flaws is not None]
    new = [violation for violation in traced if violation.is_new]
    others = {violation.rule for violation in traced if not violation.is_new}
    unexplained = dict.fromkeys(
        f"{violation.rule} on {violation.key}" if violation.rule in others and violation.key else violation.rule
        for violation in new
    )
    lines = [f"no known flaw of this release explains {joined(unexplained)}"] if unexplained else []
    for name in dict.fromkeys(flaw for violation in new for flaw in violation.may_be or ()):
        words = _subjects_words([violation for violation in new if name in (violation.may_be or ())])
        lines.append(f"{words} may be {name}, but the history shows only its occasion")
    for setting in dict.fromkeys(violation.setting for violation in traced if violation.setting):
        words = _subjects_words([violation for violation in traced if violation.setting == setting])
        lines.append(f"none: your setting, {setting}, has caused {words}")
    flaws = {flaw["id"]: flaw for violation in traced if not violation.after for flaw in violation.flaws or ()}
    for name, flaw in flaws.items():
        own = [violation for violation in traced if flaw in (violation.flaws or ()) and not violation.after]
        lines.append(f"{name} explains {_subjects_words(own)}. {flaw['summary']}")
    for after in dict.fromkeys(tuple(violation.after) for violation in traced if violation.after):
        words = _subjects_words([violation for violation in traced if tuple(violation.after or ()) == after])
        lines.append(f"not judged, after {joined(after)}: {words}")
    return lines


def damage_lines(share: float) -> list[str]:
    """Return a line on the share of the checks that fell within damage, if any did."""
    return [f"{'under 1%' if share < 0.01 else f'{share:.0%}'} of the checks fell within damage"] if share else []


def _subjects_words(violations: Sequence[ReportedViolation]) -> str:
    """Return "StrongIsr and LeaderCompleteness on orders-0; DurableBeforePromised"."""
    rules: dict[str | None, dict[str, None]] = {}
    for violation in violations:
        rules.setdefault(violation.key, {})[violation.rule] = None
    keys: dict[str, list[str]] = {}
    for key, own in rules.items():
        keys.setdefault(joined(own), []).extend([key] if key else [])
    return "; ".join(f"{words} on {joined(own)}" if own else words for words, own in keys.items())


def decision_lines(violations: Sequence[ReportedViolation]) -> list[str]:
    """Return lines on the first decision in which a patch of Kafka's code differed, if it precedes the violation."""
    if not violations or (findings := violations[0].kafka_findings) is None or findings.first_difference is None:
        return []
    violation, blame = violations[0], violations[0].explanation.blame
    if findings.first_difference.time_us > violation.time_us:
        return ["the patch decided as its baseline until this violation"]
    lines = findings.first_difference.lines()
    if blame is not None and violation.without_change is None:
        lines.append(
            f"the baseline breaks {violation.rule} in {blame.failed_timings} of {count(blame.timings, 'timing')}"
        )
    return lines


def java_lines(violations: Sequence[ReportedViolation]) -> list[str]:
    """Return `decision_lines`, and the exceptions of Kafka's code in that run."""
    thrown = [
        exception for first in violations[:1] if first.kafka_findings for exception in first.kafka_findings.exceptions
    ]
    return [*decision_lines(violations), *(line for exception in thrown for line in exception.lines())]


def change_lines(violations: Sequence[ReportedViolation]) -> list[str]:
    """Return lines on whether the first violation also occurs without the plugins' changes, if that was tried."""
    if not violations or (rules := violations[0].without_change) is None:
        return []
    if (other := violations[0].in_baseline) is not None and not other.is_same_as(violations[0]):
        return [
            f"the baseline has another violation of {violations[0].rule}, which neither blames nor clears the change",
            f"with the change, at {seconds(violations[0].time_us)}: {violations[0].key or 'the violation above'}",
            f"without it, at {seconds(other.time_us)}: {other.message}",
        ]
    if violations[0].rule in rules:
        return [f"the same run also breaks {violations[0].rule} without the change"]
    passes = f"without the change, the same run breaks {'only ' + ', '.join(rules) if rules else 'no rule'}"
    if (blame := violations[0].explanation.blame) is None:
        return [f"{passes}, but only one timing was tried; `fencepost shrink` tries more"]
    timings = count(blame.timings, "timing")
    if blame.failed_timings:
        return [f"{violations[0].rule} also breaks without the change, in {blame.failed_timings} of {timings}"]
    needed = joined(f"{method} ({line})" for method, line in blame.needed.items())
    lines = [f"{passes}; {violations[0].rule} held in {timings}"]
    lines += [f"the failure needs {needed}"] if needed else []
    lines += [f"the run cannot be checked without {joined(blame.undecided)}"] if blame.undecided else []
    return lines if needed or blame.undecided else [*lines, "the failure remains without any one override"]
