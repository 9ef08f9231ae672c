"""A request that has failed: what it was about, and whether the nodes that it needed were healthy."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from fencepost.checkers.core.observations import has_known_timing, metadata_spread_us
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.metadata_view import PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.topic_lives import Request, requests_in
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.tiered_storage import STORE_ID

#: What a fault has delayed is caught up within this multiple of its length, unless a process has ended.
_AFTERMATH_FACTOR = 10
#: A client asks any broker for metadata, so each of them can cause these errors.
_OF_ANY_BROKER = (
    *("TIMED_OUT", "NEVER_SENT", "DISCONNECTED", "UNKNOWN_TOPIC_OR_PARTITION", "COORDINATOR_NOT_AVAILABLE"),
    *("NOT_LEADER_OR_FOLLOWER", "FENCED_LEADER_EPOCH", "NOT_COORDINATOR"),
)


class PartitionVersion(NamedTuple):
    """The committed metadata of a partition from some time on; None while it does not exist."""

    since_us: int
    metadata: PartitionMetadata | None


@dataclass
class FailedRequest:
    """An operation, or its part for one partition, that has ended with an error.

    versions: by partition, such as "orders-0", all its committed versions.
    part: the partition or topic that has got the error, if the operation as a whole has succeeded.
    """

    header: Header
    state: SharedState
    versions: Mapping[str, Sequence[PartitionVersion]]
    invocation: ev.KafkaOperation
    completion: ev.KafkaOperation
    error: str
    part: str | None = None

    @property
    def key(self) -> str:
        """The operation's subject, or "" if it has none."""
        return self.invocation.key or ""

    @property
    def subject(self) -> str:
        """The group, if the request has one, and otherwise its key."""
        return self.group or self.key

    @property
    def duration_us(self) -> int:
        """The time from the invocation to the failure."""
        return self.completion.time_us - self.invocation.time_us

    @property
    def group(self) -> str | None:
        """The group that the request is about, if any."""
        if isinstance(self.invocation, ev.Poll | ev.Txn):
            return self.invocation.group
        return self.key if self.invocation.KEY.endswith("group") else None

    @property
    def may_be_unseen_share_group(self) -> bool:
        """Whether a share consumer has polled the request's group on whole Kafka, which does not show such members."""
        return self.header.is_tapped and bool(self.group and self.state.timeline.all(ev.SharePoll, key=self.group))

    @cached_property
    def partitions(self) -> list[str]:
        """The partitions that the request names. The first one stands for a whole topic."""
        match self.completion if isinstance(self.completion, ev.Txn) else self.invocation:
            case ev.CommitOffsets(offsets=named) | ev.ShareAcknowledge(offsets=named):
                return [key for key in named or () if self.part in (None, key, topic_of(key))]
            case ev.OffsetFetch(partitions=named_partitions) | ev.DeleteOffsets(partitions=named_partitions):
                return list(named_partitions)
            case ev.Txn(sends=sends, offsets=offsets):
                return [*(key for key, _, _ in sends), *offsets]
            case ev.AlterShareOffsets(topic=topic):
                return [f"{topic}-0"]
        return {"partition": [self.key], "topic": [f"{self.key}-0"]}.get(self.invocation.KEY, [])

    @cached_property
    def logs(self) -> list[str]:
        """The partitions whose leaders serve the request. The controller's requests have none."""
        home = self.state.metadata.home
        match self.invocation:
            case ev.Administration() | ev.AlterBrokerConfig() | ev.AlterGroupConfig():
                return []
            case ev.ListGroups():
                return self.partitions_of(OFFSETS_TOPIC)
            case ev.DescribeTransactions():
                return self.partitions_of(TRANSACTIONS_TOPIC)
            case ev.TransactionalOperation():
                groups = [home(OFFSETS_TOPIC, self.group)] if self.group else []
                return [home(TRANSACTIONS_TOPIC, self.key), *self.partitions, *groups]
            case ev.ShareAcknowledge():
                return [*self.partitions, *self.partitions_of(SHARE_TOPIC)]
            case ev.AlterShareOffsets():
                return [home(OFFSETS_TOPIC, self.key), *self.partitions_of(SHARE_TOPIC)]
        return self.partitions if self.group is None else [home(OFFSETS_TOPIC, self.group)]

    def partitions_of(self, topic: str) -> list[str]:
        """Return the partitions that topics of this name have ever had; at least the first."""
        return [key for key in self.versions if topic_of(key) == topic] or [f"{topic}-0"]

    def states(self, partition: str, since_us: int | None = None) -> Iterator[PartitionMetadata | None]:
        """Yield the committed states that a partition has had since `since_us`, the newest first.

        None means that it did not exist. By default, these are all states that the answering node can have believed.
        """
        since_us = self.known_until_us if since_us is None else since_us
        for version in reversed(self.versions.get(partition, ())):
            yield version.metadata
            if version.since_us <= since_us:
                return
        yield None

    @cached_property
    def known_until_us(self) -> int:
        """The time up to which the answering node knew all committed changes."""
        if self.has_healthy_nodes:
            recovered = self.state.timeline.last(self.invocation.index, ev.Recovered)
            heal = self.state.faults.heal
            return max(self._settled_before(self.invocation.time_us), heal.time_us if heal and recovered else -1)
        return self._settled_before(min(self.invocation.time_us, self._first_disturbance_us))

    def may_overlap(self, other: Request) -> bool:
        """Whether another request can be under way, with an effect that the committed metadata does not show yet.

        Only a fault holds up an unanswered attempt. That ends once the nodes have recovered, and metadata has spread.
        """
        if other.answer is None or other.answer.index > self.invocation.index:
            return True
        clients_us = self.state.faults.undisturbed_since(self.header.clients)
        ended_us = max(other.answer.time_us, self.healthy_since_us, clients_us)
        return other.answer.may_act_later and ended_us >= self.known_until_us

    def rivals(self, kind: type[ev.KafkaOperation]) -> list[Request]:
        """Return the other requests of a kind with the same key that did not fail."""
        return [
            other for other in requests_in(self.state.timeline, kind, self.key) if other.asked is not self.invocation
        ]

    def _settled_before(self, time_us: int) -> int:
        return time_us - self._spread_us if self.is_on_time else -1

    @property
    def is_on_time(self) -> bool:
        """Whether healthy nodes act at once: the clock is virtual, and no simulated work delays them."""
        return self.header.is_tapped or has_known_timing(self.header)

    @property
    def _spread_us(self) -> int:
        return self.state.limits.spread_us if self.header.is_tapped else metadata_spread_us(self.header)

    # --- health -------------------------------------------------------------------------------------------------------

    @property
    def has_healthy_nodes(self) -> bool:
        """Whether no fault affected the needed nodes during the request, and they had recovered from earlier ones."""
        return self.healthy_since_us <= self.invocation.time_us

    @cached_property
    def healthy_since_us(self) -> int:
        """Since when the needed nodes have been running, undisturbed and recovered."""
        faults, timeline = self.state.faults, self.state.timeline
        ended_us = faults.undisturbed_since(self.nodes)
        if ended_us > self.invocation.time_us or lost_majority(self.state).reason:
            return FOREVER_US
        quorums = [members for members in (*self.state.voters.counted, self.header.zookeepers) if members]
        ended_us = max(ended_us, faults.majorities_since(quorums, self.nodes))
        recovered = timeline.last(self.invocation.index, ev.Recovered)
        if recovered is not None and recovered.time_us >= ended_us:
            return max(recovered.time_us, self._serving_since_us())
        has_stopped = any(stop.node in self.nodes for stop in timeline.all(ev.NodeStopped))
        # A process that resumes answers on its old connections.
        has_only_paused = not has_stopped and all(has_trait(fault.f, Trait.PAUSES_PROCESS) for fault in timeline.faults)
        recovery_us = self.state.limits.catch_up_us + (0 if has_only_paused else self.state.limits.of("connections"))
        if not has_stopped:
            recovery_us = min(recovery_us, _AFTERMATH_FACTOR * max(0, ended_us - self._first_disturbance_us))
        return max(ended_us + recovery_us, self._serving_since_us()) + self._spread_us

    def _serving_since_us(self) -> int:
        """Return since when the controller and the needed brokers have had their roles."""
        timeline, metadata, now = self.state.timeline, self.state.metadata, self.completion.index
        changes = [timeline.last(now, ev.BrokerState, node=node) for node in self.nodes]
        is_serving = all(
            change.state in ("RUNNING", None) and metadata.is_unfenced(change.node) for change in changes if change
        )
        step = timeline.last(now, ev.MigrationStep)
        # In the middle of a migration, a broker can be in a mode that the deciding side does not serve.
        is_migrating = step is not None and not any(timeline.later(step.index, ev.Recovered))
        if not is_serving or is_migrating or timeline.controller.now.node is None:
            return FOREVER_US
        election = timeline.last(now, ev.ControllerClaimed, ev.ControllerRenounced, ev.ControllerReady)
        return max([0, *(change.time_us for change in (*changes, election) if change)])

    @cached_property
    def nodes(self) -> tuple[int, ...]:
        """The client, the brokers that can have answered, their ZooKeeper servers, and the controllers so far."""
        timeline, clients = self.state.timeline, self.header.clients
        if self.logs and self.error not in _OF_ANY_BROKER:
            brokers = [node for log in self.logs for old in self.states(log, -1) if old for node in old.replicas]
        else:
            brokers = [*self.header.brokers, *self.state.metadata.brokers]
        controllers = [claim.node for claim in timeline.all(ev.ControllerClaimed)]
        servers = [attached.node for attached in timeline.all(ev.ZkSessionAttached)]
        servers += [role.node for role in timeline.all(ev.ZkState) if role.state == "leading"]
        client = [clients[self.invocation.process % len(clients)]] if clients else []
        store = [STORE_ID] if self.header.has_simulated_store else []
        nodes = dict.fromkeys((*client, *brokers, *controllers, *servers, *store))
        # A node that stays down can leave a request unanswered, but states nothing about a topic.
        is_answer = self.error == "UNKNOWN_TOPIC_OR_PARTITION" and timeline.last(self.invocation.index, ev.Recovered)
        return tuple(node for node in nodes if not (is_answer and node in self.state.faults.failed))

    @cached_property
    def _first_disturbance_us(self) -> int:
        for event in self.state.timeline.all(ev.Injected, ev.NodeStopped):
            if isinstance(event, ev.Injected):
                hit = [] if event.error else [*event.nodes, *(node for link in event.links or () for node in link)]
            else:
                hit = [event.node or 0]
            if any(node in self.nodes or node in self.state.voters.known for node in hit):
                return event.time_us
        return FOREVER_US
