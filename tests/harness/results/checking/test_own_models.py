"""Files are checked against a model of the user, and messages say where an operation is."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost import check_history
from fencepost.checkers.linearizability import Inconsistent, Operation
from fencepost.checkers.linearizability.models import KV, SequentialModel

SOURCE = """\
from fencepost.checkers.linearizability import Inconsistent
from fencepost.checkers.linearizability.models import SequentialModel
class Account(SequentialModel):
    name = "bank"
    def init(self): return 0
    def step(self, balance, operation):
        print("stepping")
        if operation.f == "deposit": return balance + operation.argument["amount"]
        return balance if operation.crashed or operation.result == balance else Inconsistent(f"it is {balance}")
class Broken(Account):
    def step(self, balance, operation): return 1 / 0
class Leaving(Account):
    def step(self, balance, operation): raise SystemExit(0)
class AsInGo(Account):
    def step(self, balance, operation): return False, 0
class Lenient(Account):
    def step(self, balance, operation): return balance + len(operation.result or ())
class Bare: pass
"""
DEPOSIT = "deposit", {"amount": 5}, {}


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    Path("own.py").write_text(SOURCE)
    return in_process(monkeypatch, capsys)


def written(folder: Path, *calls: tuple[str, Any, dict[str, Any]], **times: range) -> Path:
    """A call is its function, its argument, and the fields of its completion."""
    events = [
        {"process": 0, "f": f} | fields
        for f, argument, completion in calls
        for fields in ({"type": "invoke", "value": argument}, {"type": "ok"} | completion)
    ]
    timed = [event | {name: values[number] for name, values in times.items()} for number, event in enumerate(events)]
    (path := folder / "history.jsonl").write_text("\n".join(map(json.dumps, timed)) + "\n")
    return path


@pytest.mark.parametrize(
    ("calls", "verdict"),
    [
        ([DEPOSIT, ("balance", None, {"value": 5})], "valid"),
        ([DEPOSIT, ("balance", None, {"value": 0})], "invalid"),
        ([(*DEPOSIT[:2], {"type": "info"}), ("balance", None, {"value": 5})], "valid"),
        ([(*DEPOSIT[:2], {"type": "fail"}), ("balance", None, {"value": 5})], "invalid"),
        ([DEPOSIT], "unknown"),
        ([("balance", None, {"value": 0}), ("balance", None, {"type": "fail", "error": "not found"})], "unknown"),
    ],
)
def test_a_model_in_a_file(command: Command, calls: Any, verdict: str) -> None:
    out = command("check", written(Path(), *calls), "--model", "own.py:Account", "--json", "--report", "page.html")[1]
    assert json.loads(out)["verdict"] == verdict


def test_a_model_that_rejects_nothing_proves_nothing(command: Command) -> None:
    assert command("check", written(Path(), DEPOSIT, ("balance", None, {})), "--model", "own.py:Lenient")[0] == 2


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("own.py", "write --model own.py:Account or"),
        ("own.py:Acount", "own.py has no Acount"),
        ("other.py:Account", "other.py: No such file"),
        ("own.py:Broken", "own.py:11: division by zero"),
        ("own.py:Leaving", "raised SystemExit"),
        ("own.py:AsInGo", "returned (False, 0) for deposit"),
        ("own.py:Bare", "has no `step`"),
        ("own.py:Account --initial 3", "remove --initial"),
        ("own.py:Account --level si", "remove --level"),
    ],
)
def test_a_mistake_gets_one_line(command: Command, arguments: str, message: str) -> None:
    code, _, err = command("check", written(Path(), DEPOSIT), "--model", *arguments.split())
    assert code == 254
    assert message in err


class Echo(SequentialModel):
    name = "echo"
    extra_fields: tuple[str, ...] = ()

    def step(self, state: Any, operation: Operation) -> Any:
        return Inconsistent("never")


def first_operation(path: Path, model: Any) -> tuple[Any, Any]:
    operation = check_history(path, model).violations[0]["operation"]
    return operation["argument"], operation["result"]


def test_porcupines_structs_reach_the_model_as_written(tmp_path: Path) -> None:
    line = {"Call": 1, "Return": 2, "Input": {"Op": "put", "From": 0, "To": 1}, "Output": {"Ok": False}}
    (path := tmp_path / "h.json").write_text(json.dumps([line]))
    assert first_operation(path, Echo) == ({"From": 0, "To": 1}, {"Ok": False})


def test_a_model_can_ask_for_extra_fields(tmp_path: Path) -> None:
    model = Echo()
    model.extra_fields = ("status",)
    assert first_operation(written(tmp_path, ("get", 1, {"status": 404})), model)[1] == {"value": None, "status": 404}


def test_a_built_in_object_keeps_its_reader(tmp_path: Path) -> None:
    assert check_history(written(tmp_path, ("put", ["x", "1"], {}), ("get", ["x", None], {"value": ["x", "1"]})), KV)


@pytest.mark.parametrize(
    ("times", "text"),
    [
        ({}, "returned"),
        ({"time": range(4)}, "called at 2, returned at 3"),
        ({"time_ms": range(0, 2_000, 500)}, "called at 1 s, returned at 1.5 s"),
        ({"time_us": range(4)}, "called at 2 us, returned at 3 us"),
        ({"time": range(1_100_000_000, 10**10, 100_000_000)}, "called at 1.3 s, returned at 1.4 s"),
        ({"time": range(1_772_359_200_000, 10**13)}, "called at 1772359200.002 s, returned at 1772359200.003 s"),
    ],
)
def test_a_message_has_the_indexes_the_unit_and_nil(tmp_path: Path, times: dict[str, range], text: str) -> None:
    path = written(tmp_path, ("write", 1, {}), ("read", None, {}), index=range(70, 74), **times)
    assert f"read() -> null by process 0 (:index 72, {text} as :index 73)" in check_history(path, "register").words()
