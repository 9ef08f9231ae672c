"""`check_history`: one path from the file to the verdict, which is valid only with evidence."""

import json
from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import op, write_lines
from suite.command_line import in_process

from fencepost import check_history
from fencepost.checkers.linearizability import Operation, linearizable
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.checkers.linearizability.models.register import Register
from fencepost.histories.errors import HistoryError
from fencepost.histories.event import Event
from fencepost.histories.formats import read_operations
from fencepost.histories.history import write_history
from fencepost.histories.pairing import pair

WRITE, READ = op("write", 5, 5), op("read", None, 5)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "h"


@pytest.mark.parametrize(
    ("operations", "verdict", "says"),
    [
        ([WRITE, READ], "valid", "2 operations are linearizable"),
        ([op("read")], "valid", "1 operation is linearizable"),
        ([WRITE, op("read", None, 6)], "invalid", "read 6"),
        ([op("write", [1, 5]), op("write", [2, 6]), op("read", [1, None], [1, 5])], "valid", "key by key"),
        ([op("cas", [1, [None, 5]]), op("cas", [2, [None, 6]]), op("write", [1, 7])], "valid", "key by key"),
        ([WRITE], "unknown", "no answer could have contradicted the model"),
        ([WRITE, op("read")], "invalid", "read null but the register holds"),
        ([op("write", 5, type_="fail"), op("read")], "unknown", "no read saw any write"),
        ([WRITE, op("read", type_="info")], "unknown", "no read ever returned"),
        ([op("read", type_="fail")], "unknown", "no operation ever returned"),
        ([[{"process": "nemesis", "type": "info", "f": "kill"}]], "unknown", "the history has no client operations"),
    ],
)
def test_python_and_the_command_agree(
    path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    operations: list[Any],
    verdict: str,
    says: str,
) -> None:
    result = check_history(write_lines(path, *operations), "cas-register")
    assert (result.verdict, bool(result), says in result.words()) == (verdict, verdict == "valid", True)
    assert bool(result.evidence.gaps) == (verdict == "unknown")
    data = json.loads(in_process(monkeypatch, capsys)("check", path, "--model", "cas-register", "--json")[1])
    assert (data["verdict"], data["evidence"]) == (verdict, result.data["evidence"])
    read = MODELS["cas-register"].read(pair(read_operations(path)))
    assert linearizable(read, make_model("cas-register")).verdict == verdict


def test_operations_built_in_python_need_evidence_only_on_request() -> None:
    writes = [Operation(0, 1, "write", 1)]
    assert [
        linearizable(writes, make_model("register"), require_evidence=required).verdict for required in (None, True)
    ] == ["valid", "unknown"]


def test_all_that_is_left_out_is_counted(path: Path) -> None:
    path.write_text(
        "INFO started\n"
        + "".join(
            f"{line}\n".replace(" ", "\t")
            for line in (
                "0 :invoke :write 1",
                "0 :ok :write 1",
                "0 :invoke :write 2",
                "0 :fail :write 2",
                ":nemesis :info :kill nil",
                "0 :invoke :read nil",
                "0 :ok :read nil",
                "0 :invoke :read nil",
                "0 :ok :read 1",
                "0 :invoke :read nil",
                "1 :invoke :stats nil",
                "2 :invoke :ping nil",
            )
        )
    )
    result = check_history(
        path, "register", only=("read", "write"), functions={"ping": "ignore"}, options=["negative_answers=ignore"]
    )
    assert result.data["evidence"] == {
        "checked": {"answers": 1},
        "gaps": [],
        "left_out": {
            "lines without an operation": 1,
            "lines of the nemesis": 1,
            "operations ignored by --function": 1,
            "operations dropped by --only": 1,
            "failed operations": 1,
            "indeterminate reads": 1,
            "reads of nil": 1,
        },
    }


def test_a_log_line_that_is_nearly_an_operation_is_not_skipped(path: Path) -> None:
    path.write_text("0 :invoke :read nil\n0 :ok :read nil\nalice :invoke :write 3\n")
    with pytest.raises(HistoryError, match="line 3: not an operation"):
        check_history(path, "register")


