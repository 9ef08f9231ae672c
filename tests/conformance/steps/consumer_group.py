"""Requests about a group of the consumer protocol, and a script that runs them on either side.

The script builds the model's requests from what its side has answered so far. A side has `send(request)`, which returns
the model's response. Members of the consumer protocol are letters. Classic members are static, so that both sides sort
them alike. An epoch is relative to the member's last one, or is JOIN, LEAVE or STATIC_LEAVE.
"""

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from fencepost.model.protocol import consumer_group, group

JOIN, LEAVE, STATIC_LEAVE = "join", "leave", "static leave"
#: What a member lists as owned: its last assignment, the one before that, or nothing.
ASSIGNED, FORMER, NOTHING = "assigned", "former", "nothing"
#: The number of partitions of each topic.
TOPICS = {"orders": 3, "clicks": 2}
ORDERS, BOTH = ("orders",), ("clicks", "orders")
TIMEOUT_US = 300_000_000
_EPOCHS = {JOIN: 0, LEAVE: -1, STATIC_LEAVE: -2}

Facts = tuple[object, ...]


class ConsumerBeat(NamedTuple):
    """ConsumerGroupHeartbeat. One with topics also has a rebalance timeout."""

    member: str
    epoch: int | str = 0
    topics: tuple[str, ...] | None = None
    owned: str | None = None
    instance: str | None = None
    assignor: str | None = None


class MemberCommit(NamedTuple):
    """OffsetCommit of one partition of `orders`, in version 9 or else 8."""

    member: str
    epoch: int | str = 0
    partition: int = 0
    knows_member_epochs: bool = True


class MemberFetch(NamedTuple):
    """OffsetFetch that names the member."""

    member: str
    epoch: int | str = 0


class Classic(NamedTuple):
    """A request of the classic member with this instance id. request: join, rejoin, sync, heartbeat or leave."""

    instance: str
    request: str
    topics: tuple[str, ...] = ORDERS
    owned: str = NOTHING


class DeleteGroup(NamedTuple):
    """DeleteGroups."""


Step = ConsumerBeat | MemberCommit | MemberFetch | Classic | DeleteGroup


def join(member: str, topics: tuple[str, ...] = ORDERS, instance: str | None = None) -> ConsumerBeat:
    return ConsumerBeat(member, JOIN, topics, NOTHING, instance)


def _named(partitions: Iterable[tuple[str, int]] | None) -> tuple[str, ...] | None:
    return None if partitions is None else tuple(sorted(f"{topic.partition('@')[0]}-{n}" for topic, n in partitions))


class Script:
    """The members of one group on one side."""

    def __init__(self, send: Callable[[Any], Any], group_id: str, rebalance_timeout_us: int = TIMEOUT_US) -> None:
        self._send = send
        self._rebalance_timeout_us = rebalance_timeout_us
        self._group = group_id
        self._epochs: dict[str, int] = {}
        self._assignments: dict[str, list[tuple[tuple[str, int], ...]]] = {}
        #: instance id -> the member id of its classic member; every such id -> its instance id
        self._ids: dict[str, str] = {}
        self._labels: dict[str, str] = {}

    def run(self, step: Step) -> tuple[Facts, Facts]:
        """Return the facts of the response, and those of the group's description afterwards."""
        return self._answer(step), self._description()

    def _epoch(self, member: str, epoch: int | str) -> int:
        return _EPOCHS[epoch] if isinstance(epoch, str) else max(1, self._epochs.get(member, 1) + epoch)

    def _owned(self, member: str, owned: str | None) -> Any:
        known = [(), (), *self._assignments.get(member, ())]
        return None if owned is None else {ASSIGNED: known[-1], FORMER: known[-2], NOTHING: ()}[owned]

    def _answer(self, step: Step) -> Facts:
        if isinstance(step, Classic):
            return self._classic(step)
        if isinstance(step, DeleteGroup):
            return (self._send(group.DeleteGroupRequest(self._group)).error,)
        member_id, epoch = self._ids.get(step.member, step.member), self._epoch(step.member, step.epoch)
        if isinstance(step, MemberCommit):
            return (
                self._send(
                    group.OffsetCommitRequest(
                        self._group,
                        epoch,
                        member_id,
                        None,
                        ((("orders", step.partition), 5, -1),),
                        knows_member_epochs=step.knows_member_epochs,
                    )
                ).error,
            )
        if isinstance(step, MemberFetch):
            return (
                self._send(
                    group.OffsetFetchRequest(self._group, (("orders", 0),), member_id=member_id, member_epoch=epoch)
                ).error,
            )
        response = self._send(
            consumer_group.ConsumerGroupHeartbeatRequest(
                self._group,
                step.member,
                epoch,
                step.instance,
                None if step.topics is None else self._rebalance_timeout_us,
                step.topics,
                None,
                step.assignor,
                self._owned(step.member, step.owned),
            )
        )
        if response.error is not None:
            return (response.error,)
        if response.member_epoch > 0:
            self._epochs[step.member] = response.member_epoch
        if response.assignment is not None:
            self._assignments.setdefault(step.member, []).append(response.assignment)
        return None, response.member_epoch, _named(response.assignment)

    def _classic(self, step: Classic) -> Facts:
        """A JoinGroup or SyncGroup that could wait for another member is skipped."""
        name, member_id = step.instance, self._ids.get(step.instance, "stranger")
        generation = self._epochs.get(name, 1)
        if step.request == "heartbeat":
            return (self._send(group.GroupHeartbeatRequest(self._group, member_id, name, generation)).error,)
        if step.request == "leave":
            return (self._send(group.LeaveGroupRequest(self._group, member_id, name)).error,)
        described = self._send(consumer_group.DescribeGroupRequest(self._group))
        if any(member.instance_id != name for member in described.members):
            return ("skipped",)
        if step.request == "sync":
            synced = self._send(
                group.SyncGroupRequest(
                    self._group, member_id, name, generation, ((member_id, (("orders", 0), ("orders", 1))),)
                )
            )
            if synced.error is None:
                self._assignments.setdefault(name, []).append(synced.assignment)
            return synced.error, _named(synced.assignment)
        owned = tuple((topic.partition("@")[0], index) for topic, index in self._owned(name, step.owned))
        joined = self._send(
            group.JoinGroupRequest(
                self._group,
                "" if step.request == "join" else member_id,
                name,
                TIMEOUT_US // 2,
                TIMEOUT_US,
                step.topics,
                protocols=(("range", (step.topics, owned)),),
                owned=owned,
            )
        )
        if joined.error is not None:
            return (joined.error,)
        self._ids[name], self._epochs[name], self._labels[joined.member_id] = joined.member_id, joined.generation, name
        return None, joined.generation

    def _description(self) -> Facts:
        described = self._send(consumer_group.DescribeGroupRequest(self._group, consumer_group.CONSUMER))
        if described.error is not None:
            classic = self._send(consumer_group.DescribeGroupRequest(self._group))
            return classic.error, classic.state, sorted(member.instance_id for member in classic.members)
        return (
            described.state,
            described.epoch,
            described.assignment_epoch,
            sorted(
                (
                    self._labels.get(one.member_id, one.member_id),
                    one.protocol,
                    one.member_epoch,
                    _named(one.assignment),
                    _named(one.target),
                )
                for one in described.consumers
            ),
        )
