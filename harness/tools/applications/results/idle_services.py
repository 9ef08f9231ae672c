"""Finds the services and the instances that a run has not tested, because no request is known to be theirs."""

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.application.header import instance_name
from fencepost.harness.tools.applications.deployment.description import Service
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppRequest

_OWN_ADDRESS = (
    "give each instance its own address from KAFKA_BOOTSTRAP_SERVERS, because a shared one cannot be told apart in a "
    "container or outside Linux"
)


def idle_service_notes(execution: WireExecution, run_record: LiveClusterRecord) -> list[str]:
    """Return a note for each service without a pipeline that sent no Kafka request. It may only be a helper."""
    idle = [service for service in _idle_services(execution, run_record) if not service.pipelines]
    return [f"service {service.name} neither read nor wrote, so it was not tested" for service in idle]


def idle_service_gaps(execution: WireExecution, run_record: LiveClusterRecord) -> list[Gap]:
    """Return reasons for UNKNOWN: a pipeline's service sent no request, or instances cannot be told apart."""
    lost = [
        service.name
        for service in run_record.deployment.services
        if service.pipelines and service.name in run_record.processes.wrong_addresses
    ]
    if lost and run_record.used_apis and (run_record.failures or _idle_services(execution, run_record)):
        return [
            Gap(GapKind.NOT_CHECKED, f"service {name} never connected: {run_record.processes.wrong_addresses[name]}")
            for name in lost
        ]
    if run_record.failures or run_record.processes.signalled is None:
        return []
    idle = [f"service {service.name}" for service in _idle_services(execution, run_record) if service.pipelines]
    services, connected = run_record.deployment.instances, {sender.instance for sender in run_record.processes.requests}
    if run_record.processes.has_unseen_clients and not idle:
        # A service without a pipeline need not use Kafka at all, unless another of its instances does.
        working = {services[number].name for number in connected}
        silent = [number for number in run_record.processes.started if number not in connected]
        suspects = [
            instance for instance in silent if services[instance].name in working or run_record.deployment.cluster.port
        ]
        idle = [instance_name(number, services[number].name) for number in suspects]
    advice = (
        _OWN_ADDRESS if run_record.processes.has_unseen_clients else "check its command, its topics and its address"
    )
    return [Gap(GapKind.NOT_CHECKED, f"{who} neither read nor wrote, so it was not tested; {advice}") for who in idle]


def _idle_services(execution: WireExecution, run_record: LiveClusterRecord) -> list[Service]:
    """Return the services that sent no Kafka request while others did.

    One that takes HTTP requests is not idle, because it may fill an outbox.
    """
    events, services = execution.recorder.events[run_record.application_span], run_record.deployment.instances
    active = {
        services[event.instance].name
        for event in events
        if isinstance(event, AppRequest) and event.client_id != OWN_CLIENT_ID
    }
    served = {endpoint.service for endpoint in run_record.deployment.endpoints}
    return [service for service in run_record.deployment.services if active and service.name not in active | served]
