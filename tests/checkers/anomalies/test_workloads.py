"""The workloads of Jepsen, elle-cli and Maelstrom: each rule by histories in which it fires and others."""

from typing import Any

import pytest
from written.client_history import ClientHistory

from fencepost.checkers.anomalies.model_aliases import MODEL_ALIASES, OTHER_NAMES
from fencepost.checkers.anomalies.workloads import WORKLOADS
from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.linearizability.models import MODELS
from fencepost.histories.errors import HistoryError
from fencepost.histories.pairing import Call

#: (f, argument, result), or with a type of completion and fields of it behind. One after the other, each by a process.
Step = tuple[Any, ...]


def calls(*steps: Step) -> list[Call]:
    history = ClientHistory()
    for process, (f, argument, result, *rest) in enumerate(steps):
        history.run(process, f, argument, result, rest[0] if rest else "ok", **(rest[1] if len(rest) > 1 else {}))
    return history.calls()


def add(value: Any, type_: str = "ok") -> Step:
    return "add", value, value, type_


def read(value: Any, type_: str = "ok", **fields: Any) -> Step:
    return "read", None, value, type_, fields


def transfer(source: int, target: int) -> Step:
    value = {"from": source, "to": target, "amount": 4}
    return "transfer", value, value


def asked(*values: Any) -> Step:
    """A read of the keys x, y and, with three values, z of a long fork."""
    found = [["r", key, value] for key, value in zip("xyz", values, strict=False)]
    return "read", [["r", key, None] for _, key, _ in found], found


FINAL = {"final?": True}
WROTE = [("write", [["w", key, 1]], [["w", key, 1]]) for key in "xy"]
ENQUEUED = [("enqueue", 1, 1), ("enqueue", 2, 2)]

