"""The situations in which correct Kafka may break a rule about the cluster. Each function describes one of them.

A checker first finds a breach, and then passes the function's exemptions to `BaseChecker.is_exempt`. If one covers the
breach, the check counts as not done. Example: a broker lacks its log of orders-0, but `deleted_topic` shows that a
client had asked to delete orders.

Each function's docstring is published as an item of a list in docs/reference/rules.md, so it is one paragraph.
"""

from collections.abc import Collection, Iterable, Iterator

from fencepost.checkers.core.observations import METADATA_LOG, NEVER, has_known_timing
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.exemptions import END_OF_RUN, WHOLE_CLUSTER, End, Exemption, Subject
from fencepost.checkers.policy.suspensions import STABILITY
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.partition_ledger import LeaderView, PartitionLedger
from fencepost.checkers.state.quorum_log import QUORUM_STATE
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, unregistered_on_request
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import TimingName
from fencepost.histories.partition_names import index_of, key_of, topic_id_of, topic_of

type Exemptions = Iterator[Exemption]
#: Kafka's highest producer epoch.
_MAX_PRODUCER_EPOCH = 32767
_UNTIL_CHECKPOINT: tuple[TimingName, ...] = (
    "log_initial_task_delay_us",
    "log_flush_start_offset_checkpoint_interval_us",
)


def recent_fault(about: Subject, until_us: int, since: int = 0) -> Exemptions:
    """A fault explains an error or a delay in work that needs its nodes, until they have had time to recover."""
    yield Exemption(causes.POSTPONED, about, since, End(time_us=until_us))


def not_yet_due(about: Subject, since: Event, until_us: int) -> Exemptions:
    """Work that takes time, such as a rebalance or the spread of a change, need not be done until its limit."""
    yield Exemption(causes.NOT_YET_DUE, about, since.index, End(time_us=until_us))


def no_candidate(about: Subject, since: Event, now: Event) -> Exemptions:
    """A time limit does not run while no node could meet it, such as a partition without a replica that may lead."""
    yield Exemption(causes.NO_CANDIDATE, about, since.index, End(now.index))


def moved_clock(about: Subject, since: Event, until_us: int) -> Exemptions:
    """A node whose wall clock a fault has moved may be late by that error."""
    yield Exemption(causes.MOVED_CLOCK, about, since.index, End(time_us=until_us))


def failed_node(state: SharedState, node: int) -> Exemptions:
    """A node that a permanent fault affects need not catch up after the heal."""
    if node in state.faults.failed and state.faults.heal:
        yield Exemption(causes.NODE_MISSING, node, state.faults.heal.index, END_OF_RUN)


def unregistered_broker(state: SharedState, node: int) -> Exemptions:
    """A broker that a client has unregistered before it was ready never begins to work."""
    if (event := unregistered_on_request(state).get(node)) is not None:
        yield Exemption(causes.UNREGISTERED, node, event.index, END_OF_RUN)


def no_majority(state: SharedState) -> Exemptions:
    """Nothing that needs a controller or ZooKeeper has to happen once no leader can be elected any more."""
    if lost_majority(state).reason is not None:
        yield Exemption(
            causes.MAJORITY_LOST, WHOLE_CLUSTER, state.faults.heal.index if state.faults.heal else 0, END_OF_RUN
        )


def blocked_migration(state: SharedState) -> Exemptions:
    """A migration whose operator waits for a node that stays down has no final state."""
    if state.faults.failed and state.faults.heal:
        yield Exemption(causes.NODE_MISSING, WHOLE_CLUSTER, state.faults.heal.index, END_OF_RUN)


def wiped_epoch(state: SharedState, before: ev.RaftState, after: ev.RaftState) -> Exemptions:
    """A voter whose disk was wiped has forgotten its epoch when it starts again."""
    for loss in state.timeline.later(before.index, ev.DiskLost, node=before.node, key=QUORUM_STATE):
        if loss.wiped:
            yield Exemption(causes.WIPED_DISK, loss.node, loss.index, End(after.index))


def forgotten_metadata(state: SharedState) -> Exemptions:
    """Once the quorum has lost synced metadata, its records and images need not follow from the earlier ones."""
    for loss in state.timeline.all(ev.DiskLost):
        if loss.key.startswith(METADATA_LOG) and (loss.wiped or loss.damaged):
            yield Exemption(causes.QUORUM_WIPED, METADATA_LOG, loss.index, END_OF_RUN)


