"""Lets a group become empty and get a new coordinator, in a seed whose offsets expire.

The offsets of an empty group expire a retention after its last member has left (KIP-211). A new coordinator must take
that time from its log. So the member commits before a leap of the clocks and leaves after it; then the coordinator
moves, and the offsets are read before the next leap and after it.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise

from fencepost.harness.spec.generators.clients import Operations, one_write, partitions_of
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

EMPTIED_GROUP = "emptied"


def emptied_group(
    workload: Operations, rng: Stream, shape: Shape, config: KafkaConfig, leaps_us: Sequence[int], times: Phases
) -> Operations:
    """Return the group's operations, around the two consecutive leaps that are furthest apart."""
    first_us, second_us = max(pairwise(sorted(leaps_us)), key=lambda pair: pair[1] - pair[0])
    step_us, topic = (second_us - first_us) // 8, rng.choice(TOPICS)
    # Another group of the same consumer would end the membership early.
    uses = Counter(
        operation.client for operation in workload if operation.second_consumer and operation.at_us < first_us + step_us
    )
    client = min(rng.shuffled(range(shape.clients)), key=uses.__getitem__)
    member = Op(client=client, group=EMPTIED_GROUP, second_consumer=True, topics=[topic])
    # A consumer commits nothing for a partition from which it has read nothing.
    steps = [(times.faults_us * 6 // 10, one_write(0, client, topic, 0))]
    steps += [(times.faults_us * 3 // 4, member | Op(f)) for f in ("subscribe", "poll", "poll", "commit-offsets")]
    steps.append((first_us + step_us, member | Op("unsubscribe")))

    index = group_partition(EMPTIED_GROUP, config.offsets_topic_num_partitions, config.coordinator_hash)
    move = Op(client=rng.below(shape.clients), key=f"{OFFSETS_TOPIC}-{index}")
    replicas = rng.sample(shape.broker_ids(), min(config.offsets_topic_replication_factor, shape.brokers))
    # The first of two different preferred leaders may be the coordinator already.
    for turn, order in ((2, replicas), (4, [*replicas[1:], replicas[0]])):
        steps.append((first_us + turn * step_us, move | Op("reassign", replicas=order)))
        steps.append((first_us + (turn + 1) * step_us, move | Op("elect-leader", election_type="preferred")))

    read = Op("fetch-offsets", client=move.client, group=EMPTIED_GROUP, partitions=partitions_of([topic]))
    steps += [(second_us - step_us, read), (second_us + step_us, read)]
    return [operation | Op(at_us=at_us) for at_us, operation in steps if at_us < times.heal_us]
