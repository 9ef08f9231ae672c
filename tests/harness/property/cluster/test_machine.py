"""The state machine over a simulated cluster: its steps, what can be seen, and how it fails."""

import shlex
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.errors import UnsatisfiedAssumption
from hypothesis.stateful import invariant, run_state_machine_as_test
from suite.command_line import Command, in_process
from suite.plugged_pytest import run_pytest

from fencepost.harness.property.cluster.fixture import ClusterFailure
from fencepost.harness.property.context import context
from fencepost.harness.results.terminal.screen import SCREEN_LINES, height_of
from fencepost.histories.errors import InputError
from fencepost.strategies import Fault
from fencepost.testing import ClusterMachine

FEW = settings(
    max_examples=3,
    stateful_step_count=8,
    derandomize=True,
    deadline=None,
    suppress_health_check=list(HealthCheck),
    database=None,
    phases=[Phase.generate],
)
LEADER = {"role": "leader", "partition": "orders-0"}


class Bounced(ClusterMachine):
    """Its brokers come back before they are fenced, and what that loses goes unnoticed."""

    bug = "KAFKA-18106"


@pytest.fixture(autouse=True)
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Failing runs are kept here."""
    monkeypatch.setattr(context, "store", tmp_path / "kept")
    return tmp_path / "kept"


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def bounce(machine: ClusterMachine) -> None:
    """Take the steps that trigger the bug in Bounced."""
    machine.inject(Fault("kill", 450_000, at_us=0, target=LEADER))
    machine.wait(1_000)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_generated_steps_run_and_are_valid(mode: str) -> None:
    machine = type("Drawn", (ClusterMachine,), {"mode": mode})
    run_state_machine_as_test(machine, settings=FEW)


def test_the_checked_history_is_the_one_that_rules_saw() -> None:
    machine = ClusterMachine()
    machine.produce(client=0)
    bounce(machine)
    before = machine.events
    machine.produce(client=1, partition="orders-1", idempotent=True)
    machine.poll(client=1)
    machine.wait(300)
    machine.wait(300)
    after = machine.events
    cluster_run = machine._run()
    assert cluster_run.verdict == "valid"
    assert len(before) < len(after) < len(cluster_run.events)
    assert after[: len(before)] == before
    assert cluster_run.events[: len(after)] == after


def test_the_cluster_can_be_looked_at() -> None:
    machine = ClusterMachine()
    machine.produce()
    machine.wait(300)
    (leader,) = machine.cluster.leaders_of("orders-0")
    assert leader in (1, 2, 3)
    assert [event.type for event in machine.answers("produce")] == ["ok"]
    assert machine.answers("poll") == []
    assert machine.now_us == 1_310_000


def test_a_violation_shows_the_steps_and_the_replay_command(store: Path) -> None:
    machine = Bounced()
    bounce(machine)
    with pytest.raises(ClusterFailure, match="NoFencedBrokerInIsr") as caught:
        machine.teardown()
    name = "test_machine-test_a_violation_shows_the_steps_and_the_replay_command-Bounced-seed0"
    assert f"replay   fencepost replay {store / name}" in str(caught.value)
    assert height_of(str(caught.value).splitlines()) <= SCREEN_LINES


def test_the_same_steps_without_the_bug_are_valid(store: Path) -> None:
    machine = ClusterMachine()
    bounce(machine)
    machine.teardown()
    assert not store.exists()


def test_a_users_assertion_gets_the_replay_command(store: Path, command: Command) -> None:
    class Impatient(ClusterMachine):
        """Its invariant is too strict."""

        @invariant()
        def always_answered(self) -> None:
            assert len(self.answers("produce")) == sum(event.type == "invoke" for event in self.events), "too slow"

    with pytest.raises(AssertionError, match="too slow") as caught:
        run_state_machine_as_test(Impatient, settings=FEW)
    notes = "\n".join(caught.value.__notes__)
    assert "state = Impatient()" in notes
    assert "state.teardown()" in notes
    line = next(line for line in notes.splitlines() if "fencepost replay" in line)
    code, output, _ = command("replay", *shlex.split(line.partition("fencepost replay ")[2]))
    assert (code, output != "") == (0, True)


@pytest.mark.soak
def test_steps_are_printed_as_python_code() -> None:
    class Refusing(ClusterMachine):
        """Its invariant fails after any fault."""

        produce = poll = commit = wait = None

        @invariant()
        def calm(self) -> None:
            assert all(event.type != "fault" for event in self.events), "a fault"

    with pytest.raises(AssertionError, match="a fault") as caught:
        run_state_machine_as_test(Refusing, settings=settings(FEW, phases=[Phase.generate, Phase.shrink]))
    notes = "\n".join(caught.value.__notes__)
    shown = 'Fault("isolate", at="0s", duration="50ms", target="leader orders-0", draws=0)'
    assert f"\nstate.inject(fault={shown})\nstate.calm()\nstate.teardown()" in notes
    assert notes.count("state.inject") == 1


def test_a_rejected_example_is_not_checked(store: Path) -> None:
    machine = Bounced()
    bounce(machine)
    try:
        raise UnsatisfiedAssumption
    except UnsatisfiedAssumption:
        machine.teardown()
    assert not store.exists()


@pytest.mark.parametrize(
    ("attributes", "said"),
    [
        ({"mode": "raft"}, "Wrong: mode='raft': must be kraft or zk"),
        ({"brokers": 0}, "Wrong: brokers=0: must be a whole number from 1"),
        ({"seed": -1}, "Wrong: seeds=(-1,): must be"),
        ({"bug": "KAFKA-1"}, "there is no such bug"),
    ],
)
def test_an_invalid_attribute_gives_a_one_line_error(attributes: dict[str, Any], said: str) -> None:
    with pytest.raises(InputError) as caught:
        type("Wrong", (ClusterMachine,), attributes)()
    assert said in str(caught.value)
    assert "\n" not in str(caught.value)


def test_an_invalid_step_gives_a_one_line_error() -> None:
    machine = ClusterMachine()
    with pytest.raises(InputError, match="ClusterMachine: operation 0: f is 'write'; it must be one of"):
        machine.operate("write")
    with pytest.raises(InputError, match="ClusterMachine: operation 0: client is 7; it must be"):
        machine.produce(client=7)
    with pytest.raises(InputError, match="ClusterMachine: fault 0: unknown kind of fault 'explode'"):
        machine.inject(Fault("explode", 1, at_us=0))


@pytest.mark.soak
def test_the_command_line_chooses_seed_and_store(tmp_path: Path) -> None:
    source = (
        "from fencepost.strategies import Fault\nfrom fencepost.testing import ClusterMachine\n\n\n"
        "class Bounced(ClusterMachine):\n    bug = 'KAFKA-18106'\n\n\n"
        "def test_bounced():\n    machine = Bounced()\n"
        f"    machine.inject(Fault('kill', 450_000, at_us=0, target={LEADER!r}))\n"
        "    machine.wait(1_000)\n    machine.teardown()\n"
    )
    done = run_pytest(tmp_path, source, "--fencepost-seed", "3", "--fencepost-store", "here")
    assert done.returncode == 1
    assert "run      kraft, seed 3, with KAFKA-18106" in done.stdout
    assert "replay   fencepost replay here/test_kafka-test_bounced-Bounced-seed3" in done.stdout
    assert (tmp_path / "here" / "test_kafka-test_bounced-Bounced-seed3" / "spec.json").is_file()
