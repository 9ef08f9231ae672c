"""Campaigns that are long: their memory, their time limit, and how they are resumed."""

import json
import signal
import tracemalloc
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from workers import pool_tasks

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.cli.commands.campaign import export as campaign_export
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.cli.options import pools
from fencepost.harness.runtime.pool import NotYet, Pool, TaskResult
from fencepost.harness.search import campaign as campaigns
from fencepost.harness.search.branching.counts import BranchCounts
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import KEPT, UNLIMITED, Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.store import read_json


class InProcess(Pool):
    """Runs `trivial_seed` without any process, and notes the seeds."""

    seeds: list[int] = []  # noqa: RUF012

    def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
        InProcess.seeds = []
        for item in items:
            if isinstance(item, NotYet):  # it would wait for a lost seed until the deadline
                return
            InProcess.seeds[1:] = [item[1]]
            yield TaskResult(item, pool_tasks.trivial_seed(item))


@pytest.fixture
def config(tmp_path: Path) -> CampaignConfig:
    return CampaignConfig(SimulatedSeeds(RunSpec(seed=0)), 1, 1500, 1, tmp_path)


def run(config: CampaignConfig, progress: Callable[[Campaign], None] = lambda _: None, **options: Any) -> Campaign:
    return run_campaign(config, progress, make_pool=InProcess, **options)


def interrupt_at(done: int) -> Callable[[Campaign], None]:
    def progress(campaign: Campaign) -> None:
        if campaign.done == done:
            raise KeyboardInterrupt

    return progress


def as_json(campaign: Campaign, capsys: pytest.CaptureFixture[str]) -> dict[str, Any]:
    campaign_export.print_json(campaign, {})
    return {**json.loads(capsys.readouterr().out), "wall_seconds": 0, "resumed": 0}


@pytest.mark.soak
def test_the_output_lists_every_seed_although_few_are_kept(config, capsys):
    campaign = run(config)
    assert len(campaign.outcomes) == 2 * KEPT
    data, failing = as_json(campaign, capsys), list(range(10, 1501, 10))
    assert (data["failures"][0]["seeds"], data["found"]) == (failing, failing)
    assert (len(data["digests"]), len(data["excused"]), len(data["violations"])) == (1500, 1350, 300)
    assert len(read_json(campaign.summary)["seeds"]) == 1500
    campaign_output.print_campaign(campaign)
    text = capsys.readouterr().out
    assert all(words in text for words in ("150 of 1,500 runs", "seeds 10, 20, ", " 100 and 140 more"))
    assert not list(config.store.glob("*.journal"))


@pytest.mark.soak
def test_memory_does_not_grow_with_the_seeds(config):
    used = {}

    def measure(campaign: Campaign) -> None:
        if campaign.done in (20_000, 60_000):
            used[campaign.done] = tracemalloc.get_traced_memory()[0]

    tracemalloc.start()
    try:
        run(replace(config, seeds=60_000), measure)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert used[60_000] - used[20_000] < 1_000_000
    assert peak < 5_000_000


def test_a_resumed_campaign_has_the_results_of_an_uninterrupted_one(config, capsys):
    config = replace(config, seeds=300)
    first = run(config, interrupt_at(250))
    assert (first.can_resume, first.done) == (True, 250)
    resumed = run(config, resume=True)
    assert (resumed.resumed, InProcess.seeds) == (250, [251, 300])
    assert not list(config.store.glob("*.journal"))
    assert as_json(resumed, capsys) == as_json(run(config), capsys)


def test_a_file_that_only_has_the_name_of_a_journal_stays(config):
    config = replace(config, seeds=30)
    journal = run(config, interrupt_at(20)).journal.path
    journal.write_text("my notes")
    assert (run(config, resume=True).resumed, journal.read_text()) == (0, "my notes")


@pytest.mark.parametrize(
    ("damage", "resumed"),
    [(lambda text: text[:-5], 19), (lambda text: text.replace(b'"invalid"', b'"valid"', 1), 9), (lambda text: b"", 0)],
)
def test_a_damaged_line_and_all_after_it_are_run_again(config, damage, resumed):
    config = replace(config, seeds=30)
    journal = run(config, interrupt_at(20)).journal.path
    journal.write_bytes(damage(journal.read_bytes()))
    campaign = run(config, resume=True)
    assert (campaign.resumed, campaign.count("invalid"), campaign.done) == (resumed, 3, 30)


