"""Changing the quorum's voters (KIP-853): preconditions, order, and majorities during a change."""

from typing import Any

import pytest
from model_parts.raft_cluster import MS, SECOND, RaftCluster, RaftNode
from written.checked_history import broken_rules

from fencepost.checkers.kafka.quorum import check_quorum, elections, pre_vote
from fencepost.checkers.kafka.quorum import log as quorum_log
from fencepost.histories.vocabulary import OBSERVATIONS
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.protocol import errors
from fencepost.model.protocol.raft import Voter, VoterSet, VotersRecord
from fencepost.model.raft.metadata_log import make_batch
from fencepost.model.raft.voters import VoterHistory, have_overlapping_majorities

#: The answer is an error, None for success, or this value while there is no response.
OPEN = "open"


class Change:
    """An operator's request, and its answer."""

    def __init__(self, cluster: RaftCluster, leader: RaftNode, f: str, voter: Voter) -> None:
        self.error: str | None = OPEN
        self._cluster = cluster
        getattr(leader.raft, f)(voter, self._on_answer)

    def _on_answer(self, error: str | None) -> None:
        self.error = error

    def answer(self) -> str | None:
        """The answer, once it is there."""
        self._cluster.run_until(lambda: self.error != OPEN)
        return self.error


def quorum(voters: int = 3, observers: int = 1, **more: Any) -> tuple[RaftCluster, RaftNode]:
    """Return a dynamic quorum with a leader that has committed."""
    cluster = RaftCluster(voters, observers, can_change=True, **more)
    leader = cluster.elect()
    cluster.run(100 * MS)
    return cluster, leader


def add(cluster: RaftCluster, leader: RaftNode, node_id: int) -> Change:
    return Change(cluster, leader, "add_voter", cluster.nodes[node_id].voter)


def remove(cluster: RaftCluster, leader: RaftNode, node_id: int) -> Change:
    return Change(cluster, leader, "remove_voter", cluster.nodes[node_id].voter)


def broken(cluster: RaftCluster) -> list[str]:
    """The rules that the quorum's checkers find broken."""
    header = {
        "voters": list(cluster.voters),
        "observations": sorted(OBSERVATIONS),
        "timing": {"controller_quorum_fetch_timeout_us": cluster.config.controller_quorum_fetch_timeout_us},
    }
    checkers = (elections.RaftElections, quorum_log.RaftLogRules, check_quorum.StaleLeader, pre_vote.LeaderStability)
    return sorted(set(broken_rules(header, cluster.recorder.events, *checkers)))


def test_the_first_leader_writes_the_voters_to_the_log() -> None:
    cluster, leader = quorum()
    assert all(node.raft.voters == (1, 2, 3) for node in cluster.nodes.values())
    assert leader.raft.log.voters.latest is not None
    assert leader.raft.log.voters.latest.offset == 2


def test_an_observer_becomes_a_voter_and_a_voter_an_observer() -> None:
    cluster, leader = quorum()
    assert add(cluster, leader, 4).answer() is None
    cluster.run(50 * MS)
    assert all(node.raft.voters == (1, 2, 3, 4) and node.raft.is_voter for node in cluster.nodes.values())
    gone = next(node for node in cluster.nodes.values() if node is not leader)
    assert remove(cluster, leader, gone.node_id).answer() is None
    cluster.run(SECOND)
    assert not gone.raft.is_voter
    assert gone.raft.state == "follower"
    cluster.commit(leader, "value")
    cluster.commit(leader, "another one")
    cluster.run(50 * MS)
    assert "value" in gone.machine.values.values()
    assert broken(cluster) == []


def test_invalid_changes_are_rejected() -> None:
    cluster, leader = quorum()
    follower = next(node for node in cluster.nodes.values() if node is not leader)
    assert add(cluster, follower, 4).answer() == errors.NOT_LEADER_OR_FOLLOWER
    assert add(cluster, leader, follower.node_id).answer() == errors.DUPLICATE_VOTER
    assert remove(cluster, leader, 4).answer() == errors.VOTER_NOT_FOUND
    other_disk = Voter(follower.node_id, "another disk")
    assert Change(cluster, leader, "remove_voter", other_disk).answer() == errors.VOTER_NOT_FOUND
    assert leader.raft.voters == (1, 2, 3)


def test_a_static_quorum_cannot_change() -> None:
    cluster = RaftCluster(3)
    leader = cluster.elect()
    assert Change(cluster, leader, "remove_voter", Voter(1)).answer() == errors.UNSUPPORTED_VERSION


