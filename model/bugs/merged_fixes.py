"""Flaws of share groups, tiered storage and administration whose fixes Kafka has merged. The model lacks them."""

from functools import partial

from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Stake

_merged = partial(Affected, seen=("4.4.0",), caveat="only in virtual time", is_reported=True)

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-17249",
        "kraft",
        "A follower empties its log before it reads the leader epochs from the remote store. If that read "
        "fails, and the follower restarts or gets another leader, it never has those epochs. As the leader, "
        "it cannot serve their segments, and deletes them.",
        "PR apache/kafka#23569; TierStateMachine.buildRemoteLogAuxState",
        (),
        (),
        also=("OnlyExpiredPrefixDeleted", "CommittedOffsetInSomeTier", "NoLastingFailure"),
        releases=_merged(first="3.9", read=("3.9.1",), merged=("4.4", "trunk"), note="Earlier releases were not read."),
        harm="a new leader deletes tiered records after a failed read from the store",
        condition=Condition.TIERED_STORAGE,
        stake=Stake.RECORDS,
        trigger="A follower's rebuild from the store meets a fault, and the follower starts again or gets another "
        "leader before it appends. It concerns the remote offsets once that replica leads.",
    ),
    KnownBug(
        "KAFKA-20609",
        "kraft",
        "A copied segment with a future timestamp stays on the local disk. Local retention waits until that "
        "timestamp is older than local.retention.ms, and keeps all later segments too.",
        "PR apache/kafka#22873; UnifiedLog.deleteRetentionMsBreachedSegments",
        (),
        (),
        also=("TieringCatchesUp",),
        releases=_merged(first="3.9", merged=("trunk",), note="Earlier releases were not examined."),
        harm="one producer's wrong clock can fill the disks of a tiered topic",
        condition=Condition.TIERED_STORAGE,
        workaround="lower message.timestamp.after.max.ms",
        trigger="A record's timestamp is still more than local.retention.ms ahead when its local segment or a later "
        "one is copied. It concerns that segment.",
    ),
    KnownBug(
        "KAFKA-20910",
        "kraft",
        "A reset of share offsets keeps the group's epoch. A leader that has loaded the state after one reset "
        "is not fenced by the next, so its write undoes that one.",
        "PR apache/kafka#23147; GroupMetadataManager.alterShareGroupOffsets",
        (),
        (),
        also=("ShareRecordDelivered",),
        releases=_merged(first="4.2", merged=("trunk",), note="The preview in 4.1 was not examined."),
        harm="a share group's reset is undone by a member that the group has removed",
        condition=Condition.SHARE_GROUPS,
        stake=Stake.DELIVERY,
        workaround="stop all share consumers before a reset",
        trigger="A consumer gets records between two resets that both follow its first poll, and has an "
        "acknowledgement confirmed after the second. It concerns that group and partition.",
    ),
    KnownBug(
        "KAFKA-21344",
        "kraft",
        "A share fetch can read the same partition last every time. The session's order and the rotation by its epoch "
        "cancel each other, if the requests from one fetch to the next are as many as the partitions.",
        "PR apache/kafka#23951; SharePartitionManager.fetchMessages",
        (),
        (),
        also=("ShareMemberIsServed",),
        releases=_merged(first="4.2", merged=("trunk",), note="The preview in 4.1 was not examined."),
        harm="a share consumer gets no record of one partition while others have a backlog",
        condition=Condition.SHARE_GROUPS,
        trigger="A broker answers twenty fetches of a client in a row from a backlog, but with no record of one "
        "partition. It concerns that partition during those fetches.",
    ),
    KnownBug(
        "KAFKA-21558",
        "kraft",
        "A Java share consumer keeps fetching from a former leader that it cannot reach. It ignores the new "
        "leader in its metadata as long as the former one is in the cluster.",
        "PR apache/kafka#23664; ShareConsumeRequestManager.poll",
        (),
        (),
        also=("ShareMemberIsServed",),
        releases=_merged(first="4.4", merged=("4.4", "trunk"), product=Product.CLIENT),
        harm="a share consumer gets no records from a partition's new leader",
        condition=Condition.SHARE_GROUPS,
        stake=Stake.SERVICE,
        workaround="create a new share consumer",
        trigger="A partition's leader changes while a share consumer is cut off from the former one. It concerns that "
        "group and partition until the cut ends, or the new leader serves that consumer.",
    ),
    KnownBug(
        "SHARE-INIT-AFTER-DELETION",
        "kraft",
        "A coordinator throws a NullPointerException if a share group is deleted while its state is being initialised.",
        "PR apache/kafka#24106; GroupMetadataManager.initializeShareGroupState",
        (),
        (),
        also=("NoServerFault",),
        releases=_merged(
            first="4.2", merged=("trunk",), ticket="apache/kafka#24106", note="The preview in 4.1 was not examined."
        ),
        harm="a group coordinator logs an exception after the deletion of a share group",
        condition=Condition.SHARE_GROUPS,
        trigger="A coordinator fails to record a share group's initialisation, after a request to delete that group. "
        "It concerns that error.",
    ),
    KnownBug(
        "KAFKA-21252",
        "kraft",
        "Added partitions take their replication factor from an arbitrary partition. The controller uses the "
        "first of a hash table, where ZooKeeper mode uses partition 0.",
        "PR apache/kafka#24209; ReplicationControlManager.createPartitions",
        (),
        (),
        also=("AddedPartitionsFollowFirst",),
        releases=_merged(first="3.9", merged=("trunk",), note="Earlier releases were not examined."),
        harm="an added partition gets fewer or more replicas than partition 0",
        circumstances="partitions with different numbers of replicas",
        trigger="A new partition has as many replicas as an older one other than partition 0. It concerns that "
        "creation.",
    ),
    KnownBug(
        "KAFKA-21583",
        "kraft",
        "Too large an offset commit gets UNKNOWN_SERVER_ERROR. The former group coordinator answered "
        "INVALID_COMMIT_OFFSET_SIZE.",
        "PR apache/kafka#24327; GroupCoordinatorService.commitOffsets",
        (),
        (),
        also=("FailureNamesItsCause", "NoLastingFailure"),
        releases=_merged(first="4.0", merged=("4.0", "4.1", "4.2", "4.3", "4.4", "trunk")),
        harm="a commit above max.message.bytes fails without saying why",
        trigger="A commit gets UNKNOWN_SERVER_ERROR after the batches of __consumer_offsets have got a size limit "
        "that it can exceed. It concerns that commit.",
    ),
    KnownBug(
        "KAFKA-21807",
        "kraft",
        "The Java admin client fails listTransactions for a broker that its cached metadata lacks. It tries "
        "to look that broker up like a partition, and gets an IllegalArgumentException.",
        "PR apache/kafka#24632; AdminApiDriver.maybeRetryLookup",
        (),
        (),
        also=("FailureNamesItsCause",),
        releases=_merged(
            first="4.3.1",
            earlier=(Affected(first="4.2.2", fixed=("4.3.0",)),),
            merged=("4.2", "4.3", "4.4", "trunk"),
            product=Product.CLIENT,
        ),
        harm="listTransactions fails after a broker has joined or returned",
        workaround="repeat the call",
        trigger="A listing of all transactional ids fails with IllegalArgumentException after a broker's registration "
        "has changed. It concerns that call.",
    ),
)
