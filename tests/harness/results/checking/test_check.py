"""`fencepost check --model` agrees with other checkers on their histories, and reports bad input in one line."""

import io
import json
import sys
from pathlib import Path

import pytest
from foreign.peers import HISTORIES, MODEL_ARGUMENTS, Expected, expected, needs_histories
from suite.command_line import Command, in_process
from suite.soak_cases import soak_after

from fencepost.checkers.core.budget import Exhausted, WorkBudget
from fencepost.checkers.linearizability import compiled
from fencepost.harness.results.checking.check import run_check
from fencepost.harness.results.checking.models import model_descriptions
from fencepost.harness.results.checking.outcome_json import outcome_to_data
from fencepost.harness.results.checking.request import CheckRequest
from fencepost.harness.runtime import budget
from fencepost.harness.runtime.budget import WallBudget, resident_bytes
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats import read_operations, write_json_lines

ENSEMBLE = HISTORIES / "zookeeper" / "ensemble-of-3.jsonl.gz"
SYNCED = ("--only", "write,cas,sync-read")

GOOD = """{:process 0, :type :invoke, :f :write, :value 3}
{:process 0, :type :ok, :f :write, :value 3}
{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value 3}
"""
BAD = GOOD.replace(":read, :value 3", ":read, :value 4")


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.fixture
def history(tmp_path: Path) -> Path:
    path = tmp_path / "h.edn"
    path.write_text(GOOD)
    return path


def _stated() -> list[Expected]:
    return [row for row in expected() if row.linearizable in ("yes", "no")]


@needs_histories
@pytest.mark.parametrize("engine", [pytest.param("pure", marks=pytest.mark.soak), "auto"])
@pytest.mark.parametrize("row", _stated(), ids=lambda row: f"{row.path}-{row.model[:2]}-{row.model[-5:]}")
def test_the_histories_of_other_checkers_get_their_verdicts(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, row: Expected, engine: str
) -> None:
    """If some keys are invalid and others too hard, the search would otherwise run until the time limit."""
    monkeypatch.setattr(budget, "WallBudget", lambda _, memory_bytes: WorkBudget(100_000, memory_bytes))
    code, out, _ = fencepost("check", HISTORIES / row.path, *MODEL_ARGUMENTS[row.model], "--engine", engine, "--json")
    data = json.loads(out)
    if not data["operations"]:  # one of Knossos' has only the nemesis's lines
        assert (data["verdict"], data["violations"], row.linearizable) == ("unknown", [], "yes")
        return
    assert (data["verdict"], code) == (("valid", 0) if row.linearizable == "yes" else ("invalid", 1))
    assert bool(data["violations"]) == (code == 1)


@needs_histories
@pytest.mark.parametrize("engine", soak_after(1, ["pure", "auto"]))
def test_the_recorded_ensembles_synced_operations_are_linearizable(fencepost: Command, engine: str) -> None:
    code, out, _ = fencepost("check", ENSEMBLE, "--model", "versioned-register", *SYNCED, "--engine", engine, "--json")
    data = json.loads(out)
    assert (code, data["verdict"], data["violations"]) == (0, "valid", [])


@needs_histories
@pytest.mark.parametrize("engine", soak_after(1, ["auto", "pure"]))
def test_the_recorded_ensembles_plain_reads_are_stale_on_two_keys(fencepost: Command, engine: str) -> None:
    code, out, _ = fencepost("check", ENSEMBLE, "--model", "versioned-register", "--engine", engine, "--json")
    data = json.loads(out)
    assert (code, data["verdict"]) == (1, "invalid")
    assert sorted(violation["part"] for violation in data["violations"]) == ["/r/0-3", "/r/11-0"]


# --- what is printed --------------------------------------------------------------------------------------------------


def test_the_report_as_data(fencepost: Command, history: Path) -> None:
    code, out, err = fencepost("check", history, "--model", "register", "--json")
    data = json.loads(out)
    assert (code, err) == (0, "")
    assert {name: data[name] for name in ("verdict", "model", "operations", "violations")} == {
        "verdict": "valid",
        "model": "register",
        "operations": 2,
        "violations": [],
    }
    assert data["elapsed_s"] >= 0
    assert data["engine"]


def test_a_violation_in_words_and_as_data(fencepost: Command, history: Path) -> None:
    history.write_text(BAD)
    code, out, _ = fencepost("check", history, "--model", "register")
    assert code == 1
    assert out.startswith("INVALID  1 violation\n")
    assert "read 4 but the register holds 3" in out
    code, out, _ = fencepost("check", history, "--model", "register", "--json")
    (violation,) = json.loads(out)["violations"]
    assert (code, violation["operation"]["f"], violation["operation"]["result"]) == (1, "read", 4)


