"""The tolerances of the claims about a single controller and consistent metadata."""

from typing import Any

from written.partition_history import KEY, TOPIC, TOPIC_ID, PartitionHistory
from written.tolerated_history import SECOND, Cluster, checked
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.policy import causes
from fencepost.histories.event import FAULT, INFO, INVOKE, OK
from fencepost.histories.vocabulary import OBSERVATIONS
from tolerances.tolerance_pairs.pair import pair

MATCHES = "MetadataMatchesRecords"
EXISTS = "NamedStateExists"
ACL = {"principal": "User:a", "operation": "WRITE", "permission": "DENY"}
ACL_RECORD = "AccessControlEntryRecord", {**ACL, "resource_type": "topic", "resource_name": TOPIC}
RESOURCE = f"topic:{TOPIC}"


@pair(causes.WIPED_DISK, "ElectionSafety")
def second_leader_after_a_forgotten_vote(is_wrong):
    """Outside: the wiped voter had not voted for the first leader."""
    history = WrittenHistory()
    for voter in (1, 2):
        history.state(voter, "unattached", 5)
        history.vote(voter, 1, 5)
    history.state(1, "leader", 5, 1)
    history.lose_power(3 if is_wrong else 2, "quorum-state", wiped=True)
    for voter in (2, 3):
        history.vote(voter, 3, 5)
    history.state(3, "leader", 5, 3)
    return checked(history.header, history.recorder.events, "raft-elections")


@pair(causes.WIPED_DISK, "MonotonicEpoch")
def epoch_after_a_wiped_disk(is_wrong):
    """Outside: it goes back once more after the start."""
    history = WrittenHistory()
    history.state(2, "unattached", 5)
    history.lose_power(2, "quorum-state", wiped=True)
    for epoch in (4, 3 if is_wrong else 4):
        history.state(2, "unattached", epoch)
    return checked(history.header, history.recorder.events, "raft-elections")


@pair(causes.WIPED_DISK, "NoSplitBrain")
def second_controller_after_a_forgotten_epoch(is_wrong):
    """Outside: the wiped voter had never been in the later epoch."""
    history = WrittenHistory()
    history.state(2, "follower", 4 if is_wrong else 5)
    history.high_watermark(3, 8, 5, "leader")
    history.lose_power(2, "quorum-state", wiped=True)
    history.state(2, "follower", 4)
    history.append(1, 4, (7, 4, "late"))
    history.high_watermark(1, 8, 4, "leader")
    return checked(history.header, history.recorder.events, "split-brain")


# --- ACLs -------------------------------------------------------------------------------------------------------------


def written_despite_acl(history: Cluster, applied_by: tuple[int, ...], checker: str) -> list[Result]:
    history.header |= {"principals": ["User:a"], "observations": list(OBSERVATIONS), "recovery_us": {"connections": 0}}
    history.commit(ACL_RECORD)
    history.asks("create-acl", RESOURCE, ACL, OK, ACL)
    for broker in applied_by:
        history.observe("metadata-applied", broker, None, {"end_offset": history.offset, "role": "broker"})
    history.asks("produce", KEY, {"records": ["x"], "acks": 1})
    return checked(history.header, history.events, checker)


def with_unanswered_deletion(resource: str) -> Cluster:
    history = Cluster()
    history.asks("delete-acl", resource, ACL, INFO, ACL, process=5)
    return history


@pair(causes.NOT_OBSERVED, "AclsConsulted")
def acl_that_may_be_deleted(is_wrong):
    """Outside: the unanswered deletion names another topic."""
    history = with_unanswered_deletion("topic:audit" if is_wrong else RESOURCE)
    return written_despite_acl(history, (1, 2, 3), "consulted-acls")


@pair(causes.NOT_YET_DUE, "AclsConsulted")
def acl_that_a_broker_lacks(is_wrong):
    """Outside: the last broker has applied it too."""
    return written_despite_acl(Cluster(), (1, 2, 3) if is_wrong else (1, 2), "consulted-acls")


@pair(causes.NOT_OBSERVED, "AclEnforced")
def decision_without_an_offset(is_wrong):
    """Outside: the broker says which ACLs it has applied."""
    history = Cluster()
    history.commit(ACL_RECORD)
    history.observe(
        "authorised", 1, RESOURCE, {**ACL, "allowed": True, "metadata_offset": history.offset if is_wrong else 0}
    )
    return checked(history.header, history.events, "authorisation")


