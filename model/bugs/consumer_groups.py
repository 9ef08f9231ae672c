"""Known bugs of the consumer group protocol (KIP-848), and of how consumers rebalance and commit."""

from collections.abc import Iterable, Mapping

from fencepost.model.broker.coordinator_loads import ReplayError
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer.groups import ConsumerGroups
from fencepost.model.broker.groups.consumer_records import (
    MEMBER,
    UNREVOKED,
    ConsumerKey,
    CurrentAssignment,
    MemberMetadata,
    SubscribedTopic,
)
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.client.consumer import Consumer, PollFetches
from fencepost.model.client.groups.heartbeat_member import HeartbeatMember
from fencepost.model.client.groups.leader_assignment import LeaderAssignment, OwnedPartitions
from fencepost.model.client.groups.membership import Membership
from fencepost.model.client.groups.rebalancing_member import RebalancingMember
from fencepost.model.protocol import patterns
from fencepost.model.protocol.consumer_group import (
    STATIC_LEAVE_EPOCH,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicIdPartition,
)
from fencepost.model.protocol.data import FetchResponse
from fencepost.model.protocol.group import TopicPartition


class HeldUpdatedPerSet(ConsumerGroups):
    """The index of held partitions is updated for the assigned ones first, and then for those being revoked."""

    def update_held(self, group: ConsumerGroup, member_id: str, old: CurrentAssignment, new: CurrentAssignment) -> None:
        super().update_held(group, member_id, old, new)
        for partition, _ in old.revoking:
            if partition in new.partitions:
                del group.held[partition]


class StrictReplay(ConsumerGroups):
    """A load expects the records in the order in which they were written, with none missing."""

    def group_of_record(self, shard: GroupPartition, key: ConsumerKey, value: object) -> ConsumerGroup | None:
        group = shard.consumer_groups.get(key.group)
        if value is None and (group is None or (key.member_id and key.member_id not in group.members)):
            raise ReplayError(f"the tombstone of {key} is for an unknown {'group' if group is None else 'member'}")
        if group is None and (key.table != MEMBER or key.group in shard.groups):
            raise ReplayError(f"the record {key} cannot create its group")
        return super().group_of_record(shard, key, value)


class EpochZeroIsChecked(ConsumerGroups):
    """The join of a known member must have the member's epoch, like any heartbeat."""

    def is_fenced_epoch(self, current: CurrentAssignment, request: ConsumerGroupHeartbeatRequest) -> bool:
        return request.member_epoch != current.epoch and not self.has_lost_response(current, request)


class DowngradeNeverRebalances(ConsumerGroups):
    """The replacement of a static member leaves the downgraded group stable."""

    def rebalances_after_replacement(self, group: ConsumerGroup, has_changed: bool) -> bool:
        return False


class LoadsDowngradeAsStable(GroupMembership):
    """The rebalance of a downgrade exists only in the coordinator's memory."""

    def rebalances_after_load(self, group: Group) -> bool:
        return False


class OwnInstanceIdUnreleased(ConsumerGroups):
    """The holder of an instance id also keeps itself out."""

    def is_unreleased(self, group: ConsumerGroup, holder: str, member_id: str) -> bool:
        return group.current[holder].epoch != STATIC_LEAVE_EPOCH and group.members[holder].classic is None


class LateHeartbeatsAccepted(ConsumerGroups):
    """A member's requests count in the order in which they arrive."""

    def is_late(self, group: ConsumerGroup, member_id: str, sequence: int | None) -> bool:
        return False


class LateCommitsAccepted(ConsumerGroups):
    """A commit with the member's epoch passes, whatever its partitions."""

    def commits_unheld(self, since: list[int | None]) -> bool:
        return False


class TimesLeftMember(ConsumerGroups):
    """A new coordinator starts the rebalance timeout of a static member that left while it was revoking."""

    def is_revoking(self, current: CurrentAssignment) -> bool:
        return current.state == UNREVOKED


class EmptyMatchKeepsTarget(ConsumerGroups):
    """A regular expression that is new to the group starts an epoch only if it matches a topic."""

    def needs_new_target(self, group: ConsumerGroup, member_id: str, before: MemberMetadata) -> bool:
        member = group.members[member_id]
        if not member.regex or sorted(before.topics) != sorted(member.topics):
            return True
        is_known = any(other.regex == member.regex for name, other in group.members.items() if name != member_id)
        return is_known or any(patterns.matches(member.regex, topic) for topic in self._image.topics)


class JoinKeepsRegex(ConsumerGroups):
    """A join without a regular expression leaves that of its predecessor unchanged."""

    def before_join(self, known: MemberMetadata) -> MemberMetadata:
        return known


class ClassicJoinKeepsRegex(ConsumerGroups):
    """A classic member inherits the regular expression of the static member that it replaces."""

    def regex_of_classic(self, known: MemberMetadata) -> str:
        return known.regex