def forgotten_epoch(state: SharedState, event: ev.ReplicaEvent, field: str, epoch: int) -> Exemptions:
    """After the quorum has lost metadata, a broker may use a forgotten epoch, up to the highest one that the
    partition's committed changes can have produced.
    """
    if event.topic_id not in state.metadata.forgotten:
        return
    records = {
        (offset, applied.digest): fields
        for applied in state.timeline.all(ev.MetadataApplied)
        for offset, _, fields in applied.records
        if (fields.get("topic_id"), fields.get("partition")) == (event.topic_id, index_of(event.key))
    }
    # A PartitionRecord states the epoch. Each change record can raise it by one.
    whole = [fields[field] for fields in records.values() if field in fields]
    if epoch <= int(max(whole, default=0)) + len(records) - len(whole):
        yield Exemption(causes.QUORUM_WIPED, event.key, 0, End(event.index))


def deleted_log(broker: int, deletion: Event, now: Event) -> Exemptions:
    """A coordinator may keep the state of a partition whose log its broker has deleted, until it loads it again."""
    yield Exemption(causes.NOT_YET_DUE, broker, deletion.index, End(now.index))


def missing_replica(state: SharedState, name: str, broker: int, is_of_coordinator: bool) -> Exemptions:
    """A fenced broker need not open its logs. A coordinator need not load a partition that permanent faults keep
    unavailable.
    """
    survivors = Survivors(state.timeline.header, state)
    if not state.metadata.is_unfenced(broker) or (is_of_coordinator and survivors.unavailable(key_of(name)).reason):
        yield Exemption(causes.NODE_MISSING, broker, 0, END_OF_RUN)


def departed_member(state: SharedState, coordinator: int) -> Exemptions:
    """Kafka does not answer the SyncGroup of a member that has left its group since."""
    leaves = []
    for sync in (request for request in state.exchanges.open_at(ev.GroupRequest, coordinator) if request.api == "sync"):
        removals = state.timeline.later(sync.index, ev.GroupMemberRemoved, node=coordinator, key=sync.key)
        leaves.append(
            next((removal.index for removal in removals if (removal.member, removal.why) == (sync.member, "left")), NOW)
        )
    if leaves:
        yield Exemption(causes.LEFT_MEMBER, coordinator, max(leaves), END_OF_RUN)


def silent_group_leader(state: SharedState, generation: ev.GroupGeneration) -> Exemptions:
    """A generation gets no assignment if its leader has sent no request since the join, while other members have. That
    consumer may have been closed while its JoinGroup waited.
    """
    senders = {
        request.member for request in state.timeline.later(generation.index, ev.GroupRequest, key=generation.key)
    }
    if senders and generation.leader not in senders:
        yield Exemption(causes.BUSY_APPLICATION, generation.key, generation.index, End(generation.index))


def suspended_rule(state: SharedState, rule: Rule, servers: Collection[int]) -> Exemptions:
    """A step of an operator's procedure, such as a migration, suspends a rule on the nodes for which it makes the
    rule's assumption false.
    """
    for suspension in state.policy.suspensions.of(rule):
        is_general = suspension.node is None or not servers or rule.name in STABILITY
        until = END_OF_RUN if suspension.end is None else End(suspension.end.index)
        yield Exemption(
            causes.SUSPENDED, WHOLE_CLUSTER if is_general else suspension.node, suspension.start.index, until
        )


def tight_timing(state: SharedState, has_slack: bool = True) -> Exemptions:
    """With simulated processing times, or a timeout too close to its heartbeat interval, even a healthy node can be
    late.
    """
    if not (has_slack and has_known_timing(state.timeline.header)):
        yield Exemption(causes.TIGHT_TIMING, WHOLE_CLUSTER, 0, END_OF_RUN)


def left_to_other_rule(about: Subject, request: Event) -> Exemptions:
    """If another rule checks the condition of an error that Kafka documents, that error is not checked twice."""
    yield Exemption(causes.OTHER_RULE, about, request.index, END_OF_RUN)