#: model, options, steps, and the kinds that count; "unknown" or nothing where there are none.
CASES: list[tuple[str, dict[str, Any], list[Step], list[str]]] = [
    ("bank", {}, [read({0: 10, 1: 10}), ("transfer", {}, {}), read({0: 6, 1: 14})], []),
    ("bank", {}, [read({0: 10, 1: 10}), read({0: 6, 1: 15})], ["wrong-total"]),
    ("bank", {"total_amount": 21}, [read({0: 10, 1: 10}), read({0: 6, 1: 15})], ["wrong-total"]),
    ("bank", {}, [read({0: 10, 1: 10}), read({0: -1, 1: 21})], ["negative-value"]),
    ("bank", {"allow_negative_balances": True}, [read({0: 10, 1: 10}), read({0: -1, 1: 21})], []),
    ("bank", {}, [read({0: 10, 1: 10}), read({0: None, 1: 20}), read({7: 20})], ["nil-balance", "unexpected-key"]),
    ("bank", {}, [("transfer", {}, {}), read(None, "info")], ["unknown"]),
    ("bank", {}, [read({0: 10, 1: 10})], ["unknown"]),
    ("bank", {"total_amount": 20}, [read({0: 10, 1: 10})], []),
    ("bank", {}, [read({}), read(None)], ["unknown"]),
    ("bank", {}, [read({0: 10, 1: 10}), read(None)], ["wrong-total"]),
    ("bank", {}, [read({0: 10, 1: 10}), transfer(0, 1), read({0: 10, 1: 10})], ["unknown"]),
    ("bank", {}, [read({0: 10, 1: 10}), transfer(0, 1), transfer(1, 0), read({0: 10, 1: 10})], []),
    ("monotonic", {}, [("inc", 0, {0: 6}), ("inc", 0, {0: 6}), ("read", None, {0: 6})], ["lost-increment"]),
    ("monotonic", {}, [("inc", 0, {0: 6}), ("read", None, {0: 5})], ["nonmonotonic-cycle"]),
    ("monotonic", {}, [("read", None, {0: -1}), ("inc", 0, {}), ("read", None, {0: 1})], ["excess-increment"]),
    ("monotonic", {}, [("read", None, {0: -1}), ("inc", 0, {}), ("read", None, {0: 0})], []),
    ("long-fork", {}, [*WROTE, asked(1, None), asked(1, 1), asked(None, None)], []),
    ("long-fork", {}, [*WROTE, asked(1, None), asked(None, 1)], ["long-fork"]),
    ("long-fork", {}, [*WROTE, asked(1, None), asked(None, 1, None)], ["long-fork"]),
    ("long-fork", {}, [*WROTE, asked(1, None), asked(1, 1, None)], []),
    ("long-fork", {}, [*WROTE, asked(7, None), asked(7, 1)], ["unexpected"]),
    ("long-fork", {}, [*WROTE, asked(None, None), asked(None, None)], ["unknown"]),
    ("long-fork", {}, [*WROTE, asked(1, 1)], ["unknown"]),
    ("long-fork", {}, WROTE, ["unknown"]),
    ("long-fork", {}, [*WROTE, *WROTE, asked(1, 1)], ["unknown"]),
    ("long-fork", {}, [asked(1, 1), asked(2, 1)], ["unknown"]),
    ("set-full", {}, [add(1), read([1]), add(2), read([1, 2])], []),
    ("set-full", {}, [add(1), add(2), read([1, 2]), read([2])], ["lost"]),
    ("set-full", {}, [add(1), read([]), read([1])], []),
    ("set-full", {"linearizable": True}, [add(1), read([]), read([1])], ["stale"]),
    ("set-full", {}, [add(1, "info"), add(2), read([2])], []),
    ("set-full", {}, [add(1, "info"), add(2), read([1, 2]), read([2])], ["lost"]),
    ("set-full", {}, [add(1), read([1, 1, 7])], ["duplicated", "unexpected"]),
    ("set-full", {"allow_duplicates": True}, [add(1), read([1, 1])], []),
    ("set-full", {}, [("broadcast", 1, None), read([1, 1])], []),
    ("set-full", {}, [read(None), add(1), read([1])], []),
    ("set-full", {}, [add(1), read(None)], ["lost"]),
    ("set-full", {}, [add(1), add(1, "fail"), add(2), read([2])], ["lost"]),
    ("set-full", {}, [add(1, "fail"), add(2), read([1, 2])], ["unexpected"]),
    ("set-full", {}, [add(1), add(2), read([1]), read(None, "info", **FINAL)], ["unknown"]),
    ("set-full", {"linearizable": True}, [add(1), add(2), read([1]), read(None, "info", **FINAL)], ["lost"]),
    ("set-full", {}, [add(1), add(2), read([1], **FINAL), read(None, "info", **FINAL)], ["lost"]),
    ("set-full", {}, [read([]), add(1)], ["unknown"]),
    ("set-full", {}, [add(1)], ["unknown"]),
    ("set-full", {}, [add(1, "info"), read([])], ["unknown"]),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, 2), ("drain", None, [1])], []),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, 2)], ["lost"]),
    ("total-queue", {}, [*ENQUEUED, ("drain", None, [1, 2, 2])], []),
    ("total-queue", {}, [*ENQUEUED, ("drain", None, [1, 2, 7])], ["unexpected"]),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, 2), ("dequeue", None, None, "info")], ["unknown"]),
    ("total-queue", {}, ENQUEUED, ["unknown"]),
    ("total-queue", {}, [*ENQUEUED, ("drain", None, [])], ["lost"]),
    ("total-queue", {}, [*ENQUEUED, ("drain", None, None)], ["lost"]),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, None)], ["lost"]),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, None, "fail")], ["lost"]),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, None, "info"), ("drain", None, [])], ["lost"]),
    ("total-queue", {}, [*ENQUEUED, ("drain", None, None, "info"), ("drain", None, [])], ["unknown"]),
    ("total-queue", {}, [*ENQUEUED, ("dequeue", None, 1), ("drain", None, None, "fail")], ["unknown"]),
    ("total-queue", {}, [ENQUEUED[0], ("drain", None, [1]), ENQUEUED[1]], ["unknown"]),
    ("total-queue", {}, [("drain", None, [])], ["unknown"]),
    ("unique-ids", {}, [("generate", None, 1)], ["unknown"]),
    ("unique-ids", {}, [("generate", None, 1), ("generate", None, None)], ["unknown"]),
    ("unique-ids", {}, [("generate", None, 1), ("generate", None, 2), ("generate", None, 2, "fail")], []),
    ("unique-ids", {}, [("generate", None, 1), ("generate", None, 1)], ["duplicate-id"]),
    ("unique-ids", {}, [("generate", None, None, "info")], ["unknown"]),
    ("causal-reverse", {}, [("write", 1, 1), ("write", 2, 2), read([1]), read([1, 2])], []),
    ("causal-reverse", {}, [("write", 1, 1), ("write", 2, 2), read([2])], ["missing-predecessor"]),
    ("causal-reverse", {}, [("write", 1, 1, "info"), ("write", 2, 2), read([2])], []),
    ("causal-reverse", {}, [("write", 1, 1)], ["unknown"]),
    ("causal-reverse", {}, [("write", 1, 1), ("write", 2, 2), ("write", 1, 1), read([1])], []),
    ("causal-reverse", {}, [("write", 1, 1), ("write", 2, 2), ("write", 1, 1), read([2])], ["missing-predecessor"]),
    ("causal-reverse", {}, [("write", 1, 1), read([1, 7])], ["unexpected"]),
    ("causal-reverse", {}, [("write", 1, 1), read([]), read(None)], ["unknown"]),
    ("subkeys", {}, [("write", 1, 1), read([7, [2, 1]])], ["unexpected"]),
    ("subkeys", {}, [("write", 7, 7, "fail"), read([7, [None, 1]])], []),
    ("subkeys", {}, [("write", 7, 7), read([7, [None, None]]), read([7, None])], ["unknown"]),
    ("g2", {}, [("insert", [7, [1, None]], [7, [1, None]])], ["unknown"]),
    ("subkeys", {}, [read([7, [None, None, 1]]), read([7, [3, 2, 1]])], []),
    ("subkeys", {}, [read([7, [None, 2, None]])], ["gap"]),
    ("subkeys", {}, [read(None, "info")], ["unknown"]),
    ("g2", {}, [("insert", [7, [1, None]], [7, [1, None]]), ("insert", [7, [None, 2]], None, "fail")], []),
    ("g2", {}, [("insert", [7, [1, None]], [7, [1, None]]), ("insert", [7, [None, 2]], [7, [None, 2]])], ["G2"]),
    ("g2", {}, [("insert", [7, [1, None]], None, "fail")], ["unknown"]),
    ("pn-counter", {}, [add(2), add(-1, "info"), read(0), read(1, **FINAL), read(2, **FINAL)], []),
    ("pn-counter", {}, [add(2), add(-1, "info"), read(3)], ["wrong-sum"]),
    ("pn-counter", {}, [add(2)], ["unknown"]),
    ("pn-counter", {}, [read(0), add(2)], ["unknown"]),
    ("pn-counter", {}, [read(0), add(2), read(2)], []),
    ("pn-counter", {}, [add(2), read(0), read(None, "info", **FINAL)], ["unknown"]),
    ("pn-counter", {}, [add(2), read(2, **FINAL), read(None, "info", **FINAL)], []),
    ("pn-counter", {}, [add(2), read(None)], ["wrong-sum"]),
    ("pn-counter", {}, [add(2, "fail"), read(0)], ["unknown"]),
    ("pn-counter", {}, [*[add(2, "info")] * 6, *[read(total) for total in range(0, 13, 2)]], []),
    ("pn-counter", {}, [*[add(2, "info")] * 6, read(14)], ["wrong-sum"]),
    ("echo", {}, [("echo", None, None)], ["unknown"]),
    ("echo", {}, [("echo", {"a": 1}, {"a": 1})], []),
    ("echo", {}, [("echo", "a", "a"), ("echo", "b", {"echo": "b"})], []),
    ("echo", {}, [("echo", "a", "b")], ["wrong-echo"]),
    ("echo", {}, [("echo", "a", None, "info")], ["unknown"]),
]