class UpgradeKeepsAssignment(ConsumerGroups):
    """An upgrade takes the classic assignment for an up-to-date target, even in the middle of a rebalance."""

    def keeps_assignment(self, classic: Group, group: ConsumerGroup, topics: tuple[SubscribedTopic, ...]) -> bool:
        return True


class SessionOnlyAfterWrite(ConsumerGroups):
    """A classic member's timers start only if the write of its join succeeds."""

    def times_unanswered_member(self) -> bool:
        return False


class LoadsGroupsSessionTimeout(ConsumerGroups):
    """A new coordinator gives each member the session timeout of the consumer protocol."""

    def loads_own_session_timeout(self) -> bool:
        return False


class KeepsTimersAtDowngrade(ConsumerGroups):
    """The timers of classic members outlive their consumer group."""

    def cancels_timers_at_downgrade(self) -> bool:
        return False


class DowngradesToTarget(ConsumerGroups):
    """A downgrade takes each member's target for its assignment, although the member still holds other partitions."""

    def keeps_held_at_downgrade(self) -> bool:
        return False


class UpgradeNeedsProtocol(ConsumerGroups):
    """An upgrade reads the name of the classic group's protocol, which only a generation with members has."""

    def fails_to_upgrade(self, classic: Group) -> bool:
        return not classic.protocol_name


class LateTopicsReplaceAssignment(HeartbeatMember):
    """The partitions whose topic names come late are taken for the whole assignment."""

    def target_with(self, late: tuple[TopicIdPartition, ...]) -> tuple[TopicIdPartition, ...]:
        return late


class HeartbeatStuckAfterError(HeartbeatMember):
    """A heartbeat whose response has an error stays in flight."""

    def ends_request(self, response: ConsumerGroupHeartbeatResponse | None) -> bool:
        return response is None or response.error is None


class TakesNegativeEpoch(HeartbeatMember):
    """A member that is joining again takes the epoch of the response to its leave."""

    def epoch_after_leave(self, response_epoch: int) -> int:
        return response_epoch


class RevokesBetweenPolls(HeartbeatMember):
    """Without automatic commits, the background thread reconciles without waiting for the application."""

    def can_change_partitions(self) -> bool:
        return (self.auto_commit is None and self.joined) or super().can_change_partitions()


class FetchesFormerTopics(Consumer):
    """A member reads all that it owns, also after it has changed its subscription."""

    def fetchable(self, member: Membership) -> Iterable[TopicPartition]:
        return member.readable if isinstance(member, HeartbeatMember) else super().fetchable(member)


class AutoCommitAfterFetch(Consumer):
    """The positions move when records are fetched, and the automatic commit follows within the poll."""

    def commit_before_poll(self, member: Membership) -> None:
        pass

    def take_records(self, response: FetchResponse, fetches: PollFetches, tp: TopicPartition, position: int) -> None:
        super().take_records(response, fetches, tp, position)
        if fetches.operation.is_open and fetches.member.settings.auto_commit:
            fetches.member.positions.update(fetches.positions)
            super().commit_before_poll(fetches.member)


class FetchesWhileRevoking(RebalancingMember):
    """Polls return records while the last commit before a rebalance is in flight."""

    def pauses_while_revoking(self) -> bool:
        return False


class KeepsPartitionsAfterReset(RebalancingMember):
    """A member that loses its generation during a rebalance keeps its partitions."""

    def loses_partitions(self, is_rebalancing: bool) -> bool:
        return not is_rebalancing


class AssignorTrustsClaims(LeaderAssignment):
    """Every member may keep what it claims."""

    def valid_claims(self, claims: Mapping[str, OwnedPartitions]) -> dict[str, list[TopicPartition]]:
        return {member: list(claim.partitions) for member, claim in claims.items()}


class RefusesEarlyClaim(ConsumerGroups):
    """A load fails if a member claims a partition that another one seems to hold."""

    def group_of_record(self, shard: GroupPartition, key: ConsumerKey, value: object) -> ConsumerGroup | None:
        group = super().group_of_record(shard, key, value)
        claimed = value.held if isinstance(value, CurrentAssignment) else ()
        if group is not None and any(
            group.held.get(partition, key.member_id) != key.member_id for partition in claimed
        ):
            raise ReplayError(f"the record {key} claims a partition that another member holds")
        return group


class CountsReturningStaticMember(ConsumerGroups):
    """A full group takes a static member with a new member id for one more."""

    def is_full(self, group: ConsumerGroup, member_id: str, instance_id: str | None) -> bool:
        return super().is_full(group, member_id, None)


