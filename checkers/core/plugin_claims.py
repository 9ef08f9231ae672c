"""The claims that a plugin was tested: its changes have made a difference, and its faults were injected.

A rare decision is reached in few runs. So a run of a series waives these claims, and the series as a whole must settle
them. A change has a claim for each of its methods, which counts the answers that differed from Kafka's. If no answer
did but the history does, it has one more claim, under its own name. It was tested if one of its claims has held.
A patch of Kafka's code has a claim that it changes any code, one for each changed line, and one that it has differed
from its baseline or, as a refactoring, has not. A run that was stored without those keeps the conditions of its time.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind, Count, checks_by_rule
from fencepost.checkers.core.conclusion import AFTER_FLAW, NOT_INJECTED
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.rule import MECHANISM, Rule
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count

_NOT_CALLED, _NO_DIFFERENCE = "not-called", "no-difference"
PATCH_WORDS, _DIFFERENCE_WORDS = "the patch", "the difference of the patch"
#: The command that tests a patch of any module.
WHOLE_KAFKA = "fencepost campaign --real-kafka --kafka-code"
#: Between the name of a changed line and the number of a further branch or lambda in it.
PART = " part "
_OF_PATCH = (ClaimKind.PATCH, ClaimKind.CHANGED_CODE, ClaimKind.DIFFERENCE)
_MOST_NAMED = 12
NO_CHANGED_CODE = Gap(
    GapKind.NOT_CHECKED,
    "the patch has no changed code outside --exclude-class, so nothing was tested; check that it was built",
)
NO_DIFFERENCE = Gap(
    GapKind.NOT_CHECKED,
    "the patch never decided differently from its baseline; use more runs, or faults that reach the case that it "
    "changes; if it should change nothing, add --refactoring",
)
_NO_REFACTORING = Gap(
    GapKind.NOT_CHECKED,
    "the patch decided differently from its baseline, so it is no refactoring; correct it, or leave out --refactoring",
)
#: The reason under which the policy tolerates a finding of a waived rule.
WAIVED = "waived-by-plugin"


def plugin_claims(header: Header, injected: Collection[int]) -> list[Claim]:
    """Return the claims of one run.

    injected: the positions in the schedule of the faults that were injected.
    """
    claims = _change_claims(header) + _patch_claims(header)
    for name, occurrences in header.plugin_faults.items():
        whole = [parts for parts in occurrences if all(part in injected for part in parts)]
        claims.append(Claim(ClaimKind.PLUGIN_FAULT, name, confirmed=len(whole)))
    for claim in claims:
        if not claim.confirmed and not claim.gaps:
            of_change = _NO_DIFFERENCE if claim.counts[Count.CALLS] else _NOT_CALLED
            claim.waive(NOT_INJECTED if claim.kind == ClaimKind.PLUGIN_FAULT else of_change)
    if not header.is_one_of_many:
        leave_untested_open(claims)
        claims += (_compared(rule, rule in header.waived_rules) for rule in header.much_worse)
    gaps = [Gap(GapKind(kind), message) for kind, message in header.plugin_gaps]
    return [*claims, Claim(ClaimKind.COMPLETE_RUN, gaps=gaps)] if gaps else claims


def _compared(rule: str, is_waived: bool) -> Claim:
    """Return the claim for a rule of the comparison with the baseline that a change has broken, or has waived."""
    if is_waived:
        return Claim(ClaimKind.RECOVERY, rules={rule: Checks(compared=1, tolerated=Counter([WAIVED]))})
    return Claim(ClaimKind.RECOVERY, refuted_by=Counter([rule]))


def _change_claims(header: Header) -> list[Claim]:
    different = header.different_answers or {}
    claims = [
        Claim(ClaimKind.CHANGE, method, confirmed=different.get(method, 0), counts=Counter({Count.CALLS: calls}))
        for method, calls in header.calls_of_changes.items()
    ]
    return claims + [Claim(ClaimKind.CHANGE, change, confirmed=1) for change in header.history_changed_by]


def _patch_claims(header: Header) -> list[Claim]:
    if header.different_decisions is None:
        return []
    calls = Counter({Count.COMPARED_RUNS: 1} if header.virtual_time else {Count.CALLS: header.kafka_decisions})
    # A difference of unknown cause shows neither that a patch has an effect, nor that a refactoring has none.
    differences = 0 if header.must_differ and header.may_differ_by_stall else header.different_decisions
    decisions = Claim(ClaimKind.PATCH, confirmed=differences, counts=calls)
    if header.changed_lines is None:
        return [decisions, *_claims_to_have_run(ClaimKind.PATCH, header.changed_classes)]
    has_changes = Claim(ClaimKind.CHANGED_CODE, confirmed=int(bool(header.changed_classes)))
    claims = [decisions, has_changes, *_line_claims(header, header.changed_lines)]
    if header.must_differ:
        claims.append(Claim(ClaimKind.DIFFERENCE, confirmed=differences))
    elif header.must_differ is not None:
        gaps = [_NO_REFACTORING] if differences else []
        claims.append(Claim(ClaimKind.REFACTORING, confirmed=int(not gaps), gaps=gaps))
    return claims


def _claims_to_have_run(kind: ClaimKind, code: Mapping[str, bool]) -> list[Claim]:
    return [Claim(kind, name, confirmed=int(has_run)) for name, has_run in code.items()]


def _line_claims(header: Header, lines: Mapping[str, bool]) -> list[Claim]:
    """Return a claim for each changed line. A line that may have run only after damage does not count as tested."""
    damage_us = header.first_damage_us
    return [
        Claim(*claim.id, waivers=Counter([AFTER_FLAW]))
        if claim.confirmed and damage_us is not None and header.line_times_us.get(claim.subject, damage_us) >= damage_us
        else claim
        for claim in _claims_to_have_run(ClaimKind.CHANGED_CODE, lines)
    ]


def _idle_code(claims: Collection[Claim], kind: ClaimKind) -> str:
    names = [claim.subject for claim in claims if claim.kind == kind and claim.subject and not claim.confirmed]
    more = f" and {len(names) - _MOST_NAMED:,} more (see --json)" if len(names) > _MOST_NAMED else ""
    return ", ".join(names[:_MOST_NAMED]) + more


def _patch_gaps(claims: Collection[Claim]) -> dict[str, Gap | None]:
    has_lines = any(claim.kind == ClaimKind.CHANGED_CODE for claim in claims)
    kind = ClaimKind.CHANGED_CODE if has_lines else ClaimKind.PATCH
    is_whole = any(claim.counts[Count.COMPARED_RUNS] for claim in claims)
    way = "in another way" if is_whole else f"with `{WHOLE_KAFKA}` or in another way,"
    is_late = any(claim.waivers[AFTER_FLAW] and not claim.confirmed for claim in claims if claim.kind == kind)
    where = " before a run's first damage" if is_late else ""
    idle = Gap(
        GapKind.NOT_CHECKED,
        f"the patch changes {_idle_code(claims, kind)}, which never ran{where}; use more runs or faults that reach "
        f"that code, or test it {way} and name its class or method in --exclude-class",
    )
    of_whole = NO_CHANGED_CODE if has_lines else NO_DIFFERENCE
    gaps = {
        claim.subject or PATCH_WORDS: None if claim.confirmed else idle if claim.subject else of_whole
        for claim in claims
        if claim.kind == kind
    }
    for claim in claims:
        if claim.kind == ClaimKind.DIFFERENCE:
            gaps[_DIFFERENCE_WORDS] = None if claim.confirmed else gaps[PATCH_WORDS] or NO_DIFFERENCE
    return gaps


def plugin_gaps(claims: Collection[Claim]) -> dict[str, Gap | None]:
    """Return for each change, each fault of a plugin and each part of a patch why it was not tested, or None."""
    gaps = _patch_gaps(claims)
    have_run = {_tested_by(claim) for claim in claims if claim.counts[Count.CALLS]}
    for claim in claims:
        if claim.kind in _OF_PATCH or (name := _tested_by(claim)) is None:
            continue
        if claim.confirmed:
            gaps[name] = None
        elif claim.kind == ClaimKind.CHANGE:
            advice = "use a mode, faults and a workload that reach it"
            idle = "never decided differently from Kafka" if name in have_run else "never ran"
            gaps.setdefault(name, Gap(GapKind.NOT_CHECKED, f"{name} {idle}, so it was not tested; {advice}"))
        else:
            advice = "check that their targets exist, and that they begin before the faults end"
            gaps[name] = Gap(GapKind.FAULT_MISSED, f"{name} was never injected with all its parts; {advice}")
    return gaps


def leave_untested_open(claims: Collection[Claim]) -> list[Gap]:
    """Leave the claims open of each change without effect, and of each fault that never happened. Return the gaps."""
    gaps = plugin_gaps(claims)
    for claim in claims:
        if gap := gaps.get(_tested_by(claim) or ""):
            claim.leave_open(gap)
    return list(dict.fromkeys(filter(None, gaps.values())))


def plugin_lines(claims: Iterable[Claim]) -> list[str]:
    """Return what each method of a change has done, and how often each fault of a plugin was injected."""
    lines = []
    for claim in claims:
        times = count(claim.confirmed, "time")
        if claim.kind == ClaimKind.PLUGIN_FAULT:
            lines.append(f"{claim.subject} was injected {times}")
        elif claim.kind == ClaimKind.CHANGE and "." not in claim.subject:
            lines.append(f"{claim.subject} changed the history of {count(claim.confirmed, 'run')}")
        elif claim.kind == ClaimKind.CHANGE:
            different = f", and differed from Kafka in {claim.confirmed:,}" if claim.confirmed else ""
            lines.append(f"{claim.subject} ran {count(claim.counts[Count.CALLS], 'time')}{different}")
    return lines


def patch_lines(claims: Collection[Claim]) -> list[str]:
    """Return how often a patch of Kafka's code has decided differently, and how much of its changed code has run."""
    lines = [
        f"differed from its baseline in {claim.confirmed:,} of {_compared_words(claim)}"
        for claim in claims
        if claim.kind == ClaimKind.PATCH and not claim.subject
    ]
    parts = [claim for claim in claims if claim.kind == ClaimKind.CHANGED_CODE and claim.subject]
    changed = {claim.subject.partition(PART)[0] for claim in parts}
    idle = {claim.subject.partition(PART)[0] for claim in parts if not claim.confirmed}
    have_run = f"{len(changed - idle):,} of {count(len(changed), 'new or removed line')} ran"
    return [*lines, have_run] if changed else lines


