"""The leaders and logs of a real cluster, as Fencepost's own client reads them a few times a second.

A run needs them to aim faults at leaders, to see whether the application has caught up, and to compare what was
acknowledged with what is stored. The survey keeps a copy of each partition's log, and extends it at each update.
"""

from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.real_brokers.relay import Relay
from fencepost.harness.tools.applications.real_brokers.responses import Values
from fencepost.harness.tools.applications.real_brokers.stand_ins import (
    TRANSACTION_TIMED_OUT,
    BrokerConnection,
    StandInCluster,
)
from fencepost.harness.wire.broker.api import APIS
from fencepost.harness.wire.cluster_view import ClusterView, LeadersLog, Replicas
from fencepost.harness.wire.codec.reader import Header, Reader
from fencepost.harness.wire.codec.writer import request_frame
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.partition_names import split_partition, topic_of
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppProduce, LeaderSeen

#: Each release from 2.4 on has these versions.
_VERSIONS = {"metadata": 9, "fetch": 11, "list_offsets": 2, "create_topics": 4, "find_coordinator": 1}
_ANSWER_S = 3.0
_FETCH_BYTES = 4_000_000
_LATEST, _EARLIEST = -1, -2
#: A copy of a log that is older does not show whether the application has caught up.
_FRESH_S = 0.9


class _Copy(NamedTuple):
    """Fencepost's copy of a real partition's log, up to its high watermark.

    read_s: when the last fetch began.
    """

    log: LeadersLog
    leader_epoch: int
    read_s: float


