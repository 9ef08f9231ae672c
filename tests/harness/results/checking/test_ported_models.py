"""Nothing is guessed for a model that was ported from Porcupine, and messages use the file's terms."""

import json
from pathlib import Path
from typing import Any

import pytest

from fencepost import check_history
from fencepost.checkers.linearizability import Inconsistent, Operation
from fencepost.checkers.linearizability.models import SequentialModel
from fencepost.histories.errors import InputError

NO = Inconsistent("no")
PUT = "Put"


@pytest.fixture(params=["0", "1"], ids=["compiled", "pure"])
def path(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    monkeypatch.setenv("FENCEPOST_PURE", request.param)
    return tmp_path / "history.jsonl"


def intervals(path: Path, *exchanges: tuple[Any, Any]) -> Path:
    lines = [
        {"ClientId": 0, "Input": asked, "Call": 10 * number, "Output": answer, "Return": 10 * number + 5}
        for number, (asked, answer) in enumerate(exchanges, 1)
    ]
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return path


def put_and_get(path: Path, seen: int, error: str = "") -> Path:
    return intervals(path, ({"Op": "Put", "Value": 1}, {"Err": error}), ({"Op": "Get"}, {"Data": seen}))


def write_and_read(path: Path, written: Any, seen: Any, times: tuple[float, ...] = (1, 2, 3, 4)) -> Path:
    events = [("invoke", "write", written), ("ok", "write", written), ("invoke", "read", None), ("ok", "read", seen)]
    lines = [
        dict(zip(("time", "type", "f", "value"), (time, *event), strict=True))
        for time, event in zip(times, events, strict=True)
    ]
    path.write_text("".join(json.dumps(line | {"process": 0}) + "\n" for line in lines))
    return path


class Base(SequentialModel):
    name = "cell"

    def init(self) -> int:
        return 0

    def step(self, value: int, op: Operation) -> Any:
        if self.writes(op):  # type: ignore[attr-defined]
            return value if op.result and op.result["Err"] else op.argument
        return value if op.result.get("Data") == value else NO


class Lower(Base):
    def writes(self, op: Operation) -> bool:
        return op.f == "put"


class AsInFile(Base):
    def writes(self, op: Operation) -> bool:
        return op.f == PUT


class Either(Base):
    def writes(self, op: Operation) -> bool:
        return op.f in ("put", "Put")


class Unclear(AsInFile):
    label = "put"


@pytest.mark.parametrize("model", [Lower, AsInFile, Either])
def test_a_model_gets_the_spelling_of_its_code(path: Path, model: Any) -> None:
    assert [check_history(put_and_get(path, seen), model).verdict for seen in (1, 0)] == ["valid", "invalid"]


def test_an_unclear_spelling_is_a_question(path: Path) -> None:
    result = check_history(put_and_get(path, 1), Unclear)
    assert (result.verdict, "--function Put=Put" in result.words()) == ("unknown", True)
    assert check_history(path, Unclear, functions={"Put": "Put"})


@pytest.mark.parametrize(
    ("error", "seen", "options", "verdict"),
    [
        ("ErrFenced", 1, [], "unknown"),
        ("ErrFenced", 0, [], "valid"),
        ("ErrFenced", 2, [], "invalid"),
        ("ErrFenced", 1, ["answer=ErrFenced"], "invalid"),
        ("ErrFenced", 1, ["refusal=Err*", "timeout=*"], "invalid"),
        ("ErrFenced", 1, ["timeout=ErrFenced"], "valid"),
        ("ErrFenced", 1, ["timeout=Err"], "unknown"),
        ("ErrMaybe", 1, [], "valid"),
        ("context deadline exceeded", 1, [], "valid"),
        ("ErrVersion", 1, [], "invalid"),
    ],
)
def test_an_unknown_error_is_a_question_if_it_matters(
    path: Path, error: str, seen: int, options: Any, verdict: str
) -> None:
    result = check_history(put_and_get(path, seen, error), Lower, options=options)
    assert result.verdict == verdict
    assert ("line 1: put returned the error ErrFenced" in result.words()) == (verdict == "unknown")


@pytest.mark.parametrize(
    ("error", "count", "verdict"), [("E{}", 5, "valid"), ("E{}", 6, "unknown"), ("dial 10.0.0.{}:80", 6, "valid")]
)
def test_too_many_unknown_errors_are_a_question(path: Path, error: str, count: int, verdict: str) -> None:
    puts = [({"Op": "put", "Value": 1}, {"Err": error.format(number)}) for number in range(count)]
    assert check_history(intervals(path, *puts, ({"Op": "get"}, {"Data": 0})), Lower).verdict == verdict


class Raw(SequentialModel):
    name = "raw"
    raw_values = True

    def step(self, state: Any, op: Operation) -> Any:
        return NO


@pytest.mark.parametrize(
    "exchange",
    [(3, 4), (None, "ErrMaybe"), ({"Op": 7, "Key": "x", "Value": 1}, {"Unknown": True}), ({}, {"Value": []})],
)
def test_raw_values_reach_the_model_untouched(path: Path, exchange: Any) -> None:
    operation = check_history(intervals(path, exchange), Raw).violations[0]["operation"]
    assert (operation["argument"], operation["result"], operation["ret"], operation["key"]) == (*exchange, 15, None)


def test_an_exception_is_no_proof_that_a_model_can_reject(path: Path) -> None:
    class Indexing(Base):
        none_is_state = True

        def step(self, value: int, op: Operation) -> Any:
            return op.result.get("Data")

    assert check_history(put_and_get(path, 1), Indexing).verdict == "unknown"


def test_a_missing_wrapper_gets_its_remedy(path: Path) -> None:
    choices = type("Choices", (), {"init": lambda _: [0], "step": lambda *_: []})
    with pytest.raises(InputError, match=r"Nondeterministic\(Choices\(\)\)"):
        check_history(put_and_get(path, 1), choices)


@pytest.mark.parametrize("times", [(5, 7, 7, 9), (0.5, 1.5, 2.5, 3.5), (-(2**63), 7, 7, 2**63 - 2)])
def test_step_reads_the_times_of_the_file(path: Path, times: Any) -> None:
    class Timed(Base):
        def step(self, value: int, op: Operation) -> Any:
            return value if op.f == "write" or op.result == (op.call, op.ret) else NO

    assert check_history(write_and_read(path, 1, times[2:], times), Timed, report=path.with_suffix(".html"))


@pytest.mark.parametrize("model", ["register", "bounded-staleness"])
def test_a_tie_is_broken_between_far_times(path: Path, model: str) -> None:
    options = ["staleness=0"] * (model != "register")
    for seen, verdict in ((1, "valid"), (0, "invalid")):
        write_and_read(path, 1, seen, (1, 2, 2, 2**63 - 2))
        assert check_history(path, model, initial=0, options=options).verdict == verdict


@pytest.mark.parametrize("model", ["register", "cas-register", "sequential"])
@pytest.mark.parametrize(("written", "seen"), [([], {}), ({"a": 1}, [["a", 1]])])
def test_a_list_never_equals_a_map(path: Path, model: str, written: Any, seen: Any) -> None:
    assert check_history(write_and_read(path, written, seen), model).verdict == "invalid"
    assert check_history(write_and_read(path, written, written), model).verdict == "valid"


def test_messages_have_the_line_and_the_models_descriptions(path: Path) -> None:
    model: Any = Lower()
    model.describe_operation, model.describe_state = lambda op: op.f.upper(), lambda value: f"<{value}>"
    words = check_history(put_and_get(path, 0), model, explain=True).words()
    assert words.startswith("GET by process 0 (line 2, called at 20, returned at 25)")
    assert "in state <1>: no" in words
    assert ":index 3) in line 3 cannot" in check_history(write_and_read(path, 1, 2), "register").words()
