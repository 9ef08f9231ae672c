"""Messages between ZooKeeper servers: fast leader election, and Zab between a leader and its learners.

Election notifications are single messages. For Zab, a learner opens a stream to the leader and sends the first message.
The names follow the packet types in org.apache.zookeeper.server.quorum.Leader.
"""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.model.protocol.epochs import ReportedEpoch, ZabEpoch
from fencepost.model.protocol.zookeeper import Identity, Operation
from fencepost.model.zookeeper.data_tree import Snapshot
from fencepost.model.zookeeper.transactions import ZkTransaction

ELECTION_CHANNEL = "zookeeper-election"
QUORUM_CHANNEL = "zookeeper-quorum"

# The states of a server in election notifications.
LOOKING, FOLLOWING, LEADING = "looking", "following", "leading"

# The ways to synchronise a learner with the leader.
DIFF, TRUNC, SNAP = "DIFF", "TRUNC", "SNAP"


class Vote(NamedTuple):
    """A vote for a leader. Votes compare by the candidate's epoch, then its last zxid, then its id."""

    peer_epoch: ReportedEpoch
    zxid: int
    leader: int


@dataclass(slots=True)
class Notification:
    """A server's vote, election round and state."""

    sender: int
    vote: Vote
    round: int
    state: str


@dataclass(slots=True)
class FollowerInfo:
    """The first message of a learner."""

    server: int
    accepted_epoch: ReportedEpoch


@dataclass(slots=True)
class LeaderInfo:
    """The epoch that the leader proposes."""

    epoch: ZabEpoch


@dataclass(slots=True)
class AckEpoch:
    """The learner accepts the epoch. If it had accepted it before, `current_epoch` is None, and it does not count.

    base_zxid: its log cannot be truncated below this. ZooKeeper does not send it (see `storage.plan_synchronisation`).
    """

    current_epoch: ReportedEpoch | None
    last_zxid: int
    base_zxid: int = 0


@dataclass(slots=True)
class SyncBegin:
    """Synchronises a learner with the leader's committed history.

    With TRUNC the learner first truncates its log after `zxid`, and with SNAP it first loads `snapshot`. Then it adds
    `transactions`, which are all committed.
    """

    kind: str
    zxid: int
    snapshot: Snapshot | None
    transactions: tuple[ZkTransaction, ...]


@dataclass(slots=True)
class NewLeader:
    """Ends the synchronisation. The learner acknowledges it when the history is durable."""

    zxid: int


@dataclass(slots=True)
class UpToDate:
    """A quorum has acknowledged the leader, so the learner may serve clients."""


@dataclass(slots=True)
class Proposal:
    """A transaction to be logged and acknowledged."""

    transaction: ZkTransaction


@dataclass(slots=True)
class Ack:
    """The learner has synced the proposal, or the history before NewLeader."""

    zxid: int


@dataclass(slots=True)
class Commit:
    """A quorum has the transaction: apply it."""

    zxid: int


@dataclass(slots=True)
class Ping:
    """The leader's heartbeat."""


@dataclass(slots=True)
class PingReply:
    """The learner's heartbeat. `touched` has (session id, timeout in microseconds) of the sessions that were active."""

    touched: tuple[tuple[int, int], ...]


@dataclass(slots=True)
class Forward:
    """A write or a sync from a learner's client."""

    session_id: int
    cxid: int
    operation: Operation
    identities: tuple[Identity, ...]


@dataclass(slots=True)
class SyncAnswer:
    """Follows all commits that were outstanding when the leader received the client's sync."""

    session_id: int
    cxid: int


@dataclass(slots=True)
class Revalidate:
    """Asks the leader whether a client may resume its session on this learner."""

    session_id: int
    timeout_us: int


@dataclass(slots=True)
class Revalidated:
    """The response to Revalidate."""

    session_id: int
    valid: bool
