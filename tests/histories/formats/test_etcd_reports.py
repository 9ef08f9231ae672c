"""A report of etcd's robustness tests: a folder with the operations of each client, as Go writes them."""

import json
from pathlib import Path
from typing import Any

import pytest
from command_line import Command, in_process

from fencepost.histories.formats import read_operations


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
    assert notes == ["the watches of 1 client are not checked"]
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
