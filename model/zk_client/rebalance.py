"""One rebalance attempt of a consumer (ZKRebalancerListener.rebalance of Kafka 0.8.2).

1. Check that brokers exist.
2. Release the owned partitions.
3. Read the group's members and each topic's partition count, which also sets the watches again.
4. Compute the range assignment, and read the offsets.
5. Claim each partition with an ephemeral znode.

If another consumer still holds a partition, all claims are released and the attempt fails. A commit between steps 4 and
5 is missed.
"""

from collections.abc import Callable
from typing import Protocol

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.zk_client.fencing import OffsetFence
from fencepost.model.zk_client.stored_offsets import Fetched, StoredOffsets
from fencepost.model.zk_client.znodes import IDS, OFFSETS, OWNERS, consumer_path, group_path, parents_of, partition_path
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znodes import BROKER_IDS, topic_path

Partitions = tuple[TopicPartition, ...]


class AttemptOwner(Protocol):
    """The member that makes an attempt. Unless that is cancelled, it ends with exactly one of the last three calls."""

    group: str
    topics: tuple[str, ...]
    member_id: str

    def on_release(self) -> None:
        """The owned partitions are about to be released."""

    def on_owned(self, own: Partitions, fetched: Fetched) -> None:
        """All assigned partitions were claimed."""

    def on_no_brokers(self) -> None:
        """No broker is registered, so nothing was done."""

    def on_failed(self) -> None:
        """The attempt failed, and holds no claims."""


