"""What the further faults of a branch can do, and how often each is tried in each kind of protocol."""

from enum import Enum, auto


class Tactic(Enum):
    """What the further faults of a branch do."""

    #: Hit a node in the middle of a handover. If the run has none of that kind, cause one.
    HIT = auto()
    #: Cause a handover while a message is in flight.
    OUTDATE = auto()
    #: Break an exchange of messages.
    INTERRUPT = auto()
    #: Cause many quick handovers.
    CHURN = auto()
    #: Let changes pile up while a node is kept from the others.
    BACKLOG = auto()
    #: Change the cluster between two steps of a successor's takeover.
    OVERTAKE = auto()
    #: Let the logs of several leaders in a row diverge.
    SUCCESSION = auto()
    #: Leave the leader with the last copy, and then take it away.
    ATTRITION = auto()
    #: Disturb the first leaders of a new quorum, whose log is still empty.
    FIRST_ELECTION = auto()
    #: Change the voters while one of them is unavailable.
    BARE_MAJORITY = auto()
    #: Keep a follower away until it needs a snapshot.
    ABSENCE = auto()
    #: Let a message about a follower's restart outlast another restart.
    RELAPSE = auto()
    #: Pause a leader while its successor makes changes.
    OVERSLEEP = auto()
    #: Let a quorum's former leader return in the middle of its successor's takeover.
    COMEBACK = auto()
    #: Deliver a commit after its consumer has given it up, and may have other partitions.
    LATE_COMMIT = auto()
    #: Deliver a leader's request just after its successor has repeated it.
    REPEAT = auto()
    #: Hit a coordinator or its client between the steps of an operation.
    STEP = auto()


#: The weights of tactics.
Tactics = dict[Tactic, int]

_EVERYWHERE = {Tactic.HIT: 5, Tactic.OUTDATE: 7, Tactic.INTERRUPT: 2, Tactic.CHURN: 4, Tactic.BACKLOG: 3}
IN_QUORUM = _EVERYWHERE | {Tactic.SUCCESSION: 4, Tactic.ABSENCE: 1, Tactic.COMEBACK: 3, Tactic.FIRST_ELECTION: 3}
AMONG_VOTERS = _EVERYWHERE | {Tactic.SUCCESSION: 4, Tactic.BARE_MAJORITY: 16}
AT_CONTROLLER = _EVERYWHERE | {
    Tactic.OVERTAKE: 6,
    Tactic.ABSENCE: 1,
    Tactic.RELAPSE: 2,
    Tactic.OVERSLEEP: 3,
    Tactic.REPEAT: 2,
}
AMONG_REPLICAS = _EVERYWHERE | {Tactic.SUCCESSION: 3, Tactic.ATTRITION: 5, Tactic.RELAPSE: 2}
AT_COORDINATOR = _EVERYWHERE | {Tactic.OUTDATE: 8, Tactic.STEP: 8, Tactic.REPEAT: 6}
IN_REBALANCE = AT_COORDINATOR | {Tactic.LATE_COMMIT: 12}
IN_MIGRATION = _EVERYWHERE | {Tactic.OVERTAKE: 10, Tactic.BACKLOG: 6, Tactic.REPEAT: 2}
