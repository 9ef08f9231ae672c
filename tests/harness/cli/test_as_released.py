"""The choice between the repaired model and a release as released, and what a result says about it."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.checkers.core.decision import verdict_of
from fencepost.harness.cli.commands.common.flaw_output import flaw_rows
from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.run import run
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.harness.results.runs.loading import load_run
from fencepost.harness.results.runs.recheck import recheck
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.run_report import report_of, store_run
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_entries

_LOCKOUT = ("--schedule", "late-registration")
#: An example that real servers confirm -> their release, the flaw, and the rule that shows its harm in the model.
_CONFIRMED = {
    "late-proposal": ("4.4", "LATE-ALTER-PARTITION", "NoAckedRecordLost"),
    "late-alter-partition": ("4.1", "LATE-ALTER-PARTITION", "LeaderCandidateCompleteness"),
    "forgotten-proposal": ("4.4", "ISR-EQUAL-EPOCH", "NoAckedRecordLost"),
    "late-deletion": ("4.4", "LATE-FORWARDED-REQUEST", "TopicLastsUntilDeleted"),
    "late-registration": ("4.1", "LATE-REGISTRATION", "EventuallyUnfenced"),
    "changed-minimum": ("4.4", "ELR-CLEARED", "EventuallyWriteAcked"),
    "removed-replica": ("4.4", "ELR-REMOVED-REPLICA", "EventuallyWriteAcked"),
    "returned-replica": ("4.4", "ELR-REMOVED-REPLICA", "NoAckedRecordLost"),
    "moved-and-back": ("4.4", "ELR-REMOVED-REPLICA", "NoAckedRecordLost"),
    "narrow-partition-0": ("4.4", "ELR-PARTITION-ZERO", "NoAckedRecordLost"),
    "cleared-then-deleted": ("4.4", "ELR-STALE-INDEX", "EventuallyUnfenced"),
    "reused-topic-name": ("4.4", "DELETED-TOPIC-SETTINGS", "MetadataMatchesRecords"),
    "raised-minimum": ("4.4", "ELR-RAISED-MINIMUM", "NoAckedRecordLost"),
    "changed-reassignment": ("3.9.1", "ZK-REASSIGNMENT-CHANGED", "EventuallyWriteAcked"),
    "late-metadata": ("3.9.1", "LATE-CONTROL-REQUEST", "EventuallyMetadataConverges"),
    "forgotten-disk-error": ("3.9.1", "ZOOKEEPER-4882", "ZkLogMatching"),
    "interrupted-synchronisation": ("3.9.1", "ZOOKEEPER-3911", "DurableBeforePromised"),
}


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("fencepost.harness.judging.explanation.WORK", 0)
    return in_process(monkeypatch, capsys)


def result_of(fencepost: Command, *arguments: str) -> dict[str, Any]:
    return json.loads(fencepost(*arguments, "--json")[1])


def named(result: dict[str, Any]) -> set[str]:
    return {flaw["id"] for violation in result["violations"] for flaw in violation.get("flaws", ())}


@pytest.mark.parametrize("schedule", _CONFIRMED)
def test_a_confirmed_schedule_fails_as_its_release_and_passes_repaired(fencepost: Command, schedule: str) -> None:
    release, flaw, rule = _CONFIRMED[schedule]
    command = ("run", "--kafka-version", release, "--schedule", schedule)
    result = result_of(fencepost, *command)
    assert result["verdict"] == "invalid"
    assert flaw in named(result)
    assert rule in [violation["rule"] for violation in result["violations"]]
    code, out, _ = fencepost(*command, "--repaired")
    assert code == 0
    assert f"fixes that Kafka {release}" in out
    assert "--as-released" in out


def test_a_move_waits_for_stopped_replicas_before_4_3(fencepost: Command) -> None:
    assert fencepost("run", "--schedule", "moved-and-back", "--kafka-version", "4.2.1")[0] == 0


@pytest.mark.parametrize("cluster", ["4.0", "4.4 --topic-config min.insync.replicas=1"])
def test_a_flaw_that_the_settings_rule_out_stays_idle(fencepost: Command, cluster: str) -> None:
    assert fencepost("run", "--schedule", "removed-replica", "--kafka-version", *cluster.split())[0] == 0


@pytest.mark.parametrize(
    "arguments",
    [
        ("run", *_LOCKOUT),
        ("run", *_LOCKOUT, "--kafka-version", "4.1", "--bug", "KAFKA-7286"),
        ("run", "--kafka-version", "4.1", "--duration", "2s"),
        ("campaign", *_LOCKOUT, "--kafka-version", "4.1", "--runs", "1"),
    ],
)
def test_everything_else_is_repaired_by_default(fencepost: Command, arguments: tuple[str, ...]) -> None:
    assert not result_of(fencepost, *arguments)["judged"]["model"]["is_as_released"]


@pytest.mark.parametrize(("image", "release", "is_as_released"), [("4.3.1", "4.3.1", True), ("3.7.1", "3.9.0", False)])
def test_a_cluster_file_names_the_release(fencepost: Command, image: str, release: str, is_as_released: bool) -> None:
    Path("compose.yaml").write_text(f"services:\n  kafka:\n    image: apache/kafka:{image}\n")
    Path("own.json").write_text('[{"kind": "kill", "at": "2s", "duration": "1s", "target": "broker"}]')
    result = result_of(fencepost, "run", "--cluster-file", "compose.yaml", "--schedule", "own.json", "--duration", "4s")
    assert (result["judged"]["model"]["release"], result["judged"]["model"]["is_as_released"]) == (
        release,
        is_as_released,
    )


@pytest.mark.parametrize(("option", "other"), [("--as-released", "--repaired"), ("--repaired", "--as-released")])
def test_a_stored_run_keeps_its_model(fencepost: Command, option: str, other: str) -> None:
    first = result_of(fencepost, "run", *_LOCKOUT, "--kafka-version", "4.1", option)
    assert first["run_directory"] == "store/kraft-1"
    assert fencepost("replay", "store/kraft-1")[0] == 0
    again = ("run", "--schedule", "store/kraft-1", "--store", "again", "--kafka-version", "4.1")
    assert result_of(fencepost, *again)["digest"] == first["digest"]
    assert result_of(fencepost, *again, other)["verdict"] != first["verdict"]


@pytest.mark.parametrize(("doubts_model", "verdict"), [(True, "unknown"), (False, "invalid")])
def test_a_flaw_that_only_the_model_shows_counts_only_on_request(doubts_model: bool, verdict: str) -> None:
    result = run(as_released(bug_reproduction("ZK-NEW-TOPIC-SETTINGS").run_without_bug, doubts_model))
    name_flaws(result)
    assert (report_of(result).verdict, named(report_to_data(report_of(result)))) == (
        verdict,
        {"ZK-NEW-TOPIC-SETTINGS"},
    )


def test_run_check_and_report_agree_about_a_doubted_flaw(tmp_path: Path) -> None:
    result = run(as_released(bug_reproduction("ZK-NEW-TOPIC-SETTINGS").run_without_bug, doubts_model=True))
    directory = store_run(result, tmp_path)
    for report in (report_of(result), recheck(directory).report, load_run(directory).report):
        assert (report.verdict, verdict_of(report.claims), bool(report.violations)) == ("unknown", "unknown", True)


def test_no_flaw_is_blamed_for_another_bug_and_that_failure_comes_first(tmp_path: Path) -> None:
    specs = [bug_reproduction("LATE-REGISTRATION").run_without_bug, bug_reproduction("KAFKA-13959").run]
    campaign = Campaign(CampaignConfig(SimulatedSeeds(specs[0]), 0, 2, 1, tmp_path))
    for seed, spec in enumerate(specs):
        name_flaws(result := run(as_released(spec)), "EventuallyUnfenced")
        campaign.add(SeedOutcome(seed, result.verdict, violations=report_of(result).violations))
    assert [(row["seed"], len(row["flaws"])) for row in flaw_rows(campaign, str)] == [(1, 0), (0, 1)]
    assert [outcome.seed for outcome in campaign.failures_to_tell().values()] == [1]


@pytest.mark.soak
def test_flaws_that_fail_only_together_are_both_named(monkeypatch: pytest.MonkeyPatch) -> None:
    bug = all_entries()["KAFKA-13091"]  # its second patch is the other flaw
    monkeypatch.setitem(all_entries(), bug.bug_id, replace(bug, patches=bug.patches[:1]))
    flaws = (bug.bug_id, "LATE-REGISTRATION", "ZK-REASSIGNMENT-END", "GONE-BEFORE-JOINING")
    name_flaws(result := run(replace(bug_reproduction(bug.bug_id).run_without_bug, flaws=flaws)), bug.rules[0])
    assert result.flaws_by_rule["CommitBoundedTime"] == (bug.bug_id, "GONE-BEFORE-JOINING")


def test_a_soak_counts_the_models_apart(fencepost: Command) -> None:
    command = ("soak", "--runs", "1", "--duration", "2s", "--kafka-version", "4.4")
    assert "repaired" in fencepost(*command)[1]
    totals = result_of(fencepost, *command, "--as-released")["ledger"]
    assert [total.get("as_released") for total in totals] == [None, "4.4.0"]


def test_the_marker_switches_the_flaws_on() -> None:
    (spec,) = specs_of({"kafka_version": "4.3.1", "as_released": True}, None, "test")
    assert {"KAFKA-20732", "KAFKA-20634"} & set(spec.flaws) == {"KAFKA-20732"}
    assert [replace(spec, flaws=None)] == specs_of({"kafka_version": "4.3.1"}, None, "test")


def test_bugs_lists_the_flaws_of_a_release(fencepost: Command) -> None:
    flaws = {flaw["id"]: flaw for flaw in result_of(fencepost, "bugs", "--kafka-version", "3.9.1", "--mode", "zk")}
    assert flaws["ZOOKEEPER-3911"]["fixed_in"] == "ZooKeeper 3.8.5"
    assert flaws["LATE-ALTER-PARTITION"]["evidence"] == "model only"
    assert "Fencepost has no schedule for it" in fencepost("bugs", "show", "GROUP-KEPT-CACHE")[1]


def test_bugs_begins_with_the_worst_flaws_that_need_no_setting(fencepost: Command) -> None:
    flaws = {flaw["id"]: flaw for flaw in result_of(fencepost, "bugs", "--kafka-version", "4.4.0")}
    shown = ["GAP-AFTER-ROLL", "OBSERVER-BUSY-LOOP", "MISSED-VOTERS"]
    assert [name for name in flaws if name in shown] == shown
    assert [flaws[name]["by_default"] for name in (*shown, "SCRAM-USERS-LOST")] == [True, True, False, False]
    assert (flaws["MISSED-VOTERS"]["ticket"], flaws["MISSED-VOTERS"]["fix_merged_on"]) == ("KAFKA-21753", ["trunk"])


def test_bugs_calls_its_list_a_selection_and_knows_backports(fencepost: Command) -> None:
    before, after = (fencepost("bugs", "--kafka-version", release)[1] for release in ("4.1.0", "4.1.1"))
    assert after.startswith("A selection of ")
    assert "upgrades fix" not in after
    for ticket in ("KAFKA-19546", "KAFKA-19695"):
        assert ticket in before
        assert ticket not in after


@pytest.mark.parametrize(
    "arguments",
    [
        "run --as-released --repaired",
        "run --as-released --workload share",
        "run --bug GROUP-KEPT-CACHE",
        "bugs replay GROUP-KEPT-CACHE",
        "bugs --kafka-version newest",
        "bugs --kafka-version 4.4 --mode zk",
        "exec --as-released -- true",
        "run --schedule own.json",
    ],
)
def test_bad_input_gets_one_line(fencepost: Command, arguments: str) -> None:
    Path("own.json").write_text('{"faults": [], "simulation": {"broker": 4}}')
    code, out, err = fencepost(*arguments.split())
    assert (code, out, err.count("\n")) == (254, "", 1)
