"""Worker pools and campaigns, with tasks that need no cluster: deaths, interrupts, refusals, and what they sum to."""

import json
import re
from dataclasses import replace

import pool_tasks
import pytest
from locations import ROOT

from fencepost.harness.cli.commands import campaign_output
from fencepost.harness.cli.commands import runs as commands
from fencepost.harness.runtime.pool import Pool
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search import campaign as campaigns
from fencepost.harness.search.campaign import Campaign, CampaignConfig, SeedOutcome, run_campaign
from fencepost.harness.search.shrinking import shrink_failures
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.errors import FencepostError, InputError, StoreError
from fencepost.histories.store import read_json
from fencepost.nemesis.schedule.reading import kinds_of


def outcomes(pool: Pool, items: list[int]) -> dict[int, object]:
    return {outcome.item: outcome.death or outcome.error or outcome.value for outcome in pool.run(iter(items))}


# --- the pool ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("jobs", [1, 3])
def test_every_item_gets_its_value(jobs):
    assert outcomes(Pool(jobs, pool_tasks.square), list(range(6))) == {n: n * n for n in range(6)}


def test_a_pool_without_items():
    assert outcomes(Pool(2, pool_tasks.square), []) == {}


def test_parts_of_an_item_come_in_order_before_its_value():
    outcomes = list(Pool(2, pool_tasks.count_up).run(iter([3, 2])))
    for number in (3, 2):
        mine = [(outcome.value, outcome.is_part) for outcome in outcomes if outcome.item == number]
        assert mine == [*((each, True) for each in range(number)), (f"counted to {number}", False)]


def test_outside_of_a_worker_a_report_goes_nowhere():
    assert pool_tasks.count_up(2) == "counted to 2"


def test_a_death_is_told_and_the_others_go_on():
    pool = Pool(2, pool_tasks.square)
    found = outcomes(pool, [1, 13, 2, 17, 3])
    assert found == {1: 1, 13: "killed by SIGKILL", 2: 4, 17: "exit code 3", 3: 9}
    assert pool.deaths == 2


def test_an_error_of_ours_comes_back():
    found = outcomes(Pool(1, pool_tasks.square), [19, 2])
    assert isinstance(found[19], InputError)
    assert found[2] == 4


def test_nothing_but_deaths_ends_the_pool():
    with pytest.raises(FencepostError, match="5 worker processes died in a row"):
        outcomes(Pool(1, pool_tasks.square), [13] * 9)


# --- campaigns --------------------------------------------------------------------------------------------------------


@pytest.fixture
def order(tmp_path, monkeypatch):
    monkeypatch.setattr(campaigns, "run_seed", pool_tasks.fake_seed)
    return CampaignConfig(RunSpec(seed=0), first=1, seeds=4, jobs=1, store=tmp_path / "store")


def quiet(campaign: Campaign) -> None:
    """Progress that nobody watches."""


def test_a_clean_campaign_is_valid(order):
    seen = []
    campaign = run_campaign(order, lambda now: seen.append(len(now.outcomes)))
    assert campaign.verdict == "valid"
    assert seen == [1, 2, 3, 4]
    assert [outcome.seed for outcome in campaign.sorted_outcomes()] == [1, 2, 3, 4]
    assert campaign.coverage().faults == {"pause": 10}
    assert list(campaign.excused_by_reason()) == ["last-replica-standing"]


def test_the_number_of_workers_changes_nothing(order):
    digests = {run_campaign(replace(order, jobs=jobs), quiet).digest for jobs in (1, 3)}
    assert len(digests) == 1


def test_failures_are_grouped_by_rule(order):
    campaign = run_campaign(replace(order, first=6, seeds=17), quiet)
    assert campaign.verdict == "invalid"
    assert {rule: [outcome.seed for outcome in failing] for rule, failing in campaign.failures_by_rule().items()} == {
        "ElectionSafety": [7, 14], "WeakIsr": [21]}


@pytest.mark.parametrize("jobs", [1, 4])
def test_until_failure_ends_at_the_lowest_failing_seed(order, jobs):
    campaign = run_campaign(replace(order, first=6, seeds=1000, jobs=jobs, until_failure=True), quiet)
    assert [outcome.seed for outcome in campaign.sorted_outcomes()] == [6, 7]
    assert campaign.stopped == "a failure was found"


