"""The controller as a part that `--kafka-parts` can name."""

from fencepost.harness.java.kafka_code.controller.deciding import KafkaSource
from fencepost.harness.java.kafka_code.controller.decisions import JAVA_CLASS
from fencepost.harness.java.kafka_code.controller.flaw_tracing import REPLACED
from fencepost.harness.java.kafka_code.part import BridgedPart
from fencepost.model.controller.decisions import DecisionSource

_SETTINGS = {"node": 0, "sessionUs": 1, "partitions": 1, "replicas": 1, "properties": {}}

CONTROLLER_PART = BridgedPart(
    JAVA_CLASS,
    first_input={"commands": [("new", 0, _SETTINGS)], "question": ("balance-leaders", 0, None)},
    packages=tuple(f"org/apache/kafka/{name}/" for name in ("controller", "image", "metadata", "timeline")),
    variants={DecisionSource: KafkaSource},
    replaced=REPLACED,
)