def stale_client(about: Subject, failure: Event) -> Exemptions:
    """After a disturbance, a client may ask a former leader or controller, until an error shows that its metadata is
    stale.
    """
    yield Exemption(causes.NOT_YET_DUE, about, 0, End(failure.index))


def deleted_topic(state: SharedState, name: str, created: int | None = None) -> Exemptions:
    """Once a request may be deleting a topic, the topic may be gone or stay unrepaired. That does not apply to a later
    topic of the same name.
    """
    # `name` is "orders-0/<topic id>", or "orders" for all of that name. `created` is needed if `state` lacks the topic.
    topic, requests = name, state.requests.deletions(name)
    if "/" in name:
        topic, topic_id = topic_of(name), topic_id_of(name)
        requests = (
            state.deletions(topic, topic_id)
            if created is None
            else state.requests.deletions_of(topic, topic_id, created)
        )
    return (Exemption(causes.DELETED_TOPIC, topic, request.invoked, END_OF_RUN) for request in requests)


def removed_topic(state: SharedState, name: str) -> Exemptions:
    """A broker may delete a log of a topic that the metadata removes, even before a controller reports that."""
    if name not in state.metadata.partitions:
        yield Exemption(causes.DELETED_TOPIC, key_of(name), 0, END_OF_RUN)


def unrenewed_epoch(state: SharedState, name: str, start: int) -> Exemptions:
    """ZooKeeper mode holds no elections in a topic that is being deleted, so a leader that restarts has an old ISR."""
    if state.timeline.header.zookeepers:
        for request in state.deletions(topic_of(name), topic_id_of(name)):
            yield Exemption(causes.DELETED_TOPIC, key_of(name), request.invoked, End(start))


def deletion_mark(state: SharedState, topic: str, topic_id: str) -> Exemptions:
    """ZooKeeper deletes a topic by its name, so an unfinished deletion can also remove the next topic of that name."""
    topic_ids = state.metadata.ids_of(topic)
    if topic_id in topic_ids:
        for former in topic_ids[: topic_ids.index(topic_id)][-1:]:
            if former in state.metadata.removed and state.may_keep_mark(former):
                yield from deleted_topic(state, topic)


def refused_tombstone(group: str, refusal: int) -> Exemptions:
    """The offset of a deleted topic stays if the coordinator's log has refused its tombstone."""
    yield Exemption(causes.DELETED_TOPIC, group, refusal, END_OF_RUN)


def hidden_offset(state: SharedState, answer: ev.OffsetsServed, topic: str) -> Exemptions:
    """A coordinator hides an offset that was committed for an earlier topic of the same name. Before 4.0, it also stops
    serving a deleted offset before it writes the tombstone.
    """
    requests = state.exchanges.waiting(ev.GroupRequest, answer.node, answer.key)
    if any(request.is_deletion for request in requests) or state.requests.deletions(topic):
        yield Exemption(causes.DELETED_TOPIC, answer.key, answer.index, End(answer.index))


def disordered_epochs(log: PartitionLedger) -> Exemptions:
    """After a leader has restarted and continued in its old epoch (ZooKeeper mode), epochs can decrease within a log,
    and Kafka's leader epoch cache drops entries.
    """
    for start in log.starts:
        if start.missing_in_epoch or (start.entries and start.entries[-1].epoch > start.epoch):
            yield Exemption(causes.RESUMED_EPOCH, log.key, start.event.index, END_OF_RUN)


def untraced_loss(key: str, sent: Event) -> Exemptions:
    """If a partition has lost a record, and the history does not show which leader lacked it, the order of its reads is
    not checked: clients may have read two different logs.
    """
    yield Exemption(causes.LOST_WITH_LOG, key, sent.index, END_OF_RUN)


def lost_records(
    state: SharedState, log: PartitionLedger, entries: Iterable[LogEntry], event: Event, is_by_design: bool = False
) -> Exemptions:
    """Once a checker has reported the loss of a record, other rules do not require that record."""
    for entry in entries:
        if (
            state.ledger.is_lost_by_design(log, entry, event)
            if is_by_design
            else not state.ledger.is_required(log, entry, event)
        ):
            loss = log.loss_of(entry)
            yield Exemption(causes.LOST_WITH_LOG, log.key, loss.start.event.index if loss else event.index, END_OF_RUN)


