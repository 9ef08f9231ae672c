"""The input of kafka-reassign-partitions that gives existing partitions the proposed replicas.

A partition keeps its first replica, and as many others as an even spread over the racks allows. A new replica goes to
the rack with the fewest of the partition's, and there to the broker with the fewest of all. No partition shrinks.

`advise --reassignment` prints it. Each `Proposal` has recommended changes for a group of topics, its `subject`. Two
kinds of change move replicas: a higher replication factor (FACTORS), and a better spread over racks (PLACEMENT). The
`Description` has the brokers and the present replicas, from the user's files or the running cluster.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.harness.options.cluster_files.described.description import Description, Platform, node_id_of, roles_of
from fencepost.harness.options.cluster_files.described.fitted import real_racks
from fencepost.harness.options.cluster_files.described.topics import Partition
from fencepost.harness.tools.advice.assessing.changes import FACTORS, PLACEMENT
from fencepost.harness.tools.advice.fixes.proposals import Proposal
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.cluster.precedence import OFFSETS_REPLICATION


class ReplicaMove(NamedTuple):
    """The new replicas of a partition, under the names that Kafka's tool reads."""

    topic: str
    partition: int
    replicas: list[int]


@dataclass(slots=True)
class Reassignment:
    """What the proposals mean for the partitions that exist."""

    #: Whether a proposal changes replicas at all.
    is_needed: bool = False
    moves: list[ReplicaMove] = field(default_factory=list)
    #: A reason -> the topics or partitions that have no move because of it.
    left_out: dict[str, list[str]] = field(default_factory=dict)

    def to_data(self) -> dict[str, Any] | None:
        """The file for --reassignment-json-file; None without moves."""
        return {"version": 1, "partitions": [move._asdict() for move in self.moves]} if self.moves else None


def reassignment_of(proposals: Sequence[Proposal], description: Description) -> Reassignment:
    """Plan the moves for the topics whose replicas are listed."""
    is_needed = any(change.name in (*FACTORS, PLACEMENT) for proposal in proposals for change in proposal.changes)
    plan, racks = Reassignment(is_needed), _usable_brokers(description)
    placements = {topic.name: topic.placement for topic in description.topics}
    load = Counter(broker for own in placements.values() for partition in own for broker in partition.replicas)
    for name, factor in _factors(proposals).items():
        if not placements.get(name):
            plan.left_out.setdefault("its replicas are not listed", []).append(name)
        for partition in placements.get(name, ()):
            if reason := _why_not(partition, factor, racks, description):
                plan.left_out.setdefault(reason, []).append(f"{name}-{partition.number}")
                continue
            replicas = _spread(partition.replicas, factor, racks, load)
            if set(replicas) != set(partition.replicas):
                load.subtract(partition.replicas)
                load.update(replicas)
                plan.moves.append(ReplicaMove(name, partition.number, replicas))
    return plan


def _factors(proposals: Sequence[Proposal]) -> dict[str, int]:
    """Return the lowest replication factor that each topic is to have; 0 if its replicas are only to be spread."""
    factors: dict[str, int] = {}
    for proposal in proposals:
        subject = proposal.subject
        for change in proposal.changes:
            if change.name in FACTORS:
                names = (OFFSETS_TOPIC,) if change.name == OFFSETS_REPLICATION else subject.topics
                factors |= {name: max(factors.get(name, 0), int(change.value)) for name in names}
            elif change.name == PLACEMENT:
                # `offsets_racks` is set if __consumer_offsets is crowded into one rack.
                names = (*subject.topics, OFFSETS_TOPIC) if subject.offsets_racks else subject.topics
                factors |= {name: factors.get(name, 0) for name in names}
    return factors


def _usable_brokers(description: Description) -> dict[int, str | None]:
    """Each broker with its rack. One that has replicas, and none in sync, is taken to be down."""
    in_sync = {broker for topic in description.topics for partition in topic.placement for broker in partition.isr}
    ids = {node_id_of(own) for _, own in description.nodes if "broker" in roles_of(own)}
    # The ids of pods are only counted, so they may differ from the real ones.
    empty = set() if description.platform is Platform.KUBERNETES else ids.difference(description.placed_brokers)
    racks = real_racks(description)
    return {broker: racks.get(broker) for broker in sorted(broker for broker in in_sync | empty if broker is not None)}


def _why_not(
    partition: Partition, factor: int, racks: Mapping[int, str | None], description: Description
) -> str | None:
    reasons = (
        (partition.leader is None or set(partition.replicas) - set(partition.isr), "bring its replicas in sync first"),
        (partition.target, "wait for its running reassignment"),
        (len(racks) < factor, f"it needs {factor} brokers, and only {len(racks)} are known to run"),
        (
            description.has_assumed_racks or (any(racks.values()) and not all(racks.values())),
            "the rack of some broker is not known; use --bootstrap-server",
        ),
    )
    return next((reason for applies, reason in reasons if applies), None)


def _spread(present: Sequence[int], factor: int, racks: Mapping[int, str | None], load: Counter[int]) -> list[int]:
    chosen = [present[0]]
    while len(chosen) < max(factor, len(present)):
        filled = Counter(racks[broker] for broker in chosen)
        # Prefer the emptiest rack, then a broker that has the replica already, then the least loaded one.
        ranked = [
            (filled[rack], broker not in present, load[broker], broker)
            for broker, rack in racks.items()
            if broker not in chosen
        ]
        chosen.append(min(ranked)[-1])
    return chosen
