"""A report of etcd's robustness tests: a folder with the operations of each client, as Go writes them."""

import json
import random
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost import check_history
from fencepost.checkers.linearizability import linearizable
from fencepost.checkers.linearizability.models import MODELS
from fencepost.histories.errors import HistoryError
from fencepost.histories.formats import read_operations
from fencepost.histories.pairing import pair


def operation(client: int, call: int, request: dict[str, Any], response: dict[str, Any]) -> str:
    """One operation, by json.MarshalIndent, with Go's zero values."""
    kinds = dict.fromkeys(("LeaseGrant", "LeaseRevoke", "Range", "Txn", "Defragment", "Compact"))
    (kind,) = request
    return (
        json.dumps(
            {
                "ClientId": client,
                "Input": {"Type": kind[0].lower() + kind[1:], **kinds, **request},
                "Call": call,
                "Output": {
                    **kinds,
                    "ClientError": "",
                    "Revision": 0,
                    "Persisted": False,
                    "PersistedRevision": 0,
                    "Error": "",
                    **response,
                },
                "Return": call + 5,
                "Metadata": None,
            },
            indent=2,
        )
        + "\n"
    )


def put(value: str) -> dict[str, Any]:
    return {
        "Txn": {
            "Conditions": None,
            "OperationsOnFailure": None,
            "OperationsOnSuccess": [
                {
                    "Type": "put-operation",
                    "Range": {"Start": "", "End": "", "Limit": 0, "KeysOnly": False},
                    "Put": {"Key": "x", "Value": {"Value": value}, "LeaseID": 0},
                    "Delete": {"Key": ""},
                }
            ],
        }
    }


GET = {"Range": {"Start": "x", "End": "", "Limit": 0, "KeysOnly": False, "Revision": 0}}


def found(value: str, revision: int, version: int) -> dict[str, Any]:
    held = {"Key": "x", "Value": {"Value": value}, "ModRevision": revision, "Version": version}
    return {"Range": {"KVs": [held], "Count": 1}, "Revision": revision}


@pytest.fixture
def report(tmp_path: Path) -> Path:
    changed = {"Txn": {"Failure": False, "Results": [{"KVs": None, "Count": 0, "Deleted": 0}]}, "Revision": 2}
    for client, text in (
        (1, operation(1, 0, put("a"), changed) + operation(1, 10, put("b"), {"Error": "timeout"})),
        (12, operation(12, 20, GET, found("b", 3, 2))),
    ):
        (tmp_path / f"client-{client}").mkdir()
        (tmp_path / f"client-{client}" / "operations.json").write_text(text)
    return tmp_path


def test_a_whole_report_is_read(report: Path) -> None:
    (report / "client-1" / "watch.json").write_text("{}")
    notes: list[str] = []
    ops = list(read_operations(report, notes=notes))
    assert notes == ["the watches of 1 client are not checked for order or completeness"]
    assert [(op.index, op.process, op.type, op.f) for op in ops] == [
        (0, 1, "invoke", "txn"),
        (1, 1, "ok", "txn"),
        (2, 1, "invoke", "txn"),
        (3, 1, "info", "txn"),
        (4, 12, "invoke", "range"),
        (5, 12, "ok", "range"),
    ]


