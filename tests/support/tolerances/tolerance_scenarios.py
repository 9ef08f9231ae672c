"""Histories with a tolerated loss. Each scenario adds the bug that its argument asks for: beside it, or after it."""

from collections.abc import Callable
from copy import deepcopy
from typing import Any, NamedTuple

from written import share_history
from written.checked_history import results_of, with_change
from written.driver_history import DriverRun
from written.kafka_transactions import REAL, TransactionHistory
from written.partition_history import KEY, TOPIC_ID
from written.producer_history import ProducerHistory
from written.share_history import ShareHistory
from written.tolerated_history import AFTER, BESIDE, LOGS, OFFSETS, SECOND, STATES, Cluster, checked, forked
from written.written_history import WrittenHistory
from written.written_zookeeper_history import ZooKeeperHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.policy import causes
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAULT, INFO, INVOKE, OK
from fencepost.histories.vocabulary import OBSERVATIONS


class Scenario(NamedTuple):
    """beside, after: the rule that each bug must break."""

    reason: causes.Reason
    build: Callable[[str | None], list[Result]]
    beside: str
    after: str


SCENARIOS: list[Scenario] = []


def scenario(reason: causes.Reason, beside: str, after: str = "") -> Callable[[Any], Any]:
    return lambda build: SCENARIOS.append(Scenario(reason, build, beside, after or beside)) or build


# --- records ----------------------------------------------------------------------------------------------------------


@scenario(causes.LAST_REPLICA, "LeaderCompleteness", "WeakIsr")
def last_replica(bug):
    history = Cluster()
    history.dies(1, lost_from=1)
    history.commit(history.change((1,), -1))
    history.register(1)
    history.commit(history.change(None, 1))
    history.leads(1, 2, (1,))
    return history.with_bug(bug, 1, 2)


@scenario(causes.LAST_KNOWN_LEADER, "LeaderCompleteness", "WeakIsr")
def last_known_leader(bug):
    history = Cluster(properties={"eligible.leader.replicas.enable": "true"})
    history.dies(1, lost_from=1)
    history.dies(3, lost_from=1)
    history.commit(history.change((), -1, last_known_elr=[1]))
    history.register(1)
    history.commit(history.change((1,), 1, last_known_elr=[]))
    history.leads(1, 2, (1,))
    return history.with_bug(bug, 1, 2)


@scenario(causes.UNCLEAN_ELECTION, "LeaderCompleteness", "WeakIsr")
def unclean_election(bug):
    history = Cluster()
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.truncates(3, 1, 0)
    history.add(INVOKE, "elect-leader", process=7, key=KEY, value={"election_type": "unclean"})
    history.elects_uncleanly(3)
    history.leads(3, 1, (3,), partition_epoch=2)
    return history.with_bug(bug, 3, 1)


@scenario(causes.REPLACED_LEADER, "LeaderCompleteness")
def replaced_leader(bug):
    history = Cluster()
    history.dies(1, lost_from=1)
    history.commit(history.change((2, 3), 2))
    history.leads(2, 1, (2, 3), high_watermark=2)
    history.register(1)
    history.leads(1, 0, (1, 2, 3))
    if bug == AFTER:
        history.truncates(3, 1, 1)
        history.commit(history.change((3,), 3))
        history.leads(3, 2, (3,))
    return history.with_bug(bug if bug == BESIDE else None, 2, 1)


@scenario(causes.UNSEEN_BOUNCE, "LeaderCompleteness", "WeakIsr")
def fork_and_follower_that_is_behind(bug):
    history = forked()
    if bug == AFTER:
        history.everyone_writes(0, "f3", nodes=(1, 2))
        history.reaches(1, 0, 4, (1, 2, 3))
    return history.with_bug(bug if bug == BESIDE else None, 1, 0)


@scenario(causes.UNSEEN_BOUNCE, "LogMatching", "LeaderCompleteness")
def fork_and_later_records(bug):
    history = forked()
    history.everyone_writes(0, "f3", nodes=(1, 3))
    history.writes(2, 0, "other" if bug == BESIDE else "f3")
    history.reaches(1, 0, 4, (1, 2, 3))
    history.follower_reaches(2, 0, 4)
    history.dies(1)
    if bug == AFTER:
        history.truncates(3, 3, 0)
    history.commit(history.change((3,), 3))
    history.leads(3, 1, (3,))
    return history.with_bug(None, 3, 1)


@scenario(causes.QUORUM_WIPED, "MonotonicHighWatermark", "WeakIsr")
def quorum_wiped(bug):
    history = Cluster()
    if bug == BESIDE:
        history.reaches(1, 0, 1, (1, 2, 3))
    for voter in (101, 102):
        history.observe("disk-lost", voter, "__cluster_metadata-0", {"from_offset": 3, "wiped": True})
    history.offset = 3
    history.commit(history.change((3,), 3))
    history.dies(3, lost_from=1)
    history.leads(3, 1, (3,))
    return history.with_bug(bug if bug == AFTER else None, 3, 1)


