"""The `GroupService` of a broker whose groups Kafka's own classes coordinate."""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.harness.java.kafka_code.coordinator.calls import CoordinatorCall, MarkerRequest
from fencepost.harness.java.kafka_code.coordinator.evidence import Cause, Evidence, Expiry
from fencepost.harness.java.kafka_code.coordinator.log import Appends, Loads
from fencepost.harness.java.kafka_code.coordinator.memory import Copier, copy_offsets
from fencepost.harness.java.kafka_code.coordinator.process import CoordinatorProcess
from fencepost.harness.java.kafka_code.coordinator.records import written_record
from fencepost.harness.java.kafka_code.coordinator.requests import (
    SECOND_TRANSACTION_PROTOCOL,
    GroupRequest,
    request_fields,
)
from fencepost.harness.java.kafka_code.coordinator.responses import error_in, listed_groups, response_to
from fencepost.harness.java.kafka_code.coordinator.settings import Command, MetadataNews, start_command
from fencepost.harness.java.kafka_code.coordinator.topic_ids import TopicIds
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_loads import busy_handover_us
from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.classic_state import DEAD, Group
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.broker.groups.source import CoordinatorSource
from fencepost.model.broker.partition_core import VerificationGuard
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.consumer_group import ListGroupsRequest, ListGroupsResponse
from fencepost.model.protocol.records import Marker
from fencepost.model.protocol.transaction import TxnOffsetCommitRequest


class KafkaCoordinatorSource(CoordinatorSource):
    """The variant of a run with Kafka's coordinator."""

    def coordinator(
        self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage, composer: Composer
    ) -> GroupService:
        return KafkaCoordinator(node, config, log, image)


def _call_back(then: Callable[..., None], args: tuple[Any, ...], error: str | None) -> None:
    then(error, *args)


