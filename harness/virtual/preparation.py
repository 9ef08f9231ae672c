"""`--setup` in virtual time.

The setup may use any client, so it runs in real time, against a cluster of its own. The run then gets a copy of that
cluster's topics and records, which does not depend on when the setup wrote them.
"""

import time
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.application.cluster.live_cluster import LiveCluster
from fencepost.harness.application.deployment.topic_access import NOW_MS, read_client_records
from fencepost.harness.application.processes.instances import Command
from fencepost.harness.application.running.plan import Run
from fencepost.harness.application.running.real_time import run_setup
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.virtual.launch import boot_variables
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.spec import Topic
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC

#: What a setup may do to a cluster that the copy would lack, by the request.
_NOT_COPIED = {
    "offset_commit": "commits offsets",
    "txn_offset_commit": "commits offsets",
    "delete_records": "deletes records",
    "create_acls": "creates ACLs",
}
#: The arguments of `LiveCluster` that are about the application, and not about the cluster.
_OF_APPLICATION = ("pipelines", "expect", "baseline", "verify", "input_ids", "output_ids")


@dataclass(slots=True)
class Prepared:
    """What a setup has left. records: by topic and partition. failures, output: of a setup that has failed."""

    topics: list[Topic] = field(default_factory=list)
    records: list[tuple[str, int, list[ClientRecord]]] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)

    def is_like(self, other: "Prepared") -> bool:
        """Return whether both have the same topics and keys. Values may hold the time, and partitions be random."""
        return not self.failures and self.topics == other.topics and self._keys() == other._keys()

    def _keys(self) -> Counter[tuple[str, bytes | None]]:
        return Counter((topic, record.key) for topic, _, records in self.records for record in records)


def prepare(setup: Command, timeout_us: int, arguments: dict[str, Any], run: Run, watch: ProgressListener) -> Prepared:
    """Run the setup. arguments: those of the run's cluster. Raises InputError."""
    began_ms = time.time_ns() // 1_000_000
    with LiveCluster(**{name: value for name, value in arguments.items() if name not in _OF_APPLICATION}) as cluster:
        # A setup in Python then chooses the same random ids and partitions every time.
        cluster.variables |= boot_variables({"seed": "setup"})
        run_setup(setup, timeout_us, run, cluster, watch)
        with cluster.server.locked() as execution:
            topics, requests = _topics(execution), execution.gateway.application_requests()
        lacks = dict.fromkeys(what for request, what in _NOT_COPIED.items() if request in requests)
        failures = [
            f"--setup {what}, which virtual time cannot copy; run the application in real time" for what in lacks
        ]
        if failures := cluster.course.failures or failures:
            return Prepared(failures=failures, output=cluster.course.output)
        shares: dict[tuple[str, int], list[ClientRecord]] = {}
        for topic in topics:
            for partition, _, record in read_client_records(cluster.server, topic.name):
                is_now = began_ms <= record.timestamp_ms <= cluster.server.time_ms()
                copy = record._replace(offset_delta=0, timestamp_ms=NOW_MS if is_now else record.timestamp_ms)
                shares.setdefault((topic.name, partition), []).append(copy)
    return Prepared(topics, [(*place, records) for place, records in shares.items()])


def _topics(execution: WireExecution) -> list[Topic]:
    images = [broker.image for broker in execution.cluster.running_brokers().values()]
    topics: dict[str, Topic] = {}
    for image, name in [(one, name) for one in images for name in one.topics]:
        partitions = list(image.topic_partitions(image.topics[name]))
        if partitions and name not in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC):
            configs = {key[2]: value for key, value in sorted(image.configs.items()) if key[:2] == ("topic", name)}
            topics[name] = Topic(name, len(partitions), len(partitions[0].replicas), configs)
    return [topics[name] for name in sorted(topics)]
