"""Records what Kafka's coordinator has done with a group, from the copies before and after one event."""

from typing import NamedTuple

from fencepost.harness.java.kafka_code.coordinator.calls import CoordinatorCall
from fencepost.harness.java.kafka_code.coordinator.memory import Copier
from fencepost.harness.java.kafka_code.coordinator.requests import Commit
from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.model.broker.groups.classic_state import COMPLETING_REBALANCE, DEAD, PREPARING_REBALANCE, STABLE, Group
from fencepost.model.broker.groups.consumer_records import UNREVOKED
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.group_witness import GroupWitness, group_facts
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import (
    CLASSIC,
    STATIC_LEAVE_EPOCH,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from fencepost.model.protocol.group import JoinGroupRequest, JoinGroupResponse, partition_name

#: The errors with which a group refuses a member.
_REFUSALS = (
    errors.UNKNOWN_MEMBER_ID,
    errors.ILLEGAL_GENERATION,
    errors.FENCED_INSTANCE_ID,
    errors.STALE_MEMBER_EPOCH,
    errors.FENCED_MEMBER_EPOCH,
    errors.UNRELEASED_INSTANCE_ID,
    errors.GROUP_MAX_SIZE_REACHED,
    errors.GROUP_ID_NOT_FOUND,
    errors.REBALANCE_IN_PROGRESS,
)
#: The kind of each timer that may remove a member -> how its keys begin.
_TIMERS = {"session": ("session-timeout-", "heartbeat-"), "rebalance": ("rebalance-timeout-", "join-", "sync-")}


class Expiry(NamedTuple):
    """A timer of the state machine. delay_ms: None if it repeats an attempt whose write has failed."""

    key: str
    delay_ms: int | None

    @property
    def kind(self) -> str:
        """Either "session" or "rebalance". Raises BridgeError, because a guess could blame correct code."""
        for kind, beginnings in _TIMERS.items():
            if self.key.startswith(beginnings):
                return kind
        raise BridgeError(f"the unknown timer {self.key} has removed a member; keep the keys of Kafka's timers")


class Cause(NamedTuple):
    """Why the memory has changed. is_undo: the log has refused a batch, so the runtime has reverted its records."""

    request: object = None
    expiry: Expiry | None = None
    is_undo: bool = False


class Evidence:
    """Gives the `GroupWitness` of one broker what the model's coordinator gives it at each decision."""

    def __init__(self, node: Node, copier: Copier) -> None:
        self._node, self._copier, self._witness = node, copier, GroupWitness(node)

    def loaded(self, shard: GroupPartition, group: AnyGroup | None) -> None:
        """Record a group that was read from the log."""
        if isinstance(group, ConsumerGroup):
            self._witness.consumer_group(shard, group, "load", None)

    def changed(self, shard: GroupPartition, old: AnyGroup, new: AnyGroup, cause: Cause) -> None:
        """Record a change. A group that does not exist is given as a dead classic one."""
        if cause.is_undo and isinstance(new, ConsumerGroup):
            self._witness.consumer_group(shard, new, "undo", None)
        elif cause.is_undo and isinstance(old, ConsumerGroup):
            self._witness.consumer_group(shard, ConsumerGroup(old.group_id), "undone creation", None)
        elif isinstance(new, ConsumerGroup):
            self._consumer_group(shard, old, new, cause)
        elif isinstance(old, ConsumerGroup):
            self._dropped(shard, old, new, cause)
        elif new.state != DEAD:
            self._classic_group(shard, old, new, cause)

    def answered(self, shard: GroupPartition, call: CoordinatorCall, response: object, error: str | None) -> None:
        """Record a refusal, or the epoch that a member of a consumer group gets."""
        request = call.request
        if isinstance(request, Commit) and error in _REFUSALS:
            self._witness.commit_refusal(shard, request, error)
        elif isinstance(request, ConsumerGroupHeartbeatRequest) and isinstance(
            response, ConsumerGroupHeartbeatResponse
        ):
            epoch = response.member_epoch
            if error in _REFUSALS and call.reply is not None:
                self._witness.heartbeat_refusal(shard, request, error, call.reply.peer)
            elif error is None and epoch >= 0 and (response.assignment is not None or epoch != request.member_epoch):
                self._witness.epoch_sent(shard, request.group, response.member_id or "", epoch, call.end_offset)
        elif isinstance(response, JoinGroupResponse) and error is None:
            group = call.group
            if isinstance(group, ConsumerGroup) and group.members:
                self._witness.epoch_sent(
                    shard, group.group_id, response.member_id, response.generation, call.end_offset
                )

    def _removals(self, shard: GroupPartition, old: AnyGroup, new: AnyGroup, cause: Cause) -> list[str]:
        """Record the members that are gone. Return those that have only missed a classic group's new generation."""
        late = []
        for member_id in (member for member in old.members if member not in new.members):
            instance_id = old.members[member_id].instance_id
            heir = new.static_members.get(instance_id or "")
            why = "replaced" if heir else f"{cause.expiry.kind}-timeout" if cause.expiry else "left"
            if heir and isinstance(new, Group) and not isinstance(cause.request, JoinGroupRequest):
                self._witness.restoration(shard, new, member_id, heir)
                continue
            if not heir and cause.expiry and cause.expiry.delay_ms is not None:
                waited_us = cause.expiry.delay_ms * 1000
                self._witness.expiry(shard, old.group_id, member_id, cause.expiry.kind, waited_us, waited_us)
            if why == "rebalance-timeout" and _begins_generation(old, new):
                late.append(member_id)
            else:
                self._witness.removal(
                    shard, new if isinstance(new, ConsumerGroup) else old, member_id, instance_id, why
                )
        return late

    def _classic_group(self, shard: GroupPartition, old: Group, new: Group, cause: Cause) -> None:
        late = self._removals(shard, old, new, cause)
        if _begins_generation(old, new):
            self._witness.generation(shard, new, late)
            self._node.at_point("coordinator.rebalanced")
        elif (old.state, new.state) == (COMPLETING_REBALANCE, STABLE):
            self._witness.assignment(shard, new)
        elif old.state != new.state == PREPARING_REBALANCE:
            self._node.at_point("coordinator.rebalancing")

    def _consumer_group(self, shard: GroupPartition, old: AnyGroup, new: ConsumerGroup, cause: Cause) -> None:
        self._removals(shard, old, new, cause)
        added = [member for member in new.members if member not in old.members]
        gone = [member for member in old.members if member not in new.members]
        member_id = getattr(cause.request, "member_id", None) or next(iter(added + gone), None)
        if isinstance(old, Group):
            why = "upgrade" if old.members else "creation"
        elif getattr(cause.request, "member_epoch", None) == STATIC_LEAVE_EPOCH:
            why = "static leave"
        elif isinstance(cause.request, JoinGroupRequest):
            why = "join"
        else:
            why = "removal" if gone and not added else "heartbeat" if cause.request else "background task"
        self._witness.consumer_group(shard, new, why, member_id)
        if isinstance(old, Group) or old.metadata.epoch != new.metadata.epoch:
            self._node.at_point("coordinator.rebalanced")
        if member_id in new.current and new.current[member_id].state == UNREVOKED:
            self._node.at_point("coordinator.rebalancing")

    def _dropped(self, shard: GroupPartition, old: ConsumerGroup, new: Group, cause: Cause) -> None:
        """A downgrade is recorded with the classic group's members, subscriptions and assignment."""
        if not old.members or new.state == DEAD:
            self._witness.consumer_group(shard, old, "deletion", None)
            self._classic_group(shard, Group(old.group_id), new, cause)
            return
        self._removals(shard, old, new, cause)
        facts = group_facts(old)
        topics = self._copier.existing_topics(name for member in new.members.values() for name in member.topics)
        ids, members = {topic.name: topic.topic_id for topic in topics}, {}
        for member_id, member in new.members.items():
            former = facts["members"].get(old.static_members.get(member.instance_id or "", member_id), {})
            target = [partition_name((ids[name], index)) for name, index in member.assignment if name in ids]
            members[member_id] = former | {"protocol": CLASSIC, "topics": list(member.topics), "target": target}
            if member_id not in old.members:
                members[member_id]["epoch"] = new.generation
        facts |= {"topics": {topic.name: [topic.topic_id, topic.partitions] for topic in topics}}
        self._witness.consumer_group(shard, old, "downgrade", None, facts | {"state": new.state, "members": members})


def _begins_generation(old: AnyGroup, new: AnyGroup) -> bool:
    return isinstance(old, Group) and isinstance(new, Group) and bool(new.members) and new.generation != old.generation
