"""The exact search: against brute force, its proofs, its limits, and the shortcut for long histories."""

import sys
from collections import Counter
from collections.abc import Iterator
from functools import cache
from itertools import combinations, product
from random import Random
from typing import Any

import pytest
from foreign.transaction_history import one_by_one, overlapping
from isolation_axioms import random_history
from suite.examples_budget import examples
from written.client_history import ClientHistory

from benchmarks.databases import Workload, history
from fencepost.checkers.anomalies.transactions import list_append, rw_register
from fencepost.checkers.anomalies.transactions.consistency import models
from fencepost.checkers.anomalies.transactions.exact import precedence, pruning
from fencepost.checkers.anomalies.transactions.exact.levels import EXACT_LEVELS
from fencepost.checkers.anomalies.transactions.isolation_report import IsolationReport
from fencepost.checkers.core.budget import WorkBudget
from fencepost.histories.pairing import Call

WRITE_SKEW = "0: w ann 1 w bob 1", "1: r ann 1 w bob 2", "2: r bob 1 w ann 2"
#: Two writers each of x and y. Both readers of x saw both writers of y, and the reverse. Neither order of one key's
#: writes closes a cycle alone, so pruning infers nothing.
CROSSED = (
    "0: w x 1 w a 1",
    "1: w x 2 w b 1",
    "2: w y 1 w c 1",
    "3: w y 2 w d 1",
    "4: r x 1 r c 1 r d 1",
    "5: r x 2 r c 1 r d 1",
    "6: r y 1 r a 1 r b 1",
    "7: r y 2 r a 1 r b 1",
)


def check(calls: list[Call], level: str, **options: Any) -> IsolationReport:
    return rw_register.analyse(calls, consistency_models=[level], **options)


def can_run(calls: list[Call], level: str) -> bool:
    """Whether a database can run these `ok` transactions: try every interleaving of their starts and commits.

    A transaction starts when the committed state has the values that it read before writing. Under snapshot isolation
    no running transaction may write one of its keys; under serializability none may be running.
    """
    writes = [{key: value for f, key, value in call.result if f == "w"} for call in calls]
    reads = [{key: value for f, key, value in call.result if f == "r"} for call in calls]
    required = [
        {
            place
            for place, one in enumerate(calls)
            if level.startswith("str")
            and one.ret < call.call
            and ("session" not in level or one.process == call.process)
        }
        for call in calls
    ]

    @cache
    def finishes(done: frozenset[int], running: frozenset[int], state: frozenset[tuple[str, int]]) -> bool:
        held = dict(state)
        blocking = [one for one in running if "prefix" not in level]
        return (
            len(done) == len(calls)
            or any(finishes(done | {one}, running - {one}, frozenset((held | writes[one]).items())) for one in running)
            or any(
                finishes(done, running | {one}, state)
                for one in set(range(len(calls))) - done - running
                if required[one] <= done
                and all(held.get(key) == value for key, value in reads[one].items())
                and not any("serial" in level or writes[one].keys() & writes[other].keys() for other in blocking)
            )
        )

    return finishes(frozenset(), frozenset(), frozenset())


def lagging(seed: int) -> list[Call]:
    """Seven transactions that read, then write. Each sees a causally closed set of the earlier ones."""
    random = Random(seed)
    done: list[tuple[set[int], list[Any]]] = [(set(), [["w", key, 0] for key in "xyz"])]
    for number in range(1, 7):
        past = {0}.union(*[{one, *done[one][0]} for one in range(number) if random.random() < 0.6])
        state = {key: value for one in sorted(past) for f, key, value in done[one][1] if f == "w"}
        keys, count = random.sample("xyz", 3), random.randint(0, 2)
        steps = [["r", key, state[key]] for key in keys[:count]]
        done.append((past, steps + [["w", key, number] for key in keys[count : count + random.randint(1, 2)]]))
    recorded, running = ClientHistory(), {}
    for _, steps in done:
        process = random.randrange(5)
        for other in [other for other in running if other == process or random.random() < 0.15]:
            recorded.complete("ok", other, "txn", running.pop(other))
        recorded.invoke(process, "txn", steps)
        running[process] = steps
    for process, steps in running.items():
        recorded.complete("ok", process, "txn", steps)
    return recorded.calls()


def only(calls: list[Call], numbers: tuple[int, ...]) -> list[Call]:
    """These transactions, without their reads of the others' writes."""
    kept = [call for call in calls if call.index in numbers]
    known = {(key, value) for call in kept for f, key, value in call.result if f == "w"}
    return [call._replace(result=[step for step in call.result if (step[1], step[2]) in known]) for call in kept]