def abandoned_write(state: SharedState, key: str, records: Iterable[str]) -> Exemptions:
    """A producer's sequence may have a gap once a new leader lacks a record of its current or its previous write."""
    for log, entry in (place for record in records for place in state.ledger.written(key, record)):
        for start in (start for start in log.starts if start.follows(entry) and not start.holds(entry)):
            yield Exemption(causes.LOST_WITH_LOG, key, start.event.index, END_OF_RUN)


def overtaken_batch(state: SharedState, write: ev.Produce, failure: Event) -> Exemptions:
    """A write may time out if a leader that had no state for the producer accepted a later batch of that write before
    an earlier one (KAFKA-14359).
    """
    for append in (append for record in write.records[1:] for append in state.unchecked_batches.beginning_with(record)):
        if write.index < append.index < failure.index:
            yield Exemption(causes.OVERTAKEN_BATCH, write.key, append.index, End(failure.index))


def former_topic(state: SharedState, write: ev.Produce, refusal: Event) -> Exemptions:
    """A broker that still leads a deleted topic may refuse a producer's sequence, because it lacks what was written to
    a later leader or to a new topic of that name. The producer returns to this broker because it cannot compare the
    leader epochs of two topics.
    """
    written = [log for record in write.records for log, _ in state.ledger.written(write.key, record)]
    for name, log in state.ledger.partitions.items():
        is_former = log.key == write.key and name not in state.metadata.partitions
        epoch = write.leader_epoch if any(log is other for other in written) else NEVER
        if is_former and any(leader.running and leader.epoch < epoch for leader in log.leaders.values()):
            yield Exemption(causes.DELETED_TOPIC, write.key, write.index, End(refusal.index))


def shortened_log(log: PartitionLedger, committed: int, offset: int) -> Exemptions:
    """A log's end may be below an offset that was once committed, if the log has since lost records up to that offset,
    or its leader has restarted and continued in the same epoch.
    """
    for loss in log.losses():
        if committed < loss.start.event.index and any(entry.offset <= offset for entry in loss.entries):
            yield Exemption(causes.LOST_WITH_LOG, log.key, loss.start.event.index, END_OF_RUN)
    for start in log.starts:
        if start.resumed and committed < start.event.index:
            yield Exemption(causes.RESUMED_EPOCH, log.key, start.event.index, END_OF_RUN)


def unexposed_commit(
    state: SharedState, commit: ev.OffsetsAccepted | ev.Tombstone, offset: int, answer: ev.OffsetFetch
) -> Exemptions:
    """A fetch without requireStable may lack a commit, until its coordinator's high watermark has passed it."""
    passed = answer.index
    for position in state.timeline.earlier(answer.index, ev.LeaderStart, ev.HighWatermark, key=commit.partition):
        assert isinstance(position, ev.LeaderStart | ev.HighWatermark)
        is_leader = isinstance(position, ev.LeaderStart) or position.role == "leader"
        if is_leader and position.leader_epoch == answer.coordinator_epoch:
            if position.high_watermark <= offset:
                break
            passed = commit.index if isinstance(position, ev.LeaderStart) else position.index
    yield Exemption(causes.NOT_YET_DUE, commit.key, commit.index, End(passed))


def unwritten_log_start(state: SharedState, opened: ev.LogOpened, closed: Event) -> Exemptions:
    """Records that a replica deleted before its topic was tiered can return after a crash, until the broker has
    checkpointed its log start offsets.
    """
    timeline, node, key = state.timeline, opened.node, opened.key
    deletion = timeline.last(closed.index, ev.LogStart, node=node, key=key)
    if deletion is None or (isinstance(closed, ev.NodeStopped) and closed.how == "shutdown"):
        return
    known = timeline.last(deletion.index, ev.SettingsReceived, node=node, key=f"topic:{topic_of(key)}")
    if known is None or known.settings.get("remote.storage.enable") != "true":
        faults = [fault for fault in timeline.faults if node in fault.nodes and fault.time_us < closed.time_us]
        since_us = max([deletion.time_us, *(timeline.fault_end_us(fault) or 0 for fault in faults)])
        due_us = since_us + sum(timeline.header.timing.get(name, 0) for name in _UNTIL_CHECKPOINT)
        yield Exemption(causes.NOT_YET_DUE, key, deletion.index, End(time_us=due_us))


