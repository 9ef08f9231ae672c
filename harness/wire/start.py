"""Brings a new cluster to the state of one that has run for a while, so that the first request of a client succeeds.

The cluster is simulated, and this runs in virtual time before any real client connects. Kafka fetches producer ids and
creates its two internal topics only on first use. So `host`, a client's node, sends InitProducerId to each broker, and
looks for a group coordinator and a transaction coordinator. A broker's `image` is its copy of the metadata.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.harness.spec.generators.clients import new_topic
from fencepost.harness.wire.broker.api import MalformedFrame
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAIL, INFO
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.workload import Op
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.data import InitProducerIdRequest
from fencepost.model.protocol.group import FindCoordinatorRequest

_STEP_US = 50_000
_MAX_START_US = 120_000_000


def start_services(cluster: SimulatedCluster, spec: WireSpec, host: Node) -> None:
    """Run until all brokers serve, have producer ids, and lead the spec's and the internal topics.

    Raises InputError if the configuration prevents that.
    """
    _run_until(cluster, partial(_all_serve, cluster), "the brokers did not start")
    admin = cluster.config.administrator
    requests: list[tuple[int, Any]] = [(broker_id, InitProducerIdRequest(admin)) for broker_id in cluster.brokers]
    requests += [(cluster.brokers[0], FindCoordinatorRequest("any", admin, is_txn)) for is_txn in (False, True)]
    for broker_id, request in requests:
        host.request(broker_id, "start", request, _MAX_START_US, _ignore)
    for topic in spec.topics:
        configs = {**spec.run.topic_config, **topic.configs}
        cluster.administer(new_topic(topic.name, topic.partitions, topic.replication_factor, configs) | Op(retry=True))
    names = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, *(topic.name for topic in spec.topics)]
    _run_until(cluster, partial(_have_leaders, cluster, names), "the topics got no leaders")
    _run_until(cluster, partial(_have_coordinators, cluster), "the coordinators did not load")
    cluster.run_until(cluster.now_us + _STEP_US)  # the followers begin to fetch


def _ignore(response: Any) -> None:
    """Drop a response, because only the side effect of its request matters."""


def _run_until(cluster: SimulatedCluster, is_done: Callable[[], bool], problem: str) -> None:
    while not is_done():
        seen = len(cluster.recorder.events)
        cluster.run_until(cluster.now_us + _STEP_US)
        for event in cluster.recorder.events[seen:]:
            if event.f == "create-topic" and event.type in (FAIL, INFO):
                raise InputError(f"topic {event.key}: the cluster refused to create it: {event.error}")
        if cluster.now_us > _MAX_START_US:
            raise InputError(f"{problem} within {_MAX_START_US // 1_000_000} virtual seconds; check the properties")


def _all_serve(cluster: SimulatedCluster) -> bool:
    """Whether each broker listens for clients, and sees all brokers as active."""
    brokers = cluster.running_brokers()
    # A broker gets its handler for `MalformedFrame` when it opens its listener.
    all_listen = all(MalformedFrame in cluster.node(broker_id).handlers for broker_id in cluster.brokers)
    return all_listen and all(
        sum(other.active for other in broker.image.brokers.values()) == len(cluster.brokers)
        for broker in brokers.values()
    )


def _have_leaders(cluster: SimulatedCluster, topics: list[str]) -> bool:
    images = [broker.image for broker in cluster.running_brokers().values()]
    return all(
        topic in image.topics and all(state.leader >= 0 for state in image.topic_partitions(image.topics[topic]))
        for image in images
        for topic in topics
    )


def _have_coordinators(cluster: SimulatedCluster) -> bool:
    """Return whether all group and transaction coordinators have loaded their partitions.

    A coordinator may begin to load a second after its election, and answers NOT_COORDINATOR until then.
    """
    events = cluster.recorder.events
    led = {
        event.key
        for event in events
        if event.f == "leader-start" and topic_of(str(event.key)) in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC)
    }
    return led <= {event.key for event in events if event.f in ("coordinator-loaded", "txn-coordinator-loaded")}
