"""Choose from the seed how the consumers of a generated cluster form their groups and commit.

A quarter of the KRaft seeds uses the consumer protocol. Of all other seeds, a fifth rebalances eagerly or cooperatively
with one of Kafka's assignors. Half of both commit automatically. What the user or a bug sets is kept.
"""

from collections.abc import Mapping

from fencepost.harness.simulation.setting_ranges import Ranges, random_settings
from fencepost.model.configuration.client import CLASSIC_GROUP_PROPERTIES
from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER

_PROTOCOL, _STRATEGY, _AUTO_COMMIT = "group.protocol", "partition.assignment.strategy", "enable.auto.commit"
_CONSUMER_ONE_IN, _CLASSIC_ONE_IN = 4, 5
_ASSIGNORS = (("CooperativeSticky", 5), ("Range", 2), ("Sticky", 1), ("RoundRobin", 1))
#: In the times of the campaign profile.
_SERVER_RANGES: Ranges = {
    "group.consumer.session.timeout.ms": (1200, 4500),
    "group.consumer.heartbeat.interval.ms": (150, 500),
    "group.consumer.assignment.interval.ms": (1, 400),
}
#: In Kafka's times, because the profile shortens the settings of clients.
_CONSUMER_RANGES: Ranges = {"max.poll.interval.ms": (15_000, 40_000), "auto.commit.interval.ms": (1000, 20_000)}


def with_group_settings(
    seed: int, mode: str, consumers: Mapping[str, str], fixed: Mapping[str, str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the generated settings of the consumers, and more of those of the brokers.

    consumers: the settings that the seed has chosen so far. fixed: those of the user and of the bugs.
    """
    rng = Stream(seed, "group settings")
    is_new = rng.chance(1, _CONSUMER_ONE_IN) and mode == "kraft" and fixed.keys().isdisjoint(CLASSIC_GROUP_PROPERTIES)
    protocol = fixed.get(_PROTOCOL, CONSUMER if is_new else CLASSIC).lower()
    chosen, servers = {}, {}
    if protocol == CONSUMER:
        chosen = {_PROTOCOL: CONSUMER, **({"group.remote.assignor": "range"} if rng.chance(1, 4) else {})}
        servers = random_settings(rng, _SERVER_RANGES, 3)
        consumers = {name: value for name, value in consumers.items() if name not in CLASSIC_GROUP_PROPERTIES}
    elif rng.chance(1, _CLASSIC_ONE_IN) or _STRATEGY in fixed or fixed.get(_AUTO_COMMIT, "").lower() == "true":
        chosen = {_STRATEGY: f"org.apache.kafka.clients.consumer.{rng.weighted(_ASSIGNORS)}Assignor"}
    if chosen:
        chosen |= random_settings(rng, _CONSUMER_RANGES, 2) | ({_AUTO_COMMIT: "true"} if rng.chance(1, 2) else {})
    if not fixed.keys().isdisjoint(CLASSIC_GROUP_PROPERTIES[:2]):  # these two must fit together
        consumers = {name: value for name, value in consumers.items() if name not in CLASSIC_GROUP_PROPERTIES}
    return {name: value for name, value in {**consumers, **chosen}.items() if name not in fixed}, servers
