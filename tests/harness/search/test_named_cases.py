"""Campaigns of named cases: their rounds, their journal and their deadlines."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest
from workers import pool_tasks

from fencepost.harness.runtime import pool
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.cases import Case, Round, SystemInfo
from fencepost.harness.search.results import Campaign, CampaignConfig, SystemUnderTest


class Named(SystemUnderTest):
    """Each text has the cases of one round. A case does what its name begins with."""

    about = SystemInfo("named", "kraft", has_summary=False)
    is_edited = False

    def __init__(self, *rounds: str) -> None:
        self._rounds, self.known = rounds, []

    def identity(self) -> str:
        return "the same"

    def why_unknown(self) -> str:
        return "it runs in a container"

    def has_changed(self) -> bool:
        return self.is_edited

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        for names in self._rounds:
            self.known.append(list(campaign.named))
            yield Round.of("cases", [Case(name, partial(pool_tasks.named_case, name)) for name in names.split()])


Run = Callable[..., Campaign]


@pytest.fixture
def run(tmp_path: Path) -> Run:
    def resume(subject: Named, jobs: int = 1, **options: object) -> Campaign:
        config = CampaignConfig(subject, 1, 0, jobs, tmp_path, **options)
        return run_campaign(config, lambda _: None, make_pool=pool.Pool if jobs > 1 else pool.ThisProcess, resume=True)

    return resume


def test_a_round_knows_all_results_of_the_one_before(run: Run) -> None:
    campaign = run(subject := Named("valid-1 valid-2", "invalid"), jobs=2)
    assert (subject.known, campaign.verdict, campaign.resume_warning) == ([[], ["valid-1", "valid-2"]], "invalid", None)


def test_cases_are_resumed_by_name_and_an_earlier_failure_is_never_left_out(run: Run) -> None:
    assert run(Named("invalid valid-1 valid-2"), time_limit_s=0).can_resume
    campaign = run(Named("valid-1 valid-2 invalid"), time_limit_s=0)
    assert (campaign.verdict, campaign.resumed, list(campaign.named)) == ("invalid", 1, ["valid-1", "invalid"])
    assert "container" in campaign.resume_warning


def test_a_round_with_a_share_of_the_time_keeps_its_earlier_results_and_lets_the_next_run(run: Run) -> None:
    class Sharing(Named):
        def rounds(self, campaign: Campaign) -> Iterator[Round]:
            first, second = super().rounds(campaign)
            yield from (first._replace(share=0.5), second)

    run(Named("invalid valid-1"), time_limit_s=0)
    assert list(run(Sharing("valid-1 invalid", "valid-2 valid-3"), time_limit_s=0).named) == ["invalid", "valid-2"]


def test_an_unknown_case_runs_again(run: Run) -> None:
    run(Named("unknown valid"), time_limit_s=0)
    assert run(Named("unknown valid")).resumed == 0


def test_nothing_is_resumed_of_a_program_that_was_edited_meanwhile(run: Run) -> None:
    subject = Named("valid-1 valid-2")
    subject.is_edited = True
    assert not run(subject, time_limit_s=0).can_resume
    assert run(Named("valid-1 valid-2")).resumed == 0


def test_a_slow_case_does_not_hold_up_a_failure(run: Run) -> None:
    assert list(run(Named("slow invalid valid"), jobs=2, until_failure=True).named) == ["invalid"]


def test_a_case_that_misses_its_deadline_is_unknown_by_itself(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pool, "_OVERDUE_CLEANUP_S", 2)
    campaign = run(Named("asleep frozen valid"), jobs=2)
    assert [one.verdict for one in campaign.named.values()] == ["unknown", "unknown", "valid"]
    asleep, frozen = sorted(tmp_path.glob("overdue-*/stacks-and-logs.txt"))
    assert str(asleep.parent) in campaign.named["asleep"].reason
    assert ("its last line" in asleep.read_text(), "in named_case" in frozen.read_text()) == (True, True)