def test_a_hunt_goes_on_until_a_rule_that_must_catch_the_bug_does(order):
    hunt = replace(order, first=6, seeds=1000, jobs=2, until_failure=True, sought=("WeakIsr",))
    campaign = run_campaign(hunt, quiet)
    assert {rule: [outcome.seed for outcome in failing] for rule, failing in campaign.failures_by_rule().items()} == {
        "ElectionSafety": [7, 14], "WeakIsr": [21]}
    assert campaign.stopped == "seed 21 broke WeakIsr"


def test_the_seed_that_broke_what_is_sought_is_told_in_full(order, capsys):
    campaign = run_campaign(replace(order, first=6, seeds=12, sought=("WeakIsr",)), quiet)
    late = replace(campaign.outcomes[14], violations=[*campaign.outcomes[14].violations, {
        **campaign.outcomes[14].violations[0], "rule": "WeakIsr"}])
    campaign.outcomes[14] = late
    campaign_output.print_campaign(campaign)
    text = capsys.readouterr().out
    assert "INVALID  ElectionSafety  2 seeds\n  ElectionSafety at 1.500 s\n    seed 14 is bad\n" in text
    assert "    other violations  LogMatching, WeakIsr\n  seed 14\n    replay" in text


def test_a_hunt_that_catches_nothing_says_so(order, capsys):
    hunt = replace(order, spec=RunSpec(seed=0, bugs=("KAFKA-1211",)), sought=("WeakIsr",))
    campaign = run_campaign(replace(hunt, first=6, seeds=3, until_failure=True), quiet)
    assert (campaign.verdict, campaign.found(), campaign.stopped) == ("invalid", [], None)
    campaign_output.print_end(campaign, {})
    assert "INVALID: 1 of 3 runs broke a rule (ElectionSafety): KAFKA-1211 was not caught." in capsys.readouterr().out


def test_a_dead_worker_makes_its_seed_unknown(order):
    campaign = run_campaign(replace(order, first=4, seeds=3), quiet)
    assert campaign.verdict == "unknown"
    assert campaign.outcomes[5].trouble == "its worker process died (killed by SIGKILL)"
    assert campaign.outcomes[6].verdict == "valid"
    assert campaign.deaths == 1


def test_ctrl_c_ends_with_what_there_is(order, monkeypatch):
    monkeypatch.setattr(campaigns, "run_seed", pool_tasks.interrupted_seed)
    campaign = run_campaign(replace(order, seeds=100_000, jobs=1), quiet)
    assert campaign.interrupted
    assert {1, 2} <= campaign.outcomes.keys()
    assert len(campaign.outcomes) < 100_000
    assert campaign.verdict == "unknown"


def test_workers_that_die_one_after_the_other_cost_no_outcome(order, monkeypatch):
    monkeypatch.setattr(campaigns, "run_seed", pool_tasks.dying_seed)
    campaign = run_campaign(replace(order, seeds=100, jobs=1), quiet)
    assert [outcome.verdict for outcome in campaign.sorted_outcomes()] == ["valid"] * 2 + ["unknown"] * 4
    assert (campaign.verdict, campaign.interrupted) == ("unknown", True)
    assert campaign.stopped.startswith("5 worker processes died in a row")
    assert len(read_json(campaign.summary)["seeds"]) == 6


def test_a_failure_that_cannot_be_shrunk_costs_no_report(order):
    campaign = run_campaign(replace(order, first=7, seeds=1), quiet)
    campaign.outcomes[7].run_directory = str(order.store / "gone")
    assert shrink_failures(campaign, 1.0, lambda _: None) == {}
    (line,) = campaign.unstored
    assert line.startswith("ElectionSafety at seed 7 was not shrunk: ")


