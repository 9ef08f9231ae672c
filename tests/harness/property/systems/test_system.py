"""Testing a user's system: how clients drive it, what is recorded, and that the example's bugs are found."""

import re
import shutil
import sys
import threading
from collections.abc import Generator
from pathlib import Path
from random import Random
from typing import Any

import pytest
from hypothesis import find, settings
from hypothesis import strategies as st
from suite.locations import ROOT
from suite.plugged_pytest import draw_less, run_pytest

from fencepost.harness.property.context import context
from fencepost.histories.errors import InputError
from fencepost.testing import (
    Call,
    Interleaving,
    NotLinearizable,
    ProcessSystem,
    Refused,
    System,
    Unclear,
    exercise,
    interleavings,
    pause,
    plans,
)

EXAMPLE = ROOT / "examples" / "replicated_store"
CALM = settings(max_examples=2_000, database=None, deadline=None)


@pytest.fixture(autouse=True)
def _unchecked_recordings(monkeypatch: pytest.MonkeyPatch) -> None:
    """These tests look at what is recorded, and not at its verdict."""
    monkeypatch.setattr(context.unread, "is_watched", False)


class Register(System):
    """A register; `invoke` raises what is written into it, if that is an exception."""

    def __init__(self) -> None:
        self.life: list[str] = []
        self.content: Any = None

    def start(self) -> None:
        self.life.append("start")

    def stop(self) -> None:
        self.life.append("stop")

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        if isinstance(argument, Exception):
            raise argument
        if f == "write":
            self.content = argument
            return None
        return self.content


def seen(system: System, plan: Any, **limits: float) -> list[tuple[str, bool, Any]]:
    """What was recorded, without the times: function, whether it crashed, result."""
    return [(one.f, one.crashed, one.result) for one in exercise(system, plan, **limits).operations]


# --- plans of rounds -------------------------------------------------------------------------------------------------


def test_rounds_come_one_after_the_other() -> None:
    recording = exercise(Register(), [[Call(0, "write", 1)], [(1, "read")]])
    write, read = recording.operations
    assert write.ret is not None
    assert write.ret <= read.call
    assert read.result == 1
    recording.assert_linearizable("register")


def test_the_calls_of_a_round_are_concurrent() -> None:
    class Meeting(System):
        together = threading.Barrier(3)

        def invoke(self, client: int, f: str, argument: Any) -> Any:
            return self.together.wait(10) >= 0

    first, *others = exercise(Meeting(), [[Call(client, "meet") for client in range(3)]]).operations
    assert first.ret is not None
    assert all(other.call <= first.ret for other in others)


@pytest.mark.parametrize(
    ("raised", "recorded"),
    [
        (Refused("no"), []),
        (Unclear("who knows"), [("write", True, None)]),
        (TimeoutError("too slow"), [("write", True, None)]),
        (LookupError("declared"), [("write", True, None)]),
    ],
)
def test_the_exception_determines_the_outcome(raised: Exception, recorded: list[tuple[str, bool, Any]]) -> None:
    class Declared(Register):
        unclear = (OSError, LookupError)

    assert seen(Declared(), [[Call(0, "write", raised)]]) == recorded
    assert seen(Declared(), Interleaving([Call(0, "write", raised)])) == recorded


@pytest.mark.parametrize(
    "plan", [[[Call(0, "write", ValueError("a mistake"))]], Interleaving([Call(0, "write", ValueError("a mistake"))])]
)
def test_an_unexpected_error_is_raised_and_the_system_stopped(plan: Any) -> None:
    register = Register()
    with pytest.raises(ValueError, match="a mistake"):
        exercise(register, plan)
    assert register.life == ["start", "stop"]


def test_a_timed_out_call_is_indeterminate_and_ends_its_client() -> None:
    class Stuck(Register):
        over, blocking = threading.Event(), ("hang",)

        def invoke(self, client: int, f: str, argument: Any) -> Any:
            return self.over.wait() if f == "hang" else super().invoke(client, f, argument)

        def stop(self) -> None:
            self.over.set()

    plan = [[Call(0, "hang"), Call(1, "write", 1)], [Call(0, "read"), Call(1, "read")]]
    assert sorted(seen(Stuck(), plan, timeout_s=1)) == [
        ("hang", True, None),
        ("read", False, 1),
        ("write", False, None),
    ]


def test_a_client_does_one_thing_at_a_time() -> None:
    with pytest.raises(InputError, match="round 1 of the plan has several calls of client 0"):
        exercise(Register(), [[], [Call(0, "read"), Call(0, "read")]])


def test_faults_are_invoked_but_not_checked() -> None:
    class Forgetful(Register):
        faults = ("forget",)

        def invoke(self, client: int, f: str, argument: Any) -> Any:
            return super().invoke(client, "write" if f == "forget" else f, argument)

    plan = [[Call(0, "write", 1)], [Call(9, "forget", 0)], [Call(0, "read")]]
    assert [f for f, _, _ in seen(Forgetful(), plan)] == ["write", "read"]
    with pytest.raises(NotLinearizable, match="read 0 but the register holds 1"):
        exercise(Forgetful(), Interleaving([call for calls in plan for call in calls])).assert_linearizable("register")


