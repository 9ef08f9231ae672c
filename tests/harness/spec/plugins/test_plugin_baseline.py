"""A run with a change is compared with its baseline, and with the release that lacks the repairs."""

import json
import runpy
from pathlib import Path

import pytest
from small_runs.plugin_runs import (
    KILL,
    LAST,
    MINE,
    ONE_RUN,
    SMALL,
    in_directory,
    run_with,
    write,
)
from suite.command_line import Command

from fencepost import RunSpec
from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.harness.cli.commands.campaign.output import headline
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.repairs import _reliance
from fencepost.harness.results.analysis.baseline.measures import Measure
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.plugin_use import without_changes
from fencepost.harness.spec.plugins.plugin import change_names


@pytest.fixture(autouse=True)
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_directory(tmp_path, monkeypatch, capsys)


EAGER = """class Eager(Partition):
 waives = ["NoEarlyTimeout"]
 def __init__(self, *arguments):
  super().__init__(*arguments)
  self._look()
 def _look(self):
  self.maybe_shrink_isr()
  self.host.set_timer("100ms", self._look)
 def is_lagging(self, follower):
  return follower.end_offset < self.log.end_offset and self.host.wall_us - follower.last_caught_up_us > 200_000"""


def test_a_change_and_its_baseline_take_no_shortcuts() -> None:
    write(LAST)
    spec = RunSpec(1, plugins=["mine.py"], properties={"fencepost.shortcuts": "true"})
    assert not any(Execution(one).cluster.simulation.takes_shortcuts for one in (spec, without_changes(spec)))
    assert Execution(RunSpec(1, plugins=["faults.py"])).cluster.simulation.takes_shortcuts


def test_a_private_override_counts_if_it_changes_the_history() -> None:
    result = run_with(
        "class Mine(Partition):\n def on_isr_committed(self): self.observe_derived_state(); super().on_isr_committed()"
    )
    assert (result.verdict, result.header.history_changed_by) == ("valid", ["Mine"])


def test_a_change_is_not_credited_with_the_answer_of_another() -> None:
    result = run_with(
        f"{LAST}\nclass Outer(LeaderElection):\n def choose_leader(self, e): return super().choose_leader(e)"
    )
    assert [gap.message.partition(",")[0] for gap in result.gaps] == [
        "the change Outer never decided differently from Kafka"
    ]


def test_a_campaign_shows_more_loss_with_its_seed_and_stays_valid(fencepost: Command) -> None:
    write(EAGER.replace('"NoEarlyTimeout"', '"NoEarlyTimeout", "NoMoreDowntime"'))
    cut = {"kind": "cut-roles", "at": "1500ms", "duration": "700ms", "target": "leader orders-0", "others": "brokers"}
    Path("kill.json").write_text(
        json.dumps([cut, {**KILL[0], "kind": "power-loss", "at": "2100ms", "duration": "800ms"}])
    )
    campaign = ("campaign", *ONE_RUN[1:], *MINE, "--seed", 1, "--runs", 2, "--jobs", 1)
    code, printed, _ = fencepost(*campaign)
    words = " ".join(printed.split())
    assert code == 0
    assert "waived by the change: NoEarlyTimeout" in words
    assert "acknowledged records with the change, and 0 without it; it loses more in" in words
    assert "see it fencepost run --mode kraft --seed" in words
    (page,) = Path("store").glob("campaign-*.html")
    assert "acknowledged records with the change, and 0 without it" in page.read_text()
    lost = json.loads(fencepost(*campaign, "--json")[1])["baseline"]["measures"]["lost_records"]
    assert (lost["baseline"], lost["worse"] > 0, lost["result"]) == (0, True, "may be chance")


def test_a_violation_of_the_baseline_at_another_time_is_printed_too(fencepost: Command) -> None:
    rule = """@user_rule
def never(events, check):
 first = next(event for event in events if event.f in ("change-decided", "quiet-end"))
 check(False, first, first.f)"""
    write(f"{LAST}\n{rule}")
    words = " ".join(fencepost(*ONE_RUN, *MINE, "--verbose")[1].split())
    assert "the baseline has another violation of never, which neither blames nor clears the change" in words
    assert "quiet-end" in words.partition("without it, at")[2]


@pytest.mark.soak
def test_a_change_that_relies_on_a_repair_is_unknown() -> None:
    source = f"""{LAST}
class Relies(Partition):
 def counts_for_high_watermark(self, replica):
  return not self.metadata_replaces_isr(self.partition_epoch) and super().counts_for_high_watermark(replica)"""
    result = run_with(source)
    assert result.verdict == "unknown"
    assert any("only the repair of ISR-EQUAL-EPOCH, which Kafka 4.0.0 lacks" in gap.message for gap in result.gaps)


KNOWN = "LeaderCandidateCompleteness"


BLAMED, OPEN = "only the repair of ISR-EQUAL-EPOCH, which", "a run as released failed: boom"


