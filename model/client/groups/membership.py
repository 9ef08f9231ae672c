"""A consumer's settings, and what it needs from its membership, wherever the group is kept."""

from collections.abc import Callable
from typing import Any, NamedTuple

from fencepost.histories.workload import Op
from fencepost.model.client.operation import Operation
from fencepost.model.client.read_epochs import ReadEpochs
from fencepost.model.configuration.modelled import CLIENT_ASSIGNORS, ClientConfig, assignor_names
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER
from fencepost.model.protocol.group import OffsetCommitRequest, TopicPartition, partition_name

#: The generation of a member that has not joined, or whose generation has ended.
NO_GENERATION = -1


#: The assignors that a consumer can name in partition.assignment.strategy.
RANGE, ROUND_ROBIN, STICKY, COOPERATIVE_STICKY = CLIENT_ASSIGNORS


class MemberSettings(NamedTuple):
    """The settings that decide how a consumer rebalances and commits.

    assignors: in the classic protocol, the member's assignors, preferred first. In the consumer protocol, at most one
    server-side assignor.
    has_listener: it revokes its partitions before it gives them up, and records that. A classic consumer without any of
    these settings has no such step: it keeps its assignment until it gets the next.
    """

    protocol: str = CLASSIC
    assignors: tuple[str, ...] = (ROUND_ROBIN,)
    auto_commit: bool = False
    has_listener: bool = False

    @property
    def is_cooperative(self) -> bool:
        """Whether a classic member keeps its partitions during a rebalance. All its assignors must allow it."""
        return self.assignors == (COOPERATIVE_STICKY,)


def member_settings(config: ClientConfig, data: Op) -> MemberSettings:
    """Return the settings for the operation `data`. The worker of a pipeline commits only in its transactions."""
    if not config.configures_groups and not data.has_member_settings:
        return MemberSettings()
    protocol = data.protocol or config.group_protocol.lower()
    if protocol == CONSUMER:
        assignors = assignor_names(data.assignor or config.group_remote_assignor)
    else:
        assignors = assignor_names(data.assignor or config.partition_assignment_strategy)
    auto_commit = config.enable_auto_commit if data.auto_commit is None else data.auto_commit
    default = () if protocol == CONSUMER else (RANGE, COOPERATIVE_STICKY)
    return MemberSettings(protocol, assignors or default, auto_commit and not data.output, True)


class Membership:
    """A consumer's membership in its group.

    generation: that of its assignment, or its member epoch.
    positions: the next offset to read in each partition; known after the committed offset was fetched.
    """

    group: str
    instance_id: str | None
    member_id: str
    generation: int
    topics: tuple[str, ...]
    assignment: tuple[TopicPartition, ...]
    positions: dict[TopicPartition, int]
    settings = MemberSettings()
    is_closed = False
    #: Whether it subscribes with a regular expression that matches `topics`.
    by_regex = False

    @property
    def readable(self) -> tuple[TopicPartition, ...]:
        """The partitions that a poll fetches."""
        return self.assignment

    def offsets_to_commit(self) -> dict[TopicPartition, int]:
        """Return the positions that a commit would send now; none if the member cannot commit."""
        if self.generation == NO_GENERATION:
            return {}
        return {partition: offset for partition, offset in self.positions.items() if offset > 0}

    def commit_of(
        self, offsets: dict[TopicPartition, int], read_epochs: ReadEpochs, principal: str
    ) -> tuple[OffsetCommitRequest, dict[str, Any]]:
        """Return the request that commits the offsets, and the value of its invocation."""
        request = OffsetCommitRequest(
            self.group,
            self.generation,
            self.member_id,
            self.instance_id,
            tuple((partition, offset, read_epochs.read_in(partition)) for partition, offset in offsets.items()),
            principal,
            knows_member_epochs=self.settings.protocol == CONSUMER,
            owned_only=True,
        )
        names = {partition_name(partition): offset for partition, offset in offsets.items()}
        return request, {"offsets": names, "member": self.member_id, "generation": self.generation}

    def close(self, leave: bool) -> None:
        """Close the consumer: cleanly if `leave`, else as in a crash."""
        raise NotImplementedError

    def when_joined(self, operation: Operation, then: Callable[..., None]) -> None:
        """Call `then(operation, member)` when the member has its partitions, if the operation is still open."""
        raise NotImplementedError

    def note_commit_answer(self, coordinator: int, error: str | None, generation: int) -> None:
        """Like `note_answer`, for an automatic commit that was sent with that generation."""
        raise NotImplementedError

    def note_answer(self, coordinator: int, error: str | None) -> None:
        """Update the cached coordinator and the membership from the error of a response."""
        raise NotImplementedError
