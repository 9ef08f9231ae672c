"""The observations: the events of type `observe`, in which a cluster records its own state changes.

Offsets that end a range are exclusive. A partition is named `topic-index`, and `topic_id` distinguishes topics of the
same name. A ZooKeeper zxid is `epoch << 32 | counter`.
"""

from typing import NamedTuple


class Observation(NamedTuple):
    """The definition of one observation.

    value, epochs: the fields of the event's `value` and `epochs`. key: what the event's key is.
    details: further notes on the fields, for the reference.
    """

    meaning: str
    value: str = ""
    epochs: str = ""
    key: str = ""
    details: str = ""


#: The observations by the part of the cluster that records them.
SECTIONS: dict[str, dict[str, Observation]] = {
    "Processes and disks": {
        "node-started": Observation("A process started.", epochs="incarnation"),
        "node-stopped": Observation("A process ended.", value="how: kill/shutdown/power-loss"),
        "node-paused": Observation("A process paused."),
        "node-resumed": Observation("A process resumed."),
        "request-unanswered": Observation(
            "At the end, the process still owes a response.", value="request, from, timed_out_us"
        ),
        "disk-lost": Observation(
            "A file lost its unsynced data; with `wiped` or `damaged`, synced data too.",
            value="from_offset, end_offset, lost, kept, wiped, torn, damaged, failure",
            key="file",
            details="The key is `orders-0/<topic id>`, `__cluster_metadata-0`, `quorum-state`, `zookeeper-log`, "
            "`zookeeper-snapshot`, `zookeeper-accepted-epoch` or `zookeeper-current-epoch`. Logs have the "
            "offsets of the lost tail; small files have lost and kept. wiped: the disk was replaced or a "
            "checksum failed. torn: only the last, half-finished write is lost. damaged: recovery truncated "
            "the log at a bad checksum. failure: as in `disk-failed`.",
        ),
        "disk-failed": Observation(
            "A write failed, and the process ends.",
            value="failure: full/broken",
            key="file",
            details="The key is as in `disk-lost`, or `log directory`.",
        ),
    },
    "Derived state and promises": {
        "derived-state": Observation(
            "A node reported a cache or index.",
            value="what, rows: name→value, source, offset, topic_id, epochs, checkpoint, producers, transactions, "
            "sessions, unsettled",
            key="partition",
            details="source has the rows of a scan.",
        ),
        "promise": Observation(
            "A node sent a vote, epoch, acknowledgement or producer id.",
            value="what, promised, durable",
            details="Durable acknowledgements are sampled.",
        ),
    },
    "Real clusters": {
        "leader-seen": Observation(
            "A polled broker reported a new leader, epoch or ISR.",
            value="topic_id, isr, replicas, told_by",
            epochs="leader_epoch",
            key="partition",
            details="The node is the leader, and told_by is the polled broker. The change may be older; brief states "
            "are missed.",
        ),
        "stale-request": Observation(
            "Fencepost sent the node a request with old epochs.",
            value="request",
            key="partition",
            details="The key is the partition, if any. The epochs are those of the request. `error` is the response, "
            "or none if it was accepted.",
        ),
    },
    "Real applications": {
        "app-records": Observation(
            "At the end, keyed hashes of a batch's records.",
            key="partition",
            value="batch, hashes, times_ms, ids, keys, values",
            details="The last three are for pipelines. Without times_ms, hashes include the timestamp, and bodies does "
            "not.",
        ),
        "app-log": Observation(
            "A partition's log at the end, or when a client asks to delete its topic.",
            key="partition",
            value="start_offset, end_offset, is_compacted, batches: [[name,offset,committed/aborted/open]]",
        ),
    },
    "Raft": {
        "raft-state": Observation(
            "A replica changed state.",
            value="state: leader/follower/candidate/prospective/unattached/resigned, leader, voted, voter, "
            "durable: [epoch,vote]",
            epochs="leader_epoch",
            details="voter is false for an observer.",
        ),
        "raft-vote-granted": Observation(
            "A voter granted a vote (not a pre-vote).",
            value="candidate",
            epochs="leader_epoch",
            details="Includes a candidate's vote for itself.",
        ),
        "raft-append": Observation(
            "A voter appended batches.",
            value="base_offset, end_offset, entries: [[base_offset,epoch,digest,count]]",
            epochs="leader_epoch",
            details="As leader or follower. One entry for each batch. The epoch is the replica's.",
        ),
        "raft-truncate": Observation(
            "A voter truncated its log.",
            value="end_offset, old_end_offset, high_watermark",
            epochs="leader_epoch",
            details="high_watermark may be null.",
        ),
        "raft-high-watermark": Observation(
            "A voter's high watermark moved.",
            value="high_watermark, state, synced_end_offset",
            epochs="leader_epoch",
            details="synced_end_offset is the end of the voter's durable log.",
        ),
        "raft-fetch": Observation(
            "The leader served a voter's fetch.",
            value="replica",
            epochs="leader_epoch",
            details="A valid fetch or a snapshot chunk. At most one event for each voter in half a fetch timeout.",
        ),
        "raft-snapshot-created": Observation(
            "A snapshot was written.",
            value="end_offset, epoch, digest, log_start_offset",
            details="digest is that of the metadata image.",
        ),
        "raft-snapshot-loaded": Observation(
            "A snapshot was loaded.",
            value="end_offset, epoch, digest, state",
            epochs="leader_epoch",
            details="state is the replica's Raft state.",
        ),
        "raft-log-start": Observation(
            "Old records were deleted.", value="log_start_offset, earliest_snapshot_end_offset"
        ),
        "raft-voters": Observation(
            "In a dynamic quorum, a controller began to use these voters.",
            value="voters: [[id,directory,address]], offset, own",
            epochs="leader_epoch",
            details="Written at its start and after appends and truncations. offset is that of the voters' record, "
            "or -1 if there is none yet. own is the node's current id, directory and address.",
        ),
        "raft-fatal": Observation("An impossible state ended the process.", value="reason", epochs="leader_epoch"),
    },
    "Controller": {
        "controller-fatal": Observation(
            "An impossible state ended the controller.", value="reason", epochs="leader_epoch"
        ),
        "controller-claimed": Observation(
            "The controller became active.", value="next_offset, epoch_start_offset", epochs="controller_epoch"
        ),
        "controller-renounced": Observation(
            "The controller resigned.",
            value="reverted_to",
            epochs="controller_epoch",
            details="reverted_to is an offset.",
        ),
        "metadata-write": Observation(
            "The controller appended records.",
            value="base_offset, end_offset, records: [[type,fields]]",
            epochs="controller_epoch",
            details="Batches with only NoOp records are left out.",
        ),
        "metadata-applied": Observation(
            "A node applied committed metadata.",
            value="end_offset, digest, role: controller/broker, records: [[offset,type,fields]]",
            epochs="leader_epoch",
            details="Only controllers have records. Batches without a real record are left out. digest is that of the "
            "image; the epoch is the batch's.",
        ),
        "alter-partition": Observation(
            "The controller answered an ISR proposal.",
            value="topic_id, broker, isr, broker_epochs, unchanged",
            epochs="leader_epoch, partition_epoch, broker_epoch, each also as current_*",
            key="partition",
            details="broker is the sender. unchanged is true if the partition already "
            "had that state. The current_* epochs are the controller's before the request.",
        ),
        "broker-registration": Observation(
            "The controller answered a registration.",
            value="broker, incarnation_id, previous_incarnation_id, previous_fenced, previous_silent_us",
            epochs="broker_epoch, previous_broker_epoch",
            details="previous_silent_us is the time since the previous incarnation's last contact. It is set if that "
            "incarnation was replaced before its session expired.",
        ),
        "controller-ready": Observation(
            "ZooKeeper mode: a new controller finished its failover.",
            value="brokers, topics, partitions",
            epochs="controller_epoch",
            details="The controller has read all state and elected the missing leaders. brokers is a list of ids; the "
            "others are counts.",
        ),
        "control-request": Observation(
            "ZooKeeper mode: the controller sent a request.",
            value="request: LeaderAndIsr/UpdateMetadata/StopReplica, to",
            epochs="controller_epoch, broker_epoch",
            details="Retries are recorded too. The broker epoch is that of the intended incarnation.",
        ),
        "broker-list": Observation(
            "ZooKeeper mode: the controller read the registrations.",
            value="brokers: [[id,epoch]], dead, bounced",
            epochs="controller_epoch",
            details="A bounced broker is treated as failed and then started.",
        ),
        "controlled-shutdown": Observation(
            "ZooKeeper mode: a broker's shutdown began.", value="broker", epochs="controller_epoch, broker_epoch"
        ),
        "broker-changed": Observation(
            "KRaft: a broker's state changed.",
            value="broker, state: UNFENCED/SHUTDOWN_NOW/FENCED, awaited_offset, reported: [[broker,offset]], leads, "
            "silent_us",
            epochs="broker_epoch",
            details="reported has the metadata offsets of the brokers that must have applied awaited_offset. "
            "SHUTDOWN_NOW has leads, a list of partitions. FENCED has silent_us, the time since the last "
            "heartbeat, if any.",
        ),
        "broker-registered": Observation(
            "A broker believes it is registered in ZooKeeper.",
            value="incarnation_id, session, owner",
            epochs="broker_epoch",
            details="session is the broker's own; owner is the session that holds its znode in /brokers/ids.",
        ),
        "broker-heartbeat": Observation(
            "The controller answered a heartbeat that has the wrong epoch.",
            value="broker",
            epochs="broker_epoch, current_broker_epoch",
        ),
    },
    "Brokers": {
        "broker-state": Observation(
            "A broker's lifecycle state changed.",
            value="state: STARTING/RECOVERY/RUNNING/PENDING_CONTROLLED_SHUTDOWN/SHUTTING_DOWN, incarnation_id",
            epochs="broker_epoch",
        ),
        "leader-start": Observation(
            "A broker became leader.",
            value="topic_id, isr, replicas, epoch_start_offset, high_watermark, end_offset, min_isr",
            epochs="leader_epoch, partition_epoch",
            key="partition",
            details="min_isr is the effective value.",
        ),
        "follower-start": Observation(
            "A broker became follower.",
            value="topic_id, leader, end_offset, high_watermark",
            epochs="leader_epoch, partition_epoch",
            key="partition",
        ),
        "replica-stopped": Observation(
            "A broker dropped a replica.",
            value="topic_id, deleted",
            epochs="leader_epoch",
            key="partition",
            details="Also written when it deletes a log that it has not hosted since its start. deleted is false if "
            "the log directory failed.",
        ),
        "log-opened": Observation(
            "A broker opened a log.",
            value="topic_id, log_start_offset, end_offset, high_watermark",
            key="partition",
            details="After a start, or for a newly assigned replica.",
        ),
        "log-append": Observation(
            "A broker appended records.",
            value="topic_id, base_offset, records, count, role: leader/follower, producer: [id,epoch,sequence], "
            "transactional, marker: [COMMIT/ABORT,coordinator epoch], compacted_by: the leader, after a gap",
            epochs="leader_epoch",
            key="partition",
            details="records has record ids: the client's value, or a string in __consumer_offsets. All are of the "
            "given epoch. With count, it has one name for that many records.",
        ),
        "log-compacted": Observation(
            "A replica compacted its log.", value="topic_id, end_offset, removed: offsets", key="partition"
        ),
        "producers-expired": Observation(
            "A replica forgot idle producers.", value="topic_id, producer_ids", key="partition"
        ),
        "stable-read": Observation(
            "A leader served read_committed.",
            value="topic_id, high_watermark, last_stable_offset, from_offset, end_offset, aborted: [[producer,offset]]",
            epochs="leader_epoch",
            key="partition",
        ),
        "log-truncate": Observation(
            "A broker truncated a log.",
            value="topic_id, end_offset, old_end_offset, high_watermark",
            epochs="leader_epoch",
            key="partition",
            details="high_watermark is the one before the truncation. The epoch is the current one.",
        ),
        "high-watermark": Observation(
            "A replica's high watermark moved.",
            value="topic_id, high_watermark, role, isr, maximal_isr, min_isr",
            epochs="leader_epoch",
            key="partition",
            details="Only leaders have isr, maximal_isr and min_isr. isr is the committed ISR.",
        ),
        "isr-proposed": Observation(
            "A leader proposed an ISR.",
            value="topic_id, isr, maximal_isr, broker_epochs",
            epochs="leader_epoch, partition_epoch",
            key="partition",
        ),
        "isr-changed": Observation(
            "A leader's ISR changed.",
            value="topic_id, isr, maximal_isr, why: answer/metadata/reverted",
            epochs="leader_epoch, partition_epoch",
            key="partition",
            details="isr is the committed ISR.",
        ),
        "request-accepted": Observation(
            "A broker obeyed a request whose epochs or member are not its own.",
            value="topic_id, request, from, local_*, changed, member, instance, current_member_of_instance",
            key="partition or group",
            details="The epochs are the request's; local_* are the broker's. changed is set if a controller's request "
            "with old epochs was obeyed: [[partition or controller, before, after]], where each state is "
            "[leader, leader epoch], [controller] or null. member, instance and current_member_of_instance "
            "describe a static member that was replaced.",
        ),
        "request-fenced": Observation(
            "A broker refused a request because of its epochs or member.",
            value="topic_id, request, from, member, instance, current_member_of_instance",
            key="partition or group",
            details="The epochs are the request's, and `error` is the response. The member fields are set if a "
            "replaced static member got another error than FENCED_INSTANCE_ID.",
        ),
        "produce-answered": Observation(
            "A broker acknowledged acks=all.",
            value="topic_id, base_offset, end_offset, acks, records, count",
            epochs="leader_epoch",
            key="partition",
        ),
        "authorised": Observation(
            "A broker checked ACLs.",
            value="principal, operation, allowed, metadata_offset",
            key="type:name",
            details="Not for super users. metadata_offset is the next offset of the applied image.",
        ),
    },
    "Group coordinators": {
        "coordinator-loading": Observation(
            "A coordinator began to load its groups.", epochs="coordinator_epoch", key="partition"
        ),
        "coordinator-loaded": Observation(
            "A coordinator loaded its groups.",
            value="loaded_to, log_end_offset",
            epochs="coordinator_epoch",
            key="partition",
            details="loaded_to is an offset.",
        ),
        "coordinator-unloaded": Observation(
            "A coordinator dropped the groups.", epochs="coordinator_epoch", key="partition"
        ),
        "offset-expired": Observation(
            "A committed offset expired.",
            value="of, partition, record_offset",
            epochs="coordinator_epoch",
            key="group",
            details="After offsets.retention.minutes. of is the consumed partition. partition and record_offset "
            "locate the tombstone in __consumer_offsets.",
        ),
        "offset-deleted": Observation(
            "Like offset-expired.",
            value="of, partition, record_offset, why: topic/offsets/group",
            epochs="coordinator_epoch",
            key="group",
            details="of is null for the group itself.",
        ),
        "group-generation": Observation(
            "A group completed a join.",
            value="members: member→instance, leader, replaced",
            epochs="generation, coordinator_epoch",
            key="group",
            details="Only these members may commit. replaced lists the members that are no longer in the group.",
        ),
        "group-assignment": Observation(
            "A group's leader assigned the partitions.",
            value="assignment: member→partitions",
            epochs="generation, coordinator_epoch",
            key="group",
        ),
        "group-member-removed": Observation(
            "A member was removed.",
            value="member, instance, why: left/session-timeout/rebalance-timeout/replaced",
            epochs="generation, coordinator_epoch",
            key="group",
        ),
        "group-member-expired": Observation(
            "A member's timer expired.",
            value="member, timer: session/rebalance, waited_us, timeout_us, partition",
            key="group",
        ),
        "group-heartbeats": Observation("A consumer began or ceased heartbeats.", value="member, sending", key="group"),
        "consumer-group-changed": Observation(
            "A coordinator wrote or loaded a group of the consumer protocol.",
            value="why, member, state, partition, topics, members, held",
            epochs="group_epoch, assignment_epoch, coordinator_epoch",
            key="group",
            details="The whole group: topics is name→[id, partitions], and held is partition→member. Each member has "
            "{epoch, previous_epoch, state, protocol, instance, topics, target, assigned, revoking}.",
        ),
        "member-epoch-sent": Observation(
            "A coordinator sent a member a new epoch or assignment.",
            value="member, partition, end_offset",
            epochs="member_epoch, coordinator_epoch",
            key="group",
        ),
        "member-refused": Observation(
            "A coordinator refused a heartbeat of the consumer protocol.",
            value="member, instance, owned, from",
            epochs="member_epoch, current_member_epoch, coordinator_epoch",
            key="group",
        ),
        "consumer-state": Observation(
            "A consumer's membership changed.",
            value="consumer, member, protocol, topics, state: subscribed/joining/joined/leaving/left/closed",
            key="group",
        ),
        "consumer-rebalanced": Observation(
            "A consumer gained or gave up partitions.",
            value="consumer, member, how: assigned/revoked/lost, partitions, topic_ids, committed",
            epochs="generation",
            key="group",
            details="consumer names one consumer object. committed: the commit for this revocation succeeded.",
        ),
        "offset-commit-accepted": Observation(
            "An offset commit was appended.",
            value="member, instance, offsets, current_member_of_instance, record_offsets, partition, protocol",
            epochs="generation, current_generation, coordinator_epoch",
            key="group",
            details="record_offsets has, for each committed partition, the offset of its record in `partition` of "
            "__consumer_offsets. With offsets in ZooKeeper the ensemble committed it; there are no epochs, "
            "and the value is {store: zookeeper, session, offsets, zxid}.",
        ),
        "offset-commit-refused": Observation(
            "An offset commit was refused.",
            value="member, instance",
            epochs="generation, current_generation, coordinator_epoch",
            key="group",
        ),
        "partition-owned": Observation(
            "A consumer before 0.9 claimed or released a partition.",
            value="partition, owner, session, zxid",
            key="group",
            details="owner is the consumer id, or null for a release. session is that of the transaction.",
        ),
    },
    "Transactions": {
        "txn-state-written": Observation(
            "A coordinator appended a state.",
            value="state, partitions, why: init/add/end/fence/timeout/markers/expired, timeout_us, partition, "
            "record_offset",
            epochs="producer_id, producer_epoch, coordinator_epoch, transaction_version",
            key="transactional id",
        ),
        "txn-coordinator-loaded": Observation("Like coordinator-loaded."),
        "txn-coordinator-unloaded": Observation("Like coordinator-unloaded."),
        "txn-offsets-accepted": Observation("Like offset-commit-accepted.", value="producer: [id,epoch]"),
    },
    "ZooKeeper": {
        "zk-state": Observation(
            "A server changed state.",
            value="state: looking/following/leading, leader, last_zxid",
            epochs="current_epoch, accepted_epoch",
            details="following and leading begin when a quorum has acknowledged the leader. last_zxid is that of the "
            "log.",
        ),
        "zk-append": Observation(
            "A server appended transactions, not yet synced.",
            value="base_offset, entries: [[zxid,digest,kind,session,request]]",
            details="kind is Create, SetData, ..., or Error for a failed transaction. request is its number, or 0 if "
            "no client asked for it.",
        ),
        "zk-truncate": Observation(
            "A server truncated its log.",
            value="end_offset, old_end_offset, zxid",
            details="At its leader's request. zxid is the last that may stay.",
        ),
        "zk-snapshot": Observation(
            "A snapshot is durable.",
            value="zxid, digest, source: taken/received/recovered, log_start_offset, base_zxid",
            details="After received and recovered the log starts again. It holds only zxids above base_zxid. digest "
            "is that of the tree.",
        ),
        "zk-apply": Observation("A transaction was applied.", value="zxid, digest", epochs="current_epoch"),
        "zk-session": Observation(
            "A session began or ended.",
            value="session, zxid, what: created/closed, timeout_us, removed, left",
            details="created has timeout_us. closed has the paths that were removed, and those that the session still "
            "owns.",
        ),
        "zk-session-expired": Observation(
            "The leader expired a session.",
            value="session, timeout_us, silent_us",
            details="silent_us is the time since the client's last contact. The session ends in a later transaction.",
        ),
        "zk-session-attached": Observation(
            "A client connected.",
            value="session, new, zxid, last_zxid_seen",
            details="zxid is the server's last, and last_zxid_seen the client's.",
        ),
        "zk-answered": Observation(
            "A client got a response.",
            value="session, xid, operation, path, zxid, watch, mzxid, pzxid, owner",
            details="`error` is ZooKeeper's code. watch is true for a read with a watch. mzxid, pzxid and owner "
            "come from the stat, if there is one.",
        ),
        "zk-watch": Observation("A watch fired.", value="session, type: created/deleted/changed/child, path"),
        "zk-fatal": Observation("An impossible state ended the server.", value="reason", epochs="current_epoch"),
    },
    "Migration": {
        "migration-step": Observation(
            "The operator began a step: start-controller, hybrid, await-dual-writes, kraft, finalise-controller, "
            "zookeeper, remove-controller, remove-quorum or delete-znodes.",
            value="step, node",
            details="The last four steps are those of a rollback.",
        ),
        "migration-state": Observation(
            "The migration driver entered a state: INACTIVE, WAIT_FOR_CONTROLLER_QUORUM, WAIT_FOR_BROKERS, "
            "BECOME_CONTROLLER, ZK_MIGRATION, SYNC_KRAFT_TO_ZK, KRAFT_CONTROLLER_TO_BROKER_COMM or DUAL_WRITE.",
            value="state",
            epochs="leader_epoch",
            details="The epoch is the quorum's.",
        ),
        "migration-claimed": Observation(
            "A KRaft controller claimed /controller.",
            value="next_offset, epoch_start_offset",
            epochs="controller_epoch",
            details="The offsets are those of the transaction in ZooKeeper's metadata. The epoch is that of "
            "/controller_epoch.",
        ),
        "migration-written": Observation(
            "The controller wrote metadata to ZooKeeper.",
            value="offset, writes, base_offset, end_offset",
            epochs="controller_epoch",
            details="ZooKeeper now holds the quorum's metadata up to offset. writes is their number; base_offset and "
            "end_offset are those of the last write's transaction in ZooKeeper's metadata. The epoch is that "
            "of /controller_epoch.",
        ),
    },
}

#: Every observation by its name.
OBSERVATIONS: dict[str, Observation] = {name: one for section in SECTIONS.values() for name, one in section.items()}
