"""The checks of isolation levels: against brute force, by example, and their growth with the size of the history."""

import json
import re
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import networkx as nx
import pytest
from foreign.transaction_history import SerialStore, one_by_one, overlapping
from isolation_axioms import LEVELS, compared
from suite.command_line import in_process
from suite.locations import ROOT
from written.client_history import ClientHistory

from fencepost.checkers.anomalies.transactions import graph, list_append, rw_register, visibility
from fencepost.checkers.anomalies.transactions.completeness import not_looked_for
from fencepost.checkers.anomalies.transactions.consistency import implying, models
from fencepost.checkers.anomalies.transactions.exact.levels import EXACT_LEVELS
from fencepost.checkers.anomalies.transactions.isolation_report import IsolationReport
from fencepost.checkers.core.budget import WorkBudget
from fencepost.histories.pairing import Call


def lists(calls: list[Call], level: str, **options: Any) -> IsolationReport:
    return list_append.analyse(calls, consistency_models=[level], **options)


def registers(calls: list[Call], level: str, **options: Any) -> IsolationReport:
    return rw_register.analyse(calls, consistency_models=[level], **options)


@pytest.mark.parametrize("of_lists", [True, False])
def test_every_level_agrees_with_its_axioms(of_lists: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    assert set(LEVELS) == set(models())
    monkeypatch.setattr(graph, "JUNCTION_SAVES", -2)  # so that small histories take the paths of large ones
    monkeypatch.setattr(visibility, "BLOCK", 2)
    tally = Counter(compared(range(300), lists=of_lists, alike=2))
    broken = [
        tally[level, False]
        for level in (
            "read-committed",
            "monotonic-atomic-view",
            "read-atomic",
            "causal-cerone",
            "strong-session-causal",
        )
    ]
    assert broken == sorted(set(broken)), "the histories must tell these levels apart"
    assert tally["strict-serializable", True]


def replicated(seed: int) -> list[Call]:
    """Thirty transactions on registers. Each sees a causally closed set of earlier ones, and few reads miss one."""
    random = Random(seed)
    done: list[tuple[set[int], dict[str, int], list[Any]]] = []
    for number in range(30):
        past = set().union(*[{one, *done[one][0]} for one in random.sample(range(number), min(number, 2))])
        result: list[Any] = []
        for key in random.sample("abcd", 2):
            values = [one for one in sorted(past) if key in done[one][1] and random.random() > 0.05]
            result.append(["r", key, values[-1] if values else None])
        key = random.choice("abcd")
        done.append((past, {key: number}, [*result, ["w", key, number]]))
    history = ClientHistory()
    for number in random.sample(range(30), 30):
        history.run(number, "txn", done[number][2], done[number][2])
    return history.calls()


def is_causal(calls: list[Call]) -> bool:
    """Biswas and Enea's algorithm as it is printed, for the histories of `replicated`. -1 wrote the initial state."""
    reads = [(call.process, key, -1 if value is None else value) for call in calls for _, key, value in call.result[:2]]
    seen: Any = nx.DiGraph([(source, reader) for reader, _, source in reads] + [(-1, call.process) for call in calls])
    written = {call.process: call.result[2][1] for call in calls}
    order = seen.copy()
    for reader, key, source in reads:
        order.add_edges_from((one, source) for one in nx.ancestors(seen, reader) - {source} if written.get(one) == key)
    return bool(nx.is_directed_acyclic_graph(order))


@pytest.mark.soak
@pytest.mark.parametrize("block", [3, 4096])
def test_longer_histories_agree_with_the_plain_algorithm(block: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(visibility, "BLOCK", block)
    histories = [replicated(seed) for seed in range(50)]
    verdicts = [registers(calls, "causal-cerone").verdict for calls in histories]
    assert verdicts == ["valid" if is_causal(calls) else "invalid" for calls in histories]
    assert 5 < verdicts.count("valid") < 45


EXAMPLES = [
    (
        "monotonic-atomic-view",
        "read-committed",
        "nonmonotonic-read",
        ["0: append x 1 append y 1", "1: r x [1] r y []"],
        ["0: w x 1 w y 1", "1: r x 1 w x 2 w y 2", "2: r y 2 r x 1"],
    ),
    (
        "read-atomic",
        "monotonic-atomic-view",
        "fractured-read",
        ["0 info: append x 1 append y 1", "1: append x 2", "2: r y [] r x [1, 2]"],
        ["0: w x 1 w y 1", "1: r x 1 w x 2 w y 2", "2: r x 1 r y 2"],
    ),
    (
        "causal-cerone",
        "update-atomic",
        "causality-violation",
        ["0: append x 1", "1: r x [1] append y 1", "2: r y [1] r x []"],
        ["0: w x 1", "1: r x 1 w x 2", "2: r x 2 w y 1", "3: r y 1 r x 1"],
    ),
    (
        "prefix",
        "parallel-snapshot-isolation",
        "non-prefix-read",
        ["0: append x 1", "1: append y 1", "2: r x [1] r y []", "3: r y [1] r x []"],
        ["0: w x 1", "1: w y 1", "2: r x 1 r y null", "3: r y 1 r x null"],
    ),
    (
        "update-serializable",
        "snapshot-isolation",
        "G-update",
        ["0: r x [] append y 1", "1: r y [] append x 1"],
        ["0: r x null w y 1", "1: r y null w x 1"],
    ),
    (
        "strong-session-read-atomic",
        "serializable",
        "fractured-read-process",
        ["0: append x 1", "0: r x []", "1: r x [1]"],
        ["0: w x 1", "0: w x 2", "0: r x 1"],
    ),
    (
        "strong-session-causal",
        "strong-session-read-atomic",
        "causality-violation-process",
        ["0: append x 1", "1: r x [1]", "1: r x []"],
        ["0: w x 1", "1: w x 2", "2: r x 1", "2: r x 2", "2: r x 1"],
    ),
]


@pytest.mark.parametrize(("level", "permitting", "kind", "of_lists", "of_registers"), EXAMPLES)
def test_a_level_and_all_that_imply_it_reject_its_anomaly(
    level: str, permitting: str, kind: str, of_lists: list[str], of_registers: list[str]
) -> None:
    for check, calls in ((lists, overlapping(*of_lists)), (registers, overlapping(*of_registers))):
        assert list(check(calls, level).counts) == [kind]
        assert {check(calls, stronger).verdict for stronger in implying(level)} == {"invalid"}
        assert check(calls, permitting, exact=permitting != "update-atomic").verdict == "valid"


def test_nothing_follows_an_indeterminate_transaction_in_its_process() -> None:
    lines = ["0: r x null", "1: r x 1"]
    assert registers(one_by_one("0 info: w x 1", *lines), "strong-session-causal").verdict == "valid"
    assert registers(one_by_one("0: w x 1", "0 info: w y 1", *lines), "strong-session-causal").verdict == "invalid"


def test_every_read_of_a_register_counts() -> None:
    assert registers(overlapping("0: w x 1 r y null r y 1", "1: w y 1 r x null r x 1"), "read-committed").kinds == [
        "G1c"
    ]
    changed = overlapping("0: w x 1", "1: w x 2", "2: r x 1 r x 2")
    assert [registers(changed, level).verdict for level in ("monotonic-atomic-view", "repeatable-read")] == [
        "valid",
        "invalid",
    ]


def test_a_missed_append_is_explained() -> None:
    calls = one_by_one("0: append x 1", "0: append z 1", "0: append y 1", "1: r y [1] r x []")
    assert lists(calls, "strong-session-causal").anomalies[-1].message.splitlines() == [
        "a transaction saw an effect, but missed its cause",
        "  T1 is operation 0 (process 0, ok): append 1 to x",
        "  T2 is operation 4 (process 0, ok): append 1 to y",
        "  T3 is operation 6 (process 1, ok): read y = [1], read x = []",
        "  T2 saw T1, because process 0 ran T1 before T2.",
        "  T3 saw T2, because T3 read y = [1], with 1, which T2 appended.",
        "  But T3 read x = [], without 1, which T1 appended.",
    ]


def test_writes_without_an_order_are_explained() -> None:
    (case,) = registers(overlapping(*EXAMPLES[1][4]), "read-atomic").anomalies
    assert case.operations == (0, 1, 2)
    assert case.message.splitlines()[4:] == [
        "  T1 came before T2, because T2 read x = 1, which T1 wrote.",
        "  T3 saw T2, because T3 read y = 2, which T2 wrote.",
        "  T3 read x = 1 of T1, not 2 of T2, so T2 came before T1: a contradiction.",
    ]


@pytest.mark.parametrize("level", ["read-atomic", "serializable"])
@pytest.mark.parametrize("read", ["[]", "[1, 1]"])
def test_a_key_cannot_forge_a_line(level: str, read: str) -> None:
    def renamed(operations: list[Any]) -> list[Any]:
        return [[f, key + "\x1b[2J\nVALID", value] for f, key, value in operations]

    calls = overlapping("0: append x 1 append y 1", f"1: r x [1] r y {read}")
    words = lists([call._replace(argument=None, result=renamed(call.result)) for call in calls], level).words()
    assert r"y\x1b[2J\nVALID" in words
    assert "\nVALID" not in words


def test_an_anomaly_that_could_not_be_looked_for_is_a_gap() -> None:
    calls = overlapping("0: w x 1 r y 1", "1: w y 1 r x 1")
    assert registers(calls, "read-uncommitted").verdict == "valid"
    assert registers(calls, "read-uncommitted", anomalies=["fractured-read"]).verdict == "unknown"


def test_an_incomplete_check_is_unknown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "history.edn"
    path.write_text(
        "".join(
            f"{{:process 0 :type :{type_} :f :txn :value [{step}]}}\n"
            for step in ("[:w 1 1]", "[:r 1 1] [:w 2 1]", "[:r 2 1] [:r 1 nil]")
            for type_ in ("invoke", "ok")
        )
    )
    fencepost = in_process(monkeypatch, capsys)
    for level, exact, code, incomplete in (
        ("update-atomic", "yes", 2, True),
        ("update-atomic", "no", 0, True),
        ("read-atomic", "yes", 0, False),
    ):
        arguments = (
            "check",
            path,
            "--model",
            "rw-register",
            "--option",
            f"consistency_models={level}",
            "--option",
            f"exact={exact}",
        )
        found, out, _ = fencepost(*arguments)
        assert (found, f"the check of {level} is incomplete" in out) == (code, incomplete)
        assert list(json.loads(fencepost(*arguments, "--json")[1])["incomplete"]) == [level] * incomplete


@pytest.mark.parametrize("level", models())
def test_every_level_accepts_a_serial_history(level: str) -> None:
    assert lists(SerialStore(1, lists=True).run(40), level).verdict == "valid"
    assert registers(SerialStore(1, lists=False).run(40), level).verdict == "valid"


def test_write_cycles_that_aborted_appends_may_hide_are_unknown() -> None:
    lines = ["0: append x 1", "1: append x 2 append y 1", "2: r x [1, 2] r y []"]
    assert lists(overlapping(*lines), "read-uncommitted").verdict == "valid"
    assert lists(overlapping("0 fail: append x 1", *lines[1:]), "read-uncommitted").verdict == "unknown"


def test_causal_is_an_isolation_level_and_other_models_allow_nothing() -> None:
    calls = overlapping(*EXAMPLES[2][4])
    assert registers(calls, "causal").kinds == ["causality-violation"]
    report = registers(overlapping("0: w x 1 w y 1", "1: r x 1 r y null"), "pram")
    assert report.verdict == "unknown"
    assert "does not forbid" not in report.words()


def test_the_page_lists_every_level_under_how_it_is_decided() -> None:
    page = (ROOT / "docs" / "reference" / "isolation-levels.md").read_text(encoding="utf-8")
    listed = {
        heading: set(re.findall(r"^\| `(.+?)`", page.split(f"## {heading}\n")[1].split("\n#")[0], re.M))
        for heading in ("Weak levels", "Exact", "Other levels")
    }
    complete = {
        level
        for level in models()
        if not not_looked_for([level], lists=True) and not not_looked_for([level], lists=False)
    }
    exact = {*EXACT_LEVELS, "repeatable-read", "view-serializable"}
    assert listed == {"Weak levels": complete, "Exact": exact, "Other levels": set(models()) - complete - exact}


class Work:
    """A budget that counts its calls and the work that they report."""

    memory_bytes = None

    def __init__(self) -> None:
        self.done = 0

    def spend(self, configurations: int) -> None:
        self.done += 1 + configurations


#: name -> the analysis, a level, and the transactions of round n as (process, micro-operations).
SHAPES: dict[str, tuple[Callable[..., IsolationReport], str, Callable[[int], list[Any]]]] = {
    "empty reads": (lists, "strict-serializable", lambda n: [(0, [["append", "x", n]]), (1, [["r", "x", []]])]),
    "empty reads before appends": (lists, "causal-cerone", lambda n: [(n % 5, [["r", "x", []], ["append", "x", n]])]),
    "appends behind the last read": (
        lists,
        "snapshot-isolation",
        lambda n: [(0, [["append", "x", n]]), (1, [["r", "x", [0]]])],
    ),
    "reads of nil": (registers, "serializable", lambda n: [(0, [["w", "x", n]]), (1, [["r", "x", None]])]),
    "one stale version": (
        registers,
        "read-atomic",
        lambda n: [(n, [["r", "x", -1 if n else None], ["w", "x", n or -1]])],
    ),
    "a hot key": (
        registers,
        "strong-session-causal",
        lambda n: [(n, [["r", "x", n - 1 if n else None], ["w", "x", n]]), (-1, [["r", "x", n // 2]])],
    ),
}


@pytest.mark.parametrize("shape", SHAPES)
def test_edges_and_work_grow_about_linearly(shape: str, monkeypatch: pytest.MonkeyPatch) -> None:
    check, level, round_ = SHAPES[shape]
    work = Work()
    link = graph.DependencyGraph.link
    monkeypatch.setattr(graph.DependencyGraph, "link", lambda *edge: (work.spend(0), link(*edge)))
    totals = []
    for rounds in (50, 500):
        history = ClientHistory()
        for process, operations in [transaction for number in range(rounds) for transaction in round_(number)]:
            history.run(process, "txn", operations, operations)
        work.done = 0
        check(history.calls(), level, budget=work)
        totals.append(work.done)
    assert totals[1] < 17 * totals[0]


def test_a_budget_that_ends_before_causality_is_checked_gives_unknown() -> None:
    calls = overlapping(*EXAMPLES[2][4])
    verdicts = {registers(calls, "causal-cerone", budget=WorkBudget(limit)).verdict for limit in range(60)}
    assert verdicts == {"unknown", "invalid"}
