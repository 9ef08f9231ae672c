"""The tolerances of the claim that no committed offset is lost."""

from typing import Any

from written.checked_history import results_of
from written.coordinator_history import PLACE, Coordinator
from written.partition_history import KEY, TOPIC, TOPIC_ID, PartitionHistory
from written.real_history import ClientHistory
from written.tolerated_history import OFFSETS, SECOND, Cluster, checked

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.metadata.client_epochs import ClientEpochs
from fencepost.checkers.kafka.offsets.generations import Generations
from fencepost.checkers.policy import causes
from fencepost.histories.event import FAIL, INVOKE, OBSERVE, OK
from fencepost.histories.vocabulary import OBSERVATIONS
from tolerances.tolerance_pairs.pair import pair

READABLE = "CommittedOffsetReadable"
HOME = f"{OFFSETS}-0"


class Group(Cluster):
    """Broker 1 coordinates the group g in epoch 0. Only broker 2 is in sync with it."""

    def __init__(self, **header: Any) -> None:
        super().__init__(timing={"offsets_retention_us": SECOND}, **{"observations": list(OBSERVATIONS), **header})
        self.records = 0
        self.create(OFFSETS)
        self.commit(self.change((1, 2), topic_id=OFFSETS))
        self.coordinates(1, 0, [1, 2])

    def at_home(self, f: str, node: int, epoch: int = 0, **value: Any) -> None:
        epochs = dict.fromkeys(("leader_epoch", "partition_epoch", "coordinator_epoch"), epoch)
        self.observe(f, node, HOME, {"topic_id": OFFSETS, **value}, **epochs)

    def coordinates(self, node: int, epoch: int, isr: list[int]) -> None:
        self.at_home("leader-start", node, epoch, isr=isr, high_watermark=0, min_isr=2)
        self.at_home("coordinator-loaded", node, epoch, loaded_to=self.records)

    def accepts(self, offset: int, nodes: tuple[int, ...] = (1, 2), f: str = "offset-commit-accepted") -> None:
        for node in nodes:
            self.at_home("log-append", node, base_offset=self.records, records=[f"g/{KEY}={offset}"])
        value = {"offsets": {KEY: offset}, "record_offsets": {KEY: self.records}, "partition": HOME}
        sender = {"member": "", "instance": None, "current_member_of_instance": None}
        self.observe(f, 1, "g", value | sender, generation=-1, current_generation=0, coordinator_epoch=0)
        self.records += 1
        self.at_home("high-watermark", 1, high_watermark=self.records, role="leader")

    def commits(self, offset: int, nodes: tuple[int, ...] = (1, 2)) -> None:
        value = {"offsets": {KEY: offset}, "record_offset": self.records}
        self.add(INVOKE, "commit-offsets", process=1, key="g", value=value)
        self.accepts(offset, nodes)
        self.completes("commit-offsets", "g", OK, value, 1, coordinator_epoch=0)

    def fetches(self, offset: int, epoch: int = 0, f: str = "final-offsets", is_stable: bool = True) -> None:
        request = {"partitions": [KEY], "require_stable": is_stable}
        self.asks(f, "g", request, OK, {"offsets": {KEY: offset}}, 2, coordinator_epoch=epoch)

    def tombstone(self, f: str = "offset-deleted", of: str = KEY, error: str | None = None) -> None:
        value = {"of": of, "partition": HOME, "record_offset": self.records, "why": "topic"}
        self.add(OBSERVE, f, node=1, key="g", value=value, error=error, coordinator_epoch=0)
        self.records += 1

    def deletes_topic(self) -> None:
        self.asks("delete-topic", TOPIC, {}, result={"topic_id": TOPIC_ID})
        self.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
        self.observe("deletion-received", 1, TOPIC)

    def checked(self, *names: str) -> list[Result]:
        return checked(self.header, self.events, *(names or ("committed-offsets", "offset-deletions")))


