"""Requests that no cluster may carry out: a topic without partitions, a minimum of no replicas, a broker twice.

Whoever checks requests is only seen to do so when something is wrong with one. One seed of four has one to four of
them while faults strike; `clients.validation` judges the answers.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fencepost.harness.simulation.workload import RandomSource

#: Brokers may be added while faults strike.
_NO_BROKER, _TOO_MANY = 99_999, 9_999


def generate_invalid_requests(
    draws: "RandomSource", topics: Sequence[str], brokers: Sequence[int], clients: int, begin_us: int, end_us: int
) -> list[dict[str, Any]]:
    """One seed's; most often none."""
    if end_us <= begin_us or not draws.chance(1, 4):
        return []
    topic, least = {"f": "create-topic", "key": "impossible", "configs": {}}, "min.insync.replicas"
    one = {"partitions": 1, "replication_factor": 1}
    requests: tuple[dict[str, Any], ...] = (
        {**topic, **one, "key": "not/a/topic"}, {**topic, **one, "partitions": 0},
        {**topic, **one, "replication_factor": 0}, {**topic, **one, "replication_factor": _TOO_MANY},
        {**topic, **one, "configs": {least: "0"}},
        {"f": "alter-config", "key": draws.choice(topics), "name": least, "value": "0"},
        *({"f": "reassign", "key": f"{draws.choice(topics)}-0", "replicas": replicas}
          for replicas in ([], [brokers[0], brokers[0]], [_NO_BROKER])),
    )
    return [
        {"at_us": draws.between(begin_us, end_us - 1), "client": draws.below(clients), **draws.choice(requests)}
        for _ in range(draws.between(1, 4))]