@pytest.fixture(params=["as it is", "with junctions", "without pruning"])
def _engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make small histories take the paths of large ones."""
    if request.param == "with junctions":
        monkeypatch.setattr(precedence, "MOST_READERS", 0)
    if request.param == "without pruning":
        monkeypatch.setattr(precedence, "MOST_READERS", 1)
        monkeypatch.setattr(pruning, "WHOLE", 0)
        monkeypatch.setattr(pruning, "WINDOW", 4)


@cache
def expected(seed: int, level: str) -> bool:
    return can_run(lagging(seed), level)


@pytest.mark.usefixtures("_engine")
def test_verdicts_agree_with_brute_force_and_no_transaction_of_a_proof_is_spare() -> None:
    tally: Counter[str] = Counter()
    for seed, level in product(range(examples(400) // 4), EXACT_LEVELS):
        calls = lagging(seed)
        report = check(calls, level)
        holds = "unknown" if "nothing was tested" in report.words() else "valid"
        assert report.verdict == (holds if expected(seed, level) else "invalid"), (seed, level)
        tally[report.verdict] += 1
        for case in [anomaly for anomaly in report.anomalies if "write_orders" in anomaly.data]:
            tally["proofs"] += 1
            assert not can_run(only(calls, case.operations), level), (seed, level)
            assert all(
                can_run(only(calls, fewer), level) for fewer in combinations(case.operations, len(case.operations) - 1)
            ), (seed, level)
    assert min(tally["valid"], tally["invalid"], tally["proofs"]) > 10


def formula(clauses: list[list[int]]) -> list[Call]:
    """A history that is serializable exactly if the clauses can be satisfied.

    A variable is the order of two writes of one key. For each clause, further keys link the readers and writers of its
    variables to a cycle that closes if all its literals are false.
    """
    steps: dict[tuple[str, int], list[Any]] = {}
    for literal in sorted({sign * one for clause in clauses for one in clause for sign in (1, -1)}):
        steps["writer", literal] = [["w", abs(literal), literal]]
        steps["reader", literal] = [["r", abs(literal), literal]]
    for number, clause in enumerate(clauses):
        for literal, following in zip(clause, [*clause[1:], clause[0]], strict=True):
            steps["writer", literal].append(["w", f"{number}/{literal}", 1])
            steps["reader", -following].append(["r", f"{number}/{literal}", 1])
    recorded = ClientHistory()
    for process, operations in enumerate(steps.values()):
        recorded.run(process, "txn", operations, operations)
    return recorded.calls()


def test_the_solver_decides_what_pruning_leaves() -> None:
    verdicts = Counter[str]()
    for seed in range(12):
        random = Random(seed)
        clauses = [[one * random.choice((1, -1)) for one in random.sample(range(1, 4), 2)] for _ in range(seed % 6 + 5)]
        calls = formula(clauses)
        verdict = check(calls, "serializable").verdict
        satisfiable = any(
            all(set(clause) & set(true) for clause in clauses) for true in product((1, -1), (2, -2), (3, -3))
        )
        assert verdict == ("valid" if satisfiable else "invalid"), clauses
        verdicts[verdict] += 1
    assert min(verdicts["valid"], verdicts["invalid"]) > 0


def test_write_skew_is_explained() -> None:
    (case,) = check(one_by_one(*WRITE_SKEW, "3: r ann 2 w cy 1"), "serializable").anomalies
    assert case.words().splitlines() == [
        "no-serial-order: 3 transactions have no serial order",
        "  T1 is operation 0 (process 0, ok): write ann = 1, write bob = 1",
        "  T2 is operation 2 (process 1, ok): read ann = 1, write bob = 2",
        "  T3 is operation 4 (process 2, ok): read bob = 1, write ann = 2",
        "  T1 wrote bob before T2 did:",
        "    T1 came before T2, because T2 read ann = 1, which T1 wrote.",
        "  T1 wrote ann before T3 did:",
        "    T1 came before T3, because T3 read bob = 1, which T1 wrote.",
        "  So there is a cycle:",
        "    T2 came before T3, because T2 read ann = 1, which T3 overwrote with 2.",
        "    T3 came before T2, because T3 read bob = 1, which T2 overwrote with 2: a contradiction.",
    ]
    assert [(step["kind"], step["from"], step["to"]) for step in case.data["steps"]] == [("rw", 2, 4), ("rw", 4, 2)]


def test_a_long_transaction_shows_only_the_keys_that_matter() -> None:
    padded = WRITE_SKEW[0] + "".join(f" w k{number} 1" for number in range(5))
    report = check(one_by_one(padded, *WRITE_SKEW[1:]), "serializable")
    assert "(process 0, ok): write ann = 1, write bob = 1, and 5 more\n" in report.words()


def test_a_violation_is_named_after_the_weakest_level_that_it_breaks() -> None:
    fork = one_by_one("0: w x 1 w y 1", "1: r x 1 w x 2", "2: r y 1 w y 2", "3: r x 2 r y 1", "4: r x 1 r y 2")
    report = check(fork, "serializable")
    assert (report.kinds, report.weakest_impossible) == (["no-prefix-order"], ["repeatable-read", "prefix"])
    assert check(one_by_one(*WRITE_SKEW), "snapshot-isolation").verdict == "valid"


def test_a_proof_by_cases_covers_every_order() -> None:
    (case,) = check(overlapping(*CROSSED), "serializable").anomalies
    assumed = {tuple(sorted((one["key"], one["first"]) for one in part["assumed"])) for part in case.data["cases"]}
    assert assumed == set(product([("x", 0), ("x", 1)], [("y", 2), ("y", 3)]))
    assert "Every order of the writes falls under one of 4 cases." in case.message


def test_only_open_choices_need_the_solver(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pysat.solvers", None)
    assert check(one_by_one(*WRITE_SKEW), "serializable").verdict == "invalid"
    assert check(one_by_one(*WRITE_SKEW), "snapshot-isolation").verdict == "valid"
    report = check(overlapping(*CROSSED), "serializable")
    assert (report.verdict, list(report.incomplete)) == ("unknown", ["serializable"])
    assert "pip install python-sat" in report.words()


@pytest.mark.parametrize("long_history", [0, 100])
def test_a_search_that_runs_out_of_budget_is_never_valid(long_history: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rw_register, "LONG_HISTORY", long_history)
    calls = overlapping(*CROSSED)
    verdicts = [check(calls, "serializable", budget=WorkBudget(limit)).verdict for limit in range(0, 200, 5)]
    assert set(verdicts) == {"unknown", "invalid"}
    assert verdicts == sorted(verdicts, reverse=True)


def test_the_search_keeps_the_order_that_options_give() -> None:
    calls = one_by_one("0: w x 1", "1: w x 2 w y 1", "2: w y 2 w z 1", "3: r x 1 r z 1", "4: r y 2 r x 2")
    assert check(calls, "prefix").verdict == "valid"
    stamped = [call._replace(extra_ok={"ts": call.index}) for call in calls]
    assert check(stamped, "prefix", transaction_order=["ts"]).verdict == "invalid"


def test_an_indeterminate_transaction_counts_only_if_it_was_read() -> None:
    lines = ["0: r x [] append y 1 append z 1", "1: r y [] append x 1", "2 info: append z 2 append w 1", "3: r y [1]"]
    assert list_append.analyse(overlapping(*lines), consistency_models=["snapshot-isolation"]).verdict == "valid"
    report = check(one_by_one("0 info: w ann 1 w bob 1", *WRITE_SKEW[1:]), "serializable")
    assert "T1 committed, because a read shows one of its writes." in report.words()


def databases() -> Iterator[tuple[Workload, dict[str, str]]]:
    serial = Workload(150, sessions=6, keys=8, steps=3)
    yield serial, {"strict-serializable": "valid"}
    yield serial._replace(lag=30), {"serializable": "valid", "strong-session-prefix": "invalid"}
    yield serial._replace(snapshots=True), {"strong-snapshot-isolation": "valid", "strict-serializable": "invalid"}


@pytest.mark.usefixtures("_engine")
def test_simulated_databases_get_their_levels() -> None:
    for workload, verdicts in databases():
        assert {level: check(history(workload), level).verdict for level in verdicts} == verdicts


@pytest.mark.soak
def test_a_long_history_gets_the_same_verdict_without_the_graph(monkeypatch: pytest.MonkeyPatch) -> None:
    histories = [random_history(seed, lists=False) for seed in range(examples(400) // 4)]
    usual = [check(calls, level).verdict for calls in histories for level in models()]
    monkeypatch.setattr(rw_register, "LONG_HISTORY", 0)
    assert [check(calls, level).verdict for calls in histories for level in models()] == usual


def test_a_long_history_lists_allowed_anomalies_on_request(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rw_register, "LONG_HISTORY", 2)
    calls = overlapping("0: r x null w y 1", "1: r y null w x 1", "2: r x 1")
    short = check(calls, "read-committed")
    assert (short.verdict, short.counts) == ("valid", {})
    assert "--option all_anomalies" in short.words()
    assert check(calls, "read-committed", all_anomalies=True).counts == {"G2-item": 1}
