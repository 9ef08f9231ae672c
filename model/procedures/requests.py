"""The operator's admin requests. Each method is a task of `operator`: it returns what it waits for, or None."""

from collections.abc import Sequence

from fencepost.histories.event import COMPLETIONS, INFO, Event
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.workload import Op
from fencepost.model.procedures.actions import Actions
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.protocol import errors

#: A repeated request can meet the effect of its first attempt.
_ALREADY_DONE = {
    "create-topic": errors.TOPIC_ALREADY_EXISTS,
    "delete-topic": errors.UNKNOWN_TOPIC_OR_PARTITION,
    "create-partitions": errors.INVALID_PARTITIONS,
    "unregister-broker": errors.BROKER_ID_NOT_REGISTERED,
}


class Requests:
    """Sends requests as Kafka's tools do: if a broker does not answer, through another one."""

    def __init__(self, hosts: Hosts, actions: Actions) -> None:
        self._hosts, self._cluster, self._actions = hosts, hosts.cluster, actions
        #: The brokers that must get no new replicas.
        self.drained: list[int] = []
        self.begin()

    def begin(self) -> None:
        """Forget the requests of the last task."""
        self._has_requested = False
        #: The reassignment of each partition that the current task moves.
        self._moves: dict[str, Op] = {}
        #: The answers to the current request, among so many events.
        self._answers: list[Event] = []
        self._events_seen = len(self._cluster.recorder.events)

    def _request(self, operations: Sequence[Op]) -> None:
        """Send admin operations, and again after each timeout."""
        if not self._has_requested or self._actions.has_timed_out:
            self._has_requested = True
            self._actions.begin()
            for operation in (operation | Op(retry=True) for operation in operations):
                self._cluster.withdraw(operation)
                self._cluster.administer(operation)

    def send(self, operation: Op) -> str | None:
        """Send one request until the cluster has accepted it. A reassignment must also complete."""
        events = self._cluster.recorder.events
        self._answers += [
            event
            for event in events[self._events_seen :]
            if (event.process or 0) >= OPERATORS_PROCESS and event.type in COMPLETIONS
            if (event.f, event.key) == (operation.f, operation.key)
        ]
        self._events_seen = len(events)
        accepted: list[str | None] = [None, errors.ELECTION_NOT_NEEDED]
        if any(answer.type == INFO for answer in self._answers):
            accepted.append(_ALREADY_DONE.get(operation.f))
        if not any(answer.error in accepted for answer in self._answers):
            self._request([operation])
            return f"its request ends with {self._answers[-1].error if self._answers else 'no answer'}"
        self._cluster.withdraw(operation | Op(retry=True))
        is_moving = operation.f == "reassign" and self._cluster.replicas_of(operation.key) != operation.replicas
        return "the reassignment does not complete" if is_moving else None

    def update_feature(self, operation: Op) -> str | None:
        """Send UpdateFeatures until it is accepted. A refusal has the controller's message."""
        obstacle = self.send(operation)
        if obstacle and self._answers and self._answers[-1].error == errors.INVALID_UPDATE_VERSION:
            cluster = self._cluster
            for node_id in cluster.roles()["active-controller"][:1]:
                return f"the controller refuses it, because {cluster.servers[node_id].controller.last_refusal}"
        return obstacle

    def drain(self, node_ids: Sequence[int]) -> str | None:
        """Reassign the replicas of one broker to the others."""
        cluster, (broker,) = self._cluster, node_ids
        staying = [
            other for other in cluster.brokers if other not in self.drained and self._hosts.nodes[other].is_enabled
        ]
        hosted = {name: replicas for name in cluster.partitions() if broker in (replicas := cluster.replicas_of(name))}
        for name, replicas in hosted.items():
            if name not in self._moves:
                free = [other for other in staying if other not in replicas]
                if not free:
                    return f"no other broker can take its replica of {name}"
                target = [free[0] if replica == broker else replica for replica in replicas]
                self._moves[name] = Op("reassign", key=name, replicas=target)
        self._request([self._moves[name] for name in hosted])
        return f"broker {broker} keeps replicas" if hosted or not cluster.partitions() else None

    def change_voter(self, node_id: int, is_added: bool, leader: int) -> str | None:
        """Add or remove a voter of the quorum that `leader` leads (KIP-853)."""
        cluster = self._cluster
        raft = cluster.servers[leader].raft
        if (latest := raft.log.voters.latest) is None:
            return "the quorum is static (kraft.version 0), so Kafka refuses to change its voters"
        listed = next((voter.directory_id for voter in raft.voter_set if voter.node_id == node_id), None)
        wanted = cluster.directory_of(node_id) if is_added else None
        if listed == wanted:
            return None if raft.high_watermark > latest.offset else "the new voters are not committed"
        if listed and wanted:
            return f"node {node_id} is a voter with its former disk; remove that voter first"
        self._request(
            [Op("add-controller" if wanted else "remove-controller", key=str(node_id), directory=str(wanted or listed))]
        )
        return "the quorum does not accept the change"
