"""Decides whether a run has tested its case: the fault must have hit the service while it had work.

A case is one disturbance that a sweep tries, such as an error for one kind of request. Its proofs name what else the
history must show: that a partition moved, came back or had a backlog, or that the unusual input was written.
"""

from collections.abc import Sequence

from fencepost.checkers.kafka.application.logins import first_expiry_us
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.tools.applications.results.moves import Move, Moves
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.sweep.cases import Proof, SweepCase
from fencepost.histories.event import OK, Event
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    AppCommit,
    AppFetch,
    AppLogin,
    AppProduce,
    AppRequest,
    DependencyCall,
    Injected,
)

#: A consumer may finish its work when it learns of a rebalance. So a backlog counts if it was there this long before.
_HANDOVER_US = 1_000_000


def work_in(result: ApplicationResult) -> list[AppRequest]:
    """Return the application's reads, writes and commits until it was stopped."""
    run_record = result.record
    return [
        event
        for event in result.events[run_record.application_span]
        if isinstance(event, AppFetch | AppProduce | AppCommit)
        and event.client_id != OWN_CLIENT_ID
        and event.time_us <= (run_record.processes.ended_us or 0)
    ]


def why_not_reached(case: SweepCase, result: ApplicationResult) -> str | None:
    """Return why a run has not tested its case of the sweep, as when its fault never hit; or None."""
    run_record, events = result.record, result.events
    instances = run_record.deployment.numbers_of(case.row.service)
    if result.report.application_facts.missed_scenarios:
        return "the scenario did not happen"
    assert case.run.script is not None
    planned = len(case.run.faults) + sum(len(step.faults) for step in case.run.script.steps)
    # Each fault waits for a request of the service. One that was not injected has waited in vain.
    needed = [fault for fault in result.run.spec.schedule if fault.is_required]
    if len(injected_faults(events)) < max(planned, len(needed)):
        return "the service did not take that step"
    if Proof.UNUSUAL_INPUT in case.proofs and run_record.script.unusual is None:
        return "the feed is too short to put two suitable records into one partition at once"
    hits_us = [event.time_us for event in events if isinstance(event, Injected) and event.error is None]
    # Work must follow the last fault. For a scenario, a predefined series of faults, the first is enough, because the
    # later ones may outlast the work. That does not hold if the case adds its own fault to a scenario (`under`).
    is_plain_scenario = run_record.faults.scenarios and case.under is None
    first_or_last = min if is_plain_scenario else max
    hit_us = first_or_last(hits_us, default=run_record.script.disturbed_us or 0)
    work = [event for event in work_in(result) if event.instance in instances]
    if not any(sender.instance in instances for sender in run_record.processes.requests):
        has_called = any(isinstance(event, DependencyCall) and event.instance in instances for event in events)
        return None if has_called else "the service uses neither Kafka nor a dependency; declare its database as one"
    later = [event for event in work if event.time_us >= hit_us]
    if not later:
        return "the service had no work left by then"
    if Proof.EXPIRY in case.proofs:
        expiry_us = first_expiry_us(
            event for event in events if isinstance(event, AppLogin) and event.instance in instances
        )
        if expiry_us is None or later[-1].time_us < expiry_us:
            return "no token expired during the service's work; its tokens must last 15 minutes or less"
    if Proof.NEW_PARTITION in case.proofs:
        old = {event.key for event in events if event.time_us < hit_us}
        if all(event.key in old for event in later if isinstance(event, AppFetch)):
            return "no key of the feed belongs to the new partition"
    return _why_not_moved(case, events, instances)


def _why_not_moved(case: SweepCase, events: Sequence[Event], instances: Sequence[int]) -> str | None:
    """Check that a partition went to the instance that joined late, or came back from it, if the case needs that.

    instances: the instances of the service. The last is the one that joined late.
    """
    if Proof.MOVE not in case.proofs and Proof.RETURN not in case.proofs:
        return None
    moves = Moves(instances)
    for event in events:
        moves.feed(event)
    if Proof.RETURN in case.proofs:
        matching = [move for move in moves.found if move.is_return and move.earlier[-1] == instances[-1]]
    else:
        matching = [move for move in moves.found if move.earlier and move.assignment.instance == instances[-1]]
    if not matching:
        return "no partition changed its owner; the topic needs several, and the work must last"
    if Proof.BACKLOG in case.proofs and not any(_had_backlog(move, events) for move in matching):
        return "the service had no backlog when the partition moved"
    return None


def _had_backlog(move: Move, events: Sequence[Event]) -> bool:
    """Whether the partition's end was beyond its group's committed offset when it moved."""
    end = committed = 0
    for event in events[: move.assignment.index]:
        is_early = event.time_us <= move.assignment.time_us - _HANDOVER_US
        if isinstance(event, AppProduce) and event.type == OK and event.key == move.partition:
            end = max(end, (event.base_offset or 0) + event.count_)
        elif isinstance(event, AppCommit) and event.type == OK and event.key == move.assignment.key and is_early:
            committed = event.offsets.get(move.partition, committed)
    return end > committed