@scenario(causes.CATASTROPHE, "LeaderCompleteness", "HighWatermarkNeedsMinIsr")
def catastrophe(bug):
    history = Cluster(beyond=["power-loss"])
    history.add(FAULT, "power-loss", value={"nodes": [2], "beyond": True})
    history.dies(2, lost_from=1)
    history.commit(history.change((2,), 2))
    history.leads(2, 1, (2,))
    if bug == BESIDE:
        history.lose("audit", "a0", is_requested=False)
    elif bug == AFTER:
        history.reaches(2, 1, 1, (2,))
    return checked(history.header, history.events, *LOGS, "min-isr")


@scenario(causes.CATASTROPHE, "LeaderCompleteness")
def catastrophe_with_transactions(bug):
    """Transactions carry no loss into another partition's replicas. After: nor into those of a later topic."""
    history = Cluster(beyond=["power-loss"], workload="transactions")
    history.add(FAULT, "power-loss", value={"nodes": [2], "beyond": True})
    history.dies(2, lost_from=1)
    if bug == BESIDE:
        history.lose("audit", "a0", is_requested=False)
    history.commit(history.change((2,), 2))
    history.leads(2, 1, (2,))
    if bug == AFTER:
        history.lose("audit", "a0", is_requested=False)
    return checked(history.header, history.events, "committed-records")


@scenario(causes.QUORUM_WIPED, "LeaderCompleteness")
def forgotten_topic(bug):
    """Beside: a topic that the quorum has not forgotten loses a record. After: a record of a new epoch is lost."""
    history = Cluster()
    for voter in (101, 102):
        history.observe("disk-lost", voter, "__cluster_metadata-0", {"from_offset": 3, "wiped": True})
    if bug == BESIDE:
        history.lose("audit", "a0", is_requested=False)
    history.commit(history.change((1, 2, 3)))
    history.offset -= 1
    history.commit(history.change((1, 2)))
    history.commit(history.change((3,), 3))
    history.dies(3, lost_from=1)
    history.leads(3, 1, (3, 2))
    if bug == AFTER:
        history.writes(3, 1, "n1", role="leader")
        history.reaches(3, 1, 2, (3, 2))
        history.commit(history.change((1,), 1))
        history.leads(1, 2, (1,))
    return history.with_bug(None, 3, 1)


@scenario(causes.CATASTROPHE, "HighWatermarkNeedsMinIsr", "LeaderCompleteness")
def catastrophe_and_recovery(bug):
    """After: the same partition loses a record that was written after all servers had recovered."""
    history = Cluster(beyond=["power-loss"])
    history.add(FAULT, "power-loss", value={"nodes": [2], "beyond": True})
    history.dies(2, lost_from=1)
    history.commit(history.change((2,), 2))
    history.leads(2, 1, (2,))
    if bug == BESIDE:
        history.reaches(2, 1, 1, (2,))
    history.add(FAULT, "recovered")
    if bug == AFTER:
        history.writes(2, 1, "n1", role="leader")
        history.reaches(2, 1, 2, (2, 3))
        history.commit(history.change((3,), 3))
        history.leads(3, 2, (3,))
    return checked(history.header, history.events, *LOGS, "min-isr")


def produce(history: Cluster, record: str, copies: int, **request: Any) -> None:
    """A client's write is acknowledged, and this many copies of it are committed."""
    value = {"records": [record], "acks": -1, "idempotent": False, **request}
    history.add(INVOKE, "produce", process=1, key=KEY, value=value)
    offset = history.ends[1]
    if copies:
        history.everyone_writes(0, *[record] * copies)
        history.reaches(1, 0, history.ends[1], (1, 2, 3))
    else:
        history.writes(1, 0, record, role="leader")
        history.dies(1, lost_from=offset)
    history.completes("produce", KEY, OK, {**value, "base_offset": offset}, 1, leader_epoch=0)
    if not copies:
        history.leads(1, 0, (1, 2, 3), offset)


def with_clients(bug: str | None, tolerated: Callable[[Cluster], None], wrong: Callable[[Cluster], None]):
    history = Cluster(asked_acks=[1])
    for step in {None: [tolerated], BESIDE: [wrong, tolerated], AFTER: [tolerated, wrong]}[bug]:
        step(history)
    return history.with_bug(None, 1, 0)


@scenario(causes.WEAK_ACKS, "NoAckedRecordLost")
def weak_acks(bug):
    return with_clients(bug, lambda one: produce(one, "weak", 0, acks=1), lambda one: produce(one, "strong", 0))