class TappedGroup(Group):
    """The same on whole Kafka."""

    def __init__(self) -> None:
        super().__init__(target="kafka")

    def acknowledges(self, offset: int, nodes: tuple[int, ...] = (1, 2)) -> None:
        self.accepts(offset, nodes)
        place = {"base_offset": self.records - 1, "end_offset": self.records}
        self.at_home("produce-answered", 1, **place, records=[f"g/{KEY}={offset}"])

    def serves(self, offset: int, node: int = 1, leader_epoch: int = -1) -> None:
        value = {"partition": HOME, "offsets": {KEY: offset}, "leader_epochs": {KEY: leader_epoch}}
        self.observe("offsets-served", node, "g", value | {"require_stable": True, "asked_before": len(self.events)})


@pair(causes.DELETED_TOPIC, READABLE)
def served_without_the_offset_of_a_deleted_topic(is_wrong):
    """Outside: another topic was deleted."""
    history = TappedGroup()
    history.acknowledges(5)
    history.asks("delete-topic", "audit" if is_wrong else TOPIC, {}, result={})
    history.serves(-1)
    return history.checked("served-offsets")


@pair(causes.NOT_OBSERVED, "OnlyCommittedOffsetsFetched")
def served_from_a_loaded_log(is_wrong):
    """Broker 2 lacks the commit. Outside: the coordinator has written it since its load."""
    history = TappedGroup()
    history.accepts(5, (1,))
    if not is_wrong:
        history.coordinates(1, 1, [1, 2])
    history.serves(5)
    return history.checked("served-offsets")


@pair(causes.LOST_WITH_LOG, READABLE)
def commit_lost_in_an_unclean_election(is_wrong):
    """The winner has the commit of 5, but not that of 7. Outside: it returns neither."""
    history = Group()
    history.commits(5, (1, 2, 3))
    history.commits(7)
    history.add(INVOKE, "elect-leader", process=9, key=HOME, value={"election_type": "unclean"})
    history.elects_uncleanly(3, OFFSETS)
    history.coordinates(3, 1, [3])
    history.fetches(-1 if is_wrong else 5, epoch=1)
    return history.checked()


@pair(causes.NOT_YET_DUE, READABLE)
def unstable_fetch_from_a_new_coordinator(is_wrong):
    """It may lag while the high watermark does. Outside: after the high watermark has caught up."""
    history = Group()
    history.commits(5)
    history.commits(7)
    history.coordinates(2, 1, [1, 2])
    history.at_home("high-watermark", 2, 1, high_watermark=2 if is_wrong else 1, role="leader")
    history.fetches(5, epoch=1, f="fetch-offsets", is_stable=False)
    return history.checked()


@pair(causes.NOT_YET_DUE, READABLE)
def older_commits_of_a_new_coordinator(is_wrong):
    """Its high watermark covers the commit of 5, but not that of 7. Outside: it returns neither."""
    history = Group()
    history.commits(5)
    history.commits(7)
    history.coordinates(2, 1, [1, 2])
    history.at_home("high-watermark", 2, 1, high_watermark=1, role="leader")
    history.fetches(-1 if is_wrong else 5, epoch=1, f="fetch-offsets", is_stable=False)
    return history.checked()


def _fetch_after_compaction(compacted_on: int, high_watermark: int, is_stable: bool = False):
    history = Group()
    history.commits(5)
    history.commits(7)
    history.at_home("log-compacted", compacted_on, 0, end_offset=2, removed=[0])
    history.coordinates(2, 1, [1, 2])
    history.at_home("high-watermark", 2, 1, high_watermark=high_watermark, role="leader")
    history.fetches(-1, epoch=1, f="fetch-offsets", is_stable=is_stable)
    return history.checked()


@pair(causes.NOT_YET_DUE, READABLE)
def compacted_commit_below_a_stale_high_watermark(is_wrong):
    """Only the commit of 7 is left, above the high watermark. Outside: the high watermark has passed it."""
    return _fetch_after_compaction(2, 2 if is_wrong else 1)


@pair(causes.NOT_YET_DUE, READABLE)
def commit_that_the_coordinator_has_compacted(is_wrong):
    """Outside: only another replica has."""
    return _fetch_after_compaction(1 if is_wrong else 2, 1)


@pair(causes.NOT_YET_DUE, READABLE)
def compacted_commit_and_an_unstable_fetch(is_wrong):
    """Outside: the fetch has requireStable."""
    return _fetch_after_compaction(2, 1, is_stable=is_wrong)