class KafkaCoordinator(GroupService):
    """Turns the broker's calls into commands, and carries out their effects. `_shards` holds copies."""

    def __init__(self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage) -> None:
        self._node, self._config, self._log, self._image = node, config, log, image
        self._shards, self._announced, self.load_listeners = {}, {}, []
        self._ids = node.simulation.shared(TopicIds)
        self._calls: dict[int, CoordinatorCall] = {}
        self._last_call = 0
        #: partition -> its change of role that has not reached the coordinator
        self._roles: dict[int, Command] = {}
        self._process: CoordinatorProcess | None = None
        self._news, self._copier = MetadataNews(image, self._ids), Copier(node, image)
        self._appends, self._loads = Appends(node, config, log, self._calls), Loads(node, config, log, self._post)
        self._evidence = Evidence(node, self._copier)
        #: Those of the running command. failure: the record at which its load has failed.
        self._command: Command = {}
        self._cause = Cause()
        self._failure: str | None = None

    def _post(self, *commands: Command, has_news: bool = True) -> None:
        """Run commands. has_news: first tell the changes of the image, which the broker must have finished."""
        if self._process is None:
            self._process = CoordinatorProcess(self._node, self)
            self._process.post(start_command(self._node, self._config, self.partition_count))
        self._process.post(*(self._news.commands() if has_news else ()), *commands)

    # --- what the replicas and the metadata tell it -----------------------------------------------------------------

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        if topic == OFFSETS_TOPIC:
            self._change_role("elect", partition, leader_epoch)

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        if topic == OFFSETS_TOPIC:
            if leader_epoch is not None:
                self._inspect(partition)
            self._change_role("resign", partition, leader_epoch)

    def _change_role(self, name: str, partition: int, epoch: int | None) -> None:
        """The coordinator learns of a change later than the replica, but before the replica's next one."""
        self._tell_role(self._roles.get(partition))
        if epoch is not None:
            self._announced[partition] = epoch
        if name == "elect" or partition in self._shards:
            self._roles[partition] = command = {"do": name, "partition": partition, "epoch": epoch}
            self._node.schedule(self._handover_us(), self._tell_role, command)

    def _handover_us(self) -> int:
        simulation = self._node.simulation
        if not simulation.latencies.jitter:
            return simulation.latencies.queue_latency_us
        return busy_handover_us(self._node, simulation.streams(f"roles of {OFFSETS_TOPIC} {self._node.node_id}"))

    def _tell_role(self, command: Command | None) -> None:
        if command is not None and self._roles.get(command["partition"]) is command:
            self._post(self._roles.pop(command["partition"]), has_news=False)

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        shard = self._shards.get(partition) if topic == OFFSETS_TOPIC else None
        if shard is not None and shard.loaded and self._log.read_log(topic, partition, 0, 0)[0] is None:
            self._post({"do": "commit", "partition": partition, "offset": high_watermark}, has_news=False)

    def on_topic_deleted(self, topic: str) -> None:
        if self._process is not None:
            self._post()

    def on_timer(self) -> None:
        self._post({"do": "tick"})

    def observe_derived_state(self) -> None:
        for partition in list(self._shards):
            self._inspect(partition)

    def served(self) -> list[tuple[GroupPartition, AnyGroup]]:
        for partition in list(self._shards):
            self._inspect(partition, is_recorded=False)
        return super().served()

    def _inspect(self, partition: int, is_recorded: bool = True) -> None:
        """Copy a partition's offsets. Unlike its groups, they are not copied after each event."""
        if partition in self._shards and self._process is not None and not self._process.is_busy:
            self._post({"do": "inspect", "partition": partition, "isRecorded": is_recorded}, has_news=False)

    # --- requests ---------------------------------------------------------------------------------------------------

    def _open(self, call: CoordinatorCall, command: Command) -> None:
        self._last_call += 1
        self._calls[self._last_call] = call
        self._post({**command, "call": self._last_call})

    def _ask(self, request: GroupRequest, answer: Callable[[Any], None], reply: Reply | None = None) -> CoordinatorCall:
        call = CoordinatorCall(request, self.partition_of(request.group), answer, reply)
        self._open(call, {"do": "request", **request_fields(request, self._image.topics, self._ids)})
        return call

    def _handle(self, request: GroupRequest, reply: Reply) -> None:
        self._ask(request, reply.send, reply)

    def _handle_waiting(self, request: messages.JoinGroupRequest | messages.SyncGroupRequest, reply: Reply) -> None:
        """A classic group keeps one request of each kind for a member. It never answers the one that it replaces."""
        call = self._ask(request, reply.send, reply)
        if request.member_id and isinstance(call.group, Group) and call in self._calls.values():
            for number, other in list(self._calls.items()):
                is_same_kind = type(other.request) is type(request) and other is not call
                if is_same_kind and other.reply and getattr(other.request, "member_id", "") == request.member_id:
                    del self._calls[number]
                    other.reply.discard()

    handle_join_group = handle_sync_group = _handle_waiting
    handle_heartbeat = handle_leave_group = handle_consumer_group_heartbeat = handle_describe_group = _handle
    handle_offset_commit = handle_offset_fetch = handle_offset_delete = handle_delete_group = _handle

    def list_groups(self) -> ListGroupsResponse:
        responses: list[ListGroupsResponse] = []  # A read does not wait.
        fields = request_fields(ListGroupsRequest(), self._image.topics, self._ids)
        self._open(CoordinatorCall(None, -1, responses.append), {"do": "request", **fields})
        return responses[0]

    def commit_in_transaction(self, request: TxnOffsetCommitRequest, then: Callable[..., None], *args: Any) -> None:
        self._ask(request, partial(_call_back, then, args))

    def write_marker(
        self,
        partition: int,
        producer_id: int,
        producer_epoch: int,
        marker: Marker,
        transaction_version: int,
        then: Callable[..., None],
        *args: Any,
    ) -> None:
        command = {"do": "marker", "partition": partition, "producer": producer_id, "epoch": producer_epoch}
        command |= {"coordinatorEpoch": marker.coordinator_epoch, "commits": marker.committed}
        call = CoordinatorCall(MarkerRequest(transaction_version), partition, partial(_call_back, then, args))
        self._open(call, command | {"version": transaction_version})

    def _verify(self, partition: int, producer: list[Any], api_version: int) -> None:
        """Verify a transaction. producer: its transactional id, its id and its epoch."""
        version = 2 if api_version >= SECOND_TRANSACTION_PROTOCOL else 1
        name, producer_id, epoch = producer
        arguments = OFFSETS_TOPIC, partition, name, producer_id, epoch, version
        self._log.verify(*arguments, self._on_verified, self._command["call"])

    def _on_verified(self, error: str | None, guard: VerificationGuard | None, number: int) -> None:
        self._calls[number].guard = guard
        self._post({"do": "verified", "call": number, "error": error})

    def _respond(self, call: CoordinatorCall, body: Any) -> None:
        error, request = error_in(body), call.request
        if request is None or isinstance(request, MarkerRequest):
            call.answer(listed_groups(body) if request is None else error)
            return
        response = response_to(request, body, call.place, self._ids)
        if (shard := self._shards.get(call.partition)) is not None:
            self._evidence.answered(shard, call, response, error)
        call.answer(response)

    # --- effects ----------------------------------------------------------------------------------------------------

    def begin(self, command: Command) -> None:
        call = self._calls.get(command.get("call", 0))
        self._command, self._cause, self._failure = command, Cause(call and call.request), None
        if call is not None and (shard := self._shards.get(call.partition)) is not None:
            call.group = shard.find_group(getattr(call.request, "group", ""))
            generation = call.group.generation if isinstance(call.group, Group) else -1
            call.place = call.place._replace(epoch=shard.epoch, generation=generation)

    def follow(self, effect: list[Any]) -> None:
        match effect:
            case ["memory", partition, state, epoch, is_new, groups, offsets]:
                if (shard := self._change_state(partition, state, epoch, is_new)) is not None and state == "ACTIVE":
                    self._change_groups(shard, groups, offsets)
                self._cause = self._cause._replace(is_undo=False)
            case ["handled", batched]:
                call = self._calls.get(self._command["call"])
                if call is not None and call.partition in self._shards:
                    call.end_offset = self._shards[call.partition].end_offset + batched
            case ["response", number, body] if number in self._calls:
                self._respond(self._calls.pop(number), body)
            case ["offsets", partition, offsets]:
                copy_offsets(self._shards[partition], offsets)
                if self._command["isRecorded"]:
                    self._observe_state(self._shards[partition])
            case ["timer", key, delay_ms]:
                self._cause = Cause(expiry=Expiry(key, delay_ms))
            case ["verify", partition, *producer, api_version]:
                self._verify(partition, producer, api_version)
            case ["load", partition]:
                self._loads.begin(partition)
            case ["load-ended", *failure]:
                self._failure = next(iter(failure), None)
                self._loads.end()

    def write(self, question: list[Any]) -> int | str:
        kind, partition, producer_id, producer_epoch, *rest = question
        shard, call = self._shards[partition], self._calls.get(self._command.get("call", 0))
        if kind == "marker":
            commits, coordinator_epoch, version = rest
            assert call is not None
            assert isinstance(call.request, MarkerRequest)
            version = call.request.transaction_version if version is None else version
            error = self._appends.marker(
                shard, producer_id, producer_epoch, Marker(commits, coordinator_epoch), version
            )
        else:
            verified, records = rest
            guard = self._calls[verified].guard if verified in self._calls else None
            transaction = TransactionalWrite(producer_id, producer_epoch, guard) if producer_id >= 0 else None
            error = self._appends.records(shard, [written_record(record, self._ids) for record in records], transaction)
        if error is not None:
            self._cause = self._cause._replace(is_undo=True)
        return error or shard.end_offset

    def _change_state(self, partition: int, state: str, epoch: int, is_new: bool) -> GroupPartition | None:
        """Follow a partition's CoordinatorState. is_new: it has another state machine than before, or none."""
        if is_new and partition in self._shards:
            self._observe("coordinator-unloaded", self._shards.pop(partition), error=self._failure)
        if is_new and state == "LOADING":
            self._shards[partition] = GroupPartition(partition, epoch)
            self._observe("coordinator-loading", self._shards[partition])
            self._node.at_point("coordinator.loading")
        if (shard := self._shards.get(partition)) is not None and shard.epoch != epoch:
            shard.epoch = epoch
            if shard.loaded:
                self._observe_load(shard, shard.end_offset)
        return shard

    def _observe_load(self, shard: GroupPartition, log_end_offset: int) -> None:
        self._observe("coordinator-loaded", shard, {"loaded_to": shard.end_offset, "log_end_offset": log_end_offset})

    def _change_groups(self, shard: GroupPartition, groups: dict[str, Any], offsets: dict[str, Any] | None) -> None:
        """Copy the groups that have changed. offsets: only at the end of a load."""
        changes = []
        for name, data in groups.items():
            old = shard.groups.pop(name, None) or shard.consumer_groups.pop(name, None)
            new = None if data is None else self._copier.group(name, data)
            if isinstance(new, Group):
                shard.groups[name] = new
            elif new is not None:
                shard.consumer_groups[name] = new
            changes.append((old or Group(name, DEAD), new or Group(name, DEAD)))
        if offsets is not None:
            shard.loaded = True
            copy_offsets(shard, offsets)
            self._observe_load(shard, self._loads.log_end_offset)
            self._observe_state(shard, is_just_loaded=True)
            self._node.at_point("coordinator.loaded")
        for old, new in changes:
            if self._command["do"] == "read":
                self._evidence.loaded(shard, new)
            else:
                self._evidence.changed(shard, old, new, self._cause)