def test_a_whole_report_is_checked(
    report: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    fencepost: Command = in_process(monkeypatch, capsys)
    assert fencepost("check", report, "--model", "etcd-requests")[0] == 0
    (report / "client-12" / "operations.json").write_text(operation(12, 20, GET, found("b", 4, 2)))
    code, out, _ = fencepost("check", report, "--model", "etcd-requests")
    assert (code, "at revision 4" in out) == (1, True)


def checked(folder: Path, *lines: str, watch: object = None):
    (client := folder / "client-1").mkdir(exist_ok=True)
    (client / "operations.json").write_text("".join(lines))
    if watch is not None:
        (client / "watch.json").write_text(json.dumps(watch))
    return check_history(folder, "etcd-requests")


def wrote(revision: int, deleted: int = 0) -> dict[str, Any]:
    return {"Txn": {"Failure": False, "Results": [{"KVs": None, "Count": 0, "Deleted": deleted}]}, "Revision": revision}


FAILED = {"Error": "timeout"}


def in_layout(layout: str, read: str) -> list[tuple[dict[str, Any], dict[str, Any]]]:
    """A failed put of "a", and a read."""
    value, seen = {"Value": "a", "Hash": 0}, {"Value": read, "Hash": 0}
    write = {"Type": "put", "Key": "x", "Value": value, "LeaseID": 0}
    kvs = {"KVs": [{"Key": "x", "Value": seen, "ModRevision": 2}], "Deleted": 0}
    prefix = {"Type": "range", "Key": "x", "WithPrefix": True}
    failed, ok = (
        {"Err": {}, "ResultUnknown": False, "Revision": 0},
        {"Err": None, "ResultUnknown": False, "Revision": 2},
    )
    if layout == "2023-07":
        marks = {"PartialResponse": False, "Error": ""}
        return [(put("a"), marks | FAILED), (GET, {"Range": {**kvs, "Count": 1}, "Revision": 2, **marks})]
    if layout == "2023-06":
        first = {"Txn": {"Conditions": None, "OperationsOnSuccess": [write], "OperationsOnFailure": None}}
        return [(first, failed), ({"Range": prefix}, {"Range": {**kvs, "Count": 1}, **ok})]
    conditions, step, result = [{"Key": "x", "ExpectedRevision": 2}], prefix, kvs
    if layout == "2023-02":
        conditions = [{"Key": "x", "ExpectedValue": value}]
        step, result = {"Type": "get", "Key": "x"}, {"Value": seen, "Deleted": 0}
    return [
        ({"Txn": {"Conds": None, "Ops": [write]}}, failed),
        ({"Txn": {"Conds": conditions, "Ops": [step]}}, {"Txn": {"TxnResult": False, "OpsResult": [result]}, **ok}),
    ]


@pytest.mark.parametrize("layout", ["2023-02", "2023-05", "2023-06", "2023-07"])
@pytest.mark.parametrize(("read", "verdict"), [("a", "valid"), ("b", "invalid")])
def test_an_earlier_layout(tmp_path: Path, layout: str, read: str, verdict: str) -> None:
    with (tmp_path / "full-history.json").open("w") as file:
        for place, (request, response) in enumerate(in_layout(layout, read)):
            times = {"ClientId": place, "Call": 10 * place, "Return": 10 * place + 5}
            typed = {"Type": next(iter(request)).lower(), **request}
            print(json.dumps({**times, "Input": typed, "Output": response}), file=file)
    result = check_history(tmp_path, "etcd-requests")
    assert (result.verdict, "have no Version" in result.words()) == (verdict, True)


@pytest.mark.parametrize(
    ("change", "verdict", "words"),
    [
        ({"Version": 7}, "invalid", "Version of 'x' is 7, but should be 1"),
        ({"ModRevision": 1}, "invalid", "ModRevision of 'x' is 1, but should be 2"),
        ({"Value": {"Hash": 9}}, "invalid", "Value of 'x' is hash 9, but should be 'a'"),
        ({"Key": "y"}, "invalid", "KVs lacks the key 'x'"),
        ({"Version": None}, "unknown", "Version is missing 1 time"),
    ],
)
def test_a_difference_names_its_field(tmp_path: Path, change: dict[str, Any], verdict: str, words: str) -> None:
    wrong = found("a", 2, 1)
    wrong["Range"]["KVs"][0] |= change
    lines = operation(1, 0, put("a"), wrote(2)), operation(1, 10, GET, found("a", 2, 1)), operation(1, 20, GET, wrong)
    result = checked(tmp_path, *lines)
    assert (result.verdict, words in result.words()) == (verdict, True), result.words()


def test_what_is_malformed_is_refused(tmp_path: Path) -> None:
    with pytest.raises(HistoryError, match="the field KVs is missing"):
        checked(tmp_path, operation(1, 0, GET, {"Range": {"Count": 0}, "Revision": 1}))
    with pytest.raises(HistoryError, match=r"watch\.json line 1: a watch is expected"):
        checked(tmp_path, operation(1, 0, put("a"), wrote(2)), watch={"Events": [{"Key": "x"}]})


@pytest.mark.parametrize(("value", "verdict"), [("a", "valid"), ("b", "invalid")])
@pytest.mark.parametrize("first", [wrote(2), FAILED])
def test_what_was_seen_of_an_old_revision(tmp_path: Path, first: dict[str, Any], value: str, verdict: str) -> None:
    writes = operation(1, 0, put("a"), first), operation(2, 10, put("b"), wrote(3))
    old = operation(2, 20, {"Range": GET["Range"] | {"Revision": 2}}, found(value, 2, 1) | {"Revision": 3})
    assert checked(tmp_path, *writes, old).verdict == verdict
    event = {"Type": "put-operation", "Key": "x", "Value": {"Value": value}, "Revision": 2}
    for watch in ({"Responses": [{"Events": [event]}]}, {"Events": [{"Op": event, "Revision": 2}]}):
        assert checked(tmp_path, *writes, watch=watch).verdict == verdict


def test_watches_order_the_failed_writes(tmp_path: Path) -> None:
    order = random.Random(0).sample(range(120), 60)
    events = [
        {"Type": "put", "Key": "x", "Value": {"Value": str(one)}, "Revision": 2 + at} for at, one in enumerate(order)
    ]
    lines = [operation(one, one, put(str(one)), FAILED) for one in range(120)]
    result = checked(tmp_path, *lines, operation(200, 200, put("last"), wrote(62)), watch={"Events": events})
    assert (result.verdict, result.evidence.left_out) == ("valid", {"failed writes without a visible effect": 60})
    assert result.data["explored"] < 2_000


def random_report(chance: random.Random) -> list[str]:
    """Requests of one key in a row. Some fail, with or without an effect, and their times are shaken."""
    lines, revision, version, value, compacted = [], 1, 0, "", -1
    for place in range(8):
        kind, has_failed = chance.choice(["put", "put", "delete", "get", "compact"]), chance.random() < 0.4
        before = revision, version, value, compacted
        if kind == "put":
            revision, version, value = revision + 1, version + 1, chance.choice("abc")
            request, response = put(value), wrote(revision)
        elif kind == "delete":
            request, deleted = put(""), min(version, 1)
            request["Txn"]["OperationsOnSuccess"][0] |= {"Type": "delete-operation", "Delete": {"Key": "x"}}
            revision, version = revision + deleted, 0
            response = wrote(revision, deleted)
        elif kind == "compact":
            request = {"Compact": {"Revision": (asked := chance.randint(1, revision))}}
            response = {"ClientError": "mvcc: required revision has been compacted"} if asked <= compacted else {}
            compacted = max(compacted, asked)
        else:
            nothing = {"Range": {"KVs": None, "Count": 0}, "Revision": revision}
            request, response = GET, found(value, revision, version) if version else nothing
        if has_failed and chance.random() < 0.5:
            revision, version, value, compacted = before
        lines.append(operation(place, 3 * place + chance.randrange(20), request, FAILED if has_failed else response))
    return lines


@pytest.mark.soak
def test_narrowing_the_failed_writes_changes_no_verdict(tmp_path: Path) -> None:
    kind, verdicts = MODELS["etcd-requests"], Counter[str]()
    for seed in range(200):
        (path := tmp_path / "operations.json").write_text("".join(random_report(random.Random(seed))))
        calls = pair(read_operations(path))
        narrowed, plain = (
            linearizable(read(calls), kind.make(), require_evidence=False).verdict
            for read in (kind.read, replace(kind.read, refine=None))
        )
        assert narrowed == plain, seed
        verdicts[plain] += 1
    assert min(verdicts["valid"], verdicts["invalid"]) > 30
