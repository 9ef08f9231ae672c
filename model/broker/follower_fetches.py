"""Handles fetches from followers (ReplicaManager.fetchMessages, DelayedFetch).

A fetch is answered at once if it finds records, an error or a divergence. Otherwise it is parked until one of these
appears, the partition's role changes, or it times out. Each follower has at most one parked fetch; a new one replaces
it. A late fetch, from an older connection than the parked one, still updates the follower's state but gets no answer.

A response omits unchanged partitions, as incremental fetch sessions do (KIP-227). It includes a high watermark that was
not yet sent on this connection, but that alone does not end the wait.

Most parts of a request are the same objects as in the last one, and are not checked again (`FollowerState.request`).
To save simulation time, the empty fetches of a follower that is in every ISR are not simulated one by one until
something changes (`kernel.long_poll`).
"""

from operator import attrgetter

from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.broker.partition import Partition
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.long_poll import IdlePoll
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol.data import FetchRequest, FetchResponse, FollowerFetchRequest, FollowerFetchResponse

#: The request and response for each partition that has changed.
Answers = list[tuple[FetchRequest, FetchResponse]]
_NAME = attrgetter("name")


class ParkedFetch:
    """A fetch that waits for new data: on its `timer`, or as an idle long poll.

    changed: the names of the partitions that may have something for its response.
    """

    __slots__ = ("changed", "idle_poll", "reply", "request", "timer")

    def __init__(self, request: FollowerFetchRequest, reply: Reply) -> None:
        self.request = request
        self.reply = reply
        self.timer: Timer | None = None
        self.idle_poll: IdlePoll | None = None
        self.changed: set[str] = set()

    def waits_for(self, name: str) -> bool:
        """Return whether the topic-partition is one of those fetched."""
        return name in map(_NAME, self.request.partitions)


