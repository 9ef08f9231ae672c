"""A static quorum that becomes dynamic: kraft.version 0 to 1 (KIP-853, KAFKA-16538 in Kafka 4.1).

Each voter of 4.1 or later reports its directory id to the leader. Once the leader has them all, it can write the voters
into the log. A replica is dynamic for as long as its log has that record.
"""

from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.procedures.nodes import ConfiguredReplica, KRaftProcess
from fencepost.model.protocol import errors
from fencepost.model.protocol import raft as messages
from fencepost.model.raft.base import LEADER
from fencepost.model.raft.metadata_log import make_batch
from fencepost.model.raft.voters import Membership, formatted

_FIRST_RELEASE = (4, 1)


class UpgradingReplica(ConfiguredReplica):
    """A replica whose quorum can become dynamic."""

    node: KRaftProcess
    #: The epoch in which it has last reported its directory id, and that in which it has written the voters.
    _reported_epoch = _upgraded_epoch = -1

    def __init__(
        self, node: KRaftProcess, config: KafkaConfig, voters: tuple[int, ...], membership: Membership | None = None
    ) -> None:
        self._configured, self._static_voters = membership, voters
        self._can_upgrade = (version_of(node.own_config.release) or _FIRST_RELEASE) >= _FIRST_RELEASE
        #: (epoch, node id) -> the voter as it has reported itself to this leader
        self._reported: dict[tuple[int, int], messages.Voter] = {}
        if node.is_controller and formatted(node.disk) is None:
            node.format_controller()
        super().__init__(node, config, voters, membership)

    def _load_voter_set(self) -> None:
        if self._configured is None:
            own = self.node.voter if self.node.is_controller else None
            self.own = own or self.own
            self.membership = None if self.log.voters.latest is None else Membership(own, self._static_voters)
            self.may_join = self.membership is not None and own is not None
        super()._load_voter_set()

    def reports_voters(self) -> bool:
        return super().reports_voters() or (self.is_voter and self.node.procedure.upgrades_quorum)

    @property
    def kraft_version(self) -> int:
        """The level in its log, including what it is about to write as the leader."""
        return int(self.log.voters.latest is not None or self._upgraded_epoch == self.epoch)

    def must_update_address(self) -> bool:
        if self.membership is None and self.is_voter and self._can_upgrade:
            return self._reported_epoch != self.epoch or self.node.now_us >= self._update_due_us
        return super().must_update_address()

    def _send_update_voter(self) -> None:
        self._reported_epoch = self.epoch
        super()._send_update_voter()

    def _take_update(self, request: messages.UpdateVoterRequest, reply: Reply) -> None:
        if self.membership is not None or not self._can_upgrade:
            super()._take_update(request, reply)
            return
        error = self._fetch_error(request.current_leader_epoch)
        if error is None and request.voter.node_id not in self.voters:
            error = errors.VOTER_NOT_FOUND
        if error is None:
            self._reported[self.epoch, request.voter.node_id] = request.voter
        reply.send(messages.QuorumEpochResponse(error, self.leader_id, self.epoch))

    def change_kraft_version(self, level: int) -> str | None:
        """Queue the records of the upgrade, to be written with the next append. Return why it refuses, if it does."""
        if level == self.kraft_version or self.state != LEADER:  # The append of a former leader fails.
            return None
        if not level:
            return "kraft.version cannot be lowered"
        if not self._can_upgrade:
            return f"Kafka {self.node.own_config.release} cannot raise kraft.version; that needs 4.1"
        known = {**self._reported, (self.epoch, self.node_id): self.own}
        if silent := [voter for voter in self.voters if (self.epoch, voter) not in known]:
            return f"voter {silent[0]} has not reported its directory id, which Kafka does from 4.1 on"
        voters = tuple(known[self.epoch, voter] for voter in self.voters)
        records = messages.KRaftVersionRecord(level), messages.VotersRecord(voters)
        self._leader.pending.append(make_batch(self.next_offset, self.epoch, records))
        self._upgraded_epoch = self.epoch
        return None
