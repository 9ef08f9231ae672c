"""The page of a campaign: its data, its size, the commands that write it, and a browser's way to a failing run."""

import json
import re
import shutil
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from suite.browser import tab
from suite.command_line import in_process
from suite.locations import FORMAT_1, ROOT

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind, Count
from fencepost.harness.results.report.campaign.fencing_checks import UNKNOWN_CHECK, describe_check
from fencepost.harness.results.report.campaign.files import rewrite_campaign_page
from fencepost.harness.results.report.campaign.summary import FailureGroup, Overview, SeedResult
from fencepost.harness.results.report.store_server import store_page
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.errors import InputError

WIDTHS = (1280, 390)
MARKUP = "</script><b id=markup>"
ZOMBIE = ("campaign", "--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL", "--seed", "1", "--runs", "1")


def data_of(page: Path) -> dict[str, Any]:
    return json.loads(re.findall('id="data">(.*?)</script>', page.read_text())[0])


def page_of(store: Path, **fields: Any) -> Path:
    summary = store / "campaign-kraft-0-to-0.json"
    summary.write_text(json.dumps({"verdict": "valid", "seeds": [{"seed": 0, "verdict": "valid"}], **fields}))
    return rewrite_campaign_page(summary)


@pytest.mark.parametrize(
    ("checks", "challenges", "status"),
    [
        (Checks(5), 2, "held"),
        (Checks(5), 0, "not tried"),
        (Checks(0, skipped=Counter({"outside-the-core": 3})), 2, "not tried"),
        (Checks(5, violated=1), 2, "violated"),
        (Checks(), 2, "unknown"),
    ],
)
def test_only_an_invariant_that_could_have_broken_has_held(
    tmp_path: Path, checks: Checks, challenges: int, status: str
) -> None:
    claim = Claim(
        ClaimKind.EPOCH_FENCING, rules={"EpochFencing": checks}, counts=Counter({Count.CHALLENGES: challenges})
    )
    data = data_of(page_of(tmp_path, claims=[claim.to_json()]))
    assert [card["status"] for card in data["invariants"]] == ["not checked", status, *["not checked"] * 2]
    assert ("held" in str(data["invariants"])) == (status == "held")
    assert ("epoch fencing" in str(data["untried"])) == (status == "not tried")
    assert "outside-the-core" not in str(data)
    assert all(rule["statement"] for rule in data["rules"])


def test_transactions_have_not_held_if_there_was_none(tmp_path: Path) -> None:
    for committed, status in ((0, "not tried"), (1, "held")):
        counts = Counter({Count.CHALLENGES: 1, Count.COMMITTED: committed})
        claim = Claim(ClaimKind.TRANSACTIONS, confirmed=5, counts=counts)
        assert data_of(page_of(tmp_path, claims=[claim.to_json()]))["others"][-1]["status"] == status


def test_the_campaign_page_has_a_card_for_linearizability(tmp_path: Path) -> None:
    counts = Counter({Count.LINEARIZED_OPERATIONS: 12, Count.LINEARIZED_KEYS: 3})
    claim = Claim(ClaimKind.METADATA_CONSISTENCY, confirmed=5, counts=counts)
    (card,) = data_of(page_of(tmp_path, claims=[claim.to_json()]))["others"]
    assert (card["title"], card["status"]) == ("linearizability", "held")
    assert card["evidence"] == ["held for 12 operations on 3 keys"]


def test_every_fencing_check_of_the_model_has_a_sentence() -> None:
    names = [
        ".".join([*path.relative_to(ROOT / "model").with_suffix("").parts, method])
        for path in (ROOT / "model").rglob("*.py")
        for method in re.findall(r"@fencing_check\s+def (\w+)", path.read_text("utf-8"))
    ]
    assert names
    assert [name for name in names if describe_check(name) == UNKNOWN_CHECK] == []


@pytest.mark.parametrize("failing", [range(7777, 7778), range(10_000)])
def test_ten_thousand_seeds_give_a_small_page_that_hides_no_failure(tmp_path: Path, failing: range) -> None:
    seeds = [{"seed": seed, "verdict": "invalid" if seed in failing else "valid"} for seed in range(10_000)]
    page = page_of(tmp_path, verdict="invalid", seeds=seeds)
    assert page.stat().st_size < 200_000
    data = data_of(page)
    assert data["grid"]["squares"][777]["state"] == "invalid"
    assert data["grid"]["totals"]["invalid"] == data["failures"][0]["total"] == len(failing)


