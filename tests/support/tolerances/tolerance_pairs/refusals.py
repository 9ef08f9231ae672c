"""The exceptions of NoFalseRefusal, NoLastingFailure and NoNeedlessDisruption."""

from written.checked_history import results_of
from written.late_history import LIST, Recovered
from written.partition_history import KEY
from written.served_history import ServedHistory
from written.tolerated_history import SECOND
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.checkers.kafka.stability.disruptions import Disruptions
from fencepost.checkers.policy import causes
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAULT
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


@pair(causes.DELETED_TOPIC, REFUSAL)
def sequence_at_a_deposed_leader_of_a_former_topic(is_wrong):
    """Outside: that broker took the write itself."""
    history = Recovered()
    epoch = 0 if is_wrong else 1
    if not is_wrong:
        history.leads(2, epoch, (2, 3))
    history.everyone_writes(epoch, "p0-0", nodes=(1, 2, 3) if is_wrong else (2, 3))
    history.asks("produce", KEY, WRITE, result={}, leader_epoch=epoch)
    for follower in (2, 3):
        history.about("replica-stopped", follower, {"deleted": True}, leader_epoch=epoch)
    history.recreates()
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


@pair(causes.NOT_YET_DUE, LASTING)
def first_request_to_a_former_leader(is_wrong):
    """A client learns of the move long after the fault. Outside: it has been served since."""
    history = ServedHistory().at(10).suffers("kill", 11, 1).at(20)
    if is_wrong:
        history.asks("produce", KEY, {"records": ["p0-0"], "acks": -1})
    return history.fails("NOT_LEADER_OR_FOLLOWER").checked(Failures)
