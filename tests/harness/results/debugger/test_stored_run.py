"""A stored run can be inspected at any time and in any order, without side effects."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from small_runs.power_loss import SMALL_SPEC
from small_runs.zombie_controller import zombie_run

import fencepost
from fencepost.harness.judging import run as runs
from fencepost.harness.results.debugger import checkpoints
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.runs.replay import moment
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.features import features_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.recorder import digest
from fencepost.histories.store import read_json


@pytest.fixture(scope="module")
def zombie(tmp_path_factory: pytest.TempPathFactory) -> StoredRun:
    return fencepost.open_run(zombie_run(tmp_path_factory.mktemp("store")))


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return store_run(runs.run(SMALL_SPEC), tmp_path_factory.mktemp("store"))


def test_a_checkpoint_continues_like_the_original_run(zombie: StoredRun) -> None:
    """A checkpoint keeps the bug, the faults and all random streams, even if it was saved during a pause."""
    events = list(zombie.events)
    whole = digest(events)
    for time_us in (0, 9_000_000):
        copy = zombie.checkpoints.run_before(time_us, events)
        assert copy.cluster.now_us <= time_us
        copy.run_to_end()
        assert digest(copy.recorder.events) == whole


def _zombie_node(run: StoredRun) -> int:
    """Return the deposed controller whose requests were accepted."""
    return int(run.events[run.violations[0]["events"][-1]].value["from"])


def test_the_state_is_the_same_going_forwards_or_backwards(zombie: StoredRun) -> None:
    stored = moment(zombie.run_directory, "9s", 9_000_000)
    later = zombie.at("39s")
    before = zombie.at("9s")
    assert before.time_us == 9_000_000 < later.time_us
    assert before.cluster.describe() == stored.state
    assert before.nodes[_zombie_node(zombie)]["paused"]


def test_committed_metadata_and_a_brokers_view(zombie: StoredRun) -> None:
    state, zombie_name = zombie.at("violation"), _zombie_node(zombie)
    assert (state.controller != zombie_name, state.nodes[zombie_name]["controller"]["active"]) == (True, True)
    partition = state.partition("orders-0")
    assert partition.leader in partition.isr
    assert set(partition.isr) <= set(partition.replicas) == {1, 2, 3}
    # It has just resumed, and still has the leadership state from before its pause.
    epochs = {node: replica["leader_epoch"] for node, replica in partition.on.items()}
    assert epochs[partition.leader] == partition.leader_epoch > epochs[zombie_name]


def test_state_in_kraft_mode(small: Path) -> None:
    run = fencepost.open_run(small)
    state = run.at(800_000)
    assert (state.controller, state.partitions) == (101, ["orders-0"])
    partition = state.partition("orders-0")
    assert (partition.leader, partition.isr, list(partition.on)) == (1, [1], [1])
    assert partition.on[1]["synced_end_offset"] == 0 < partition.on[1]["log_end_offset"]
    assert run.at("950ms").partition("orders-0").on == {}


@pytest.mark.parametrize(
    ("when", "words"), [("soon", "'soon' is not a duration"), ("12.5 parsecs", "is not a duration")]
)
def test_an_invalid_time_is_rejected(small: Path, when: str, words: str) -> None:
    with pytest.raises(InputError, match=words):
        fencepost.open_run(small).at(when)


def test_an_unknown_partition_is_rejected(zombie: StoredRun) -> None:
    with pytest.raises(InputError, match=r"'order-0' is not a topic-partition at 9 s; did you mean orders-0\?"):
        zombie.at("9s").partition("order-0")


def test_a_run_split_anywhere_is_the_same(small: Path) -> None:
    """This includes times between two checks for the end of the run."""
    execution = Execution(SMALL_SPEC)
    while not execution.is_over:
        execution.run_until(execution.cluster.now_us + 33_333)
    assert digest(execution.recorder.events) == read_json(small / "results.json")["digest"]


def test_checkpoints_are_thinned_out(small: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkpoints, "EVENTS_BETWEEN", 5)
    assert len(fencepost.open_run(small).checkpoints) > 4
    monkeypatch.setattr(checkpoints, "MAX_CHECKPOINTS", 4)
    run = fencepost.open_run(small)
    assert 2 <= len(run.checkpoints) <= 4
    assert run.at("violation").time_us == run.violations[0]["time_us"]
    assert run.at("1s").time_us == 1_000_000


def _seeds_with_all_features(mode: str) -> list[int]:
    """Return a few seeds that together have every feature of the mode."""
    features = {seed: set(features_of(mode, seed)) for seed in range(500)}
    missing, seeds = set().union(*features.values()), []
    while missing:
        seeds.append(max(features, key=lambda seed: len(features[seed] & missing)))
        missing -= features[seeds[-1]]
    return seeds


@pytest.mark.parametrize(
    ("mode", "seed"), [(mode, seed) for mode in ("kraft", "zk", "migration") for seed in _seeds_with_all_features(mode)]
)
def test_a_generated_run_of_each_feature_opens(mode: str, seed: int, tmp_path: Path) -> None:
    spec = RunSpec(mode=mode, seed=seed, duration_us=5_000_000, draws_cluster=True)
    run = fencepost.open_run(store_run(runs.run(spec), tmp_path))
    execution = run.checkpoints.run_before(run.end_us, list(run.events))
    execution.run_to_end()
    assert digest(execution.recorder.events) == digest(list(run.events))


def test_no_checkpoint_is_taken_while_a_local_function_is_pending(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkpoints, "EVENTS_BETWEEN", 0)
    execution, taken = Execution(SMALL_SPEC), checkpoints.Checkpoints()
    taken.offer(execution)
    execution.pending = lambda: None
    taken.offer(execution)
    assert len(taken) == 1
    del execution.pending
    taken.offer(execution)
    assert len(taken) == 2


def _changed(small: Path, tmp_path: Path, name: str, change: Any) -> Path:
    directory = tmp_path / "kraft-1"
    shutil.copytree(small, directory)
    file = directory / name
    file.write_text(change(file.read_text()))
    return directory


@pytest.mark.parametrize(
    ("name", "change", "words"),
    [
        ("spec.json", lambda text: text.replace('"seed": 1', '"seed": 2'), "one of its files was changed after"),
        (
            "history.jsonl",
            lambda text: text.replace('"key":"orders-0"', '"key":"orders-9"', 1),
            "one of its files was changed after",
        ),
        ("history.jsonl", lambda text: text[: len(text) // 2], "torn"),
        ("results.json", lambda text: json.dumps({**json.loads(text), "written_by": {"model": "other"}}), None),
        ("results.json", lambda text: "[]", "a run's results are a JSON object"),
        ("spec.json", lambda text: "{}", "spec.json"),
    ],
)
def test_changed_files_give_a_one_line_error(
    small: Path, tmp_path: Path, name: str, change: Any, words: str | None
) -> None:
    directory = _changed(small, tmp_path, name, change)
    if words is None:
        assert fencepost.open_run(directory).events
        return
    with pytest.raises(InputError, match=words) as refused:
        fencepost.open_run(directory)
    assert "\n" not in str(refused.value)


def test_a_run_of_another_model_that_replays_differently(small: Path, tmp_path: Path) -> None:
    directory = _changed(small, tmp_path, "spec.json", lambda text: text.replace('"seed": 1', '"seed": 2'))
    results = read_json(directory / "results.json")
    (directory / "results.json").write_text(json.dumps({**results, "written_by": {"model": "other"}}))
    with pytest.raises(
        InputError, match="the model has changed since this run was stored, and the replay differs from event"
    ):
        fencepost.open_run(directory)


def test_a_run_of_another_model_that_this_one_cannot_run(
    small: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fencepost.model.client.log_reader.LogReader.read_all", lambda *_: {}["broken"])
    directory = _changed(small, tmp_path, "spec.json", lambda text: text)
    results = read_json(directory / "results.json")
    (directory / "results.json").write_text(json.dumps({**results, "written_by": {"model": "other"}}))
    with pytest.raises(InputError, match="this version cannot run it again: KeyError"):
        fencepost.open_run(directory)


def test_the_replay_completes_a_truncated_history(small: Path, tmp_path: Path) -> None:
    directory = _changed(small, tmp_path, "history.jsonl", lambda text: text[: text.rindex('{"end"')])
    run = fencepost.open_run(directory)
    assert run.events == fencepost.open_run(small).events
    assert run.notes
