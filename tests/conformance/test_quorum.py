"""The model's voter and Kafka's must have the same votes, leaders, epochs and logs.

Node 1 is real. As voters 2 and 3, the test asks for votes, leads, resigns, fetches and votes. So the steps take the
real voter through all its states. No timeout fires.
"""

from collections.abc import Iterator
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_side import release_39
from model_side.quorum import PATIENT, ModelQuorum
from real_side.quorum import RealQuorum, real_quorum
from sequences.quorum import sequences
from sequences.settings import compared_versions, few_or_all, jars_or_skip
from steps.quorum import ELECTED, AskVote, Begin, End, FetchLog, QuorumStep

from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.protocol.raft import VoteRequest
from fencepost.model.raft.replica import RaftReplica


@pytest.fixture(scope="module", params=compared_versions())
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def real(version: str) -> Iterator[RealQuorum]:
    jars_or_skip(version)
    with real_quorum(version) as quorum:
        yield quorum


def has_pre_vote(version: str) -> bool:
    """KIP-996 came with 4.0."""
    return version != release_39.VERSION


def model(version: str, patches: tuple[type, ...] = ()) -> ModelQuorum:
    return ModelQuorum(replace(PATIENT, raft_prevote=has_pre_vote(version)), patches)


def difference(real: RealQuorum, model: ModelQuorum, steps: tuple[QuorumStep, ...]) -> str | None:
    """Return a description of the first step after which the two sides differ, or None."""
    real.reset()
    for step in steps:
        ours, status = model.ask(step), model.status()
        theirs = real.ask(step)
        found = real.status(status)
        if (theirs, found) != (ours, status):
            return f"{step}\n  Kafka     {theirs}\n            {found}\n  the model {ours}\n            {status}"
    return None


@pytest.mark.conformance
@few_or_all(12)
@given(data=st.data())
def test_the_model_answers_as_kafka_does(real: RealQuorum, version: str, data: st.DataObject) -> None:
    found = difference(real, model(version), data.draw(sequences(has_pre_vote(version))))
    assert found is None, found


class VotesTwice(RaftReplica):
    """A bug: the voter forgets its vote."""

    def may_grant_vote(self, request: VoteRequest) -> bool:
        return self.is_up_to_date(request)


class VotesForShorterLogs(RaftReplica):
    """A bug: the voter accepts a candidate that lacks committed records."""

    def is_up_to_date(self, request: VoteRequest) -> bool:
        return True


#: A bug -> its patches, and a sequence that exposes it.
BUGS: dict[str, tuple[tuple[type, ...], tuple[QuorumStep, ...]]] = {
    "KAFKA-12619": (all_bugs()["KAFKA-12619"].patches, (*ELECTED[:2], FetchLog(2, offset=-1))),
    "KIP-996": (all_bugs()["KIP-996"].patches, (Begin(), End(pre_votes=()))),
    "one vote an epoch": ((VotesTwice,), (AskVote(2), AskVote(3, epoch=0))),
    "no vote for a candidate that lacks records": ((VotesForShorterLogs,), (AskVote(2, end=-1),)),
}


@pytest.mark.conformance
@pytest.mark.parametrize("guard", BUGS)
def test_a_bug_is_noticed(real: RealQuorum, version: str, guard: str) -> None:
    patches, steps = BUGS[guard]
    if guard == "KIP-996" and not has_pre_vote(version):
        pytest.skip("3.9 has no PreVote")
    assert difference(real, model(version), steps) is None
    clean, broken = model(version), model(version, patches)
    answers = [[(side.ask(step), side.status()) for step in steps] for side in (clean, broken)]
    assert answers[0] != answers[1]


@pytest.mark.conformance
def test_another_clusters_voter_is_refused(real: RealQuorum) -> None:
    """The model has no cluster ids, because it never connects two clusters."""
    real.reset()
    before = real.status()
    assert real.ask_of_other_cluster(AskVote()).error == "INCONSISTENT_CLUSTER_ID"
    assert real.status() == before