def test_one_change_at_a_time() -> None:
    cluster, leader = quorum(observers=2)
    first, second = add(cluster, leader, 4), add(cluster, leader, 5)
    assert second.answer() == errors.REQUEST_TIMED_OUT
    assert first.answer() is None
    assert add(cluster, leader, 5).answer() is None


def test_a_new_leader_waits_for_a_record_of_its_own_epoch() -> None:
    """Otherwise it could start a change while an earlier leader's change is still open (Ongaro 2015)."""
    cluster, old = quorum()
    cluster.inject_at("raft.became-leader", None, lambda: None)
    old.kill()
    cluster.run_until(lambda: bool(cluster.leaders()), step_us=50)
    new = cluster.leaders()[0]
    assert new.raft._leader.high_watermark is None
    assert remove(cluster, new, old.node_id).answer() == errors.REQUEST_TIMED_OUT


def test_the_last_change_must_be_committed() -> None:
    """The request has timed out, but its record is still in the log."""
    cluster, leader = quorum(observers=2)
    others = [node_id for node_id in (1, 2, 3) if node_id != leader.node_id]
    for node_id in others:
        cluster.network.links.cut(node_id, leader.node_id)
    change = remove(cluster, leader, others[0])
    cluster.run(10 * MS)
    leader.raft._end_change(errors.REQUEST_TIMED_OUT)
    assert change.error == errors.REQUEST_TIMED_OUT
    assert len(leader.raft.voters) == 2
    assert remove(cluster, leader, others[1]).answer() == errors.REQUEST_TIMED_OUT


def test_a_new_voter_must_answer_and_have_caught_up() -> None:
    cluster, leader = quorum()
    cluster.nodes[4].kill()
    assert add(cluster, leader, 4).answer() == errors.REQUEST_TIMED_OUT
    cluster.nodes[4].lose_disk()
    cluster.nodes[4].start()
    assert add(cluster, leader, 4).answer() == errors.REQUEST_TIMED_OUT
    cluster.run(200 * MS)
    assert add(cluster, leader, 4).answer() is None


def test_a_leader_removes_itself_and_resigns_once_that_is_committed() -> None:
    cluster, leader = quorum()
    assert remove(cluster, leader, leader.node_id).answer() is None
    new = cluster.elect(other_than=leader)
    assert leader.node_id not in new.raft.voters
    cluster.run(SECOND)
    assert leader.raft.leader_id == new.node_id
    assert broken(cluster) == []


def test_a_leader_that_removes_itself_needs_all_others_of_three() -> None:
    cluster, leader = quorum()
    away = next(node_id for node_id in (1, 2, 3) if node_id != leader.node_id)
    cluster.isolate(away)
    change = remove(cluster, leader, leader.node_id)
    cluster.run(50 * MS)
    assert change.error == OPEN
    cluster.run(SECOND)
    assert change.error in (errors.REQUEST_TIMED_OUT, errors.NOT_LEADER_OR_FOLLOWER)
    assert not leader.raft.is_leader
    assert broken(cluster) == []


@pytest.mark.parametrize("bugs", [(), ("REMOVED-LEADER-STAYS",)])
def test_a_leader_resigns_though_its_removal_took_long(bugs: tuple[str, ...]) -> None:
    """Kafka's leader does not resign here, because it drops that intention when the request times out."""
    cluster, leader = quorum(
        voters=4, observers=0, patches=tuple(patch for bug in bugs for patch in all_bugs()[bug].patches)
    )
    paused = [node for node in cluster.nodes.values() if node is not leader][:2]
    for node in paused:
        node.pause()
    assert remove(cluster, leader, leader.node_id).answer() == errors.REQUEST_TIMED_OUT
    cluster.run(20 * MS)
    for node in paused:
        node.resume()
    cluster.run(2 * SECOND)
    assert not leader.raft.is_voter
    assert (cluster.leaders() == [leader]) == bool(bugs)
    assert broken(cluster) == []


def test_the_only_voter_needs_no_other_replica() -> None:
    cluster, leader = quorum(voters=2, observers=0)
    other = next(node for node in cluster.nodes.values() if node is not leader)
    assert remove(cluster, leader, other.node_id).answer() is None
    other.kill()
    epoch = leader.raft.epoch
    cluster.run(2 * SECOND)
    assert cluster.leaders() == [leader]
    assert leader.raft.epoch == epoch


def test_the_last_voter_stays() -> None:
    cluster, leader = quorum(voters=1)
    assert remove(cluster, leader, 1).answer() == errors.VOTER_NOT_FOUND


