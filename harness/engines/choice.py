"""Finds the engine that a spec names."""

from fencepost.harness.engines.engine import Engine
from fencepost.harness.engines.model.engine import ModelEngine
from fencepost.harness.spec.run_spec import RunSpec


def engine_of(spec: RunSpec) -> Engine:
    """Return whole Kafka if the spec asks for it, and otherwise the model."""
    return chosen_engine(spec.whole_kafka is not None)


def chosen_engine(is_whole_kafka: bool) -> Engine:
    """Return the engine that the user has chosen."""
    if not is_whole_kafka:
        return ModelEngine()
    from fencepost.harness.engines.kafka.engine import KafkaEngine  # it takes long to import

    return KafkaEngine()
