"""A part of the shared state that has failed gets no more events, so no other part may go on reading it."""

import pytest
from written.partition_history import PartitionHistory

from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState


def test_the_metadata_fails_with_the_branches_of_its_log():
    header = PartitionHistory().header
    state = SharedState(header, Policy(header))
    assert not state.metadata.partitions
    state.remove("branches", "has failed")
    with pytest.raises(LookupError, match="has failed"):
        len(state.metadata.partitions)
