"""A test that uses Fencepost passes only if it could have failed."""

import re
from pathlib import Path
from typing import Any

import pytest
from hypothesis import Phase, find, given, settings
from hypothesis import strategies as st
from hypothesis.errors import FailedHealthCheck, Unsatisfiable
from suite.plugged_pytest import run_pytest

from fencepost.harness.judging.run import run
from fencepost.harness.property.cluster.fixture import ClusterFailure, ClusterUnderTest
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.harness.property.context import Requirements, context
from fencepost.harness.property.strategies import specs as spec_strategies
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.operations.reading import read_operations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.modes import MODES
from fencepost.strategies import Fault, Trigger, faults
from fencepost.testing import (
    Call,
    ClusterMachine,
    Interleaving,
    NotLinearizable,
    Refused,
    System,
    exercise,
    interleavings,
)

KILL = Fault("kill", at="1.5s", duration="500ms", target="leader orders-0")


@pytest.fixture
def small(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ClusterUnderTest:
    monkeypatch.setattr(context, "store", tmp_path)
    return ClusterUnderTest(specs_of({}, None, "marker")[0])


# --- faults ----------------------------------------------------------------------------------------------------------


def test_python_takes_the_spellings_of_schedule_files(small: ClusterUnderTest) -> None:
    assert Fault("kill", 500_000, 1_500_000, target={"role": "leader", "partition": "orders-0"}) == KILL
    link = Fault("link", duration="1s", at_point={"point": "broker.appended", "from": "2s"}, other="node 2")
    assert (link.at_point, link.other) == (Trigger("broker.appended", 1, 2_000_000), {"role": "node", "id": 2})
    assert Fault("slow", 1, 0, latency="20ms").latency_us == 20_000
    written = {"kind": "kill", "at": "1.5s", "duration": "500ms", "target": "leader orders-0"}
    cluster_run = small.run({"mode": "kraft", "faults": [written]}, []).assert_valid()
    assert [event.time_us for event in cluster_run.events if event.f == "kill"] == [1_500_000]
    assert small.run([KILL], []).events == cluster_run.events


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"at": "1", "duration": "1s"}, "at: '1' has no unit"),
        ({"at": 1, "duration": "1s"}, "at must be a duration"),
        ({"at": "1s", "at_us": 5, "duration": "1s"}, "at and at_us say the same"),
        ({"at": "1s"}, "has no duration"),
        ({"at_point": "broker.appended", "duration": "1s"}, "at_point must be a Trigger or a dict"),
        ({"at_point": {"pont": "x"}, "duration": "1s"}, "at_point needs a point"),
    ],
)
def test_a_spelling_that_cannot_be_read_is_refused(fields: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError, match=message):
        Fault("kill", **fields)


@pytest.mark.parametrize(
    ("faults", "message"),
    [
        (
            [Fault("kill", at="10s", duration="1s", target="broker")],
            "all faults end at 4 s.*longer duration in @pytest",
        ),
        ([KILL, {"kind": "kill", "at": "10s", "duration": "1s", "target": "broker", "asked": False}], "fault 1: at:"),
        ([Fault("kill", at="1s", duration="1s", target="leader order-0")], "did you mean orders-0"),
        ([Fault("kill", 1, 1, target=2)], "a target must be a text"),
        ([5], "a fault must be an object"),
        (["kill"], "kill needs a target"),
        (KILL, "faults must be a list"),
        ({"mode": "zk", "faults": []}, "zk"),
    ],
)
def test_what_the_command_line_refuses_fails_the_test(small: ClusterUnderTest, faults: Any, message: str) -> None:
    with pytest.raises(InputError, match=message):
        small.run(faults)


def test_a_hand_written_fault_must_be_injected(small: ClusterUnderTest) -> None:
    again = {"kind": "kill", "at_us": 1_600_000, "duration_us": 1_000, "target": "previous"}
    cluster_run = small.run([KILL, Fault(**again)], [])
    assert cluster_run.verdict == "unknown"
    with pytest.raises(ClusterFailure, match=r"fault 1 kill at 1.6 s: node \d is down already"):
        cluster_run.assert_valid()
    with pytest.warns(UserWarning, match="skipped: fault 1 kill"):
        small.run([KILL, Fault(**again, asked=False)], []).assert_valid()


def test_an_operation_after_the_end_is_refused(small: ClusterUnderTest) -> None:
    with pytest.raises(InputError, match=r"operation 0 is due at 60\.000 s, but the final reads begin"):
        small.run([], [{"at_us": 60_000_000, "client": 0, "f": "describe-topics"}])


