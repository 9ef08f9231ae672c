"""Makes the AOT cache of a release: `python -m fencepost.harness.engines.kafka.training RELEASE`.

`jvms` starts this in the background. The cache holds the classes that two training runs use. Other classes load as
usual.
"""

import sys
from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.engines.kafka.classes import class_path_for
from fencepost.harness.engines.kafka.generation import completed
from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.engines.kafka.jvms import aot_cache_of
from fencepost.harness.engines.kafka.run import KafkaRun
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.spec.run_spec import TRANSACTIONS, RunSpec
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.nemesis.core.faults import schedule_data
from fencepost.nemesis.schedule.reading import parse_fault

_DURATION_US = 6_000_000
#: These faults reach the code for a shutdown, a recovery of logs, and the failovers.
_FAULTS = (
    {"kind": "shutdown", "at": "2s", "duration": "1s", "target": "broker 1"},
    {"kind": "kill", "at": "3s", "duration": "1s", "target": "active-controller"},
    {"kind": "power-loss", "at": "4s", "duration": "1s", "target": "broker 2"},
)


def _specs(release: str) -> Iterator[RunSpec]:
    """Yield a run with transactions and classic groups, and one with the release's other features."""
    faults = schedule_data([parse_fault(fault, "training") for fault in _FAULTS])
    spec = RunSpec(1, duration_us=_DURATION_US, faults=faults)
    yield replace(spec, workload_kind=TRANSACTIONS).on_whole_kafka(WholeKafka(release))
    if is_before(release, "4.0"):
        yield replace(spec, mode="zk").on_whole_kafka(WholeKafka(release))
    else:
        yield replace(spec, consumer_properties={"group.protocol": "consumer"}).on_whole_kafka(WholeKafka(release))


def make_aot_cache(release: str) -> None:
    """Make the cache, unless it exists. Raises FencepostError."""
    specs = list(_specs(release))

    def train(jvm: VirtualJvm) -> None:
        for spec in specs:
            KafkaRun(completed(spec), spec).perform_in(jvm)
            jvm.end()

    aot_cache_of(class_path_for(specs[0])).make(train)


if __name__ == "__main__":
    make_aot_cache(sys.argv[1])