@pair(causes.NOT_OBSERVED, "CommittedMetadataRead")
def read_of_an_earlier_release(is_wrong):
    """A ZooKeeper-mode broker lists an unknown topic. Outside: the history has the updates that brokers accept."""
    history = Cluster(mode="zk", zookeepers=[201], observations=observations(is_wrong))
    history.asks("describe-topics", None, {}, OK, {"topics": {"a": "id"}, "node": 1, "offset": -1})
    history.observe("derived-state", 1, None, {"what": "metadata cache", "rows": {}})
    return checked(history.header, history.events, "broker-caches")


def observations(are_all: bool) -> list[str]:
    """Return the observations of this release, or those of an earlier one."""
    return [name for name in OBSERVATIONS if are_all or name not in ("update-accepted", "forward-answered")]


@pair(causes.NOT_OBSERVED, "AcknowledgedMetadataWrite")
def voter_change_of_an_earlier_release(is_wrong):
    """Outside: the history would show the committed voters."""
    history = WrittenHistory(observations=observations(is_wrong))
    for phase in (INVOKE, OK):
        history.client(phase, "add-controller", "4", {"directory": "d"})
    return checked(history.header, history.recorder.events, "metadata-entries")


@pair(causes.NOT_OBSERVED, "MetadataWritesLinearizable")
def acl_that_an_application_may_have_created(is_wrong):
    """Outside: the history would show the application's request."""
    history = WrittenHistory(observations=observations(is_wrong), application={})
    history.applied(1, 1, "d", (0, *ACL_RECORD))
    return checked(history.header, history.recorder.events, "metadata-entries")


@pair(causes.NOT_OBSERVED, "MetadataWritesLinearizable")
def added_partition_without_an_older_one(is_wrong):
    """Outside: partition 0 has a state, and another replication factor."""
    history = WrittenHistory(observations=list(OBSERVATIONS), mode="zk", zookeepers=[1])
    history.client(INVOKE, "create-topic", "b", {"assignments": [[11, 12]]}, 1)
    history.applied(1, 1, "", (0, "TopicRecord", {"name": "b", "topic_id": "u"}))
    history.client(INVOKE, "create-partitions", "b", {"count": 2}, 2)
    state = {"topic_id": "u", "isr": [11], "leader": 11, "leader_epoch": 0, "partition_epoch": 0}
    for offset, (number, replicas) in enumerate([(0, [11, 12])] * is_wrong + [(1, [11])], 1):
        history.applied(
            1, offset + 1, "", (offset, "PartitionRecord", state | {"partition": number, "replicas": replicas})
        )
    return checked(history.header, history.recorder.events, "metadata-entries")


@pair(causes.NOT_OBSERVED, MATCHES)
def snapshot_of_an_earlier_release(is_wrong):
    """Outside: the history has its content."""
    history = with_topic(observations=observations(is_wrong))
    history.observe("raft-snapshot-created", 1, {"end_offset": 2})
    if is_wrong:
        history.observe("derived-state", 1, {"what": "snapshot", "offset": 2, "rows": {}})
    return checked(history.header, history.recorder.events, "derived-images")


# --- images and caches ------------------------------------------------------------------------------------------------

SETTING = {"resource_type": "topic", "resource_name": "a", "name": "retention.ms", "value": "5"}
ROWS = {"topic/a": "id", "topic name/id": "a", "partition count/id": 1, "replicas/a-0/id": [[11], [], []]}


def with_topic(**header: Any) -> WrittenHistory:
    history = WrittenHistory(**header)
    state = {"replicas": [11], "isr": [11], "leader": 11, "leader_epoch": 0, "partition_epoch": 0}
    state |= {"adding_replicas": [], "removing_replicas": [], "leader_recovery_state": "RECOVERED"}
    topic = 0, "TopicRecord", {"name": "a", "topic_id": "id"}
    history.applied(1, 2, "d", topic, (1, "PartitionRecord", {"topic_id": "id", "partition": 0, **state}))
    return history


def with_empty_image(history: WrittenHistory, end_offset: int, digest: str) -> list[Result]:
    history.applied(11, end_offset, digest, role="broker")
    history.observe("derived-state", 11, {"what": "image", "offset": end_offset, "rows": {}})
    return checked(history.header, history.recorder.events, "derived-images")


def with_final_cache(history: WrittenHistory, rows: dict[str, Any]) -> list[Result]:
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": rows}, at_us=9 * SECOND)
    history.fault("quiet-end", {"nodes": {}})
    return checked(history.header, history.recorder.events, "derived-caches")


@pair(causes.NOT_OBSERVED, MATCHES)
def image_ahead_of_the_controllers(is_wrong):
    """Outside: a controller has reported all of its records."""
    return with_empty_image(with_topic(), 2 if is_wrong else 3, "e")


