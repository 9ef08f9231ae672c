"""What a valid run or campaign has shown: a line for each guarantee, and the checks that were skipped.

A claim is something that a run was to show, with counts of what it saw. A guarantee is a claim about the system, such
as a single controller. It was challenged if something happened that could have broken it, and is waived if there was
a reason not to check it.

VALID: 24 runs with 588 faults
  single controller      held through 17 failovers
  epoch fencing          held for controller and leader epochs; not tried: no stale broker epoch arrived
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence

from fencepost.checkers.core.claims import (
    APPLICATION,
    INVARIANTS,
    OF_COMMITTED_DATA,
    Checks,
    Claim,
    ClaimKind,
    ClaimOutcome,
    Count,
    Status,
    checks_by_rule,
)
from fencepost.checkers.policy import causes
from fencepost.checkers.suite.accounts import MAIN_EPOCHS
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.terminal.untried import why_unchallenged
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.plurals import count

#: A rule is named if at least this share of its checks was skipped.
NOTABLE_SHARE = 0.1
#: These rules belong to the claim of metadata consistency, but compare no metadata. The screen leaves out their checks.
OF_ACLS_AND_SESSIONS = frozenset(
    {
        *("AclEnforced", "DenialEnforced", "AclsConsulted"),
        *("ZkWatchBeforeData", "ZkSingleSystemImage", "ZkClientOrder", "ZkEphemeralsGone", "ZkSessionKept"),
    }
)
LINEARIZABILITY = "linearizability"
_ONLY_BY_DESIGN = "broken only by design"


def leading(claims: Iterable[Claim]) -> list[Claim]:
    """Return the guarantees that the user asked about: those of the user's program, or else those of the cluster."""
    guarantees = [claim for claim in claims if claim.kind.is_guarantee]
    if not any(map(is_of_program, guarantees)):
        return guarantees
    return [claim for claim in guarantees if is_of_program(claim) or claim.kind == ClaimKind.USER_RULE]


def is_of_program(claim: Claim) -> bool:
    """Return whether a claim is about the user's application or client library, and not about the cluster."""
    own_kinds = (ClaimKind.PIPELINE, ClaimKind.VERIFY, ClaimKind.CLIENT_LIBRARY)
    return claim.subject == APPLICATION or claim.kind in own_kinds


def faults_in(claims: Iterable[Claim]) -> int:
    """Return the number of faults that were injected."""
    return sum(claim.counts[Count.INJECTED] for claim in claims)


def unchecked_words(claims: Iterable[Claim]) -> str:
    """Return what the first line of a result adds if a consumer of an application has no output to check."""
    return (
        "; a consumer's output was not checked"
        if any(claim.counts[Count.UNCHECKED_CONSUMERS] for claim in claims)
        else ""
    )


def runs_words(runs: int, faults: int) -> str:
    """Return the size of a test for its headline: "24 runs with 588 faults", or "1 run without any fault"."""
    return f"{count(runs, 'run')} {faults_words(faults)}"


def faults_words(faults: int) -> str:
    """Return the phrase for a number of injected faults: "with 588 faults", or "without any fault"."""
    return f"with {count(faults, 'fault')}" if faults else "without any fault"


def is_of_simulation(claims: Iterable[Claim]) -> bool:
    """Return whether these are the claims of a simulated cluster with Fencepost's own clients."""
    return {*INVARIANTS, ClaimKind.REPLICATED_LOGS} <= {claim.kind for claim in leading(claims)}


def essential(claims: Iterable[Claim], asked: Collection[ClaimKind]) -> list[Claim]:
    """Return the guarantees of a simulation that need no --verbose.

    These are the invariants, those that the user has added or `asked` about, and a recovery that was not checked.
    """
    kinds = (*INVARIANTS, ClaimKind.PROCEDURE, ClaimKind.USER_RULE, *asked)
    return [claim for claim in leading(claims) if claim.kind in kinds or claim.outcome == ClaimOutcome.NOT_CHECKED]


def linearizability(claims: Iterable[Claim], is_simulated: bool = False) -> tuple[str, str]:
    """Return the status and the evidence of the searches for linearizations, which are part of several claims."""
    searched = [claim for claim in claims if claim.counts[Count.LINEARIZED_KEYS]]
    operations, keys, violated = (
        sum(claim.counts[what] for claim in searched)
        for what in (Count.LINEARIZED_OPERATIONS, Count.LINEARIZED_KEYS, Count.NOT_LINEARIZABLE)
    )
    size = f"{count(operations, 'operation')} on {'metadata and offsets' if is_simulated else count(keys, 'key')}"
    if violated:
        return "violated", f"{count(violated, 'key')} with a violation, of {size}"
    if any(claim.gaps for claim in searched):
        return "unknown", f"the check of {size} is incomplete"
    return (
        ("held", f"held for {size}") if searched else ("not tried", "no operation on metadata or offsets was counted")
    )


