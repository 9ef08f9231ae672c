"""Sets up the simulation of tiered topics so that their oldest records are only in the remote store.

A replica that has lost its disk is then rebuilt from there. In these runs `__remote_log_metadata` is replicated like
the topic. The user's own is assessed by itself.
"""

from dataclasses import replace

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.histories.tiered_storage import OF_METADATA_TOPIC, TIERED_BROKERS, TIERED_TOPIC
from fencepost.model.configuration.modelled import BYTES_PER_RECORD

_INTERVALS = ("remote.log.manager.task.interval.ms", "log.retention.check.interval.ms", "log.initial.task.delay.ms")


def simulated_spec(subject: AdviceSubject, local_records: int) -> RunSpec:
    """Return the spec to simulate. For tiered topics, a segment and the local retention are `local_records` records."""
    spec = subject.spec
    if not subject.is_tiered:
        return spec
    size = str(local_records * BYTES_PER_RECORD)
    of_topics = {TIERED_TOPIC: "true", "segment.bytes": size, "local.retention.bytes": size, "local.retention.ms": "-2"}
    of_brokers = {
        TIERED_BROKERS: "true",
        **dict.fromkeys(_INTERVALS, "2000"),
        f"{OF_METADATA_TOPIC}.num.partitions": "1",
        f"{OF_METADATA_TOPIC}.replication.factor": str(subject.replicas),
        f"{OF_METADATA_TOPIC}.min.isr": str(subject.minimum),
    }
    topic_config = {**spec.topic_config, **of_topics, "cleanup.policy": "delete"}
    return replace(spec, properties=spec.properties | of_brokers, topic_config=topic_config)
