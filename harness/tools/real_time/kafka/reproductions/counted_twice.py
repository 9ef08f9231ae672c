"""KAFKA-20732: a new leader counts its copied segments twice, and deletes records that are within retention.bytes.

1. A tiered partition gets 8 MB, of a retention.bytes of 9 MB. Its oldest segments are only in the store.
2. Copying is switched off. Otherwise a race with the copier, which looks up the highest remote offset, would decide.
3. The broker restarts. Expiry takes the whole local log for not copied, and raises the log start offset.

The control has no restart.
"""

from fencepost.harness.tools.real_time.kafka.clients.share_workload import write
from fencepost.harness.tools.real_time.kafka.clients.tiers import tiers_of
from fencepost.harness.tools.real_time.kafka.reproductions.stage import FIRST, TOPIC, Stage
from fencepost.histories.tiered_storage import TIERED_TOPIC
from fencepost.histories.workload import Op

_RECORDS = 16
_RECORD_BYTES = 500_000
#: Several rounds of expiry, after the broker has loaded the metadata of its remote segments.
_EXPIRY_S = 20.0


def counted_twice(stage: Stage) -> None:
    """Reproduce the flaw by which a new leader counts its copied segments twice."""

    def configure(name: str, value: str) -> None:
        stage.must(0, Op("alter-config", key=TOPIC, name=name, value=value, retry=True))

    def is_tiered() -> bool:
        tiers = tiers_of(stage.cluster.connector.bootstrap, TOPIC, 0)
        return tiers is not None and tiers.local_start_offset > 0 and tiers.remote_end_offset >= _RECORDS - 2

    configure(TIERED_TOPIC, "true")
    configure("retention.bytes", "9000000")
    configure("local.retention.bytes", "6000000")
    for _ in range(_RECORDS):
        stage.must(0, write(TOPIC, 0) | Op(sizes=[_RECORD_BYTES]))
    stage.wait("the closed segments are copied", is_tiered)
    configure("local.retention.bytes", "-2")  # Kafka demands that for the next step
    configure("remote.log.copy.disable", "true")
    if not stage.is_control:
        stage.inject("kill", stage.cluster.brokers[0])
    stage.heal()
    stage.wait("the partition has a leader", lambda: stage.end_offset(FIRST, "read_uncommitted") > 0)
    stage.happens(lambda: False, _EXPIRY_S)
    stage.must(0, Op("final-read", topic=TOPIC, partition=0, insist=True))
