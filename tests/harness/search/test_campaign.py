"""Campaigns with fake seeds that need no cluster: verdicts, worker deaths, interrupts, summaries and output."""

import json
import re
from dataclasses import replace

import pytest
from workers import pool_tasks

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.cli.commands.campaign import command as commands
from fencepost.harness.cli.commands.campaign import export as campaign_export
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search import campaign as campaigns
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.shrinking import shrink_failures
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.features import kinds_of_features
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import StoreError
from fencepost.histories.store import read_json
from fencepost.nemesis.schedule.reading import kinds_of

# --- campaigns --------------------------------------------------------------------------------------------------------


@pytest.fixture
def config(tmp_path, monkeypatch):
    monkeypatch.setattr(campaigns, "run_case", pool_tasks.fake_seed)
    return CampaignConfig(SimulatedSeeds(RunSpec(seed=0)), first=1, seeds=4, jobs=1, store=tmp_path / "store")


def quiet(campaign: Campaign) -> None:
    """Ignore progress."""


def test_a_clean_campaign_is_valid(config):
    seen = []
    campaign = run_campaign(config, lambda now: seen.append(len(now.outcomes)))
    assert campaign.verdict == "valid"
    assert seen == [1, 2, 3, 4]
    assert [outcome.seed for outcome in campaign.all_outcomes()] == [1, 2, 3, 4]
    assert campaign.coverage.faults == {"pause": 10}
    assert list(campaign.losses_by_design) == ["last-replica-standing"]


def test_a_campaign_totals_the_checks_that_its_seeds_left_out(config):
    def skipping(checks: int) -> SeedOutcome:
        claim = Claim(ClaimKind.TRANSACTIONS)
        claim.checks("TxnEventuallyEnds").skipped["postponed-by-fault"] = checks
        return SeedOutcome(checks, "valid", claims=[claim])

    campaign = Campaign(config, [skipping(2), skipping(3)])
    assert campaign.unchecked == [{"rule": "TxnEventuallyEnds", "reason": "postponed-by-fault", "count": 5}]


def test_the_number_of_workers_changes_nothing(config):
    digests = {run_campaign(replace(config, jobs=jobs), quiet).digest for jobs in (1, 3)}
    assert len(digests) == 1


def test_failures_are_grouped_by_rule(config):
    campaign = run_campaign(replace(config, first=6, seeds=17), quiet)
    assert campaign.verdict == "invalid"
    assert {rule: [outcome.seed for outcome in failing] for rule, failing in campaign.failures_by_rule().items()} == {
        "ElectionSafety": [7, 14],
        "WeakIsr": [21],
    }


@pytest.mark.parametrize("jobs", [1, 4])
def test_until_failure_ends_at_the_lowest_failing_seed(config, jobs):
    campaign = run_campaign(replace(config, first=6, seeds=1000, jobs=jobs, until_failure=True), quiet)
    assert [outcome.seed for outcome in campaign.all_outcomes()] == [6, 7]
    assert campaign.stopped == "a failure was found"


def test_a_campaign_ends_at_its_most_failures(config):
    campaign = run_campaign(replace(config, first=6, seeds=1000, jobs=2, most_failures=2), quiet)
    assert (campaign.done, campaign.count("invalid"), campaign.stopped) == (9, 2, "2 seeds have failed")


def test_a_hunt_goes_on_until_a_rule_that_must_catch_the_bug_does(config):
    hunt = replace(config, first=6, seeds=1000, jobs=2, until_failure=True, sought=("WeakIsr",))
    campaign = run_campaign(hunt, quiet)
    assert {rule: [outcome.seed for outcome in failing] for rule, failing in campaign.failures_by_rule().items()} == {
        "ElectionSafety": [7, 14],
        "WeakIsr": [21],
    }
    assert campaign.stopped == "seed 21 broke WeakIsr"


def test_the_seed_that_broke_a_sought_rule_is_printed_in_full(config, capsys):
    campaign = run_campaign(replace(config, first=6, seeds=12, sought=("WeakIsr",)), quiet)
    late = replace(
        campaign.outcomes[14],
        violations=[*campaign.outcomes[14].violations, replace(campaign.outcomes[14].violations[0], rule="WeakIsr")],
    )
    campaign.outcomes[14] = late
    campaign_output.print_campaign(campaign)
    text = capsys.readouterr().out
    assert "\n  ElectionSafety at 1.500 s: seed 14 is bad\n" in text
    assert "  replay   fencepost replay store/kraft-14\n" in text


