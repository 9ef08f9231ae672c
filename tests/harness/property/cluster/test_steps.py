"""A test drives one cluster step by step, and the checked run is the one that it saw."""

import random
from pathlib import Path
from unittest import mock

import pytest
from suite.locations import ROOT
from suite.plugged_pytest import run_pytest

from fencepost import ClusterState
from fencepost.harness.property.cluster import steps
from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.histories.errors import InputError
from fencepost.testing import ClusterMachine, SteppedCluster

FAULTS = ("pause broker", "kill leader orders-0", "isolate active-controller", "pause client", "kill client for 30ms")
AT_POINT = {"kind": "pause", "at_point": {"point": "received:ProduceRequest"}, "duration": "20ms", "target": "here"}


def start(seed: int = 0, **marker: object) -> SteppedCluster:
    (spec,) = specs_of(marker, seed, "test")
    return ClusterUnderTest(spec, marker).start()


def test_a_deposed_controller_is_refused() -> None:
    live = start(controllers=3)
    before = live.state
    pause = live.inject("pause active-controller")
    (old,) = pause.nodes
    live.run_until(lambda state: state.controller not in (old, None))
    pause.end()
    live.wait("1s")
    assert isinstance(before, ClusterState)
    assert before.controller == old, "a state stays that of its time"
    assert {request.is_refused for request in live.stale_requests(old)} == {True}
    (fault,) = live.finish().assert_valid().result.spec.schedule
    assert fault.duration_us < 1_000_000
    with pytest.raises(InputError, match="has finished"):
        live.produce()


@pytest.mark.parametrize("bug", [None, "ZOMBIE-CTRL"])
def test_a_stale_request_that_was_obeyed_is_not_called_refused(bug: str | None) -> None:
    live = start(mode="zk", bug=bug)
    live.inject("kill active-controller for 2500ms")
    live.inject(
        {**AT_POINT, "at_point": {"point": "broker.became-leader"}, "duration": "8s", "target": "active-controller"}
    )
    live.wait("12s")
    assert live.stale_requests()
    assert all(request.is_refused for request in live.stale_requests()) == (bug is None)
    assert live.finish().verdict == ("invalid" if bug else "valid")


@pytest.mark.filterwarnings("ignore:.*never succeeded")
@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_one_simulation_shows_the_history_that_is_checked(mode: str, seed: int) -> None:
    live, rng = start(seed, mode=mode), random.Random(seed)
    choices = [
        *(lambda step=step: step(rng.randrange(2)) for step in (live.produce, live.produce, live.poll, live.commit)),
        lambda: live.inject(rng.choice([*FAULTS, AT_POINT])),
        lambda: live.wait(rng.choice([10, 300])),
        live.heal,
    ]
    with mock.patch.object(steps, "Execution", wraps=steps.Execution) as simulations:
        for _ in range(80):
            rng.choice(choices)()
            assert live.state.partition("orders-0").replicas
    assert simulations.call_count == 1
    seen, checked = (
        [event for event in events if event.type != "fault"] for events in (live.events, live.finish().result.events)
    )
    assert checked[: len(seen)] == seen


def test_the_cluster_of_a_machine_refuses_changes() -> None:
    machine = ClusterMachine()
    cluster = machine.cluster
    for change in (cluster, cluster.node(1), cluster.servers[1], machine.state.cluster):
        with pytest.raises(InputError, match="only for looking"):
            change.pause()
    pause = machine.inject("pause broker 1")
    assert machine.cluster.node(1).paused
    pause.end()
    assert not machine.cluster.node(1).paused
    machine.state = "a machine's own"
    assert machine.state == "a machine's own"
    machine.teardown()


def test_steps_that_cannot_succeed_say_so() -> None:
    live = start()
    with pytest.raises(AssertionError, match="did not hold within"):
        live.run_until(lambda state: state.controller is None, timeout="50ms")
    with pytest.raises(InputError, match="has not begun"):
        live.inject(AT_POINT).end()
    assert live.finish().verdict == "unknown"


def test_a_step_takes_the_faults_and_targets_of_a_plugin() -> None:
    live = start(plugin=ROOT / "examples" / "proposal" / "faults.py")
    leader = live.state.partition("orders-0").leader
    (follower,) = live.inject("pause shortest_log for 5ms").nodes
    both = live.inject("lag_then_crash")
    live.wait("1200ms")
    assert both.nodes == [follower, leader]
    live.finish().assert_valid()


PROJECT = """
import pytest
from hypothesis import HealthCheck, given, settings, strategies as st

def test_unfinished(cluster):
    live = cluster.start()
    live.inject("kill broker 1")
    live.inject("kill broker 1")

def test_own_assertion(cluster):
    assert cluster.start().state.controller is None

@pytest.mark.fencepost(plugin="mine.py")
class TestChange:
    def test_idle(self, cluster):
        cluster.run([], []).assert_valid()

    @pytest.mark.parametrize("duration", ["1ms", "2s"])
    @settings(deadline=None, database=None, suppress_health_check=list(HealthCheck))
    @given(pauses=st.booleans())
    def test_examples(self, cluster, duration, pauses):
        pause = {"kind": "pause", "at": "1s", "duration": duration, "target": "leader orders-0"}
        cluster.run([pause] if pauses else [], []).assert_valid()
"""
CHANGE = """
from fencepost.plugin import LeaderElection
class Mine(LeaderElection):
    def choose_leader(self, election):
        return election.candidates[-1] if election.candidates else None
"""


def test_a_project_cannot_pass_without_evidence(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(CHANGE)
    printed = run_pytest(tmp_path, PROJECT).stdout
    assert "3 failed, 2 passed, 1 error" in printed, printed
    assert "Call finish().assert_valid()" in printed
    assert "The test has used this run (VALID)" in printed
    assert "UNKNOWN: the change Mine never ran" in printed
    assert "--plugin mine.py" in printed
