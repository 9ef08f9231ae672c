"""The tolerances of the claim that no acknowledged record is lost."""

from typing import Any

from written.application_history import Run
from written.partition_history import KEY, TOPIC, TOPIC_ID, PartitionHistory
from written.real_history import ClientHistory
from written.tolerated_history import LOGS, Cluster, checked

from fencepost.checkers.core.findings import Result
from fencepost.checkers.policy import causes
from fencepost.histories.event import FAIL, FAULT, INFO, INVOKE, OBSERVE, OK, Event
from tolerances.tolerance_pairs.pair import pair

LOST = "NoAckedRecordLost"
UNCLEAN = {"election_type": "unclean"}


class Log(Cluster):
    """Clients write to orders-0 after r0 and r1, and read it."""

    def produces(self, record: str, nodes: tuple[int, ...] = (1, 2, 3), acks: int = -1, epoch: int = 0) -> None:
        """The first of the nodes leads. With acks=all, they are its ISR, and it commits the record."""
        value = {"records": [record], "acks": acks, "idempotent": False, "base_offset": self.ends[nodes[0]]}
        self.add(INVOKE, "produce", process=1, key=KEY, value=value)
        self.everyone_writes(epoch, record, nodes=nodes)
        if acks == -1:
            self.reaches(nodes[0], epoch, self.ends[nodes[0]], nodes)
        self.completes("produce", KEY, OK, value, 1, leader_epoch=epoch)

    def polls(self, offset: int, record: str) -> None:
        self.asks("poll", None, {"group": "g"}, OK, {"group": "g", "records": {KEY: [[offset, record]]}}, 2)

    def reads_all(self, *records: str) -> None:
        found = {"records": list(enumerate(["r0", "r1", *records])), "topic_id": TOPIC_ID, "log_start_offset": 0}
        self.asks("final-read", KEY, {}, OK, found, 3)

    def elects(self, broker: int, epoch: int, asked_for: str | None = KEY) -> None:
        """The broker becomes the only member of the ISR, during a request for an unclean election of that partition."""
        if asked_for is not None:
            self.add(INVOKE, "elect-leader", process=7, key=asked_for, value=UNCLEAN)
        self.elects_uncleanly(broker)
        self.leads(broker, epoch, (broker,), self.ends[broker], partition_epoch=99)

    def bounces_unseen(self, broker: int, lost_from: int) -> None:
        self.dies(broker, lost_from)
        brokers = {1: 0, 2: 1, 3: 2, broker: self.offset}
        self.register(broker, fenced=False)
        self.observe("broker-list", 9, None, {"brokers": list(brokers.items()), "bounced": []}, controller_epoch=2)

    def checked(self) -> list[Result]:
        return checked(self.header, self.events, *({*LOGS, "consistent-read"} - {"replication"}))


def without_broker_3(**header: Any) -> Log:
    """Only brokers 1 and 2 are in sync, and have the acknowledged record `a`."""
    history = Log(**header)
    history.commit(history.change((1, 2)))
    history.produces("a", (1, 2))
    return history


@pair(causes.LOST_WITH_LOG, "ConsistentRead")
def read_record_is_replaced(is_wrong):
    """An unclean election replaces `a`, which was read. Outside: a reader also gets another record in place of r1."""
    history = without_broker_3()
    history.polls(2, "a")
    history.elects(3, 1)
    history.produces("b", (3,), acks=1, epoch=1)
    history.polls(1 if is_wrong else 2, "b")
    history.reads_all("b")
    return history.checked()


@pair(causes.LOST_WITH_LOG, "ConsistentRead")
def read_from_deposed_leader(is_wrong):
    """The old leader serves `a` after an unclean election. Outside: the election was clean, and `a` uncommitted."""
    history = Log() if is_wrong else without_broker_3()
    if is_wrong:
        history.writes(1, 0, "a", role="leader")
    history.elects(3, 1)
    history.polls(2, "a")
    return history.checked()


@pair(causes.LOST_WITH_LOG, "LatestOffsetCommitted")
def end_offset_after_a_loss(is_wrong):
    """A leader that the controller has not reported yet lists the lost offset. Outside: one below it."""
    history = without_broker_3()
    history.leads(3, 1, (3,), 2)
    history.asks("list-offsets", KEY, {}, OK, {"offset": 1 if is_wrong else 2}, leader_epoch=1)
    return checked(history.header, history.events, "latest-offsets")


@pair(causes.UNCLEAN_ELECTION, "LeaderCompleteness")
def unanswered_unclean_election(is_wrong):
    """A request without a response explains one later election. Outside: a second one."""
    history = without_broker_3()
    history.header["observations"] = [*{event.f for event in history.events}, "forward-unanswered", "produce-answered"]
    history.asks("elect-leader", KEY, UNCLEAN, INFO, UNCLEAN, 7)
    history.elects(3, 1, asked_for=None)
    if is_wrong:
        history.truncates(2, 1, 1)
        history.elects(2, 2, asked_for=None)
    return history.checked()


