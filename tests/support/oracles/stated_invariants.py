"""Compares the checkers with their specification, `checkers/invariants.py`."""

from collections.abc import Iterator

from fencepost.checkers.core.claims import OF_COMMITTED_DATA, Claim, ClaimKind, Count
from fencepost.checkers.core.findings import KEPT_PER_RULE
from fencepost.checkers.invariants import STATEMENTS, Counterexample
from fencepost.checkers.suite.registry import find_rule
from fencepost.harness.results.runs.result import RunResult


def unreported_counterexamples(result: RunResult) -> list[str]:
    """Return those that the checkers have not reported under their invariant, as violations or losses by design."""
    claims = {claim.kind: claim for claim in result.claims}
    return [
        f"{name}: event {one.event.index}: {one.words}"
        for name, statement in STATEMENTS.items()
        for one in _unreported(list(statement(result.header, result.events)), claims[ClaimKind(name)], result)
    ]


def _unreported(found: list[Counterexample], claim: Claim, result: RunResult) -> Iterator[Counterexample]:
    findings = [
        finding
        for checker in result.results
        for finding in (*checker.violations, *checker.excused)
        if finding.rule in claim.rules or claim.kind in find_rule(finding.rule, checker.checker).refutes
    ]
    if claim.kind in OF_COMMITTED_DATA:
        # A finding names only the first of its records, but the claim counts each.
        named = {index for finding in findings for index in finding.events}
        unnamed = [one for one in found if not named & {one.event.index, one.read.index}]
        lost = {one.words if claim.kind == ClaimKind.ACKNOWLEDGED_RECORDS else one.event.index for one in unnamed}
        if len(lost) > claim.counts[Count.LOST] + claim.counts[Count.EXPECTED_LOSSES]:
            yield from unnamed
        return
    # A lasting breach is reported once for its node or its object, and only the first findings are kept.
    for one in found if len(findings) < KEPT_PER_RULE else ():
        event = one.event
        if not any(
            event.index in finding.events or finding.node == event.node or (event.key and finding.key == event.key)
            for finding in findings
        ):
            yield one
