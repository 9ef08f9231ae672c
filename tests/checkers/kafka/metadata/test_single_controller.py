"""SingleControllerPerEpoch and ControllerStateIsPrefix, each with a violating history and a valid one."""

import pytest
from written_history import WrittenHistory
from written_metadata import claim, write


def test_two_controllers_of_one_epoch():
    history = WrittenHistory()
    for node in (1, 2):
        history.state(node, "leader", 3 + node)
    claim(history, 1, 4)
    write(history, 2, 4)
    (violation,) = history.violations("SingleControllerPerEpoch")
    assert violation.node == 2
    assert "wrote metadata in controller epoch 4, in which node 1 had acted" in violation.message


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
