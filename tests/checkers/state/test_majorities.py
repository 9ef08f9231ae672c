"""A cluster whose majority is gone for good owes no recovery, and its result says so."""

import json

import pytest
from suite.command_line import in_process
from written.written_history import WrittenHistory

from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.shared import SharedState


def is_lost(history: WrittenHistory, *gone: int) -> bool:
    history.fault("heal", {"outside": list(gone)})
    state = SharedState(history.header, Policy(history.header))
    for event in history.recorder.events:
        for _, update in state.updates(event):
            update(event)
    return lost_majority(state).reason is not None


@pytest.mark.parametrize(("gone", "expected"), [((1,), False), ((1, 11), False), ((1, 3), True)])
def test_a_static_quorum_and_an_ensemble_need_a_majority(gone, expected):
    assert is_lost(WrittenHistory(), *gone) is expected
    assert is_lost(WrittenHistory(0, mode="zk", zookeepers=[1, 2, 3]), *gone) is expected


@pytest.mark.parametrize(
    ("old", "new", "informed", "gone", "expected"),
    [
        pytest.param([1, 2, 3, 4], [1, 2, 3], [1], (1, 4), True, id="nobody has fetched the removal"),
        pytest.param([1, 2, 3, 4], [1, 2, 3], [1, 2], (1, 4), False, id="a survivor has"),
        pytest.param([1, 2, 3], [1, 2, 3, 4], [1], (1, 4), False, id="nobody has fetched the addition"),
        pytest.param([1, 2, 3], [1, 2, 3, 4], [1, 2], (1, 4), True, id="the newer log refuses the older"),
        pytest.param([1, 2], [2], [1], (), False, id="the removed leader still stands"),
    ],
)
def test_each_candidate_goes_by_the_voters_in_its_own_log(old, new, informed, gone, expected):
    history = WrittenHistory(len(old), observations=["raft-voters"])
    history.state(1, "leader", 1)
    for offset, (nodes, voters) in enumerate([(old, old), (informed, new)]):
        for node in nodes:
            named = [[voter, "disk", "host"] for voter in voters]
            history.observe("raft-voters", node, {"voters": named, "offset": offset, "own": [node, "disk", "host"]})
    assert is_lost(history, *gone) is expected


@pytest.mark.parametrize("has_taken_over", [False, True])
def test_a_migration_needs_its_quorum_only_after_the_takeover(has_taken_over):
    history = WrittenHistory(mode="migration", zookeepers=[201])
    history.observe("migration-state", 1, {"state": "BECOME_CONTROLLER" if has_taken_over else "WAIT_FOR_BROKERS"})
    assert is_lost(history, 1, 2) is has_taken_over


@pytest.mark.parametrize(("mode", "killed"), [("kraft", [101, 102]), ("zk", [201, 202]), ("kraft", [101])])
def test_the_first_line_says_that_a_run_has_ended_without_a_controller(mode, killed, tmp_path, monkeypatch, capsys):
    schedule = tmp_path / "schedule.json"
    schedule.write_text(
        json.dumps([{"kind": "kill", "at": "2s", "remains": True, "target": f"node {node}"} for node in killed])
    )
    options = "--mode", mode, "--seed", "1", "--duration", "3s", "--schedule", schedule, "--store", tmp_path / "store"
    code, out, _ = in_process(monkeypatch, capsys)("run", *options)
    assert code == 0
    assert ("ended without a controller" in out.splitlines()[0]) is (len(killed) == 2)
