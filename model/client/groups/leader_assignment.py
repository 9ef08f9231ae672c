"""How the leader of a classic group assigns the partitions (ConsumerPartitionAssignor).

With the cooperative assignor, a partition that changes owners goes to no member in this generation. Its owner revokes
it and rejoins, and the next rebalance hands it out (KIP-429). An assignor that the model lacks acts like `range`.
"""

from collections.abc import Mapping
from typing import NamedTuple

from fencepost.model.client.groups.membership import COOPERATIVE_STICKY, ROUND_ROBIN, STICKY
from fencepost.model.protocol.assignors import (
    Assignments,
    Subscriptions,
    range_assignment,
    round_robin_assignment,
    sticky_assignment,
)
from fencepost.model.protocol.group import TopicPartition


class OwnedPartitions(NamedTuple):
    """A member's metadata in JoinGroup: the partitions that it owns, or last owned, and their generation."""

    partitions: tuple[TopicPartition, ...]
    generation: int


class LeaderAssignment:
    """The assignors of a group leader."""

    def assign(
        self,
        assignor: str,
        subscriptions: Subscriptions,
        counts: Mapping[str, int],
        claims: Mapping[str, OwnedPartitions],
    ) -> Assignments:
        """Return each member's partitions."""
        if assignor == ROUND_ROBIN:
            return round_robin_assignment(subscriptions, counts)
        if assignor not in (STICKY, COOPERATIVE_STICKY):
            return range_assignment(subscriptions, counts)
        valid = self.valid_claims(claims)
        assigned = sticky_assignment(subscriptions, counts, valid)
        if assignor == STICKY:
            return assigned
        return {
            member: [
                partition
                for partition in partitions
                if partition in valid.get(member, ())
                or not any(partition in claim.partitions for claim in claims.values())
            ]
            for member, partitions in assigned.items()
        }

    def valid_claims(self, claims: Mapping[str, OwnedPartitions]) -> dict[str, list[TopicPartition]]:
        """Return what each member may keep. An older claim loses, and two of one generation do (KAFKA-12984)."""
        return {
            member: [
                partition
                for partition in claim.partitions
                if not any(
                    partition in rival.partitions and rival.generation >= claim.generation
                    for other, rival in claims.items()
                    if other != member
                )
            ]
            for member, claim in claims.items()
        }
