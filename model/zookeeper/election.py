"""Fast leader election: servers without a leader exchange votes until a quorum agrees (FastLeaderElection).

Elections have numbered rounds, and the round number is only in memory. A server that receives a better vote adopts it.
When a quorum has the same vote, the server waits briefly for a better one and then becomes leader or follower. Servers
that already have a leader respond with their vote. A late server joins them if a quorum agrees and the leader itself
reports that it is leading.
"""

from collections.abc import Callable

from fencepost.model.configuration.modelled import ZooKeeperConfig
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.zookeeper.zab import ELECTION_CHANNEL, FOLLOWING, LEADING, LOOKING, Notification, Vote

#: A server's last notification: (vote, round, state).
Heard = tuple[Vote, int, str]


class FastLeaderElection(Component):
    """One server's side of the elections. It calls `elected(leader id)` once for each `look`.

    vote: this server's current vote, or the vote for its leader.
    state: looking, following or leading.
    """

    def __init__(
        self,
        node: Node,
        config: ZooKeeperConfig,
        ensemble: tuple[int, ...],
        elected: Callable[[int], None],
    ) -> None:
        self.state = LOOKING
        self.vote = Vote(0, 0, node.node_id)
        self._node = node
        self._config = config
        self._others = tuple(server for server in ensemble if server != node.node_id)
        self._majority = len(ensemble) // 2 + 1
        self._elected = elected
        self._round = 0
        self._initial = self.vote
        #: server -> its last notification: for the servers in this round, and for the servers that have a leader
        self._heard: dict[int, Heard] = {}
        self._settled: dict[int, Heard] = {}
        self._interval_us = 0
        self._resend_timer: Timer | None = None
        self._final_timer: Timer | None = None
        #: The last notification of each server that arrived between `wait` and `look`. None at other times.
        self._unread: dict[int, Notification] | None = {}
        node.handlers[Notification] = self.on_notification

    def wait(self) -> None:
        """Buffer notifications until `look`. The server has lost its leader and must sync its log before it votes."""
        self._unread = {}

    def look(self, vote: Vote) -> None:
        """Start a new election round with a vote for this server."""
        unread, self._unread = self._unread or {}, None
        self.state = LOOKING
        self._round += 1
        self._initial = vote
        self._heard.clear()
        self._settled.clear()
        self._interval_us = self._config.min_notification_interval_us
        self._propose(vote)
        self._arm_resend()
        for notification in unread.values():
            self._receive(notification)

    def settle(self, peer_epoch: int) -> None:
        """Update the vote with the epoch that the leader has established (QuorumPeer.updateElectionVote)."""
        self.vote = self.vote._replace(peer_epoch=peer_epoch)

    # --- safety checks ------------------------------------------------------------------------------------------------

    def is_better_vote(self, vote: Vote, than: Vote) -> bool:
        """Return whether `vote` is for a more recent history. Compare epoch, then last zxid, then server id."""
        return vote > than

    def is_quorum(self, servers: int) -> bool:
        """Return whether this many servers are a majority of the ensemble."""
        return servers >= self._majority

    # --- sending notifications ----------------------------------------------------------------------------------------

    def _propose(self, vote: Vote) -> None:
        """Adopt a vote and send it to all other servers."""
        self.vote = vote
        self._heard[self._node.node_id] = (vote, self._round, LOOKING)
        cancel(self._final_timer)
        self._final_timer = None
        for server in self._others:
            self._notify(server)
        self._count()

    def _notify(self, server: int) -> None:
        notification = Notification(self._node.node_id, self.vote, self._round, self.state)
        self._node.send(server, ELECTION_CHANNEL, notification)

    def _arm_resend(self) -> None:
        cancel(self._resend_timer)
        self._resend_timer = self._node.schedule(self._interval_us, self._resend)

    def _resend(self) -> None:
        if self.state != LOOKING:
            return
        for server in self._others:
            self._notify(server)
        self._interval_us = min(2 * self._interval_us, self._config.max_notification_interval_us)
        self._arm_resend()

    # --- receiving notifications --------------------------------------------------------------------------------------

    def on_notification(self, notification: Notification, reply: Reply) -> None:
        """Handle another server's notification, or buffer it until `look`."""
        if self._unread is None:
            self._receive(notification)
        else:
            self._unread[notification.sender] = notification

    def _receive(self, notification: Notification) -> None:
        if not self._others:  # a standalone server has no port for elections
            return
        # The vote of a server that this one does not list, or for such a server, never counts.
        if self.state != LOOKING or notification.sender not in self._others:
            if notification.state == LOOKING:
                self._notify(notification.sender)
            return
        if notification.vote.leader not in (*self._others, self._node.node_id):
            return
        if notification.state == LOOKING:
            self._on_looking(notification)
        else:
            self._on_settled(notification)

    def _on_looking(self, notification: Notification) -> None:
        if notification.round < self._round:
            self._notify(notification.sender)
            return
        if notification.round > self._round:
            self._round = notification.round
            self._heard.clear()
            better = self.is_better_vote(notification.vote, self._initial)
            self._propose(notification.vote if better else self._initial)
        elif self.is_better_vote(notification.vote, self.vote):
            self._propose(notification.vote)
        if self.state == LOOKING:
            self._heard[notification.sender] = (notification.vote, notification.round, LOOKING)
            self._count()

    def _count(self) -> None:
        """If a quorum shares this server's vote, finish after a short wait for a better one."""
        votes = sum(1 for vote, _, _ in self._heard.values() if vote == self.vote)
        if self.is_quorum(votes) and self._final_timer is None:
            delay_us = self._config.min_notification_interval_us
            self._final_timer = self._node.schedule(delay_us, self._finish, self.vote)

    def _on_settled(self, notification: Notification) -> None:
        """Join an existing leader if a quorum follows it and it reports that it is leading (checkLeader)."""
        sender, vote, sender_round = notification.sender, notification.vote, notification.round
        heard: Heard = (vote, sender_round, notification.state)
        if sender_round == self._round:
            self._heard[sender] = heard
            if self._agree(self._heard, vote) and self._leads(self._heard, vote, sender_round):
                self._finish(vote)
                return
        self._settled[sender] = heard
        if self._agree(self._settled, vote) and self._leads(self._settled, vote, sender_round):
            self._round = sender_round
            self._finish(vote)

    def _agree(self, heard: dict[int, Heard], vote: Vote) -> bool:
        """Return whether a quorum agrees on this leader and epoch."""
        settled = (vote.peer_epoch, vote.leader)
        agreeing = sum(
            1
            for other, _, state in heard.values()
            if (other == vote if state == LOOKING else (other.peer_epoch, other.leader) == settled)
        )
        return self.is_quorum(agreeing)

    def _leads(self, heard: dict[int, Heard], vote: Vote, sender_round: int) -> bool:
        if vote.leader == self._node.node_id:
            return sender_round == self._round
        entry = heard.get(vote.leader)
        return entry is not None and entry[2] == LEADING

    def _finish(self, vote: Vote) -> None:
        if self.state != LOOKING:
            return
        cancel(self._final_timer)
        cancel(self._resend_timer)
        self._final_timer = None
        self.vote = vote
        self.state = LEADING if vote.leader == self._node.node_id else FOLLOWING
        self._elected(vote.leader)
