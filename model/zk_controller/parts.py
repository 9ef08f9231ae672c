"""Creates and connects the components of a controller."""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.boundary import witnessed
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.leader_election import LeaderElection
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller.channel_manager import ControllerChannelManager
from fencepost.model.zk_controller.context import ControllerContext
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.event_manager import ControllerEventManager
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, WatchHandler
from fencepost.model.zk_controller.partition_states import PartitionStateMachine
from fencepost.model.zk_controller.reassignment import PartitionReassignment
from fencepost.model.zk_controller.replica_states import ReplicaStateMachine
from fencepost.model.zk_controller.request_batch import ControllerBrokerRequestBatch
from fencepost.model.zk_controller.topic_deletion import TopicDeletionManager
from fencepost.model.zk_controller.witness import ZkControllerWitness

#: The value of `active_controller_id` while no active controller is known.
NO_CONTROLLER = -1


class ControllerParts:
    """The components that the controller's events use.

    active_controller_id: the active controller that this process last read, or its own id once it has won.
    election_zxid: the transaction with which it last won.
    """

    active_controller_id: int = witnessed("active_controller_id")

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        client: KafkaZkClient,
        composer: Composer,
        on_answer: Callable[[int, Any, Any], None],
        isr_watch: WatchHandler | None,
    ) -> None:
        self.node = node
        self.config = config
        self.client = client
        self.context = ControllerContext()
        self.events = ControllerEventManager(node)
        self.witness = ZkControllerWitness(node, self)
        self.election_zxid, self.active_controller_id = -1, NO_CONTROLLER
        self.zk = composer(ControllerZk)(node, config, client, self.events, self.context)
        self.channels = composer(ControllerChannelManager)(node, config, on_answer)
        self.batch = composer(ControllerBrokerRequestBatch)(node, self.context, self.channels)
        leaders = composer(LeaderElection)(node)
        leaders.on_elect_again = partial(self.events.put, self._elect_again)
        self.partitions = composer(PartitionStateMachine)(
            config, self.context, self.zk, self.events, self.batch, leaders
        )
        self.replicas = composer(ReplicaStateMachine)(self.context, self.zk, self.events, self.batch)
        self.deletion = composer(TopicDeletionManager)(
            node, self.context, client, self.zk, self.events, self.batch, self.partitions, self.replicas
        )
        self.reassignment = composer(PartitionReassignment)(
            self.context,
            client,
            self.zk,
            self.events,
            self.batch,
            self.partitions,
            self.replicas,
            self.deletion,
            isr_watch,
        )

    @property
    def is_active(self) -> bool:
        """Whether this process believes itself to be the active controller."""
        return self.active_controller_id == self.node.node_id

    def _elect_again(self) -> None:
        if self.is_active:
            self.events.do(self.partitions.trigger_online)

    def send_update_metadata(
        self, broker_ids: list[int], partitions: list[TopicPartition], is_first: bool = False
    ) -> None:
        """Send the live brokers and these partitions to these brokers at once. The first request names every topic."""
        self.batch.begin()
        if is_first:
            self.batch.add_all_topics()
        self.batch.add_update_metadata(broker_ids, partitions)
        self.batch.send()