def test_a_change_that_is_not_committed_is_taken_back() -> None:
    cluster, leader = quorum()
    cluster.isolate(leader.node_id)
    remove(cluster, leader, next(node_id for node_id in (1, 2, 3) if node_id != leader.node_id))
    cluster.run(10 * MS)
    assert len(leader.raft.voters) == 2
    new = cluster.elect(other_than=leader)
    cluster.commit(new, "value")
    cluster.network.heal()
    cluster.run(SECOND)
    assert leader.raft.voters == (1, 2, 3)
    assert broken(cluster) == []


def test_a_node_that_lost_its_disk_is_no_voter_until_it_is_added() -> None:
    cluster, leader = quorum()
    lost = next(cluster.nodes[node_id] for node_id in (1, 2, 3) if node_id != leader.node_id)
    before = lost.voter
    lost.lose_disk()
    lost.start()
    cluster.run(300 * MS)
    assert not lost.raft.is_voter
    assert add(cluster, leader, lost.node_id).answer() == errors.DUPLICATE_VOTER
    assert Change(cluster, leader, "remove_voter", before).answer() is None
    assert add(cluster, leader, lost.node_id).answer() is None
    cluster.run(50 * MS)
    assert lost.raft.is_voter


def test_a_quorum_without_a_majority_cannot_recover() -> None:
    cluster, leader = quorum(observers=2)
    for node_id in (1, 2, 3):
        if node_id != leader.node_id:
            cluster.nodes[node_id].lose_disk()
            cluster.nodes[node_id].start()
    cluster.run(2 * SECOND)
    assert cluster.leaders() == []
    assert add(cluster, leader, 4).answer() == errors.NOT_LEADER_OR_FOLLOWER
    assert broken(cluster) == []


def test_voters_survive_in_snapshots() -> None:
    cluster, leader = quorum(snapshot_every=10, raft_max_fetch_records=1000)
    assert add(cluster, leader, 4).answer() is None
    away = next(cluster.nodes[node_id] for node_id in (1, 2, 3) if node_id != leader.node_id)
    away.lose_disk()
    for value in range(40):
        cluster.commit(leader, value)
    away.start()
    cluster.run(SECOND)
    assert away.machine.loaded
    assert away.raft.log_start_offset > 10
    assert away.raft.voters == leader.raft.voters == (1, 2, 3, 4)
    away.kill()
    away.start()
    assert away.raft.voters == (1, 2, 3, 4)


def test_a_voter_that_has_moved_reports_its_address() -> None:
    cluster, leader = quorum()
    moved = next(cluster.nodes[node_id] for node_id in (1, 2, 3) if node_id != leader.node_id)
    moved.kill()
    moved.address = "elsewhere"
    moved.start()
    cluster.run(300 * MS)
    assert moved.voter not in leader.raft.voter_set
    cluster.run(SECOND)
    assert moved.voter in leader.raft.voter_set
    cluster.run(50 * MS)
    assert moved.voter in moved.raft.voter_set


def test_two_that_moved_at_once_are_never_found_again() -> None:
    cluster, _ = quorum()
    for node in cluster.nodes.values():
        node.kill()
    for node_id in (1, 2, 3):
        cluster.nodes[node_id].address = "elsewhere"
    for node in cluster.nodes.values():
        node.start()
    cluster.run(3 * SECOND)
    assert cluster.leaders() == []


def voters(*ids: int) -> VoterSet:
    return tuple(Voter(node_id, "a") for node_id in ids)


@pytest.mark.parametrize(
    ("one", "other", "overlap"),
    [
        (voters(1, 2, 3), voters(1, 2, 3, 4), True),
        (voters(1, 2, 3), voters(1, 2), True),
        (voters(1, 2, 3), voters(1, 2, 4), True),
        (voters(1, 2, 3), voters(1, 4, 5), False),
        (voters(1, 2, 3), voters(1), False),
    ],
)
def test_majorities_overlap_if_one_changes_at_a_time(one: VoterSet, other: VoterSet, overlap: bool) -> None:
    assert have_overlapping_majorities(one, other) == have_overlapping_majorities(other, one) == overlap


def test_a_log_names_voters_up_to_its_end() -> None:
    history = VoterHistory()
    history.note(make_batch(0, 1, ("value",)))
    assert history.latest is None
    history.note(make_batch(1, 1, (VotersRecord(voters(1, 2, 3)),)))
    history.note(make_batch(5, 1, (VotersRecord(voters(1, 2)),)))
    assert (history.before(1), history.before(5), history.before(6)) == (None, voters(1, 2, 3), voters(1, 2))
    with pytest.raises(ValueError, match="majorities of them need not overlap"):
        history.note(make_batch(6, 1, (VotersRecord(voters(3, 4, 5)),)))
    history.truncate_to(5)
    assert history.latest is not None
    assert history.latest.voters == voters(1, 2, 3)