def is_incomplete(claims: Iterable[Claim]) -> bool:
    """Return whether the run has ended early, or its history is damaged."""
    return any(claim.gaps for claim in claims if claim.kind == ClaimKind.COMPLETE_RUN)


def invariant_lines(claims: Sequence[Claim]) -> list[str]:
    """For a simulated run that is not VALID, say which invariants were violated, held, not tried or not checked."""
    invariants = [claim for claim in leading(claims) if claim.kind in INVARIANTS]
    if len(invariants) < len(INVARIANTS):
        return []  # Real servers and applications have other claims.
    titles: dict[str, list[str]] = {}
    for claim in invariants:
        outcome = ClaimOutcome.NOT_CHECKED if is_incomplete(claims) and not claim.violations else claim.outcome
        title = claim.title
        if outcome == ClaimOutcome.HELD and claim.stale_requests:
            title += f" ({joined(_epochs(claim, were_tried=True))} epochs)"
        titles.setdefault(outcome.words, []).append(title)
    return [f"{outcome}: {', '.join(names)}" for outcome, names in titles.items()]


def why_untried(claim: Claim, has_faults: bool, in_pytest: bool = False) -> str | None:
    """Return why nothing could have broken a claim that has held or is waived, or None if something could have."""
    if claim.status == Status.WAIVED:
        return _waiver_reasons(claim) or "nothing to compare"
    if claim.kind in OF_COMMITTED_DATA and not claim.counts[Count.ACKNOWLEDGED]:
        return f"none was acknowledged to {'your program' if is_of_program(claim) else 'a client of Fencepost itself'}"
    if claim.kind in OF_COMMITTED_DATA and not claim.checked_data:
        return "none with acks=all was read back" if claim.weak_losses else "none could be read back"
    if claim.kind == ClaimKind.TRANSACTIONS and not (claim.counts[Count.COMMITTED] or claim.counts[Count.ABORTED]):
        return "no transaction was counted as committed or aborted"
    if claim.counts[Count.UNREACHED_LEADERS]:
        return "no write reached a deposed leader"
    if _was_challenged(claim, has_faults):
        return None
    return "no fault" if is_of_program(claim) else why_unchallenged(claim, in_pytest)


def _waiver_reasons(claim: Claim) -> str:
    return ", ".join(causes.reason_words(reason) for reason in claim.waived if reason != causes.NOTHING_TO_COMPARE.name)


def _was_challenged(claim: Claim, has_faults: bool) -> bool:
    # None means that this claim does not count its challenges. Then any fault is taken as one.
    challenges = claim.counts.get(Count.CHALLENGES)
    return bool(challenges or claim.outcome == ClaimOutcome.LOST_BY_DESIGN or (has_faults and challenges is None))


def claim_words(claim: Claim, has_faults: bool, in_pytest: bool = False, is_simulated: bool = False) -> str:
    """Return what tested a claim that has held or is waived: "held through 17 failovers", "not tried: no failover".

    is_simulated: say what happened to the cluster, and leave the counts of comparisons to `details_of`.
    """
    if claim.outcome == ClaimOutcome.NOT_CHECKED and claim.by_design:
        return f"not checked where {' or '.join(map(causes.reason_words, claim.by_design))}"
    if is_simulated and claim.kind in OF_COMMITTED_DATA:
        return _data_words(claim, has_faults, in_pytest)
    if claim.status == Status.WAIVED and not claim.counts[Count.ACKNOWLEDGED]:
        return f"not tried: {_waiver_reasons(claim) or 'nothing to compare'}"
    words = _held_words(claim, is_simulated)
    if claim.by_design and not claim.is_of_committed_data and not is_of_program(claim):
        words = f"{words}; {_ONLY_BY_DESIGN}" if claim.counts[Count.ACKNOWLEDGED] else _ONLY_BY_DESIGN
    if allowed := claim.waivers[causes.ALLOWED.name]:
        words += f", {count(allowed, 'finding')} allowed"
    if _was_challenged(claim, has_faults):
        return words
    if is_of_program(claim) or claim.kind == ClaimKind.USER_RULE:
        return f"{words}; not tried under a fault"
    if claim.is_of_committed_data and not claim.counts[Count.ACKNOWLEDGED]:
        return words
    untried = f"not tried: {why_unchallenged(claim, in_pytest)}"
    return f"{words}; {untried}" if claim.counts[Count.ACKNOWLEDGED] else untried


