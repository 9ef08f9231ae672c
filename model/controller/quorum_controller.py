"""The KRaft controller (KIP-500, KIP-631) and the requests that it serves (ControllerApis).

Most requests become an operation in the event queue of `state_machine`. DescribeQuorum and voter changes go straight to
the Raft replica. The model differs from Kafka in two ways:

- It drops *late* requests: those that the sender may have given up and retried on a new connection. Kafka executes
  them, so an old AlterPartition or forwarded request can take effect after its retry, and an old heartbeat can unfence
  a broker that has shut down. A request counts as late if its connection is older than the sender's newest, or than the
  current quorum epoch. The leader closes that connection without an answer (see `late_requests`).
- A controller that does not lead answers a voter change with NOT_CONTROLLER, which *redirects* the forwarding broker to
  look for the leader. Kafka answers NOT_LEADER_OR_FOLLOWER, so the broker keeps asking the same node. `must_redirect`
  is always True here; a known bug overrides it to behave like Kafka.
"""

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.decisions import ExpiredHeartbeat
from fencepost.model.controller.late_requests import LateRequests
from fencepost.model.controller.result import ApiError, Result
from fencepost.model.controller.state_machine import ControllerStateMachine
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AdminRequest,
    AdminResponse,
    AllocateProducerIdsRequest,
    AllocateProducerIdsResponse,
    AlterPartitionRequest,
    AlterPartitionResponse,
    BrokerHeartbeatRequest,
    BrokerHeartbeatResponse,
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
    EnvelopeRequest,
)
from fencepost.model.protocol.raft import Voter
from fencepost.model.raft.base import LEADER
from fencepost.model.raft.listener import MetadataQuorum

#: The operations that the Raft replica answers.
_RAFT_OPERATIONS = ("describe-quorum", "add-controller", "remove-controller")


class QuorumController(ControllerStateMachine):
    """The request handlers of one KRaft controller, active or standby."""

    def __init__(self, node: Node, config: KafkaConfig, raft: MetadataQuorum, composer: Composer) -> None:
        super().__init__(node, config, raft, composer)
        self._late = composer(LateRequests)()
        self._known_epoch = -1
        node.handlers.update(
            {
                BrokerRegistrationRequest: self.handle_broker_registration,
                BrokerHeartbeatRequest: self.handle_broker_heartbeat,
                AlterPartitionRequest: self.handle_alter_partition,
                AllocateProducerIdsRequest: self.handle_allocate_producer_ids,
                AdminRequest: self.handle_admin,
                EnvelopeRequest: self.handle_envelope,
            }
        )

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """Handle a change of the quorum's leader. In a new epoch, treat all connections that are open as old.

        A request on one of them may have been retried at another controller, which this one cannot know.
        """
        if epoch > self._known_epoch:
            self._known_epoch = epoch
            self._late.distrust_before(self._node.now_us)
        super().handle_leader_change(leader_id, epoch)

    # --- requests -------------------------------------------------------------------------------------------------

    @property
    def _leads(self) -> bool:
        """Whether this node leads the quorum. If not, it executes no request, so a late one does no harm."""
        return self._raft.state == LEADER

    def handle_broker_registration(self, request: BrokerRegistrationRequest, reply: Reply) -> None:
        self.queue.append(self._write, BrokerRegistrationResponse, reply, self._register_broker, request)

    def handle_broker_heartbeat(self, request: BrokerHeartbeatRequest, reply: Reply) -> None:
        """Queue a heartbeat. It times out if it waits for more than half the heartbeat interval."""
        registration = self.image.brokers.get(request.broker_id)
        if self._leads and self._late.is_late_heartbeat(request, reply, registration):
            reply.reject()
            return
        now_us = self._node.now_us
        if self.is_active:
            self._decision_witness.note_heartbeat(request)
            self._decisions.note_heartbeat(request)
        deadline_us = now_us + self._config.broker_heartbeat_interval_us // 2
        self.queue.append(self._on_heartbeat, request, reply, deadline_us, self.controller_epoch)

    def _on_heartbeat(
        self, request: BrokerHeartbeatRequest, reply: Reply, deadline_us: int, arrival_epoch: int
    ) -> None:
        if arrival_epoch == self.controller_epoch:
            self._write(BrokerHeartbeatResponse, reply, self._process_heartbeat, request, deadline_us)
        else:  # it has started no session, so it must not unfence the broker
            reply.send(BrokerHeartbeatResponse(errors.NOT_CONTROLLER))

    def handle_alter_partition(self, request: AlterPartitionRequest, reply: Reply) -> None:
        if self._leads and self._late.is_late_proposal(request, reply):
            reply.reject()
        else:
            self.queue.append(self._write, AlterPartitionResponse, reply, self._decide, request)

    def handle_allocate_producer_ids(self, request: AllocateProducerIdsRequest, reply: Reply) -> None:
        self.queue.append(self._write, AllocateProducerIdsResponse, reply, self._decide, request)

    def handle_admin(self, request: AdminRequest, reply: Reply) -> None:
        """Handle an admin request that a client sent directly."""
        if request.operation in _RAFT_OPERATIONS and self._admin.is_super_user(request):
            self._handle_raft_request(request, reply)
        else:
            self.queue.append(self._write, AdminResponse, reply, self._decide_direct, request)

    def handle_envelope(self, request: EnvelopeRequest, reply: Reply) -> None:
        """Handle an admin request that a broker has authorised and forwarded."""
        if self._leads and self._late.is_late_envelope(request, reply):
            reply.reject()
        elif request.request.operation in _RAFT_OPERATIONS:
            self._handle_raft_request(request.request, reply)
        else:
            self.queue.append(self._write, AdminResponse, reply, self._decide, request.request)

    def _handle_raft_request(self, request: AdminRequest, reply: Reply) -> None:
        """Pass a request to the Raft replica, bypassing the event queue (ControllerApis.handleRaftRequest).

        NOT_CONTROLLER makes a broker look for the current controller. Raft's NOT_LEADER_OR_FOLLOWER does not.
        """
        if not self._leads and self.must_redirect(request):
            reply.send(AdminResponse(errors.NOT_CONTROLLER))
            return
        if request.operation == "describe-quorum":
            reply.send(self._describe_quorum())
            return
        arguments = request.arguments
        voter = Voter(arguments["node_id"], arguments["directory_id"], arguments.get("address", ""))
        change = self._raft.add_voter if request.operation == "add-controller" else self._raft.remove_voter
        change(voter, _answer_change, reply)

    def must_redirect(self, request: AdminRequest) -> bool:
        """Return whether a follower answers NOT_CONTROLLER. Kafka's does so only for DescribeQuorum."""
        return True

    def _describe_quorum(self) -> AdminResponse:
        raft = self._raft
        quorum = {"leader_id": self._node.node_id, "leader_epoch": raft.epoch, "high_watermark": raft.high_watermark}
        return AdminResponse(None, {**quorum, "end_offsets": raft.voter_end_offsets})

    def _register_broker(self, request: BrokerRegistrationRequest) -> Result:
        return self._decide(request)

    def _process_heartbeat(self, request: BrokerHeartbeatRequest, deadline_us: int) -> Result:
        return self._decide(ExpiredHeartbeat(request) if self._node.now_us > deadline_us else request)

    def _decide_direct(self, request: AdminRequest) -> Result:
        if not self._admin.is_super_user(request):
            raise ApiError(errors.CLUSTER_AUTHORIZATION_FAILED)
        return self._decide(request)


def _answer_change(error: str | None, reply: Reply) -> None:
    reply.send(AdminResponse(error))