def _compared_words(claim: Claim) -> str:
    runs = claim.counts[Count.COMPARED_RUNS]
    return count(runs, "run") if runs else count(claim.counts[Count.CALLS], "decision")


def can_be_waived(rule: Rule, claim: ClaimKind) -> bool:
    """Return whether a change may waive a rule of this claim: any mechanism, and any rule of timing or recovery."""
    return rule.kind is MECHANISM or claim is ClaimKind.RECOVERY


def waived_words(claims: Iterable[Claim]) -> str:
    """Return what a headline adds for the rules that a change has broken and waives, or nothing."""
    rules = sorted(rule for rule, checks in checks_by_rule(claims).items() if checks.tolerated[WAIVED])
    return f"; waived by the change: {', '.join(rules)}" if rules else ""


def change_words(name: str) -> str:
    """Return how messages, and the keys of `plugin_gaps`, name the change with this class name."""
    return f"the change {name}"


def _tested_by(claim: Claim) -> str | None:
    if claim.kind == ClaimKind.DIFFERENCE:
        return _DIFFERENCE_WORDS
    if claim.kind in _OF_PATCH:
        return claim.subject or PATCH_WORDS
    if claim.kind == ClaimKind.CHANGE:
        return change_words(claim.subject.partition(".")[0])
    return f"the fault {claim.subject}" if claim.kind == ClaimKind.PLUGIN_FAULT else None
