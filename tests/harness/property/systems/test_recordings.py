"""A recording is checked like a file, saved, and drawn; and `async` systems get an event loop."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from fencepost import check_history
from fencepost.checkers.linearizability import Operation
from fencepost.harness.property.context import context
from fencepost.histories.errors import InputError
from fencepost.testing import Call, Interleaving, NotLinearizable, Recording, Refused, System, exercise, pause


@pytest.fixture(autouse=True)
def _unchecked_recordings(monkeypatch: pytest.MonkeyPatch) -> None:
    """These tests look at what is recorded, and not at its verdict."""
    monkeypatch.setattr(context.unread, "is_watched", False)


class Snapshots(System):
    """Transactions on lists under snapshot isolation."""

    def start(self) -> None:
        self.lists: dict[str, list[int]] = {"x": [], "y": []}

    def invoke(self, client: int, f: str, argument: Any) -> Iterator[None]:
        (_, read_key, _), (_, key, value) = argument
        seen = list(self.lists[read_key])
        yield
        self.lists[key].append(value)
        return [("r", read_key, seen), argument[1]]


def test_transactions(tmp_path: Path) -> None:
    calls = [
        Call(n, "txn", (("r", read, None), ("append", key, n))) for n, (read, key) in enumerate(["xy", "yx", "xy"])
    ]
    recording = exercise(Snapshots(), Interleaving([*calls[:2], calls[2]._replace(client=0)], [[1], [1]]))
    assert "G2-item" in recording.check("list-append").words()
    with pytest.raises(NotLinearizable, match="G2-item"):
        recording.assert_valid("list-append")
    recording.assert_valid("list-append", level="snapshot-isolation")
    assert check_history(recording.save(tmp_path / "h.edn"), "list-append").verdict == "invalid"
    assert '"verdict":"invalid"' in recording.report(tmp_path / "h.html", "list-append").read_text()


class Forgetful(System):
    faults = ("failover", "cut")
    value = None

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        if f == "cut" or argument == "refused":
            raise Refused("not found")
        if f != "read":
            self.value = argument
        return self.value if f == "read" else "stored at 7"


WRITE, READ = Call(0, "write", (1, ":a")), Call(0, "read")


@pytest.mark.parametrize("name", ["h.edn", "h.jsonl"])
@pytest.mark.parametrize(
    ("calls", "verdict"),
    [
        ([WRITE, Call(0, "write", "refused"), READ], "valid"),
        ([WRITE, Call(9, "failover"), READ], "invalid"),
        ([WRITE, Call(9, "cut"), READ], "unknown"),
        ([Call(0, "write", "refused"), READ], "unknown"),
    ],
)
def test_a_saved_recording_gets_the_same_result(tmp_path: Path, name: str, calls: list[Call], verdict: str) -> None:
    for plan in (Interleaving(calls), [[call] for call in calls]):
        recording = exercise(Forgetful(), plan, faults=())
        saved = check_history(recording.save(tmp_path / name), "register")
        assert saved.verdict == recording.check("register").verdict == verdict
        assert saved.words() == check_history(recording, "register").words()


def test_the_first_format_is_read_and_a_later_one_refused(tmp_path: Path) -> None:
    text = '{"type": "meta", "recording": 1, "unit": "steps"}\n{"time":1,"type":"invoke","process":0,"f":"read"}\n'
    (path := tmp_path / "h").write_text(text + '{"time":2,"type":"ok","process":0,"f":"read","value":3}\n')
    assert "called at step 1" in check_history(path, "register").words()
    path.write_text(text.replace('"recording": 1', '"recording": 3'))
    with pytest.raises(InputError, match="newer Fencepost"):
        check_history(path, "register")


def test_saving_destroys_nothing(tmp_path: Path) -> None:
    (path := tmp_path / "h").write_text("mine")
    with pytest.raises(InputError, match="is not a recording"):
        exercise(Forgetful(), [[READ]]).save(path)
    with pytest.raises(InputError, match="cannot be saved"):
        exercise(Forgetful(), [[Call(0, "write", object())]]).save(tmp_path / "other")
    assert [file.read_text() for file in tmp_path.iterdir()] == ["mine"]


def test_initial_values_reach_the_model_as_given() -> None:
    recording = Recording([Operation(0, 1, "txn", (("read", "x", 5),))])
    assert recording.check("multi-register", {"x": 5})
    assert recording.check("multi-register", {"x": 6}).counterexamples


def test_the_faults_are_shown() -> None:
    lines = exercise(Forgetful(), Interleaving([WRITE, Call(9, "failover"), READ])).words().splitlines()
    assert lines[1:] == ["  fault     at 2 steps  failover()", "  client 0  3 to 3 steps  read() -> null"]


class Counter(System):
    """Two adds meet, which only tasks of one loop can. With `is_racy`, they have read the value before."""

    def __init__(self, is_racy: bool) -> None:
        self.is_racy, self.value, self.was_stopped = is_racy, 0, False

    async def start(self) -> None:
        self.meeting = asyncio.Barrier(2)

    async def stop(self) -> None:
        await pause()
        self.was_stopped = True

    async def invoke(self, client: int, f: str, argument: Any) -> Any:
        seen = self.value
        if f == "read":
            return await asyncio.sleep(0.001, seen)
        await self.meeting.wait()
        self.value = (seen if self.is_racy else self.value) + argument
        return None


@pytest.mark.parametrize(("is_racy", "verdict"), [(True, "invalid"), (False, "valid")])
def test_an_async_system_runs_on_one_loop(is_racy: bool, verdict: str) -> None:
    counter = Counter(is_racy)
    assert exercise(counter, [[Call(0, "add", 1), Call(1, "add", 1)], [READ]]).check("counter").verdict == verdict
    assert counter.was_stopped


def test_an_async_call_that_hangs_is_indeterminate() -> None:
    counter = Counter(False)
    counter.blocking = ("add",)
    assert exercise(counter, [[Call(0, "add", 1)]], timeout_s=0.2).operations[0].crashed


@pytest.mark.parametrize("call", [READ, Call(0, "add", 1)])
def test_an_interleaving_says_what_may_be_awaited(call: Call) -> None:
    with pytest.raises(InputError, match="may await only `pause"):
        exercise(Counter(False), Interleaving([call]))