def test_the_summary_holds_every_seed(order):
    campaign = run_campaign(order, quiet)
    summary = read_json(campaign.summary)
    assert [seed["seed"] for seed in summary["seeds"]] == [1, 2, 3, 4]
    assert summary["digest"] == campaign.digest
    assert summary["seeds"][0]["coverage"]["faults"] == {"pause": 1}
    assert (summary["options"]["first"], summary["options"]["spec"]["mode"]) == (1, "kraft")
    assert [path.name for path in order.store.iterdir()] == ["campaign-kraft-1-to-4.json"]


@pytest.mark.soak
def test_campaigns_of_other_options_have_summaries_of_their_own(order):
    orders = [order, *(replace(order, **change) for change in (
        {"spec": RunSpec(seed=0, duration_us=2_000_000)}, {"spec": RunSpec(seed=0, draw_from="core")},
        {"spec": RunSpec(seed=0, properties={"min.insync.replicas": "1"})}, {"keep": "all"}, {"until_failure": True}))]
    names = [run_campaign(each, quiet).summary.name for each in (*orders, *orders, replace(order, jobs=2))]
    expected = [f"campaign-kraft-1-to-4{number}.json" for number in ("", "-2", "-3", "-4", "-5", "-6")]
    assert names == [*expected, *expected, expected[0]]


def test_a_campaign_that_saw_less_leaves_the_summary_of_the_whole_one(order):
    whole = run_campaign(order, quiet)
    part = run_campaign(order, quiet, deadline=0.0)
    again = run_campaign(order, quiet)
    assert [len(read_json(each.summary)["seeds"]) for each in (whole, part)] == [4, 1]
    assert read_json(part.summary)["stopped"] == "the time limit was reached"
    assert again.summary == whole.summary != part.summary


@pytest.mark.parametrize("content", ["", "[]", '{"verdict": "valid", "seeds": []}'])
def test_a_summary_that_does_not_say_what_it_is_of_is_left_alone(order, content):
    order.store.mkdir()
    (order.store / "campaign-kraft-1-to-4.json").write_text(content)
    assert run_campaign(order, quiet).summary.name == "campaign-kraft-1-to-4-2.json"
    assert (order.store / "campaign-kraft-1-to-4.json").read_text() == content


def test_a_disk_that_is_full_at_the_end_costs_the_summary_only(order, monkeypatch, capsys):
    def full(*_):
        raise StoreError("store: no space")

    monkeypatch.setattr(campaigns, "store_campaign", full)
    campaign = run_campaign(replace(order, first=6), quiet)
    assert (campaign.verdict, campaign.summary, campaign.unstored) == ("invalid", None, ["store: no space"])
    campaign_output.print_campaign(campaign, verbose=True)
    assert f"digest     {campaign.digest}\n" in capsys.readouterr().out


def test_runs_that_could_not_be_stored_are_told_in_one_line(order):
    outcomes = {seed: SeedOutcome(seed, "invalid", unstored="store: no space") for seed in (3, 5)}
    assert Campaign(order, outcomes).unstored == ["store: no space (2 runs)"]


def test_a_store_that_cannot_be_written_is_refused_at_once(order):
    order.store.write_text("a file")
    with pytest.raises(StoreError, match="the store cannot be written"):
        run_campaign(order, quiet)


# --- what is printed --------------------------------------------------------------------------------------------------


def test_the_text_of_a_campaign(order, capsys):
    campaign = run_campaign(replace(order, first=4, seeds=20), quiet)
    campaign_output.print_campaign(campaign)
    text = capsys.readouterr().out
    assert text.startswith("INVALID: 3 of 20 runs broke a rule")
    assert re.search(r"^runs +20/20 seeds in 0:\d\d; kraft, 3 controllers, 3 brokers, 15 s each$", text, re.MULTILINE)
    assert "tolerated  1 expected loss: last-replica-standing (--verbose shows more)\n" in text
    assert "never" not in text
    assert "INVALID  ElectionSafety  2 seeds" in text
    assert "    seed 7 is bad\n    because  broker 1 was paused\n    other violations  LogMatching\n" in text
    replay = "fencepost replay store/kraft-7"
    assert f"  seed 7\n    replay   {replay}\n    explain  fencepost debug store/kraft-7\n" in text
    assert "  seed 14\n    replay   fencepost replay store/kraft-14\n" in text
    assert "UNKNOWN  seed 5: its worker process died (killed by SIGKILL)" in text
    assert "replay   fencepost run --mode kraft --seed 5\n" in text
    assert "1 worker died; new ones took over" in text
    assert f"1 of {len(kinds_of('kraft'))} kinds of fault, 19 controller failovers" in text


