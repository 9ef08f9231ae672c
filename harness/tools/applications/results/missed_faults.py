"""Finds the faults and scenarios that did not test the application.

Each is a gap: a run must not pass because its fault did not happen. A fault misses if it was never injected, if the end
that it waited for (`until`) never came, or if it was over before the application had connected. Faults with `draws`
were generated from a seed; they may miss, because nobody asked for them.

`execution` is the simulated cluster with its history, and `run_record` is the harness's record of the run.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.deployment.scenarios import COMMITTING, SCENARIOS
from fencepost.harness.tools.applications.deployment.security import why_shut_out
from fencepost.harness.tools.applications.results.missed_processes import idle_scenarios, missed_processes
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.event import Event
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.vocabulary import (
    AppCommit,
    AppRequest,
    EndedEarly,
    GroupGeneration,
    LeaderSeen,
    LeaderStart,
)
from fencepost.nemesis.core.events import EXITED
from fencepost.nemesis.core.faults import Fault


def missed_faults(execution: WireExecution, run_record: LiveClusterRecord) -> tuple[list[str], list[Gap]]:
    """Return the scenarios that did not happen, and a reason for UNKNOWN for each fault without an effect."""
    events, unmet = execution.recorder.events, _unmet_faults(execution)
    missed = []
    for name, indexes in run_record.faults.scenarios:
        aimed_at = run_record.faults.aimed.get(indexes.start)
        if unmet.intersection(indexes) or not SCENARIOS[name].has_happened(_of_instances(events, aimed_at)):
            missed.append(name)
    reasons = [f"the scenario {name} did not happen: the application must {SCENARIOS[name].needs}" for name in missed]
    if why_shut_out(execution, set(run_record.used_apis)):
        reasons.clear()  # that is the reason, and has its own gap
    reasons += missed_processes(execution, run_record)
    in_scenarios = {index for _, indexes in run_record.faults.scenarios for index in indexes}
    reasons += _why_unmet(unmet - in_scenarios, execution, run_record)
    if _has_missed_all_faults(execution, run_record.setup.first_event):
        reasons.append(
            "all faults had ended before the application connected; let them last longer, or wait for a "
            "point such as application:working"
        )
    missed += sorted(idle_scenarios(execution, run_record).difference(missed))
    return missed, [Gap(GapKind.FAULT_MISSED, reason) for reason in reasons]


def _unmet_faults(execution: WireExecution) -> set[int]:
    """Return the indexes of the faults that the user asked for, and that never began or never reached their `until`."""
    events = execution.recorder.events
    ended = {event.ended for event in events if isinstance(event, EndedEarly)}
    injected = injected_faults(events)
    unmet = set()
    for index, fault in enumerate(execution.spec.schedule):
        met = ended if _must_end_early(fault) else injected
        if index not in met and not fault.is_generated:
            unmet.add(index)
    return unmet


def _why_unmet(indexes: set[int], execution: WireExecution, run_record: LiveClusterRecord) -> list[str]:
    """Return a sentence for each of these faults that never reached its `until`, or that names no real partition."""
    faults, injected = execution.spec.schedule, injected_faults(execution.recorder.events)
    reasons = [f"fault {index} never reached its until" for index in sorted(indexes & injected)]
    for index in sorted(indexes.difference(injected, run_record.faults.refused)):
        if why := unknown_partition(execution, faults[index]):
            reasons.append(f"fault {index}, {faults[index].kind}, was not injected: {why}")
    return reasons


def _must_end_early(fault: Fault) -> bool:
    """Whether a fault counts as missed unless its `until` event comes.

    A wait for an exit is exempt: a process that outlasts its grace period is killed, which is part of the fault.
    """
    return fault.until is not None and fault.until.point != EXITED


def _of_instances(events: Sequence[Event], instances: Sequence[int] | None) -> Sequence[Event]:
    """Return the history without the requests and the groups of other instances."""
    if instances is None:
        return events
    relevant = [event for event in events if not isinstance(event, AppRequest) or event.instance in instances]
    used = {event.key for event in relevant if isinstance(event, AppRequest)}
    return [event for event in relevant if not isinstance(event, GroupGeneration) or event.key in used]


def unaimed_notes(execution: WireExecution, run_record: LiveClusterRecord) -> list[str]:
    """Return a note for each scenario that took the first request of any group, if several have committed."""
    events = execution.recorder.events[run_record.application_span]
    groups = list(dict.fromkeys(event.key for event in events if isinstance(event, AppCommit)))
    return [
        f"{name} hit only one of {len(groups)} groups; to choose, write {name}:{groups[-1]}"
        for name, indexes in run_record.faults.scenarios
        if len(groups) > 1 and indexes.start not in run_record.faults.aimed and SCENARIOS[name].requires is COMMITTING
    ]


def partitions_so_far(execution: WireExecution) -> set[str]:
    """Return the partitions that have had a leader, also those of deleted topics."""
    return {event.key for event in execution.recorder.events if isinstance(event, LeaderStart | LeaderSeen)}


def unknown_partition(execution: WireExecution, fault: Fault) -> str | None:
    """Return a sentence if the fault names a partition that has never existed."""
    name = fault.target.get("partition") or fault.partition
    known = sorted(partitions_so_far(execution))
    if name is None or name in known or name.startswith("__"):
        return None
    user_partitions = [partition for partition in known if not partition.startswith("__")]
    near = nearest(name, user_partitions)
    return f"there is no partition {name}; " + (f"did you mean {near[0]}?" if near else "create its topic first")


class NotConnected(NamedTuple):
    """Why the application has sent no request.

    quoted: the reasons for closed connections that `words` gives.
    """

    words: str
    quoted: Sequence[str] = ()


def why_not_connected(
    execution: WireExecution, run_record: LiveClusterRecord, was_started: bool
) -> NotConnected | None:
    """Return the reason if the application could not connect, or never did.

    was_started: by Fencepost.
    """
    if reasons := why_shut_out(execution, set(run_record.used_apis)):
        return NotConnected(f"the application could not connect: {'; also: '.join(map(format, reasons))}", reasons)
    if run_record.used_apis:
        return None
    if not was_started and run_record.failures:
        return NotConnected("the application never connected, because it was not started")
    quoted = list(execution.gateway.refused)[:1]
    refused = "".join(f" (a connection was closed: {why})" for why in quoted)
    if not was_started:
        text = f"the application never connected{refused}; it must use the cluster's bootstrap servers"
    elif run_record.processes.wrong_addresses:
        text = f"the application never connected{refused}: {next(iter(run_record.processes.wrong_addresses.values()))}"
    elif run_record.failures and not run_record.processes.was_stopped:
        text = f"the application had never connected by then{refused}"
    else:
        ended = "" if run_record.processes.was_stopped else " ended, and had"
        text = f"the application{ended} never connected{refused}; the cluster's address is in KAFKA_BOOTSTRAP_SERVERS"
    return NotConnected(text, quoted)


def _first_connection_us(execution: WireExecution, setup_us: int) -> int:
    """Return when the application first connected after the setup, or 0."""
    for wire_input in execution.inputs:
        if (
            wire_input.kind == Kind.OPEN
            and wire_input.time_us > setup_us
            and wire_input.connection not in execution.gateway.own_connections
        ):
            return wire_input.time_us
    return 0


def _has_missed_all_faults(execution: WireExecution, first_event: int) -> bool:
    """Whether faults were injected, and the last of them ended before the application's first connection."""
    events = execution.recorder.events
    setup_us = events[first_event - 1].time_us if first_event else 0
    opened_us = _first_connection_us(execution, setup_us)
    heals_us = [wire_input.time_us for wire_input in execution.inputs if wire_input.kind == Kind.END_FAULTS]
    faults, ends_us = execution.spec.schedule, dict[int, int]()
    for event in events[first_event:]:
        if isinstance(event, EndedEarly):
            ends_us[event.ended] = event.time_us
        for index in injected_faults([event]):
            # A permanent fault (`remains`) was still there at the connection. Any fault ends when the user heals all.
            end_us = opened_us if faults[index].remains else event.time_us + faults[index].duration_us
            ends_us[index] = min([end_us, *(heal_us for heal_us in heals_us if heal_us > event.time_us)])
    return bool(ends_us) and max(ends_us.values()) < opened_us