@pair(causes.DELETED_TOPIC, "DeletionRequested")
def offset_deleted_with_its_topic(is_wrong):
    """Outside: it was committed after the coordinator had learned of the deletion."""
    history = Group(mode="zk")
    history.commits(5)
    history.deletes_topic()
    if is_wrong:
        history.commits(7)
    history.tombstone()
    history.fetches(-1)
    return history.checked()


@pair(causes.DELETED_TOPIC, READABLE)
def deleted_offset_in_an_old_history(is_wrong):
    """That has no tombstones, and no final read. Outside: another topic was deleted."""
    history = Group(observations=["offset-commit-accepted", "coordinator-loaded"])
    history.commits(5)
    history.asks("delete-topic", "audit" if is_wrong else TOPIC, {}, result={})
    history.fetches(-1, f="fetch-offsets")
    return history.checked("committed-offsets")


@pair(causes.AFTER_FINAL_READ, READABLE)
def commit_after_the_final_read(is_wrong):
    """Outside: the read began after the acknowledgement."""
    history = Group()
    history.fetches(-1)
    history.commits(5)
    if is_wrong:
        history.fetches(-1)
    return history.checked()


@pair(causes.NO_FINAL_READ, READABLE)
def group_without_final_read(is_wrong):
    """Outside: an earlier fetch misses the commit."""
    history = Group(final_offsets={})
    history.commits(5)
    history.fetches(-1 if is_wrong else 5, f="fetch-offsets")
    history.commits(7)
    return history.checked()


@pair(causes.DELETED_TOPIC, "DeletedOffsetStaysDeleted")
def refused_tombstone(is_wrong):
    """The offset of a deleted topic stays if the log refuses its tombstone. Outside: it refused that of another."""
    history = Group()
    history.commits(5)
    history.deletes_topic()
    history.about("replica-stopped", 1, {"deleted": True}, leader_epoch=0)
    history.tombstone(of="orders-1" if is_wrong else KEY, error="COORDINATOR_NOT_AVAILABLE")
    history.fetches(5)
    return history.checked("offset-deletions")


@pair(causes.NOT_OBSERVED, "DeletedOffsetStaysDeleted")
def deletion_on_a_migrating_broker(is_wrong):
    """It may keep the topic's offsets. Outside: only another broker has joined the migration."""
    history = Group()
    history.commits(5)
    history.observe("migration-step", 1, None, {"step": "hybrid", "node": 2 if is_wrong else 1})
    history.deletes_topic()
    history.about("replica-stopped", 1, {"deleted": True}, leader_epoch=0)
    history.fetches(5)
    return history.checked("offset-deletions")


@pair(causes.NOT_OBSERVED, "CommitAppendedAsSent")
def partly_refused_commit(is_wrong):
    """Nothing is appended. Outside: the response accepts all offsets."""
    history = Group(observations=[name for name in OBSERVATIONS if name != "controller-request"])
    request = {"request": 1, "api": "commit", "member": "", "instance": None, "offsets": {KEY: 5}}
    history.observe("group-request", 1, "g", request)
    history.observe("group-response", 1, "g", {"request": 1, "partial": not is_wrong})
    return history.checked("commit-requests")


@pair(causes.NOT_OBSERVED, "OffsetKeptForRetention")
def expiry_without_a_commit(is_wrong):
    """The log shows no commit to count from. Outside: it shows one of a transaction."""
    history = Group()
    if is_wrong:
        history.accepts(5, f="txn-offsets-accepted")
    history.tombstone("offset-expired")
    return history.checked("commit-requests")


@pair(causes.NOT_YET_DUE, "GroupStateMatchesLog")
def groups_of_a_deleted_log(is_wrong):
    """A coordinator still has a group when its replica is deleted. Outside: also after its next election."""
    history = Group()
    history.at_home("log-opened", 1, end_offset=0, high_watermark=0)
    history.at_home("replica-stopped", 1, deleted=True)
    history.at_home("coordinator-loaded", 1, loaded_to=0)  # this election had waited in its queue
    if is_wrong:
        history.coordinates(1, 1, [1, 2])
    history.at_home("derived-state", 1, what="groups", offset=0, rows={"group/g": []})
    return history.checked("derived-from-logs")