def test_explain_prints_the_counterexample(fencepost: Command, history: Path) -> None:
    history.write_text(BAD)
    outputs = {
        explain: fencepost("check", history, "--model", "cas-register", *explain)[1] for explain in ((), ("--explain",))
    }
    prefix = "write(3) by process 0 (:index 0, returned as :index 1)"
    assert [prefix in out for out in outputs.values()] == [False, True]


def test_the_models_are_listed_a_line_each(fencepost: Command) -> None:
    code, out, _ = fencepost("check", "--models")
    assert code == 0
    assert [line.split()[0] for line in out.splitlines()] == [name for name, _ in model_descriptions()]
    for name in ("etcd", "cas-register", "register", "versioned-register", "kv", "multi-register", "mutex", "kafka"):
        assert f"\n{name} " in f"\n{out}"


def test_the_models_as_data(fencepost: Command) -> None:
    _, out, _ = fencepost("check", "--models", "--json")
    assert [(row["model"], row["description"]) for row in json.loads(out)] == model_descriptions()


# --- options ----------------------------------------------------------------------------------------------------------


def test_standard_input(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    class Stdin:
        buffer = io.BufferedReader(io.BytesIO(BAD.encode()))

    monkeypatch.setattr(sys, "stdin", Stdin)
    code, out, _ = fencepost("check", "-", "--model", "register")
    assert code == 1
    assert "  history  standard input: 2 operations, model register, " in out


def test_the_initial_value(fencepost: Command, history: Path) -> None:
    history.write_text(GOOD.replace(":f :write, :value 3", ":f :cas, :value [7 3]"))
    assert [
        fencepost("check", history, "--model", "cas-register", "--initial", initial)[0] for initial in ("7", "8")
    ] == [0, 1]


def test_bounded_staleness(fencepost: Command, tmp_path: Path) -> None:
    steps = [("write", 1, 0, 1), ("write", 2, 2, 3), ("read", 1, 10, 11)]
    stale = tmp_path / "stale.jsonl"
    stale.write_text(
        "".join(
            json.dumps({"time": time, "type": kind, "process": 0, "f": f, "value": value}) + "\n"
            for f, value, call, ret in steps
            for kind, time in (("invoke", call), ("ok", ret))
        )
    )
    assert [
        fencepost("check", stale, "--model", "bounded-staleness", "--option", f"staleness={bound}")[0]
        for bound in ("7", "6")
    ] == [0, 1]
    assert "no read is older than 7" in fencepost("check", stale, "--model", "bounded-staleness")[1]


WRITTEN = GOOD[: GOOD.index("{:process 0, :type :invoke, :f :read")]
ASKED = "{:process 1, :type :invoke, :f :read, :value nil}\n"


@pytest.mark.parametrize(
    ("text", "model", "code", "says"),
    [
        (ASKED, "register", 2, "no operation ever returned"),
        (ASKED, "monotonic-reads", 2, "no operation ever returned"),
        (WRITTEN + ASKED, "register", 2, "no read ever returned"),
        (WRITTEN + ASKED, "monotonic-reads", 2, "no read ever returned"),
        (WRITTEN + ASKED + ASKED.replace("invoke", "fail"), "register", 2, "no read ever returned"),
        (WRITTEN, "register", 2, "no answer could have contradicted the model"),
        (GOOD, "register", 0, "VALID"),
        (GOOD, "monotonic-reads", 2, "no process read a key twice"),
        (GOOD, "sequential", 0, "VALID"),
        ("{:process :nemesis, :type :info, :f [:db :kill]}", "register", 2, "the history has no client operations"),
        (
            "{:type :invoke, :value [[:w 1 2]]}\n{:type :ok, :value [[:w 1 2]]}",
            "rw-register",
            2,
            "no `ok` transaction has a read",
        ),
        (
            "{:type :invoke, :f :send, :value [[:send 1 2]]}\n{:type :ok, :f :send, :value [[:send 1 [0 2]]]}",
            "kafka",
            2,
            "no poll succeeded",
        ),
    ],
)
def test_a_history_that_tests_nothing_is_unknown(
    fencepost: Command, history: Path, text: str, model: str, code: int, says: str
) -> None:
    history.write_text(text)
    given, out, _ = fencepost("check", history, "--model", model)
    assert (given, says in " ".join(out.split())) == (code, True)


def test_only_keeps_some_functions(fencepost: Command, history: Path) -> None:
    history.write_text(GOOD + BAD.replace(":read", ":peek"))
    code, out, _ = fencepost("check", history, "--model", "register", "--only", "write,read", "--json")
    assert (code, json.loads(out)["evidence"]["left_out"]) == (0, {"operations dropped by --only": 1})


def test_per_key_takes_the_key_out_of_the_value(fencepost: Command, tmp_path: Path) -> None:
    """Two registers, as Jepsen's independent workloads and Maelstrom write them."""
    path = tmp_path / "h.jsonl"
    steps = [("write", ["x", 1], ["x", 1]), ("write", ["y", 2], ["y", 2]), ("read", ["x", None], ["x", 1])]
    with path.open("w") as file:
        write_json_lines(
            (
                HistoryOp(0, None, type_, 0, f, value=value)
                for f, asked, got in steps
                for type_, value in (("invoke", asked), ("ok", got))
            ),
            file,
        )
    assert fencepost("check", path, "--model", "register", "--per-key")[0] == 0
    code, out, _ = fencepost("check", path, "--model", "register")
    assert (code, "values are taken as [key, value]" in out) == (0, True)
    path.write_text(path.read_text().replace('["x",null]', "null"))
    code, out, _ = fencepost("check", path, "--model", "register")
    assert (code, "values are taken as [key, value]" in out) == (1, False)


def test_a_time_limit_gives_unknown(monkeypatch: pytest.MonkeyPatch, history: Path) -> None:
    history.write_text(GOOD * 1000)
    data = outcome_to_data(run_check(CheckRequest(history, "register"), WallBudget(0.0)))
    assert (data["verdict"], data["violations"]) == ("unknown", [])
    assert "the time limit of 0 s" in " ".join(data["notes"])


def test_memory_use_counts_from_the_start_of_the_check(monkeypatch: pytest.MonkeyPatch) -> None:
    held = [5_000]
    monkeypatch.setattr("fencepost.harness.runtime.budget.resident_bytes", lambda: held[0])
    searching, reading = WallBudget(None, memory_bytes=1_000), WallBudget(None, memory_bytes=1_000)
    held[0] = 6_050
    searching.spend(1)
    held[0] = 9_000
    for limited, configurations in ((searching, 1), (reading, 0)):
        with pytest.raises(Exhausted, match="the memory limit of 1,000 bytes"):
            limited.spend(configurations)


def test_the_memory_use_that_the_system_reports() -> None:
    before = resident_bytes()
    ballast = b"x" * 50_000_000
    if before:
        assert resident_bytes() - before > len(ballast) // 2


def test_the_listener_receives_progress(history: Path) -> None:
    history.write_text(GOOD * 1000)
    seen: dict[str, list[float]] = {}

    class Recorder(ProgressListener):
        def begin(self, what: str, unit: str = "", total: float | None = None, limit_s: float | None = None) -> None:
            seen[what] = []

        def at(self, done: float, also: str = "") -> None:
            list(seen.values())[-1].append(done)

    run_check(CheckRequest(history, "register"), WallBudget(None), Recorder())
    assert list(seen) == ["reading", "searching"]
    assert seen["reading"] == [1000, 2000, 3000, 4000]


def test_a_budget_says_which_limit_it_was() -> None:
    with pytest.raises(Exhausted, match="the time limit of 0 s"):
        WallBudget(0.0).spend(1)


# --- bad input --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "arguments", "message"),
    [
        (
            GOOD,
            ["--model", "mutx"],
            "--model mutx: there is no such model; did you mean mutex? (`fencepost check --models` lists them all)",
        ),
        (
            GOOD[:-20],
            ["--model", "register"],
            "{path} line 4: truncated: the history ends within this '{{' (its writer was killed or the disk was full)",
        ),
        (
            GOOD.partition("\n")[2],
            ["--model", "register"],
            "{path} line 1: ok of write by process 0, which has nothing open; "
            "each completion needs an invoke before it",
        ),
        (
            GOOD.replace(":ok, :f :write", ":invoke, :f :read"),
            ["--model", "register"],
            "{path} line 2: process 0 invokes read while its write of line 1 is open; "
            "a process does one thing at a time",
        ),
        (
            GOOD,
            ["--model", "mutex"],
            "{path} line 1: mutex has no operation 'write' (it has acquire, release): choose another --model; or, "
            "if it is "
            "one of these, add --function write=NAME; use ignore as that name only if it neither reads nor changes the "
            "object",
        ),
        (
            GOOD,
            ["--model", "register", "--format", "xml"],
            "unknown format 'xml'; must be one of edn, jsonl, intervals, log, fencepost, "
            "plume, dbcop, dbcop-bincode, cobra, s2",
        ),
        (
            GOOD,
            ["--model", "register", "--format", "jsonl"],
            "{path} line 1: not JSON: '{{:process 0, :type :invoke, :f :write, :value 3}}'",
        ),
        (
            GOOD,
            ["--model", "register", "--initial", "x"],
            "--initial x: not JSON; a string needs quotation marks, as in '\"a\"'",
        ),
        (
            GOOD,
            ["--model", "mutex", "--whole"],
            "mutex cannot be checked as a whole: each key is a separate object; remove --whole",
        ),
        (
            GOOD,
            ["--model", "register", "--per-key"],
            "{path} line 1: with --per-key the value of write should be [key value] where there is no key field, "
            "but is 3",
        ),
        (
            GOOD,
            ["--model", "register", "--only", "read,sync"],
            "--only sync: {path} has no such function; it has read, write",
        ),
        (
            GOOD,
            ["--model", "register", "--time-limit", "soon"],
            "Invalid value for '--time-limit': 'soon' is not a duration; "
            "use a number with a unit, such as 30s, "
            "500ms or 2m "
            "(see `fencepost check --help`)",
        ),
        (
            GOOD,
            ["--model", "register", "--memory", "2 elephants"],
            "Invalid value for '--memory': '2 elephants' is not a size; use a number with a unit, "
            "such as 2GiB or 500MB "
            "(see `fencepost check --help`)",
        ),
        (
            GOOD,
            ["--model", "register", "--no-excuses"],
            "--strict: cannot be used with --model; it is for runs of Fencepost",
        ),
        (
            GOOD,
            ["--model", "register", "--strict"],
            "--strict: cannot be used with --model; it is for runs of Fencepost",
        ),
        (GOOD, ["--per-key"], "--per-key: use it with --model"),
        (GOOD, ["--whole"], "--whole: use it with --model"),
        (GOOD, ["--time-limit", "3s"], "--time-limit: use it with --model"),
        (
            GOOD,
            [],
            "{path}: this is a history in edn, not a run of Fencepost; choose a model to check it against, "
            "such as --model register (`fencepost check --models` lists them all)",
        ),
    ],
)
def test_bad_input_is_one_line(
    fencepost: Command, history: Path, text: str, arguments: list[str], message: str
) -> None:
    history.write_text(text)
    code, out, err = fencepost("check", history, *arguments)
    assert (code, out, err) == (254, "", f"fencepost: {message.format(path=history)}\n")