def test_a_hunt_that_catches_nothing_says_so(config, capsys):
    hunt = replace(config, subject=SimulatedSeeds(RunSpec(seed=0, bugs=("KAFKA-1211",))), sought=("WeakIsr",))
    campaign = run_campaign(replace(hunt, first=6, seeds=3, until_failure=True), quiet)
    assert (campaign.verdict, campaign.found(), campaign.stopped) == ("invalid", [], None)
    campaign_output.print_campaign(campaign)
    assert "INVALID: 1 of 3 runs broke a rule (ElectionSafety): KAFKA-1211 was not caught." in capsys.readouterr().out


def test_a_dead_worker_makes_its_seed_unknown(config):
    campaign = run_campaign(replace(config, first=4, seeds=3), quiet)
    assert campaign.verdict == "unknown"
    assert campaign.outcomes[5].reason == "its worker process died (killed by SIGKILL)"
    assert campaign.outcomes[6].verdict == "valid"
    assert campaign.deaths == 2


def test_ctrl_c_keeps_the_results_so_far(config, monkeypatch):
    monkeypatch.setattr(campaigns, "run_case", pool_tasks.interrupted_seed)
    campaign = run_campaign(replace(config, seeds=100_000, jobs=1), quiet)
    assert campaign.interrupted
    assert {1, 2} <= campaign.outcomes.keys()
    assert len(campaign.outcomes) < 100_000
    assert campaign.verdict == "unknown"


def test_repeated_worker_deaths_keep_the_results_so_far(config, monkeypatch):
    monkeypatch.setattr(campaigns, "run_case", pool_tasks.dying_seed)
    campaign = run_campaign(replace(config, seeds=100, jobs=1), quiet)
    assert [outcome.verdict for outcome in campaign.all_outcomes()] == ["valid"] * 2 + ["unknown"] * 2
    assert (campaign.verdict, campaign.interrupted) == ("unknown", True)
    assert campaign.stopped.startswith("5 worker processes died in a row")
    assert len(read_json(campaign.summary)["seeds"]) == 4


def test_a_failure_that_cannot_be_shrunk_costs_no_report(config):
    campaign = run_campaign(replace(config, first=7, seeds=1), quiet)
    campaign.outcomes[7].run_directory = str(config.store / "gone")
    assert shrink_failures(campaign, 1.0, lambda _: None) == {}
    (line,) = campaign.unstored
    assert line.startswith("ElectionSafety at seed 7 was not shrunk: ")


def test_the_summary_holds_every_seed(config):
    campaign = run_campaign(config, quiet)
    summary = read_json(campaign.summary)
    assert [seed["seed"] for seed in summary["seeds"]] == [1, 2, 3, 4]
    assert summary["digest"] == campaign.digest
    assert summary["seeds"][0]["coverage"]["faults"] == {"pause": 1}
    assert (summary["options"]["first"], summary["options"]["spec"]["mode"]) == (1, "kraft")
    assert [path.name for path in config.store.iterdir()] == ["campaign-kraft-1-to-4.json"]


@pytest.mark.soak
def test_campaigns_of_other_options_have_summaries_of_their_own(config):
    orders = [
        config,
        *(
            replace(config, **change)
            for change in (
                {"subject": SimulatedSeeds(RunSpec(seed=0, duration_us=2_000_000))},
                {"subject": SimulatedSeeds(RunSpec(seed=0, draw_from="core"))},
                {"subject": SimulatedSeeds(RunSpec(seed=0, properties={"min.insync.replicas": "1"}))},
                {"keep": "all"},
                {"until_failure": True},
            )
        ),
    ]
    names = [run_campaign(each, quiet).summary.name for each in (*orders, *orders, replace(config, jobs=2))]
    expected = [f"campaign-kraft-1-to-4{number}.json" for number in ("", "-2", "-3", "-4", "-5", "-6")]
    assert names == [*expected, *expected, expected[0]]