class Survey(ClusterView):
    """The leaders and logs of a real cluster, as last polled. Call `update` from one thread, without the lock.

    why_unhealthy: what kept the cluster from being as it should in the last update, or None.
    """

    cluster: StandInCluster

    def __init__(self, cluster: StandInCluster, relay: Relay, spec: WireSpec) -> None:
        super().__init__(cluster)
        self._relay, self._spec = relay, spec
        self._connections: dict[int, BrokerConnection] = {}
        self._answering: list[int] = []
        self._copies: dict[str, _Copy] = {}
        self.why_unhealthy: str | None = "it was not asked yet"

    # --- the view -----------------------------------------------------------------------------------------------------

    def running_brokers(self) -> list[int]:
        return [broker for broker in self._answering if self.cluster.is_running(broker)]

    def is_compacted(self, topic: str) -> bool:
        """Whether a topic is compacted. That is known only for the topics that Fencepost has created."""
        return any(
            created.name == topic and "compact" in created.configs.get("cleanup.policy", "")
            for created in self._spec.topics
        )

    def replicas(self) -> dict[str, Replicas]:
        return self.cluster.replicas

    def newest_leader(self, partition: str) -> int | None:
        return next(iter(self.cluster.leaders_of(partition)), None)

    def log(self, partition: str, is_final: bool = True) -> LeadersLog | None:
        copy = self._copies.get(partition)
        is_usable = copy is not None and (is_final or self.cluster.real.monotonic_s() < copy.read_s + _FRESH_S)
        return copy.log if copy is not None and is_usable else None

    def has_recovered(self, outside: list[int]) -> bool:
        return self.why_unhealthy is None and {*self.running_brokers(), *outside} >= {*self.cluster.brokers}

    # --- reading ------------------------------------------------------------------------------------------------------

    def ask(self, broker: int, api: str, **fields: Any) -> Values:
        """Send a Kafka request to a real broker, and return its response. Raises OSError."""
        key = next(known.key for known in APIS.values() if known.name == api)
        connection = self._connections.pop(broker, None) or self.cluster.real.connect(broker, _ANSWER_S)
        try:
            connection.send_raw(request_frame(api, Header(key, _VERSIONS[api], 0, OWN_CLIENT_ID), fields))
            data = connection.raw_answer()
        except OSError:
            connection.close()
            raise
        self._connections[broker] = connection
        return Reader(data).response(api, _VERSIONS[api])

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()

    def forget_logs(self) -> None:
        """Let the next update read each log from its start, so that it shows what the cluster has lost."""
        self._copies.clear()

    def update(self) -> None:
        """Ask each broker that should be up for the metadata, and each leader for its new records."""
        cluster, answers = self.cluster, {}
        due = [broker for broker in cluster.brokers if broker not in cluster.stopped_servers()]
        for broker in due:
            if not cluster.node(broker).paused:
                with suppress(OSError):
                    answers[broker] = self.ask(broker, "metadata", topics=None, allow_auto_topic_creation=False)
        with self._relay.locked():
            self._answering = list(answers)
            for broker, answer in answers.items():
                for topic in answer["topics"]:
                    for partition in topic["partitions"]:
                        self._take(broker, topic["name"], partition)
        problems = [f"broker {broker} does not answer" for broker in due if broker not in answers]
        for partition, known in cluster.replicas.items():
            if known.leader is None or known.leader not in answers:
                problems.append(f"{partition} has no leader")
            elif not self._read(partition, known.leader, known.leader_epoch):
                problems.append(f"{partition} cannot be read")
            elif set(known.isr) != set(due).intersection(known.assigned):
                problems.append(f"{partition} has the ISR {list(known.isr)}")
        self.why_unhealthy = next(iter(problems), None)

    def _take(self, broker: int, topic: str, told: Values) -> None:
        """Update a partition's leader and ISR from one broker's metadata.

        A report is ignored if it has an older leader epoch. With the same epoch, only the leader's own report counts,
        because other brokers may have an outdated ISR.
        """
        partition, epoch = f"{topic}-{told['partition_index']}", told["leader_epoch"]
        leader, known = told["leader_id"], self.cluster.replicas.get(partition)
        if known is not None and (epoch < known.leader_epoch or (epoch == known.leader_epoch and broker != leader)):
            return
        assigned, isr = told["replica_nodes"], sorted(told["isr_nodes"])
        min_isr = min(len(assigned), self._min_isr(topic))
        self.cluster.replicas[partition] = new = Replicas(
            leader if leader >= 0 else None, epoch, assigned, isr, min_isr
        )
        if new != known and leader >= 0:
            value = {"topic_id": None, "isr": isr, "replicas": assigned, "told_by": broker, "min_isr": min_isr}
            self.cluster.node(leader).observe(LeaderSeen.F, partition, value, leader_epoch=epoch)

    def _min_isr(self, topic: str) -> int:
        configs = next((created.configs for created in self._spec.topics if created.name == topic), {})
        return int(configs.get("min.insync.replicas", self.cluster.config.min_insync_replicas))

    def _read(self, partition: str, leader: int, leader_epoch: int) -> bool:
        """Bring the copy of a user's partition up to date. Return whether that has succeeded."""
        if topic_of(partition) in INTERNAL_TOPICS:
            return True
        copy = self._copies.get(partition)
        try:
            log = copy.log if copy and copy.leader_epoch == leader_epoch else self._empty_log(partition, leader)
            while True:
                began_s = self.cluster.real.monotonic_s()
                answer = self._fetch(partition, leader, leader_epoch, log.end_offset)
                end_offset, log = log.end_offset, self._extended(partition, log, answer)
                if log.end_offset >= answer["high_watermark"]:
                    self._copies[partition] = _Copy(log, leader_epoch, began_s)
                    return True
                if log.end_offset == end_offset:
                    return False
        except OSError:
            self._copies.pop(partition, None)
            return False

    def _empty_log(self, partition: str, leader: int) -> LeadersLog:
        """Return an empty copy that begins at the log's start. Raises OSError if the leader is not ready.

        The request for the latest offset only tests that: it fails until the high watermark has caught up (KIP-207).
        """
        topic, index = split_partition(partition)
        for timestamp in (_LATEST, _EARLIEST):
            asked = {"name": topic, "partitions": [{"partition_index": int(index), "timestamp": timestamp}]}
            offset = _only_partition(self.ask(leader, "list_offsets", replica_id=-1, topics=[asked])["topics"])[
                "offset"
            ]
        return LeadersLog(leader, offset, offset, [])

    def _fetch(self, partition: str, leader: int, leader_epoch: int, offset: int) -> Values:
        topic, index = split_partition(partition)
        wanted = {"partition": int(index), "current_leader_epoch": leader_epoch, "fetch_offset": offset}
        asked = {"topic": topic, "partitions": [wanted | {"partition_max_bytes": _FETCH_BYTES}]}
        return _only_partition(self.ask(leader, "fetch", replica_id=-1, topics=[asked])["responses"])

    def _extended(self, partition: str, log: LeadersLog, answer: Values) -> LeadersLog:
        if not answer["records"]:
            return log
        with self._relay.locked():
            new = self._relay.names.batches_in(partition, answer["records"])
            aborted = {batch.producer_id for batch in new if batch.marker is not None and not batch.marker.committed}
            if aborted & self._paused_producers():
                self.cluster.node(log.leader).at_point(TRANSACTION_TIMED_OUT)
        return replace(log, end_offset=new[-1].end_offset, batches=[*log.batches, *new]) if new else log

    def _paused_producers(self) -> set[int]:
        """Return the producer ids of the paused instances.

        A paused producer cannot abort its transaction. So an abort marker with its id shows a transaction timeout.
        """
        paused = {host.index for host in self.cluster.clients if host.paused}
        if not paused:
            return set()
        writes = (event for event in self.cluster.recorder.events if isinstance(event, AppProduce))
        return {write.producer[0] for write in writes if write.producer and write.instance in paused}


def _only_partition(topics: list[Values]) -> Values:
    """Return the answer about the one partition of a request. Raises OSError if it is an error."""
    answers: list[Values] = [partition for topic in topics for partition in topic["partitions"]]
    if not answers or answers[0]["error_code"] is not None:
        raise ConnectionError("the broker does not serve the partition")
    return answers[0]
