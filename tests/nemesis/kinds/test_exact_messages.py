"""Faults at an exact message. A ZooKeeper leader sends SyncBegin and NewLeader to a returning learner in one step."""

import pytest

from fencepost.harness.results.analysis.causes.scheduler_trace import SchedulerTrace
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import read_schedule

RESTART = {"kind": "kill", "name": "learner", "at": "500ms", "duration": "100ms", "target": "zookeeper-follower"}
BACK_US = 600_000


def at(message, **more):
    return {"at_point": {"point": f"sent:{message}", "from_us": BACK_US, **more}}


def run_with(*faults):
    """Return the history, and the first message of each type from the leader to the learner after its return."""
    schedule = read_schedule([RESTART, *faults], "test")
    execution = Execution(RunSpec(1, "zk", duration_us=2_000_000, steady=True, faults=schedule, workload=[]))
    trace = SchedulerTrace.of(execution)
    execution.run_until(1_200_000)
    events = execution.recorder.events
    learner = next(event.node for event in events if event.f == "kill")
    sent = [message for message in trace.messages if message.destination == learner and message.sent_us >= BACK_US]
    return events, {type(message.content).__name__: message for message in reversed(sent)}


def test_a_hold_lets_the_earlier_message_of_its_step_pass_and_keeps_the_later_ones_behind():
    _, sent = run_with({"kind": "hold-message", "duration": "300ms", **at("NewLeader")})
    assert sent["SyncBegin"].sent_step == sent["NewLeader"].sent_step
    assert sent["SyncBegin"].read_us == sent["SyncBegin"].arrived_us
    assert sent["NewLeader"].read_us == sent["NewLeader"].sent_us + 300_000
    assert sent["Ping"].arrived_us < sent["Ping"].read_us == sent["NewLeader"].read_us


def test_a_hold_that_ends_before_its_message_arrives_holds_nothing():
    _, sent = run_with({"kind": "hold-message", "duration_us": 10, **at("NewLeader")})
    assert sent["NewLeader"].read_us == sent["SyncBegin"].read_us


def test_a_hold_of_the_whole_link_does_not_end_that_of_the_message():
    link = {"kind": "hold", "duration": "50ms", "target": "here", "others": "zookeepers", **at("NewLeader")}
    _, sent = run_with({"kind": "hold-message", "duration": "300ms", **at("NewLeader")}, link)
    assert [sent[name].read_us - sent[name].sent_us for name in ("SyncBegin", "NewLeader")] == [50_000, 300_000]


@pytest.mark.parametrize(("message", "read"), [("SyncBegin", []), ("NewLeader", ["SyncBegin"])])
def test_a_reset_loses_its_message_and_those_behind_it(message, read):
    _, sent = run_with({"kind": "reset-at-message", **at(message)})
    assert [name for name in ("SyncBegin", "NewLeader") if sent[name].read_us is not None] == read
    assert sent["UpToDate"].read_us is not None, "the learner connects again"


def test_the_counts_of_sent_new_walk_through_the_exchange_in_both_directions():
    holds = (
        {"kind": "hold-message", "duration_us": 1, **at("new", by="learner", count=count)} for count in range(1, 16)
    )
    met = [event.message for hold in holds for event in run_with(hold)[0] if event.f == "hold-message"]
    exchange = ["FollowerInfo", "LeaderInfo", "AckEpoch", "SyncBegin", "NewLeader", "Ack", "UpToDate"]
    assert [message for message in met if message in exchange] == exchange
    assert met.count("Ping") == 1