def test_a_field_that_no_client_reads_is_refused(small: ClusterUnderTest) -> None:
    with pytest.raises(InputError, match="operation 0: produce has no field 'batchs'; did you mean batches"):
        small.run([], [{"at_us": 1_500_000, "client": 0, "f": "produce", "batchs": 3}])
    with pytest.raises(InputError, match="has no field 'colour'; remove it"):
        ClusterMachine().operate("describe-topics", colour="red")


@pytest.mark.parametrize("mode", MODES)
def test_the_fields_of_generated_workloads_are_known(mode: str) -> None:
    for seed in range(8):
        read_operations(Execution(RunSpec(seed, mode)).spec.workload or [], "generated")


def test_a_property_without_effect_is_reported(small: ClusterUnderTest) -> None:
    with pytest.warns(UserWarning, match=r"marker: not modelled .*: preallocate"):
        specs_of({"topic_config": {"preallocate": "true"}}, None, "marker")
    with pytest.warns(UserWarning, match=r"not modelled .*: num\.io\.threads"):
        cluster_run = small.run([], [], properties={"num.io.threads": 1, "min.insync.replicas": 1})
    assert cluster_run.result.spec.properties == {"min.insync.replicas": "1"}


def test_a_generated_spec_has_a_fault_that_is_injected(monkeypatch: pytest.MonkeyPatch) -> None:
    never = Fault("kill", 1_000, at_point=Trigger("broker.appended", 1_000_000), target="here", draws=0)
    monkeypatch.setattr(
        spec_strategies, "draw_schedule", lambda draw, *_: draw(st.sampled_from([[never], [never, KILL]]))
    )
    spec = find(spec_strategies.specs(), lambda _: True, settings=settings(database=None, phases=[Phase.generate]))
    assert run(spec).verdict == "valid"


def test_a_strategy_refuses_an_unknown_kind() -> None:
    with pytest.raises(InputError, match="unknown kind of fault 'kil'; did you mean kill"):
        find(faults(kinds=["kil"]), lambda _: True)


def test_a_state_machine_validates_a_fault_and_waits_for_it() -> None:
    machine = ClusterMachine()
    with pytest.raises(InputError, match="did you mean orders-0"):
        machine.inject({"kind": "kill", "at": "0s", "duration": "1s", "target": "leader order-0"})
    machine.inject(Fault("kill", at="3s", duration="1s", target="broker"))
    assert [event.time_us for event in machine._run().assert_valid().events if event.f == "kill"] == [4_000_000]
    with pytest.warns(UserWarning, match="fault 0, kill, was cut short"):
        machine.teardown()


# --- systems ---------------------------------------------------------------------------------------------------------


class Register(System):
    """A correct register, but for the functions that raise an error. A write that times out takes effect if `lands`."""

    faults = ("crash",)

    def __init__(self, lands: bool = False, **errors: Exception) -> None:
        self.errors, self.lands, self.value = errors, lands, None

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        if f == "write" and (self.lands or f not in self.errors):
            self.value = argument
        if f in self.errors:
            raise self.errors[f]
        return self.value if f == "read" else None


WRITE, READ, CRASH = Call(0, "write", 1), Call(1, "read"), Call(2, "crash")


@pytest.mark.parametrize(
    ("system", "calls", "reason"),
    [
        (Register(write=Refused("no"), read=Refused("no")), [WRITE, READ], r"refused every call \(no\)"),
        (Register(write=Refused()), [WRITE, READ], "no write succeeded"),
        (Register(write=TimeoutError()), [WRITE, READ], "no write succeeded"),
        (Register(read=TimeoutError()), [WRITE, READ], "no read ever returned"),
        (Register(read=Refused()), [WRITE, READ], "no read ever returned"),
        (Register(write=TimeoutError(), read=TimeoutError()), [CRASH, WRITE, READ], "no operation ever returned"),
        (Register(), [WRITE, WRITE], "add operations that read"),
        (Register(crash=Refused()), [WRITE, CRASH, READ], "the system refused crash"),
        (Register(crash=FileNotFoundError("server.pid")), [WRITE, CRASH, READ], r"refused crash \(server.pid\)"),
        (Register(crash=ProcessLookupError()), [WRITE, CRASH, READ], "no fault was injected"),
    ],
)
def test_a_plan_that_tests_nothing_fails(system: System, calls: list[Call], reason: str) -> None:
    recording = exercise(system, Interleaving(calls))
    assert recording.check("register").verdict == "unknown"
    with pytest.raises(NotLinearizable, match=reason):
        recording.assert_linearizable("register")


@pytest.mark.parametrize(
    "system", [Register(), Register(lands=True, write=TimeoutError()), Register(crash=ConnectionResetError())]
)
def test_a_read_of_what_was_written_is_a_test(system: System) -> None:
    recording = exercise(system, Interleaving([READ, WRITE, CRASH, READ])).assert_linearizable("register")
    assert recording.check("register").verdict == "valid"


