"""Requests that a cluster must refuse: a topic without partitions, min.insync.replicas=0, a duplicate replica.

Validation can be observed only when a request is invalid. The checker `clients.validation` checks the answers.
"""

from collections.abc import Sequence

from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

#: A broker id and a replication factor that stay invalid even if faults add brokers.
NO_BROKER, _TOO_MANY = 99_999, 9_999


def generate_invalid_requests(
    rng: Stream, topics: Sequence[str], brokers: Sequence[int], clients: int, begin_us: int, end_us: int
) -> list[Op]:
    """Return one to four invalid requests with probability 1/4, and otherwise none."""
    if end_us <= begin_us or not rng.chance(1, 4):
        return []
    topic, min_isr = Op("create-topic", key="impossible", configs={}), "min.insync.replicas"
    one = Op(partition_count=1, replication_factor=1)
    requests: tuple[Op, ...] = (
        topic | one | Op(key="not/a/topic"),
        topic | one | Op(partition_count=0),
        topic | one | Op(replication_factor=0),
        topic | one | Op(replication_factor=_TOO_MANY),
        topic | one | Op(configs={min_isr: "0"}),
        Op("alter-config", key=rng.choice(topics), name=min_isr, value="0"),
        *(
            Op("reassign", key=f"{rng.choice(topics)}-0", replicas=replicas)
            for replicas in ([], [brokers[0], brokers[0]], [NO_BROKER])
        ),
    )
    return [
        Op(at_us=rng.between(begin_us, end_us - 1), client=rng.below(clients)) | rng.choice(requests)
        for _ in range(rng.between(1, 4))
    ]


def about_missing_nodes(broker: int) -> list[Op]:
    """Return further invalid requests, for a generated cluster: they name a node twice, or what does not exist."""
    topic = Op("create-topic", key="impossible", configs={}, partition_count=-1, replication_factor=-1)
    return [
        topic | Op(assignments=[[broker, broker]]),
        topic | Op(assignments=[[NO_BROKER]]),
        Op("create-acl", key="cluster:other", principal="User:*", operation="ALL", permission="ALLOW"),
        Op("unregister-broker", key=str(NO_BROKER)),
        Op("remove-controller", key=str(NO_BROKER), directory="none", describe_first=False),
    ]
