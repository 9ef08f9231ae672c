"""The interface between a controller's event queue and the code that makes its decisions.

The state machine owns the log, the deferred answers and the image. It passes every change of the log to a `Decisions`,
and asks that at each request and periodic task. `ModelDecisions` is the model's implementation. A run can put another
in its place through `DecisionSource`.
"""

from enum import StrEnum
from typing import Any, NamedTuple, Protocol

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.admin_control import AdminControl
from fencepost.model.controller.client_control import AclControl, ClientControl
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.configuration_control import ConfigurationControl
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ApiError, Result
from fencepost.model.controller.topic_control import TopicControl
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.placement import Placement
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AdminRequest,
    AllocateProducerIdsRequest,
    AlterPartitionRequest,
    BrokerHeartbeatRequest,
    BrokerRegistrationRequest,
)


class Task(StrEnum):
    """A periodic decision. Its response is True if it has more work to do at once."""

    FENCE_STALE_BROKER = "fence-stale-broker"
    ELECT_UNCLEAN_LEADERS = "elect-unclean-leaders"
    BALANCE_LEADERS = "balance-leaders"


class ExpiredHeartbeat(NamedTuple):
    """A heartbeat that has timed out in the event queue."""

    request: BrokerHeartbeatRequest


#: What a controller decides on. An `AdminRequest` has been authorised.
Question = (
    BrokerRegistrationRequest
    | BrokerHeartbeatRequest
    | ExpiredHeartbeat
    | AlterPartitionRequest
    | AllocateProducerIdsRequest
    | AdminRequest
    | Task
)


class Decisions(Protocol):
    """The decisions of one controller process. The image has changed before `apply`, `revert` or `load` is called."""

    def decide(self, question: Question, next_offset: int) -> Result:
        """Return the records to append at `next_offset`, and the response. Raises ApiError or ControllerFault."""

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        """Apply a batch. Batches from `committed_end` on can still be reverted."""

    def revert(self, committed_end: int) -> None:
        """Become a standby, and undo the batches from this offset on."""

    def load(self) -> None:
        """Replace all state by the image, which a snapshot has filled."""

    def activate(self) -> None:
        """Become the active controller."""

    def note_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        """Note that a heartbeat has reached the active controller, and waits in its queue."""


class ModelDecisions:
    """The model's `Decisions`, with the run's bugs and plugins. It reads the state machine's image."""

    def __init__(self, node: Node, config: KafkaConfig, image: MetadataImage, composer: Composer) -> None:
        self.node, self.config, self.image = node, config, image
        self.configuration = ConfigurationControl(config, image)
        self.replication = composer(ReplicationControl)(node, image, self.configuration, composer)
        self.cluster = composer(ClusterControl)(node, config, image, self.configuration, self.replication)
        stream = node.simulation.streams(f"controller {node.node_id}")
        topics = TopicControl(config, image, self.replication, stream, node.simulation.shared(Placement))
        acls, clients = composer(AclControl)(image), composer(ClientControl)(image)
        self.admin = AdminControl(config, self.cluster, topics, self.replication, self.configuration, acls, clients)

    def decide(self, question: Question, next_offset: int) -> Result:
        match question:
            case BrokerHeartbeatRequest():
                return self.cluster.process_heartbeat(question, self.node.now_us)
            case Task():
                return self._run(question)
            case AlterPartitionRequest():
                return self.replication.alter_partition(question)
            case AdminRequest():
                return self.admin.handle(question)
            case BrokerRegistrationRequest():
                return self.cluster.register_broker(question, next_offset, self.node.now_us)
            case AllocateProducerIdsRequest():
                return self.cluster.allocate_producer_ids(question)
            case ExpiredHeartbeat(request):
                self.cluster.note_expired_heartbeat(request)
                raise ApiError(errors.REQUEST_TIMED_OUT)

    def _run(self, task: Task) -> Result:
        if task is Task.FENCE_STALE_BROKER:
            return self.cluster.fence_one_stale_broker(self.node.now_us)
        if task is Task.BALANCE_LEADERS:
            return self.replication.balance_leaders()
        return self.replication.elect_unclean_leaders()

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        self.replication.eligible.apply(records, base_offset, committed_end)

    def revert(self, committed_end: int) -> None:
        self.replication.eligible.revert(committed_end)

    def load(self) -> None:
        self.replication.eligible.load(self.image)
        self.cluster.snapshot_offset = self.image.next_offset - 1

    def activate(self) -> None:
        self.cluster.activate(self.node.now_us)

    def note_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        self.cluster.note_heartbeat(request, self.node.now_us)


class DecisionSource:
    """Who decides in a run. A subclass takes its place as a variant of the run's `Composer`."""

    def decisions(self, model: ModelDecisions) -> Decisions:
        """Return the decisions of a new controller process."""
        return model
