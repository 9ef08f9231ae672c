"""Tracks which of a service's writes, commits and calls a sweep has seen, and which of them it has failed.

A service can have other code for one step at its start, at work, in a recovery and when it stops. So a step counts as
tried only in the phase in which a case has failed it.
"""

from collections.abc import Collection, Iterable
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.sweep.cases import Phase, SweepCase
from fencepost.histories.event import INVOKE
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    TOKEN_ENDPOINT,
    AppAcknowledge,
    AppCommit,
    AppProduce,
    DependencyCall,
)


class ServiceStep(NamedTuple):
    """Something that a service does in one `Phase`, such as `Produce:invoices` or `db:call`."""

    service: str
    name: str
    phase: str

    def __str__(self) -> str:
        return f"{'/'.join(filter(None, (self.service, self.name)))} ({self.phase})"


def input_began_us(result: ApplicationResult) -> int:
    """Return when the first test input came, which ends a service's start-up; 0 without test input."""
    run_record = result.record
    writes = (event for event in result.events[run_record.setup.first_event :] if isinstance(event, AppProduce))
    fed_us = [write.time_us for write in writes if write.client_id == OWN_CLIENT_ID]
    return min([*fed_us, *(request.sent_us for request in run_record.fed.requests)], default=0)


def steps_in(result: ApplicationResult) -> list[ServiceStep]:
    """Return the writes, commits and dependency calls of a run, each with its phase.

    One run cannot tell a recovery from normal work, so both count as work.
    """
    run_record = result.record
    began_us = input_began_us(result)
    steps = []
    for event in result.events[run_record.application_span]:
        if isinstance(event, AppProduce | AppCommit | DependencyCall) and (name := _name_of(event)):
            phase = Phase.START if event.time_us < began_us else Phase.WORK
            if event.time_us > (run_record.processes.ended_us or NEVER):
                phase = Phase.STOP
            steps.append(ServiceStep(run_record.deployment.instances[event.instance].name, name, phase))
    return list(dict.fromkeys(steps))


def _name_of(event: AppProduce | AppCommit | DependencyCall) -> str | None:
    if isinstance(event, DependencyCall):
        return None if event.key == TOKEN_ENDPOINT else f"{event.key}:call"
    if event.type != INVOKE or event.client_id == OWN_CLIENT_ID or isinstance(event, AppAcknowledge):
        return None
    if isinstance(event, AppProduce):
        return f"Produce:{topic_of(event.key)}"
    return f"{'OffsetCommit' if event.producer is None else 'TxnOffsetCommit'}:{event.key}"


def untried_steps(
    usual: Collection[ServiceStep], under_faults: Iterable[ServiceStep], cases: Iterable[SweepCase]
) -> list[ServiceStep]:
    """Return the writes, commits and dependency calls that none of these cases fails.

    usual, under_faults: those of the run without faults, and of the other runs.
    """
    steps = dict.fromkeys(usual)
    for step in under_faults:
        is_recovery = step.phase == Phase.WORK and step not in usual
        steps[step._replace(phase=Phase.RECOVERY) if is_recovery else step] = None
    for case in cases:
        name = case.row.title.rpartition("-")[0] if case.row.is_call else case.row.title
        steps.pop(ServiceStep(case.row.service, name, case.phase), None)
    return list(steps)
