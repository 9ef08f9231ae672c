"""The state of the thing that broke: logs side by side, a group's owners, and the nested tables of the side panel."""

from html import unescape
from pathlib import Path
from typing import Any

import pytest
from reports.reported import reported
from suite.browser import opened

from fencepost.harness.results.report.picture import explained_violations
from fencepost.harness.results.report.writing import CheckedRun, write_report
from fencepost.harness.results.runs.report import RunReport
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

HEADER = Header.of({"mode": "kraft", "controllers": [101], "brokers": [1, 2], "clients": [1001]})


class _History(Recorder):
    def add(self, f: str, node: int, key: str | None, epochs: dict[str, int], **value: Any) -> None:
        self.observe(100_000 * (len(self.events) + 1), f, node, key, {"topic_id": "orders@1", **value}, None, epochs)

    def violation(self, key: str) -> dict[str, Any]:
        last = self.events[-1]
        return {
            "rule": "Any",
            "message": "",
            "time_us": last.time_us,
            "node": last.node,
            "key": key,
            "events": [last.index],
        }

    def panel(self, key: str) -> dict[str, Any]:
        return explained_violations(HEADER, self.events, [reported(self.violation(key))])[0]["panels"][0]


def _replicated() -> _History:
    """Both replicas have a record, an aborted record and its marker. Only the leader knows that they are committed."""
    history, epoch = _History(), {"leader_epoch": 0}
    state = {"topic_id": "orders@1", "partition": 0, "leader": 1, "isr": [1, 2], "replicas": [1, 2]}
    state |= {"leader_epoch": 0, "partition_epoch": 0}
    records = [[0, "TopicRecord", {"topic_id": "orders@1", "name": "orders"}], [1, "PartitionRecord", state]]
    history.add("metadata-applied", 101, None, epoch, end_offset=2, records=records)
    history.add("leader-start", 1, "orders-0", epoch, isr=[1, 2], replicas=[1, 2], end_offset=0, high_watermark=0)
    history.add("follower-start", 2, "orders-0", epoch, leader=1, end_offset=0, high_watermark=0)
    batches = (
        {"records": ["a"]},
        {"records": ["b"], "transactional": True, "producer": [7, 0, 0]},
        {"records": ["ABORT 7/0"], "marker": ["ABORT", 0], "producer": [7, 0, -1]},
    )
    for offset, batch in enumerate(batches):
        history.add("log-append", 1, "orders-0", epoch, role="leader", base_offset=offset, **batch)
        history.add("log-append", 2, "orders-0", epoch, role="follower", base_offset=offset, records=batch["records"])
    history.add(
        "high-watermark",
        1,
        "orders-0",
        epoch,
        role="leader",
        high_watermark=3,
        isr=[1, 2],
        maximal_isr=[1, 2],
        min_isr=1,
    )
    return history


def _states(card: dict[str, Any]) -> list[list[str]]:
    return [[cell and cell["state"] for cell in row["cells"]] for row in card["rows"]]


def test_logs_are_shown_before_and_after_committed_records_are_lost() -> None:
    history = _replicated()
    history.add("log-truncate", 2, "orders-0", {"leader_epoch": 0}, end_offset=1, old_end_offset=3, high_watermark=0)
    panel = history.panel("orders-0")
    before, after = panel["cards"][-2:]
    assert panel["columns"] == ["0", "1", "2"]
    assert _states(before) == [["committed"] * 3, ["uncommitted"] * 3]
    assert _states(after) == [["committed"] * 3, ["uncommitted", "missing", "missing"]]
    assert [row["high_watermark"] for row in after["rows"]] == [3, 0]
    assert [(cell["text"], cell["aborted"]) for cell in after["rows"][0]["cells"]] == [
        ("a", False),
        ("b", True),
        ("ABORT", False),
    ]


def test_a_diverging_record_is_marked() -> None:
    history = _replicated()
    history.add("log-append", 2, "orders-0", {"leader_epoch": 1}, role="follower", base_offset=2, records=["other"])
    assert _states(history.panel("orders-0")["cards"][-1])[1] == ["uncommitted", "uncommitted", "diverging"]


def test_a_killed_broker_is_not_shown_as_the_leader_after_its_restart() -> None:
    history = _replicated()
    assert history.panel("orders-0")["cards"][-1]["rows"][0]["role"].startswith("leader")
    history.add("node-stopped", 1, None, {}, how="kill")
    assert history.panel("orders-0")["cards"][-1]["rows"][0]["role"] == "down"
    history.add("node-started", 1, None, {})
    assert history.panel("orders-0")["cards"][-1]["rows"][0]["role"] == "not started"


