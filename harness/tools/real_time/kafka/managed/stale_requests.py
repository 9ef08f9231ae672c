"""Sends requests with a stale broker epoch, which the controller of a managed cluster must refuse.

They go to the active controller over a plain connection, and ask for no change.
"""

import uuid
from typing import Any

from kio.schema.errors import ErrorCode

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster

_TIMEOUT_S = 10.0
#: An epoch below any that a controller hands out.
_STALE_EPOCH = 0


def send_stale_requests(cluster: KafkaCluster) -> None:
    """Send the requests and record the responses. Nothing is recorded for a request that gets no response."""
    controller = cluster.observer.controller
    if controller is None:
        return
    broker = cluster.brokers[0]
    port = BROKER_PORT if cluster.on_zookeeper else CONTROLLER_PORT
    requests = [_alter_partition(broker)]
    if not cluster.on_zookeeper:  # there, brokers send no heartbeats to the controller
        requests.append(_heartbeat(broker))
    for request in requests:
        try:
            with Connection(port, _TIMEOUT_S, cluster.host(controller).address) as connection:
                code = ErrorCode(connection.ask(request).error_code)
        except OSError:
            continue
        name = type(request).__name__.removesuffix("Request")
        cluster.recorder.observe(
            time_us=0,  # the recorder sets the time
            f="stale-request",
            node=controller,
            key=None,
            value={"request": name},
            error=code.name.upper() if code else None,
            epochs={"broker_epoch": _STALE_EPOCH},
        )


def _heartbeat(broker: int) -> Any:
    api = schema("broker_heartbeat", 1)
    return api.BrokerHeartbeatRequest(
        broker_id=broker, broker_epoch=_STALE_EPOCH, current_metadata_offset=0, want_fence=False, want_shut_down=False
    )


def _alter_partition(broker: int) -> Any:
    api = schema("alter_partition", 3)
    partition = api.PartitionData(
        partition_index=0,
        leader_epoch=_STALE_EPOCH,
        new_isr_with_epochs=(),
        leader_recovery_state=0,
        partition_epoch=_STALE_EPOCH,
    )
    topic = api.TopicData(topic_id=uuid.UUID(int=1), partitions=(partition,))
    return api.AlterPartitionRequest(broker_id=broker, broker_epoch=_STALE_EPOCH, topics=(topic,))