@scenario(causes.UNANSWERED_ATTEMPT, "TopicLastsUntilDeleted")
def unanswered_deletion(bug):
    """The attempt deletes the second topic of its name. Beside: another topic goes. After: a third of that name."""
    history = Cluster()
    history.asks("delete-topic", "orders", {}, OK, {"topic_id": TOPIC_ID, "unanswered": 1})
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    for number, topic in enumerate({None: ["orders"], BESIDE: ["audit"], AFTER: ["orders", "orders"]}[bug]):
        identity = {"topic_id": f"id{number}"}
        history.creates(topic, identity["topic_id"])
        history.observe("log-opened", 1, f"{topic}-0", {**identity, "end_offset": 0, "high_watermark": 0})
        history.commit(("RemoveTopicRecord", identity))
    return checked(history.header, history.events, "committed-records")


@scenario(causes.RETRY_DUPLICATE, "duplicate")
def retry_duplicate(bug):
    return with_clients(
        bug, lambda one: produce(one, "retried", 2, retries=3), lambda one: produce(one, "once", 2, idempotent=True)
    )


@scenario(causes.STARTED_OVER, "duplicate")
def retry_of_a_skipped_batch(bug):
    """Broker 2 skips x and then leads. Beside: it repeats y, which it has fetched. After: z, which it wrote itself."""
    history = Cluster()
    history.commit(history.change((1, 3)))
    history.leads(1, 0, (1, 3), 2)
    repeated = ["x", *{None: [], BESIDE: ["y"], AFTER: ["z", "z"]}[bug]]
    for process, record in enumerate("xyz"):
        value = {"records": [record], "acks": -1, "idempotent": True}
        history.add(INVOKE, "produce", process=process, key=KEY, value=value)
    history.everyone_writes(0, "x", nodes=(1, 3))
    history.reaches(1, 0, 3, (1, 3))
    history.expires(1, 3)
    history.starts_over(2, 1, 3)
    history.everyone_writes(0, "y")
    history.commit(history.change((1, 2, 3), 2))
    history.leads(2, 1, (1, 2, 3), 3)
    history.writes(2, 1, *repeated, role="leader")
    history.everyone_writes(1, *repeated, nodes=(1, 3))
    history.reaches(2, 1, history.ends[2], (1, 2, 3))
    return history.with_bug(None, 2, 1)


@scenario(causes.NOT_YET_DUE, "WeakIsr")
def follower_with_unnoticed_disk_fault(bug):
    """Broker 3 loses r1 and is still in the ISR. Beside: broker 2 lacks r1 too. After: 3 leaves and rejoins so."""
    history = Cluster()
    history.dies(3, lost_from=1)
    history.reaches(1, 0, 2, (1, 2, 3))
    if bug == BESIDE:
        history.truncates(2, 1, 0)
    elif bug == AFTER:
        history.sees_isr(1, 0, 1, (1, 2))
        history.sees_isr(1, 0, 2, (1, 2, 3))
    return history.with_bug(None, 1, 0)


@scenario(causes.RESUMED_EPOCH, "LatestOffsetCommitted")
def resumed_epoch(bug):
    """The leader starts again from its checkpoint. Beside: it lists what was never committed."""
    history = Cluster(mode="zk")
    history.dies(1)
    history.leads(1, 0, (1, 2, 3), high_watermark=1)
    history.asks("list-offsets", KEY, {}, OK, {"offset": 3 if bug == BESIDE else 1}, leader_epoch=0)
    if bug == AFTER:
        history.everyone_writes(0, "r2")
        history.reaches(1, 0, 3, (1, 2, 3))
        history.asks("list-offsets", KEY, {}, OK, {"offset": 2}, leader_epoch=0)
    return history.with_bug(None, 1, 0)


@scenario(causes.WAIVED_BY_PLUGIN, "LeaderCompleteness", "NoEarlyTimeout")
def waived_timeout(bug):
    """A leader drops a follower at once. Beside: a waived rule of safety breaks. After: another rule is waived."""
    waived = ["LeaderCompleteness", "IsrBoundedTime" if bug == AFTER else "NoEarlyTimeout"]
    history = Cluster(timing={"replica_lag_time_max_us": SECOND}, waived_rules=waived)
    history.proposes(1, 0, 0, (1, 2), (0, 1))
    return history.with_bug(bug, 1, 0) if bug == BESIDE else checked(history.header, history.events, "timeouts")


@scenario(causes.SUSPENDED, "NoEarlyTimeout")
def own_timeout(bug):
    """A leader with its own timeout drops a follower. Beside: another broker has it. After: its process has ended."""
    history = Cluster(timing={"replica_lag_time_max_us": SECOND}, steps=["restart 1"], observations=None)
    file = {"roles": ["broker"], "voters": [], "cluster": "one", "timing": {}}
    history.observe(
        "node-configured", 2 if bug == BESIDE else 1, value=file | {"properties": {"replica.lag.time.max.ms": "1"}}
    )
    if bug == AFTER:
        history.observe("node-stopped", 1, value={})
        history.leads(1, 0, (1, 2, 3))
    history.proposes(1, 0, 0, (1, 2), (0, 1))
    return checked(history.header, history.events, "timeouts")


def leads_alone(history: WrittenHistory, leader: int, epoch: int, at_us: int) -> None:
    history.state(leader, "leader", epoch, at_us=at_us)
    history.state(leader, "resigned", epoch, leader=leader, at_us=at_us + SECOND)


