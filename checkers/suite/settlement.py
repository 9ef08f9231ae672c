"""Settles the claims of one run, simulated, stored or real, after its checkers have read the history.

The header lists the claims, and each begins as open. Here the checkers' parts of each claim are added up. Then the
history is audited: is it complete, and do the checkers' counts agree with its events?

A claim for which nothing was compared stays open, with a gap that says so, and the verdict is UNKNOWN. Only a claim
that may have nothing to compare is waived instead, such as that about groups if no consumer ever joined.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fencepost.checkers.core.claims import Checks, Claim, ClaimId, ClaimKind, Claims, Count, Status
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.plugin_claims import plugin_claims
from fencepost.checkers.core.series import gaps_of_damage
from fencepost.checkers.kafka.application.checker import Application
from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.checkers.policy.causes import NOTHING_TO_COMPARE
from fencepost.checkers.suite.accounts import audit, by_kind, count_challenges
from fencepost.checkers.suite.completeness import check_completeness
from fencepost.checkers.suite.requested import requested_claims
from fencepost.checkers.suite.user_checker import USER_CHECKER
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.overridden_settings import OverriddenSetting

#: The checkers of the user's program. Their gaps speak of it, and so need no checker's name before them.
OWN_CHECKERS = (Application.name, ClientLibrary.name)
#: Whether these get anything to compare depends on what happens in the run. If anything was acknowledged, the
#: balance keeps the first two open until it is accounted for.
_MAY_BE_IDLE = (
    ClaimKind.ACKNOWLEDGED_RECORDS,
    ClaimKind.COMMITTED_OFFSETS,
    ClaimKind.TRANSACTIONS,
    ClaimKind.CONSUMER_GROUPS,
    ClaimKind.RECOVERY,
)

DOUBTED = Gap(
    GapKind.NOT_CHECKED,
    "the failure needs a flaw that only the model has shown; try the schedule with `fencepost real kafka`, or "
    "count that flaw with --as-released",
)


def conclude(
    data: Mapping[str, Any], events: Sequence[Event], results: Sequence[Result], gaps: Iterable[Gap] = ()
) -> Conclusion:
    """Return the verdict on a history that the checkers have read.

    data: its header.
    gaps: what the caller knows against VALID, such as a crash of the model or a history without its end.
    """
    header, claims = Header.of(data), Claims()
    whole = claims[ClaimId(ClaimKind.COMPLETE_RUN)]
    for gap in gaps:
        whole.leave_open(gap)
    try:
        requested = requested_claims(header)
    except (TypeError, ValueError) as error:
        requested = []
        whole.leave_open(Gap(GapKind.DAMAGED, f"the claims in the history's header cannot be read: {error}"))
    for result in results:
        claims.add(_with_name(result.checker, claim) for claim in result.claims)
    _discount(header.doubted_rules, claims, DOUBTED)
    for doubt in (Gap(GapKind.CRASH, sentence) for sentence in header.doubts):
        whole.leave_open(doubt)
        _discount([rule for result in results for rule in result.counts], claims, doubt)
    grouped = by_kind(events)
    try:
        check_completeness(header, grouped, whole)
        audit(header, grouped, claims)
        for sentence in header.untested_input:
            claims[ClaimId(ClaimKind.INPUT)].leave_open(Gap(GapKind.NOT_CHECKED, sentence))
        for setting in map(OverriddenSetting._make, header.overridden_settings):
            if setting.decides:
                whole.leave_open(Gap(GapKind.NOT_CHECKED, f"{setting.words()}; take one of the two out"))
        if header.plugins or header.kafka_code:
            claims.add(plugin_claims(header, injected_faults(events)))
        _close(header, requested, claims)
        count_challenges(header, grouped, claims)
        _count_damage(header, claims)
    except Exception as error:  # An event lacks a field. The violations that the checkers have found still count.
        whole.leave_open(Gap(GapKind.CRASH, f"the claims could not be settled: {type(error).__name__}: {error}"))
    return Conclusion.of(claims.in_order(), sum(not result.is_applicable for result in results))


def _with_name(checker: str, claim: Claim) -> Claim:
    """Return a copy of a checker's claim in which the gaps begin with the checker's name."""
    named = Claim(*claim.id)
    named.add(claim)
    named.gaps = [named_gap(checker, gap) for gap in claim.gaps]
    return named


def named_gap(checker: str, gap: Gap) -> Gap:
    """Return a gap as a run's result lists it, which is with its checker's name for most checkers."""
    is_plain = checker in (*OWN_CHECKERS, USER_CHECKER) or gap.kind == GapKind.NO_FAULT
    return gap if is_plain else Gap(gap.kind, f"{checker}: {gap.message}")


def _count_damage(header: Header, claims: Claims) -> None:
    """Count the checks within damage. Too many keep a single run from passing."""
    if header.damaged_checks:
        whole, (checks, within, unasked) = claims[ClaimId(ClaimKind.COMPLETE_RUN)], header.damaged_checks
        whole.counts.update(
            {Count.OPERATIONS: checks, Count.WITHIN_DAMAGE: within, Count.WITHIN_UNASKED_DAMAGE: unasked}
        )
        if header.is_judged_alone and not any(claim.violations for claim in claims.values()):
            whole.gaps += gaps_of_damage(unasked / max(checks, 1))


def _discount(rules: Sequence[str], claims: Claims, doubt: Gap) -> None:
    """Leave open the claims that these rules have refuted. The evidence may be wrong, but that is no pass."""
    for rule in rules:
        for claim in claims.values():
            checks = claim.rules.get(rule, Checks())
            if claim.refuted_by.pop(rule, 0) or checks.violated:
                checks.violated = 0
                claim.leave_open(doubt)


def _close(header: Header, requested: Sequence[ClaimId], claims: Claims) -> None:
    """Deal with the claims for which nothing was compared: drop, waive or leave open each."""
    for claim_id in dict.fromkeys([*claims, *requested]):
        has_checker, claim = claim_id in claims, claims[claim_id]
        if claim.status != Status.OPEN or claim.gaps:
            continue
        if claim_id not in requested:
            del claims[claim_id]
        elif has_checker and _may_be_idle(header, claim_id):
            claim.waive(NOTHING_TO_COMPARE.name)
        else:
            claim.leave_open(Gap(GapKind.UNSETTLED, f'nothing was compared for the claim "{claim.title}"'))


def _may_be_idle(header: Header, claim: ClaimId) -> bool:
    """Whether it is acceptable that nothing was compared for this claim.

    Real brokers show an election or a stale request only if a fault causes one while they are observed.
    """
    is_polled = header.is_real_kafka and not header.is_tapped
    is_by_chance = is_polled and claim.kind in (ClaimKind.SINGLE_CONTROLLER, ClaimKind.EPOCH_FENCING)
    return not claim.subject and (claim.kind in _MAY_BE_IDLE or is_by_chance)