def test_a_system_that_never_answers_fails() -> None:
    class Dead(Register):
        faults = ("cut",)

        def invoke(self, client: int, f: str, argument: Any) -> Any:
            if f != "cut":
                raise ConnectionRefusedError("connection refused")

    for plan in ([[Call(0, "write", 1)], [Call(1, "read")]], Interleaving([Call(0, "read")])):
        with pytest.raises(NotLinearizable, match=r"never answered \(connection refused\), though no fault"):
            exercise(Dead(), plan).assert_linearizable("register")
        assert exercise(Dead(), plan).check("register").verdict == "unknown"
    for plan in ([[Call(9, "cut")], [Call(0, "read")]], []):
        with pytest.raises(NotLinearizable, match="nothing was tested"):
            exercise(Dead(), plan).assert_linearizable("register")


def test_a_process_that_ends_at_once_fails() -> None:
    class Gone(ProcessSystem):
        command = (sys.executable, "-S", "-c", "")

    with pytest.raises(NotLinearizable, match="has exited with 0, and no fault explains that"):
        exercise(Gone(), [[Call(0, "read")]]).assert_linearizable("register")


def test_an_unknown_model_gives_a_one_line_error() -> None:
    with pytest.raises(InputError, match="regster: there is no such model; did you mean register"):
        exercise(Register(), []).assert_linearizable("regster")


# --- interleavings ---------------------------------------------------------------------------------------------------


class Steps(System):
    """Records the order of turns. `walk(n)` yields n times."""

    def start(self) -> None:
        self.turns = ""
        self.open = False

    def invoke(self, client: int, f: str, argument: int) -> Any:
        return self.walk(client, argument) if f == "walk" else self.wait(client)

    def walk(self, client: int, steps: int) -> Generator[None, None, str]:
        for _ in range(steps):
            self.turns += str(client)
            yield
        self.turns += str(client)
        self.open = True
        return self.turns

    async def wait(self, client: int) -> str:
        while not self.open:
            await pause()
        return "open"


WALKS = [Call(0, "walk", 3), Call(1, "walk", 1), Call(2, "walk", 1)]


@pytest.mark.parametrize(
    ("turns", "order"),
    [
        ([], "00001122"),
        ([[1]], "01122000"),
        ([[0, 1]], "00112200"),
        ([[0, 2]], "00221100"),
        ([[1], [0, 1]], "01100022"),
        ([[1], [2]], "01000221"),
    ],
)
def test_turns_select_the_next_call(turns: list[list[int]], order: str) -> None:
    steps = Steps()
    exercise(steps, Interleaving(WALKS, turns))
    assert steps.turns == order


def test_the_same_interleaving_gives_the_same_history() -> None:
    plan = Interleaving(WALKS, [[0, 1], [1]])
    assert exercise(Steps(), plan).operations == exercise(Steps(), plan).operations


def test_a_spinning_call_lets_other_calls_run() -> None:
    assert seen(Steps(), Interleaving([Call(0, "wait"), Call(1, "wait"), Call(2, "walk", 1)])) == [
        ("wait", False, "open"),
        ("wait", False, "open"),
        ("walk", False, "22"),
    ]


def test_a_call_that_never_returns_is_indeterminate() -> None:
    assert seen(Steps(), Interleaving([Call(0, "wait")])) == [("wait", True, None)]


def test_yielding_a_value_is_an_error() -> None:
    class Wrong(System):
        def invoke(self, client: int, f: str, argument: Any) -> Any:
            yield "a message"

    with pytest.raises(TypeError, match="a plain `yield`, or `await pause"):
        exercise(Wrong(), Interleaving([Call(0, "read")]))


def test_generators_also_run_in_threads() -> None:
    assert [result for _, _, result in seen(Steps(), [[Call(0, "walk", 2)], [Call(1, "wait")]])] == ["000", "open"]


# --- drawn plans -----------------------------------------------------------------------------------------------------


@pytest.mark.soak
def test_plans_shrink_to_calls_one_after_the_other() -> None:
    drawn = plans({"write": st.integers(0, 9), "read": st.none()})
    found = find(
        drawn,
        lambda plan: sum(call.f == "read" for calls in plan for call in calls) >= 2,
        settings=CALM,
        random=Random(0),
    )
    assert repr(found) == "[[Call(0, 'read')], [Call(0, 'read')]]"


def test_plans_have_concurrent_calls() -> None:
    drawn = plans({"read": st.none()})
    assert len(find(drawn, lambda plan: len(plan) == 1 and len(plan[0]) == 3, settings=CALM, random=Random(0))[0]) == 3