@scenario(causes.MOVED_CLOCK, "StaleLeaderBoundedTime")
def moved_clock(bug):
    """A leader without fetches resigns late. Beside: another voter does. After: its next process does."""
    history = WrittenHistory()
    history.fault("clock-drift", {"nodes": [1], "rate_ppm": -900_000, "duration_us": 2 * SECOND}, at_us=0)
    leads_alone(history, 1, 5, 1)
    history.observe("node-started", 1, at_us=8 * SECOND)
    if bug is not None:
        leads_alone(history, 2 if bug == BESIDE else 1, 6, 9 * SECOND)
    return checked(history.header, history.recorder.events, "raft-stale-leader")


@scenario(causes.NO_CANDIDATE, "LeaderBoundedTime")
def no_candidate(bug):
    """No replica may lead. Beside: another partition has an ISR. After: this one gets an eligible leader replica."""
    history = Cluster(recovery_us=dict.fromkeys(("quorum", "brokers", "replicas", "groups"), SECOND))
    history.observe("controller-claimed", 101, None, {}, controller_epoch=1)
    history.commit(history.change((), -1))
    if bug == BESIDE:
        history.create("audit", (3,), leader=-1)
    elif bug == AFTER:
        history.commit(history.change(eligible_leader_replicas=[2]))
    history.observe("node-started", 1001, None, None)
    history.wait(3)
    return checked(history.header, history.events, "recovery-during-faults")


@scenario(causes.WIPED_DISK, "ZkTotalOrder", "ZkCommittedTxnDurable")
def wiped_zookeeper_disk(bug):
    history, first, later = ZooKeeperHistory(), 1 << 32 | 1, 2 << 32 | 1
    history.state(1, "leading", 1)
    for node in (1, 2):
        history.append(node, 0, (first, "a"))
    history.apply(1, first)
    history.lose_log(2, 0, wiped=True)
    history.state(3, "leading", 2)
    if bug == BESIDE:
        history.apply(1, first)
    elif bug == AFTER:
        history.append(3, 0, (later, "b"))
        history.apply(3, later)
        history.state(2, "leading", 3)
    return history.results()


@scenario(causes.EARLY_COMMIT, "MajorityReachedHighWatermark")
def only_voter_commits_before_its_fsync(bug):
    """Beside: it has not even synced its earlier commit. After: a power loss takes the batch."""
    history = WrittenHistory(voters=1, only_voter_commits_early=True)
    history.state(1, "leader", 1)
    for offset in (0, 1):
        history.append(1, 1, (offset, 1, "batch"))
        history.high_watermark(1, offset + 1, 1, "leader", synced=0 if bug == BESIDE else offset)
    if bug == AFTER:
        history.lose_power(1, "__cluster_metadata-0", from_offset=1, wiped=False)
    return history.results()


@scenario(causes.WIPED_DISK, "VoteOncePerEpoch")
def wiped_voter(bug):
    history = WrittenHistory()
    for voter in (1, 2):
        history.state(voter, "unattached", 5)
        history.vote(voter, 1, 5)
    history.lose_power(2, "quorum-state", wiped=True)
    history.vote(2, 3, 5)
    if bug == BESIDE:
        history.vote(1, 3, 5)
    elif bug == AFTER:
        history.vote(2, 1, 6)
        history.vote(2, 3, 6)
    return history.results()


# --- groups and transactions ------------------------------------------------------------------------------------------


def gains(history: Cluster, consumer: str, group: str, partition: str = KEY) -> None:
    value = {"consumer": consumer, "member": consumer, "how": "assigned", "partitions": [partition]}
    history.observe("consumer-rebalanced", 1001, group, value, generation=1)


@scenario(causes.LOST_WITH_LOG, "NoDoubleClientAssignment")
def lost_generation(bug):
    history = Cluster(reports_rebalances=True, recovery_us={"clients": SECOND})
    gains(history, "a", "billing")
    gains(history, "c", "audit")
    history.lose(OFFSETS, "billing=g1[a:orders-0]", is_requested=True)
    gains(history, "b", "billing")
    if bug == BESIDE:
        gains(history, "d", "audit")
    elif bug == AFTER:
        gains(history, "a", "billing", "orders-1")
        history.wait(2)
        gains(history, "b", "billing", "orders-1")
    return checked(history.header, history.events, "ownership")


@scenario(causes.LOST_WITH_LOG, "NoDoubleClientAssignment")
def lost_generation_of_busy_consumer(bug):
    """Consumer a takes its assignment long after the loss. Beside: in another group. After: it was stored again."""
    history = Cluster(reports_rebalances=True, recovery_us={"clients": SECOND})
    group, stored = "audit" if bug == BESIDE else "billing", {"assignment": {"a": [KEY]}}
    history.observe("group-assignment", 1, group, stored, generation=1)
    history.lose(OFFSETS, "billing=g1[a:orders-0]", is_requested=True)
    gains(history, "b", group)
    history.wait(2)
    if bug == AFTER:
        history.observe("group-assignment", 3, group, stored, generation=1)
    gains(history, "a", group)
    return checked(history.header, history.events, "ownership")


