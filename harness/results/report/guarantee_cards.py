"""The guarantees of a run or a campaign as cards, with the words of the terminal's `Summary`."""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.core.claims import OF_COMMITTED_DATA, Claim, ClaimKind, Status
from fencepost.harness.results.terminal import guarantees
from fencepost.harness.results.terminal.summary import Guarantee, Summary
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.plurals import count

#: The four invariants, each with its claims and its statement.
_INVARIANTS = {
    "single controller": ((ClaimKind.SINGLE_CONTROLLER,), "At most one controller acts in each epoch."),
    "epoch fencing": ((ClaimKind.EPOCH_FENCING,), "A request with a stale epoch is refused."),
    "no lost commit or record": (
        OF_COMMITTED_DATA,
        "An acknowledged offset commit survives a failover. So does a record that was acknowledged with acks=all.",
    ),
    "metadata consistency": ((ClaimKind.METADATA_CONSISTENCY,), "All nodes get the same state from the same metadata."),
}
#: A card with several claims has the first of these statuses that one of them has.
_STATUSES = ("violated", "unknown", "not checked", "lost by design", "not tried", "held")


def guarantee_cards(claims: Sequence[Claim], is_cut_short: bool = False) -> dict[str, Any]:
    """Return the claims in three lists: those about the user's program, the four invariants, and the others.

    is_cut_short: the only run has ended early, so nothing counts as held.
    """
    summary = Summary(claims)

    def qualified(one: Guarantee) -> Guarantee:
        is_open = is_cut_short and one.status != "violated"
        return one._replace(status="not checked", words="the run is incomplete", details="") if is_open else one

    remaining = {
        guarantee.claim.id: qualified(guarantee) for guarantee in summary.guarantees() if guarantee.claim is not None
    }
    invariants = []
    for title, (kinds, statement) in _INVARIANTS.items():
        absent = [Guarantee(None, kind.words, "not checked", "there is no result for it") for kind in kinds]
        parts = [remaining.pop(Claim(kind).id, none) for kind, none in zip(kinds, absent, strict=True)]
        invariants.append({**_card(title, parts), "statement": statement})
    of_program = [card for card in remaining.values() if card.claim and guarantees.is_of_program(card.claim)]
    others = [qualified(summary.linearizability), *(card for card in remaining.values() if card not in of_program)]
    return {
        "program": [_card(card.title, [card]) for card in of_program],
        "invariants": invariants,
        "others": [_card(other.title, [other]) for other in others],
    }


def _card(title: str, parts: Sequence[Guarantee]) -> dict[str, Any]:
    """Return a card with the terminal's line for each of these guarantees."""
    status = min((part.status for part in parts), key=_STATUSES.index)
    lines = [part.line(verbose=True) for part in parts]
    if len(parts) > 1:
        lines = [f"{part.title}: {line}" for part, line in zip(parts, lines, strict=True)]
    claims = [part.claim for part in parts if part.claim is not None]
    rules = {rule for claim in claims for rule, checks in claim.rules.items() if checks.compared}
    return {
        "title": title,
        "status": status,
        "evidence": [line.removeprefix(f"{status}: ") for line in lines],
        "checked": f"Checked by {count(len(rules), 'rule')}"
        if rules and status not in ("not tried", "not checked")
        else "",
    }


def untried_lines(claims: Sequence[Claim], not_checked: Sequence[str] = ()) -> list[str]:
    """Return the guarantees that nothing has tested, and what was not checked. not_checked: further such phrases."""
    has_faults = guarantees.faults_in(claims) > 0
    settled = [claim for claim in guarantees.leading(claims) if claim.status in (Status.HELD, Status.WAIVED)]
    lines = [f"{claim.title}: {why}" for claim in settled if (why := guarantees.why_untried(claim, has_faults))]
    lines += [
        f"{claim.title}: no stale {joined(epochs, 'or')} epoch arrived"
        for claim in settled
        if not guarantees.why_untried(claim, has_faults) and (epochs := guarantees.untried_epochs(claim))
    ]
    skipped = [*Summary(claims).unread, *not_checked, *guarantees.notable_skips(claims)]
    return lines + [f"not checked: {phrase}" for phrase in skipped]
