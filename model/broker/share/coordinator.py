"""The share coordinator: it stores the state of share-partitions, and fences old leaders (ShareCoordinatorShard).

A leader's read stores its leader epoch. An initialisation stores the group's epoch as the state epoch. A write with a
lower one of either is refused, and no write raises them (KAFKA-19456).

Unlike in Kafka, a repeated or late initialisation keeps the state that has been written since (SHARE-LATE-INIT).
And a reset stores the leader epoch, which Kafka then keeps only in memory (SHARE-RESET-FENCE).
"""

from functools import partial

from fencepost.model.broker.share.persister import state_partition
from fencepost.model.broker.share.state_log import ShareStateLog, StateRecord, StateShard
from fencepost.model.broker.share.state_records import ShareSnapshot, ShareUpdate, updated
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.protocol import errors
from fencepost.model.protocol import share_group as messages
from fencepost.model.protocol.share_group import ShareKey, ShareState, ShareStateResponse


class ShareCoordinator(ShareStateLog):
    """Handles the requests of leaders and group coordinators."""

    def handle(self, request: messages.StateRequest, reply: Reply) -> None:
        """Apply the request, and respond when the state that the response rests on is committed."""
        key = request.key
        shard = self._shards.get(state_partition(self._image, self._config, key))
        if shard is None or not shard.is_loaded:
            reply.send(ShareStateResponse(errors.COORDINATOR_LOAD_IN_PROGRESS if shard else errors.NOT_COORDINATOR))
            return
        before = shard.states.get(key), shard.end_offset
        why, error = self._apply(shard, request)
        if (shard.states.get(key), shard.end_offset) != before:
            self._observe_state(shard, key, why)
        self.when_committed(shard, partial(_answer, reply, ShareStateResponse(error, shard.states.get(key))))

    def _apply(self, shard: StateShard, request: messages.StateRequest) -> tuple[str, str | None]:
        """Return the request's name in the history, and its error."""
        key, state = request.key, shard.states.get(request.key)
        if isinstance(request, messages.DeleteShareStateRequest):
            is_late = state is not None and self.is_stale_state(state, request.state_epoch)
            return "delete", errors.FENCED_STATE_EPOCH if is_late else self.append(shard, key, None)
        if key[1:] not in self._image.partitions:
            return "", errors.UNKNOWN_TOPIC_OR_PARTITION
        if isinstance(request, messages.InitializeShareStateRequest):
            return "reset" if request.is_reset else "initialize", self._initialize(shard, request, state)
        if state is None:
            return "", errors.INVALID_REQUEST
        if isinstance(request, messages.WriteShareStateRequest):
            return "write", self._write(shard, key, state, request.change)
        if request.leader_epoch in (-1, state.leader_epoch):
            return "read", None
        if self.is_stale_leader(state, request.leader_epoch):
            return "read", errors.FENCED_LEADER_EPOCH
        return "read", self.store_leader_epoch(shard, key, state._replace(leader_epoch=request.leader_epoch))

    def _initialize(
        self, shard: StateShard, request: messages.InitializeShareStateRequest, state: ShareState | None
    ) -> str | None:
        if state is None or self.may_overwrite(state, request.state_epoch):
            return self._store(shard, request.key, ShareState(request.state_epoch, -1, request.start_offset))
        if request.state_epoch <= state.state_epoch:
            is_refused = request.is_reset and self.is_stale_state(state, request.state_epoch)
            return errors.FENCED_STATE_EPOCH if is_refused else None
        if request.is_reset:
            state = state._replace(start_offset=request.start_offset, ranges=())
        return self._store(shard, request.key, state._replace(state_epoch=request.state_epoch))

    def _write(self, shard: StateShard, key: ShareKey, state: ShareState, change: ShareState) -> str | None:
        if self.is_stale_leader(state, change.leader_epoch):
            return errors.FENCED_LEADER_EPOCH
        if self.is_stale_state(state, change.state_epoch):
            return errors.FENCED_STATE_EPOCH
        update = ShareUpdate(state.leader_epoch, change.start_offset, change.ranges)
        return self._store(shard, key, updated(state, update), change.ranges)

    def _store(
        self, shard: StateShard, key: ShareKey, state: ShareState, changed: tuple[messages.StoredRange, ...] = ()
    ) -> str | None:
        old = shard.states.get(key)
        record: StateRecord = ShareSnapshot(state)
        if (
            old is not None
            and self.fits_update(old, state)
            and shard.updates[key] < self._config.share_snapshot_updates
        ):
            record = ShareUpdate(state.leader_epoch, state.start_offset, changed)
        if (error := self.append(shard, key, record)) is None:
            shard.states[key] = state
        return error

    # --- checks that model/bugs overrides -----------------------------------------------------------------------------

    @fencing_check
    def is_stale_leader(self, state: ShareState, leader_epoch: int) -> bool:
        """Return whether a later leader has read the state."""
        return leader_epoch < state.leader_epoch

    @fencing_check
    def is_stale_state(self, state: ShareState, state_epoch: int) -> bool:
        """Return whether the state has been initialised again since that epoch."""
        return state_epoch < state.state_epoch

    def may_overwrite(self, state: ShareState, state_epoch: int) -> bool:
        """Return whether an initialisation replaces a state. It may be a repeated one, so it never does."""
        return False

    def store_leader_epoch(self, shard: StateShard, key: ShareKey, state: ShareState) -> str | None:
        """Write the epoch of a new leader's read, so that the next coordinator has the fence too (KAFKA-17796)."""
        return self._store(shard, key, state)

    def fits_update(self, old: ShareState, new: ShareState) -> bool:
        """Return whether an update can hold the change. It has no field for a state epoch (KAFKA-19337)."""
        return new.state_epoch == old.state_epoch


def _answer(reply: Reply, response: ShareStateResponse, error: str | None) -> None:
    reply.send(response if error is None else ShareStateResponse(error))