def _data_words(claim: Claim, has_faults: bool, in_pytest: bool) -> str:
    """Say how many of the promised records or commits were lost."""
    if not claim.counts[Count.ACKNOWLEDGED]:
        return "not tried: none was acknowledged to a client"
    things = count(claim.checked_data, _noun(claim)) + (" with acks=all" if claim.weak_losses else "")
    if claim.promised_losses:
        return f"{claim.promised_losses:,} of {things} lost by design"
    if why := why_untried(claim, has_faults, in_pytest):
        return f"{things} kept; not tried: {why}" if claim.checked_data else f"not tried: {why}"
    return f"held: none of {things} was lost"


def _noun(claim: Claim) -> str:
    return "commit" if claim.kind == ClaimKind.COMMITTED_OFFSETS else "record"


def unread_lines(claims: Iterable[Claim]) -> list[str]:
    """Return one line on the records and commits that should exist and were not read back, or no line."""
    amounts, reasons = [], Counter[str]()
    for claim in claims:
        unread = claim.counts[Count.NOT_READ] - claim.waivers[causes.DELETED_TOPIC.name]
        if claim.is_of_committed_data and unread > 0:
            amounts.append(count(unread, _noun(claim)))
            reasons += claim.waivers - claim.losses
    del reasons[causes.DELETED_TOPIC.name]
    mostly = "mostly " if len(reasons) > 1 else ""
    why = "".join(f", {mostly}because {causes.reason_words(reason)}" for reason, _ in reasons.most_common(1))
    return [joined(amounts) + why] if amounts else []


def details_of(claim: Claim) -> str:
    """Return the figures behind the words for a simulation's claim, or nothing if the words have them all."""
    if claim.kind in OF_COMMITTED_DATA and (acknowledged := claim.counts[Count.ACKNOWLEDGED]):
        return f"of all {acknowledged:,} acknowledged: {_balance_words(claim)}"
    if claim.kind == ClaimKind.EPOCH_FENCING and any(claim.stale_requests.values()):
        return _refusals_words(claim)
    if claim.kind in (ClaimKind.METADATA_CONSISTENCY, ClaimKind.SHARE_GROUPS) and claim.comparisons:
        return count(_comparisons(claim), "comparison")
    return ""


def _comparisons(claim: Claim) -> int:
    return claim.comparisons - sum(
        checks.compared for rule, checks in claim.rules.items() if rule in OF_ACLS_AND_SESSIONS
    )


def _refusals_words(claim: Claim) -> str:
    counted = [f"{number:,} {kind}" for kind, number in claim.stale_requests.items() if number]
    return f"stale requests refused: {', '.join(counted)}"


def _epochs(claim: Claim, were_tried: bool) -> list[str]:
    return [kind for kind in MAIN_EPOCHS if bool(claim.stale_requests[kind]) == were_tried]


def untried_epochs(claim: Claim) -> list[str]:
    """Return the kinds of epoch for which no stale request came, if the claim counts such requests."""
    return _epochs(claim, were_tried=False) if claim.kind == ClaimKind.EPOCH_FENCING and claim.stale_requests else []


def _fencing_words(claim: Claim, is_simulated: bool) -> str:
    """Say for which kinds of epoch a stale request was refused, and for which none came."""
    if not claim.stale_requests:  # the result of an earlier release
        return f"{count(claim.counts[Count.CHALLENGES], 'stale request')} refused, of unknown kinds of epoch"
    untried = untried_epochs(claim)
    return (
        f"held for {joined(_epochs(claim, were_tried=True))} epochs"
        + (f"; not tried: no stale {joined(untried, 'or')} epoch arrived" if untried else "")
        + ("" if is_simulated else f" ({_refusals_words(claim)})")
    )


