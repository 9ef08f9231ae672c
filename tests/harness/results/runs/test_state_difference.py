"""A violation that rests on two digests shows the entries behind them, in results and in the debugger."""

import io
import re
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.documents import words

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.node_metadata import differing_entries, overlap
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of, store_run
from fencepost.harness.results.runs.state_difference import add_state_differences
from fencepost.harness.results.violations.reported import ReportedViolation, violations_of
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs


@cache
def failure(bug_id: str = "KAFKA-13114") -> RunResult:
    return run(bug_reproduction(bug_id).run)


def first_of(rule: str, violations: list[ReportedViolation]) -> ReportedViolation:
    return next(violation for violation in violations if violation.rule == rule)


@pytest.mark.parametrize("rule", ["StateMachineDeterminism", "EventuallyMetadataConverges"])
def test_the_entry_that_was_never_committed_is_named_with_its_node(rule: str) -> None:
    violation = first_of(rule, report_of(failure()).violations)
    difference = ReportedViolation.from_data(violation.to_data()).explanation.difference
    assert difference.entries == [["retention.ms of topic orders", "absent", "1"]]
    assert difference.note == f"the committed log agrees with {difference.sides[0]}"
    assert difference.sides[1] == f"controller {difference.wrong_node}"
    assert not re.search("[0-9a-f]{16}", violation.message)


@pytest.mark.soak
def test_snapshots_are_compared_too() -> None:
    bug_id = next(name for name, bug in all_bugs().items() if "SnapshotEquivalence" in bug.rules)
    assert first_of("SnapshotEquivalence", report_of(failure(bug_id)).violations).explanation.difference.entries


@pytest.mark.soak
def test_the_data_trees_of_two_servers_are_compared_too() -> None:
    violations = report_of(failure("ZOOKEEPER-DIRTY-SNAPSHOT")).violations
    assert first_of("ZkTotalOrder", violations).explanation.difference.entries


def test_a_run_that_does_not_replay_says_so_and_shows_no_entries() -> None:
    result = failure()
    for start, why in (
        (None, "only its history"),
        (partial(Execution, replace(result.spec, bugs=())), "differs from"),
    ):
        add_state_differences(violations := violations_of(result.results), result.events, start)
        difference = first_of("StateMachineDeterminism", violations).explanation.difference
        assert not difference.entries
        assert re.search(f"does not replay: .*{why}", difference.note)
        assert first_of("MetadataMatchesRecords", violations).explanation.difference is None


def test_a_shorter_log_is_no_difference_but_a_hole_is() -> None:
    whole = {name: {"": "record"} for name in "abcd"}
    assert differing_entries(*overlap(whole, {name: whole[name] for name in "bc"})) == []
    assert differing_entries(*overlap(whole, {name: whole[name] for name in "ac"})) == [("b", "record", "absent")]


@pytest.mark.parametrize(
    ("bug_id", "commands", "expected"),
    [
        (
            "KAFKA-13114",
            "compare 102 controller 103\nshow __cluster_metadata-0",
            ["retention.ms of topic orders controller 102: absent controller 103: 1", "committed below offset"],
        ),
        ("ZOMBIE-CTRL", "diff broker-1 broker-2\nmetadata 201 /controller", ["log of ZooKeeper", "znode /controller:"]),
    ],
)
def test_the_debugger_shows_metadata_and_logs_and_compares_nodes(
    bug_id: str, commands: str, expected: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(f"goto end\nmetadata\nlog\n{commands}\ncompare 1\n"))
    _, printed, errors = in_process(monkeypatch, capsys)("debug", store_run(failure(bug_id), tmp_path))
    assert errors.startswith("fencepost: line 6: compare: give two")
    assert re.search(r"metadata of .* partition \w+-0: replicas", words(printed))
    for text in expected:
        assert text in words(printed)
