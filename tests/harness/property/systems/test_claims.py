"""A test of a user's system passes only with evidence: a check, its faults, overlapping calls, and no deadlock."""

import asyncio
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.error import URLError

import pytest
from suite.plugged_pytest import assert_only_these_fail, failures

from fencepost import check_history
from fencepost.harness.property.context import context
from fencepost.harness.property.systems import exercise as rounds
from fencepost.histories.errors import InputError
from fencepost.testing import Call, Interleaving, NotLinearizable, ProcessSystem, Refused, System, Unclear, exercise

ADD, READ = Call(0, "add", 1), Call(0, "read")


class Leaky(System):
    """A counter whose lock is kept by add(3) and by the fault `crash`. The fault `cut` does nothing."""

    faults = ("crash", "cut")

    def start(self) -> None:
        self.value, self.is_locked = 0, False

    def invoke(self, client: int, f: str, argument: Any) -> Iterator[None]:
        while self.is_locked and f not in self.faults:
            yield
        self.is_locked |= f == "crash" or argument == 3
        self.value += argument or 0
        return self.value if f == "read" else None


@pytest.mark.parametrize(
    ("calls", "words"),
    [
        ([Call(0, "add", 3), READ], r"^read\(\) of client 0 never returned .* blocking = \('read',\)"),
        ([Call(0, "add", 3), READ, Call(0, "cut")], "never returned"),
        ([Call(0, "add", 3), READ, Call(9, "cut")], "also without the faults"),
        ([Call(9, "crash"), READ], None),
    ],
)
def test_a_deadlock_needs_a_fault(tmp_path: Path, calls: list[Call], words: str | None) -> None:
    recording = exercise(Leaky(), Interleaving([ADD, READ, *calls]), faults=())
    verdict = "valid" if words is None else "invalid"
    assert recording.check("counter").verdict == verdict
    for name in ("h.edn", "h.jsonl"):
        assert check_history(recording.save(tmp_path / name), "counter").verdict == verdict
    assert f'"verdict":"{verdict}"' in recording.report(tmp_path / "h.html", "counter").read_text()
    if words is not None:
        with pytest.raises(NotLinearizable, match=words):
            recording.assert_valid("counter")


def test_a_blocking_function_may_wait_for_ever() -> None:
    system = Leaky()
    system.blocking = ("read",)
    exercise(system, Interleaving([ADD, READ, Call(0, "add", 3), READ]), faults=()).assert_valid("counter")


@pytest.mark.parametrize(("is_woken", "verdict"), [(True, "valid"), (False, "invalid")])
def test_a_timeout_fails_only_if_the_call_stays_blocked(
    monkeypatch: pytest.MonkeyPatch, is_woken: bool, verdict: str
) -> None:
    class Slow(System):
        woken = threading.Event()

        def invoke(self, client: int, f: str, argument: Any) -> Any:
            if client == 1:
                self.woken.wait()
            elif argument == 2 and is_woken:
                self.woken.set()
            return 1 if f == "read" else None

        def stop(self) -> None:
            self.woken.set()

    monkeypatch.setattr(rounds, "_LEAST_GRACE_S", 30 if is_woken else 0)
    recording = exercise(Slow(), [[ADD], [READ], [Call(1, "add", 1)], [Call(0, "add", 2)]], timeout_s=0.5)
    assert (recording.check("counter").verdict, recording.operations[2].crashed) == (verdict, True)


SERVER = """
import json, sys
for request in map(json.loads, sys.stdin):
    if request["argument"] == 3: sys.exit(7)
    print(json.dumps({"id": request["id"], "result": 1}), flush=True)
"""


class Server(ProcessSystem):
    command, faults = (sys.executable, "-S", "-c", SERVER), ("restart", "cut")

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        if f == "restart":
            self.stop()
            self.start()
        return None if f in self.faults else super().invoke(client, f, argument)


class Remote(System):
    """A server that the adaptor knows only by its port."""

    faults, is_up = Server.faults, True

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        self.is_up &= argument != 3
        if not self.is_up and f not in self.faults:
            raise ConnectionRefusedError("connection refused")
        return 1


