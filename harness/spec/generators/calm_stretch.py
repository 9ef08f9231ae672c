"""A stretch without faults, in which an administrator makes changes and clients keep looking at their effects.

During a fault, a read may be stale and a request may fail. So a server that is only late passes, unless it has some
seconds without one. Example: a DENY ACL is created at 1.8 s, and its client tries to write until 5.5 s.
"""

from fencepost.harness.spec.generators.clients import allow_all, keeping_placement, new_topic
from fencepost.harness.spec.run_spec import RunSpec, names_own_workload
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.generators.selection import ALL
from fencepost.nemesis.generators.themes import PERIOD
from fencepost.nemesis.generators.themes.opening import Opening

#: The places of these seeds in the period of the themes. They have neither a theme nor role episodes.
CALM_SEEDS = (2, 3, 7, 8, 13)
#: The name of the stretch's own topic and group.
NAME = "calm"
#: Together they must outlast the time that a change may take to spread, or a late server would pass.
_ROUNDS, _ROUND_US = 8, 450_000
#: So many clients leave the ordinary load.
_CLIENTS = 2


def has_calm_stretch(spec: RunSpec) -> bool:
    """Return whether the seed begins with a calm stretch. In a migration, the operator keeps restarting servers."""
    is_generated = spec.faults is None and spec.workload is None and spec.procedure is None and spec.draws_cluster
    is_default = ALL in spec.draw_from.split(",") and not names_own_workload(spec) and spec.shape.clients > _CLIENTS
    return is_generated and is_default and spec.mode != "migration" and spec.seed % PERIOD in CALM_SEEDS


def calm_opening(spec: RunSpec, config: EffectiveConfig, timing: FaultTiming) -> Opening | None:
    """Return the operations of a calm stretch, or None if it would take more than half of the fault phase."""
    rng, kafka = Stream(spec.seed, "calm stretch"), config.kafka
    opening = Opening(rng, timing.normalized(), spec.shape.broker_ids())
    administrator, denied = spec.shape.clients - 1, spec.shape.clients - 2
    has_coordinator = not config.consumer.is_used
    replicas = min(kafka.default_replication_factor, spec.shape.brokers)
    # One kind of fetch can send the client to the new coordinator, and so hide what the other would get.
    is_stable = rng.chance(1, 2)
    first = Op(topic=NAME, partition=0)
    write = Op("produce", count=1, acks=-1, idempotent=False) | first

    def work_and_look(offset: int) -> None:
        opening.perform(administrator, write)
        if has_coordinator:
            opening.perform(administrator, Op("commit-offsets", group=NAME, offsets=[(NAME, 0, offset)]))
        opening.wait(0, _ROUND_US // 2)
        if has_coordinator:
            fetch = Op("fetch-offsets", group=NAME, partitions=[(NAME, 0)], require_stable=is_stable)
            opening.perform(denied, fetch)
        opening.perform(denied, write)
        opening.perform(denied, rng.choice((Op("describe-config", key=NAME), Op("list-offsets") | first)))
        opening.wait(0, _ROUND_US // 2)

    def move(partition: str, factor: int) -> None:
        wanted = Op("reassign", key=partition, replicas=rng.sample(opening.brokers, factor))
        for request in keeping_placement([wanted], spec.shape, spec.assignments):
            opening.perform(administrator, request)
        opening.wait(0, _ROUND_US // 4)
        opening.perform(administrator, Op("elect-leader", key=partition, election_type="preferred"))

    opening.perform(administrator, new_topic(NAME, 1, replicas, spec.topic_config) | Op(retry=True))
    opening.perform(administrator, allow_all(0, f"topic:{NAME}"))
    work_and_look(1)
    denial = Op(key=f"topic:{NAME}", principal=f"User:client{denied}", operation="WRITE", permission="DENY")
    opening.perform(administrator, Op("alter-config", key=NAME, name="retention.ms", value="86400000"))
    move(f"{NAME}-0", replicas)
    if has_coordinator:
        home = group_partition(NAME, kafka.offsets_topic_num_partitions, kafka.coordinator_hash)
        move(f"{OFFSETS_TOPIC}-{home}", min(kafka.offsets_topic_replication_factor, spec.shape.brokers))
    opening.wait(0, _ROUND_US // 4)
    opening.perform(administrator, Op("create-acl") | denial)
    for offset in range(2, _ROUNDS + 1):
        work_and_look(offset)
    opening.perform(administrator, Op("delete-acl", retry=True) | denial)
    return opening if opening.now_us < timing.end_us // 2 else None