@pytest.mark.parametrize(
    ("rule", "changed", "baseline", "words"),
    [
        (KNOWN, "bbbb", "hhhh", BLAMED),
        (KNOWN, "bbbh", "hhhh", None),
        (KNOWN, "bbbb", "hhhb", None),
        ("RuleOfNoFlaw", "bhhh", "hhhh", BLAMED),
        ("RuleOfNoFlaw", "bhhh", "hhbh", None),
        (KNOWN, "hhhh", "hhhh", None),
        (KNOWN, "chhh", "hhhh", OPEN),
        (KNOWN, "bbcb", "hhhh", OPEN),
        (KNOWN, "bbbb", "hchh", OPEN),
    ],
)
def test_a_repair_is_named_only_if_neither_chance_nor_a_crash_explains_the_violation(
    rule: str, changed: str, baseline: str, words: str | None
) -> None:
    """In each timing, the rule breaks (b) or holds (h), or the run breaks it and crashes (c)."""

    class Scripted(ExtraRuns):
        def of(self, spec: RunSpec, is_measured: bool = False) -> ExtraRun:
            course = (changed if change_names(spec.plugins) else baseline)[spec.seed - 1]
            if course == "h" or "ISR-EQUAL-EPOCH" not in spec.flaws:
                return ExtraRun(spec, "valid", is_whole=True)
            crash = "boom" if course == "c" else None
            return ExtraRun(spec, "invalid", crash, not crash, [ReportedViolation(rule, "", "", 0)])

    write(LAST)
    why = _reliance(RunSpec(1, plugins=["mine.py"]), Scripted([]))
    assert words in why if words else why is None


#: Writes wait for the return of a killed broker.
PATIENT = """class Patient(Partition):
 waives = []
 def has_enough_replicas(self): return len(self.isr) == 3"""


@pytest.mark.slow
@pytest.mark.parametrize("command", [("run",), ("campaign", "--runs", 1)])
@pytest.mark.parametrize(("waives", "code"), [([], 1), (["NoMoreDowntime"], 0)])
def test_much_more_downtime_in_every_timing_fails_one_run(
    fencepost: Command, command: tuple[str, ...], waives: list[str], code: int
) -> None:
    write(PATIENT.replace("[]", repr(waives)))
    Path("kill.json").write_text(json.dumps([{**KILL[0], "duration": "4s"}]))
    Path("writes.json").write_text(Path("writes.json").read_text().replace('"times": 9', '"times": 24'))
    exit_code, out, err = fencepost(*command, *SMALL[:-1], "7s", *ONE_RUN[-4:], *MINE, "--junit", "r.xml")
    text = " ".join(out.split())
    assert exit_code == code, out + err
    assert "and is worse in each of 4 timings" in text
    assert ("worse in each of 4 timings" in Path("r.xml").read_text()) == (not waives)
    assert ('waives = ["NoMoreDowntime"]' in text) == (not waives)


@pytest.mark.parametrize(
    ("figures", "seeds", "waived", "verdict"),
    [
        ((1_000_000, 2_000_000), 8, (), "invalid"),
        ((1_000_000, 2_000_000), 7, (), "valid"),
        ((1_000_000, 2_000_000), 8, ("NoMoreDowntime",), "valid"),
        ((1_000_000, 2_000_000), 8, ("NoMoreLoss",), "invalid"),
        ((2_000_000, 3_999_999), 8, (), "valid"),
        ((100_000, 1_099_999), 8, (), "valid"),
    ],
)
def test_much_more_downtime_beyond_chance_fails_a_campaign(
    figures: tuple[int, int], seeds: int, waived: tuple[str, ...], verdict: str
) -> None:
    config = CampaignConfig(SimulatedSeeds(RunSpec(1, faults=[])), 0, seeds, 1, Path("store"), waived=waived)
    campaign = Campaign(config)
    for seed in range(seeds):
        held = Claim(ClaimKind.ACKNOWLEDGED_RECORDS, confirmed=1)
        campaign.add(SeedOutcome(seed, "valid", claims=[held], figures={Measure.LEADER_FAILOVER: figures}))
    assert campaign.verdict == verdict
    assert ("leader failover of 2.00 s against Kafka's 1.00 s" in headline(campaign, {})) == (
        verdict == "invalid" or bool(waived)
    )


@pytest.mark.parametrize(
    ("seeds", "waives", "verdict", "words"),
    [
        (7, [], "valid", None),
        (8, [], "invalid", "the change loses more acknowledged records than Kafka in 8 of 8 seeds"),
        (8, ["NoMoreLoss"], "valid", "in 8 of 8 seeds, as it declares"),
    ],
)
def test_more_loss_beyond_chance_fails_a_campaign(
    seeds: int, waives: list[str], verdict: str, words: str | None
) -> None:
    write(EAGER.replace('["NoEarlyTimeout"]', repr(waives)))
    spec = RunSpec(1, faults=[], plugins=["mine.py"])
    campaign = Campaign(CampaignConfig(SimulatedSeeds(spec), 0, seeds, 1, Path("store")))
    for seed in range(seeds):
        held = Claim(ClaimKind.ACKNOWLEDGED_RECORDS, confirmed=1)
        campaign.add(SeedOutcome(seed, "valid", claims=[held], figures={Measure.LOST_RECORDS: (0, 2)}))
    assert campaign.verdict == verdict
    assert words in headline(campaign, {}) if words else "loses" not in headline(campaign, {})


@pytest.mark.slow
@pytest.mark.explains
def test_only_the_override_that_a_failure_needs_is_named_and_its_fix_passes(fencepost: Command) -> None:
    source = """class Mine(Partition):
 def counts_for_high_watermark(self, replica): return False
 def on_isr_committed(self): super().on_isr_committed()"""
    write(f"{LAST}\n{source}")
    result = json.loads(fencepost(*ONE_RUN, *MINE, "--json")[1])
    (blame,) = [one["change_blame"] for one in result["violations"] if "change_blame" in one]
    assert (list(blame["needed"]), blame["timings"], blame["failed_timings"]) == (
        ["Mine.counts_for_high_watermark"],
        4,
        0,
    )

    fencepost("convert", result["run_directory"], "--to", "pytest", "-o", "test_it.py")
    regression_test = runpy.run_path("test_it.py")["test_the_run_breaks_no_rule"]
    write(source.replace("False", "super().counts_for_high_watermark(replica)"))
    regression_test()