@pytest.mark.parametrize(("system", "words"), [(Server, "has exited with 7"), (Remote, "stopped listening")])
def test_an_exit_needs_an_earlier_fault(system: type[System], words: str) -> None:
    def words_of(*calls: Call) -> str:
        result = exercise(system(), [[call] for call in (ADD, READ, *calls)], faults=()).check("counter")
        return "valid" if result else result.words()

    assert words in words_of(Call(0, "add", 3))
    assert words in words_of(Call(0, "add", 3), Call(9, "restart"))
    assert words_of(Call(9, "cut"), Call(0, "add", 3)) == "valid"


@pytest.mark.parametrize("wrapper", [URLError, Refused, Unclear])
def test_a_refused_connection_is_noticed_inside_another_error(wrapper: type[Exception]) -> None:
    class Wrapping(Remote):
        def invoke(self, client: int, f: str, argument: Any) -> Any:
            try:
                return super().invoke(client, "read", 3 if f == "cut" else argument)
            except ConnectionRefusedError as error:
                raise wrapper(error) from None

    recording = exercise(Wrapping(), [[ADD], [READ], [Call(0, "add", 3)]], faults=())
    assert "stopped listening" in (result := recording.check("counter")).words()
    assert result.verdict == "invalid"
    recording = exercise(Wrapping(), [[ADD], [READ], [Call(9, "cut")], [READ]], faults=())
    assert (recording.check("counter").verdict, recording.disturbed) == ("invalid", False)


def test_a_blocked_fault_does_not_explain_itself_and_stops_spinning(monkeypatch: pytest.MonkeyPatch) -> None:
    is_closed = threading.Event()

    class Stuck(Leaky):
        def invoke(self, client: int, f: str, argument: Any) -> Iterator[None]:
            if f == "cut":
                try:
                    while True:
                        yield
                finally:
                    is_closed.set()
            return (yield from super().invoke(client, f, argument))

    monkeypatch.setattr(rounds, "_LEAST_GRACE_S", 0)
    with pytest.raises(NotLinearizable, match=r"cut\(\) of client 9 never returned"):
        exercise(Stuck(), [[ADD], [READ], [Call(9, "cut")]], timeout_s=0.5, faults=()).assert_valid("counter")
    assert is_closed.wait(30)


class Racy(System):
    def start(self) -> None:
        self.value = 0

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        seen = self.value
        if f == "read":
            return seen
        self.value = seen + argument
        return None


class Atomic(Racy):
    async def invoke(self, *call: Any) -> Any:
        return super().invoke(*call)


class Awaiting(Racy):
    async def invoke(self, *call: Any) -> Any:
        await asyncio.sleep(0)
        return super().invoke(*call)


TOGETHER = [[ADD, Call(1, "add", 1)], [READ]]


def test_threads_find_a_race_without_a_yield() -> None:
    assert any(exercise(Racy(), TOGETHER).check("counter").verdict == "invalid" for _ in range(200))


