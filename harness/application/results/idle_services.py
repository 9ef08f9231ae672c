"""Finds the services and the instances that a run has not tested, because no request is known to be theirs."""

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.application.header import instance_name
from fencepost.harness.application.deployment.course import Course
from fencepost.harness.application.deployment.description import Service
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppRequest

_OWN_ADDRESS = (
    "give each instance its own address from KAFKA_BOOTSTRAP_SERVERS, because a shared one cannot be told apart in a "
    "container or outside Linux"
)


def idle_service_notes(execution: WireExecution, course: Course) -> list[str]:
    """Return a note for each idle service without a pipeline. It may be a helper."""
    idle = [one for one in _idle_services(execution, course) if not one.pipelines]
    return [f"service {service.name} neither read nor wrote, so it was not tested" for service in idle]


def idle_service_gaps(execution: WireExecution, course: Course) -> list[Gap]:
    """Return a gap for each idle service with a pipeline, or for instances whose requests may count as another's."""
    lost = [
        one.name for one in course.deployment.services if one.pipelines and one.name in course.processes.wrong_addresses
    ]
    if lost and course.used_apis and (course.failures or _idle_services(execution, course)):
        return [
            Gap(GapKind.NOT_CHECKED, f"service {one} never connected: {course.processes.wrong_addresses[one]}")
            for one in lost
        ]
    if course.failures or course.processes.signalled is None:
        return []
    idle = [f"service {one.name}" for one in _idle_services(execution, course) if one.pipelines]
    services, seen = course.deployment.instances, {sender.instance for sender in course.processes.requests}
    if course.processes.has_unseen_clients and not idle:
        # A service without a pipeline need not use Kafka at all, unless another of its instances does.
        working = {services[number].name for number in seen}
        silent = [number for number in course.processes.started if number not in seen]
        suspects = [one for one in silent if services[one].name in working or course.deployment.cluster.port]
        idle = [instance_name(number, services[number].name) for number in suspects]
    advice = _OWN_ADDRESS if course.processes.has_unseen_clients else "check its command, its topics and its address"
    return [Gap(GapKind.NOT_CHECKED, f"{who} neither read nor wrote, so it was not tested; {advice}") for who in idle]


def _idle_services(execution: WireExecution, course: Course) -> list[Service]:
    """Return those that did nothing in Kafka, beside others that did. One that takes requests may fill an outbox."""
    events, services = execution.recorder.events[course.first_event : course.last_event], course.deployment.instances
    active = {
        services[one.instance].name for one in events if isinstance(one, AppRequest) and one.client_id != OWN_CLIENT_ID
    }
    served = {endpoint.service for endpoint in course.deployment.endpoints}
    return [service for service in course.deployment.services if active and service.name not in active | served]
