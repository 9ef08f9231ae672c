"""Flaws of the Java consumer, and of how coordinators treat it, that only whole Kafka shows."""

from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Origin, Stake


def _unreleased(first: str, *merged: str, product: Product = Product.CLIENT) -> Affected:
    """Return the releases of a flaw that 4.4.0 has shown, and whose fix is on these branches."""
    caveat = "only in virtual time"
    return Affected(first=first, seen=("4.4.0",), caveat=caveat, merged=merged, is_reported=True, product=product)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "JOIN-WITHOUT-TOPICS",
        "kraft",
        "If an assignment is due when a member joins without topics, the assignor takes all members to have the same "
        "subscription. It gives partitions to that member, or none to anybody. A new consumer with a `Pattern` joins "
        "like that.",
        "GroupMetadataManager.consumerGroupHeartbeat, `subscriptionType`; no fix was found in Kafka's history",
        (),
        (),
        also=("LegalTargetAssignment", "ValidStableGroupState", "GroupEventuallyConverges"),
        releases=Affected(first="4.0", seen=("4.4.0",), caveat="only in virtual time"),
        condition=Condition.CONSUMER_PROTOCOL,
        feature="a pattern that matches no topic",
        harm="partitions have no consumer until the next rebalance",
        stake=Stake.SERVICE,
        trigger="A member joins without topics, and a pending assignment gives it partitions, or none to anybody. "
        "It concerns the group until its next assignment.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "SWALLOWED-DENIAL",
        "kraft",
        "A Java consumer whose heartbeat is denied stops for good, and reports that in its next call. If that call is "
        "`unsubscribe`, it drops the error. After a new subscription its polls return nothing, and it never joins.",
        "AsyncKafkaConsumer.unsubscribe; no fix was found in Kafka's history",
        (),
        (),
        also=("GroupEventuallyConverges", "NoLastingFailure"),
        releases=Affected(first="4.0", seen=("4.4.0",), caveat="only in virtual time", product=Product.CLIENT),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="after a passing denial, a consumer silently gets no records",
        stake=Stake.SERVICE,
        workaround="create a new consumer instead of subscribing again",
        trigger="A consumer unsubscribes after its heartbeat has got GROUP_AUTHORIZATION_FAILED, and sends no further "
        "one. It concerns only that consumer's polls, and its absence from its group.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "PATTERN-KEEPS-TOPICS",
        "any",
        "A Java consumer that changes its `Pattern` returns records of topics that no longer match. The fix of "
        "KAFKA-19356 covers only subscriptions by name. A classic consumer does so only while it waits for the "
        "metadata that it needs to rejoin.",
        "SubscriptionState.isFetchableAndSubscribed; no fix was found in Kafka's history",
        (),
        (),
        also=("NoRecordAfterRevocation",),
        releases=Affected(first="3.9", seen=("3.9.1", "4.4.0"), caveat="only in virtual time", product=Product.CLIENT),
        feature="a consumer that changes its pattern",
        harm="an application gets records of a topic that it has given up",
        stake=Stake.DELIVERY,
        workaround="unsubscribe before the change",
        trigger="A consumer has a pattern. It concerns a poll that returns a partition which the consumer still owns, "
        "but whose topic does not match. For a classic consumer, the poll must be within a second of the change, or "
        "a fault must have acted since then.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "KAFKA-19804",
        "kraft",
        "A Java consumer spins until its first heartbeat is answered. Its heartbeat interval is 0 until then.",
        "PR apache/kafka#23687; AbstractHeartbeatRequestManager",
        (),
        (),
        also=("NoBusyClient",),
        releases=_unreleased("4.0", "trunk"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a new consumer uses a whole core while its coordinator is slow",
        trigger="A client has a consumer of the consumer protocol that has had no callback, and no heartbeat of a new "
        "member is answered. It concerns a busy loop of a consumer's network thread in that time.",
    ),
    KnownBug(
        "KAFKA-20131",
        "any",
        "A classic Java consumer asks for a partition's end offset only once. If that fails, `currentLag` stays empty "
        "until the partition is fetched.",
        "PR apache/kafka#24221; ClassicKafkaConsumer.currentLag",
        (),
        (),
        also=("LagBecomesKnown",),
        releases=Affected(
            first="3.0",
            fixed=("4.1.2", "4.2.1", "4.3.0"),
            seen=("3.9.1",),
            caveat="only in virtual time",
            merged=("3.9",),
            product=Product.CLIENT,
        ),
        harm="an application never learns the lag of a paused partition",
        trigger="A classic consumer has paused a partition, and has never known its lag. A fault, an election or an "
        "ACL can have failed its first request. It concerns that lag.",
    ),
    KnownBug(
        "KAFKA-21031",
        "kraft",
        "A Java consumer spins while a heartbeat takes longer than the heartbeat interval.",
        "PR apache/kafka#23357; HeartbeatRequestState.timeToNextHeartbeatMs",
        (),
        (),
        also=("NoBusyClient",),
        releases=_unreleased("4.0", "trunk"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a consumer uses a whole core while its coordinator is slow",
        trigger="The heartbeats of a member of the consumer protocol have stopped. It concerns a busy loop of a "
        "consumer's network thread on that client in that time.",
    ),
    KnownBug(
        "KAFKA-21220",
        "kraft",
        "A Java consumer's close with REMAIN_IN_GROUP leaves the group, or never ends. It hangs if the poll timer has "
        "just expired.",
        "PR apache/kafka#23714, also for KAFKA-20516; AbstractHeartbeatRequestManager.poll",
        (),
        (),
        also=("ConsumerClosesAsAsked",),
        releases=_unreleased("4.1", "4.4", "trunk"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a close starts a rebalance against its options, or hangs and fills the log",
        trigger="A dynamic member of the consumer protocol is closed with REMAIN_IN_GROUP. It concerns that close, "
        "but a hang only after max.poll.interval.ms without a poll.",
    ),
    KnownBug(
        "KAFKA-21455",
        "kraft",
        "A Java consumer that is closed after `unsubscribe` reports its former partitions as lost.",
        "PR apache/kafka#24155; AbstractMembershipManager.clearAssignmentAndLeaveGroup",
        (),
        (),
        also=("NoCallbackAfterUnsubscribe",),
        releases=_unreleased("4.0", "4.4", "trunk"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="an application acts for partitions that it no longer owns",
        stake=Stake.DELIVERY,
        trigger="A consumer of the consumer protocol unsubscribes, and is closed. It concerns a callback in between "
        "that repeats partitions of the one before.",
    ),
    KnownBug(
        "KAFKA-21566",
        "kraft",
        "If its members' votes for an assignor are tied, a group's epoch rises with each heartbeat.",
        "PR apache/kafka#24269; GroupMetadataManager.hasPreferredServerAssignorChanged",
        (),
        (),
        also=("GroupEventuallyConverges",),
        releases=_unreleased("4.4", "4.4", "trunk", product=Product.KAFKA),
        condition=Condition.CONSUMER_PROTOCOL,
        feature="members that name different assignors",
        harm="a group rebalances all the time",
        workaround="give all members the same group.remote.assignor",
        trigger="Two assignors have the most votes of a group's members. It concerns each rise of the epoch then.",
    ),
    KnownBug(
        "KAFKA-21606",
        "any",
        "A sticky assignor gives partitions to a member whose pattern matches no topic. That member rejects them, and "
        "the group rebalances again.",
        "PR apache/kafka#24330; AbstractStickyAssignor.allSubscriptionsEqual",
        (),
        (),
        also=("GroupEventuallyConverges",),
        releases=_unreleased("3.9", "4.4", "trunk"),
        feature="a pattern that matches no topic",
        harm="a group rebalances all the time, and some partitions are never read",
        stake=Stake.SERVICE,
        workaround="use the range assignor",
        trigger="A classic group's leader assigns partitions to a member that has joined with no topic and a sticky "
        "assignor. It concerns that group until the next assignment.",
    ),
    KnownBug(
        "KAFKA-21648",
        "kraft",
        "The description of a rebalancing classic group has the assignment of its last generation.",
        "PR apache/kafka#24364; ClassicGroupMember.describeNoMetadata",
        (),
        (),
        also=("GroupResponseIsTrue",),
        releases=_unreleased("4.0", "4.4", "trunk", product=Product.KAFKA),
        harm="a group's description lists partitions that their members have given up",
        trigger="A member joins a classic group again. It concerns a description that has only partitions of the last "
        "assignment.",
    ),
    KnownBug(
        "KAFKA-21808",
        "kraft",
        "A Java consumer's poll does not reset the poll timer if it finds buffered records. So the consumer can leave "
        "its group although it is polled in time.",
        "PR apache/kafka#24633; AsyncKafkaConsumer.maybeClearPreviousInflightPoll",
        (),
        (),
        also=("PollingMemberStays",),
        releases=_unreleased("4.2", "4.4", "trunk"),
        condition=Condition.CONSUMER_PROTOCOL,
        harm="a slow consumer loses its partitions before max.poll.interval.ms has passed",
        workaround="double max.poll.interval.ms",
        trigger="A poll of a member of the consumer protocol returns records without waiting. It concerns the loss of "
        "partitions that follows, once max.poll.interval.ms has passed since the last other poll.",
    ),
)