def test_without_the_plugin_a_recording_must_settle_its_own_claims(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(context, "item", None)
    assert exercise(Awaiting(), TOGETHER).check("counter")
    assert exercise(Atomic(), TOGETHER, sequential=True).check("counter")
    with pytest.raises(NotLinearizable, match="no two calls of Atomic overlapped"):
        exercise(Atomic(), TOGETHER).assert_valid("counter")
    late = exercise(Leaky(), Interleaving([ADD, Call(0, "cut"), READ, Call(0, "crash")]))
    assert (late.check("counter").verdict, late.faults) == ("unknown", {"crash": False, "cut": True})


def test_the_faults_of_a_test_must_be_declared() -> None:
    with pytest.raises(InputError, match=r"give a list of names from Leaky\.faults"):
        exercise(Leaky(), [], faults=["crsh"])


TESTS = """
from concurrent.futures import ThreadPoolExecutor
import pytest
from hypothesis import assume, given, settings, strategies as st
from fencepost import check_history
from fencepost.testing import *

class Atomic(System):
    def start(self): self.value = 0
    def invoke(self, client, f, argument):
        self.value += argument or 0
        return self.value if f == "read" else None

class Good(Atomic):
    def invoke(self, *call):
        yield
        return super().invoke(*call)

class Faulty(Good):
    faults = ("cut", "wipe")

class Wrong(System):
    def invoke(self, client, f, argument): return 7

CALLS, FEW = {"add": st.just(1), "read": st.none()}, settings(max_examples=10)
PLAN = [[Call(0, "add", 1)], [Call(0, "read")]]

def test_unchecked(): print(exercise(Good(), PLAN).words())
def test_only_saved(tmp_path): exercise(Good(), PLAN).save(tmp_path / "h.edn")
def test_checked_as_a_file(tmp_path): assert check_history(exercise(Good(), PLAN).save(tmp_path / "h"), "counter")
def test_checked_in_a_list(tmp_path): assert check_history([exercise(Good(), PLAN).save(tmp_path / "h")], "counter")
def test_lost_in_a_thread():
    with ThreadPoolExecutor() as pool: pool.submit(exercise(Wrong(), PLAN).assert_valid, "counter")
def test_only_reported(tmp_path): exercise(Wrong(), PLAN).report(tmp_path / "h.html", "counter")
def test_valid_report(tmp_path): exercise(Good(), PLAN).report(tmp_path / "h.html", "counter")
def test_unread_analysis(): print(exercise(Wrong(), PLAN).check("counter").words())
def test_unread_result(): print(check_history(exercise(Wrong(), PLAN), "counter"))
def test_no_counterexample(): assert not exercise(Good(), PLAN[:1]).check("counter").counterexamples
def test_read_analysis(): assert exercise(Wrong(), PLAN).check("counter").counterexamples
def test_read_result(): assert not check_history(exercise(Wrong(), PLAN), "counter")
def test_plan_without_fault(): assert exercise(Faulty(), PLAN).check("counter")
def test_without_faults_on_purpose(): exercise(Faulty(), PLAN, faults=()).assert_valid("counter")

def test_each_fault_in_some_plan():
    for fault in Faulty.faults:
        exercise(Faulty(), [[Call(9, fault)], *PLAN]).assert_valid("counter")

@FEW
@given(interleavings(CALLS), st.booleans())
def test_rejected_example(plan, is_kept):
    recording = exercise(Good(), plan)
    assume(is_kept)
    recording.assert_valid("counter")

@FEW
@given(interleavings(CALLS))
def test_no_overlap(plan): exercise(Atomic(), plan).assert_valid("counter")

@FEW
@given(interleavings({"add": st.just(1)}))
def test_overlap_without_reads(plan): assert exercise(Good(), plan).check("counter").verdict != "invalid"

@FEW
@given(interleavings(CALLS))
def test_sequential(plan): exercise(Atomic(), plan, sequential=True).assert_valid("counter")

@FEW
@given(interleavings({**CALLS, "cut": st.none()}))
def test_one_fault_of_two(plan): exercise(Faulty(), plan).assert_valid("counter")

@settings(max_examples=2)
@given(interleavings({**CALLS, "cut": st.none()}))
def test_few_examples(plan): exercise(Faulty(), plan, faults=["cut"]).assert_valid("counter")
"""


def test_a_test_without_evidence_fails(tmp_path: Path) -> None:
    expected = {
        "test_unchecked": "a recording of Good was not checked",
        "test_only_saved": "was not checked",
        "test_lost_in_a_thread": "in the test's own thread",
        "test_only_reported": "was not checked",
        "test_unread_analysis": "INVALID: read() -> 7",
        "test_unread_result": "INVALID: read() -> 7",
        "test_no_counterexample": "UNKNOWN: ",
        "test_plan_without_fault": "declares the fault cut",
        "test_no_overlap": "no two calls of Atomic overlapped",
        "test_overlap_without_reads": "overlapping calls show nothing",
        "test_one_fault_of_two": "declares the fault wipe",
    }
    assert_only_these_fail(failures(tmp_path, TESTS), expected)