def missing_producer_id(state: SharedState, ongoing: ev.TxnStateWritten, broker: int, within_us: int) -> Exemptions:
    """An abort that needs a new producer id (KIP-890) waits until the broker can get a block from a controller."""
    timeline, header = state.timeline, state.timeline.header
    highest = int(header.properties.get("fencepost.producer.epoch.max", _MAX_PRODUCER_EPOCH))
    start = timeline.last(NOW, ev.NodeStarted, node=broker)
    promises = list(timeline.later(start.index if start else -1, ev.Promise, node=broker))
    block = next((promise for promise in reversed(promises) if promise.what == "producer id block"), None)
    is_used_up = block is None or any(
        promise.what == "producer id" and promise.promised[1] == block.promised[1] for promise in promises
    )
    if ongoing.producer_epoch < highest - 1:
        return
    if block is not None and not is_used_up:
        since_us = block.time_us
    else:
        settle_us = sum(header.recovery_us.get(part, 0) for part in ("connections", "quorum"))
        since_us = state.faults.ready_since(Needs((broker,), state.voters.counted, settle_us))
    yield Exemption(causes.POSTPONED, ongoing.key, ongoing.index, End(time_us=since_us + within_us))


def untruncated_loss(
    state: SharedState, partition: PartitionLedger, logs: Iterable[ReplicaLog], offset: int, now: Event
) -> Exemptions:
    """A replica may keep a lost record until it has fetched from the leader that began without it."""
    for log in (log for log in logs if not state.ledger.is_required(partition, log.entries[offset], now)):
        loss = partition.loss_of(log.entries[offset])
        if loss is None or log.entries[-1].epoch < loss.start.epoch + loss.start.resumed:
            yield Exemption(causes.LOST_WITH_LOG, partition.key, loss.start.event.index if loss else 0, End(now.index))


def forked_log(partition: PartitionLedger, offset: int) -> Exemptions:
    """Replicas may differ at the offsets that a leader has lost before it continued in its epoch (ZooKeeper mode)."""
    if (fork := partition.fork_at(offset)) is not None:
        yield Exemption(causes.LOST_WITH_LOG, partition.key, fork.start.event.index, END_OF_RUN)


def lost_or_forked(state: SharedState, partition: PartitionLedger, log: ReplicaLog, now: Event) -> Exemptions:
    """A replica that may be elected can lack a record whose loss has been reported, or a record at an offset where
    replicas may differ.
    """
    for entry in partition.missing(log):
        if (fork := partition.fork_behind(entry, log.entries)) is not None:
            yield Exemption(causes.LOST_WITH_LOG, partition.key, fork.start.event.index, END_OF_RUN)
        yield from lost_records(state, partition, (entry,), now)


def lost_tail(log: ReplicaLog, now: Event, leader: LeaderView | None = None) -> Exemptions:
    """A member of an ISR may lack the records that a disk fault destroyed, until it refetches them or leaves
    the ISR.
    """
    for fault in log.outstanding:
        if fault.exempt_in_committed_isr if leader is None else log.node in leader.exempt:
            yield Exemption(causes.NOT_YET_DUE, log.node, fault.event, End(now.index))


def reassigned_replica(
    state: SharedState, partition: PartitionLedger, leader: LeaderView, log: ReplicaLog, now: Event
) -> Exemptions:
    """A deposed leader's ISR may contain a replica that a reassignment has since deleted, or created again empty."""
    current = state.metadata.partitions.get(partition.name)
    # A broker that was down deletes the log when it starts, without a report.
    is_new = current and (log.deleted or (log.node in current.adding and log.node not in current.isr))
    if current and is_new and leader.epoch < current.leader_epoch:
        yield Exemption(causes.NOT_YET_DUE, log.node, leader.event, End(now.index))


def restored_replica(name: str, applied: ev.MetadataApplied) -> Exemptions:
    """A cancelled reassignment that would leave no ISR takes the first old replica, even if that one is fenced."""
    for _, _, fields in applied.records:  # Kafka's PartitionReassignmentRevert
        is_own = (fields.get("topic_id"), fields.get("partition")) == (topic_id_of(name), index_of(key_of(name)))
        if (
            is_own
            and fields.get("adding_replicas") == []
            and fields["replicas"]
            and fields["isr"] == fields["replicas"][:1]
        ):
            yield Exemption(causes.NO_CANDIDATE, fields["isr"][0], applied.index, End(applied.index))


