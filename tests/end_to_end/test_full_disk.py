"""If the disk is full, the run is not stored, but its verdict, violations and exit code are still reported."""

import errno
import json
import os
from pathlib import Path

import pytest
from small_runs.power_loss import SMALL_SPEC
from suite.command_line import Command, in_process

from fencepost.harness.judging import run as runs
from fencepost.harness.property.cluster.fixture import ClusterFailure, ClusterRun
from fencepost.harness.property.context import context
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.search.hunt import _result_of
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.shrinking import shrink_failures
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.tools.advice.compare import plot
from fencepost.histories import store
from fencepost.histories.errors import StoreError
from fencepost.model.bugs.catalogue import find_bug

WHY = "the run cannot be stored: No space left on device; give another directory with --store"


@pytest.fixture
def stored_run(tmp_path: Path) -> Path:
    return store_run(runs.run(SMALL_SPEC), tmp_path / "before")


@pytest.fixture
def full_disk(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Files can be made, but nothing can be written into them."""

    def refuse(*_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(store, "_to_disk", refuse)
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.mark.usefixtures("full_disk")
def test_a_run_is_reported_with_its_exit_code(fencepost: Command) -> None:
    Path("small.json").write_text(json.dumps(SMALL_SPEC.to_data()))
    arguments = ["run", "--seed", "1", "--no-excuses", "--schedule", "small.json"]
    code, out, err = fencepost(*arguments)
    assert (code, err) == (1, f"fencepost: store: {WHY}\n")
    assert "INVALID  LeaderCompleteness" in out
    assert f"  replay   fencepost {' '.join(arguments)}\n" in out
    assert "--at violation" not in out
    code, out, err = fencepost(*arguments, "--json")
    data = json.loads(out)
    assert (code, data["verdict"], data["run_directory"], data["unstored"]) == (1, "invalid", None, f"store: {WHY}")
    assert list(Path("store").iterdir()) == []


@pytest.mark.soak
def test_a_shrunk_run_is_reported(stored_run: Path, full_disk: None, fencepost: Command) -> None:
    arguments = ("shrink", stored_run, "--budget", "1s", "--jobs", 1, "--store", "store")
    code, out, err = fencepost(*arguments)
    assert (code, err) == (0, f"fencepost: store: {WHY}\n")
    assert "\n  shrunk   " in out
    assert "replay" not in out
    data = json.loads(fencepost(*arguments, "--json")[1])
    assert (data["run_directory"], data["unstored"]) == (None, f"store: {WHY}")


@pytest.mark.soak
def test_a_comparison_is_reported_if_its_plot_cannot_be_written(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def refuse(*_: object) -> None:
        raise StoreError("--plot figure.png: cannot be written: No space left on device")

    monkeypatch.setattr(plot, "check_plot", lambda _: None)
    monkeypatch.setattr(plot, "draw", refuse)
    arguments = ("compare", "--partitions", "5", "--what", "broker-crash", "--jobs", 1)
    code, out, err = fencepost(*arguments, "--plot", tmp_path / "figure.png")
    assert (code, "broker" in out) == (0, True)
    assert err.splitlines()[-1] == "fencepost: --plot figure.png: cannot be written: No space left on device"


@pytest.mark.usefixtures("full_disk")
def test_a_failing_test_reports_its_violation(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(context, "store", tmp_path / "kept")
    cluster_run = ClusterRun(runs.run(SMALL_SPEC), "test_kafka.py::test_power")
    with pytest.raises(ClusterFailure) as caught:
        cluster_run.assert_valid()
    first, *_, last = str(caught.value).splitlines()
    assert first.startswith("INVALID  LeaderCompleteness")
    assert last == f"  {tmp_path / 'kept'}: {WHY.replace('--store', '--fencepost-store')}"


@pytest.mark.usefixtures("full_disk")
@pytest.mark.soak
def test_a_campaign_goes_on_and_shrinks_what_it_could_not_store(tmp_path: Path) -> None:
    order = CampaignConfig(SimulatedSeeds(SMALL_SPEC), 0, 1, 1, tmp_path, sought=("LeaderCompleteness",))
    outcome = simulate_seed(order, 0)
    assert (outcome.verdict, outcome.run_directory, outcome.unstored) == ("invalid", None, f"{tmp_path}: {WHY}")
    campaign = Campaign(order, [outcome])
    (shrunk,) = shrink_failures(campaign, 1.0, lambda _: None).values()
    assert (shrunk.rule, shrunk.unstored) == ("LeaderCompleteness", f"{tmp_path}: {WHY}")
    hunted = _result_of(find_bug("KAFKA-1211", "kraft"), campaign, 1.0, lambda _: None)
    assert (hunted.rule, hunted.interrupted) == ("LeaderCompleteness", False)
    assert hunted.unstored == (f"{tmp_path}: {WHY} (1 run)", f"{tmp_path}: {WHY}")