@scenario(causes.LOST_WITH_LOG, "CleanHandOver")
def lost_commit(bug):
    """The next owner repeats a record. Beside: of a partition with a similar name. After: it is handed over later."""
    history = Cluster(reports_rebalances=True, recovery_us={"clients": SECOND})
    history.lose(OFFSETS, f"billing/{'old-' * (bug == BESIDE)}{KEY}=1(a g1 at 0)", is_requested=True)
    for consumer in "ab":
        gains(history, consumer, "billing")
        history.wait(2 if bug == AFTER else 0)
        history.add(
            OK, "poll", process=1, value={"group": "billing", "consumer": consumer, "records": {KEY: [[0, "r"]]}}
        )
        value = {"consumer": consumer, "member": consumer, "how": "revoked", "partitions": [KEY], "committed": True}
        history.observe("consumer-rebalanced", 1001, "billing", value, generation=1)
    return checked(history.header, history.events, "delivery")


@scenario(causes.LOST_WITH_LOG, "AutoCommitNotAhead")
def lost_input(bug):
    """The group commits an offset behind records that it has never polled."""
    history = Cluster(reports_rebalances=True)
    gains(history, "a", "billing")
    history.lose("audit", "a0", is_requested=True)
    for key, offset in [("audit-0", 0), *{None: [], BESIDE: [(KEY, 0)], AFTER: [("audit-0", 1)]}[bug]]:
        value = {"records": ["x"], "acks": -1, "base_offset": offset}
        history.add(OK, "produce", process=1, key=key, value=value)
        history.add(OK, "commit-offsets", process=2, key="billing", value={"member": "a", "offsets": {key: offset + 1}})
    return checked(history.header, history.events, "delivery")


@scenario(causes.EXPIRED, "AutoCommitNotAhead")
def expired_input(bug):
    """The group passes r0, which has expired. Beside: a record of another partition. After: r1, which is there."""
    history = Cluster(reports_rebalances=True)
    gains(history, "a", "billing")
    history.expires(1, 1)
    for key, offset in [(KEY, 0), *{None: [], BESIDE: [("audit-0", 0)], AFTER: [(KEY, 1)]}[bug]]:
        value = {"records": ["x"], "acks": -1, "base_offset": offset}
        history.add(OK, "produce", process=1, key=key, value=value)
        history.add(OK, "commit-offsets", process=2, key="billing", value={"member": "a", "offsets": {key: offset + 1}})
    return checked(history.header, history.events, "delivery")


@scenario(causes.LOST_WITH_LOG, "GroupEventuallyConverges")
def lost_assignment(bug):
    """Member b owns nothing. Beside: only a commit of it was lost. After: it has joined again since the loss."""
    history = Cluster(clients=[1002], recovery_us={"clients": SECOND}, observations=list(OBSERVATIONS))
    history.add(INVOKE, "create-topic", process=1, key="orders", value={})
    history.add(OK, "create-topic", process=1, key="orders", value={})
    state = {"consumer": "c", "member": "b", "protocol": "classic", "topics": ["orders"], "state": "joined"}
    history.observe("consumer-rebalanced", 1002, "billing", {**state, "how": "assigned", "partitions": []})
    history.observe("consumer-state", 1002, "billing", state)
    history.wait(3)
    history.lose(OFFSETS, f"billing/{KEY}=1(b g1 at 0)" if bug == BESIDE else f"billing=g1[b:{KEY}]", is_requested=True)
    if bug == AFTER:
        history.wait(2)
        history.observe("consumer-state", 1002, "billing", state)
    history.wait(30)
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    return checked(history.header, history.events, "convergence")


@scenario(causes.SLOW, "EventuallyUnfenced")
def slow_broker(bug):
    """A stored run lists broker 3. Beside: broker 2 is down instead. After: the run ends later."""
    history = Cluster()
    history.add(FAULT, "heal", value={"quiet_us": 0})
    (late,) = (one for result in ends(deepcopy(history), 3) for one in result.violations)
    history.header["slow"] = [[late.rule, late.time_us, late.node, late.key, "It had recovered"]]
    if bug == AFTER:
        history.wait(1)
    return ends(history, 2 if bug == BESIDE else 3)


@scenario(causes.NODE_MISSING, "TxnEventuallyEnds")
def transaction_without_partition(bug):
    """Only audit-0 needs broker 3. Beside: another id hangs. After: the id hangs without that partition too."""
    history = Cluster(transactions=True)
    history.create(STATES)
    history.create("audit", (1, 3))
    history.add(FAULT, "heal", value={"outside": [3]})
    attempts = {None: [], BESIDE: [("other", KEY, INFO)], AFTER: [("billing", KEY, OK), ("billing", KEY, INFO)]}[bug]
    for key, partition, outcome in [("billing", "audit-0", INFO), *attempts]:
        history.add(INVOKE, "txn", process=1, key=key, value={})
        value = {"producer": "p", "sends": [[partition, "x", None]]}
        history.add(outcome, "txn", process=1, key=key, value=value, error="TIMED_OUT" if outcome == INFO else None)
    return checked(history.header, history.events, "transaction-progress")