def test_a_killed_coordinator_and_a_killed_consumer_hold_nothing() -> None:
    history, epoch = _History(), {"generation": 1}
    history.add("group-assignment", 1, "billing", epoch, assignment={"a": ["orders-0"]})
    gain = {"consumer": "a", "member": "a", "how": "assigned", "partitions": ["orders-0"]}
    history.add("consumer-rebalanced", 1001, "billing", epoch, **gain)
    for node in (1, 1001):
        history.add("node-stopped", node, None, {}, how="kill")
    rows = {name: cells[-1] for name, cells in history.panel("billing")["rows"]}
    assert rows == {"coordinator": ("none (last: broker 1, generation 1)", ""), "a": ("assigned orders-0", "")}


def test_two_owners_of_a_partition_are_marked() -> None:
    history = _History()
    for consumer in "ab":
        history.add("group-assignment", 1, "billing", {"generation": 1}, assignment={consumer: ["orders-0"]})
        history.add(
            "consumer-rebalanced",
            1001,
            "billing",
            {"generation": 1},
            consumer=consumer,
            member=consumer,
            how="assigned",
            partitions=["orders-0"],
        )
    rows = dict(history.panel("billing")["rows"])
    assert [rows[name][-1] for name in "ab"] == [
        ("client 0 owns orders-0", "wrong"),
        ("assigned orders-0\nclient 0 owns orders-0", "wrong"),
    ]
    assert rows["a"][-2][1] == ""


@pytest.mark.soak
def test_nested_fields_are_tables_with_special_values_in_words(tmp_path: Path) -> None:
    history = _replicated()
    change = {"topic_id": "orders@1", "partition": 0, "leader": -2, "isr": [1], "replicas": None}
    history.add(
        "metadata-write",
        101,
        None,
        {"controller_epoch": 1},
        base_offset=1,
        end_offset=2,
        records=[["PartitionChangeRecord", change]],
    )
    report = RunReport("invalid", violations=[reported(history.violation("orders-0"))])
    page = write_report(CheckedRun(tmp_path, report, HEADER, history.events))
    document, console = opened(page.as_uri(), tmp_path / "profile")
    assert console == []
    for name in ("leader", "replicas"):
        assert f"<tr><th>{name}</th><td>unchanged</td></tr>" in document
    assert "The replicas of orders-0" in unescape(document)


def test_a_transaction_has_the_newest_coordinator_even_if_that_wrote_nothing() -> None:
    history, stored = _History(), "__transaction_state-0"
    history.add(
        "txn-state-written",
        1,
        "app",
        {"coordinator_epoch": 0, "producer_id": 0, "producer_epoch": 0},
        state="PrepareCommit",
        partitions=[],
        partition=stored,
        record_offset=0,
        why="end",
    )
    history.add("txn-coordinator-loaded", 2, stored, {"coordinator_epoch": 1}, loaded_to=1, log_end_offset=1)
    assert dict(history.panel("app")["rows"])["coordinator"][-1] == ("broker 2, epoch 1", "leads")
    history.add("txn-coordinator-unloaded", 2, stored, {"coordinator_epoch": 1})
    assert dict(history.panel("app")["rows"])["coordinator"][-1] == ("none (last: broker 2, epoch 1)", "")


@pytest.mark.parametrize(("end_offset", "panels"), [(3, 1), (2, 2)])
def test_a_coordinators_log_is_shown_only_if_the_failover_lost_records(end_offset: int, panels: int) -> None:
    history, stored = _History(), "__consumer_offsets-0"
    for node in (1, 2):
        epoch, end = {"leader_epoch": node}, end_offset * (node - 1)
        history.add("log-opened", node, stored, epoch, end_offset=end, high_watermark=0, log_start_offset=0)
        history.add("leader-start", node, stored, epoch, isr=[node], replicas=[1, 2], end_offset=end, high_watermark=0)
        history.add("high-watermark", node, stored, epoch, role="leader", high_watermark=3)
    history.add("group-generation", 2, "billing", {"generation": 1}, members=[])
    history.add("offset-expired", 2, "billing", {}, partition=stored)
    history.add("group-assignment", 2, "billing", {"generation": 1}, assignment={"a": ["orders-0"]})
    (violation,) = explained_violations(HEADER, history.events, [reported(history.violation("billing"))])
    assert [stored in panel["title"] for panel in violation["panels"]] == [False, True][:panels]


def test_a_tiered_partition_shows_the_store_beside_the_local_logs() -> None:
    history = _replicated()
    history.add("segment-stored", 1000, "orders-0", {}, segment="s", start_offset=0, end_offset=2, broker=1)
    history.add("local-log-start", 1, "orders-0", {"leader_epoch": 0}, local_start_offset=2)
    assert {name: cells[-1][0] for name, cells in history.panel("orders-0")["rows"]} == {
        "the remote store": "offsets 0 to 1 in 1 segment",
        "broker 1": "offset 2 on disk\nlog start 0",
        "broker 2": "offsets 0 to 2 on disk\nlog start 0",
    }
