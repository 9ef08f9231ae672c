"""Finds which services have consumed the input of a run, and whether the user has declared a pipeline for each."""

from collections.abc import Sequence

from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.effects.expected import ServiceInput
from fencepost.harness.tools.applications.effects.places import INTERNAL_TOPIC, is_for_failures
from fencepost.harness.tools.applications.effects.traces import REQUESTS
from fencepost.histories.event import Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppFetch, AppProduce


def consumers_in(events: Sequence[Event], deployment: Deployment) -> list[ServiceInput]:
    """Return the services with each source from which they got input. `events` begin after the setup."""
    services = [service.name for service in deployment.instances]
    written = {topic_of(event.key) for event in events if isinstance(event, AppProduce)}
    reads = set()
    for event in events:
        if isinstance(event, AppFetch) and event.client_id != OWN_CLIENT_ID and topic_of(event.key) in written:
            reads.add((services[event.instance], topic_of(event.key)))
    # Kafka Streams passes records to itself through such topics, so what follows is the work of its real input.
    named = {*deployment.fed, *deployment.expected.topics}
    reads -= {
        (services[event.instance], topic)
        for event in events
        if isinstance(event, AppProduce) and event.client_id != OWN_CLIENT_ID
        if INTERNAL_TOPIC.search(topic := topic_of(event.key)) and topic not in named
    }
    has_pipeline = any(not pipeline.inputs for pipeline in deployment.expected.pipelines)
    handlers = [ServiceInput(endpoint.service or "", REQUESTS, has_pipeline) for endpoint in deployment.endpoints[:1]]
    return handlers + [
        ServiceInput(service, topic, _is_declared(service, topic, deployment)) for service, topic in sorted(reads)
    ]


def _is_declared(service: str, topic: str, deployment: Deployment) -> bool:
    inputs: set[str] = set()
    for pipeline in deployment.expected.pipelines:
        owners = [owner.name for owner in deployment.services if pipeline in owner.pipelines]
        if service in owners or not owners:
            inputs.update(pipeline.inputs)
    if topic in inputs or topic in deployment.fed or not inputs:
        return topic in inputs
    # Its retries and its framework's topics are steps within the declared pipeline.
    return is_for_failures(topic) or bool(INTERNAL_TOPIC.search(topic))
