"""Settles the claim that the history is complete. A checker that gets no events has nothing to object to.

The header has all of its fields, and no event's index is skipped. The history has each operation that the clients say
they began, and each fault that the nemesis says it fired. What the history shows has left its `traces`.

Histories of earlier releases are not checked here: they have fewer fields, and may have fewer observations.

`leave_open` gives a claim a gap. `events` has the history's events by their names (`F`). Each run has a `Heal`, and a
`QuietEnd`, which ends the recovery period.
"""

from collections.abc import Iterator

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.accounts import ByKind, all_of
from fencepost.checkers.suite.traces import missing_traces
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count


def check_completeness(header: Header, events: ByKind, claim: Claim) -> None:
    """Settle the claim about the whole run. It holds only if each of these comparisons does."""
    claim.confirm()
    if header.is_before_claims:
        return
    if lacking := header.lacking():
        claim.leave_open(Gap(GapKind.DAMAGED, f"the history's header lacks {', '.join(lacking)}"))
    indexes = [event.index for listed in events.values() for event in listed]
    if (skipped := max(indexes, default=-1) + 1 - len(indexes)) > 0:
        claim.leave_open(
            Gap(GapKind.DAMAGED, f"the history lacks {count(skipped, 'event')}: their indexes are skipped")
        )
    for missing in (*_missing_records(header, events), *missing_traces(header, events)):
        claim.leave_open(Gap(GapKind.UNSETTLED, f"the history is incomplete: {missing}"))


def _missing_records(header: Header, events: ByKind) -> Iterator[str]:
    """Compare the history with what the clients and the nemesis have counted themselves."""
    for mark in (ev.Heal, ev.QuietEnd):
        if mark.F not in events:
            yield f"it has no {mark.F}"
    for f, begun in header.begun_operations.items():
        recorded = sum(event.type == INVOKE for event in events.get(f, ()))
        if recorded < begun:
            yield f"clients began {count(begun, f'{f} operation')}, but it has {recorded:,}"
    faults = [event for listed in events.values() for event in listed if isinstance(event, ev.Injected)]
    if unrecorded := sorted(set(header.fired_faults).difference(fault.fault for fault in faults)):
        yield f"fault {unrecorded[0]} was fired, but it is neither injected nor skipped"
    if header.target is None:  # a simulated cluster
        yield from _faults_without_effect(faults, events)


def _faults_without_effect(faults: list[ev.Injected], events: ByKind) -> Iterator[str]:
    """Yield a phrase for each kill, pause or resumption of a node whose event is missing from the history."""
    for trait, effect in ((Trait.KILLS_PROCESS, ev.NodeStopped), (Trait.PAUSES_PROCESS, ev.NodePaused)):
        shown = {event.node for event in events.get(effect.F, ())}
        for fault in faults:
            if fault.error is None and has_trait(fault.f, trait) and shown.isdisjoint(fault.nodes):
                yield f"it has no {effect.F} for the {fault.f} of event {fault.index}"
    outside = {node for heal in all_of(events, ev.Heal) for node in heal.outside}
    ends = [*events.get(ev.NodeResumed.F, ()), *events.get(ev.NodeStopped.F, ())]
    for pause in all_of(events, ev.NodePaused):
        if pause.node not in outside and not any(end.node == pause.node and end.index > pause.index for end in ends):
            yield f"it has no {ev.NodeResumed.F} for event {pause.index}"
