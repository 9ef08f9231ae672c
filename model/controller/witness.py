"""The evidence about a controller's decisions. It follows from the requests, the records and the responses alone.

So it is the same whether the model, a plugin or Kafka's own code decides. The image is the replay of earlier records.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from fencepost.model.controller.decisions import Decisions, ExpiredHeartbeat, Question
from fencepost.model.controller.result import ApiError, Result
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import BrokerRegistration, MetadataImage
from fencepost.model.metadata.records import BrokerRegistrationChangeRecord, RegisterBrokerRecord
from fencepost.model.protocol.controller import AlterPartitionRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest


class Known(NamedTuple):
    """What a controller had of a proposal's sender and partition. topic: its name, or its id if that is unknown."""

    topic: str
    broker_epoch: int
    leader_epoch: int = -1
    partition_epoch: int = -1


def record_proposal(
    node: Node, request: AlterPartitionRequest, known: Known, error: str | None, is_unchanged: bool = False
) -> None:
    """Record `alter-partition` for a controller of either mode."""
    value = {
        "topic_id": request.topic_id,
        "broker": request.broker_id,
        "isr": [member for member, _ in request.new_isr],
        "broker_epochs": [epoch for _, epoch in request.new_isr],
    }
    node.observe(
        "alter-partition",
        f"{known.topic}-{request.partition}",
        {**value, "unchanged": True} if is_unchanged else value,
        error,
        leader_epoch=request.leader_epoch,
        partition_epoch=request.partition_epoch,
        broker_epoch=request.broker_epoch,
        current_leader_epoch=known.leader_epoch,
        current_partition_epoch=known.partition_epoch,
        current_broker_epoch=known.broker_epoch,
    )


@dataclass(slots=True)
class _Shutdown:
    """A controlled shutdown that has begun.

    moved: the last offset of the decision that began it. latest: the log's last offset at its latest heartbeat.
    awaited: the lowest offset that explains why the broker was not let go earlier; None if no offset does.
    """

    moved: int
    latest: int
    awaited: int | None


