"""Finds the services and the instances that a run has not tested, because no request is known to be theirs."""

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.application.header import instance_name
from fencepost.harness.application.deployment.description import Service
from fencepost.harness.application.deployment.run_records import RunRecord
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppRequest

_OWN_ADDRESS = (
    "give each instance its own address from KAFKA_BOOTSTRAP_SERVERS, because a shared one cannot be told apart in a "
    "container or outside Linux"
)


def idle_service_notes(execution: WireExecution, run_record: RunRecord) -> list[str]:
    """Return a note for each idle service without a pipeline. It may be a helper."""
    idle = [one for one in _idle_services(execution, run_record) if not one.pipelines]
    return [f"service {service.name} neither read nor wrote, so it was not tested" for service in idle]


def idle_service_gaps(execution: WireExecution, run_record: RunRecord) -> list[Gap]:
    """Return a gap for each idle service with a pipeline, or for instances whose requests may count as another's."""
    lost = [
        one.name
        for one in run_record.deployment.services
        if one.pipelines and one.name in run_record.processes.wrong_addresses
    ]
    if lost and run_record.used_apis and (run_record.failures or _idle_services(execution, run_record)):
        return [
            Gap(GapKind.NOT_CHECKED, f"service {one} never connected: {run_record.processes.wrong_addresses[one]}")
            for one in lost
        ]
    if run_record.failures or run_record.processes.signalled is None:
        return []
    idle = [f"service {one.name}" for one in _idle_services(execution, run_record) if one.pipelines]
    services, seen = run_record.deployment.instances, {sender.instance for sender in run_record.processes.requests}
    if run_record.processes.has_unseen_clients and not idle:
        # A service without a pipeline need not use Kafka at all, unless another of its instances does.
        working = {services[number].name for number in seen}
        silent = [number for number in run_record.processes.started if number not in seen]
        suspects = [one for one in silent if services[one].name in working or run_record.deployment.cluster.port]
        idle = [instance_name(number, services[number].name) for number in suspects]
    advice = (
        _OWN_ADDRESS if run_record.processes.has_unseen_clients else "check its command, its topics and its address"
    )
    return [Gap(GapKind.NOT_CHECKED, f"{who} neither read nor wrote, so it was not tested; {advice}") for who in idle]


def _idle_services(execution: WireExecution, run_record: RunRecord) -> list[Service]:
    """Return those that did nothing in Kafka, beside others that did. One that takes requests may fill an outbox."""
    events, services = execution.recorder.events[run_record.application_span], run_record.deployment.instances
    active = {
        services[one.instance].name for one in events if isinstance(one, AppRequest) and one.client_id != OWN_CLIENT_ID
    }
    served = {endpoint.service for endpoint in run_record.deployment.endpoints}
    return [service for service in run_record.deployment.services if active and service.name not in active | served]
