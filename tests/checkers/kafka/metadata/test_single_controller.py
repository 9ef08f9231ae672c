"""The rules of the single controller, each with a violating history and a valid one."""

import pytest
from written.checked_history import broken_rules, results_of
from written.written_history import WrittenHistory
from written.written_metadata import claim, write

from fencepost.checkers.kafka.metadata.single_controller import ControllerState, SingleController


def test_two_controllers_of_one_epoch():
    history = WrittenHistory()
    for node in (1, 2):
        history.state(node, "leader", 3 + node)
    claim(history, 1, 4)
    write(history, 2, 4)
    (violation,) = history.violations("SingleControllerPerEpoch")
    assert violation.node == 2
    assert "wrote metadata in controller epoch 4, which node 1 had won" in violation.message


def test_a_controller_that_claims_an_epoch_won_before_its_restart():
    history = WrittenHistory()
    history.state(1, "leader", 4)
    history.start(1)
    claim(history, 1, 4)
    assert history.rules() == ["SingleControllerPerEpoch"]


def test_controllers_of_their_own_epochs_and_a_late_claim_are_valid():
    history = WrittenHistory()
    history.state(1, "leader", 4)
    history.state(2, "leader", 5)
    claim(history, 2, 5)
    history.state(1, "leader", 6)
    claim(history, 1, 4)
    write(history, 1, 4)
    write(history, 2, 5)
    assert history.rules() == []


@pytest.mark.parametrize(("next_offset", "rules"), [(9, ["ControllerStateIsPrefix"]), (10, [])])
def test_a_controller_claims_once_its_state_has_reached_its_epoch(next_offset, rules):
    history = WrittenHistory()
    history.state(1, "leader", 4)
    claim(history, 1, 4, next_offset)
    assert history.rules() == rules


@pytest.mark.parametrize(("has_applied", "rules"), [(False, ["ControllerStateIsPrefix"]), (True, [])])
def test_a_controllers_own_offset_does_not_show_that_it_has_applied_the_log(has_applied, rules):
    history = WrittenHistory()
    for node in (2, 1) if has_applied else (2,):
        history.applied(node, 8, "image", epoch=3)
    claim(history, 1, 4, 10)
    assert broken_rules(history.header, history.recorder.events, ControllerState) == rules


def test_the_state_of_a_zookeeper_mode_controller_is_not_counted():
    history = WrittenHistory(mode="zk")
    claim(history, 11, 4)
    results = results_of(history.header, history.recorder.events, SingleController, ControllerState)
    assert [result.compared for result in results] == [{"SingleControllerPerEpoch": 1}, {}]


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize(
    ("restarted", "writer", "epoch", "is_valid"), [(2, 1, 4, True), (1, 1, 4, False), (3, 2, 9, False)]
)
def test_each_write_comes_from_the_process_that_has_won_its_epoch(mode, restarted, writer, epoch, is_valid):
    history = WrittenHistory(mode=mode)
    history.state(1, "leader", 4)
    claim(history, 1, 4)
    history.start(restarted)
    write(history, writer, epoch)
    rules = broken_rules(history.header, history.recorder.events, SingleController)
    assert rules == ([] if is_valid else ["SingleControllerPerEpoch"])


@pytest.mark.parametrize(("sender", "rules"), [(11, []), (12, ["SingleControllerPerEpoch"])])
def test_a_broker_wins_only_by_its_own_transaction(sender, rules):
    history = WrittenHistory(mode="zk")
    history.observe("zk-answered", sender, {"session": 77})
    history.observe("zk-append", 1, {"entries": [[5, "digest", "Multi", 77, 1]]})
    history.observe("controller-claimed", 11, {"epoch_start_offset": 5_000}, controller_epoch=1)
    assert broken_rules(history.header, history.recorder.events, SingleController) == rules


@pytest.mark.parametrize(
    ("steps", "is_valid"),
    [
        ("older quorum", True),
        ("quorum older", True),
        ("quorum newer", False),
        ("newer quorum", False),
        ("quorum rollback newer", True),
        ("rollback quorum newer", False),
    ],
)
def test_no_broker_wins_between_the_takeover_and_a_rollback(steps, is_valid):
    history = WrittenHistory(mode="migration", zookeepers=[201])
    claims = {
        "older": ("controller-claimed", 11, 1),
        "quorum": ("migration-claimed", 1, 2),
        "newer": ("controller-claimed", 12, 3),
    }
    for step in steps.split():
        if step == "rollback":
            history.observe("migration-step", 1, {"step": "delete-znodes", "node": None})
        else:
            f, node, epoch = claims[step]
            history.observe(f, node, {"epoch_start_offset": 1_000 * epoch}, controller_epoch=epoch)
    rules = broken_rules(history.header, history.recorder.events, SingleController)
    assert rules == ([] if is_valid else ["SingleControllerInMigration"])


@pytest.mark.parametrize(("role", "rules"), [("controller", ["ControllerStateIsPrefix"]), ("broker", [])])
def test_a_snapshot_takes_back_only_the_state_of_the_role_that_loads_it(role, rules):
    history = WrittenHistory()
    history.applied(1, 8, "image", epoch=3)
    value = {"end_offset": 6, "epoch": 3, "digest": "earlier", "state": "follower", "role": role}
    history.observe("raft-snapshot-loaded", 1, value, leader_epoch=3)
    claim(history, 1, 4, 10)
    assert broken_rules(history.header, history.recorder.events, ControllerState) == rules


@pytest.mark.parametrize(
    ("steps", "is_valid"),
    [
        ("claims heartbeat grants", True),
        ("heartbeat claims grants", True),
        ("claims heartbeat resigns grants", True),
        ("claims resigns heartbeat grants", False),
        ("claims resigns create-topic grants", False),
        ("claims restarts register-broker grants", False),
        ("heartbeat grants", False),
        ("claims resigns heartbeat refuses", True),
        ("claims resigns remove-controller grants", True),
    ],
)
def test_only_the_active_controller_grants_a_request(steps, is_valid):
    history = WrittenHistory()
    history.state(1, "leader", 4)
    for step in steps.split():
        if step == "claims":
            claim(history, 1, 4)
        elif step == "resigns":
            history.observe("controller-renounced", 1, {"reverted_to": 0}, controller_epoch=4)
        elif step == "restarts":
            history.start(1)
        elif step in ("grants", "refuses"):
            history.observe(
                "controller-response", 1, {"request": 1}, error="NOT_CONTROLLER" * (step == "refuses") or None
            )
        else:
            history.observe("controller-request", 1, {"request": 1, "api": step, "from": 11})
    rules = broken_rules(history.header, history.recorder.events, SingleController)
    assert rules == ([] if is_valid else ["SingleControllerPerEpoch"])
