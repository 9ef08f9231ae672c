"""Finds the faults that were to kill, stop or pause the application, and are not known to have hit it.

Such a fault hits a simulated host, and is passed on to the real process of that application instance as a signal. It
*misses* if there was no process, or if the Kafka client ran elsewhere, as in a container. Then the run has not tested
what it claims. `run_record.processes.signalled` has what became of each signal; it is None if Fencepost did not start
the application.

A client that went on always prevents VALID, and so does a requested fault that found no client. A generated fault that
found none is like one that was skipped: the run counts if another fault had an effect.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.checkers.kafka.application.header import instance_name
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.harness.tools.applications.processes.signalled import Miss, is_process_fault
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppCommit, AppProduce, Injected

_OWN_PROCESS = (
    "start the client's own process, not a launcher such as `docker run` or `setsid`, or give its service commands "
    "that kill, pause and resume it"
)
_EXPLANATIONS = {
    Miss.NO_PROCESS: "the instance had no running process; let the fault wait for a point such as application:working",
    Miss.NEVER_CONNECTED: "the instance never connected; its client must use KAFKA_BOOTSTRAP_SERVERS",
    Miss.SURVIVED: f"its connection stayed open after the command had ended; {_OWN_PROCESS}",
    Miss.SAME_ID: f"it went on with the same member or producer id; {_OWN_PROCESS}",
    Miss.NOT_REACHED: f"it runs outside the command's process group; {_OWN_PROCESS}",
    Miss.IGNORED: "it ignored SIGTERM until the run ended; handle that signal, or let the fault end earlier",
    Miss.UNDECIDED: "it has not closed its connections yet; ask for the verdict again later",
}
_NOT_STARTED = "Fencepost did not start the client; run it with `fencepost exec` or live_cluster.start(command)"


class _Missed(NamedTuple):
    """A kill, stop or pause that is not known to have reached the Kafka client of an instance.

    is_tolerated: it gives a note instead of a gap.
    """

    event: Injected
    instance: int
    miss: Miss
    scenario: str | None
    is_tolerated: bool


def missed_processes(execution: WireExecution, run_record: LiveClusterRecord) -> list[str]:
    """Return the reasons against VALID for the kills, stops and pauses that did not reach the application."""
    return _sentences(
        [missed_fault for missed_fault in _missed(execution, run_record) if not missed_fault.is_tolerated], run_record
    )


def idle_scenarios(execution: WireExecution, run_record: LiveClusterRecord) -> set[str]:
    """Return the scenarios that did not happen, because their instance had no running process."""
    missed = [
        missed_fault
        for missed_fault in _missed(execution, run_record)
        if missed_fault.miss is Miss.NO_PROCESS and not missed_fault.is_tolerated
    ]
    return {missed_fault.scenario for missed_fault in missed if missed_fault.scenario is not None}


def has_survivor(execution: WireExecution, run_record: LiveClusterRecord) -> bool:
    """Whether a Kafka client is out of the reach of signals. The user's command causes that, and not the fault."""
    misses = (missed_fault.miss for missed_fault in _missed(execution, run_record))
    return any(not miss.is_idle and miss is not Miss.IGNORED for miss in misses)


def process_notes(execution: WireExecution, run_record: LiveClusterRecord) -> list[str]:
    """Return notes about the faults that hit no process, and do not prevent VALID."""
    tolerated = [missed_fault for missed_fault in _missed(execution, run_record) if missed_fault.is_tolerated]
    if tolerated and run_record.processes.signalled is None:
        return ["the faults for the application hit only its connections, because Fencepost did not start it"]
    return ["a generated fault for an instance found no running client"] if tolerated else []