@pair(causes.UNSEEN_BOUNCE, "LeaderCompleteness")
def follower_bounces_unseen(is_wrong):
    """Broker 2 loses `a` unseen, and is elected. Outside: it also lacks r1, which its disk had kept."""
    history = Log(mode="zk")
    history.produces("a")
    history.bounces_unseen(2, lost_from=2)
    if is_wrong:
        history.truncates(2, 1, 0)
    history.elects(2, 1, asked_for=None)
    return history.checked()


@pair(causes.UNSEEN_BOUNCE, LOST)
def record_at_a_forked_offset(is_wrong):
    """The replicas differ at offset 2, so a read may lack `b` there. Outside: it lacks `c` at offset 3."""
    history = Log(mode="zk")
    history.everyone_writes(0, "a")
    history.bounces_unseen(1, lost_from=2)
    history.leads(1, 0, (1, 2, 3))
    history.produces("b", (1,), acks=1)
    history.produces("c")
    history.reads_all("a", "d" if is_wrong else "c")
    return checked(history.header, history.events, "client-guarantees")


@pair(causes.WEAK_ACKS, LOST)
def unreplicated_record(is_wrong):
    """A new leader lacks a record with acks=1. Outside: its own leader drops it."""
    history = Log()
    history.produces("a", (1,), acks=1)
    if not is_wrong:
        history.elects(2, 1, asked_for=None)
    history.truncates(1, 2, 0)
    history.reads_all()
    return history.checked()


@pair(causes.NOT_YET_DUE, LOST)
def high_watermark_of_a_new_leader(is_wrong):
    """The final read ends before `a`, as the new leader's high watermark does. Outside: that leader lacks `a`."""
    history = Log()
    history.produces("a")
    if is_wrong:
        history.truncates(2, 2, 0)
    history.commit(history.change((2, 3), 2))
    history.leads(2, 1, (2, 3), high_watermark=2)
    history.reads_all()
    return history.checked()


@pair(causes.AFTER_FINAL_READ, LOST)
def write_after_the_final_read(is_wrong):
    """No client reads `a`. Outside: the leader's log lacks it."""
    history = Log()
    history.reads_all()
    history.produces("a")
    if is_wrong:
        history.truncates(1, 2, 0)
    return history.checked()


@pair(causes.NO_FINAL_READ, LOST)
def partition_without_final_read(is_wrong):
    """A written workload does not read `a`. Outside: the leader's log lacks it."""
    history = Log(final_reads=[])
    history.produces("a")
    if is_wrong:
        history.truncates(1, 2, 0)
    return history.checked()


@pair(causes.DELETED_TOPIC, LOST)
def records_of_a_deleted_topic(is_wrong):
    """Outside: the request was for another topic."""
    history = Log()
    history.produces("a")
    history.add(INVOKE, "delete-topic", process=9, key="audit" if is_wrong else TOPIC, value={})
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    return history.checked()


@pair(causes.DELETED_TOPIC, "TopicLastsUntilDeleted")
def deletion_by_name_in_a_migration(is_wrong):
    """ZooKeeper deletes by name, and may take the next topic too. Outside: the quorum has deleted the first."""
    history = Log(mode="migration", zookeepers=[101, 102])
    history.asks("delete-topic", TOPIC, {}, OK, {"topic_id": TOPIC_ID})
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    if is_wrong:
        history.observe("metadata-write", 103, None, {"records": [("RemoveTopicRecord", {"topic_id": TOPIC_ID})]})
    history.commit(("TopicRecord", {"name": TOPIC, "topic_id": "new"}))
    history.observe("log-opened", 1, KEY, {"topic_id": "new", "end_offset": 0, "high_watermark": 0})
    history.commit(("RemoveTopicRecord", {"topic_id": "new"}))
    return checked(history.header, history.events, "committed-records")


@pair(causes.CATASTROPHE, LOST)
def read_after_a_catastrophe(is_wrong):
    """The fault wipes orders-0, and a read then ends early. Outside: it wipes another log, and `a` is replaced."""
    history = Log(beyond=["disk-loss"])
    history.produces("a")
    history.add(FAULT, "disk-loss", value={"nodes": [2], "beyond": True})
    history.observe("disk-lost", 2, "audit-0/a" if is_wrong else f"{KEY}/{TOPIC_ID}", {"from_offset": 0, "wiped": True})
    history.reads_all(*["b"] * is_wrong)
    return checked(history.header, history.events, "client-guarantees")


@pair(causes.DELETED_TOPIC, LOST)
def deleted_topic_on_real_brokers(is_wrong):
    """Outside: the deletion was refused."""
    history = ClientHistory()
    history.produce("a", 0)
    history.ask("delete-topic", TOPIC, {}, {}, type_=FAIL if is_wrong else OK)
    history.final("b")
    return checked(history.header, history.recorder.events, "client-guarantees")