@scenario(causes.READ_UNCOMMITTED, "ExactlyOnceTransform")
def aborted_input(bug):
    """The pipeline transforms the aborted input 1. A bug lets it transform an input next to that twice."""
    history = TransactionHistory()
    history.txn("fail", ("in-0", "i1", 1))
    inputs = {None: [0, 1, 2], BESIDE: [0, 0, 1, 2], AFTER: [0, 1, 2, 2]}[bug]
    for place, offset in enumerate(inputs):
        begun = history.begin(group="g", transform=True, isolation_level="read_uncommitted")
        read = {"inputs": {f"o{place}": ["in-0", offset]}, "polls": [{"in-0": [[offset, f"i{offset}"]]}]}
        history.end(begun, "ok", ("out-0", f"o{place}", place), offsets={"in-0": offset + 1}, **read)
    history.final_read("in-0", {0: "i0", 2: "i2"})
    history.final_read("out-0", {place: f"o{place}" for place in range(len(inputs))})
    history.call("final-offsets", "g", {}, {"offsets": {"in-0": 3}})
    return checked(REAL, history.events, "exactly-once")


@scenario(causes.TIGHT_TIMING, "NoNeedlessDisruption")
def follower_without_slack(bug):
    """A follower may leave the ISR. A broker is fenced before or after that, although its timeout has slack."""
    header = Execution(RunSpec(seed=1, faults=[], workload=[])).header
    history = Cluster()
    history.header = {**header, "timing": {**header["timing"], "replica_lag_time_max_us": 1}}
    fence = ("BrokerRegistrationChangeRecord", {"broker_id": 3, "fenced": True})
    shrink = history.change((1, 2))
    for record in {None: [shrink], BESIDE: [fence, shrink], AFTER: [shrink, fence]}[bug]:
        history.commit(record)
    return checked(history.header, history.events, "disruptions")


@scenario(causes.DELETED_TOPIC, "WeakIsr")
def replica_of_deleted_topic(bug):
    """Broker 3 has an empty replica again after an interrupted deletion. Broker 2 has not deleted its own."""
    history = Cluster(mode="zk")
    history.add(INVOKE, "delete-topic", process=9, key="orders", value={})
    history.about("replica-stopped", 3, {"deleted": True})
    history.about("log-opened", 3, {"log_start_offset": 0, "end_offset": 0, "high_watermark": 0})
    if bug == BESIDE:
        history.truncates(2, 1, 0)
    elif bug == AFTER:
        history.writes(1, 0, "r2", role="leader")
    history.reaches(1, 0, 3 if bug == AFTER else 2, (1, 2, 3))
    return history.with_bug(None, 1, 0)


@scenario(causes.PRODUCER_EXPIRED, "NoSpuriousFatalError")
def expired_verification(bug):
    """Beside: the transaction gets an error that the expiry does not explain. After: the next one is refused too."""
    history = ProducerHistory()
    history.begin()
    history.idle()
    history.forgets_verification()
    history.fails("PRODUCER_FENCED" if bug == BESIDE else "INVALID_TXN_STATE")
    if bug == AFTER:
        history.begin()
        history.fails("INVALID_TXN_STATE")
    return checked(history.header, history.events, "transaction-timeouts")


@scenario(causes.REPEATED_MARKER, "NoSpuriousFatalError")
def repeated_marker(bug):
    """Beside: the second marker is that of the transaction's own abort. After: the next one is refused too."""
    history = ProducerHistory()
    history.marker()
    history.begin()
    history.writes_state("Ongoing", "add")
    if bug == BESIDE:
        history.writes_state("PrepareAbort", "end")
    history.marker()
    history.fails("INVALID_TXN_STATE")
    if bug == AFTER:
        history.begin()
        history.fails("INVALID_TXN_STATE")
    return checked(history.header, history.events, "transaction-timeouts")


@scenario(causes.DELAYED_END, "AbortedInvisible")
def delayed_end(bug):
    """Beside: each earlier EndTxn was answered. After: the next aborted transaction is committed too."""
    run = DriverRun("pipeline").produce("ab", to="input-0").fault()
    run.copy_with_late_end("a", True, "NOT_COORDINATOR" if bug == BESIDE else "DISCONNECTED")
    return [(run.copy("b", "next", reported=False) if bug == AFTER else run).result()]