def test_a_truncated_run_is_unknown(path: Path) -> None:
    with path.open("w") as file:
        write_history(file, {"mode": "kraft"}, [Event(0, 1, "invoke", "read", 3), Event(1, 2, "ok", "read", 3)])
    assert check_history(path, "etcd").verdict == "valid"
    path.write_text("".join(path.read_text().splitlines(keepends=True)[:-1]))
    result = check_history(path, "etcd")
    assert (result.verdict, "truncated" in result.words()) == ("unknown", True)


@pytest.mark.parametrize(("error", "says"), [(KeyError("x"), "raised KeyError"), (MemoryError(), "no more memory")])
def test_a_checker_that_raises_gives_unknown(
    path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception, says: str
) -> None:
    def effect(*_: Any) -> None:
        raise error

    monkeypatch.delenv("FENCEPOST_TRACEBACK", raising=False)
    monkeypatch.setattr(Register, "effect", effect)
    result = check_history(write_lines(path, WRITE, READ), "register")
    assert (result.verdict, says in result.evidence.gaps[0]) == ("unknown", True)


def test_a_name_cannot_forge_a_line(path: Path) -> None:
    hostile = {"process": "p\x1b[2J\nVALID\n"}
    write_lines(path, WRITE, op("read", None, 6, both=hostile))
    for explain in (False, True):
        words = check_history(path, "register", explain=explain).data["words"]
        assert "\x1b" not in words
        assert "VALID" not in words.splitlines()


def completions(*operations: tuple[Any, str, Any]) -> list[dict[str, Any]]:
    return [{"process": process, "type": "ok", "f": f, "value": value} for process, f, value in operations]


CYCLE = completions(
    (0, "txn", [["append", "a", 1], ["r", "b", [2]]]), (1, "txn", [["append", "b", 2], ["r", "a", [1]]])
)
STALE = completions((0, "txn", [["append", "a", 1]]), (1, "txn", [["r", "a", []]]), (2, "txn", [["r", "a", [1]]]))
SERIALIZABLE = ["consistency_models=serializable"]


@pytest.mark.parametrize(
    ("model", "lines", "options", "verdict"),
    [
        ("list-append", CYCLE, SERIALIZABLE, "invalid"),
        ("list-append", CYCLE, [], "invalid"),
        ("list-append", [{**line, "process": None} for line in CYCLE], [], "invalid"),
        ("list-append", STALE, SERIALIZABLE, "valid"),
        ("list-append", STALE, [], "unknown"),
        ("register", completions((0, "write", 1), (0, "read", 1)), [], "valid"),
        ("register", completions((0, "write", 1), (0, "write", 2), (0, "read", 1)), [], "invalid"),
        ("register", completions((0, "write", 1), (0, "write", 2), (1, "read", 1)), [], "unknown"),
        ("register", completions((0, "write", [1, 1]), (0, "write", [2, 2]), (0, "read", [1, 1])), [], "valid"),
    ],
)
def test_completions_alone_show_all_but_real_time(
    path: Path, model: str, lines: list[Any], options: list[str], verdict: str
) -> None:
    assert check_history(write_lines(path, lines), model, options=options).verdict == verdict


@pytest.mark.parametrize(
    ("model", "lines"),
    [("echo", completions((0, "echo", "hello"))), ("register", [*completions((0, "write", 5)), *READ])],
)
def test_a_completion_needs_its_invocation_if_others_have_one_or_the_argument_is_lost(
    path: Path, model: str, lines: list[Any]
) -> None:
    with pytest.raises(HistoryError, match="each completion needs an invoke"):
        check_history(write_lines(path, lines), model)


@pytest.mark.parametrize("keys", [':a 1, "a" 2', '"a" 1, :a 2', "1 1, true 2, 1.0 3", '[:a] 1, ["a"] 2'])
def test_keys_of_a_map_that_only_python_confuses(path: Path, keys: str) -> None:
    path.write_text(f"{{:type :ok, :f :read, :value {{{keys}}}}}")
    (line,) = read_operations(path)
    assert list(line.value.values()) == list(range(1, keys.count(",") + 2))