def early_commit(
    state: SharedState,
    commit: ev.RaftHighWatermark,
    voters: tuple[int, ...],
    previous: ev.RaftHighWatermark | None,
    synced_end: int,
) -> Exemptions:
    """In some releases the only voter commits a batch before its fsync. Its earlier commits must be synced by then."""
    is_alone = state.timeline.header.only_voter_commits_early and voters == (commit.node,)
    if is_alone and (previous is None or previous.high_watermark <= synced_end):
        yield Exemption(causes.EARLY_COMMIT, commit.node, commit.index, End(commit.index))


def wiped_promise(loss: ev.DiskLost) -> Exemptions:
    """A server forgets its votes and its accepted epochs when its disk is wiped."""
    if loss.wiped:
        yield Exemption(causes.WIPED_DISK, loss.node, loss.index, End(loss.index))


def other_topic_id(
    state: SharedState, topic: str, earlier: ev.ConsumerRebalanced, later: ev.ConsumerRebalanced
) -> Exemptions:
    """The consumer protocol assigns by topic id, so two members may own the partitions of two topics of one name."""
    ids = {gain.topic_ids.get(topic) for gain in (earlier, later)}
    may_differ = len(ids) > 1
    changes = state.timeline.all(ev.ConsumerGroupChanged, key=later.key)
    # A classic member receives no topic ids. Its partitions can be of any id that the coordinator has had for this
    # topic since the member's epoch.
    if None in ids and changes:
        since = (change.topics for change in changes if change.group_epoch >= min(earlier.generation, later.generation))
        ids.update(topics[topic][0] for topics in since if topic in topics)
        may_differ = len(ids - {None}) > 1 or state.may_be_deleted(topic, earlier.index)
    if may_differ:
        for request in state.requests.deletions(topic):
            yield Exemption(causes.DELETED_TOPIC, later.key, request.invoked, End(later.index))


def missing_topic(state: SharedState, topic: str, since: int, now: Event) -> Exemptions:
    """A coordinator writes no marker to a topic that it may have seen as deleted during the transaction."""
    if state.may_be_deleted(topic, since):
        yield Exemption(causes.DELETED_TOPIC, topic, since, End(now.index))


def deleted_destination(
    state: SharedState, keys: Iterable[str], invocation: Event, failure: ev.TransactionalOperation
) -> Exemptions:
    """A transaction may fail if one of its topics may have been deleted, or if its producer's last batch went to a
    deleted topic of the same name.
    """
    appended = state.transaction_logs.appended_for(failure.key)
    for key in keys:
        batches = [each for each in appended if each.partition.key == key and each.verdict is None]
        earlier = sum(batch.event.index < invocation.index for batch in batches)
        was_removed = any(
            batch.partition.topic_id in state.metadata.removed for batch in batches[max(earlier - 1, 0) :]
        )
        if was_removed or state.may_be_deleted(topic_of(key), invocation.index):
            yield Exemption(causes.DELETED_TOPIC, failure.key, invocation.index, End(failure.index))


def first_attempts(transactional_id: str, last: Event) -> Exemptions:
    """A producer's first transactions after the faults may fail, while it finds its coordinator and its epoch."""
    yield Exemption(causes.NOT_YET_DUE, transactional_id, 0, End(last.index))


def removed_record(state: SharedState, key: str, record: str) -> Exemptions:
    """No read returns a record of a topic that has been deleted."""
    for log, _ in state.ledger.written(key, record):
        if (removal := state.metadata.removed.get(log.topic_id)) is not None:
            yield Exemption(causes.DELETED_TOPIC, key, removal.event, END_OF_RUN)


def abandoned_log(state: SharedState, log: PartitionLedger) -> Exemptions:
    """A transaction may stay open in a deleted topic, or in one whose deletion a failed node holds up."""
    if log.topic_id in state.metadata.removed or Survivors(state.timeline.header, state).not_deleted(log.name).reason:
        yield Exemption(causes.DELETED_TOPIC, log.key, 0, END_OF_RUN)
