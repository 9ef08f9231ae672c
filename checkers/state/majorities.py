"""Answers whether the metadata quorum and ZooKeeper's ensemble can still elect a leader, after permanent faults.

A static quorum and an ensemble need a majority of their members. In a dynamic quorum (KIP-853), each candidate needs a
majority of the voter set in its own log, and gets no vote from a node whose log is newer.

Example: 101 leads the voters 101 to 104, of which 104 is dead. It appends the removal of 104, and dies before anybody
has fetched that. 102 and 103 are a majority of the new set, but each still needs three votes.
"""

from fencepost.checkers.core.rule import MIGRATION
from fencepost.checkers.policy.causes import MAJORITY_LOST, NO_CAUSE, Cause
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev


def can_ensemble_elect(state: SharedState) -> bool:
    """Whether a majority of the ZooKeeper servers is left. True for a cluster without any."""
    servers = state.timeline.ensemble()
    return not servers or 2 * len(state.faults.failed.intersection(servers)) < len(servers)


def can_quorum_elect(state: SharedState) -> bool:
    """Whether some controller can still win an election. True for a cluster without a quorum."""
    return not state.voters.known or any(_can_win(state, candidate) for candidate in state.voters.known)


def lost_majority(state: SharedState) -> Cause:
    """Explain why the cluster can never have a controller again, or return `NO_CAUSE`.

    A migration needs the quorum only from its takeover to a rollback, and ZooKeeper only until it is finalised.
    """
    if not can_quorum_elect(state) and _needs_quorum(state):
        fates = dict.fromkeys(sorted(state.faults.failed.intersection(state.voters.known)), "stays down")
        why = ", ".join(f"{voter} {fate}" for voter, fate in (state.voters.why_lost() | fates).items())
        return Cause(MAJORITY_LOST, f"No voter can get a majority of votes{f', because {why}' if why else ''}")
    if not can_ensemble_elect(state) and _needs_ensemble(state):
        gone = sorted(state.faults.failed.intersection(state.timeline.header.zookeepers))
        return Cause(MAJORITY_LOST, f"The ZooKeeper servers {gone} are gone for good, and no majority is left")
    return NO_CAUSE


def _can_win(state: SharedState, candidate: int) -> bool:
    voters = state.voters.of(candidate)
    gone = state.faults.failed.union(state.voters.lost_for(candidate))
    votes = [voter for voter in voters if voter not in gone]
    if state.voters.can_change:
        votes = [voter for voter in votes if _log_position(state, voter) <= _log_position(state, candidate)]
    # A node that is no voter by its own log still stands, as long as its removal may be uncommitted.
    return candidate not in gone and 2 * len(votes) > len(voters)


def _log_position(state: SharedState, node: int) -> tuple[int, int]:
    """Return the epoch of a node's last batch, and the offset of its voter set. A newer log has a higher pair."""
    append = state.timeline.last(NOW, ev.RaftAppend, node=node)
    return -1 if append is None else append.entries[-1][1], state.voters.offsets.get(node, -1)


def _needs_quorum(state: SharedState) -> bool:
    header = state.timeline.header
    if header.mode != MIGRATION and not header.is_migration:
        return True
    return state.timeline.is_quorum_in_control


def _needs_ensemble(state: SharedState) -> bool:
    """Whether no migration was finalised, by the simulated operator or by the steps of a procedure."""
    if (health := state.timeline.last(NOW, ev.ClusterHealth)) is not None:
        return health.ensemble_leaders is not None
    return all(begun.step != "finalise-controller" for begun in state.timeline.all(ev.MigrationStep))
