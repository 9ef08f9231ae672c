"""The group coordinator as a part that `--kafka-parts` can name."""

from fencepost.harness.java.kafka_code.coordinator.process import JAVA_CLASS
from fencepost.harness.java.kafka_code.coordinator.service import KafkaCoordinatorSource
from fencepost.harness.java.kafka_code.part import BridgedPart
from fencepost.model.broker.groups.classic.rebalance import GroupRebalance
from fencepost.model.broker.groups.consumer.store import ConsumerGroupStore
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.broker.groups.source import CoordinatorSource

COORDINATOR_PART = BridgedPart(
    JAVA_CLASS,
    first_input={"do": "start", "us": 0, "wallUs": 0, "seed": 0, "partitions": 1, "retentionMs": 1, "properties": {}},
    packages=("org/apache/kafka/coordinator/common/", "org/apache/kafka/coordinator/group/"),
    variants={CoordinatorSource: KafkaCoordinatorSource},
    replaced=(GroupService, GroupRebalance, ConsumerGroupStore),
)