@pytest.mark.parametrize(("model", "options", "steps", "kinds"), CASES)
def test_each_rule_fires_where_it_should(
    model: str, options: dict[str, Any], steps: list[Step], kinds: list[str]
) -> None:
    report = WORKLOADS[model].analyse(calls(*steps), **options)
    if kinds == ["unknown"]:
        assert report.verdict == "unknown"
    else:
        assert (report.kinds, report.verdict) == (kinds, "invalid" if kinds else "valid")
    assert set(report.counts) <= set(WORKLOADS[model].kinds)


def test_every_kind_has_a_case() -> None:
    fired = {(model, kind) for model, _, _, kinds in CASES for kind in kinds}
    allowed = {("total-queue", "duplicated")}
    assert {(name, kind) for name, model in WORKLOADS.items() for kind in model.kinds} <= fired | allowed


@pytest.mark.parametrize(
    ("model", "step", "says"),
    [
        ("bank", ("read", None, 20), "should give a map of accounts"),
        ("bank", ("boil", 1, 1), "has no operation 'boil'"),
        ("long-fork", ("write", 3, 3), "should be one write"),
        ("set-full", read(3), "should give a list of elements"),
        ("pn-counter", read([1]), "should give a number"),
        ("set-full", add(None), "should have an element"),
        ("long-fork", ("txn", [["inc", "x", 1]], None), "has no micro-operation 'inc'.*--function inc="),
        ("pn-counter", add("a"), "should add a whole number"),
        ("subkeys", read([1]), r"should give \[key"),
    ],
)
def test_a_history_of_another_workload_is_refused_with_its_line(model: str, step: Step, says: str) -> None:
    with pytest.raises(HistoryError, match=f"line 1: .*{says}"):
        WORKLOADS[model].analyse(calls(step, read(None)) if step[0] == "add" else calls(step))


def test_a_read_before_its_process_crashed_is_not_final() -> None:
    history = ClientHistory().run(0, "add", 2, 2).run(1, "read", None, 0).run(1, "read", None, None, "info")
    assert WORKLOADS["pn-counter"].analyse(history.calls()).verdict == "unknown"
    assert WORKLOADS["pn-counter"].analyse(history.run(2, "read", None, 2).calls()).verdict == "valid"


@pytest.mark.parametrize(("error", "verdict"), [("empty", "invalid"), ("connection refused", "unknown")])
def test_a_failed_dequeue_proves_a_loss_only_if_it_found_the_queue_empty(error: str, verdict: str) -> None:
    enqueue, dequeue = calls(ENQUEUED[0], ("dequeue", None, None, "fail"))
    assert WORKLOADS["total-queue"].analyse([enqueue, dequeue._replace(error=error)]).verdict == verdict


def test_every_alias_names_an_existing_model() -> None:
    assert {theirs.ours for theirs in MODEL_ALIASES} - {""} <= {*MODELS, *ANOMALY_MODELS}
    assert not set(OTHER_NAMES) & {*MODELS, *ANOMALY_MODELS}