class RebalanceAttempt:
    """One attempt. `owned` is what the consumer must release first. `fence` is None if claims do not fence."""

    def __init__(
        self,
        member: AttemptOwner,
        zk_client: KafkaZkClient,
        offsets: StoredOffsets,
        fence: OffsetFence | None,
        owned: Partitions,
        principal: str,
    ) -> None:
        self._owner = member
        self._group = member.group
        self._topics = member.topics
        self._id = member.member_id
        self._zk_client = zk_client
        self._offsets = offsets
        self._fence = fence
        self._owned = owned
        self._principal = principal
        self._cancelled = False

    def cancel(self) -> None:
        """Stop the attempt, without further callbacks."""
        self._cancelled = True

    def begin(self) -> None:
        self._ask([zk.GetChildrenOp(BROKER_IDS)], self._on_brokers)

    def _ask(self, operations: list[zk.Operation], then: Callable[..., None], *args: object) -> None:
        self._zk_client.request_all(operations, self._answered, then, args)

    def _answered(self, outcomes: list[ZkOutcome], then: Callable[..., None], args: tuple[object, ...]) -> None:
        if not self._cancelled:
            then(outcomes, *args)

    def _on_brokers(self, outcomes: list[ZkOutcome]) -> None:
        if outcomes[0].result.error is not None:
            self._owner.on_failed()
        elif not outcomes[0].result.value:
            self._owner.on_no_brokers()
        else:
            self._owner.on_release()
            self._release(self._owned, self._read_group)

    def _release(self, partitions: Partitions, then: Callable[[], None]) -> None:
        """Release the partitions, then call `then`."""
        operations: list[zk.Operation] = [
            zk.DeleteOp(partition_path(self._group, OWNERS, partition)) for partition in partitions
        ]
        if operations:
            self._ask(operations, self._on_released, then)
        else:
            then()

    @staticmethod
    def _on_released(outcomes: list[ZkOutcome], then: Callable[[], None]) -> None:
        then()

    # --- the share ----------------------------------------------------------------------------------------------------

    def _read_group(self) -> None:
        operations: list[zk.Operation] = [zk.GetChildrenOp(group_path(self._group, IDS))]
        operations += [zk.GetDataOp(topic_path(topic)) for topic in self._topics]
        self._ask(operations, self._on_group)

    def _on_group(self, outcomes: list[ZkOutcome]) -> None:
        names, *topics = (outcome.result for outcome in outcomes)
        missing = [topic for topic, result in zip(self._topics, topics, strict=True) if result.error == zk.NONODE]
        if names.error is not None or any(result.error not in (None, zk.NONODE) for result in topics):
            self._owner.on_failed()
            return
        if missing:
            # Set the watch for the topic's creation.
            self._ask([zk.ExistsOp(topic_path(topic)) for topic in missing], self._on_checked)
        counts = {
            topic: 0 if result.error is not None else len(result.value.replicas)
            for topic, result in zip(self._topics, topics, strict=True)
        }
        consumers = tuple(names.value)
        self._ask(
            [zk.GetDataOp(consumer_path(self._group, name)) for name in consumers],
            self._on_consumers,
            consumers,
            counts,
        )

    @staticmethod
    def _on_checked(outcomes: list[ZkOutcome]) -> None:
        """Do nothing: the read only sets the watches."""

    def _on_consumers(self, outcomes: list[ZkOutcome], consumers: tuple[str, ...], counts: dict[str, int]) -> None:
        if any(outcome.result.error is not None for outcome in outcomes):
            self._owner.on_failed()  # a member has just left
            return
        topics = {name: outcome.result.value for name, outcome in zip(consumers, outcomes, strict=True)}
        own = tuple(
            (topic, index)
            for topic in self._topics
            for index in own_range(counts[topic], sorted(name for name in topics if topic in topics[name]), self._id)
        )
        self._offsets.fetch(own, True, self._principal, self._on_offsets, own)

    def _on_offsets(self, fetched: Fetched | None, error: str | None, own: Partitions) -> None:
        if self._cancelled:
            return
        if fetched is None:
            self._owner.on_failed()
        else:
            self._claim(own, fetched)

    # --- ownership ----------------------------------------------------------------------------------------------------

    def _claim(self, own: Partitions, fetched: Fetched) -> None:
        if not own:
            self._owner.on_owned(own, fetched)
            return
        paths = [partition_path(self._group, OWNERS, partition) for partition in own]
        if self._fence is not None:
            paths += [partition_path(self._group, OFFSETS, partition) for partition in own]
        parents = dict.fromkeys(parent for path in paths for parent in parents_of(path))
        operations: list[zk.Operation] = [zk.CreateOp(parent, None) for parent in parents]
        operations += [self._claim_of(partition, fetched) for partition in own]
        self._ask(operations, self._on_claimed, own, fetched)

    def _claim_of(self, partition: TopicPartition, fetched: Fetched) -> zk.Operation:
        if self._fence is None:
            return zk.CreateOp(partition_path(self._group, OWNERS, partition), self._id, True)
        offset, _, version = fetched.readings[partition]
        return self._fence.claim(partition, self._id, offset, version)

    def _on_claimed(self, outcomes: list[ZkOutcome], own: Partitions, fetched: Fetched) -> None:
        """Collect the claims. After a lost response, NODEEXISTS may be our own claim, so read its owner."""
        claimed: list[TopicPartition] = []
        doubtful: list[TopicPartition] = []
        for partition, outcome in zip(own, outcomes[len(outcomes) - len(own) :], strict=True):
            result = outcome.result
            if result.error is None:
                claimed.append(partition)
                if self._fence is not None:
                    self._fence.claimed(partition, result)
            elif outcome.resent and result.error == zk.NODEEXISTS:
                doubtful.append(partition)
        if doubtful:
            self._ask(
                [zk.GetDataOp(partition_path(self._group, OWNERS, partition)) for partition in doubtful],
                self._on_owners,
                own,
                claimed,
                doubtful,
                fetched,
            )
        else:
            self._conclude(own, claimed, fetched, len(claimed) == len(own))

    def _on_owners(
        self,
        outcomes: list[ZkOutcome],
        own: Partitions,
        claimed: list[TopicPartition],
        doubtful: list[TopicPartition],
        fetched: Fetched,
    ) -> None:
        """Count our own claims. With fencing the attempt still fails, because their versions are unknown."""
        mine = [
            partition
            for partition, outcome in zip(doubtful, outcomes, strict=True)
            if (stat := outcome.result.stat) is not None and stat.ephemeral_owner == self._zk_client.session_id
        ]
        held = [*claimed, *mine]
        self._conclude(own, held, fetched, len(held) == len(own) and self._fence is None)

    def _conclude(self, own: Partitions, held: list[TopicPartition], fetched: Fetched, succeeded: bool) -> None:
        if succeeded:
            self._owner.on_owned(own, fetched)
        else:
            self._release(tuple(held), self._owner.on_failed)


def own_range(partitions: int, consumers: list[str], consumer: str) -> range:
    """Return a consumer's partitions of a topic (RangeAssignor); empty if it is not in `consumers`.

    The ranges are contiguous and follow the order of the ids. The first ranges take the remainder.
    """
    if consumer not in consumers:
        return range(0)
    rank = consumers.index(consumer)
    each, extra = divmod(partitions, len(consumers))
    begin = each * rank + min(rank, extra)
    return range(begin, begin + each + (1 if rank < extra else 0))
