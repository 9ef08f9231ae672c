"""Measures which share of a run's checks fell within damage. Each completed operation of a client is one check.

Violations within damage are set aside, so a run that is mostly damaged has verified little. Example: a flaw leaves the
only partition without a leader for most of the run. Most writes then lie within that damage.
"""

from collections.abc import Iterator, Sequence

from fencepost.checkers.core.findings import Offsets
from fencepost.checkers.suite.damage import Account, Checked, Damage
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header


def damaged_checks(account: Account, header: Header, events: Sequence[Event]) -> tuple[int, int, int]:
    """Return the number of checks, of those within damage, and of those within damage that the user has not asked for.

    A user who writes faults, operations or steps, or who names kinds of fault, has asked for their losses by design.
    """
    is_asked = any((header.asked, header.beyond, header.named_faults, header.asked_operations, header.steps))
    checks = within = unasked = 0
    for operation in _operations(events):
        is_of_flaw = any(_is_within(damage, operation) for damage in account.of_flaws)
        is_by_design = any(_is_within(damage, operation) for damage in account.by_design)
        checks += 1
        if is_of_flaw or is_by_design:
            within += 1
        if is_of_flaw or (is_by_design and not is_asked):
            unasked += 1
    return checks, within, unasked


def _operations(events: Sequence[Event]) -> Iterator[Checked]:
    invoked: dict[int, Event] = {}
    for event in events:
        if not isinstance(event, ev.KafkaOperation):
            continue
        if event.type == INVOKE:
            invoked[event.process] = event
            continue
        start = invoked.pop(event.process, event)
        subjects: list[str | None] = [event.key]
        offsets = None
        if isinstance(event, ev.Poll):
            subjects += event.group, *(event.records if event.type == OK else ())
        elif isinstance(event, ev.Produce) and event.type == OK and event.base_offset is not None:
            offsets = Offsets(event.base_offset, event.base_offset)
        yield Checked(subjects, event.time_us, start.time_us, events=(start.index, event.index), offsets=offsets)


def _is_within(damage: Damage, operation: Checked) -> bool:
    """A write lies within a loss if its own record was lost, but not if it reuses a lost offset later."""
    if operation.offsets is None:
        return damage.reaches(operation)
    if damage.subject in operation.subjects and damage.has_taken(operation.offsets):
        return operation.began_us <= damage.since_us
    return damage.offsets is None and damage.reaches(operation)
