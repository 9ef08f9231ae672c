"""The exceptions of the rules of recovery, and of other rules with a time limit."""

from unittest.mock import patch

from small_runs.transactional_run import transactional_run
from written.checked_history import results_of
from written.partition_history import TOPIC
from written.tolerated_history import SECOND, Cluster, checked

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.replication.overdue_retention import OverdueRetention
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.checkers.policy import causes
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generators.clients import one_write, topic_creations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INVOKE, Event
from fencepost.histories.workload import Op
from fencepost.model.broker.log_retention import LogRetention
from tolerances.tolerance_pairs.pair import pair

RETURNS = "FollowerBehindStartReturns"
LIMITS_US = dict.fromkeys(("connections", "quorum", "brokers", "replicas", "groups"), SECOND)


@pair(causes.POSTPONED, "NoHangingTransaction")
def abort_that_needs_a_producer_id(is_wrong):
    """The epochs are used up, and the broker has only just got a block. Outside: it has had one all the time."""
    run = transactional_run()
    states = [one for one in run.events if isinstance(one, ev.TxnStateWritten) and one.time_us >= 2.5 * SECOND]
    ongoing = next(one for one in states if one.state == "Ongoing")
    late = next(one for one in states if one.key == ongoing.key and one.time_us > ongoing.time_us + 0.4 * SECOND)
    block = {"what": "producer id block", "promised": [1000, 2000]}
    events = [
        *run.events[: late.index],
        Event(0, 0 if is_wrong else late.time_us, "observe", "promise", node=late.node, value=block),
        late,
    ]
    events[ongoing.index] = ongoing._replace(value={**ongoing.value, "timeout_us": 100_000})
    header = {
        **run.header,
        "timing": {**run.header.timing, "transaction_abort_interval_us": 100_000},
        "properties": {**run.header.properties, "fencepost.producer.epoch.max": "1"},
    }
    return results_of(header, [one._replace(index=index) for index, one in enumerate(events)], TransactionTimeouts)


def leaderless(history: Cluster) -> list[Result]:
    history.observe("controller-claimed", 101, None, {}, controller_epoch=1)
    history.commit(history.change((2,), -1))
    history.observe("node-started", 1001, None, None)
    history.wait(30)
    return checked(history.header, history.events, "recovery-during-faults")


@pair(causes.DELETED_TOPIC, "LeaderBoundedTime")
def election_in_a_deleted_topic(is_wrong):
    """Outside: another topic is being deleted."""
    history = Cluster(mode="zk", recovery_us=LIMITS_US)
    history.add(INVOKE, "delete-topic", process=9, key="audit" if is_wrong else TOPIC, value={})
    return leaderless(history)


@pair(causes.MAJORITY_LOST, "LeaderBoundedTime")
def election_without_a_quorum(is_wrong):
    """Outside: a majority of the voters is left."""
    history = Cluster(recovery_us=LIMITS_US)
    history.add(FAULT, "heal", value={"outside": [103] if is_wrong else [102, 103]})
    return leaderless(history)


def ended(history: Cluster, checker: str) -> list[Result]:
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    history.wait(3)
    return checked(history.header, history.events, checker)


@pair(causes.MAJORITY_LOST, "EventuallyUnfenced")
def stopped_brokers_without_a_quorum(is_wrong):
    """Outside: a majority of the voters is left."""
    history = Cluster()
    history.add(FAULT, "heal", value={"outside": [103] if is_wrong else [102, 103]})
    return ended(history, "liveness")


@pair(causes.NODE_MISSING, "EventuallyUnfenced")
def stopped_brokers_in_a_blocked_migration(is_wrong):
    """Outside: the migration is complete."""
    history = Cluster(mode="migration", zookeepers=[201])
    history.add(FAULT, "heal", value={"outside": [2]})
    history.add(FAULT, "quiet-end", value={"nodes": {}, "operator": {"next": None if is_wrong else "kraft"}})
    return checked(history.header, history.events, "liveness")


