"""Soaks and the log from which they resume."""

import json
import re
import shutil
import subprocess

import pytest
from suite.command_line import in_process
from workers import pool_tasks

from fencepost import __version__
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.search import campaign as campaigns
from fencepost.harness.search import soak as soaks
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError, StoreError


@pytest.fixture
def session(tmp_path, monkeypatch):
    """Return a function that soaks a number of fake seeds and returns the batches."""
    monkeypatch.setattr(campaigns, "run_case", pool_tasks.fake_seed)
    monkeypatch.setattr(soaks, "BATCH_SEEDS", 2)
    monkeypatch.setattr(soaks, "FIRST_SEED", 1)

    def soak(seeds, mode="kraft", progress=lambda campaign: None, duration_us=30_000_000):
        before = soaks.read_ledger(soak.ledger)
        spec = RunSpec(0, mode, duration_us=duration_us)
        config = CampaignConfig(SimulatedSeeds(spec), soaks.next_seed(before, mode), seeds, 1, tmp_path / "store")
        soaks.soak(soak.ledger, config, progress)
        return soaks.read_ledger(soak.ledger).batches[len(before.batches) :]

    soak.ledger = tmp_path / "ledger" / "soak.jsonl"
    return soak


def test_a_later_soak_continues_after_the_last_seed(session):
    assert [(batch.first, batch.seeds) for batch in session(3)] == [(1, 2), (3, 1)]
    assert [(batch.first, batch.seeds) for batch in session(2)] == [(4, 2)]
    assert [(batch.first, batch.seeds) for batch in session(1, "zk")] == [(1, 1)]
    assert soaks.next_seed(soaks.read_ledger(session.ledger), "kraft") == 6


@pytest.mark.parametrize(("first", "begins"), [(0, 0), (1, 4), (3, 4), (4, 4), (900, 900)])
def test_a_soak_with_a_seed_skips_only_the_logged_seeds_from_there(session, first, begins):
    session(3)
    assert soaks.next_seed(soaks.read_ledger(session.ledger), "kraft", first) == begins
    assert soaks.next_seed(soaks.read_ledger(session.ledger), "zk", first) == first


@pytest.mark.parametrize(("seeds", "begins"), [(1, 0), (2, 4)])
def test_a_soak_does_not_run_into_logged_seeds(session, seeds, begins):
    session(3)
    assert soaks.next_seed(soaks.read_ledger(session.ledger), "kraft", 0, seeds) == begins


def test_verdicts_are_summed_by_mode_commit_and_duration(session):
    session(8)
    batches = soaks.read_ledger(session.ledger).batches
    (total,) = soaks.totals(batches)
    assert (total.mode, total.commit, total.duration_us) == ("kraft", soaks.current_commit(), 30_000_000)
    assert sum(total.verdicts.values()) == 8
    failing = [seed for batch in batches for seed in batch.failing]
    assert len(failing) == total.verdicts["invalid"] + total.verdicts["unknown"] > 0
    assert (total.excused, total.unnoted) == ({"last-replica-standing": 1}, 0)


def test_the_log_records_the_duration(session):
    session(2)
    session(2, duration_us=5_000_000)
    lines = [json.loads(line) for line in session.ledger.read_text().splitlines()]
    assert [line["duration_us"] for line in lines] == [30_000_000, 5_000_000]
    del lines[0]["duration_us"]
    session.ledger.write_text("".join(json.dumps(line) + "\n" for line in lines))
    sums = soaks.totals(soaks.read_ledger(session.ledger).batches)
    assert [total.duration_us for total in sums] == [30_000_000, 5_000_000]


def test_a_log_without_expected_losses_is_read(session):
    session(4)
    lines = [json.loads(line) for line in session.ledger.read_text().splitlines()]
    del lines[0]["excused"]
    session.ledger.write_text("".join(json.dumps(line) + "\n" for line in lines))
    sums = soaks.totals(soaks.read_ledger(session.ledger).batches)
    assert "losses by design 1 (1 x last-replica-standing; not recorded for 2 seeds)" in sums[0].words()


def test_an_interrupted_batch_is_run_again(session):
    def interrupt(campaign):
        if 3 in campaign.outcomes:
            raise KeyboardInterrupt

    assert [batch.first for batch in session(6, progress=interrupt)] == [1]
    assert [batch.first for batch in session(2)] == [3]


def line(**changes):
    return json.dumps({"commit": "x", "mode": "kraft", "first": 1, "seeds": 2, "verdicts": {"valid": 2}, **changes})


@pytest.mark.parametrize(
    "wrong",
    [
        "{",
        "[]",
        "",
        '{"commit": "x"}',
        line(first="1"),
        line(first=True),
        line(seeds=-1),
        line(verdicts={"valid": "x"}),
        line(verdicts=[]),
        line(mode=["kraft"]),
        line(mode="raft"),
        line(commit=3),
        line(failing=["7"]),
        line(failing=7),
        line(digest=None),
        line(excused=[1]),
        line(excused={"why": 0.5}),
        line(format=2),
    ],
)
def test_a_file_that_is_not_a_soak_log_is_refused(session, wrong):
    session.ledger.parent.mkdir()
    session.ledger.write_text(f"{line()}\n{wrong}\n")
    with pytest.raises(InputError, match=r"soak\.jsonl line 2: "):
        session(2)


@pytest.mark.parametrize("later", [{}, {"format": 1}, {"a_later_field": [1]}])
def test_a_line_with_an_invalid_field_is_refused(session, later):
    session.ledger.parent.mkdir()
    session.ledger.write_text(line(**later) + "\n")
    assert [batch.first for batch in session(1)] == [3]