def test_a_search_that_was_not_built_is_one_line(
    fencepost: Command, history: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(compiled, "is_available", lambda: False)
    code, out, err = fencepost("check", history, "--model", "register", "--engine", "compiled")
    words = "--engine compiled: it was not built here; install with a C compiler, or remove --engine"
    assert (code, out, err) == (254, "", f"fencepost: {words}\n")


def test_a_missing_history_is_one_line(fencepost: Command, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    code, _, err = fencepost("check")
    assert (code, err.count("\n")) == (254, 1)
    assert "store: there is no such store" in err


def test_a_converted_history_is_the_same_history(fencepost: Command, history: Path, tmp_path: Path) -> None:
    history.write_text(BAD)
    edn, back = tmp_path / "other.edn", tmp_path / "back.jsonl"
    assert fencepost("convert", history, "--to", "edn", "-o", edn)[0] == 0
    assert edn.read_text().startswith("{:index 0")
    assert fencepost("convert", edn, "--to", "jsonl", "-o", back)[0] == 0
    operations = [[operation._replace(line=0) for operation in read_operations(path)] for path in (history, edn, back)]
    assert operations[0] == operations[1] == operations[2]
    assert fencepost("convert", back, "--to", "edn")[1] == edn.read_text()
    code, _, err = fencepost("convert", history, "--to", "edn", "-o", edn)
    assert (code, "this file exists already" in err) == (254, True)


def test_what_cannot_be_converted_leaves_no_file(fencepost: Command, history: Path, tmp_path: Path) -> None:
    history.write_text(GOOD + "{torn")
    code, _, err = fencepost("convert", history, "--to", "edn", "-o", tmp_path / "other.edn")
    assert (code, len(err.splitlines())) == (254, 1)
    code, _, err = fencepost("convert", history, "--to", "edn", "-o", tmp_path / "nowhere" / "h.edn")
    assert (code, "cannot be written" in err) == (255, True)
    assert [path.name for path in tmp_path.iterdir()] == [history.name]


def test_operations_that_prove_nothing_are_counted(fencepost: Command, history: Path) -> None:
    history.write_text(GOOD)
    assert "left out" not in fencepost("check", history, "--model", "register")[1]
    history.write_text(
        GOOD + "".join(f"{{:process 9, :type :{type_}, :f :write, :value 7}}\n" for type_ in ("invoke", "fail"))
    )
    code, out, _ = fencepost("check", history, "--model", "register")
    assert (code, "answers (1); left out: failed operations (1)" in out) == (0, True)