@pair(causes.QUORUM_WIPED, MATCHES)
def image_of_two_branches(is_wrong):
    """It mixes forgotten and new records. Outside: it has those of one branch."""
    history = with_topic(beyond=["disk-loss"])
    history.lose_power(1, "__cluster_metadata-0", from_offset=0, wiped=True)
    return with_empty_image(history, 2, "d" if is_wrong else "mixed")


@pair(causes.NODE_MISSING, MATCHES)
def cache_of_a_failed_broker(is_wrong):
    """Outside: another broker has failed."""
    history = with_topic(mode="zk")
    history.fault("heal", {"outside": [12 if is_wrong else 11]})
    return with_final_cache(history, {})


@pair(causes.NODE_MISSING, MATCHES)
def half_migrated_cache_of_a_failed_broker(is_wrong):
    """It lists a broker that the quorum does not know. Outside: another broker has failed."""
    history = with_topic(mode="migration", zookeepers=[201], observations=list(OBSERVATIONS))
    history.observe("migration-state", 1, {"state": "BECOME_CONTROLLER"}, leader_epoch=1)
    history.fault("heal", {"outside": [12 if is_wrong else 11]})
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": {"broker/13": -1}}, at_us=9 * SECOND)
    history.fault("quiet-end", {"nodes": {}}, at_us=9 * SECOND)
    return checked(history.header, history.recorder.events, "broker-caches")


@pair(causes.MAJORITY_LOST, MATCHES)
def cache_without_an_ensemble(is_wrong):
    """Outside: a majority of the ZooKeeper servers is left."""
    history = with_topic(mode="zk", zookeepers=[1, 2, 3])
    history.fault("heal", {"outside": [2] if is_wrong else [2, 3]})
    return with_final_cache(history, {})


@pair(causes.DELETED_TOPIC, MATCHES)
def cache_during_a_deletion(is_wrong):
    """Outside: another topic is being deleted."""
    history = with_topic(mode="zk")
    history.client(INVOKE, "delete-topic", "b" if is_wrong else "a", {})
    return with_final_cache(history, {})


@pair(causes.NOT_OBSERVED, MATCHES)
def setting_without_a_notification(is_wrong):
    """Its writer may have died before it notified. Outside: a later change of it was acknowledged."""
    history = with_topic(mode="zk")
    for offset, outcome in enumerate([INFO, OK] if is_wrong else [INFO], start=2):
        setting = {**SETTING, "value": str(offset)}
        history.client(INVOKE, "alter-config", "a", setting)
        history.applied(1, offset + 1, "e", (offset, "ConfigRecord", setting))
        if outcome == OK:
            history.observe("zk-committed", 1, {"zxid": offset, "znodes": {}, "announces": ["/config/topics/a"]})
        history.client(outcome, "alter-config", "a", setting)
    return with_final_cache(history, ROWS)


@pair(causes.DELETED_TOPIC, "MetadataArrivesWhole")
def topic_that_is_not_migrated(is_wrong):
    """Outside: another topic is being deleted."""
    history = with_topic(mode="migration", zookeepers=[1], controllers=[101])
    history.client(INVOKE, "delete-topic", "b" if is_wrong else "a", {})
    history.observe("migration-claimed", 101, {"next_offset": 2, "epoch_start_offset": 0})
    history.applied(101, 1, "q", (0, "ZkMigrationStateRecord", {"zk_migration_state": 1}))
    return checked(history.header, history.recorder.events, "migration-hand-over")


@pair(causes.DELETED_TOPIC, "FailoverRemovesDeadBrokers")
def dead_broker_in_a_deleted_topic(is_wrong):
    """Outside: another topic is being deleted."""
    history = Cluster(mode="zk")
    history.add(INVOKE, "delete-topic", process=9, key="audit" if is_wrong else TOPIC, value={})
    history.commit(("UnregisterBrokerRecord", {"broker_id": 3}))
    for f in ("controller-claimed", "controller-ready"):
        history.observe(f, 1, None, {"next_offset": history.offset}, controller_epoch=2)
    return checked(history.header, history.events, "zk-failover")


# --- replicas and coordinators ----------------------------------------------------------------------------------------


def ends_without_log(history: Cluster, wait_s: int = 3, checker: str = "named-state") -> list[Result]:
    broker = {"state": "RUNNING", "broker_epoch": 1, "logs": []}
    history.add(FAULT, "quiet-end", value={"nodes": {"2": {"broker": broker}}})
    history.wait(wait_s)
    return checked(history.header, history.events, checker)


