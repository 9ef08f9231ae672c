"""The records of a share-partition that are in flight: their locks, and how they end (SharePartition, InFlightState).

An acknowledgement takes effect after its write. Meanwhile the record is frozen. If the write fails, the member still
holds it. A lock that expires, or whose session ends, is given up at once, and written afterwards.

A *loading* is the leader's in-memory copy of a share-partition, from one read of its state until it is dropped. A
*portion* is a range of offsets that were first acquired or loaded together, and are redelivered together.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from typing import Any

from fencepost.histories.offset_ranges import offsets_in, ranges_of
from fencepost.histories.vocabulary import ACKNOWLEDGEMENTS, RELEASE, RENEW
from fencepost.model.broker.groups.settings import GroupSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.share.persister import Persister
from fencepost.model.broker.share.state_records import stored_ranges
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.share_group import (
    Acknowledgement,
    ShareKey,
    ShareState,
    ShareStateResponse,
    WriteShareStateRequest,
)

#: The errors of the share coordinator that a client gets under another name.
_FOR_CLIENTS: dict[str | None, str] = {
    errors.FENCED_LEADER_EPOCH: errors.NOT_LEADER_OR_FOLLOWER,
    errors.FENCED_STATE_EPOCH: errors.NOT_LEADER_OR_FOLLOWER,
    errors.INVALID_REQUEST: errors.UNKNOWN_SERVER_ERROR,
}
OnOutcome = Callable[[str | None], None]


@dataclass(slots=True)
class InFlight:
    """The delivery state of one offset.

    portion: the offsets with which it is delivered.
    holder, until_us: the member that has its lock, and when the lock expires.
    is_frozen: its acknowledgement is being written.
    """

    portion: range
    is_finished: bool = False
    deliveries: int = 0
    holder: str | None = None
    until_us: int = 0
    is_frozen: bool = False

    @property
    def is_available(self) -> bool:
        return not self.is_finished and self.holder is None


class RecordLocks:
    """The in-flight records of one share-partition at its leader, and their locks.

    on_change: called when records may have become available.
    failure: why this state has been dropped. The next fetch then loads it again.
    """

    def __init__(
        self,
        node: Node,
        settings: GroupSettings,
        persister: Persister,
        key: ShareKey,
        replica: Partition,
        loading: int,
        on_change: Callable[[], None],
    ) -> None:
        self._node = node
        self._settings = settings
        self._persister = persister
        self._loading = loading
        self._on_change = on_change
        self.key = key
        self.replica = replica
        self.leader_epoch = replica.leader_epoch
        self.state_epoch = self.start_offset = -1
        self.records: dict[int, InFlight] = {}
        self.is_loaded = False
        self.failure: str | None = None

    @property
    def config(self) -> KafkaConfig:
        return self._settings.of(self.key.group)

    def drop(self, error: str) -> None:
        """Forget the locks. Writes that are under way are still answered."""
        if self.failure is None:
            self.failure = _FOR_CLIENTS.get(error, error)
            self._observe("share-unloaded", error)
            self._on_change()

    # --- acknowledgements ---------------------------------------------------------------------------------------------

    def acknowledge(self, member: str, acknowledgements: Sequence[Acknowledgement], then: OnOutcome) -> None:
        """Apply all of them or none, and call `then(error)`. Offsets below the start offset are skipped."""
        if error := self._acknowledgement_error(member, acknowledgements):
            then(error)
            return
        answers = dict(offsets_in(acknowledgements, self.start_offset))
        self._observe_locks("share-acknowledging", member, answers.items())
        self.lock([offset for offset, how in answers.items() if how == RENEW], member)
        answers = {offset: how for offset, how in answers.items() if how != RENEW}
        outcomes = {offset: how != RELEASE or self._is_used_up(offset) for offset, how in answers.items()}
        for offset in answers:
            self.records[offset].is_frozen = True
        self._write(outcomes, partial(self._on_acknowledged, member, answers, outcomes, then))

    def _acknowledgement_error(self, member: str, acknowledgements: Sequence[Acknowledgement]) -> str | None:
        if is_malformed(acknowledgements):
            return errors.INVALID_REQUEST
        may_renew = (self._settings.own(self.key.group, "share.renew.acknowledge.enable") or "").lower() != "false"
        last_offset = max(self.records, default=-1)
        for acknowledgement in acknowledgements:
            if self.records and acknowledgement.last > last_offset:
                return errors.INVALID_REQUEST
            for offset, how in offsets_in([acknowledgement], self.start_offset):
                record = self.records.get(offset)
                if record is None or not self.may_acknowledge(record, member) or (how == RENEW and not may_renew):
                    return errors.INVALID_RECORD_STATE
        return None

    def may_acknowledge(self, record: InFlight, member: str) -> bool:
        """Return whether the member holds the record, and has not acknowledged it yet."""
        return record.holder == member and not record.is_frozen

    def _on_acknowledged(
        self, member: str, answers: dict[int, str], outcomes: dict[int, bool], then: OnOutcome, error: str | None
    ) -> None:
        if answers:
            self._observe("share-acknowledged", error, member=member, ranges=_plain(answers.items()))
        for offset, is_finished in outcomes.items():
            if (record := self.records.get(offset)) is not None:
                record.is_frozen = False
                if error is None:
                    record.holder, record.is_finished = None, is_finished
        self._expire(list(outcomes))
        self._advance()
        then(_FOR_CLIENTS.get(error, error))

    # --- locks --------------------------------------------------------------------------------------------------------

    def lock(self, offsets: Sequence[int], member: str) -> None:
        """Let the member hold these offsets for one lock duration from now."""
        lock_us = self.config.group_share_lock_us
        for offset in offsets:
            self.records[offset].holder, self.records[offset].until_us = member, self._node.now_us + lock_us
        if offsets:
            self._node.schedule(lock_us, self._expire, offsets)

    def _expire(self, offsets: Sequence[int]) -> None:
        self._release(
            [offset for offset in offsets if offset in self.records and self.has_expired(self.records[offset])],
            "expiry",
        )

    def has_expired(self, record: InFlight) -> bool:
        """Return whether the record's lock has expired. A renewal or a new holder has moved the deadline."""
        return record.holder is not None and record.until_us <= self._node.now_us

    def release_all(self, member: str) -> None:
        """End the locks of a member whose session has ended."""
        self._release(self.held_by(member), "session")

    def held_by(self, member: str) -> list[int]:
        """Return all offsets of the member, also those behind another member's (KAFKA-19953)."""
        return sorted(offset for offset, record in self.records.items() if record.holder == member)

    def _release(self, offsets: Iterable[int], why: str) -> None:
        self.settle({offset: self._is_used_up(offset) for offset in offsets if not self.records[offset].is_frozen}, why)

    def _is_used_up(self, offset: int) -> bool:
        return self.records[offset].deliveries >= self.config.group_share_delivery_limit

    def settle(self, outcomes: dict[int, bool], why: str) -> None:
        """Archive these offsets (True) or make them available (False), without an acknowledgement."""
        if not outcomes or self.failure is not None:
            return
        limit = self.config.group_share_delivery_limit
        self._observe("share-released", why=why, ranges=_plain(outcomes.items()), limit=limit)
        self._write(outcomes, lambda _: None)
        for offset, is_finished in outcomes.items():
            self.records[offset].holder, self.records[offset].is_finished = None, is_finished
        self._advance()

    def _advance(self) -> None:
        while (record := self.records.get(self.start_offset)) is not None and record.is_finished:
            del self.records[self.start_offset]
            self.start_offset += 1
        self._on_change()

    # --- the share coordinator ----------------------------------------------------------------------------------------

    def _write(self, outcomes: dict[int, bool], then: OnOutcome) -> None:
        if not outcomes:
            then(None)
            return
        ranges = stored_ranges({offset: (done, self.records[offset].deliveries) for offset, done in outcomes.items()})
        change = ShareState(self.state_epoch, self.leader_epoch, self.start_offset, ranges)
        self._persister.send(WriteShareStateRequest(self.key, change), partial(self._on_written, then))
        self._node.at_point("share.writing")

    def _on_written(self, then: OnOutcome, response: ShareStateResponse) -> None:
        if response.error is not None and response.error != errors.COORDINATOR_NOT_AVAILABLE:
            self.drop(response.error)
        then(response.error)

    # --- recording the history ----------------------------------------------------------------------------------------

    def _observe_locks(self, f: str, member: str, offsets: Iterable[tuple[int, object]], **fields: Any) -> None:
        limit, lock_us = self.config.group_share_delivery_limit, self.config.group_share_lock_us
        self._observe(f, member=member, ranges=_plain(offsets), limit=limit, lock_us=lock_us, **fields)

    def _observe(self, f: str, error: str | None = None, **fields: Any) -> None:
        value = {
            "group": self.key.group,
            "topic_id": self.key.topic_id,
            "loading": self._loading,
            "start_offset": self.start_offset,
            "log_start_offset": self.replica.log.start_offset,
            **fields,
        }
        epochs = {"leader_epoch": self.leader_epoch, "state_epoch": self.state_epoch}
        self._node.observe(f, self.replica.name, value, error, **epochs)


def is_malformed(acknowledgements: Sequence[Acknowledgement]) -> bool:
    """Return whether ranges are empty, out of order, or of an unknown type."""
    overlaps = any(later.first <= earlier.last for earlier, later in pairwise(acknowledgements))
    return overlaps or any(
        acknowledgement.first > acknowledgement.last or acknowledgement.how not in ACKNOWLEDGEMENTS
        for acknowledgement in acknowledgements
    )


def _plain(offsets: Iterable[tuple[int, object]]) -> list[list[object]]:
    return [list(span) for span in ranges_of(offsets)]