class DecisionWitness:
    """Watches the `Decisions` of one KRaft controller process.

    session_us: broker.session.timeout.ms.
    has_session_while_fenced: whether a fenced broker has a session in this release of Kafka.
    """

    def __init__(
        self, node: Node, image: MetadataImage, session_us: int, has_session_while_fenced: Callable[[], bool]
    ) -> None:
        self._has_session_while_fenced = has_session_while_fenced
        self._node, self._image, self._session_us = node, image, session_us
        self.activate()

    def activate(self) -> None:
        """Forget the heartbeats of an earlier epoch."""
        #: By (broker, broker epoch): when its last heartbeat arrived; when the controller took its session over.
        self._heard_us: dict[tuple[int, int], int] = {}
        unfenced = (broker for broker in self._image.brokers.values() if not broker.fenced)
        self._inherited_us = {(record.broker_id, record.broker_epoch): self._node.now_us for record in unfenced}
        #: broker -> the metadata offset in its last heartbeat. Kafka forgets it at a record about that broker.
        self._reported: dict[int, int] = {}
        self._forgotten: set[int] = set()
        self._shutdowns: dict[int, _Shutdown] = {}
        self._due: list[Callable[[], None]] = []
        self._last_offset = -1

    def note_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        """Note that a heartbeat has reached the active controller."""
        self._heard_us[request.broker_id, request.broker_epoch] = self._node.now_us

    def decide(self, decisions: Decisions, question: Question, next_offset: int) -> Result:
        """Ask for a decision. A refusal is recorded at once, and any other by `record`. Raises what `decide` does."""
        try:
            result = decisions.decide(question, next_offset)
        except ApiError as refusal:
            self._review(question, Result(), refusal.error)
            self.record(next_offset - 1)
            raise
        self._review(question, result, getattr(result.response, "error", None))
        return result

    def record(self, last_offset: int) -> None:
        """Record the last decision. Its records end at `last_offset`, later than planned after one of Raft's own."""
        self._last_offset = last_offset
        while self._due:
            self._due.pop(0)()

    def _review(self, question: Question, result: Result, error: str | None) -> None:
        match question:
            case BrokerHeartbeatRequest():
                self._review_heartbeat(question, result, error)
            case AlterPartitionRequest():
                self._due.append(partial(record_proposal, self._node, question, self._known(question), error))
            case BrokerRegistrationRequest():
                self._review_registration(question, result, error)
            case ExpiredHeartbeat(request) if request.broker_epoch == self._epoch_of(request.broker_id):
                self._reported[request.broker_id] = request.current_metadata_offset
        for record in result.records:
            if hasattr(record, "broker_id"):
                self._review_record(question, record)

    def _epoch_of(self, broker_id: int) -> int:
        return self._image.brokers[broker_id].broker_epoch if broker_id in self._image.brokers else -1

    def _known(self, request: AlterPartitionRequest) -> Known:
        state = self._image.partitions.get((request.topic_id, request.partition))
        epochs = () if state is None else (state.leader_epoch, state.partition_epoch)
        return Known(
            self._image.topic_names.get(request.topic_id, request.topic_id), self._epoch_of(request.broker_id), *epochs
        )

    def _add(self, f: str, value: dict[str, Any], error: str | None = None, **epochs: int) -> None:
        self._due.append(partial(self._node.observe, f, None, value, error, **epochs))

    def _review_registration(self, request: BrokerRegistrationRequest, result: Result, error: str | None) -> None:
        previous, session = (
            self._image.brokers.get(request.broker_id),
            (request.broker_id, self._epoch_of(request.broker_id)),
        )
        value: dict[str, Any] = {
            "broker": request.broker_id,
            "incarnation_id": request.incarnation_id,
            "previous_incarnation_id": None if previous is None else previous.incarnation_id,
            "previous_fenced": None if previous is None else previous.fenced,
        }
        since_us = self._heard_us.get(session, self._inherited_us.get(session))
        is_replaced = error is None and previous is not None and previous.incarnation_id != request.incarnation_id
        silent_us = self._node.now_us - since_us if is_replaced and since_us is not None else self._session_us + 1
        if silent_us <= self._session_us and (not value["previous_fenced"] or self._has_session_while_fenced()):
            value["previous_silent_us"] = silent_us
        epoch = result.response.broker_epoch if error is None else -1
        self._add("broker-registration", value, error, broker_epoch=epoch, previous_broker_epoch=session[1])

    def _review_heartbeat(self, request: BrokerHeartbeatRequest, result: Result, error: str | None) -> None:
        broker_id, current = request.broker_id, self._epoch_of(request.broker_id)
        if request.broker_epoch != current:
            self._add(
                "broker-heartbeat",
                {"broker": broker_id},
                error,
                broker_epoch=request.broker_epoch,
                current_broker_epoch=current,
            )
        if error is not None or current < 0:
            return
        self._reported[broker_id] = request.current_metadata_offset
        self._forgotten.discard(broker_id)
        broker, shutdown = self._image.brokers[broker_id], self._shutdowns.get(broker_id)
        if broker.fenced or (request.want_fence and shutdown is None):
            return
        if result.response.should_shut_down:
            self._review_release(broker, shutdown)
        elif shutdown is not None and not result.records:
            self._due.append(partial(self._note_waiting, shutdown))
        elif (
            shutdown is None
            and request.want_shut_down
            and (
                broker.in_controlled_shutdown
                or any(getattr(record, "in_controlled_shutdown", None) for record in result.records)
            )
        ):
            self._due.append(partial(self._note_shutdown, broker_id))

    def _note_shutdown(self, broker_id: int) -> None:
        self._shutdowns[broker_id] = _Shutdown(self._last_offset, self._last_offset, self._last_offset)

    def _active(self) -> list[int]:
        return [
            broker.broker_id
            for broker in self._image.brokers.values()
            if not broker.fenced and broker.broker_id not in self._shutdowns
        ]

    def _note_waiting(self, shutdown: _Shutdown) -> None:
        offsets = (-1 if broker in self._forgotten else self._reported.get(broker, -1) for broker in self._active())
        lowest = min(offsets, default=self._last_offset)
        if shutdown.awaited is not None:
            shutdown.awaited = max(shutdown.awaited, lowest + 1) if lowest < shutdown.latest else None
        shutdown.latest = self._last_offset

    def _review_release(self, broker: BrokerRegistration, shutdown: _Shutdown | None) -> None:
        led = sorted(key for key, state in self._image.partitions.items() if state.leader == broker.broker_id)
        leads = [f"{self._image.topic_names[topic_id]}-{index}" for topic_id, index in led]
        if shutdown is None:
            self._add_change(broker, "SHUTDOWN_NOW", -1, [], leads=leads)
        else:
            self._add_change(broker, "SHUTDOWN_NOW", shutdown.awaited or shutdown.moved, self._active(), leads=leads)

    def _review_record(self, question: Question, record: Any) -> None:
        broker_id, broker = record.broker_id, self._image.brokers.get(record.broker_id)
        self._forgotten.add(broker_id)
        if isinstance(record, RegisterBrokerRecord):
            self._shutdowns.pop(broker_id, None)
            self._reported.pop(broker_id, None)
            if not record.fenced and (
                broker is None or broker.fenced or broker.incarnation_id != record.incarnation_id
            ):
                self._add_change(record, "UNFENCED", record.broker_epoch, [broker_id])
        if (
            not isinstance(record, BrokerRegistrationChangeRecord)
            or broker is None
            or record.fenced in (None, broker.fenced)
        ):
            return
        is_leaving = self._shutdowns.pop(broker_id, None) is not None
        is_asked = (
            isinstance(question, BrokerHeartbeatRequest)
            and question.broker_id == broker_id
            and (is_leaving or question.want_fence or question.want_shut_down)
        )
        if not record.fenced:
            self._add_change(broker, "UNFENCED", broker.registration_offset, [broker_id])
        elif not is_asked:
            heard_us = self._heard_us.get((broker_id, broker.broker_epoch))
            self._add_change(
                broker, "FENCED", -1, [], **({} if heard_us is None else {"silent_us": self._node.now_us - heard_us})
            )

    def _add_change(
        self,
        broker: BrokerRegistration | RegisterBrokerRecord,
        state: str,
        awaited: int,
        reporters: list[int],
        **more: object,
    ) -> None:
        reported = [[reporter, self._reported.get(reporter, -1)] for reporter in reporters]
        value = {"broker": broker.broker_id, "state": state, "awaited_offset": awaited, "reported": reported, **more}
        self._add("broker-changed", value, broker_epoch=broker.broker_epoch)