@pair(causes.NODE_MISSING, "RequestAnswered")
def request_to_a_failed_node(is_wrong):
    """Outside: another node has failed."""
    history = Cluster()
    history.add(FAULT, "heal", value={"outside": [2 if is_wrong else 1]})
    history.observe("request-unanswered", 1, None, {"request": "ProduceRequest", "from": 1001, "timed_out_us": 0})
    return ended(history, "unfinished-work")


@pair(causes.BUSY_APPLICATION, "RebalanceCompletes")
def generations_whose_leader_is_gone(is_wrong):
    """Outside: it is the leader who goes on sending requests."""
    history = Cluster()
    history.add(FAULT, "heal", value={})
    for number in range(3):
        history.observe("group-generation", 1, "g", {"members": {"a": None}, "leader": "a"}, generation=number)
    history.observe("group-request", 1, "g", {"request": 1, "api": "join", "member": "ba"[is_wrong], "instance": None})
    return ended(history, "unfinished-work")


@pair(causes.MOVED_CLOCK, "ExpiredRecordsDeleted")
def retention_by_a_moved_clock(is_wrong):
    """No broker deletes anything. The leader's clock was set back by a minute. Outside: by 10 ms."""
    names = ("log.retention.ms", "log.roll.ms", "log.retention.check.interval.ms", "log.initial.task.delay.ms")
    workload = [
        *topic_creations("t", 500_000, 3, {}),
        one_write(900_000, 0, "t", 0),
        Op("describe-topics", at_us=7 * SECOND, client=0),
    ]
    execution = Execution(
        RunSpec(1, duration_us=2 * SECOND, properties=dict.fromkeys(names, "300"), faults=[], workload=workload)
    )
    with patch.object(LogRetention, "start", lambda _: None):
        execution.run_to_end()
    events = list(execution.recorder.events)
    spare = next(one for one in events if one.f == "raft-fetch" and one.time_us > SECOND)
    jump = {"nodes": [1, 2, 3], "fault": 0, "offset_us": -10_000 if is_wrong else -60 * SECOND, "duration_us": 100_000}
    events[spare.index] = spare._replace(type=FAULT, f="clock-skew", value=jump)
    return checked(execution.header, events, OverdueRetention.name)


def behind_the_start(outside: list[int], waited_s: int = 3, unregistered: int | None = None) -> list[Result]:
    """Broker 3 has restarted, and its log ends before the start of its leader's."""
    properties = {"log.cleanup.policy": "delete", "log.retention.bytes": "-1"}
    history = Cluster(recovery_us=LIMITS_US, properties=properties, timing={"log_retention_us": 1})
    history.follows(3, 1, 0)
    history.everyone_writes(0, "r2", "r3", nodes=(1, 2))
    history.reaches(1, 0, 4, (1, 2))
    facts = {"why": "time", "log_start_offset": 3, "age_us": SECOND, "kept_bytes": 0}
    history.about("log-start", 1, {**facts, "end_offset": 4, "high_watermark": 4}, leader_epoch=0)
    history.observe("node-started", 3)
    if unregistered is not None:
        history.add(INVOKE, "unregister-broker", process=9, key=str(unregistered), value={})
        history.commit(("UnregisterBrokerRecord", {"broker_id": 3}))
    history.add(FAULT, "heal", value={"outside": outside})
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    history.wait(waited_s)
    return checked(history.header, history.events, "retention")


@pair(causes.NODE_MISSING, RETURNS)
def failed_follower_behind_the_start(is_wrong):
    """Outside: another follower has failed."""
    return behind_the_start([2 if is_wrong else 3])


@pair(causes.MAJORITY_LOST, RETURNS)
def follower_that_cannot_register(is_wrong):
    """Outside: a majority of the voters is left."""
    return behind_the_start([103] if is_wrong else [102, 103])


@pair(causes.UNREGISTERED, RETURNS)
def follower_that_a_client_has_unregistered(is_wrong):
    """Outside: the request was for another broker."""
    return behind_the_start([], unregistered=2 if is_wrong else 3)


@pair(causes.NOT_YET_DUE, RETURNS)
def follower_that_has_just_started(is_wrong):
    """Outside: it has had its time."""
    return behind_the_start([], 3 if is_wrong else 0)
