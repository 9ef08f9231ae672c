"""The header says what was tested, and the terminal, JSON, JUnit, pytest and the pages take it from one object."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost import RunSpec
from fencepost.harness.property.session import SessionSummary
from fencepost.harness.results.analysis.coverage import Coverage, coverage
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, cluster_under_test
from fencepost.harness.results.runs.header_rows import header_lines, header_rows
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

UPGRADE = RunSpec(seed=1).on_whole_kafka(WholeKafka("4.2.0", upgrade_to="4.4.0"))


def lines_of(label: str, cluster: ClusterUnderTest) -> list[str]:
    return [line for row in header_rows(cluster) if row.label == label for line in row.lines]


def with_settings(source: str, settings: dict[str, str]) -> ClusterUnderTest:
    return cluster_under_test(RunSpec(seed=1, properties=settings, sources=dict.fromkeys(settings, source)))


@pytest.mark.parametrize(
    ("phases", "ending"),
    [
        (["before"], "not begun"),
        (["before", "controllers", "brokers"], "stopped in the phase brokers"),
        (["before", "brokers", "features", "after"], "finished"),
    ],
)
def test_an_upgrade_names_both_releases_and_its_end(phases: list[str], ending: str) -> None:
    recorder = Recorder()
    for phase in phases:
        recorder.observe(0, "upgrade-phase", None, None, {"phase": phase}, None, None)
    cluster = cluster_under_test(UPGRADE).after(coverage(recorder.events, Header.of({"upgrade_to": "4.4.0"})))
    assert lines_of("upgrade", cluster) == [f"from 4.2.0 to 4.4.0: {ending}"]


def test_a_campaign_counts_the_ends_of_its_upgrades() -> None:
    cluster = cluster_under_test(UPGRADE).after(Coverage(upgrades={"finished": 2, "not begun": 1}))
    assert lines_of("upgrade", cluster) == ["from 4.2.0 to 4.4.0: finished in 2 runs, not begun in 1 run"]
    assert header_lines(ClusterUnderTest.from_data(json.loads(json.dumps(cluster.to_data())))) == header_lines(cluster)


def test_a_migration_without_a_recorded_end_is_not_finished() -> None:
    assert lines_of("migration", cluster_under_test(RunSpec(seed=1, mode="migration"))) == ["not finished"]
    assert [row.label for row in header_rows(cluster_under_test(RunSpec(seed=1)))] == ["engine"]


@pytest.mark.parametrize(
    ("name", "unsafe", "safe", "lost"),
    [
        ("min.insync.replicas", "1", "2", "acknowledged records"),
        ("unclean.leader.election.enable", "true", "false", "acknowledged records"),
        ("offsets.topic.replication.factor", "1", "3", "committed offsets"),
    ],
)
def test_only_an_unsafe_setting_of_the_user_is_a_risk(name: str, unsafe: str, safe: str, lost: str) -> None:
    (risk,) = lines_of("risk", with_settings("--broker-property", {name: unsafe}))
    assert risk.startswith(f"{name}={unsafe} can lose {lost}")
    assert lines_of("risk", with_settings("--broker-property", {name: safe})) == []
    assert lines_of("risk", with_settings(GENERATED, {name: unsafe})) == []


def test_a_generated_setting_is_unusual_only_far_from_its_default() -> None:
    chosen = {"log.roll.ms": "50", "replica.fetch.max.bytes": "128", "replica.lag.time.max.ms": "4000"}
    assert with_settings(GENERATED, chosen).unusual == ("replica.fetch.max.bytes=128", "log.roll.ms=50")
    assert with_settings("--broker-property", chosen).unusual == ()


def test_a_short_header_counts_the_settings_that_it_leaves_out() -> None:
    cluster = with_settings("server.properties line 3", {"replica.fetch.max.bytes": "128"})
    many = replace(cluster, given=tuple(cluster.given[0]._replace(name=f"name{number}") for number in range(8)))
    assert lines_of("config", many)[0].endswith("name5=128 and 2 more")
    assert any(line.endswith("name7=128") for line in header_lines(many, verbose=True))


def test_a_session_of_pytest_shows_each_header_once() -> None:
    header, session, main = header_rows(cluster_under_test(UPGRADE)), SessionSummary(), SessionSummary()
    session.add("valid", [], header=header)
    session.add("valid", [], header=header)
    main.add_json(json.loads(json.dumps(session.to_json())))
    assert main.words(None).count("from 4.2.0 to 4.4.0") == 1


@pytest.mark.slow
def test_every_output_of_a_campaign_has_the_header(monkeypatch, capsys, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    fencepost = in_process(monkeypatch, capsys)
    options = "--producer-property acks=1 --faults pause --duration 2s --clients 2 --runs 1 --jobs 1 --no-shrink"
    _, text, _ = fencepost("campaign", *options.split(), "--junit", "c.xml")
    (page,) = Path("store").glob("campaign-*.html")
    data = json.loads(fencepost("campaign", *options.split(), "--json")[1])
    rows = [row for row in header_rows(ClusterUnderTest.from_data(data["judged"])) if row.label in ("engine", "risk")]
    assert rows[1].lines[0].startswith("acks=1 can lose acknowledged records")
    for output in (text, Path("c.xml").read_text(), page.read_text()):
        assert all(row.lines[0] in output for row in rows)
    assert "--bug" not in text
