"""The claims that a plugin was tested: its changes have run, and its faults were injected.

A rare decision is reached in few runs. So a run of a series waives these claims, and the series as a whole must settle
them. A change has a claim for each of its methods, and has run if one of them has.
"""

from collections.abc import Collection, Iterable

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.conclusion import NOT_INJECTED
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count

_NOT_CALLED = "not-called"


def plugin_claims(header: Header, injected: Collection[int]) -> list[Claim]:
    """Return the claims of one run.

    injected: the positions in the schedule of the faults that were injected.
    """
    claims = [Claim(ClaimKind.CHANGE, method, confirmed=calls) for method, calls in header.calls_of_changes.items()]
    for name, occurrences in header.plugin_faults.items():
        whole = [parts for parts in occurrences if all(part in injected for part in parts)]
        claims.append(Claim(ClaimKind.PLUGIN_FAULT, name, confirmed=len(whole)))
    for claim in claims:
        if not claim.confirmed:
            claim.waive(_NOT_CALLED if claim.kind == ClaimKind.CHANGE else NOT_INJECTED)
    if not header.is_one_of_many:
        leave_untested_open(claims)
    return claims


def plugin_gaps(claims: Iterable[Claim]) -> dict[str, Gap | None]:
    """Return for each change and each fault of a plugin why it was not tested, or None if it was."""
    gaps: dict[str, Gap | None] = {}
    for claim in claims:
        if (name := _tested_by(claim)) is None:
            continue
        if claim.confirmed:
            gaps[name] = None
        elif claim.kind == ClaimKind.CHANGE:
            advice = "use a mode, faults and a workload that reach it"
            gaps.setdefault(name, Gap(GapKind.NOT_CHECKED, f"{name} never ran, so it was not tested; {advice}"))
        else:
            advice = "check that their targets exist, and that they begin before the faults end"
            gaps[name] = Gap(GapKind.FAULT_MISSED, f"{name} was never injected with all its parts; {advice}")
    return gaps


def leave_untested_open(claims: Collection[Claim]) -> list[Gap]:
    """Leave the claims open of each change that never ran, and of each fault that never happened. Return the gaps."""
    gaps = plugin_gaps(claims)
    for claim in claims:
        if gap := gaps.get(_tested_by(claim) or ""):
            claim.leave_open(gap)
    return list(filter(None, gaps.values()))


def plugin_lines(claims: Iterable[Claim]) -> list[str]:
    """Return how often each method of a change has run, and how often each fault of a plugin was injected."""
    verbs = {ClaimKind.CHANGE: "ran", ClaimKind.PLUGIN_FAULT: "was injected"}
    return [
        f"{claim.subject} {verbs[claim.kind]} {count(claim.confirmed, 'time')}"
        for claim in claims
        if claim.kind in verbs
    ]


def change_words(name: str) -> str:
    """Return how messages, and the keys of `plugin_gaps`, name the change with this class name."""
    return f"the change {name}"


def _tested_by(claim: Claim) -> str | None:
    if claim.kind == ClaimKind.CHANGE:
        return change_words(claim.subject.partition(".")[0])
    return f"the fault {claim.subject}" if claim.kind == ClaimKind.PLUGIN_FAULT else None