@pair(causes.UNCLEAN_ELECTION, LOST, also=(causes.LOST_WITH_LOG,))
def unclean_election_on_real_brokers(is_wrong):
    """Outside: the election was in another partition."""
    history = ClientHistory()
    history.produce("a", 0)
    history.ask("elect-leader", "orders-1" if is_wrong else KEY, UNCLEAN, {})
    history.produce("b", 0)
    history.final("b")
    return checked(history.header, history.recorder.events, "client-guarantees")


@pair(causes.LOST_WITH_LOG, "int-poll-skip")
def poll_across_a_loss_on_real_brokers(is_wrong):
    """It lacks the record that has replaced the lost one. Outside: nothing was lost."""
    history = ClientHistory(clients=[1001])
    history.produce("a", 0)
    if not is_wrong:
        history.produce("lost", 1)
        history.ask("elect-leader", KEY, UNCLEAN, {})
    history.produce("b", 1)
    history.produce("c", 2)
    history.poll((0, "a"), (2, "c"))
    history.final("a", "b", "c")
    return checked(history.header, history.recorder.events, "client-guarantees")


@pair(causes.ALLOWED, "NoLostWrite")
def loss_that_the_user_allows(is_wrong):
    """Outside: `--allow` names another topic."""
    return [Run().produce("a", state=None).check(allow=["losses:other" if is_wrong else "losses:out"])]


@pair(causes.LAST_KNOWN_LEADER, "LeaderCompleteness")
def as_many_unclean_shutdowns_as_the_minimum(is_wrong):
    """Outside: the second broker has shut down cleanly, so it had to stay eligible."""
    history = Cluster(properties={"eligible.leader.replicas.enable": "true"})
    history.observe("broker-state", 2, None, {"state": "RUNNING", "incarnation_id": "a"}, broker_epoch=1)
    history.observe("node-stopped", 2, None, {"how": "shutdown" if is_wrong else "kill"})
    history.dies(1, lost_from=1)
    history.commit(history.change((), -1, last_known_elr=[1]))
    history.register(2)
    history.register(1)
    history.commit(history.change((1,), 1, last_known_elr=[]))
    history.leads(1, 2, (1,))
    return checked(history.header, history.events, "committed-records")


@pair(causes.DELETED_TOPIC, "ReplicationQuorumSuperset")
def restarted_leader_of_a_deleted_topic(is_wrong):
    """It is sent the ISR from before its last expansion. Outside: it drops that member while it leads."""
    history = Cluster(mode="zk", zookeepers=[201])
    history.add(INVOKE, "delete-topic", process=9, key=TOPIC, value={})
    history.dies(1)
    history.leads(1, 0, (1, 2, 3) if is_wrong else (1, 2))
    history.sees_isr(1, 0, 0, (1, 2))
    return checked(history.header, history.events, "isr-membership")


@pair(causes.NOT_OBSERVED, "SyncedRecordsSurvive")
def unsynced_records_below_the_log_start(is_wrong):
    """Outside: the loss begins at the log start offset."""
    properties = {"log.flush.interval.messages": "1"}
    history = PartitionHistory(target="kafka", observations=["log-append"], properties=properties)
    history.leads(1, 0, (1, 2, 3))
    for record in ("r0", "r1", "r2", "r3"):
        history.writes(1, 0, record, role="leader")
    history.about("log-start", 1, {"log_start_offset": 1, "end_offset": 4, "high_watermark": 1}, leader_epoch=0)
    # A minute later, each sync has ended.
    lost = {"from_offset": int(is_wrong), "end_offset": 4}
    for f, key, value in ("node-stopped", None, {"how": "power-loss"}), ("disk-lost", f"{KEY}/{TOPIC_ID}", lost):
        history.events.append(Event(len(history.events), 60_000_000, OBSERVE, f, None, 1, key, value))
    return checked(history.header, history.events, "synced-records")


@pair(causes.NOT_OBSERVED, "LastValueOfKeyRead")
def key_that_is_compacted_during_a_read(is_wrong):
    """Outside: the compaction has ended before the read."""
    history = Log()
    for record in ("a=p0-0", "b=p0-1"):
        history.produces(record)
    compaction = {"end_offset": 3, "removed": []}
    if is_wrong:
        history.about("log-compacted", 1, compaction)
    history.add(INVOKE, "final-read", process=3, key=KEY, value={})
    if not is_wrong:
        history.about("log-compacted", 1, compaction)
    history.completes("final-read", KEY, OK, {"records": [[3, "b=p0-1"]], "log_start_offset": 0}, 3)
    return checked(history.header.updated({"has_record_keys": True}), history.events, "compacted-topics")
