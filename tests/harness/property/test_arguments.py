"""No argument of the marker, the fixture or the machine is dropped in silence."""

from pathlib import Path

import pytest
from suite.plugged_pytest import assert_only_these_fail, failures

from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.histories.errors import InputError
from fencepost.strategies import Fault
from fencepost.testing import ClusterMachine, FencepostWarning

LAG = "replica.lag.time.max.ms"
MIN_ISR = "min.insync.replicas"
WRITE = {
    "at": "1s",
    "client": 0,
    "f": "produce",
    "topic": "ledger",
    "partition": 0,
    "count": 1,
    "acks": "all",
    "idempotent": True,
}
FAILING = """
import pytest
from hypothesis import Phase, given, settings, strategies as st
from hypothesis.stateful import invariant
from fencepost import user_rule
from fencepost.testing import ClusterMachine

few = settings(max_examples=2, deadline=None, phases=[Phase.generate], stateful_step_count=1)
pytestmark = pytest.mark.fencepost(brokers=1, duration="2s")

@user_rule
def broken(events, check): check(False, events[0], "It is broken.")
@user_rule
def idle(events, check): pass
@user_rule
def raising(events, check): raise KeyError

def test_assertion(cluster):
    assert not cluster.run([], []).events

@few
@given(st.booleans())
def test_example(cluster, flag):
    cluster.run([], []).assert_valid()
    assert not flag

@pytest.mark.fencepost(user_rules="held.py")
def test_file(cluster):
    assert "held" in [claim.title for claim in cluster.run([], []).assert_valid().result.claims]

@pytest.mark.fencepost(user_rules=[broken])
class TestOuter:
    @pytest.mark.fencepost(user_rules="held.py")
    def test_broken(self, cluster):
        cluster.run([], []).assert_valid()

@pytest.mark.fencepost(user_rules=idle)
@few
@given(st.booleans())
def test_idle(cluster, flag):
    assert cluster.run([], []).events

@pytest.mark.fencepost(user_rules=raising)
@few
@given(st.booleans())
def test_raising(cluster, flag):
    assert cluster.run([], []).events

class Ruled(ClusterMachine):
    user_rules = [broken]

class Misspelt(ClusterMachine):
    @invariant()
    def one_leader(self):
        assert len(self.cluster.leaders_of("order-0")) <= 1

TestRuled = Ruled.TestCase
TestMisspelt = Misspelt.TestCase
TestRuled.settings = TestMisspelt.settings = few
"""


@pytest.mark.fencepost(properties={MIN_ISR: 1}, strict=True)
class TestProperties:
    def test_those_of_a_run_are_merged(self, cluster: ClusterUnderTest) -> None:
        spec = cluster.run([], [WRITE], properties={LAG: 2000}).result.spec
        assert spec.properties == {MIN_ISR: "1", LAG: "2000"}
        assert not spec.excuses

    @pytest.mark.fencepost(properties={LAG: 2000})
    def test_those_of_markers_are_merged_and_can_be_unset(self, cluster: ClusterUnderTest) -> None:
        assert cluster.run([], [WRITE], properties={LAG: None}).result.spec.properties == {MIN_ISR: "1"}
        with pytest.raises(InputError, match=f"did you mean {MIN_ISR}"):
            cluster.run([], [], properties={"min.insync.replica": None})


def test_a_fault_can_name_a_topic_of_the_workload(cluster: ClusterUnderTest) -> None:
    pause = Fault("pause", at="2s", duration="100ms", target="leader ledger-0")
    cluster.run([pause], [WRITE]).assert_valid()
    with pytest.raises(InputError, match="ledger"):
        cluster.run([pause], [])


def test_input_that_can_change_the_verdict_is_not_dropped(cluster: ClusterUnderTest) -> None:
    with pytest.raises(InputError, match="take out its duration and give that to the marker"):
        cluster.run({"faults": [], "duration": "9s"}, [WRITE])
    with pytest.raises(InputError, match="is not modelled, and can change the verdict"):
        specs_of({"properties": {"cordoned.log.dirs": "*"}}, None, "marker")
    with pytest.raises(InputError, match="is not modelled, and can change the verdict"):
        cluster.run([], [WRITE], properties={"cordoned.log.dirs": "*"})


def test_arguments_without_effect_get_a_warning(cluster: ClusterUnderTest) -> None:
    with pytest.warns(FencepostWarning, match="give zookeepers"):
        specs_of({"mode": "zk", "controllers": 3}, None, "marker")
    with pytest.warns(FencepostWarning, match="idempotent has no effect"):
        ClusterMachine().produce(acks=1, idempotent=True)


@pytest.mark.fencepost(workload="share")
def test_share_groups_need_their_operations(cluster: ClusterUnderTest) -> None:
    with pytest.raises(InputError, match="no operation is a share-poll"):
        cluster.run([], [WRITE])


def test_a_machine_refuses_names_that_match_nothing() -> None:
    machine = ClusterMachine()
    assert machine.answers("commit-offsets") == []
    assert len(machine.cluster.replicas_of("orders-0")) == 3
    with pytest.raises(InputError, match="did you mean commit-offsets"):
        machine.answers("commit")
    with pytest.raises(InputError, match="did you mean orders-0"):
        machine.cluster.leaders_of("order-0")


def test_a_machine_waits_for_a_duration() -> None:
    machine = ClusterMachine()
    before_us = machine.now_us
    machine.wait("300ms")
    assert machine.now_us - before_us == 300_000
    for wrong in ("300", -1):
        with pytest.raises(InputError, match="wait"):
            machine.wait(wrong)


def test_own_rules_and_assertions_fail_with_a_replay_line(tmp_path: Path) -> None:
    held = "import fencepost\n@fencepost.user_rule\ndef held(events, check): check(True, events[0])"
    (tmp_path / "held.py").write_text(held)
    found = failures(tmp_path, FAILING, "-W", "ignore::UserWarning")
    expected = {
        "test_assertion[seed0]": "fencepost replay .fencepost/test_kafka-test_assertion-seed0",
        "test_example[seed0]": "test_kafka-test_example-seed0/report.html",
        "TestOuter.test_broken[seed0]": "It is broken.",
        "test_idle[seed0]": "the rule idle compared nothing",
        "test_raising[seed0]": "raised KeyError",
        "TestRuled.runTest": "It is broken.",
        "TestMisspelt.runTest": "did you mean orders-0",
    }
    assert_only_these_fail(found, expected)
    assert found["TestOuter.test_broken[seed0]"].count("fencepost replay") == 1
