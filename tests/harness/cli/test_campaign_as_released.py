"""A campaign as released: its summary puts harm first, and `--accept` covers only what a flaw explains."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from small_runs.extra_runs import watch_extra_runs
from suite.command_line import Command, in_process

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, Series
from fencepost.harness.cli.commands.campaign.broken_rules import doubtful_runs
from fencepost.harness.judging import acceptance, examination
from fencepost.harness.judging.acceptance import acceptance_of, accepted_flaws
from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.run import run
from fencepost.harness.results.violations.order import is_guarantee
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.run_spec import SHARE, TIERED, TRANSACTIONS, RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

_LOSS = ("campaign", "--as-released", "--kafka-version", "4.4", "--schedule", "returned-replica", "--no-shrink")
_ONE_JOB = ("--runs", "1", "--jobs", "1")


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.fixture
def _without_triggers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(examination, "flaws_to_recognise", lambda _: [])


def flawed(bug_id: str, release: str = "4.4") -> RunSpec:
    return as_released(bug_reproduction(bug_id).run_without_bug.with_release(release))


def is_accepted(spec: RunSpec, *names: str) -> bool:
    name_flaws(result := run(spec))
    assert result.verdict == "invalid"
    return bool(acceptance_of(result, accepted_flaws(names, spec)))


def test_the_summary_begins_with_the_harm_and_has_one_line_for_a_known_flaw(fencepost: Command) -> None:
    code, out, _ = fencepost(*_LOSS, *_ONE_JOB)
    lines = out.splitlines()
    assert code == 1
    assert lines[:3] == [
        "INVALID: 1 of 1 run broke a guarantee.",
        "Known flaw ELR-REMOVED-REPLICA, in 1 run: NoAckedRecordLost in seed 0",
        "  about    fencepost bugs show ELR-REMOVED-REPLICA",
    ]
    assert len(lines) <= 30
    assert out.count("orders-0 lost ") == 1
    assert "add --accept known or --accept ELR-REMOVED-REPLICA" in " ".join(out.split())
    assert "can stay offline" not in out
    (summary,) = Path("store").glob("campaign-*.json")
    titles = [group["title"] for group in json.loads(summary.read_text())["overview"]["failures"]]
    assert titles[0] == "NoAckedRecordLost (guarantee; ELR-REMOVED-REPLICA)"


def test_an_accepted_run_counts_for_what_lies_outside_its_damage(fencepost: Command) -> None:
    code, out, _ = fencepost(*_LOSS, *_ONE_JOB, "--accept", "known", "--json")
    broken = json.loads(out)["broken"]
    assert (code, broken["harmed"], broken["accepted"]) == (0, 1, 1)
    assert 0 < broken["within_damage"] <= 0.5
    assert (broken["rules"][0]["rule"], broken["rules"][0]["accepted"]) == ("NoAckedRecordLost", True)


@pytest.mark.slow
def test_an_accepted_flaw_is_nothing_new_and_verbose_lists_its_rules(fencepost: Command) -> None:
    code, out, _ = fencepost(*_LOSS, *_ONE_JOB, "--accept", "known", "--verbose")
    assert (code, out.splitlines()[0]) == (0, "VALID: nothing new in 1 run; 1 met a known flaw, all accepted.")
    assert "  LeaderCandidateCompleteness in seed 0 (accepted)" in out


def test_a_repaired_campaign_names_the_guarantees_that_a_broken_mechanism_led_to(fencepost: Command) -> None:
    _, out, _ = fencepost("campaign", "--schedule", "last-replica-standing", "--strict", "--no-shrink", *_ONE_JOB)
    assert out.splitlines()[1].split()[:5] == ["harm", "NoAckedRecordLost", "in", "seed", "0;"]


@pytest.mark.parametrize(
    ("names", "expected"), [(["known"], True), (["reassignment-stuck"], True), (["REASSIGNMENT-CHANGED"], False)]
)
def test_only_the_flaw_behind_a_failure_accepts_it(names: list[str], expected: bool) -> None:
    assert is_accepted(flawed("REASSIGNMENT-STUCK"), *names) == expected


@pytest.mark.usefixtures("_without_triggers")
@pytest.mark.parametrize("name", ["known", "REASSIGNMENT-STUCK"])
def test_accepted_flaws_are_tried_alone_once_and_with_the_same_settings(
    monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    reruns = watch_extra_runs(monkeypatch)
    assert is_accepted(spec := flawed("REASSIGNMENT-STUCK"), name)
    assert [one.flaws for one in reruns if "REASSIGNMENT-STUCK" in one.flaws] == [("REASSIGNMENT-STUCK",)]
    assert all(one.properties == spec.properties for one in reruns)


@pytest.mark.parametrize(("accepted", "named"), [("REASSIGNMENT-STUCK", ["seed 0"]), ("ISR-EQUAL-EPOCH", [])])
def test_a_run_that_fails_with_only_accepted_flaws_is_named_as_doubtful(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, accepted: str, named: list[str]
) -> None:
    monkeypatch.setattr(acceptance, "_has_no_other_cause", lambda *_: False)
    campaign = Campaign(
        CampaignConfig(SimulatedSeeds(flawed("REASSIGNMENT-STUCK")), 0, 1, 1, tmp_path, accepted=(accepted,))
    )
    campaign.add(simulate_seed(campaign.config, 0))
    assert (campaign.count("invalid"), doubtful_runs(campaign)) == (1, named)


def test_a_bug_is_not_accepted_beside_a_flaw() -> None:
    spec = flawed("REASSIGNMENT-STUCK")
    slow = bug_reproduction("KAFKA-15019").run.schedule
    assert not is_accepted(replace(spec, bugs=("KAFKA-15019",)).with_schedule([*spec.schedule, *slow]), "known")


def test_a_bug_that_breaks_the_rule_of_a_flaw_is_not_accepted() -> None:
    assert not is_accepted(as_released(bug_reproduction("KAFKA-13959").run), "known")


def test_accepted_runs_do_not_count_against_the_limit() -> None:
    series = Series(OF_GENERATED_FAULTS)
    for _ in range(9):
        series.add("unknown", [Gap(GapKind.ACCEPTED_FLAW, "accepted")])
    series.add("valid")
    assert series.gaps == []
    for _ in range(31):
        series.add("unknown", [Gap(GapKind.NO_FAULT, "no fault")])
    assert [gap.kind for gap in series.gaps] == [GapKind.NO_FAULT]


@pytest.mark.parametrize(
    "arguments", ["--accept known", "--as-released --accept ELR-REMOVED", "--as-released --accept ZOMBIE-CTRL"]
)
def test_accept_refuses_what_is_no_flaw_of_the_release(fencepost: Command, arguments: str) -> None:
    code, out, err = fencepost("campaign", *arguments.split())
    assert (code, out, err.count("\n")) == (254, "", 1)


@pytest.mark.usefixtures("_without_triggers")
@pytest.mark.parametrize(("accepted", "traced"), [((), [True, True, True, False]), (("LATE-HEARTBEAT",), [True] * 4)])
def test_an_attribution_is_reused_unless_a_verdict_depends_on_it(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, accepted: tuple[str, ...], traced: list[bool]
) -> None:
    reruns = watch_extra_runs(monkeypatch)
    subject = SimulatedSeeds(flawed("REASSIGNMENT-STUCK"))
    campaign = Campaign(CampaignConfig(subject, 0, 4, 1, tmp_path, accepted=accepted))
    for seed in range(4):
        campaign.add(simulate_seed(campaign.config, seed, 0, campaign.earlier_flaws(seed)))
    assert [any(one.seed == seed for one in reruns) for seed in range(4)] == traced
    assert [(one.runs, one.flaw_ids) for one in campaign.broken.worst_first()] == [(4, ("REASSIGNMENT-STUCK",))]


def test_the_model_needs_no_further_run_for_a_flaw_with_a_trigger(monkeypatch: pytest.MonkeyPatch) -> None:
    result, reruns = run(flawed("REASSIGNMENT-STUCK")), watch_extra_runs(monkeypatch)
    name_flaws(result)
    assert (result.flaws_by_rule, reruns) == ({"ReassignmentEnds": ("REASSIGNMENT-STUCK",)}, [])


@pytest.mark.usefixtures("_without_triggers")
def test_a_flaw_that_has_not_acted_is_not_reused() -> None:
    result = run(flawed("REASSIGNMENT-STUCK"))
    name_flaws(result, earlier=[("ReassignmentEnds", ("LATE-GROUP-COMMIT",))])
    assert result.flaws_by_rule == {"ReassignmentEnds": ("REASSIGNMENT-STUCK",)}


@pytest.mark.parametrize(
    ("mode", "release", "workload"),
    [
        ("kraft", "4.4", TRANSACTIONS),
        *(
            pytest.param(*row, marks=pytest.mark.soak)
            for row in (
                *(("kraft", release, kind) for release in ("3.9", "4.0", "4.4") for kind in ("", TIERED)),
                ("kraft", "4.0", TRANSACTIONS),
                ("kraft", "4.1.1", SHARE),  # In 4.1.0, deleting a topic is enough to show KAFKA-19695.
                ("kraft", "4.4", SHARE),
                ("zk", "3.9", ""),
                ("zk", "3.9", TRANSACTIONS),
                ("migration", "3.9", ""),
            )
        ),
    ],
)
def test_without_faults_no_flaw_breaks_only_a_mechanism(mode: str, release: str, workload: str) -> None:
    for seed in range(3):
        result = run(as_released(RunSpec(seed, mode, faults=[], workload_kind=workload).with_release(release)))
        assert result.verdict == "valid" or any(map(is_guarantee, violations_of(result.results))), seed
