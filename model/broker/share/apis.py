"""Puts the three roles of a broker in share groups together, and authorises their requests."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, get_args

from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.model.broker.groups.settings import GroupSettings
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.broker.share.administration import ShareGroups
from fencepost.model.broker.share.coordinator import ShareCoordinator
from fencepost.model.broker.share.fetches import ShareFetches
from fencepost.model.broker.share.persister import Persister
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol import share_group as messages

_Handler = Callable[[Any, Reply], None]


class ShareApis:
    """The share groups, share-partitions and share coordinator of one broker."""

    def __init__(self, node: Node, config: KafkaConfig, composer: Composer, broker: KafkaApis) -> None:
        image, replicas, settings = broker.image, broker.replica_manager, GroupSettings(config, broker.image)
        own = {"cleanup.policy": "delete", "retention.ms": "-1", "min.insync.replicas": str(config.share_min_isr)}
        # Kafka leaves this to the brokers' log.retention.bytes, which can then delete snapshots that are needed.
        own["retention.bytes"] = "-1"
        size = config.share_num_partitions, config.share_replication_factor
        self._authorizer = broker.authorizer
        self.persister = Persister(node, config, image, partial(broker.create_internal_topic, SHARE_TOPIC, *size, own))
        self.coordinator = composer(ShareCoordinator)(node, config, replicas.coordinator_log, image)
        self.groups = composer(ShareGroups)(node, settings, image, broker.coordinator, self.persister)
        self.fetches = ShareFetches(node, settings, composer, replicas, self.persister, broker.authorizer)
        replicas.partition_listeners += [self.coordinator, self.fetches]

    def handlers(self) -> dict[type, _Handler]:
        """Return the handler of each request."""
        groups, offsets = self.groups, partial(self._authorised, messages.ShareOffsetsResponse)
        fetch = partial(self._authorised, messages.ShareFetchResponse, "READ", self.fetches.handle)
        return {
            messages.ShareGroupHeartbeatRequest: partial(
                self._authorised, messages.ShareGroupHeartbeatResponse, "READ", groups.handle_heartbeat
            ),
            messages.ShareFetchRequest: fetch,
            messages.ShareAcknowledgeRequest: fetch,
            messages.AlterShareOffsetsRequest: partial(offsets, "READ", groups.handle_change),
            messages.DeleteShareOffsetsRequest: partial(offsets, "DELETE", groups.handle_change),
            messages.DescribeShareOffsetsRequest: partial(offsets, "DESCRIBE", groups.handle_describe_offsets),
            **dict.fromkeys(get_args(messages.StateRequest), self.coordinator.handle),
        }

    def _authorised(self, response: type, operation: str, handle: _Handler, request: Any, reply: Reply) -> None:
        """Check the right on the group. A member must also be allowed to describe the topics that it subscribes to."""
        may = partial(self._authorizer.authorise, request.principal)
        topics: Iterable[str] = getattr(request, "topics", None) or ()
        if not may(operation, "group", request.group):
            reply.send(response(errors.GROUP_AUTHORIZATION_FAILED))
        elif all(may("DESCRIBE", "topic", topic) for topic in topics):
            handle(request, reply)
        else:
            reply.send(response(errors.TOPIC_AUTHORIZATION_FAILED))
