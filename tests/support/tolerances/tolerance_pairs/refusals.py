"""The exceptions of NoFalseRefusal, NoLastingFailure and NoNeedlessDisruption."""

from written.checked_history import results_of
from written.late_history import HOME, LIST, POLL, Recovered
from written.partition_history import KEY
from written.real_history import ClientHistory
from written.tolerated_history import OFFSETS, SECOND, checked
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.stability.disruptions import Disruptions
from fencepost.checkers.policy import causes
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAIL, FAULT
from tolerances.tolerance_pairs.pair import pair

REFUSAL, LASTING = "NoFalseRefusal", "NoLastingFailure"
WRITE = {"records": ["p0-0"], "acks": -1, "idempotent": True}


@pair(causes.POSTPONED, REFUSAL)
def error_during_a_fault(is_wrong):
    """Outside: the fault is on another client."""
    history = Recovered()
    history.add(FAULT, "pause", value={"nodes": [1002 if is_wrong else 1], "duration_us": 0})
    history.fails(LIST, "UNKNOWN_SERVER_ERROR")
    return history.checked()


@pair(causes.TIGHT_TIMING, REFUSAL)
def error_under_simulated_work(is_wrong):
    """Outside: the error states a fact."""
    history = Recovered(properties={"fencepost.work.request.ms": "1"})
    history.fails(LIST, "INVALID_REQUEST" if is_wrong else "UNKNOWN_SERVER_ERROR")
    return history.checked()


@pair(causes.OTHER_RULE, REFUSAL)
def producer_that_is_fenced(is_wrong):
    """Outside: a request of another kind gets that error."""
    history = Recovered()
    history.fails(LIST if is_wrong else ("init-transactions", "app", {"producer": "0.1"}), "PRODUCER_FENCED")
    return history.checked()


@pair(causes.OTHER_RULE, LASTING)
def member_that_is_unknown(is_wrong):
    """Outside: it stays unknown."""
    history = Recovered()
    history.fails(POLL, "UNKNOWN_MEMBER_ID", 2 if is_wrong else 1)
    return history.checked()


@pair(causes.OTHER_RULE, LASTING)
def voter_change_that_times_out(is_wrong):
    """Outside: a listing of the topics does."""
    history = Recovered()
    history.fails(("describe-topics", None, {}) if is_wrong else ("remove-controller", "103", {}), "TIMED_OUT", 2)
    return history.checked()


@pair(causes.NOT_YET_DUE, LASTING)
def first_request_to_a_former_leader(is_wrong):
    """Each client learns of the move. Outside: the first one goes on asking that broker."""
    history = Recovered()
    history.fails(LIST, "NOT_LEADER_OR_FOLLOWER", 3 if is_wrong else 1)
    history.fails(LIST, "NOT_LEADER_OR_FOLLOWER", client=1)
    return history.checked()


@pair(causes.NOT_YET_DUE, LASTING)
def rebalance_that_waits_for_a_member(is_wrong):
    """Outside: for longer than the rebalance timeout."""
    history = Recovered()
    history.observe("group-generation", 1, "g", {"members": {"a": None, "b": None}}, generation=1)
    join = {"request": 1, "api": "join", "member": "a", "instance": None, "rebalance_timeout_us": 3 * SECOND}
    history.observe("group-request", 1, "g", join)
    history.fails(POLL, "TIMED_OUT", 5 if is_wrong else 2)
    return history.checked()


@pair(causes.NOT_YET_DUE, LASTING)
def offsets_of_an_open_transaction(is_wrong):
    """Outside: the transaction has ended."""
    history = Recovered(transactions=True)

    def at_home(f, **value):
        history.observe(f, 1, HOME, {"topic_id": OFFSETS, "role": "leader", **value}, leader_epoch=0, partition_epoch=0)

    at_home("log-opened", end_offset=0, high_watermark=0)
    at_home("leader-start", isr=[1, 2, 3], high_watermark=0, min_isr=2)
    at_home("log-append", base_offset=0, records=["o"], producer=[7, 0], transactional=True)
    history.observe("txn-offsets-accepted", 1, "g", {"offsets": {KEY: 5}, "partition": HOME})
    if is_wrong:
        at_home("log-append", base_offset=1, records=["m"], producer=[7, 0], marker=["COMMIT", 0])
    at_home("high-watermark", high_watermark=1 + is_wrong)
    history.fails(POLL, "TIMED_OUT", 2)
    return history.checked()


def with_gap_after(history: Recovered) -> list[Result]:
    history.fails(("produce", KEY, {**WRITE, "records": ["p0-1"]}), "OUT_OF_ORDER_SEQUENCE_NUMBER")
    return history.checked()


@pair(causes.LOST_WITH_LOG, REFUSAL)
def sequence_after_a_lost_write(is_wrong):
    """Outside: the new leader has that write."""
    history = Recovered()
    history.everyone_writes(0, "p0-0", nodes=(1, 2))
    history.succeeds(("produce", KEY, WRITE))
    history.leads(2 if is_wrong else 3, 1, (2, 3))
    return with_gap_after(history)


@pair(causes.DELETED_TOPIC, REFUSAL)
def sequence_at_the_leader_of_a_former_topic(is_wrong):
    """Outside: that broker has deleted its replica."""
    history = Recovered()
    if is_wrong:
        history.about("replica-stopped", 1, {"deleted": True}, leader_epoch=0)
    history.recreates()
    history.succeeds(("produce", KEY, WRITE))
    return with_gap_after(history)


def resignation(paused: int, **header):
    history = WrittenHistory()
    history.header = {**Execution(RunSpec(seed=1, faults=[], workload=[])).header, **header}
    history.state(101, "leader", 1)
    history.fault("pause", {"nodes": [paused], "duration_us": SECOND}, at_us=5 * SECOND)
    history.state(101, "resigned", 1, at_us=7 * SECOND)
    return history


@pair(causes.POSTPONED, "NoNeedlessDisruption")
def resignation_after_a_fault(is_wrong):
    """Outside: the fault was on a client."""
    history = resignation(1001 if is_wrong else 102)
    return results_of(history.header, history.recorder.events, Disruptions)


@pair(causes.TIGHT_TIMING, "NoNeedlessDisruption")
def resignation_without_slack(is_wrong):
    """Outside: it is the timeout of the partitions' followers that is short."""
    history = resignation(1001)
    short = "replica_lag_time_max_us" if is_wrong else "controller_quorum_fetch_timeout_us"
    history.header["timing"] = {**history.header["timing"], short: 1_000}
    return results_of(history.header, history.recorder.events, Disruptions)


@pair(causes.POSTPONED, LASTING)
def writes_that_keep_failing_during_a_fault(is_wrong):
    """Outside: the fault is on another client."""
    history = ClientHistory(virtual_time=True, clients=[1001, 1002])
    history.ask("create-topic", "orders", {}, {})
    history.wait(12)
    history.recorder.fault(history.now_us, "pause", None, {"nodes": [1001 + is_wrong], "duration_us": 9 * SECOND})
    for _ in range(4):
        history.ask("produce", KEY, WRITE, {}, type_=FAIL, error="NOT_ENOUGH_REPLICAS")
    return checked(history.header, history.recorder.events, "failures")