def _missed(execution: WireExecution, run_record: LiveClusterRecord) -> list[_Missed]:
    events, faults = execution.recorder.events, execution.spec.schedule
    instances = {host.node_id: number for number, host in enumerate(execution.hosts)}
    scenarios = {index: name for name, indexes in run_record.faults.scenarios for index in indexes}
    missed_faults = []
    for event in filter(is_process_fault, events):
        scenario = None if event.fault is None else scenarios.get(event.fault)
        for instance in [instances[node] for node in event.nodes if node in instances]:
            miss = _miss_of(event, instance, run_record)
            is_crash = scenario is not None and SCENARIOS[scenario].kills and event.f == "kill"
            if miss is None and is_crash and _keeps_its_id(events, event, instance):
                miss = Miss.SAME_ID
            if miss is not None and not _is_meant(event, miss, scenario, run_record):
                missed_faults.append(_Missed(event, instance, miss, scenario, is_tolerated=False))
    has_other_faults = bool(injected_faults(events) - {missed_fault.event.fault for missed_fault in missed_faults})

    def is_tolerated(missed_fault: _Missed) -> bool:
        if run_record.processes.signalled is None:
            # For the cluster, held connections look like a paused client. Closed ones do not look like a crash.
            return has_trait(missed_fault.event.f, Trait.PAUSES_PROCESS)
        is_generated = missed_fault.event.fault is None or faults[missed_fault.event.fault].is_generated
        return is_generated and missed_fault.miss.is_idle and has_other_faults

    return [missed_fault._replace(is_tolerated=is_tolerated(missed_fault)) for missed_fault in missed_faults]


def _miss_of(event: Injected, instance: int, run_record: LiveClusterRecord) -> Miss | None:
    """Return why a kill, stop or pause has missed an instance, or None if it has hit.

    An instance may run several commands. The fault must hit a client in one of them, and no client may go on.
    """
    misses = [
        signalled.miss
        for signalled in run_record.processes.signalled or ()
        if (signalled.event, signalled.instance) == (event.index, instance)
    ]
    for miss in misses:
        if miss is not None and not miss.is_idle:
            return miss
    if None in misses:  # it has hit a client
        return None
    return misses[0] if misses else Miss.NO_PROCESS


def _keeps_its_id(events: Sequence[Event], kill: Injected, instance: int) -> bool:
    """Whether the member or the producer whose request triggered a kill has sent another one under the same id."""
    requests = [event for event in events if event.type == INVOKE and isinstance(event, AppProduce | AppCommit)]
    # The feed and the other instances go on, and one of them may have sent the last request before the kill.
    requests = [request for request in requests if request.client_id != OWN_CLIENT_ID and request.instance == instance]
    before = [event for event in requests if event.index < kill.index]
    client = _client_of(before[-1]) if before else None
    return client is not None and any(_client_of(event) == client for event in requests[len(before) :])


def _client_of(request: AppProduce | AppCommit) -> str | int | None:
    """Return the member id or producer id of a request, if a restarted process could not have the same.

    A transactional producer keeps its producer id across restarts, so it gives None.
    """
    if isinstance(request, AppCommit) and request.member:
        return request.member
    if request.producer and request.transactional_id is None:
        producer_id, *_ = request.producer
        return producer_id
    return None


def _is_meant(event: Injected, miss: Miss, scenario: str | None, run_record: LiveClusterRecord) -> bool:
    """Whether a fault that found no process needs no report.

    There are two such cases. A scenario may kill an instance before its start on purpose, to make it join late. And a
    crash scenario gets an error message of its own if Fencepost has not started the application.
    """
    if scenario is None or miss is not Miss.NO_PROCESS:
        return False
    if SCENARIOS[scenario].kills and event.point is not None:
        return run_record.processes.signalled is None
    return has_trait(event.f, Trait.KILLS_PROCESS)


def _sentences(missed: Sequence[_Missed], run_record: LiveClusterRecord) -> list[str]:
    sentences = []
    for miss in Miss:
        if same := [missed_fault for missed_fault in missed if missed_fault.miss is miss]:
            event, instance, _, scenario, _ = same[0]
            fault = f"the scenario {scenario}" if scenario else f"fault {event.fault}, {event.f},"
            more = f" (and {len(same) - 1} more)" if same[1:] else ""
            why = _NOT_STARTED if run_record.processes.signalled is None else _EXPLANATIONS[miss]
            who = instance_name(instance, run_record.deployment.instances[instance].name)
            sentences.append(
                f"{fault} did not {_verb(event)} the Kafka client of {who} at {seconds(event.time_us)}{more}: {why}"
            )
    return sentences


def _verb(event: Injected) -> str:
    if has_trait(event.f, Trait.PAUSES_PROCESS):
        return "pause"
    return "stop" if has_trait(event.f, Trait.SHUTS_DOWN_PROCESS) else "kill"