@scenario(causes.OVERTAKEN_BATCH, "NoFalseRefusal")
def overtaken_batch(bug):
    """Beside: the leader knew the producer. After: the producer writes in its next epoch, and is refused again."""
    history = Cluster()
    history.asks("create-topic", "orders", {"partitions": 1}, OK, {"partitions": 1})

    def produce(outcome: str, written: str, sequence: int, *records: str) -> None:
        value = {"records": [*records, written], "acks": -1, "idempotent": True}
        history.add(INVOKE, "produce", process=0, key=KEY, value=value)
        offset = 1 + sum(event.f == "produce" and event.type == INVOKE for event in history.events)
        batch = {"base_offset": offset, "records": [written], "role": "leader", "producer": [7, 0, sequence]}
        history.about("log-append", 1, batch, leader_epoch=0)
        error = None if outcome == OK else "OUT_OF_ORDER_SEQUENCE_NUMBER"
        history.add(outcome, "produce", process=0, key=KEY, value=value, error=error)

    if bug == BESIDE:
        produce(OK, "a0", 0)
    produce(INFO, "b1", 2, "b0")
    if bug == AFTER:
        produce(OK, "c0", 0)
        produce(INFO, "d1", 2, "d0")
    return checked(history.header, history.events, "false-refusals")


@scenario(causes.OVERTAKEN_BATCH, "NoFalseRefusal")
def overtaken_batch_is_stored_last(bug):
    """Beside: the leader had not forgotten the producer. After: another write succeeds, and the next is refused."""
    history = Cluster()
    history.asks("create-topic", "orders", {"partitions": 1}, OK, {"partitions": 1})

    def produce(outcome: str, *records: str, **result: Any) -> None:
        value = {"records": list(records), "acks": -1, "idempotent": True}
        error = None if outcome == OK else "OUT_OF_ORDER_SEQUENCE_NUMBER"
        history.add(INVOKE, "produce", process=0, key=KEY, value=value)
        history.add(outcome, "produce", process=0, key=KEY, value=value | result, error=error)

    def append(offset: int, sequence: int) -> None:
        batch = {"base_offset": offset, "records": [f"a{sequence}"], "role": "leader", "producer": [7, 0, sequence]}
        history.about("log-append", 1, batch, leader_epoch=0)

    append(2, 1)
    if bug != BESIDE:
        history.about("producers-expired", 1, {"producer_ids": [7]})
    append(3, 0)
    produce(OK, "a0", "a1", offsets=[3, 2])
    produce(INFO, "b")
    if bug == AFTER:
        produce(OK, "c")
        produce(INFO, "d")
    return checked(history.header, history.events, "false-refusals")


@scenario(causes.POSTPONED, "LaggingFollowerRemoved")
def paused_leader(bug):
    """The leader's followers lag for 4 s, of which it is paused for 3 s. Beside: a follower is paused instead."""
    timing, recovery_us = {"replica_lag_time_max_us": SECOND}, {"connections": 0}
    history = Cluster(timing=timing, recovery_us=recovery_us, observations=["group-member-expired"])
    history.writes(1, 0, "r2", role="leader")
    history.observe("node-paused", 2 if bug == BESIDE else 1, None, None)
    history.observe("node-resumed", 2 if bug == BESIDE else 1, None, None)
    history.wait(3)
    history.observe("node-started", 3, None, None)
    history.wait(2 if bug == AFTER else 1)
    return checked(history.header, history.events, "lagging-followers")


# --- missing nodes ----------------------------------------------------------------------------------------------------


def ends(history: Cluster, broken: int | None = None, voters: tuple[int, ...] = (101, 102, 103)) -> list[Result]:
    """End the run with every server in order, except that the broker `broken` does not run."""
    history.observe("controller-claimed", 101, None, {}, controller_epoch=1)
    nodes = {
        str(voter): {"raft": {"state": "leader" if voter == 101 else "follower", "epoch": 1, "leader": 101}}
        for voter in voters
    }
    for broker in {1, 2, 3} - {broken}:
        nodes[str(broker)] = {"broker": {"state": "RUNNING", "broker_epoch": broker - 1}}
    history.add(FAULT, "quiet-end", value={"nodes": nodes})
    history.wait(3)
    return checked(history.header, history.events, "liveness", "unfinished-work", "raft-elections", "replication")


def ignore_reassignment(history: Cluster) -> None:
    history.asks("reassign", KEY, {"replicas": [2, 1]}, OK, {"topic_id": TOPIC_ID})


@scenario(causes.NODE_MISSING, "IsrEventuallyConverges", "ReassignmentTakesEffect")
def partition_without_leader(bug):
    history = Cluster()
    history.create("audit", (3,), leader=-1)
    history.commit(history.change((1, 2)))
    history.add(FAULT, "heal", value={"outside": [3]})
    if bug == BESIDE:
        history.commit(history.change((), -1))
    elif bug == AFTER:
        ignore_reassignment(history)
    return ends(history)


