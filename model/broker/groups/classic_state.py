"""The coordinator's state of a consumer group in the classic protocol (GroupMetadata).

Empty -> PreparingRebalance -> CompletingRebalance -> Stable. A membership change leads back to PreparingRebalance, and
the removal of the last member to Empty. Dead means that the group was unloaded or deleted; its timers then do nothing.
This module only holds state; `GroupMembership` handles the requests.

Not modelled, because no rule depends on it: group.max.size.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from fencepost.model.broker.groups.records import GroupValue, MemberValue
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol.group import Protocols, TopicPartition

EMPTY = "Empty"
PREPARING_REBALANCE = "PreparingRebalance"
COMPLETING_REBALANCE = "CompletingRebalance"
STABLE = "Stable"
DEAD = "Dead"


def common_protocols(supported: Iterable[Protocols]) -> list[str]:
    """Return the names that all of these members support, in the order of the first."""
    names = [[name for name, _ in protocols] for protocols in supported]
    return [name for name in (names[0] if names else ()) if all(name in each for each in names)]


def elect_protocol(supported: Iterable[Protocols]) -> str:
    """Return the common protocol with the most votes. Each member votes for the first one in its list."""
    members = list(supported)
    candidates = common_protocols(members)
    votes = Counter(next(name for name, _ in protocols if name in candidates) for protocols in members)
    return votes.most_common(1)[0][0]


@dataclass(slots=True, eq=False)
class Member:
    """A member of a group.

    awaiting_join, awaiting_sync: the reply to its parked JoinGroup or SyncGroup.
    deadline_us: when its session expires. `timer`, if set, fires no later than that.
    heard_us: when its last heartbeat was accepted. Only the history uses it.
    """

    member_id: str
    instance_id: str | None
    session_timeout_us: int
    rebalance_timeout_us: int
    topics: tuple[str, ...]
    assignment: tuple[TopicPartition, ...]
    protocols: Protocols
    client_id: str
    opaque_assignment: object = None
    awaiting_join: Reply | None = None
    awaiting_sync: Reply | None = None
    deadline_us: int = 0
    heard_us: int = 0
    timer: Timer | None = None

    def metadata(self, protocol_name: str) -> object:
        """Return what the member sent for that protocol."""
        return dict(self.protocols).get(protocol_name)

    def persisted(self, assignment: tuple[TopicPartition, ...], opaque_assignment: object) -> MemberValue:
        """The member with that assignment, as it is written to the log."""
        return MemberValue(
            self.member_id,
            self.instance_id,
            self.session_timeout_us,
            self.rebalance_timeout_us,
            self.topics,
            assignment,
            self.protocols,
            self.client_id,
            opaque_assignment,
        )


@dataclass(slots=True, eq=False)
class Group:
    """A group's in-memory state.

    static_members: instance id -> its current member id.
    pending_members: the ids that MEMBER_ID_REQUIRED gave out, until they join or their timer expires.
    protocol_type: that of its members; "" if it has never had any. protocol_name: the choice of this generation.
    generation_topics: the members' subscriptions when this generation began; None before the first.
    has_user_data: the assignment has an assignor's own data.
    was_rebalance_due: the record from which it was restored asks for a rebalance.
    join_timer: ends the wait for members to rejoin.
    initial_delay: that wait is the first one of an empty group. New members extend it by up to `initial_delay_left_us`.
    """

    group_id: str
    state: str = EMPTY
    emptied_us: int | None = None
    generation: int = 0
    leader_id: str | None = None
    members: dict[str, Member] = field(default_factory=dict)
    static_members: dict[str, str] = field(default_factory=dict)
    pending_members: dict[str, Timer] = field(default_factory=dict)
    protocol_type: str = ""
    protocol_name: str = ""
    generation_topics: frozenset[str] | None = None
    has_user_data: bool = False
    was_rebalance_due: bool = False
    join_timer: Timer | None = None
    initial_delay: bool = False
    initial_delay_left_us: int = 0
    new_member_added: bool = False
    rebalance_began_us: int = 0

    def add(self, member: Member) -> None:
        """Add a member. The first member becomes the leader."""
        self.members[member.member_id] = member
        if member.instance_id is not None:
            self.static_members[member.instance_id] = member.member_id
        if self.leader_id is None:
            self.leader_id = member.member_id

    def remove(self, member: Member) -> None:
        """Remove a member. If it was the leader, the oldest remaining member takes over."""
        del self.members[member.member_id]
        if member.instance_id is not None and self.static_members.get(member.instance_id) == member.member_id:
            del self.static_members[member.instance_id]
        cancel(member.timer)
        if self.leader_id == member.member_id:
            self.leader_id = next(iter(self.members), None)

    def replace_static_member(self, old: Member, new: Member) -> None:
        """Move an instance id, and its leadership, to a new member id. The old member id is fenced from now on."""
        was_leader = self.leader_id == old.member_id
        self.remove(old)
        self.add(new)
        if was_leader:
            self.leader_id = new.member_id

    def supports(self, protocol_type: str, protocols: Protocols) -> bool:
        """Return whether a member with these protocols can join: it shares the type and one protocol with all."""
        if self.members and protocol_type != self.protocol_type:
            return False
        return bool(
            protocol_type and common_protocols([protocols, *(member.protocols for member in self.members.values())])
        )

    def generation_of(self, member_id: str) -> int:
        """Return the generation that the member's commits should have."""
        return self.generation

    def subscribes_to(self, topic: str) -> bool:
        """Return whether the topic's offsets are in use. A join changes that with the next generation (KIP-496).

        Simplified: outside of a rebalance, this uses the members' latest joins. Kafka keeps the generation's topics
        then too, which differs if a static member returns with other topics and causes no rebalance.
        """
        if self.state == PREPARING_REBALANCE:
            return self.generation_topics is None or topic in self.generation_topics
        return any(topic in member.topics for member in self.members.values())

    def enter_generation(self, generation: int) -> None:
        """Begin a generation with the current members and their subscriptions."""
        self.generation = generation
        self.generation_topics = frozenset(topic for member in self.members.values() for topic in member.topics)

    def have_all_joined(self) -> bool:
        return not self.pending_members and all(member.awaiting_join is not None for member in self.members.values())

    def elect_joined_leader(self) -> bool:
        """Choose a leader among the rejoined members, preferably the current one. Returns False if there are none."""
        leader = None if self.leader_id is None else self.members.get(self.leader_id)
        if leader is not None and leader.awaiting_join is not None:
            return True
        for member in self.members.values():
            if member.awaiting_join is not None:
                self.leader_id = member.member_id
                return True
        return False

    def rebalance_timeout_us(self) -> int:
        """Return the longest rebalance timeout of any member."""
        return max((member.rebalance_timeout_us for member in self.members.values()), default=0)

    def persisted(
        self, assignment: Mapping[str, tuple[TopicPartition, ...]], opaque: Mapping[str, object], has_user_data: bool
    ) -> GroupValue:
        """The group with that assignment, as it is written to the log."""
        members = tuple(
            member.persisted(assignment.get(name, ()), opaque.get(name)) for name, member in self.members.items()
        )
        return GroupValue(
            self.generation,
            self.leader_id,
            members,
            self.emptied_us,
            self.protocol_type,
            self.protocol_name,
            has_user_data,
        )

    def restore(self, value: GroupValue) -> None:
        """Load the persisted state. The group is then Stable, or Empty if it has no members."""
        self.emptied_us = value.emptied_us
        self.protocol_type, self.protocol_name = value.protocol_type, value.protocol_name
        self.has_user_data, self.was_rebalance_due = value.has_user_data, value.is_rebalance_due
        self.leader_id = None
        self.members.clear()
        self.static_members.clear()
        for persisted in value.members:
            self.add(Member(*persisted))
        self.enter_generation(value.generation)
        self.leader_id = value.leader_id
        self.state = STABLE if self.members else EMPTY