@pytest.mark.parametrize(("kind", "resumed"), [(GapKind.CRASH, 8), (GapKind.WORKER_DIED, 7)])
def test_a_seed_is_run_again_after_a_death_but_not_after_a_crash(config, monkeypatch, kind, resumed):
    config, real = replace(config, seeds=9), pool_tasks.trivial_seed
    monkeypatch.setattr(
        pool_tasks,
        "trivial_seed",
        lambda item: SeedOutcome(3, "unknown", gaps=[Gap(kind, "it ended")]) if item[1] == 3 else real(item),
    )
    run(config, interrupt_at(8))
    campaign = run(config, resume=True)
    assert (campaign.resumed, campaign.verdict) == (resumed, "unknown")


def test_sigterm_ends_a_campaign_as_ctrl_c_does(config):
    before = signal.signal(signal.SIGTERM, signal.SIG_IGN)
    try:
        with pools(None, 1):
            campaign = run(config, lambda _: signal.raise_signal(signal.SIGTERM))
    finally:
        signal.signal(signal.SIGTERM, before)
    assert (campaign.done, campaign.verdict, campaign.can_resume) == (1, "unknown", True)


def test_failures_beyond_the_first_are_not_stored(config, monkeypatch):
    class Unordered(InProcess):
        def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
            begun = [next(items) for _ in range(30)]
            for item in (begun[19], begun[29], *begun[:19]):
                yield TaskResult(item, replace(pool_tasks.trivial_seed(item), result=item[1] % 10 == 0 or None))

    stored = []
    monkeypatch.setattr("fencepost.harness.search.seed.store_runs", lambda config, outcome: stored.append(outcome.seed))
    campaign = run_campaign(replace(config, until_failure=True), lambda _: None, make_pool=Unordered)
    assert (stored, campaign.done, [outcome.seed for outcome in campaign.found()]) == ([20, 10], 10, [10])


def test_a_branch_that_was_not_stored_is_repeated_by_its_campaign(config, monkeypatch):
    monkeypatch.setattr("sys.argv", ["fencepost", "campaign", "--branches", "2"])
    assert [
        campaign_output.replay_of(Campaign(config), SeedOutcome(3, "unknown", branches=branches))
        for branches in (BranchCounts(), BranchCounts(Counter(controller=1), failed=1))
    ] == ["fencepost run --mode kraft --seed 3", "fencepost campaign --branches 2"]


def test_another_campaign_or_version_resumes_nothing(config, monkeypatch):
    config = replace(config, seeds=30)
    run(config, interrupt_at(20))
    assert run(replace(config, subject=SimulatedSeeds(RunSpec(seed=0, excuses=False))), resume=True).resumed == 0
    monkeypatch.setattr("fencepost.harness.search.journal.code_version", lambda: "another")
    assert run(config, resume=True).resumed == 0


def test_no_seed_starts_after_the_time_limit(config, monkeypatch):
    now = [0.0]
    monkeypatch.setattr(campaigns.time, "monotonic", lambda: now[0])
    campaign = run(replace(config, seeds=UNLIMITED, time_limit_s=8.5), lambda _: now.__setitem__(0, now[0] + 1))
    assert (campaign.done, campaign.seeds, campaign.verdict) == (9, 9, "valid")
    assert campaign.summary.name == "campaign-kraft-1-to-9.json"


def test_a_seed_that_never_ends_makes_a_limited_campaign_unknown(config):
    class LosesSeed2(InProcess):
        def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
            return (result for result in super().run(items) if result.item[1] != 2)

    campaign = run_campaign(replace(config, seeds=5, time_limit_s=60), lambda _: None, make_pool=LosesSeed2)
    assert (campaign.verdict, campaign.done) == ("unknown", 4)
    assert campaign.stopped.startswith("seed 2 had not ended")
