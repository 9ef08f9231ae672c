"""An acknowledged record must be at its offset, as far as the log is known there."""

import pytest
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.guarantees.reads import find_contradiction
from fencepost.checkers.kafka.guarantees.simulation import SimulationReader
from fencepost.checkers.kafka.guarantees.traffic import AppendedRecords, Log, Partition, Send
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState


@pytest.mark.parametrize(("forked", "is_wrong"), [(1, False), (2, True)])
def test_a_second_copy_of_a_record_may_be_at_a_forked_offset(forked, is_wrong):
    history = PartitionHistory()
    event = history.events[-1]
    log = Log([AppendedRecords(0, ["marker"])], event, forked=frozenset({forked}))
    partition = Partition(KEY, sends=[Send(event, ["marker"], promise=event, offset=1)], log=log)
    reader = SimulationReader(history.header, SharedState(history.header, Policy(history.header)))
    assert (find_contradiction(partition, reader) is not None) is is_wrong