def test_a_summary_of_an_earlier_release_gets_its_failures_from_the_runs(tmp_path: Path) -> None:
    shutil.copytree(FORMAT_1 / "kraft-1", tmp_path / "kraft-1")
    seeds = [{"seed": 1, "verdict": "invalid", "run_directory": "moved/kraft-1"}]
    (failure,) = data_of(page_of(tmp_path, verdict="invalid", seeds=seeds))["failures"]
    assert f'"{failure["title"]}"' in (tmp_path / "kraft-1" / "results.json").read_text()


@pytest.mark.parametrize(
    "damage", [{"seeds": 3}, {"verdict": "fine"}, {"overview": {}}, {"claims": [1]}, {"format": 2}]
)
def test_a_damaged_or_newer_summary_is_refused(tmp_path: Path, damage: dict[str, Any]) -> None:
    with pytest.raises(InputError, match=r"not the summary of a campaign|upgrade Fencepost"):
        page_of(tmp_path, **damage)


def test_a_file_of_the_user_is_not_replaced(tmp_path: Path) -> None:
    (tmp_path / "campaign-kraft-0-to-0.html").write_text("mine")
    with pytest.raises(InputError, match="not a report that Fencepost wrote"):
        page_of(tmp_path)


def test_report_shows_a_campaign_that_has_stored_no_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    page = page_of(tmp_path)
    page.unlink()
    assert in_process(monkeypatch, capsys)("report", "--store", tmp_path)[1] == f"page     {page}\n"
    assert page.is_file()


@pytest.mark.soak
def test_a_browser_goes_from_the_page_to_a_failing_run_at_both_widths(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    command, store = in_process(monkeypatch, capsys), tmp_path / "a store"
    code, printed, _ = command(*ZOMBIE, "--budget", "1s", "--jobs", "1", "--store", store)
    (page,) = store.glob("*.html")
    assert code == 1
    assert str(page) in printed
    written = data_of(page)
    assert "active controller" in written["faults"]["roles"]
    assert written["failovers"]["rows"]
    assert written["failures"][0]["faults"]
    page.unlink()
    command("report", page.with_suffix(".json"))
    assert data_of(page) == written
    (listing := tmp_path / "list.html").write_text(store_page(store, {run.name: run for run in store.glob("zk-*")}))
    with tab(tmp_path / "profile") as browser:
        for width in WIDTHS:
            browser.open(page.as_uri(), width)
            assert browser.value("document.querySelector('h2').textContent") == "Failures, by cause"
            assert browser.overflow() == 0
            browser.follow("a.open")
            assert browser.value("document.querySelector('h1').textContent").startswith("INVALID EpochFencing")
            assert browser.overflow() == 0
            browser.open(listing.as_uri(), width)
            assert browser.overflow() == 0
        assert browser.errors == []


@pytest.mark.soak
def test_the_names_of_topics_rules_and_plugins_stay_text(tmp_path: Path) -> None:
    violation = ReportedViolation(f"rule {MARKUP}", "", f"topic {MARKUP}{'x' * 249}", 0)
    failure = FailureGroup(violation.rule, 1, [SeedResult(MARKUP, "invalid")], violation, faults=[MARKUP])
    overview = Overview(MARKUP, [f"Plugin: {MARKUP}"], failures=[failure], faults={MARKUP: {"client": 1}})
    claim = Claim(ClaimKind.USER_RULE, MARKUP, {MARKUP: Checks(1, 1)})
    page = page_of(tmp_path, overview=overview.to_data(), claims=[claim.to_json()])
    with tab(tmp_path / "profile") as browser:
        browser.open(page.as_uri(), min(WIDTHS))
        for name in ("rule", "topic", "Plugin:"):
            assert f"{name} {MARKUP}" in browser.value("document.body.innerText")
        assert browser.value("document.querySelectorAll('#markup').length") == 0
        assert browser.overflow() == 0
        assert browser.errors == []