def test_verbose_tells_what_never_was_and_each_excused_loss(order, capsys):
    campaign = run_campaign(order, quiet)
    campaign_output.print_campaign(campaign, verbose=True)
    text = capsys.readouterr().out
    assert "tolerated  last-replica-standing: seed 4: 1 record\n" in text
    assert "         faults never injected: " in text
    assert f"digest     {campaign.digest}\nsummary    {campaign.summary}\n" in text


@pytest.mark.parametrize(("first", "seeds", "said", "command"), [
    (1, 4, "VALID: 4 runs of 15 s each, with 10 faults, broke no rule.",
     "fencepost campaign --bug KAFKA-1211 --until-failure"),
    (4, 2, "UNKNOWN: 1 of 2 runs could not be checked; no other broke a rule.",
     "fencepost run --mode kraft --seed 5"),
    (6, 2, "INVALID: 1 of 2 runs broke a rule (ElectionSafety).", "fencepost debug store/kraft-7"),
])
def test_the_verdict_comes_first_and_the_next_step_last(order, capsys, first, seeds, said, command):
    campaign = run_campaign(replace(order, first=first, seeds=seeds), quiet)
    campaign_output.print_campaign(campaign)
    campaign_output.print_end(campaign, {})
    verdict, *between, shown, reading = capsys.readouterr().out.splitlines()
    assert (verdict, shown) == (said, f"  {command}")
    assert (between[-3] == said) == said.startswith("INVALID")
    assert (ROOT / reading.partition("source tree: ")[2]).exists()


def test_a_campaign_tells_how_many_runs_are_done_and_how_many_failed(order):
    class Told(ProgressListener):
        said = ()

        def begin(self, *said, **_):
            self.said = said

        def at(self, *said):
            self.said = (*self.said[:3], *said)

    watch = Told()
    show = campaign_output.progress_callback(watch, "campaign", order.first, order.seeds)
    show(Campaign(order, {1: SeedOutcome(1, "valid"), 2: SeedOutcome(2, "unknown")}))
    assert watch.said == ("campaign", "runs", 4, 2, "unknown 1")


def test_a_seed_that_was_not_stored_is_run_again_with_the_options_of_its_campaign(order):
    typed = ["--seeds", "9", "--duration", "1500ms", "--no-excuses", "--topic-config", "retention.ms=1",
             "--topic-config", "cleanup.policy=compact", "--schedule", "my faults.json", "--json"]
    with commands.campaign.make_context("campaign", typed):
        line = campaign_output.replay_of(Campaign(order), SeedOutcome(5, "unknown"))
    assert line == ("fencepost run --mode kraft --seed 5 --duration 1.5s --schedule 'my faults.json' "
                    "--topic-config retention.ms=1 --topic-config cleanup.policy=compact --strict")


def test_the_json_of_a_campaign(order, capsys):
    campaign = run_campaign(replace(order, first=6, seeds=3), quiet)
    campaign_output.print_json(campaign, {})
    data = json.loads(capsys.readouterr().out)
    assert data["verdict"] == "invalid"
    assert data["digest"] == campaign.digest
    assert data["counts"] == {"valid": 2, "invalid": 1, "unknown": 0}
    assert [(violation["seed"], violation["rule"]) for violation in data["violations"]] == [
        (7, "ElectionSafety"), (7, "LogMatching")]
    assert data["excused"] == []
    assert (data["sought"], data["found"]) == ([], [7])
    assert data["failures"] == [
        {"rule": "ElectionSafety", "seeds": [7], "replay": "fencepost replay store/kraft-7"}]
    assert set(data["never"]["faults"]) == {*kinds_of("kraft")} - {"pause"}
    assert "REQUEST_TIMED_OUT" in data["never"]["errors"]
    assert "leader-start" in data["never"]["branches"]