@pytest.mark.parametrize("model", ["register", "cas-register"])
def test_none_after_a_write_is_a_lost_write(model: str) -> None:
    class Forgetful(Register):
        def invoke(self, client: int, f: str, argument: Any) -> Any:
            self.value = None if f == "crash" else self.value
            return super().invoke(client, f, argument)

    with pytest.raises(NotLinearizable, match="read null but the register holds 1"):
        exercise(Forgetful(), Interleaving([WRITE, READ, CRASH, READ])).assert_linearizable(model)


def test_without_the_plugin_hypothesis_fails_the_test(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(context, "examples", None)
    monkeypatch.setattr(context, "item", None)

    def run_test(faults: tuple[str, ...] = (), **errors: Exception) -> None:
        @settings(max_examples=5)
        @given(interleavings({"write": st.integers(1, 3), "read": st.none()}))
        def test(plan: Interleaving) -> None:
            exercise(Register(False, **errors), plan, faults=faults, sequential=True).assert_linearizable("register")

        test()

    run_test()
    with pytest.raises((Unsatisfiable, FailedHealthCheck)):
        run_test(read=Refused())
    with pytest.raises((Unsatisfiable, FailedHealthCheck)):
        run_test(("crash",))
    context.required = Requirements()  # the plugin does run this test


# --- whole Hypothesis tests ------------------------------------------------------------------------------------------

TESTS = """
import pytest
from hypothesis import Phase, example, given, settings, strategies as st
from fencepost.harness.judging import run
from fencepost.strategies import Fault, Trigger, scenarios, schedules, triggers
from fencepost.testing import *

FEW, ONE = settings(max_examples=10), settings(max_examples=1, stateful_step_count=1)
BOTH = interleavings({"write": st.integers(1, 3), "read": st.none()})
NEVER = Fault("kill", 1, at_point=Trigger("broker.appended", 10**6), target="broker", draws=0)
KILL = Fault("kill", at="1s", duration="1s", target="broker", draws=0)


class Good(System):
    value, refuses = None, ()

    def invoke(self, client, f, argument):
        yield
        if f in self.refuses:
            raise Refused("not now")
        if f == "read":
            return self.value
        self.value = argument


class Down(Good):
    refuses = ("read", "write")


class ReadOnly(Good):
    refuses = ("write",)


@FEW
@given(BOTH)
@example(Interleaving([]))
def test_good_system(plan):
    exercise(Good(), plan).assert_linearizable("register")


@pytest.mark.parametrize("system", [Down, ReadOnly])
@FEW
@given(plan=BOTH)
@example(plan=Interleaving([Call(0, "read")]))
def test_bad_beside_a_good_system(system, plan):
    exercise(Good(), plan).assert_linearizable("register")
    exercise(system(), plan).assert_linearizable("register")


@FEW
@given(st.sampled_from([NEVER, KILL]))
def test_good_one_fault_is_skipped(cluster, fault):
    cluster.run([fault], []).assert_valid()


@ONE
@given(st.just(NEVER))
def test_bad_every_fault_is_skipped(cluster, fault):
    cluster.run([], []).assert_valid()
    cluster.run([fault], []).assert_valid()


@ONE
@given(triggers(from_us=10**9))
def test_good_generated_trigger(cluster, trigger):
    cluster.run([KILL, Fault("pause", 1, at_point=trigger, target="broker")], []).assert_valid()


@ONE
@given(scenarios(max_size=0))
def test_bad_empty_schedules(cluster, scenario):
    cluster.run(*scenario).assert_valid()


@ONE
@given(st.none())
def test_good_without_faults_on_purpose(cluster, _):
    cluster.run([], []).assert_valid()


@settings(ONE, phases=[Phase.explicit])
@given(st.just(NEVER))
@example(NEVER)
def test_bad_crashed_model(cluster, fault):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(run.Execution, "run_to_end", lambda self: 1 / 0)
        cluster.run([fault], []).assert_valid()


class Unchecked(ClusterMachine):
    def teardown(self):
        pass


Test_bad_machine = Unchecked.TestCase
Test_bad_machine.settings = ONE
"""


def test_a_hypothesis_test_needs_one_example_that_tests_something(tmp_path: Path) -> None:
    output = run_pytest(tmp_path, TESTS, "-v").stdout
    results = re.findall(r"::[Tt]est_(good|bad)\S* (PASSED|FAILED)", output)
    assert sorted(results) == [("bad", "FAILED")] * 6 + [("good", "PASSED")] * 4, output
    for reason in (
        "refused every call (not now)",
        "no write succeeded",
        "no fault of the schedule was injected",
        "the generated schedule was empty",
        "ZeroDivisionError",
        "does not call super().teardown()",
    ):
        assert reason in output
