"""Campaigns on a real Dask cluster give the results of the local pool."""

import json
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import in_process
from workers import number_tasks, pool_tasks

from fencepost.harness.runtime import dask_cluster
from fencepost.harness.runtime.dask_cluster import DaskCluster
from fencepost.harness.search import campaign as campaigns
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import FencepostError, InputError
from fencepost.model.configuration.shape import Shape

pytest.importorskip("distributed")
from workers.dask_processes import DaskProcesses

SMALL = RunSpec(seed=0, duration_us=1_000_000, shape=Shape(1, 1, 1))


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DaskProcesses]:
    with closing(DaskProcesses(tmp_path_factory.mktemp("dask"))) as processes:
        processes.add_workers(2)
        yield processes


@pytest.fixture
def own(tmp_path: Path) -> Iterator[DaskProcesses]:
    with closing(DaskProcesses(tmp_path)) as processes:
        yield processes


def connect(processes: DaskProcesses) -> AbstractContextManager[DaskCluster]:
    return DaskCluster.connect(processes.address, 1, pool_tasks.version_from_environment, print)


def quiet(campaign: Campaign) -> None:
    """Ignore progress."""


def test_a_failure_is_stored_where_the_command_runs(shared, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    fencepost = in_process(monkeypatch, capsys)
    options = (
        "campaign",
        "--branches=0",
        "--bug",
        "VOTE-NOT-FSYNCED",
        "--duration",
        "1s",
        "--clients",
        1,
        "--until-failure",
        "--no-shrink",
        "--json",
    )
    code, out, _ = fencepost(*options, "--dask", shared.address)
    remote = json.loads(out)
    assert code == 1
    assert (tmp_path / remote["violations"][0]["run_directory"] / "report.html").is_file()
    assert not list(Path(shared.scheduler.args[-1]).parent.glob("worker-*/store"))
    local = json.loads(fencepost(*options, "--jobs", 1)[1])
    assert [remote[name] for name in ("digests", "violations", "found")] == [
        local[name] for name in ("digests", "violations", "found")
    ]


def test_an_error_of_a_task_arrives_as_locally(shared):
    with connect(shared) as cluster:
        results = {result.item: result for result in cluster.pool(1, number_tasks.square).run(iter([19, 2]))}
    assert (results[2].value, str(results[19].error)) == (4, "19 is refused")


def test_a_large_cluster_gets_several_items_in_a_task_unless_they_are_slow(shared, monkeypatch):
    monkeypatch.setattr("fencepost.harness.runtime.dask_cluster._THREADS_PER_ITEM", 1)
    with connect(shared) as cluster:
        tasks, submit = [], cluster.client.map
        monkeypatch.setattr(
            cluster.client,
            "map",
            lambda function, calls, **options: tasks.append(len(calls)) or submit(function, calls, **options),
        )
        for item_s, items, wanted in (
            (0.7, range(16, 32), [8]),
            (60, range(16, 25), [8, 1]),
            (0.7, range(18, 21), [3]),
        ):
            cluster.item_s[number_tasks.square], tasks[:] = item_s, []
            items = [item if item == 19 else 2 for item in items]
            results = list(cluster.pool(1, number_tasks.square).run(iter(items)))
            assert sorted((result.item, result.value) for result in results) == [(2, 4)] * (len(items) - 1) + [
                (19, None)
            ]
            assert tasks == wanted


def test_a_worker_with_another_version_is_refused(shared, monkeypatch):
    with connect(shared) as cluster:
        monkeypatch.setenv("PRETENDED_VERSION", "version 2")
        with pytest.raises(InputError, match="a worker that has joined has version 1, but this command has version 2"):
            list(cluster.pool(1, number_tasks.square).run(iter([2])))
    with pytest.raises(InputError, match=r"the worker tcp://127\.0\.0\.1:\d+ has version 1"), connect(shared):
        pass


def test_ctrl_c_cancels_the_outstanding_tasks(shared, tmp_path, monkeypatch):
    def interrupt(campaign: Campaign) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(campaigns, "run_case", pool_tasks.trivial_seed)
    with connect(shared) as cluster:
        campaign = run_campaign(
            CampaignConfig(SimulatedSeeds(SMALL), 1, 10**6, 1, tmp_path), interrupt, make_pool=cluster.pool
        )
        assert campaign.interrupted
        for _ in range(600):
            if not (left := cluster.client.who_has() or any(cluster.client.processing().values())):
                break
            time.sleep(0.05)
    assert not left


@pytest.mark.soak
@pytest.mark.parametrize("is_frozen_first", [True, False])
def test_a_frozen_worker_is_named_and_the_others_take_over(own, tmp_path, monkeypatch, capsys, is_frozen_first):
    monkeypatch.setattr(dask_cluster, "_SILENCE_S", 5.0)
    own.add_workers(2)
    config = CampaignConfig(SimulatedSeeds(SMALL), 0, 6, 1, tmp_path)
    if is_frozen_first:
        own.workers[0].send_signal(signal.SIGSTOP)
    with connect(own) as cluster:
        own.workers[0].send_signal(signal.SIGSTOP)
        remote = run_campaign(config, quiet, make_pool=cluster.pool)
        assert (remote.digest, remote.workers) == (run_campaign(config, quiet).digest, 1)
        assert f"the worker {min(cluster.frozen)} is frozen" in capsys.readouterr().out
        own.workers[1].send_signal(signal.SIGSTOP)
        with pytest.raises(FencepostError, match=r"is frozen .*, and so are all others"):
            run_campaign(config, quiet, make_pool=cluster.pool)


@pytest.mark.soak
def test_a_worker_that_is_killed_costs_only_time(shared, tmp_path):
    def kill_one(campaign: Campaign) -> None:
        if campaign.done >= 1 and shared.workers[0].poll() is None:
            shared.kill(shared.workers[0])

    config = CampaignConfig(SimulatedSeeds(SMALL, branches=1), 0, 12, 1, tmp_path)
    with connect(shared) as cluster:
        remote = run_campaign(config, kill_one, make_pool=cluster.pool)
    assert shared.workers[0].poll() is not None
    local = run_campaign(config, quiet)
    assert (remote.done, remote.digest, remote.branches, remote.refusals) == (
        12,
        local.digest,
        local.branches,
        local.refusals,
    )
    stored, returned = (
        json.loads(json.dumps([outcome.to_data() for outcome in outcomes]))
        for outcomes in (remote.journal.read(), remote.outcomes.values())
    )
    assert stored == returned


def test_a_lost_scheduler_leaves_the_results_so_far(shared, tmp_path, monkeypatch):
    """This test is the last that uses the shared cluster."""

    def kill_scheduler(campaign: Campaign) -> None:
        if campaign.done >= 5 and shared.scheduler.poll() is None:
            shared.kill(shared.scheduler)

    monkeypatch.setattr(campaigns, "run_case", pool_tasks.trivial_seed)
    with connect(shared) as cluster:
        campaign = run_campaign(
            CampaignConfig(SimulatedSeeds(SMALL), 1, 10**6, 1, tmp_path), kill_scheduler, make_pool=cluster.pool
        )
    assert campaign.done >= 5
    assert (campaign.interrupted, campaign.can_resume) == (True, True)
    assert "the connection to the scheduler was lost" in campaign.stopped


@pytest.mark.soak
def test_a_seed_that_always_kills_its_worker_is_unknown(own, tmp_path, monkeypatch):
    own.add_workers(1, "--nanny")
    monkeypatch.setattr(campaigns, "run_case", pool_tasks.fake_seed)
    with connect(own) as cluster:
        campaign = run_campaign(CampaignConfig(SimulatedSeeds(SMALL), 3, 4, 1, tmp_path), quiet, make_pool=cluster.pool)
    assert [outcome.verdict for outcome in campaign.all_outcomes()] == ["valid", "valid", "unknown", "valid"]
    assert campaign.outcomes[5].reason == "its worker process died (every time that Dask ran it)"


@pytest.mark.soak
def test_a_local_cluster_gives_the_local_digest(tmp_path):
    config = CampaignConfig(SimulatedSeeds(SMALL), 0, 4, 1, tmp_path)
    with DaskCluster.connect("local", 1, pool_tasks.version_from_environment, print) as cluster:
        assert cluster.client.scheduler.address.startswith("tcp://127.0.0.1:")
        remote = run_campaign(config, quiet, make_pool=cluster.pool)
    assert remote.digest == run_campaign(replace(config, jobs=2), quiet).digest


def test_an_unreachable_scheduler_is_one_line(tmp_path, monkeypatch, capsys):
    import dask.config

    with socket.socket() as unused, dask.config.set({"distributed.comm.timeouts.connect": "200ms"}):
        unused.bind(("127.0.0.1", 0))
        address = f"tcp://127.0.0.1:{unused.getsockname()[1]}"
        code, _, err = in_process(monkeypatch, capsys)("campaign", "--dask", address, "--store", tmp_path)
    assert (code, err.count("\n")) == (254, 1)
    assert err.startswith(f"fencepost: --dask {address}: the scheduler cannot be reached")


@pytest.mark.soak
def test_tls_without_settings_is_one_line(tmp_path):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        address = f"tls://127.0.0.1:{unused.getsockname()[1]}"
        ended = subprocess.run(
            [sys.executable, "-m", "fencepost", "campaign", "--dask", address],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            check=False,
        )
    assert (ended.returncode, ended.stderr.count("\n")) == (254, 1)


@pytest.mark.parametrize("address", ["", "scheduler", "http://host:1", "tcp://user:secret@host:1"])
def test_a_malformed_address_is_refused(address):
    with pytest.raises(InputError, match="give the sched") as refusal, DaskCluster.connect(address, 1, str, print):
        pass
    assert "secret" not in str(refusal.value)


def test_dask_is_not_imported_without_the_option():
    program = (
        "import sys; from fencepost.harness.cli import entry, options; import fencepost.harness.search.soak\n"
        "with options.pools(None, 1): sys.exit(bool({'dask', 'distributed'} & sys.modules.keys()))"
    )
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0