def written_to_zookeeper(history: Cluster, offset: int, zxid: int) -> None:
    value = {"store": "zookeeper", "session": 11, "offsets": {KEY: offset}, "zxid": zxid}
    history.observe("offset-commit-accepted", 201, "g", value)


@pair(causes.NOT_OBSERVED, "CommittedOffsetNeverOverwrittenByStaleGeneration")
def write_of_an_unknown_session(is_wrong):
    """It may be the owner's. Outside: it is the offset that another consumer is committing."""
    history = Cluster(mode="zk")
    history.observe("partition-owned", 201, "g", {"partition": KEY, "owner": "c2", "session": 12})
    history.add(INVOKE, "commit-offsets", process=1, key="g", value={"offsets": {KEY: 5}, "member": "c1"})
    written_to_zookeeper(history, 5 if is_wrong else 6, zxid=2)
    return checked(history.header, history.events, "offset-owners")


@pair(causes.NOT_YET_DUE, "OffsetStoresAgree")
def lagging_zookeeper_server(is_wrong):
    """It has not applied the commit. Outside: it has."""
    history = Cluster(mode="zk")
    written_to_zookeeper(history, 7, zxid=2)
    found = {"stores": {"kafka": {KEY: 7}, "zookeeper": {KEY: 5}}, "zxids": {KEY: 2 if is_wrong else 1}}
    history.asks("fetch-offsets", "g", {"require_stable": True}, OK, found)
    return checked(history.header, history.events, "offset-owners")


# --- writes that wait in a batch --------------------------------------------------------------------------------------


def commit_across_a_rebalance(is_wrong: bool) -> Coordinator:
    history = Coordinator()
    history.begin(1)
    decided_us = history.now_us
    history.remove("old", "left")
    history.begin(2, "new")
    history.commit(1, batched_us=history.now_us + 1 if is_wrong else decided_us)
    return history


@pair(causes.NOT_OBSERVED, "CommittedOffsetNeverOverwrittenByStaleGeneration")
def commit_of_a_member_that_left_during_its_batch(is_wrong):
    """Outside: the coordinator decided after the rebalance."""
    history = commit_across_a_rebalance(is_wrong)
    return results_of(history.header, history.recorder.events, Generations)


@pair(causes.NOT_OBSERVED, "NoStaleAuthority")
def commit_of_a_generation_that_ended_during_its_batch(is_wrong):
    """Outside: the coordinator decided after the rebalance."""
    history = commit_across_a_rebalance(is_wrong)
    return results_of(history.header, history.recorder.events, ClientEpochs)


@pair(causes.NOT_OBSERVED, "NoStaleAuthority")
def marker_of_a_producer_that_may_have_expired(is_wrong):
    """Outside: it was idle for a microsecond less."""
    real = {"target": "kafka", "observations": ["log-append", "metadata-applied"]}
    history = PartitionHistory(properties={"producer.id.expiration.ms": "2000"}, **real)
    for offset, coordinator_epoch in enumerate((4, 3)):
        batch = {"base_offset": offset, "records": [f"r{offset}"], "role": "leader", "producer": [7, 2, -1]}
        history.about("log-append", 1, batch | {"marker": ["COMMIT", coordinator_epoch]}, leader_epoch=0)
    history.events[-1] = history.events[-1]._replace(time_us=history.events[-2].time_us + 2_000_000 - is_wrong)
    return results_of(history.header, history.events, ClientEpochs)


@pair(causes.NOT_OBSERVED, "OffsetInUseNeverExpires")
def tombstone_of_a_group_that_was_joined_during_its_batch(is_wrong):
    """Outside: the coordinator decided after the join."""
    history = Coordinator()
    history.begin(1)
    history.decide("offset-expired", 1, of=None, **PLACE, batched_us=history.now_us + is_wrong)
    return results_of(history.header, history.recorder.events, Generations)


def _stale_on_real_brokers(history: ClientHistory, is_stable: bool) -> list[Result]:
    history.ask("fetch-offsets", "g", {"partitions": [KEY], "require_stable": is_stable}, {"offsets": {KEY: -1}})
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: 3}})
    return checked(history.header, history.recorder.events, "kept-offsets")


