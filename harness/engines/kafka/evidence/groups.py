"""Compares the generation in a member's request with the one that its coordinator has given out in a JoinGroup.

A coordinator that loads a group can go back to the last generation in its log. So the comparison ends with the leader
epoch of the group's partition. In the consumer protocol each member has its own epoch, which is not compared.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, StaleEpoch, Subscription, parts_of
from fencepost.harness.engines.kafka.evidence.replica_roles import ReplicaRoles
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.seen_epochs import EpochKind, SeenEpoch

_OF_MEMBERS = ("OffsetCommit", "SyncGroup")


class _Given(NamedTuple):
    """A generation, and its coordinator's role in the group's partition."""

    generation: int
    role: ev.LeaderStart


class Generations:
    """Follows the classic groups."""

    def __init__(self, journal: Journal, roles: ReplicaRoles) -> None:
        self._journal, self._roles = journal, roles
        self._given: dict[str, _Given] = {}
        self._of_consumer_protocol: set[str] = set()

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("ConsumerGroupHeartbeat",), Moment.REQUEST_READ, self._take_heartbeat
        yield ("JoinGroup",), Moment.RESPONSE_WRITTEN, self._take_join
        yield _OF_MEMBERS, Moment.REQUEST_READ, self._find_stale
        yield _OF_MEMBERS, Moment.RESPONSE_WRITTEN, self._take_response

    def _role_of(self, exchange: Exchange) -> ev.LeaderStart | None:
        """Return the server's role in the group's partition, if it is known to lead the newest epoch."""
        metadata = self._journal.metadata
        replica = self._roles.replicas.get((exchange.server, metadata.home(OFFSETS_TOPIC, exchange.request["groupId"])))
        if replica is None or not isinstance(replica.role, ev.LeaderStart):
            return None
        return replica.role if metadata.partitions[replica.partition.name].leader_epoch == replica.epoch else None

    def _take_heartbeat(self, exchange: Exchange) -> None:
        self._of_consumer_protocol.add(exchange.request["groupId"])

    def _take_join(self, exchange: Exchange) -> None:
        role, response = self._role_of(exchange), exchange.response
        if response["errorCode"] is None and role is not None and role.index < exchange.read_index:
            self._given[exchange.request["groupId"]] = _Given(response["generationId"], role)

    def _find_stale(self, exchange: Exchange) -> None:
        group = exchange.request["groupId"]
        given = self._given.get(group)
        if given is not None and SeenEpoch(given.generation).fences(sent := _generation_in(exchange)):
            seen = SeenEpoch(given.generation, given.role.index)
            exchange.stale = [StaleEpoch(EpochKind.GENERATION, group, sent, seen)]

    def _take_response(self, exchange: Exchange) -> None:
        group, response = exchange.request["groupId"], exchange.response
        errors = [answer["errorCode"] for _, answer in parts_of(response)] or [response.get("errorCode")]
        self._journal.answered(exchange, errors[0], group, generation=_generation_in(exchange))
        if exchange.stale and None in errors and group not in self._of_consumer_protocol:
            (stale,), role = exchange.stale, self._role_of(exchange)
            if role is not None and role.index == stale.seen.event:
                self._journal.obeyed(exchange, stale._replace(seen=SeenEpoch(stale.seen.epoch)))


def _generation_in(exchange: Exchange) -> int:
    return exchange.request.get("generationId", exchange.request.get("generationIdOrMemberEpoch", -1))
