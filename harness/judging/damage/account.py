"""Makes the account of damage for one history, and classifies each violation as known, suspected or new.

Each *sign* of a flaw predicts a violation. Only if that violation occurs does the sign's damage enter the account, so a
flaw that merely could have acted hides nothing. Example: a sign predicts that orders-0 loses the offsets from 40 on. A
violation reports that loss, and so is explained. A later read that lacks offset 41 lies within the damage.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from fencepost.checkers.core.findings import LossByDesign, Result, Violation, ViolationId
from fencepost.checkers.suite.damage import QUORUM, Account, Checked, Damage, DamageKind, Relation, Standing
from fencepost.harness.judging.damage.spreading import entries_of
from fencepost.harness.judging.triggers import signs_of
from fencepost.harness.judging.triggers.history import History, Sign, name_of
from fencepost.harness.results.violations.reported import Subject, every_violation
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.model.bugs.catalogue import is_known_for

#: This rule reports a loss of committed records once, where it happened.
_LOSS_RULE = "LeaderCompleteness"


def account_of(flaws: Collection[str], results: Sequence[Result], header: Header, events: Sequence[Event]) -> Account:
    """Return the damage that these flaws, losses by design and the user's settings have done in a run."""
    violations = every_violation(results)
    tolerated = [loss for result in results for loss in result.excused if loss.rule == _LOSS_RULE]
    if not tolerated and not any(flaws or violation.setting for violation in violations):
        return Account()
    history = History(header, events)
    findings = [(violation, _checked_by(violation, events)) for violation in violations]
    standings = _of_settings(history, findings)
    findings = [(violation, checked) for violation, checked in findings if violation.identity not in standings]
    signs = signs_of(flaws, {violation.rule for violation, _ in findings}, history)
    of_flaws = _recognise(history, signs, findings, standings)
    by_design = [entry for loss in tolerated for entry in _entries_of_loss(history, loss, loss.reason)]
    return Account(of_flaws, by_design, standings, _by_subject(violations, standings))


def _checked_by(violation: Violation, events: Sequence[Event]) -> Checked:
    cited = [events[index] for index in violation.events if index < len(events)]
    own = (violation.key,) if violation.key else (f"broker {violation.node}", QUORUM)
    keys = (event.group if isinstance(event, ev.Poll) else event.key for event in cited)
    return Checked(
        {*own, *violation.details.keys, *keys},
        violation.time_us,
        min([violation.time_us, *(event.time_us for event in cited)]),
        (violation.node, *violation.details.nodes),
        violation.events,
        violation.offsets,
        {event.key for event in cited if _shows_writer(event)},
    )


def _shows_writer(event: Event) -> bool:
    """Whether a violation that cites this event is about the writes of the event's transactional id.

    A transaction's completion does not count, because a violation may cite it for the records that it has read.
    """
    return isinstance(event, ev.TxnStateWritten) or (isinstance(event, ev.Txn) and event.type == INVOKE)


def _entries_of_loss(history: History, loss: Violation | LossByDesign, cause: str) -> Iterator[Damage]:
    starts = (event for index in reversed(loss.events) if isinstance(event := history.events[index], ev.LeaderStart))
    if loss.offsets is not None and (start := next((start for start in starts if start.node == loss.node), None)):
        lost = range(loss.offsets.first, loss.offsets.last + 1)
        yield from entries_of(history, Sign(start, cause, name_of(start), DamageKind.RECORDS, offsets=lost))


def _of_settings(history: History, findings: Sequence[tuple[Violation, Checked]]) -> dict[ViolationId, Standing]:
    """Return the standings of the violations that a setting permits, and of those that cite such a loss of records."""
    losses = [violation for violation, _ in findings if violation.setting and violation.rule == _LOSS_RULE]
    entries = [entry for loss in losses for entry in _entries_of_loss(history, loss, loss.setting or "")]
    standings = {}
    for violation, checked in findings:
        traced = (entry for entry in entries if entry.proof in checked.events and entry.covers(violation.rule, checked))
        if setting := violation.setting or next((entry.cause for entry in traced), None):
            standings[violation.identity] = Standing(Relation.SETTING, (setting,))
    return standings


def _recognise(
    history: History,
    signs: Iterable[Sign],
    findings: Sequence[tuple[Violation, Checked]],
    standings: dict[ViolationId, Standing],
) -> list[Damage]:
    """Add the standings of the violations that the signs predict or damage. Return the entries of confirmed signs."""
    predictions = [(sign, list(entries_of(history, sign))) for sign in signs]
    suspected: dict[ViolationId, Standing] = {}
    # (flaw, index of the event). One confirmed sign confirms all signs that the same event gives of that flaw.
    confirmed: set[tuple[str, int]] = set()
    for violation, checked in findings:
        matching = [sign for sign, entries in predictions if _predicts(sign, entries, violation.rule, checked)]
        if proofs := [sign for sign in matching if sign.is_proof]:
            standings[violation.identity] = Standing(Relation.EXPLAINED, _causes(proofs))
            confirmed.update((sign.cause, sign.event.index) for sign in proofs)
        elif matching:
            suspected[violation.identity] = Standing(Relation.MAY_BE, _causes(matching))
    damage = [
        entry
        for sign, entries in predictions
        if sign.is_proof and sign.kind is not None and (sign.cause, sign.event.index) in confirmed
        for entry in entries
    ]
    for violation, checked in findings:
        if violation.identity in standings:
            continue
        if covering := [entry for entry in damage if entry.covers(violation.rule, checked)]:
            standings[violation.identity] = Standing(Relation.AFTER, _causes(covering))
        elif violation.identity in suspected:
            standings[violation.identity] = suspected[violation.identity]
    return damage


def _predicts(sign: Sign, entries: Iterable[Damage], rule: str, checked: Checked) -> bool:
    is_typical = is_known_for(sign.cause, rule) and (sign.rules is None or rule in sign.rules)
    return is_typical and any(entry.covers(rule, checked) for entry in entries)


def _causes(found: Iterable[Sign | Damage]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(sign.cause for sign in found))


def _by_subject(
    violations: Iterable[Violation], standings: dict[ViolationId, Standing]
) -> dict[Subject, tuple[str, ...]]:
    flaws: dict[Subject, list[tuple[str, ...]]] = {}
    for violation in violations:
        standing = standings.get(violation.identity)
        own = standing.causes if standing is not None and standing.is_known else ()
        flaws.setdefault((violation.rule, violation.key), []).append(own)
    return {
        subject: tuple(dict.fromkeys(flaw for own in each for flaw in own))
        for subject, each in flaws.items()
        if all(each)
    }
