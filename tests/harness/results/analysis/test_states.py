"""The abstract protocol states of a history."""

from fencepost.harness.results.analysis.states import states
from fencepost.histories.recorder import Recorder


def story(leader: int, follower: int, offset: int, isr: list[int]) -> Recorder:
    recorder = Recorder()
    recorder.observe(offset, "leader-start", leader, "orders-0", {}, None, {"leader_epoch": 3})
    recorder.fault(offset + 1, "pause", leader, {"nodes": [leader]})
    recorder.observe(offset + 2, "isr-changed", leader, "orders-0", {"isr": isr}, None, {"leader_epoch": 3})
    recorder.observe(offset + 3, "leader-start", follower, "orders-0", {}, None, {"leader_epoch": 4})
    recorder.observe(offset + 4, "alter-partition", leader, "orders-0", {}, "FENCED_LEADER_EPOCH", {"leader_epoch": 3})
    recorder.client(offset + 5, "info", "produce", 7, "orders-0", {}, "REQUEST_TIMED_OUT")
    return recorder


def test_states_do_not_depend_on_node_or_time() -> None:
    assert states(story(1, 2, 0, [1]).events) == states(story(3, 1, 900, [3]).events)


def test_states_depend_on_the_operation() -> None:
    reached = states(story(1, 2, 0, [1]).events)
    for state in (
        "leader-start > isr-changed",
        "isr-changed > leader-start elsewhere",
        "isr 1",
        "alter-partition FENCED_LEADER_EPOCH",
        "alter-partition behind in leader_epoch",
        "produce info REQUEST_TIMED_OUT",
    ):
        assert state in reached
    assert "isr 2 without its leader" in states(story(1, 2, 0, [2, 3]).events)


def test_states_depend_on_the_number_of_leaders() -> None:
    recorder = Recorder()
    for node, state in ((101, "candidate"), (101, "leader"), (102, "candidate"), (102, "leader")):
        recorder.observe(1, "raft-state", node, None, {"state": state}, None, {"leader_epoch": 1})
    reached = states(recorder.events)
    assert "raft-state leader 2" in reached
    assert "raft-state candidate > leader" in reached
    assert "raft-state leader 1" not in reached, "one leader is no news"