def _held_words(claim: Claim, is_simulated: bool) -> str:
    counts = claim.counts
    match claim.kind:
        case ClaimKind.PROCEDURE:
            return f"{count(counts[Count.CHALLENGES], 'step')}, ending in one working cluster"
        case ClaimKind.SINGLE_CONTROLLER if counts[Count.CHALLENGES]:
            return f"held through {count(counts[Count.CHALLENGES], 'failover')}"
        case ClaimKind.EPOCH_FENCING if counts[Count.CHALLENGES]:
            return _fencing_words(claim, is_simulated)
        case ClaimKind.COMMITTED_OFFSETS if counts[Count.ACKNOWLEDGED]:
            return f"{count(counts[Count.ACKNOWLEDGED], 'commit')}, {_balance_words(claim)}"
        case ClaimKind.ACKNOWLEDGED_RECORDS if counts[Count.ACKNOWLEDGED]:
            return f"{counts[Count.ACKNOWLEDGED]:,} written, {_balance_words(claim)}"
        case ClaimKind.ACKNOWLEDGED_RECORDS | ClaimKind.COMMITTED_OFFSETS:
            return "not tried: none was acknowledged to a client"
        case ClaimKind.TRANSACTIONS if counts[Count.COMMITTED] or counts[Count.ABORTED]:
            return f"held for {counts[Count.COMMITTED]:,} committed and {counts[Count.ABORTED]:,} aborted"
        case ClaimKind.METADATA_CONSISTENCY if is_simulated and Count.RESTARTS in counts:
            events = {"failover": counts[Count.FAILOVERS], "restart": counts[Count.RESTARTS]}
            of_nodes = " and ".join(count(number, noun) for noun, number in events.items() if number)
            return f"held through {of_nodes or count(counts[Count.CHALLENGES], 'leader change')}"
        case ClaimKind.SHARE_GROUPS if is_simulated:
            return "held"
        case ClaimKind.METADATA_CONSISTENCY:
            return f"held in {count(_comparisons(claim), 'comparison')}"
        case ClaimKind.PIPELINE:
            return f"held for {count(counts[Count.RECORDS], 'record')}"
        case ClaimKind.VERIFY:
            return "succeeded" if claim.comparisons == 1 else f"succeeded {claim.comparisons:,} times"
    return f"held in {count(claim.comparisons, 'comparison')}"


def _balance_words(claim: Claim) -> str:
    """Return what became of the acknowledged records or commits. The numbers add up to all of them."""
    counts = claim.counts
    with_topic = min(claim.waivers[causes.DELETED_TOPIC.name], counts[Count.NOT_READ])
    too_late = min(claim.waivers[causes.AFTER_FINAL_READ.name], counts[Count.NOT_READ] - with_topic)
    behind_tombstone = counts[Count.EXPIRED] if claim.kind == ClaimKind.COMMITTED_OFFSETS else 0
    parts = {
        "lost": counts[Count.LOST],
        "lost by design": claim.promised_losses,
        "not promised": claim.weak_losses,
        "expired": counts[Count.EXPIRED] - behind_tombstone,
        "deleted": with_topic + behind_tombstone,
        "not read": counts[Count.NOT_READ] - with_topic - too_late,
        "too late for the final read": too_late,
    }
    others = [f"{number:,} {words}" for words, number in parts.items() if number]
    return ", ".join([f"{counts[Count.READ_BACK]:,} read back", *others])


def notable_skips(claims: Iterable[Claim]) -> list[str]:
    """Return one line with the rules of which a notable share of the checks was skipped, or no line."""
    notable = [(rule, checks) for rule, checks in by_skipped_share(claims) if checks.skipped_share >= NOTABLE_SHARE]
    if not notable:
        return []
    (rule, checks), *others = notable
    ((reason, _),) = checks.skipped.most_common(1)
    first = f"{_skipped_part(rule, checks)}, because {causes.reason_words(reason)}"
    return ["; ".join([first, *(_skipped_part(rule, checks) for rule, checks in others)])]


def _skipped_part(rule: str, checks: Checks) -> str:
    return f"{rule} in {share_words(checks)} of its cases" if checks.compared else rule


def add_rule_table(screen: Screen, claims: Iterable[Claim]) -> None:
    """For --verbose, add the checks that were made and skipped of every rule, with the reasons."""
    rules = by_skipped_share(claims)
    width = max((len(rule) for rule, _ in rules), default=0)
    if rules:
        screen.heading(f"  {'rule':<{width}}  {'checked':>9}  {'skipped':>7}  share", shown=Shown.VERBOSE, style="bold")
    for rule, checks in rules:
        share = f"  {share_words(checks):>5}" if checks.skipped else ""
        row = f"  {rule:<{width}}  {checks.compared:>9,}  {checks.skipped.total():>7,}{share}"
        screen.heading(row, shown=Shown.VERBOSE)
        if checks.skipped:
            screen.heading(f"    skipped: {reasons_words(checks)}", hang=6, shown=Shown.VERBOSE, style="dim")


def by_skipped_share(claims: Iterable[Claim]) -> list[tuple[str, Checks]]:
    """Return the checks of each rule, those with the largest share of skipped ones first."""
    return sorted(checks_by_rule(claims).items(), key=lambda entry: (-entry[1].skipped_share, entry[0]))


def reasons_words(checks: Checks) -> str:
    """Return why checks were skipped: "37 lost-with-log, 4 deleted-topic"."""
    return ", ".join(f"{number:,} {reason}" for reason, number in checks.skipped.most_common())


def share_words(checks: Checks) -> str:
    """Return the percentage of checks that were skipped. It is never rounded down to 0% or up to 100%."""
    percent = round(100 * checks.skipped_share)
    return "<1%" if not percent else f"{min(percent, 99) if checks.compared else 100}%"