def test_a_shorter_campaign_does_not_replace_a_summary(config):
    whole = run_campaign(config, quiet)
    part = run_campaign(replace(config, time_limit_s=0.0), quiet)
    again = run_campaign(config, quiet)
    assert [len(read_json(each.summary)["seeds"]) for each in (whole, part)] == [4, 1]
    assert read_json(part.summary)["stopped"] == "the time limit was reached"
    assert again.summary == whole.summary != part.summary


@pytest.mark.parametrize("content", ["", "[]", '{"verdict": "valid", "seeds": []}'])
def test_a_summary_without_options_is_not_replaced(config, content):
    config.store.mkdir()
    (config.store / "campaign-kraft-1-to-4.json").write_text(content)
    assert run_campaign(config, quiet).summary.name == "campaign-kraft-1-to-4-2.json"
    assert (config.store / "campaign-kraft-1-to-4.json").read_text() == content


def test_a_disk_that_is_full_at_the_end_costs_the_summary_only(config, monkeypatch, capsys):
    def full(*_):
        raise StoreError("store: no space")

    monkeypatch.setattr(campaigns, "store_campaign", full)
    campaign = run_campaign(replace(config, first=6), quiet)
    assert (campaign.verdict, campaign.summary, campaign.unstored) == ("invalid", None, ["store: no space"])
    campaign_output.print_campaign(campaign, verbose=True)
    assert f" {campaign.digest}\n" in capsys.readouterr().out


def test_runs_that_could_not_be_stored_are_reported_in_one_line(config):
    outcomes = [SeedOutcome(seed, "invalid", unstored="store: no space") for seed in (3, 5)]
    assert Campaign(config, outcomes).unstored == ["store: no space (2 runs)"]


def test_a_store_that_cannot_be_written_is_refused_at_once(config):
    config.store.write_text("a file")
    with pytest.raises(StoreError, match="the store cannot be written"):
        run_campaign(config, quiet)


# --- what is printed --------------------------------------------------------------------------------------------------


def test_the_text_of_a_campaign(config, capsys):
    campaign = run_campaign(replace(config, first=4, seeds=20), quiet)
    campaign_output.print_campaign(campaign)
    text = capsys.readouterr().out
    assert text.splitlines() == [
        "INVALID: 3 of 20 runs broke a rule (ElectionSafety and WeakIsr).",
        "  harm     ElectionSafety in 2 runs, such as seed 7; LogMatching in 3 runs, such as seed 7",
        "  ElectionSafety at 1.500 s: seed 7 is bad",
        "  because  broker 1 was paused",
        "  replay   fencepost replay store/kraft-7",
        "  debug    fencepost debug store/kraft-7",
        "  failed   seeds 7 and 14",
        "           seed 7 also broke LogMatching",
        "  WeakIsr in seed 21",
        "    seed 21 is bad",
        "  replay   fencepost replay store/kraft-21",
        "  unknown  seed 5: its worker process died (killed by SIGKILL)",
        "  replay   fencepost run --mode kraft --seed 5",
        "  engine   the model of Kafka 4.0 (KRaft), 3 controllers, 3 brokers, without most known bugs; short timeouts",
        "2 workers died; new ones took over, and tried seed 5 again",
        "To continue, repeat the command with --resume.",
        "  note     nothing of yours is in this run, so this is either a new flaw of Kafka or a mistake in Fencepost; "
        "please report it",
        "  send     store/kraft-7/spec.json",
    ]
    campaign_output.print_campaign(campaign, verbose=True)
    text = " ".join(capsys.readouterr().out.split())
    assert re.search(r"runs 20/20 seeds in 0:\d\d; kraft, 3 controllers, 3 brokers, 15 s simulated each", text)
    assert "seed 7 also broke LogMatching" in text
    assert "seed 14 fencepost replay store/kraft-14" in text
    kinds = {*kinds_of("kraft"), *kinds_of_features("kraft")}
    assert f"1 of {len(kinds)} kinds of fault, 19 new controller epochs" in text


@pytest.mark.parametrize(("kind", "is_sent"), [(GapKind.CRASH, True), (GapKind.WORKER_DIED, False)])
def test_a_crashed_seed_is_named_as_the_file_to_send(config, capsys, kind, is_sent):
    campaign = run_campaign(replace(config, first=5, seeds=1), quiet)
    campaign.outcomes[5].gaps, campaign.outcomes[5].run_directory = [Gap(kind, "it failed")], "store/kraft-5"
    campaign_output.print_campaign(campaign)
    assert ("store/kraft-5/spec.json" in capsys.readouterr().out) is is_sent