@pair(causes.NOT_YET_DUE, "CommittedOffsetReadable")
def fetch_on_real_brokers_soon_after_the_commit(is_wrong):
    """Outside: it begins 6 s after the commit."""
    history = ClientHistory()
    history.commit(3)
    history.wait(4 + is_wrong)
    return _stale_on_real_brokers(history, is_stable=False)


@pair(causes.NOT_OBSERVED, "CommittedOffsetReadable")
def failed_fetch_on_real_brokers(is_wrong):
    """Outside: it succeeds."""
    history = ClientHistory()
    history.commit(3)
    answer = {"offsets": {KEY: -1}} if is_wrong else {}
    history.ask("fetch-offsets", "g", {"partitions": [KEY]}, answer, type_=OK if is_wrong else FAIL)
    return checked(history.header, history.recorder.events, "kept-offsets")


@pair(causes.NOT_OBSERVED, "CommittedOffsetReadable")
def start_of_a_real_consumer_that_commits_automatically(is_wrong):
    """Outside: the history has all commits."""
    history = ClientHistory(clients=[1001, 1002], consumer_properties={"enable.auto.commit": str(not is_wrong).lower()})
    history.poll((0, "a"), (1, "b"))
    history.commit(2)
    history.wait(6)
    history.ask("poll", None, {"group": "g"}, {"records": {KEY: [[1, "b"]]}}, process=1)
    return checked(history.header, history.recorder.events, "kept-offsets")


@pair(causes.NOT_OBSERVED, "AcknowledgedMetadataWrite")
def failed_read_of_settings_on_real_brokers(is_wrong):
    """Outside: its error says that the topic does not exist."""
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {})
    history.wait(6)
    error = "UNKNOWN_TOPIC_OR_PARTITION" if is_wrong else "REQUEST_TIMED_OUT"
    history.ask("describe-config", "t", {}, {}, type_=FAIL, error=error)
    return checked(history.header, history.recorder.events, "kept-metadata")


@pair(causes.POSTPONED, "CommittedOffsetReadable")
def fetch_on_real_brokers_after_a_kill(is_wrong):
    """Outside: it begins 15 s after the fault has ended, with a session timeout of 9 s."""
    history = ClientHistory()
    history.commit(3)
    history.recorder.fault(history.now_us, "kill", 2, {"nodes": [2], "duration_us": SECOND})
    history.wait(14 + is_wrong)
    return _stale_on_real_brokers(history, is_stable=False)


@pair(causes.POSTPONED, "CommittedOffsetReadable")
def stable_fetch_from_a_deposed_coordinator(is_wrong):
    """Outside: it had learnt of its successor 3 s before."""
    history, key = ClientHistory(), "__consumer_offsets-0"
    history.leads(1, 0, key=key)
    history.leads(2, 1, told_by=2, key=key)
    history.commit(3)
    history.wait(10)
    history.leads(2, 1, told_by=1, key=key)
    history.wait(1 + is_wrong)
    return _stale_on_real_brokers(history, is_stable=True)


@pair(causes.POSTPONED, "CommittedOffsetReadable")
def stable_fetch_during_a_handover_on_whole_kafka(is_wrong):
    """Outside: the old coordinator had fetched from its successor a second before, and no fault was near."""
    history, key = ClientHistory(), "__consumer_offsets-0"

    def begins(role: str, node: int, epoch: int) -> None:
        position = dict.fromkeys(("end_offset", "high_watermark", "epoch_start_offset"), 0)
        value = {"topic_id": "t", "isr": [1, 2], "replicas": [1, 2], "leader": 2, **position}
        epochs = {"leader_epoch": epoch, "partition_epoch": epoch}
        history.recorder.observe(history.now_us, role, node, key, value, None, epochs)

    history.leads(1, 0, key=key)
    begins("leader-start", 1, 0)
    begins("leader-start", 2, 1)
    history.commit(3)
    if is_wrong:
        begins("follower-start", 1, 1)
    history.ask("fetch-offsets", "g", {"partitions": [KEY], "require_stable": True}, {"offsets": {KEY: -1}})
    if not is_wrong:
        begins("follower-start", 1, 1)
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: 3}})
    return checked(history.header, history.recorder.events, "kept-offsets")
