"""The flaws of Kafka's Raft client, beyond what their reproductions show."""

from dataclasses import replace

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.raft_flaws import ONLY_VOTER_UNSYNCED
from fencepost.model.protocol.raft import Voter, VotersRecord
from fencepost.model.raft.metadata_log import make_batch
from fencepost.model.raft.voters import VoterHistory


def test_missed_voters_violate_the_single_controller() -> None:
    result = run(bug_reproduction("MISSED-VOTERS").run)
    (claim,) = (claim for claim in result.claims if claim.kind == "single-controller")
    assert claim.rules["NoSplitBrain"].violated == 1


@pytest.mark.parametrize(("faults", "verdict"), [(2, "invalid"), (1, "valid")])
def test_a_released_only_voter_fails_only_if_it_loses_power(faults: int, verdict: str) -> None:
    spec = bug_reproduction(ONLY_VOTER_UNSYNCED).run
    assert run(replace(spec, bugs=(), flaws=spec.bugs, faults=spec.faults[:faults])).verdict == verdict


@pytest.mark.parametrize(("is_rewound", "expected"), [(True, [1, 4]), (False, [1, 1])])
def test_voters_below_the_read_position_are_skipped(is_rewound: bool, expected: list[int]) -> None:
    history = VoterHistory()
    history.note(make_batch(0, 1, (VotersRecord((Voter(1),)),)))
    history.note(make_batch(1, 1, ("uncommitted",) * 5))
    history.truncate_to(1)
    if is_rewound:
        history.next_offset = 1
    for offset, last in ((1, 2), (2, 3), (3, 4)):
        history.note(make_batch(offset, 2, (VotersRecord(tuple(map(Voter, range(1, last + 1)))),)))
    assert [history.latest.voters[end].node_id for end in (0, -1)] == expected
    # Kafka takes the next set, even if its majorities need not overlap those of the last one that it has read.
    history.note(make_batch(6, 2, (VotersRecord(tuple(map(Voter, range(1, 6)))),)))
    assert len(history.latest.voters) == 5