def test_a_complete_last_line_without_a_newline_is_kept(session):
    session(2)
    session.ledger.write_text(session.ledger.read_text().rstrip("\n"))
    assert [batch.first for batch in session(2)] == [3]
    ledger = soaks.read_ledger(session.ledger)
    assert ([batch.first for batch in ledger.batches], ledger.torn) == ([1, 3], None)


@pytest.mark.parametrize("left", [1, 40, -2])
def test_a_torn_last_line_is_left_out_and_its_seeds_are_run_again(session, left):
    session(4)
    first, second = session.ledger.read_text().splitlines(keepends=True)
    session.ledger.write_text(first + second[:left])
    ledger = soaks.read_ledger(session.ledger)
    assert ([batch.first for batch in ledger.batches], ledger.torn) == ([1], f"{session.ledger} line 2")
    assert [batch.first for batch in session(2)] == [3]
    assert session.ledger.read_text() == first + second


@pytest.mark.parametrize("text", ["my notes", "{", '{"name": "mine"', '{"name": "mine"}'])
def test_another_file_is_not_taken_for_a_torn_log(session, text):
    session.ledger.parent.mkdir(exist_ok=True)
    session.ledger.write_text(text)
    with pytest.raises(InputError, match="not a line of a soak log"):
        session(1)
    assert session.ledger.read_text() == text


def test_an_unwritable_log_is_reported(session):
    session.ledger.parent.write_text("")
    with pytest.raises((StoreError, InputError), match="ledger"):
        session(1)


def test_the_command_prints_the_totals(session, monkeypatch, capsys, tmp_path):
    fencepost = in_process(monkeypatch, capsys)
    arguments = ("soak", "--runs", 2, "--jobs", 1, "--log", session.ledger, "--store", tmp_path / "store")
    code, out, _ = fencepost(*arguments, "--json")
    assert code == 0
    data = json.loads(out)
    assert data["done"] == 2
    commit = soaks.current_commit()
    assert data["interrupted"] is None
    assert data["ledger"] == [
        {
            "mode": "kraft",
            "commit": commit,
            "duration_us": 30_000_000,
            "valid": 2,
            "invalid": 0,
            "unknown": 0,
            "excused": {},
            "unnoted": 0,
        }
    ]
    session.ledger.write_text(session.ledger.read_text() + '{"comm')
    _, out, err = fencepost(*arguments)
    assert err == (
        f"fencepost: {session.ledger} line 2: this line is incomplete and is ignored; its seeds are run again\n"
    )
    assert out == (
        f"kraft  {commit:<14} 30 s   4 seeds   valid 4   invalid 0   unknown 0   losses by design 1 "
        "(1 x last-replica-standing)\n"
    )


@pytest.mark.parametrize(
    ("last", "code", "words"),
    [
        (4, 2, "by design  1 finding because the last in-sync replica lost unsynced data"),
        (7, 1, "ElectionSafety at 1.500 s: seed 7 is bad"),
    ],
)
def test_the_results_of_an_interrupted_batch_are_printed(session, monkeypatch, capsys, tmp_path, last, code, words):
    def interrupting(*_):
        def show(campaign):
            if last in campaign.outcomes:
                raise KeyboardInterrupt

        return show

    monkeypatch.setattr(campaign_output, "progress_callback", interrupting)
    monkeypatch.setattr(soaks, "BATCH_SEEDS", 100)
    fencepost = in_process(monkeypatch, capsys)
    arguments = ("soak", "--runs", 100, "--jobs", 1, "--log", session.ledger, "--store", tmp_path / "store")
    exit_code, out, _ = fencepost(*arguments)
    assert exit_code == code
    assert words in out
    assert f"ended early: interrupted after {last} of 100 seeds" in out
    assert "interrupted: 0 of 100 seeds are in the log" in out
    assert not session.ledger.exists()
    exit_code, out, _ = fencepost(*arguments, "--json")
    data = json.loads(out)
    assert (exit_code, data["done"], data["interrupted"]["seeds"]) == (code, 0, last)
    assert (7 in data["interrupted"]["failing"]) == (code == 1)


@pytest.mark.parametrize(("seeds", "code"), [(2, 0), (4, 2), (8, 2)])
def test_a_log_that_becomes_unwritable_loses_only_one_line(session, monkeypatch, capsys, tmp_path, seeds, code):
    def full(*_):
        raise StoreError("soak.jsonl: the soak log cannot be written: No space left on device")

    monkeypatch.setattr(soaks, "_append", full)
    arguments = ("soak", "--runs", seeds, "--jobs", 1, "--log", session.ledger, "--store", tmp_path / "store")
    exit_code, out, err = in_process(monkeypatch, capsys)(*arguments)
    assert exit_code == code
    assert re.search(rf"2/{seeds} seeds in 0:\d\d; kraft, \d( to \d)? brokers, 30 s simulated each", out)
    assert f"ended early: 0 of {seeds} seeds are in the log" in out
    assert err == "fencepost: soak.jsonl: the soak log cannot be written: No space left on device\n"
    assert [batch.first for batch in soaks.read_ledger(session.ledger).batches] == []


@pytest.mark.skipif(shutil.which("git") is None, reason="needs git")
@pytest.mark.parametrize(("inside", "is_ours"), [("harness/search", True), ("venv/fencepost/harness/search", False)])
def test_the_commit_is_the_projects_own(tmp_path, monkeypatch, inside, is_ours):
    for arguments in (
        ["init", "-q"],
        ["-c", "user.name=x", "-c", "user.email=x@example.org", "commit", "-q", "--allow-empty", "-m", "theirs"],
    ):
        subprocess.run(["git", "-C", str(tmp_path), *arguments], check=True)
    (tmp_path / inside).mkdir(parents=True)
    monkeypatch.setattr(soaks, "__file__", str(tmp_path / inside / "soak.py"))
    assert (soaks.current_commit() != __version__) == is_ours
