"""A fetch without requireStable lacks a transaction's offset while the coordinator's log has no marker for it."""

import pytest
from tolerances.tolerance_pairs.offsets import HOME, Group
from written.partition_history import KEY
from written.tolerated_history import OFFSETS

from fencepost.checkers.core.claims import Count
from fencepost.histories.event import INVOKE, OK

ROLES = {1: "leader", 2: "follower", 3: "follower"}


@pytest.mark.parametrize(("was_committed", "lost"), [(True, 1), (False, 0)])
def test_the_offset_counts_as_lost_only_if_its_marker_was_committed(was_committed: bool, lost: int) -> None:
    history = Group(transactions=True)
    own = {"producer": [7, 0, -1], "transactional": True}
    history.add(INVOKE, "txn", process=1, key="app", value={"producer": "p", "group": "g"})
    for node in (1, 2, 3):
        history.at_home("log-append", node, base_offset=0, records=[f"g/{KEY}=5"], role=ROLES[node], **own)
    accepted = {"offsets": {KEY: 5}, "record_offsets": {KEY: 0}, "partition": HOME, "producer": [7, 0], "member": ""}
    history.observe("txn-offsets-accepted", 1, "g", accepted, generation=-1, current_generation=0, coordinator_epoch=0)
    for node in (1, 2):
        history.at_home(
            "log-append", node, base_offset=1, records=["COMMIT 7/0"], marker=["COMMIT", 0], role=ROLES[node], **own
        )
    history.at_home("high-watermark", 1, high_watermark=2 if was_committed else 1, role="leader")
    ended = {"producer": "p", "group": "g", "end": "commit", "offsets": {KEY: 5}, "sends": []}
    history.completes("txn", "app", OK, ended, 1, producer_id=7, producer_epoch=0)
    history.add(INVOKE, "elect-leader", process=9, key=HOME, value={"election_type": "unclean"})
    history.elects_uncleanly(3, OFFSETS)
    history.records = 1
    history.coordinates(3, 1, [3])
    history.fetches(-1, epoch=1, f="fetch-offsets", is_stable=False)
    (result,) = history.checked("committed-offsets")
    assert not result.violations
    assert sum(claim.counts[Count.EXPECTED_LOSSES] for claim in result.claims) == lost
