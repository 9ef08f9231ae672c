"""A member of a ZooKeeper-based consumer group (ZookeeperConsumerConnector of Kafka 0.8.2).

There is no coordinator and no generation. Every consumer registers under /consumers/<group>/ids and watches that list
and the topics. After each change it computes its own partitions (see `rebalance`). If another consumer still holds one,
it retries a limited number of times. After that it owns nothing until something changes or the application polls again.

When its session expires, other consumers take over. It learns that only when it reaches a server again, and keeps
consuming and committing until then. It then registers in a new session, with no partitions.

With `fencepost.offsets.zookeeper.fencing`, its claims fence former owners (see `fencing`). Kafka never had this.

Not modelled: automatic commits, several streams in one consumer, topic filters, round-robin assignment, and a release
that is resent in a new session and deletes another consumer's claim (here an attempt ends with its session).
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.client.groups.membership import NO_GENERATION, Membership
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.zk_client.client_node import ZkClientNode
from fencepost.model.zk_client.fencing import OffsetFence
from fencepost.model.zk_client.offset_znodes import NO_OFFSET, OffsetZnodes
from fencepost.model.zk_client.rebalance import Partitions, RebalanceAttempt
from fencepost.model.zk_client.stored_offsets import Fetched, StoredOffsets
from fencepost.model.zk_client.znodes import IDS, OWNERS, consumer_path, group_path, parents_of
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.znodes import BROKER_IDS, topic_path


class ZkGroupMember(Membership):
    """A consumer, from its registration until it closes.

    assignment: the partitions that it owns.
    positions: the next offset to read in each of them.
    joined: whether it owns its partitions and knows of no later change.
    committed: by partition, the offset that it last wrote or read. An equal commit is not written again.
    """

    #: These groups have no generations.
    generation = NO_GENERATION

    def __init__(self, client: ZkClientNode, group: str, topics: tuple[str, ...], instance_id: str | None) -> None:
        self._client = client
        self._config = client.consumer_config
        self.group = group
        self.topics = topics
        self.instance_id = instance_id
        self.member_id = f"{group}_client{client.index}-{client.now_us}-{client.stream.bits(32):08x}"
        self.assignment: Partitions = ()
        self.positions: dict[TopicPartition, int] = {}
        self.committed: dict[TopicPartition, int] = {}
        self.joined = False
        self._waiting: tuple[Operation, Callable[..., None]] | None = None
        self._closed = False
        self._registered = self._triggered = self._lacks_brokers = False
        #: The number of the current session. Responses from earlier sessions are ignored.
        self._sessions = 0
        self._attempt: RebalanceAttempt | None = None
        self._tries = 0
        self._zk_client = client.make_zk_client()
        self._zk_client.session_listeners.append(self)
        self._zk_client.child_handlers[group_path(group, IDS)] = self._on_change
        self._zk_client.child_handlers[BROKER_IDS] = self._on_brokers_change
        for topic in topics:
            self._zk_client.change_handlers[topic_path(topic)] = self._on_change
        self._znodes = OffsetZnodes(self._zk_client, group)
        self._fence = OffsetFence(self._zk_client, group) if self._config.offset_fencing else None
        self._offsets = StoredOffsets(client, self._znodes, group)
        self._zk_client.start()
        self._register(self._sessions)

    def close(self, leave: bool) -> None:
        """Close the consumer. With `leave` its znodes are deleted; otherwise they stay until the session expires."""
        self._closed = True
        self._waiting = None
        self._give_up_attempt()
        self._znodes.stop()
        if leave:
            self._zk_client.close()
        else:
            self._zk_client.abandon()

    def note_answer(self, coordinator: int, error: str | None) -> None:
        """Update the coordinator cache from a response of the offsets coordinator."""
        self._client.coordinators.note_answer(self.group, coordinator, error)

    def when_joined(self, operation: Operation, then: Callable[..., None]) -> None:
        """Call `then(operation, member)` once the member owns its partitions, if the operation is still open."""
        if self.joined:
            then(operation, self)
            return
        self._waiting = (operation, then)
        if self._registered and self._attempt is None:
            # The application has caught ConsumerRebalanceFailedException, and tries once more.
            self._rebalance()

    def write_offsets(self, offsets: dict[TopicPartition, int], then: Callable[..., None], *args: Any) -> None:
        """Write the offsets to ZooKeeper, then call `then({partition: zxid}, error or None, *args)`."""
        if self._fence is None:
            self._znodes.write(offsets, then, None, *args)
        else:
            self._fence.write(offsets, self._on_fenced_write, then, args)

    def _on_fenced_write(
        self, written: dict[TopicPartition, int], error: str | None, then: Callable[..., None], args: tuple[Any, ...]
    ) -> None:
        if not self._closed:
            then(written, error, *args)

    # --- the session --------------------------------------------------------------------------------------------------

    def before_initializing_session(self, proceed: Callable[[], None]) -> None:
        proceed()

    def after_initializing_session(self) -> None:
        """Register again with no partitions: the old znodes are gone, and other consumers may own them."""
        if not self._closed:
            self._sessions += 1
            self._give_up_attempt()
            self.on_release()
            self._registered = False
            self._register(self._sessions)

    def _register(self, session: int) -> None:
        if session != self._sessions or self._closed:
            return
        path = consumer_path(self.group, self.member_id)
        operations: list[zk.Operation] = [zk.CreateOp(parent, None) for parent in parents_of(path)]
        operations += [zk.CreateOp(group_path(self.group, OWNERS), None), zk.CreateOp(path, self.topics, True)]
        self._zk_client.request_all(operations, self._on_registered, session)

    def _on_registered(self, outcomes: list[ZkOutcome], session: int) -> None:
        """If the znode of its previous session still exists, wait until that is gone (ZKCheckedEphemeral)."""
        result = outcomes[-1].result
        if result.error == zk.NODEEXISTS:
            self._zk_client.request_all(
                [zk.ExistsOp(consumer_path(self.group, self.member_id))], self._on_found_registered, session
            )
        elif result.error is not None:
            self._register_later(session)
        else:
            self._begin(session)

    def _on_found_registered(self, outcomes: list[ZkOutcome], session: int) -> None:
        stat = outcomes[0].result.stat
        if stat is not None and stat.ephemeral_owner == self._zk_client.session_id:
            self._begin(session)
        else:
            self._register_later(session)

    def _register_later(self, session: int) -> None:
        self._client.schedule(self._config.rebalance_backoff_us, self._register, session)

    def _begin(self, session: int) -> None:
        if session == self._sessions and not self._closed:
            self._registered = True
            self._rebalance()

    def _on_change(self, event: zk.WatchEvent) -> None:
        """Rebalance, because the group's members or a topic's partitions have changed."""
        self._triggered = True
        if self._registered and self._attempt is None:
            self._rebalance()

    def _on_brokers_change(self, event: zk.WatchEvent) -> None:
        """Rebalance only if the last attempt found no brokers."""
        if self._lacks_brokers:
            self._on_change(event)

    # --- rebalancing --------------------------------------------------------------------------------------------------

    def _rebalance(self) -> None:
        self._tries = 0
        self._try()

    def _try(self) -> None:
        self._tries += 1
        self._triggered = self._lacks_brokers = self.joined = False
        self._attempt = RebalanceAttempt(
            self, self._zk_client, self._offsets, self._fence, self.assignment, self._client.principal
        )
        self._attempt.begin()

    def _give_up_attempt(self) -> None:
        if self._attempt is not None:
            self._attempt.cancel()
            self._attempt = None

    def on_release(self) -> None:
        """Drop the assignment, so that its offsets are no longer committed."""
        self.assignment, self.positions, self.committed = (), {}, {}
        self.joined = False

    def on_owned(self, own: Partitions, fetched: Fetched) -> None:
        self.assignment = own
        self.positions = {partition: max(0, fetched.offsets[partition]) for partition in own}
        self.committed = {
            partition: fetched.offsets[partition] for partition in own if fetched.offsets[partition] != NO_OFFSET
        }
        self.joined = True
        self._end()
        waiting, self._waiting = (self._waiting, None) if self.joined else (None, self._waiting)
        if waiting is not None and waiting[0].is_open:
            waiting[1](waiting[0], self)

    def on_no_brokers(self) -> None:
        self._lacks_brokers = True
        self._end()

    def on_failed(self) -> None:
        """Retry after a backoff. After the maximum retries, retry only if something changed or an operation waits."""
        waits = self._waiting is not None and self._waiting[0].is_open
        if self._tries < self._config.rebalance_max_retries or self._triggered or waits:
            self._client.schedule(self._config.rebalance_backoff_us, self._try_again, self._attempt)
        else:
            self._attempt = None

    def _try_again(self, attempt: RebalanceAttempt) -> None:
        if attempt is self._attempt:
            self._try()

    def _end(self) -> None:
        """End the attempt. If anything changed while it ran, start the next one at once."""
        self._attempt = None
        if self._triggered:
            self._rebalance()
