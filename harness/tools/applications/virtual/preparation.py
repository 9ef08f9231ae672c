"""`--setup` in virtual time.

The setup may use any client, so it runs in real time, against a cluster of its own. The run then gets a copy of that
cluster's topics and records, which does not depend on when the setup wrote them.
"""

import time
from collections import Counter
from dataclasses import dataclass, field, replace

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster
from fencepost.harness.tools.applications.cluster.topic_access import NOW_MS, read_client_records, topics_of
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.running.real_time import run_setup
from fencepost.harness.tools.applications.virtual.launch import boot_variables
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.spec import Topic

#: What a setup may do to a cluster that the copy would lack, by the request.
_NOT_COPIED = {
    "offset_commit": "commits offsets",
    "txn_offset_commit": "commits offsets",
    "delete_records": "deletes records",
    "create_acls": "creates ACLs",
}


@dataclass(slots=True)
class Prepared:
    """The topics and records that `--setup` has left, to be copied into a run in virtual time.

    records: by topic and partition.
    failures, output: of a setup that has failed.
    """

    topics: list[Topic] = field(default_factory=list)
    records: list[tuple[str, int, list[ClientRecord]]] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)

    def is_like(self, other: Prepared) -> bool:
        """Return whether two setups have left the same topics and keys.

        Values and partitions do not count, because they may depend on the time or on chance.
        """
        return not self.failures and self.topics == other.topics and self._keys() == other._keys()

    def _keys(self) -> Counter[tuple[str, bytes | None]]:
        return Counter((topic, record.key) for topic, _, records in self.records for record in records)


def prepare(deployment: Deployment, output: int | None, run: RunCase, watch: ProgressListener) -> Prepared | None:
    """Run `--setup` against a cluster of its own, and return what it has written; None without a setup.

    output: the file descriptor for its standard output, or None.
    Raises InputError.
    """
    if deployment.setup is None:
        return None
    began_ms = time.time_ns() // 1_000_000
    run_plan = LiveClusterPlan(replace(deployment, expected=Expectations()), run.seed, directory=run.directory)
    with DeployedCluster(run_plan) as cluster:
        # A setup in Python then chooses the same random ids and partitions every time.
        cluster.variables |= boot_variables({"seed": "setup"})
        run_setup(cluster, None if run.is_quiet else output, watch)
        with cluster.server.locked() as execution:
            topics, requests = topics_of(execution), execution.gateway.application_requests()
        uncopied = dict.fromkeys(what for request, what in _NOT_COPIED.items() if request in requests)
        failures = [
            f"--setup {what}, which virtual time cannot copy; run the application in real time" for what in uncopied
        ]
        if failures := cluster.diagnostics.failures or failures:
            return Prepared(failures=failures, output=cluster.diagnostics.output)
        shares: dict[tuple[str, int], list[ClientRecord]] = {}
        for topic in topics:
            for partition, _, record in read_client_records(cluster.server, topic.name):
                # A timestamp from the real clock would differ in each run. NOW_MS has the copy stamped when it is
                # written.
                is_now = began_ms <= record.timestamp_ms <= cluster.server.time_ms()
                copy = record._replace(offset_delta=0, timestamp_ms=NOW_MS if is_now else record.timestamp_ms)
                shares.setdefault((topic.name, partition), []).append(copy)
    return Prepared(topics, [(*topic_partition, records) for topic_partition, records in shares.items()])