def test_verbose_prints_coverage_gaps_and_each_expected_loss(config, capsys):
    campaign = run_campaign(config, quiet)
    campaign_output.print_campaign(campaign, verbose=True)
    text = capsys.readouterr().out
    assert "by design  last-replica-standing: seed 4: 1 record\n" in text
    assert "         faults never injected: " in text
    assert f"  digest     {campaign.digest}\n  summary    {campaign.summary}\n" in text


@pytest.mark.parametrize(
    ("first", "seeds", "said", "command"),
    [
        (
            1,
            4,
            "VALID: 4 runs with 10 faults",
            "fencepost campaign --bug KAFKA-1211 --until-failure",
        ),
        (
            4,
            2,
            "UNKNOWN: 1 of 2 runs could not be checked; no other broke a rule.",
            "fencepost run --mode kraft --seed 5",
        ),
        (6, 2, "INVALID: 1 of 2 runs broke a rule (ElectionSafety).", "fencepost debug store/kraft-7"),
    ],
)
def test_the_verdict_comes_first_and_a_command_follows(config, capsys, first, seeds, said, command):
    campaign = run_campaign(replace(config, first=first, seeds=seeds), quiet)
    campaign_output.print_campaign(campaign)
    verdict, *others = capsys.readouterr().out.splitlines()
    assert verdict == said
    assert [line for line in others if line.endswith(f"  {command}")]


def test_progress_shows_how_many_runs_are_done_and_failed(config):
    class Listener(ProgressListener):
        said = ()

        def begin(self, *said, **_):
            self.said = said

        def at(self, *said):
            self.said = (*self.said[:3], *said)

    watch = Listener()
    show = campaign_output.progress_callback(watch, "campaign", config)
    show(Campaign(config, [SeedOutcome(1, "valid"), SeedOutcome(2, "unknown")]))
    assert watch.said == ("campaign", "runs", 4, 2, "unknown 1", 0)
    accepted = Campaign(config)
    accepted.series.add("unknown", [Gap(GapKind.ACCEPTED_FLAW, "it fails only because of a known flaw")])
    show(accepted)
    assert watch.said[4] == "accepted 1"


def test_a_seed_that_was_not_stored_is_run_again_with_the_options_of_its_campaign(config):
    typed = [
        "--runs",
        "9",
        "--duration",
        "1500ms",
        "--no-excuses",
        "--topic-config",
        "retention.ms=1",
        "--topic-config",
        "cleanup.policy=compact",
        "--schedule",
        "my faults.json",
        "--json",
    ]
    with commands.campaign.make_context("campaign", typed):
        line = campaign_output.replay_of(Campaign(config), SeedOutcome(5, "unknown"))
    assert line == (
        "fencepost run --mode kraft --seed 5 --duration 1.5s --schedule 'my faults.json' "
        "--topic-config retention.ms=1 --topic-config cleanup.policy=compact --strict"
    )


def test_the_json_of_a_campaign(config, capsys):
    campaign = run_campaign(replace(config, first=6, seeds=3), quiet)
    campaign_export.print_json(campaign, {})
    data = json.loads(capsys.readouterr().out)
    assert data["verdict"] == "invalid"
    assert data["digest"] == campaign.digest
    assert data["counts"] == {"valid": 2, "invalid": 1, "unknown": 0}
    assert [(violation["seed"], violation["rule"]) for violation in data["violations"]] == [
        (7, "ElectionSafety"),
        (7, "LogMatching"),
    ]
    assert data["excused"] == []
    assert (data["sought"], data["found"]) == ([], [7])
    assert data["failures"] == [{"rule": "ElectionSafety", "seeds": [7], "replay": "fencepost replay store/kraft-7"}]
    assert set(data["never"]["faults"]) == {*kinds_of("kraft"), *kinds_of_features("kraft")} - {"pause"}
    assert "LogMatching" in data["never"]["rules"]
    assert {"ElectionSafety", "ZkWriteFencing", "VerifySucceeds", "NoLostSend"}.isdisjoint(data["never"]["rules"])
    assert "REQUEST_TIMED_OUT" in data["never"]["errors"]
    assert "leader-start" in data["never"]["branches"]