@pair(causes.RESUMED_EPOCH, "LogStateMatchesLog")
def epoch_cache_after_a_resumed_epoch(is_wrong):
    """The leader restarts without a record of its epoch, and its cache is empty. Outside: it has kept that record."""
    history = Cluster(mode="zk", observations=list(OBSERVATIONS))
    history.everyone_writes(0, "late")
    history.dies(1, lost_from=None if is_wrong else history.ends[1] - 1)
    history.leads(1, 0, (1, 2, 3))
    history.about("derived-state", 1, {"what": "log", "epochs": []})
    return checked(history.header, history.events, "derived-from-logs")


@pair(causes.NODE_MISSING, EXISTS)
def log_of_a_failed_broker(is_wrong):
    """Outside: another broker has failed."""
    history = Cluster()
    history.add(FAULT, "heal", value={"outside": [3 if is_wrong else 2]})
    return ends_without_log(history)


@pair(causes.NODE_MISSING, EXISTS)
def log_of_a_fenced_broker(is_wrong):
    """Outside: another broker is fenced."""
    history = Cluster()
    history.commit(history.unfence(3 if is_wrong else 2, fenced=True))
    return ends_without_log(history)


@pair(causes.DELETED_TOPIC, EXISTS)
def log_during_a_deletion(is_wrong):
    """Outside: another topic is being deleted."""
    history = Cluster(mode="zk")
    history.add(INVOKE, "delete-topic", process=9, key="audit" if is_wrong else TOPIC, value={})
    return ends_without_log(history)


@pair(causes.NOT_YET_DUE, EXISTS)
def log_of_a_new_partition(is_wrong):
    """Outside: a second later."""
    return ends_without_log(Cluster(), 1 if is_wrong else 0)


@pair(causes.DELETED_TOPIC, EXISTS)
def log_deleted_before_the_report(is_wrong):
    """The broker learns of a removal before a controller reports it. Outside: the topic is never removed."""
    history = Cluster()
    history.about("replica-stopped", 2, {"deleted": True}, leader_epoch=0)
    history.commit(("RemoveTopicRecord", {"topic_id": "audit" if is_wrong else TOPIC_ID}))
    return checked(history.header, history.events, "named-state")


@pair(causes.NOT_YET_DUE, EXISTS)
def log_deleted_in_an_unreported_epoch(is_wrong):
    """Outside: in the last epoch that a controller has reported."""
    history = Cluster()
    history.about("replica-stopped", 2, {"deleted": True}, leader_epoch=0 if is_wrong else 1)
    return checked(history.header, history.events, "named-state")


@pair(causes.NODE_MISSING, "CoordinatorResigns")
def groups_on_a_failed_broker(is_wrong):
    """It does not unload them. Outside: another broker has failed."""
    history = Cluster()
    history.observe("coordinator-loaded", 1, KEY, {}, coordinator_epoch=0)
    history.follows(1, 2, 1)
    history.add(FAULT, "heal", value={"outside": [3 if is_wrong else 1]})
    return ends_without_log(history, checker="unfinished-work")


@pair(causes.QUORUM_WIPED, "MetadataChangeRequested")
def change_on_forgotten_metadata(is_wrong):
    """Outside: a voter that was not wiped continues its log."""
    history = WrittenHistory(observations=list(OBSERVATIONS), asked=["wiped-disk"])
    old = [0, "TopicRecord", {"name": "a", "topic_id": "t"}]
    new = [int(is_wrong), "ProducerIdsRecord", {"broker_id": 11, "next_producer_id": 1000}]
    for epoch, record in enumerate([old, new]):
        value = {"end_offset": record[0] + 1, "digest": str(epoch), "role": "controller", "records": [record]}
        history.observe("metadata-applied", 1 if is_wrong else 1 + epoch, value, leader_epoch=epoch)
        history.lose_power(2, "__cluster_metadata-0", from_offset=0, wiped=True)
    return checked(history.header, history.recorder.events, "requested-records")


@pair(causes.NOT_OBSERVED, "NoSupersededRole")
def append_of_a_deposed_leader_without_a_heartbeat(is_wrong):
    """Whole Kafka's broker 1 appends after its role has ended. Outside: its heartbeat has shown that it knows."""
    history = PartitionHistory(target="kafka", observations=list(OBSERVATIONS))
    history.leads(1, 0, (1, 2, 3))
    history.commit(history.change((2, 3), 2))
    heartbeat = {"request": 1, "api": "heartbeat", "from": 1, "metadata_offset": history.offset - 1 if is_wrong else -1}
    history.observe("controller-request", 101, None, heartbeat)
    history.writes(1, 0, "r0", role="leader")
    return checked(history.header, history.events, "superseded-roles")