@scenario(causes.UNREGISTERED, "EventuallyUnfenced", "ReassignmentTakesEffect")
def unregistered_broker(bug):
    history = Cluster()
    history.add(INVOKE, "unregister-broker", process=9, key="3", value={})
    history.commit(("UnregisterBrokerRecord", {"broker_id": 3}), history.change((1, 2)))
    history.add(FAULT, "heal", value={})
    if bug == AFTER:
        ignore_reassignment(history)
    return ends(history, 2 if bug == BESIDE else None)


@scenario(causes.LEFT_MEMBER, "RequestAnswered")
def sync_of_member_that_left(bug):
    history = Cluster()
    history.add(FAULT, "heal", value={})

    def never_answered(request: int, member: str) -> None:
        history.observe(
            "group-request", 1, "g", {"request": request, "api": "sync", "member": member, "instance": None}
        )

    never_answered(1, "a")
    if bug == BESIDE:
        never_answered(2, "b")
    removal = {"member": "a", "instance": None, "why": "left"}
    history.observe("group-member-removed", 1, "g", removal, generation=1, coordinator_epoch=0)
    if bug == AFTER:
        never_answered(2, "a")
    history.observe("request-unanswered", 1, None, {"request": "SyncGroupRequest", "from": 1001, "timed_out_us": 0})
    return ends(history)


@scenario(causes.MAJORITY_LOST, "MonotonicHighWatermark", "ElectionSafety")
def majority_lost(bug):
    """Nothing has to recover without a quorum, but every rule of safety still holds."""
    observations = ["raft-voters", "raft-state", "raft-vote-granted"]
    history = Cluster(observations=observations)
    history.add(FAULT, "heal", value={"outside": [102, 103]})
    if bug == BESIDE:
        history.reaches(1, 0, 1, (1, 2, 3))
    for voter in (101, 102) if bug == AFTER else ():
        history.observe("raft-state", voter, None, {"state": "leader", "leader": voter, "voted": voter}, leader_epoch=2)
    return ends(history, voters=(101,))


@scenario(causes.DEPOSED_LEADER, "ShareAcknowledgementKept", "ShareAcknowledgementKept")
def deposed_share_leader(bug):
    history = ShareHistory()
    history.gets(0, 1, "accept")
    history.fault()
    history.leads(2, 1)
    history.gets(1, 1, "accept")
    history.gets(0 if bug == BESIDE else 1, 1, "accept")
    if bug == AFTER:
        history.idles(9)
        history.gets(2, 1, "accept")
        history.gets(1)
    return history.ends(2)


@scenario(causes.DEPOSED_LEADER, "ShareAcknowledgementKept")
def deposed_share_leader_and_coordinator(bug):
    """Broker 1 was both, and loads from itself. Beside: the new leader loads so. After: broker 1 has resigned."""
    history = Cluster()
    states = "__share_group_state-0"

    def leader(f: str, node: int, **value: Any) -> None:
        shared = {"group": "g", "loading": 1, "start_offset": 0, "log_start_offset": 0, "ranges": [[0, 0, "accept"]]}
        history.about(f, node, shared | value, leader_epoch=node, state_epoch=0)

    history.observe("share-states-loaded", 1, states, {}, coordinator_epoch=0)
    leader("share-acknowledging", 2)
    stored = {"share_partition": f"g:{TOPIC_ID}:0", "state": [0, 2, 1, []], "why": "write"}
    history.observe("share-state-changed", 2, states, stored, coordinator_epoch=1)
    leader("share-acknowledged", 2)
    if bug == AFTER:
        history.observe("follower-start", 1, states, {"topic_id": "s", "high_watermark": 0}, leader_epoch=1)
    for f in ("share-loading", "share-loaded"):
        leader(f, 2 if bug == BESIDE else 1, ranges=[], reset=None)
    return checked(history.header, history.events, "share-records")


@scenario(causes.UNSEEN_ATTEMPTS, "ShareRecordDelivered", "ShareRecordDelivered")
def last_attempt_in_a_fault(bug):
    history = ShareHistory()
    history.fault()
    history.gets(0, 2, "release")
    history.idles(9 if bug == AFTER else 0)
    history.gets(1, 1 if bug == BESIDE else 2, "release" if bug else "accept")
    return history.ends(2)


@scenario(causes.FIRST_START_OFFSET, "ShareDeliveryLimit", "ShareRecordDelivered")
def reloaded_at_latest(bug):
    """The record at offset 0 comes while the idle member is away. Its release of the next one stores the start."""
    run = share_history.simulated(
        *(
            share_history.at(3000 + 800 * step, f)
            for step, f in enumerate(["share-poll", "share-close", "produce", "share-poll", "share-poll", "produce"])
        ),
        share_history.at(7500, "share-poll"),
        share_history.at(8000, "share-close"),
        share_history.at(9000, "share-poll", 1),
    )
    events = run.recorder.events
    if bug == BESIDE:
        events = with_change(events, "share-acquired", {}, {"limit": 0})
    elif bug == AFTER:
        events = with_change(events, "share-loaded", {"reset": None}, {"start_offset": 2})
    return results_of(run.header, events, *share_history.OF_SIMULATION)