def test_interleavings_are_printed_as_python_code() -> None:
    shown = "Interleaving([Call(0, 'walk', 3), Call(1, 'walk', 1), Call(2, 'walk', 1)], turns=[[0, 1]])"
    assert repr(Interleaving(WALKS, [[0, 1], [], []])) == shown
    assert eval(shown, {"Interleaving": Interleaving, "Call": Call}) == Interleaving(WALKS, [[0, 1]])


@pytest.mark.parametrize(("functions", "clients"), [({}, 3), ({"read": st.none()}, 0)])
def test_no_functions_or_clients_gives_a_one_line_error(functions: dict[str, Any], clients: int) -> None:
    with pytest.raises(InputError, match="there must be at least one of each"):
        interleavings(functions, clients)


# --- processes -------------------------------------------------------------------------------------------------------

SERVER = """\
import json, sys
for line in sys.stdin:
    request = json.loads(line)
    answer = request["argument"]
    if answer == "end":
        break
    print(answer if isinstance(answer, str) else json.dumps({"id": request["id"], **answer}), flush=True)
"""


class Scripted(ProcessSystem):
    """A process whose response is scripted by the request."""

    command = (sys.executable, "-c", SERVER)
    faults = ("kill",)

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        if f == "kill":
            assert self.process is not None
            self.process.kill()
            return None
        return super().invoke(client, f, argument)


@pytest.mark.parametrize(
    ("argument", "recorded"),
    [
        ({"result": ["a", ["b"]]}, [("read", False, ("a", ("b",)))]),
        ({"refused": "no leader"}, []),
        ({"unclear": "timed out"}, [("read", True, None)]),
        ("end", [("read", True, None)]),
    ],
)
def test_answers_of_a_process(argument: Any, recorded: list[tuple[str, bool, Any]]) -> None:
    system = Scripted()
    assert seen(system, [[Call(0, "read", argument)]]) == recorded
    assert system.process is not None
    assert system.process.poll() is not None


def test_calls_to_a_killed_process_are_indeterminate() -> None:
    answer = {"result": 1}
    plan = [[Call(0, "read", answer)], [Call(9, "kill")], [Call(0, "read", answer)], [Call(1, "read", answer)]]
    assert seen(Scripted(), plan) == [("read", False, 1), ("read", True, None), ("read", True, None)]


def test_an_invalid_response_is_an_error() -> None:
    with pytest.raises(ValueError, match=r"wrote 'hello\\n', which is not a response to a request"):
        exercise(Scripted(), [[Call(0, "read", "hello")]])


def test_a_missing_command_is_an_error() -> None:
    class Missing(ProcessSystem):
        command = ("there-is-no-such-server",)

    with pytest.raises(FileNotFoundError, match="there-is-no-such-server"):
        exercise(Missing(), [])


# --- the worked example ----------------------------------------------------------------------------------------------


@pytest.fixture
def example(tmp_path: Path) -> Path:
    """A folder with the example, without its tests."""
    for name in ("store.py", "server.py"):
        shutil.copy(EXAMPLE / name, tmp_path / name)
    return tmp_path


def run_example(
    folder: Path,
    *arguments: str,
    examples: str = "3_000",
    phases: tuple[str, ...] = ("generate", "shrink"),
) -> tuple[int, str]:
    """examples: how many are tried in turns; the example's own number is for finding its bug."""
    source = (EXAMPLE / "test_store.py").read_text()
    assert "max_examples=3_000" in source
    draw_less(folder, phases=phases, max_examples=min(100, int(examples)))
    done = run_pytest(folder, source.replace("max_examples=3_000", f"max_examples={examples}"), *arguments)
    return done.returncode, done.stdout


@pytest.mark.soak
def test_the_correct_store_passes(example: Path) -> None:
    code, output = run_example(example, examples="40")
    assert (code, "3 passed" in output) == (0, True), output


@pytest.mark.soak
def test_turns_find_the_get_that_does_not_write_back(example: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("READS", "majority")
    code, output = run_example(example, "-k", "in_turns")
    assert (code, "1 failed" in output) == (1, True), output
    example_line = next(line for line in output.splitlines() if "interleaving=Interleaving(" in line)
    assert example_line.count("Call(") <= 4
    assert "cannot be linearized after" in output
    assert "what the clients saw:" in output


@pytest.mark.soak
def test_rounds_find_the_get_that_asks_the_nearest_replica(example: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("READS", "nearest")
    code, output = run_example(example, "-k", "threads or process", phases=("generate",))
    assert (code, "2 failed" in output) == (1, True), output
    # Threads can keep Hypothesis from shrinking, or from reproducing the failure, which it also reports.
    plans = set(re.findall(r"plan=(\[\[.*?\]\])", output, re.DOTALL))
    assert plans, output
    assert all("'put'" in plan and "'get'" in plan for plan in plans), plans
    assert output.count("cannot be linearized after") >= 2
