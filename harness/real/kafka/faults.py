"""The faults that are drawn for a real Kafka cluster, in time with its configuration."""

from collections.abc import Sequence

from fencepost.harness.real.drawing import draw_schedule
from fencepost.harness.real.kafka.clients import WARM_UP_US
from fencepost.harness.simulation.workload import PARTITIONS, TOPICS
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault


def draw_faults(
    seed: int, duration_us: int, kinds: Sequence[str], config: EffectiveConfig, on_zookeeper: bool
) -> list[Fault]:
    """A schedule of these kinds; nothing without any."""
    kafka = config.kafka
    partitions = tuple(f"{topic}-{index}" for topic in TOPICS for index in range(PARTITIONS))
    rhythm = FaultTiming(
        min(WARM_UP_US, duration_us // 2), duration_us, kafka.controller_quorum_fetch_timeout_us,
        kafka.broker_session_timeout_us, kafka.replica_lag_time_max_us, config.client.session_timeout_us,
        (*partitions, f"{OFFSETS_TOPIC}-0"), "zookeepers" if on_zookeeper else "controllers")
    return draw_schedule(seed, rhythm, kinds) if kinds else []
