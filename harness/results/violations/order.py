"""Orders a run's violations so that the likely cause comes first, or the worst harm."""

from collections.abc import Iterable
from itertools import takewhile

from fencepost.checkers.core.rule import GUARANTEE
from fencepost.checkers.suite.layers import is_deadline, layer_of
from fencepost.checkers.suite.registry import kind_of
from fencepost.checkers.suite.severity import severity_rank
from fencepost.harness.results.violations.reported import ReportedViolation


def lowest_first(violations: Iterable[ReportedViolation]) -> list[ReportedViolation]:
    """Order violations by their layer, but begin with those that nothing known explains.

    Those that a setting permits follow, then the known ones, and last those that are not judged because of damage.
    Known are a flaw of Kafka, a bug of a client library, and the same violation in the baseline of a change or a patch.
    """
    violations = list(violations)
    known = {
        violation.subject
        for violation in violations
        if violation.client_bug or (violation.in_baseline and violation.in_baseline.key == violation.key)
    }
    groups: list[list[ReportedViolation]] = [[], [], [], []]
    for violation in violations:
        is_known = violation.flaws or violation.subject in known
        groups[3 if violation.after else 2 if is_known else 1 if violation.setting else 0].append(violation)
    return [violation for group in groups for violation in _by_layer(group)]


def _by_layer(violations: Iterable[ReportedViolation]) -> list[ReportedViolation]:
    """Order violations by the layer of the system that they are about, consensus first. Equal ones keep their order.

    A missed deadline only says that something is stuck. So it does not lead if a safety rule broke on the same
    partition, group or node.
    """
    ordered = sorted(violations, key=lambda violation: layer_of(violation.rule, violation.checker))
    deadlines = list(takewhile(lambda violation: is_deadline(violation.rule), ordered))
    for position, violation in enumerate(ordered):
        if not is_deadline(violation.rule) and any(share_scope(deadline, violation) for deadline in deadlines):
            return [violation, *ordered[:position], *ordered[position + 1 :]]
    return ordered


def is_guarantee(violation: ReportedViolation) -> bool:
    """Return whether the broken rule is a guarantee, and not a mechanism."""
    return kind_of(violation.rule, violation.checker) is GUARANTEE


def worst_first(violations: Iterable[ReportedViolation]) -> list[ReportedViolation]:
    """Order violations by their harm: broken guarantees first, beginning with lost data. Equal ones by their layer."""
    return sorted(lowest_first(violations), key=lambda violation: severity_rank(violation.rule, violation.checker))


def explained_first(violations: Iterable[ReportedViolation]) -> list[ReportedViolation]:
    """Order violations like `lowest_first`, but begin with the one whose explanation has experiments.

    Experiments repeat the run with one change, such as a fault less. They are made for only one violation of a run.
    """
    return sorted(lowest_first(violations), key=lambda violation: violation.explanation.experiments is None)


def rules(violations: Iterable[ReportedViolation]) -> list[str]:
    """Return the violated rules, each once, in the order of their first violation."""
    return list(dict.fromkeys(violation.rule for violation in violations))


def share_scope(first: ReportedViolation, second: ReportedViolation) -> bool:
    """Return whether two violations name the same partition, group or id; if one names none, the same node."""
    if _keys(first) and _keys(second):
        return not _keys(first).isdisjoint(_keys(second))
    return not _nodes(first).isdisjoint(_nodes(second))


def _keys(violation: ReportedViolation) -> set[str | None]:
    return {violation.key, *violation.details.keys, *violation.details.row} - {None}


def _nodes(violation: ReportedViolation) -> set[int | None]:
    return {violation.node, *violation.details.nodes} - {None}