_NEW = (("group.protocol", "consumer"),)
_WITHOUT_COMMAND = "only in virtual time; no command repeats it"
_AUTO_COMMIT = ("enable.auto.commit", "true")
_STRATEGY = "partition.assignment.strategy"
_CONVERGES, _FENCING, _DOUBLE = "GroupEventuallyConverges", "NoSpuriousMemberFencing", "NoDoubleClientAssignment"

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-16147",
        "kraft",
        "A coordinator forgets who holds a partition that returns to the member that was revoking it. It can then give "
        "the partition to a second member.",
        "commit cf90382fb92",
        ("ValidPartitionEpoch", _DOUBLE),
        (HeldUpdatedPerSet,),
        consumer_properties=_NEW,
        releases=Affected(first="3.7", fixed=("3.8.0",)),
        condition=Condition.CONSUMER_PROTOCOL,
    ),
    KnownBug(
        "KAFKA-16198",
        "kraft",
        "A consumer takes the topics whose names come late for its whole assignment. It gives up the rest, which the "
        "coordinator never assigns again.",
        "commit a5888aabb20",
        (_CONVERGES,),
        (LateTopicsReplaceAssignment,),
        consumer_properties=_NEW,
        releases=Affected(fixed=("3.8.0",), product=Product.CLIENT),
    ),
    KnownBug(
        "KAFKA-16215",
        "kraft",
        "A consumer sends no heartbeat after one that got an error. KAFKA-16178 is the same bug.",
        "commit 6a4078ddde7",
        (_CONVERGES,),
        (HeartbeatStuckAfterError,),
        consumer_properties=_NEW,
        releases=Affected(fixed=("3.8.0",), product=Product.CLIENT),
    ),
    KnownBug(
        "KAFKA-17306",
        "kraft",
        "A coordinator cannot load a compacted consumer group. It fails on tombstones of unknown members, on another "
        "first record, and on offsets that come before their group.",
        "commit 31f79055ceb",
        ("ReplayEqualsMemory",),
        (StrictReplay,),
        also=("CoordinatorBoundedTime", "NamedStateExists"),
        consumer_properties=_NEW,
        kafka_config=(("log.roll.ms", "50"), ("log.cleaner.backoff.ms", "200")),
        releases=Affected(first="3.7", fixed=("4.0.0",)),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a coordinator cannot load a compacted consumer group",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "KAFKA-19233",
        "kraft",
        "A coordinator fences a known member that joins again. Its partitions are idle until its session expires.",
        "PR apache/kafka#21305",
        (_FENCING,),
        (EpochZeroIsChecked,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", fixed=("4.2.0",)),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a member that joins again is fenced until its session ends",
        trigger="A member that the group has joins again, and gets FENCED_MEMBER_EPOCH. It concerns the group until "
        "that consumer changes its state.",
    ),
    KnownBug(
        "KAFKA-19335",
        "kraft",
        "A consumer joins with the epoch of its last leave. It takes that epoch from a response that arrives after it "
        "has subscribed again.",
        "PR apache/kafka#19818",
        (_FENCING, _CONVERGES),
        (TakesNegativeEpoch,),
        consumer_properties=_NEW,
        releases=Affected(fixed=("4.1.0",), product=Product.CLIENT),
    ),
    KnownBug(
        "KAFKA-19546",
        "kraft",
        "A downgrade by the replacement of a static member starts no rebalance. If the replacement subscribes to other "
        "topics, no member owns their partitions.",
        "PR apache/kafka#20417",
        ("LegalTargetAssignment", _CONVERGES),
        (DowngradeNeverRebalances,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", fixed=("4.0.2", "4.1.1", "4.2.0")),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="partitions have no consumer after a static member downgrades its group",
        stake=Stake.SERVICE,
        trigger="A static member's replacement downgrades its group, which stays stable. It concerns the group until "
        "its next assignment.",
    ),
    KnownBug(
        "KAFKA-19720",
        "kraft",
        "A classic member that replaces a static KIP-848 member keeps its regular expression. It is given partitions "
        "of topics that it does not subscribe to, and joins again without end.",
        "PR apache/kafka#20626",
        ("GroupResponseIsTrue",),
        (ClassicJoinKeepsRegex,),
        also=("NoLastingFailure",),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", fixed=("4.0.2", "4.1.2", "4.2.0")),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a classic member keeps the pattern of the static member that it replaces",
        trigger="A classic static member replaces one that had a pattern. It concerns the group until that member "
        "sends one, or is removed.",
    ),
    KnownBug(
        "KAFKA-19356",
        "kraft",
        "A consumer returns records of a topic that it no longer subscribes to. It does so until its coordinator takes "
        "those partitions away.",
        "PR apache/kafka#19983; SubscriptionState.fetchablePartitions",
        ("NoRecordAfterRevocation",),
        (FetchesFormerTopics,),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.0", fixed=("4.1.0",), seen=("4.0.0",), caveat="in virtual time only", product=Product.CLIENT
        ),
        harm="an application gets records of a topic that it has given up",
        stake=Stake.DELIVERY,
        trigger="A consumer of the consumer protocol subscribes by name. It concerns a poll that returns a partition "
        "which the consumer still owns, but whose topic it no longer names.",
    ),
    KnownBug(
        "KAFKA-20332",
        "kraft",
        "A consumer gives up a partition while a poll is returning its records. The next owner may have begun by then.",
        "PR apache/kafka#21897",
        ("NoRecordAfterRevocation",),
        (RevokesBetweenPolls,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", fixed=("4.2.1", "4.3.0"), product=Product.CLIENT),
    ),
    KnownBug(
        "KAFKA-21834",
        "kraft",
        "A Java consumer that is closed after its removal reports its partitions as revoked, and not as lost. An "
        "application commits in that callback, although another consumer may own them.",
        "PR apache/kafka#24733; AsyncKafkaConsumer.close",
        (),
        (),
        also=("LostIsNotRevoked",),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat=_WITHOUT_COMMAND,
            is_reported=True,
            product=Product.CLIENT,
            merged=("4.3", "4.4", "trunk"),
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="an application acts for partitions that it no longer owns",
        stake=Stake.DELIVERY,
        trigger="A consumer of the consumer protocol is closed. It concerns its last callback, if that revokes all its "
        "partitions, and no poll returns after it.",
    ),
    KnownBug(
        "SYNC-AFTER-DOWNGRADE",
        "kraft",
        "A group's downgrade between a JoinGroup and its SyncGroup changes the assignor within one generation. The "
        "SyncGroup gets INCONSISTENT_GROUP_PROTOCOL, which is fatal.",
        "ClassicGroup.fromConsumerGroup and GroupMetadataManager.validateSyncGroup in 4.4.0; JIRA was not searched",
        (),
        (),
        also=("NoSpuriousFatalError",),
        releases=Affected(
            first="4.2", seen=("4.4.0",), caveat="only in virtual time", note="Earlier releases were not tried."
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        circumstances="classic members with different lists of assignors",
        found_by=Origin.CAMPAIGN,
        harm="a classic consumer's poll throws when the last KIP-848 member leaves its group",
        workaround="give all classic members the same partition.assignment.strategy",
        trigger="A member joins before a downgrade, and prefers another assignor than some other member. It concerns "
        "the failure that follows the INCONSISTENT_GROUP_PROTOCOL for its SyncGroup of that generation.",
    ),
    KnownBug(
        "REVOKED-AFTER-LEAVING",
        "kraft",
        "A Java consumer that has exceeded max.poll.interval.ms reports a partition as revoked before it reports it as "
        "lost. It had queued that callback while its application was busy, and still runs it after leaving the group.",
        "AsyncKafkaConsumer.processBackgroundEvents; no fix was found in Kafka's history",
        (),
        (),
        also=("LostIsNotRevoked",),
        releases=Affected(first="4.0", seen=("4.4.0",), caveat=_WITHOUT_COMMAND, product=Product.CLIENT),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="an application acts for partitions that it no longer owns",
        stake=Stake.DELIVERY,
        trigger="A consumer leaves its group while it is asked to revoke partitions. It concerns the revocation of "
        "those partitions that directly precedes their loss.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "UNREPORTED-ASSIGNMENT",
        "kraft",
        "A Java consumer's heartbeat omits the partitions whose assignment waits for the next poll. It sends that "
        "list after a failed heartbeat, or after it has taken only the topics whose names it knew. So the coordinator "
        "can give such a partition to another member. The next poll still assigns the partition.",
        "ConsumerHeartbeatRequestManager.buildRequestData; no fix was found in Kafka's history",
        (),
        (),
        also=("NoDoubleClientAssignment",),
        releases=Affected(first="4.0", seen=("4.4.0",), caveat="only in virtual time", product=Product.CLIENT),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="two consumers own one partition until the first polls again",
        stake=Stake.DELIVERY,
        trigger="A member gets a partition, omits it from a heartbeat, and loses it, all before the callback that "
        "assigns the partition. It concerns that callback.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "DELETION-BLOCKS-METADATA",
        "kraft",
        "After a topic's deletion, a group coordinator applies no metadata until its writes are committed. If a "
        "follower of the offsets topic has failed, the smaller ISR that would commit them is in that metadata. So the "
        "broker takes no new leadership until offsets.commit.timeout.ms has passed.",
        "GroupCoordinatorService.handleTopicsDeletion; no fix was found in Kafka's history",
        (),
        (),
        also=("IsrBoundedTime", "LeaderBoundedTime", "CommitBoundedTime", "NoLastingFailure"),
        releases=Affected(
            first="4.0", seen=("4.4.0",), read=("4.0.0", "4.1.0", "4.2.0"), caveat="only in virtual time"
        ),
        harm="for 5 s after a topic's deletion, a broker serves none of its new partitions",
        workaround="delete no topic while a broker is failing",
        stake=Stake.OTHER,
        trigger="A coordinator's log stays uncommitted for over a second after a topic's deletion. It concerns the "
        "partitions in which the metadata changes that broker's role, until the write commits or times out.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "KAFKA-21102",
        "kraft",
        "Compaction can remove the first tombstones of a member or a group, and keep the later ones. A coordinator "
        "that loads such a log fails, and serves none of the partition's groups.",
        "PR apache/kafka#23530; GroupMetadataManager.replay",
        (),
        (),
        also=("NoServerFault", "NoLastingFailure", "CommitEventuallyReadable"),
        releases=Affected(
            first="4.0", seen=("4.4.0",), caveat="only in virtual time", is_reported=True, merged=("4.4", "trunk")
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        circumstances="a cleaner's offset map that gets full within one batch",
        harm="a coordinator cannot load a compacted log, and its groups stay unavailable",
        workaround="move the partition's leadership",
        stake=Stake.SERVICE,
        trigger="A load fails at a tombstone of a member or a group, and that replica has compacted away the record "
        "before the tombstone. It concerns that partition until its next leader starts.",
        found_by=Origin.REPORT,
    ),
    KnownBug(
        "KAFKA-21468",
        "kraft",
        "A coordinator that is loading refuses a SyncGroup with COORDINATOR_LOAD_IN_PROGRESS. A classic consumer does "
        "not expect that error there, so its poll throws a fatal KafkaException.",
        "PR apache/kafka#24188; GroupCoordinatorService.syncGroup",
        (),
        (),
        also=("NoSpuriousFatalError",),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="only in virtual time",
            is_reported=True,
            merged=("4.0", "4.1", "4.2", "4.3", "4.4", "trunk"),
        ),
        harm="a consumer's poll throws when its coordinator moves during a rebalance",
        stake=Stake.SERVICE,
        trigger="A SyncGroup gets COORDINATOR_LOAD_IN_PROGRESS. It concerns the next KafkaException in that group.",
        found_by=Origin.REPORT,
    ),
    KnownBug(
        "KAFKA-21649",
        "kraft",
        "A classic group's upgrade keeps the partitions that a re-created topic no longer has. The assignor fails on "
        "them, so the joining member gets the fatal UNKNOWN_SERVER_ERROR.",
        "PR apache/kafka#24366; ConsumerGroup.fromClassicGroup",
        (),
        (),
        also=("NoServerFault", "NoFalseRefusal"),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="only in virtual time",
            is_reported=True,
            merged=("4.3", "4.4", "trunk"),
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a consumer cannot join a classic group whose topic was re-created with fewer partitions",
        stake=Stake.OTHER,
        trigger="A member of the consumer protocol fails to join a classic group, whose last assignment has a "
        "partition that its topic lacks. It concerns that failure.",
        found_by=Origin.REPORT,
    ),
    KnownBug(
        "KAFKA-21684",
        "kraft",
        "A cooperative rebalance moves a partition by leaving it out of one generation's assignment. An upgrade at "
        "that time gives the partition to another member, although its owner has not revoked it.",
        "PR apache/kafka#24471; ConsumerGroup.fromClassicGroup",
        (),
        (),
        also=("NoDoubleClientAssignment",),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="only in virtual time",
            is_reported=True,
            merged=("4.3", "4.4", "trunk"),
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="two consumers own one partition after a group's upgrade",
        stake=Stake.DELIVERY,
        trigger="A group is upgraded while a member's last JoinGroup owns a partition that no assignment has. It "
        "concerns that partition until the next group epoch.",
        found_by=Origin.REPORT,
    ),
    KnownBug(
        "KAFKA-21645",
        "kraft",
        "A group's upgrade during a rebalance gives a partition to a second member. The rebalance has emptied the "
        "classic members' assignments in memory, although cooperative members keep their partitions.",
        "PR apache/kafka#24388; ConsumerGroup.fromClassicGroup",
        (),
        (),
        also=("NoDoubleClientAssignment",),
        releases=Affected(
            first="4.0", seen=("4.4.0",), caveat=_WITHOUT_COMMAND, is_reported=True, merged=("4.3", "4.4", "trunk")
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="two consumers process the same records",
        stake=Stake.DELIVERY,
        trigger="A classic group is upgraded while its last generation has no assignment. It concerns the partitions "
        "of the assignment before, until the group's next epoch.",
    ),
    KnownBug(
        "KAFKA-21458",
        "kraft",
        "A consumer group with only classic members gives a new partition no owner. Their heartbeats do not refresh "
        "the group's metadata, and they have no leader that would notice.",
        "PR apache/kafka#24108; GroupMetadataManager.classicGroupHeartbeatToConsumerGroup",
        (),
        (),
        also=("GroupEventuallyConverges",),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat=_WITHOUT_COMMAND,
            is_reported=True,
            merged=("4.0", "4.1", "4.2", "4.3", "4.4", "trunk"),
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a new partition is not consumed until a member joins again",
        stake=Stake.SERVICE,
        trigger="A partition is created while all members of a consumer group use the classic protocol. It concerns "
        "that partition until the group's next epoch.",
    ),
    KnownBug(
        "KAFKA-20321",
        "kraft",
        "The Java consumer returns buffered records of partitions that it has just lost. It calls onPartitionsLost "
        "without stopping their fetches, and the same poll returns what the next owner may have read already.",
        "PR apache/kafka#21781; ConsumerMembershipManager.signalPartitionsLost",
        (),
        (),
        also=("NoRecordAfterRevocation",),
        releases=Affected(
            first="4.0", fixed=("4.3.0",), seen=("4.2.0",), caveat="only in virtual time", product=Product.CLIENT
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="two consumers process the same records",
        stake=Stake.DELIVERY,
        trigger="A consumer of the consumer protocol loses partitions during a poll. It concerns those partitions in "
        "that poll.",
    ),
    KnownBug(
        "STATIC-SELF-FENCE",
        "kraft",
        "A static member that joins again is locked out by its own instance id. The error is fatal.",
        "PR apache/kafka#23542",
        (_FENCING,),
        (OwnInstanceIdUnreleased,),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.0", read=("4.0.0", "4.3.1"), is_reported=True, ticket="pull request 23542", merged=("4.4", "trunk")
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a static member that joins again gets a fatal error",
        trigger="A static member joins again, and gets UNRELEASED_INSTANCE_ID. It concerns the group until that "
        "consumer changes its state.",
    ),
    KnownBug(
        "LATE-GROUP-HEARTBEAT",
        "kraft",
        "A late heartbeat confirms a revocation, and a partition has two owners. A late leave removes a member that "
        "has joined again.",
        "GroupMetadataManager.consumerGroupHeartbeat",
        (_DOUBLE, _FENCING),
        (LateHeartbeatsAccepted,),
        (_CONVERGES,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", seen=("4.4.0",), read=("4.2.0",)),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a late heartbeat gives a partition to two members of a group",
        stake=Stake.DELIVERY,
        trigger="A request that a later one of its member has overtaken changes the group. It concerns the group until "
        "that member gives up partitions.",
    ),
    KnownBug(
        "LATE-GROUP-COMMIT",
        "kraft",
        "A late commit passes for a partition that has a new owner. Its member keeps its epoch between two "
        "revocations.",
        "ConsumerGroup.validateOffsetCommit",
        ("AtMostOnceOwner",),
        (LateCommitsAccepted,),
        consumer_properties=_NEW,
        releases=Affected(first="4.2", seen=("4.4.0",), caveat="hand-made requests", read=("4.2.0",)),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a late commit overwrites the offset of a partition's new owner",
        stake=Stake.DELIVERY,
        trigger="A commit has its member's epoch, and a partition that the member no longer holds. It concerns that "
        "commit.",
    ),
    KnownBug(
        "UPGRADE-KEEPS-ASSIGNMENT",
        "kraft",
        "A static member upgrades a rebalancing group, and a partition keeps no owner. The replacement changes no "
        "subscription, so the coordinator computes no new target.",
        "ConsumerGroup.fromClassicGroup",
        ("LegalTargetAssignment", _CONVERGES),
        (UpgradeKeepsAssignment,),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.1",
            seen=("4.4.0",),
            caveat="hand-made requests",
            note="4.4.0 keeps an incomplete assignment at such an upgrade. This trigger was run only on the classes: "
            "those of 4.1.1 to 4.4.0 have the flaw, and those of 4.0.0 compute a new target.",
            ticket="KAFKA-21581",
            merged=("4.3", "4.4", "trunk"),
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a partition has no consumer after a static member upgrades its group",
        stake=Stake.SERVICE,
        trigger="A static member's replacement upgrades its group. It concerns the group until its next assignment.",
    ),
    KnownBug(
        "UPGRADE-BEFORE-PROTOCOL",
        "kraft",
        "A KIP-848 member gets UNKNOWN_SERVER_ERROR during a classic group's first rebalance. The upgrade reads the "
        "name of a protocol that is not chosen yet.",
        "ConsumerGroup.fromClassicGroup in 4.3.0",
        ("NoFalseRefusal",),
        (UpgradeNeedsProtocol,),
        also=("NoServerFault",),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            read=("4.3.0",),
            note="The classes of 4.4.0 also throw in a later rebalance, if a new member lacks the former assignor. "
            "The model does not.",
            ticket="KAFKA-21467",
            merged=("4.3", "4.4", "trunk"),
            fix_tried_on="4.4.0",
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a consumer that starts within seconds of a group's first classic members gets a fatal error",
        workaround="start KIP-848 members only after the classic ones have their partitions",
        trigger="A member of the consumer protocol gets UNKNOWN_SERVER_ERROR while its classic group rebalances. It "
        "concerns the group until that rebalance ends.",
        found_by=Origin.READING,
    ),
    KnownBug(
        "REGEX-MATCHES-NOTHING",
        "kraft",
        "A member changes its regular expression to one that matches no topic, and stays the target of its partitions. "
        "No other member gets them until something else starts a rebalance.",
        "GroupMetadataManager.handleRegularExpressionsResult in 4.3.0",
        ("LegalTargetAssignment",),
        (EmptyMatchKeepsTarget,),
        also=("ValidStableGroupState", _CONVERGES),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.0", seen=("4.4.0",), read=("4.3.0",), ticket="KAFKA-21409", merged=("4.3", "4.4", "trunk")
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="partitions have no consumer after a member's pattern has changed to one without topics",
        workaround="unsubscribe before the change, or create a matching topic first",
        stake=Stake.SERVICE,
        trigger="A member's pattern is resolved to no topic, and the member keeps its target assignment. It concerns "
        "the group until its next assignment.",
    ),
    KnownBug(
        "STATIC-KEEPS-REGEX",
        "kraft",
        "A static member that restarts with topic names keeps the regular expression of its predecessor. It is given "
        "partitions of those topics, and Kafka's consumer does not read them.",
        "GroupMetadataManager.consumerGroupHeartbeat in 4.3.0; KAFKA-19720 fixed it only for classic members",
        ("GroupResponseIsTrue",),
        (JoinKeepsRegex,),
        also=("GroupEventuallyConverges",),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", seen=("4.4.0",), read=("4.3.0",)),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="partitions have no consumer after a static member has changed from a pattern to topic names",
        workaround="give that member a new group.instance.id",
        stake=Stake.SERVICE,
        trigger="A static member without a pattern replaces one that had one. It concerns the group until that member "
        "sends one, or is removed.",
    ),
    KnownBug(
        "JOIN-WITHOUT-SESSION",
        "kraft",
        "A classic member whose join times out stays in a KIP-848 group without a session. If it does not return with "
        "that id, its partitions have no consumer until the coordinator next loads the group.",
        "GroupMetadataManager.classicGroupJoinToConsumerGroup in 4.3.0; Jira was not searched",
        (_CONVERGES,),
        (SessionOnlyAfterWrite,),
        also=("SilentMemberRemoved",),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            read=("4.3.0",),
            note="The classes of 4.0.0 show it too. A client that first gets its id with MEMBER_ID_REQUIRED "
            "joins again with that id, so it must also stop.",
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="partitions have no consumer after a classic member's join has timed out",
        workaround="move the leader of the group's partition of __consumer_offsets",
        stake=Stake.SERVICE,
        trigger="A classic member is added to a consumer group, and its join fails. It concerns the group until that "
        "member's removal or a load.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "LOAD-CHANGES-SESSION",
        "kraft",
        "After a failover, a classic member of a KIP-848 group has the group's session timeout until its next "
        "request. A silent member is removed too early or too late.",
        "GroupMetadataManager.onLoaded in 4.3.0",
        ("NoEarlyTimeout",),
        (LoadsGroupsSessionTimeout,),
        also=("SilentMemberRemoved",),
        consumer_properties=_NEW,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="in virtual time only",
            read=("4.0.0", "4.3.0"),
            ticket="KAFKA-21303",
            merged=("trunk",),
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a classic member is expelled before its session ends, after a failover",
        workaround="give classic members the session timeout of the group",
        trigger="A classic member of a consumer group is loaded, and sends nothing until its session expires. It "
        "concerns the group for as long.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "DOWNGRADE-KEEPS-TIMER",
        "kraft",
        "A classic member is expelled although it has rejoined in time. Its timer outlives a downgrade, and acts after "
        "the next upgrade.",
        "GroupMetadataManager.convertToClassicGroup in 4.3.0; Jira was not searched",
        ("NoEarlyTimeout",),
        (KeepsTimersAtDowngrade,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", read=("4.3.0",), note="The classes of 4.0.0 and 4.4.0 show it."),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a classic member is expelled if its group changes its protocol twice within max.poll.interval.ms",
        trigger="A classic member's rebalance timer expires in a group that was downgraded while it ran. It concerns "
        "that expiry.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "DOWNGRADE-FORGETS-OWNERS",
        "kraft",
        "An upgrade right after a downgrade gives a partition to a second member. The downgrade stores each member's "
        "target as its assignment, and the upgrade takes that for what the member owns.",
        "ClassicGroup.fromConsumerGroup in 4.4.0; Jira was not searched",
        ("NoDoubleClientAssignment",),
        (DowngradesToTarget,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", seen=("4.4.0",), caveat="only in virtual time"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="two consumers process the same records if a group changes its protocol twice within one rebalance",
        stake=Stake.DELIVERY,
        trigger="A group is upgraded before the rebalance of its downgrade has ended. It concerns the group until its "
        "next epoch.",
    ),
    KnownBug(
        "DOWNGRADE-FORGETS-REBALANCE",
        "kraft",
        "A failover right after a downgrade leaves partitions without an owner. The next coordinator loads the classic "
        "group as stable, so its members never rejoin.",
        "GroupMetadataManager.convertToClassicGroup and onLoaded",
        (_CONVERGES,),
        (LoadsDowngradeAsStable,),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", seen=("4.0.0", "4.4.0"), caveat="4.0.0 with hand-made requests"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="partitions have no consumer after a group's downgrade and a failover",
        workaround="restart a member",
        stake=Stake.SERVICE,
        trigger="A group is loaded in the generation of its downgrade. It concerns the group until its next "
        "assignment.",
    ),
    KnownBug(
        "STATIC-LEAVE-REVOKING",
        "kraft",
        "A static member loses its place before its session ends. It left while it was revoking, and a new coordinator "
        "removes it at its rebalance timeout, although it has nothing to revoke.",
        "GroupMetadataManager.consumerGroupStaticMemberGroupLeave and onLoaded of 4.0, from reading the source",
        ("NoSpuriousMemberFencing",),
        (TimesLeftMember,),
        also=("NoEarlyTimeout",),
        consumer_properties=_NEW,
        releases=Affected(first="4.0", seen=("4.0.0", "4.4.0"), caveat="4.0.0 with hand-made requests"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a static member loses its place before its session ends",
        workaround="keep max.poll.interval.ms above the session timeout",
        trigger="A static member that has left while it was revoking is removed by its rebalance timeout. It concerns "
        "that removal.",
    ),
    KnownBug(
        "KAFKA-2942",
        "any",
        "A consumer commits automatically before its poll returns the records. They are lost if it stops then. "
        "KAFKA-18641 is the same bug in the new consumer.",
        "commit 13e483adeee",
        ("AutoCommitNotAhead",),
        (AutoCommitAfterFetch,),
        consumer_properties=(_AUTO_COMMIT,),
        releases=Affected(
            fixed=("4.0.0",),
            product=Product.CLIENT,
            note="The first releases of the Java consumer; KAFKA-18641 before 4.0.0.",
        ),
    ),
    KnownBug(
        "KAFKA-14196",
        "any",
        "An eager consumer returns records during its last commit before a rebalance. The next owner reads them again.",
        "commit 536cdf692fb",
        ("CleanHandOver",),
        (FetchesWhileRevoking,),
        consumer_properties=(_AUTO_COMMIT, (_STRATEGY, "org.apache.kafka.clients.consumer.RangeAssignor")),
        releases=Affected(fixed=("3.2.3", "3.3.0"), product=Product.CLIENT),
    ),
    KnownBug(
        "KAFKA-12983",
        "any",
        "A cooperative consumer that is removed during a rebalance claims its partitions again. The assignor does not "
        "compare the generations of claims (KAFKA-12984), so two members keep one partition.",
        "commits 1f64df921cb, 37d086fa2aa",
        ("AtMostOnceOwner", _DOUBLE),
        (KeepsPartitionsAfterReset, AssignorTrustsClaims),
        consumer_properties=((_STRATEGY, "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"),),
        releases=Affected(first="2.4", fixed=("2.7.2", "2.8.1", "3.0.0"), product=Product.CLIENT),
    ),
    KnownBug(
        "KAFKA-19862",
        "kraft",
        "A coordinator's load fails if the log is compacted meanwhile. It misses the record in which a member releases "
        "a partition, and refuses the next member's claim.",
        "PR apache/kafka#20907; ConsumerGroup.addPartitionEpochs",
        (),
        (RefusesEarlyClaim,),
        also=("ReplayEqualsMemory",),
        releases=Affected(first="4.0", fixed=("4.0.2", "4.1.2", "4.2.0")),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a coordinator can fail to load its groups",
        stake=Stake.SERVICE,
        trigger="A coordinator's load fails after a compaction. It concerns the groups of that partition.",
    ),
    KnownBug(
        "REFUSED-JOIN-HIDES-OFFSETS",
        "kraft",
        "A refused JoinGroup hides a group's offsets. A former classic member joins an empty KIP-848 group with its "
        "old id. The coordinator removes the group from memory and writes nothing, so a fetch gets -1 until the next "
        "join or load.",
        "GroupMetadataManager.classicGroupJoinToClassicGroup",
        (),
        (),
        also=("CommittedOffsetReadable",),
        releases=Affected(
            first="4.0",
            seen=("4.2.0", "4.4.0"),
            read=("4.0.0", "4.3.1"),
            ticket="KAFKA-21646",
            merged=("4.3", "4.4", "trunk"),
            fix_tried_on="4.4.0",
            note="The releases before 4.2.0 were only read.",
        ),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="after a refused join, an empty group seems to have no offsets until the next join",
        stake=Stake.DELIVERY,
        trigger="A JoinGroup for an empty KIP-848 group gets UNKNOWN_MEMBER_ID. It concerns that coordinator's "
        "responses without an offset, until the group next changes or is loaded.",
        found_by=Origin.READING,
    ),
    KnownBug(
        "KAFKA-20601",
        "kraft",
        "A full group refuses a static member that only replaces itself.",
        "PR apache/kafka#22356; GroupMetadataManager.throwIfConsumerGroupIsFull",
        (),
        (CountsReturningStaticMember,),
        also=(_FENCING,),
        releases=Affected(first="4.0", fixed=("4.3.2", "4.4.0")),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a static member of a full group cannot restart",
        trigger="A static member that the group has gets GROUP_MAX_SIZE_REACHED. It concerns the group until that "
        "consumer changes its state.",
    ),
)