class FollowerFetches:
    """Serves the followers of the partitions that this broker leads."""

    __slots__ = ("_hosted", "_node", "_parked")

    def __init__(self, node: Node, hosted: HostedPartitions) -> None:
        self._node = node
        self._hosted = hosted
        #: follower's broker id -> its parked fetch
        self._parked: dict[int, ParkedFetch] = {}

    def handle(self, request: FollowerFetchRequest, reply: Reply) -> None:
        """Answer the fetch, or park it for up to its maximum wait."""
        parked = self._parked.get(request.replica_id)
        if parked is not None:
            if reply.opened_us < parked.reply.opened_us:
                self._apply_late_fetch(request, reply, parked)
                return
            del self._parked[request.replica_id]
            self._wake_up(parked)
            parked.reply.discard()
        answers, urgent = self._collect_changes(request, reply)
        if urgent or request.max_wait_us <= 0:
            self._answer(reply, answers)
            return
        parked = self._parked[request.replica_id] = ParkedFetch(request, reply)
        for part, _ in answers:
            parked.changed.add(part.name)
        if not answers and self._is_in_sync(request):
            parked.idle_poll = reply.go_idle(request.max_wait_us, self._on_wake, parked)
        if parked.idle_poll is None:
            parked.timer = self._node.schedule(request.max_wait_us, self._expire, request.replica_id)

    def _apply_late_fetch(self, request: FollowerFetchRequest, reply: Reply, parked: ParkedFetch) -> None:
        """Apply a fetch from an older connection. The follower's newer fetch stays parked."""
        reply.discard()
        if parked.idle_poll is not None:
            parked.idle_poll.wake()
        self._collect_changes(request, reply)

    def _is_in_sync(self, request: FollowerFetchRequest) -> bool:
        """Return whether the follower is in the ISR of every partition that it fetches.

        If not, each fetch must be simulated, because it could add the follower to an ISR.
        """
        partitions = self._hosted.partitions
        for part in request.partitions:  # noqa: SIM110 - a generator costs twice as much
            if request.replica_id not in partitions[part.name].isr:
                return False
        return True

    def _on_wake(self, arrived_us: int, left_us: int, parked: ParkedFetch) -> None:
        """Turn an idle long poll back into a parked fetch with a timer."""
        parked.idle_poll = None
        self._note_skipped_fetches(parked, arrived_us)
        parked.timer = self._node.schedule(left_us, self._expire, parked.request.replica_id)

    def _wake_up(self, parked: ParkedFetch) -> None:
        """End the wait of a parked fetch."""
        cancel(parked.timer)
        if parked.idle_poll is not None:
            idle_poll, parked.idle_poll = parked.idle_poll, None
            self._note_skipped_fetches(parked, idle_poll.end())

    def _note_skipped_fetches(self, parked: ParkedFetch, arrived_us: int) -> None:
        """Account for the fetches that an idle long poll skipped; the last one arrived at `arrived_us`."""
        partitions, wall_us = self._hosted.partitions, arrived_us + self._node.wall_offset_us
        for part in parked.request.partitions:
            partition = partitions.get(part.name)
            if partition is not None and (follower := partition.followers.get(part.replica_id)) is not None:
                partition.witness.lags.note_idle_fetches(part.replica_id, wall_us)
                if wall_us > follower.last_fetch_us:
                    follower.last_fetch_us = wall_us
                if wall_us > follower.last_caught_up_us:
                    follower.last_caught_up_us = wall_us

    def note_change(self, name: str) -> None:
        """Wake the idle long polls for the topic-partition after a change of its role, ISR or high watermark."""
        for parked in self._parked.values():
            parked.changed.add(name)
            if parked.idle_poll is not None and parked.waits_for(name):
                parked.idle_poll.wake()

    def _collect_changes(
        self, request: FollowerFetchRequest, reply: Reply, changed: set[str] | None = None
    ) -> tuple[Answers, bool]:
        """Return the responses for the changed partitions, and whether they must be sent at once.

        changed: for a parked fetch, the only partitions to look at. A new fetch also updates the follower's state.
        """
        answers: Answers = []
        urgent = False
        hosted, replica_id, connection = self._hosted, request.replica_id, reply.connection
        partitions, count = hosted.partitions, changed is None
        now_us = self._node.wall_us if count else 0
        is_stale = count and hosted.image.is_stale_incarnation(replica_id, request.replica_epoch)
        for part in request.partitions:
            if changed is not None and part.name not in changed:
                continue
            partition = partitions.get(part.name)
            if partition is None:
                answers.append((part, FetchResponse(hosted.missing_error(part.topic, part.partition, part.topic_id))))
                urgent = True
                continue
            follower = partition.followers.get(replica_id)
            if follower is None or follower.request is not part or is_stale:
                answer = partition.fetch(part, count)
            elif part.fetch_offset == partition.log.end_offset:
                if count:  # all that `note_fetch` would change
                    partition.witness.lags.note_fetch(replica_id, part.fetch_offset, part.fetch_offset, now_us)
                    follower.last_fetch_us = now_us
                    if now_us > follower.last_caught_up_us:
                        follower.last_caught_up_us = now_us
                    if replica_id not in partition.isr:
                        partition.maybe_expand_isr(replica_id)
                if follower.last_sent != (connection, partition.high_watermark):
                    answers.append((part, partition.read(part, partition.high_watermark)))
                continue
            else:
                answer = partition.fetch(part) if count else partition.read(part, partition.high_watermark)
            if answer.batches or answer.error is not None or answer.diverging is not None:
                urgent = True
            elif follower is not None and follower.last_sent == (connection, partition.high_watermark):
                continue
            answers.append((part, answer))
        return answers, urgent

    def _answer(self, reply: Reply, answers: Answers) -> None:
        for part, answer in answers:
            if answer.error is None:
                follower = self._hosted.partitions[part.name].followers[part.replica_id]
                follower.last_sent = (reply.connection, answer.high_watermark)
        reply.send(FollowerFetchResponse(tuple(answers)))

    def _expire(self, replica_id: int) -> None:
        parked = self._parked.pop(replica_id, None)
        if parked is None:
            return
        request, reply = parked.request, parked.reply
        answers: Answers = []
        if parked.changed:
            answers, _ = self._collect_changes(request, reply, parked.changed)
        self._answer(reply, answers)

    def complete(self, partition: Partition) -> None:
        """Answer the parked fetches after an append."""
        for replica_id in partition.followers:
            parked = self._parked.get(replica_id)
            if parked is None:
                continue
            parked.changed.add(partition.name)
            answers, urgent = self._collect_changes(parked.request, parked.reply, parked.changed)
            if urgent:
                self._wake_up(parked)
                self._answer(parked.reply, answers)
                del self._parked[replica_id]

    def wake(self, partition: Partition) -> None:
        """Answer every parked fetch for the partition after a role change."""
        for replica_id in list(self._parked):
            parked = self._parked[replica_id]
            if parked.waits_for(partition.name):
                self._wake_up(parked)
                self._expire(replica_id)
