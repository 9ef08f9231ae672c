"""Random schedules for a real Kafka cluster, timed to fit its timeouts.

A schedule is the list of a run's faults. The generator is shared with real ZooKeeper, and this module gives it Kafka's
`FaultTiming`: the period in which faults begin, the timeouts from which their lengths are derived, the partitions whose
replicas they can target, and the nodes that hold the metadata. The cluster rests between two groups of faults.
"""

from collections.abc import Sequence

from fencepost.harness.spec.generators.clients import GROUPS
from fencepost.harness.spec.generators.share_groups import SHARE_GROUPS
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.harness.tools.real_time.kafka.clients.plan import WARM_UP_US
from fencepost.harness.tools.real_time.run.schedule import random_schedule
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, group_partition
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault

#: Time for a broker to start and for clients to write again, so that the next fault has new records to lose.
_REST_US = 6_000_000
#: An upgrade goes on only while the cluster is healthy.
_UPGRADE_REST_US = 15_000_000


def random_kafka_schedule(
    seed: int,
    duration_us: int,
    kinds: Sequence[str],
    config: EffectiveConfig,
    on_zookeeper: bool,
    is_upgrade: bool = False,
    has_share_groups: bool = False,
) -> list[Fault]:
    """Return a schedule with these kinds of fault; it is empty if there are none."""
    kafka = config.kafka
    partitions = tuple(f"{topic}-{index}" for topic in TOPICS for index in range(PARTITIONS))
    if has_share_groups:  # that workload has no third topic
        partitions = (*partitions[:-PARTITIONS], *(f"{SHARE_TOPIC}-{index}" for index in range(PARTITIONS)))
    group = (SHARE_GROUPS if has_share_groups else GROUPS)[0]
    timing = FaultTiming(
        begin_us=min(WARM_UP_US, duration_us // 2),
        end_us=duration_us,
        fetch_timeout_us=kafka.controller_quorum_fetch_timeout_us,
        session_timeout_us=kafka.zookeeper_session_timeout_us if on_zookeeper else kafka.broker_session_timeout_us,
        replica_lag_us=kafka.replica_lag_time_max_us,
        client_session_us=config.client.session_timeout_us,
        partitions=(*partitions, f"{OFFSETS_TOPIC}-{group_partition(group, kafka.offsets_topic_num_partitions)}"),
        quorum="zookeepers" if on_zookeeper else "controllers",
    )
    return random_schedule(seed, timing, kinds, _UPGRADE_REST_US if is_upgrade else _REST_US) if kinds else []
