"""All clients of a run in virtual time. Each is a process of its own, so the faults of processes hit it too.

A client has one lane for each of its queues, which keeps their order. After the faults, a generated workload goes on
until the cluster has recovered, and then tests each service. Everything is read back when the lanes have finished.
The clients end once their groups have converged, or are overdue.
"""

from collections.abc import Mapping, Sequence
from itertools import takewhile

from fencepost.harness.engines.kafka.client_process import ClientProcess
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.descriptions import record_descriptions
from fencepost.harness.engines.kafka.lanes import Lane
from fencepost.harness.engines.kafka.outages import Outages
from fencepost.harness.engines.kafka.settling_groups import SettlingGroups
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.kafka.share_groups import ShareEnding
from fencepost.harness.engines.servers.clients.final_reads import is_final_read, may_read_back, reads_of_written
from fencepost.harness.simulation.further_reads import outdated_reads
from fencepost.harness.spec.generators.clients import brought_forward, without_load
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import recovery_us
from fencepost.harness.spec.whole_kafka import Creation
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.transaction_steps import SendPositions
from fencepost.histories.workload import Op
from fencepost.model.client.classification import FINAL_READS
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.configuration.effective import EffectiveConfig

_OF_READS = ("f", "key", "topic", "partition", "group", "partitions", "isolation_level")
#: The lanes of a client. Those of the named queues follow.
_MAIN, _READS, _LANES = range(3)
#: How often the end of a phase is checked. Each check stops the JVM, and a longer interval prolongs every run.
_CHECK_US = 250_000
#: An internal topic is created so long before the simulation had it, by this lane of the operators.
_AHEAD_US, _OF_INTERNAL_TOPICS = 150_000, 0
#: A write with acks=0 or acks=1 that has just ended gets this long to reach the high watermark.
_SETTLING_US = 1_000_000


class VirtualClients:
    """Implements `run.execution.Clients`."""

    def __init__(self, cluster: VirtualCluster) -> None:
        self._cluster, self._clock, self._spec = cluster, cluster.clock, cluster.setup.spec
        self._is_written = not cluster.setup.kafka.has_generated_load
        operations = [_with_settings(planned, self._spec.further.topics) for planned in self._spec.operations]
        self._operations = sorted(operations, key=lambda operation: operation.at_us)
        longest_us = longest_transaction_us(operations, cluster.setup.config)
        self._processes = [ClientProcess(cluster, cluster.host(node), longest_us) for node in cluster.client_ids]
        self._lanes: dict[tuple[int, int], Lane] = {}
        self._queues = sorted({operation.queue for operation in operations if operation.queue})
        self._after_heal: list[Op] = []
        self._reads: list[Op] = []
        self._outages = Outages(_header_of(cluster), cluster.recorder.events)
        patience_us = cluster.setup.config.client.request_timeout_us
        ending = ShareEnding(operations, cluster.setup.servers(), patience_us)
        self._share_rounds = ending.rounds(cluster.recorder.events)
        self._groups = SettlingGroups(cluster.recorder.events)
        #: The kinds of lane that have repeated the outdated reads.
        self._repeated_in: set[int] = set()
        self.have_ended = False
        #: When `stop` has killed the clients.
        self.stopped_us: int | None = None

    def prepare(self) -> None:
        for node in self._cluster.client_ids:
            self._cluster.start_node(node)

    def start(self) -> None:
        begun = []
        for operation in self._operations:
            is_late = operation.at_us >= self._spec.duration_us
            if is_late and (operation.f in FINAL_READS or (not self._is_written and is_final_read(operation))):
                due = Op() if self._is_written else Op(at_us=0)  # as soon as the cluster has recovered
                self._reads.append(_as_simulated(operation) | Op(insist=True) | due)
            elif is_late and not self._is_written:
                self._after_heal.append(operation)
            else:
                begun.append(operation)
        self._hand_out(begun)
        if (followed := self._cluster.setup.kafka.followed) is not None:
            # A broker would make these requests, so they are no operations of the history.
            creations = [_creation_of(topic, self._cluster.setup) for topic in followed.internal_topics]
            self._cluster.operators_process.new_lane(_OF_INTERNAL_TOPICS, 1, is_recorded=False).add(creations)

    def _hand_out(self, operations: Sequence[Op]) -> None:
        by_lane: dict[Lane, list[Op]] = {}
        for operation in operations:
            lane = self._lane(operation.client, self._kind_of(operation))
            by_lane.setdefault(lane, []).append(self._limited(_as_simulated(operation)))
        for lane, of_lane in by_lane.items():
            lane.add(of_lane)

    def _kind_of(self, operation: Op) -> int:
        return _LANES + self._queues.index(operation.queue) if operation.queue else _MAIN

    def _limited(self, operation: Op) -> Op:
        """A generated operation that has waited behind a blocked one until after the heal is skipped."""
        if (
            self._is_written
            or operation.retry
            or operation.insist
            or operation.quiet == "service"
            or operation.latest_us
        ):
            return operation
        patience_us = self._cluster.setup.config.client.request_timeout_us
        return operation | Op(latest_us=max(operation.at_us, self._spec.duration_us) + patience_us)

    def _lane(self, client: int, kind: int) -> Lane:
        """A process id tells its client, as in the simulation: it is the remainder by the number of clients."""
        clients = len(self._processes)
        if (client, kind) not in self._lanes:
            step = (_LANES + len(self._queues)) * clients
            self._lanes[client, kind] = self._processes[client].new_lane(kind * clients + client, step)
            self._lanes[client, kind].may_fail = self._outages.may_fail
        return self._lanes[client, kind]

    # --- the final reads ----------------------------------------------------------------------------------------------

    def begin_recovery(self) -> None:
        self._go_on_until_recovered(self._clock.now_us + self._cluster.setup.recovery_us // 2)

    def _go_on_until_recovered(self, overdue_us: int) -> None:
        """Keep up the load, and then bring the service tests forward. Groups first get time to remove dead members."""
        now_us, config = self._clock.now_us, self._cluster.setup.config
        is_settled = now_us >= self._spec.duration_us + recovery_us(self._spec.mode, config)["groups"]
        if self._after_heal and not (is_settled and may_read_back(self._cluster)):
            load = list(
                takewhile(
                    lambda operation: operation.quiet != "service" and operation.at_us < now_us + _CHECK_US,
                    self._after_heal,
                )
            )
            del self._after_heal[: len(load)]
            self._hand_out(load)
            self._clock.schedule(_CHECK_US, self._go_on_until_recovered, overdue_us)
            return
        (tests,) = brought_forward([without_load(self._after_heal, 0)], 0, config.client.session_timeout_us // 3)
        self._hand_out([test | Op(at_us=now_us + test.at_us) if test.quiet == "service" else test for test in tests])
        self._await_recovery(overdue_us)

    @property
    def _are_idle(self) -> bool:
        return all(lane.is_idle for lane in self._lanes.values())

    def _await_recovery(self, overdue_us: int) -> None:
        if (self._are_idle and may_read_back(self._cluster)) or self._clock.now_us >= overdue_us:
            self._clock.schedule(_SETTLING_US, self._read_back)
        else:
            self._clock.schedule(_CHECK_US, self._await_recovery, overdue_us)

    def _read_back(self) -> None:
        readable = self._readable()
        self._reads = [read for read in self._reads if self._is_due(read, readable)]
        self._reads += self._further_reads()
        self._read(self._reads)

    def _read(self, reads: Sequence[Op], kind: int = _READS) -> None:
        for read in reads:
            self._lane(read.client, kind).add([read])
        self._clock.schedule(_CHECK_US, self._await_reads)

    def _await_reads(self) -> None:
        """Repeat the reads that began while a client was still writing: when the writes end, and when the reads do.

        The first repetition uses the main lanes, because the read of an offline partition blocks its lane for ever.
        """
        busy = {kind for (_, kind), lane in self._lanes.items() if not lane.is_idle}
        kind = _MAIN if busy else _READS
        if busy <= {_READS} and kind not in self._repeated_in:
            self._repeated_in.add(kind)
            outdated = outdated_reads(self._reads, self._cluster.recorder.events)
            self._read(outdated if busy else [*outdated, *self._further_reads()], kind)
        elif busy:
            self._clock.schedule(_CHECK_US, self._await_reads)
        else:
            self._end_share_groups()

    def _end_share_groups(self) -> None:
        if self._are_idle:
            if (operations := next(self._share_rounds, None)) is None:
                self._await_groups(self._clock.now_us + self._cluster.setup.time_limits.convergence_us)
                return
            for operation in operations:
                self._lane(operation.client, self._kind_of(operation)).add([operation])
        self._clock.schedule(_CHECK_US, self._end_share_groups)

    def _await_groups(self, overdue_us: int) -> None:
        if self._clock.now_us >= overdue_us or self._groups.have_converged(self._listed()):
            self.have_ended = True
        else:
            self._clock.schedule(_CHECK_US, self._await_groups, overdue_us)

    def _is_due(self, read: Op, readable: Sequence[str]) -> bool:
        """The workload may have deleted a topic that it reads in the end."""
        return not read.topic or f"{read.topic}-{read.partition}" in readable

    def _listed(self) -> list[str]:
        """Return the partitions that exist. A broker that stays down has last listed those of its time."""
        cluster = self._cluster
        listed = {key for node, keys in cluster.observer.listed.items() if cluster.is_running(node) for key in keys}
        if cluster.evidence is not None:  # So has one that stays cut off.
            listed.intersection_update(map(key_of, cluster.evidence.metadata.partitions))
        return sorted(listed)

    def _readable(self) -> list[str]:
        """Return the partitions that exist, and that no lasting fault has taken away."""
        offline = self._outages.leaderless()
        return [key for key in self._listed() if key not in offline]

    def _further_reads(self) -> list[Op]:
        """Return the reads of all that was written, unless the run has them already."""
        level = READ_COMMITTED if any(operation.f == "txn" for operation in self._operations) else None
        events, listed, readable = self._cluster.recorder.events, self._listed(), self._readable()
        reads = (read | Op(insist=True) for read in reads_of_written(events, listed, readable, level))
        planned = [read.only(*_OF_READS) for read in self._reads]
        return [read for read in reads if read.only(*_OF_READS) not in planned]

    # --- the end ------------------------------------------------------------------------------------------------------

    def stop(self, limit_s: float) -> list[str]:
        self.stopped_us = self._clock.now_us
        for lane in self._lanes.values():
            lane.is_abandoned = True
        for process in self._processes:
            process.host.kill()
        self._cluster.forget(self._cluster.client_ids)
        unbegun = [operation for (_, kind), lane in self._lanes.items() if kind != _READS for operation in lane.unbegun]
        first = next((operation for operation in unbegun if must_begin(operation, self._spec)), None)
        if first is None or self._cluster.doubts:
            return []
        return [f"client {first.client} never began its {first.f} of {seconds(first.at_us)}, because it was still busy"]

    def afterwards(self) -> None:
        record_descriptions(self._cluster)
        self._cluster.observer.send_stale_requests()


def longest_transaction_us(operations: Sequence[Op], config: EffectiveConfig) -> int:
    """Return how long a final read waits for an open transaction. A timeout that the brokers refuse opens none."""
    allowed = (
        operation.timeout_us
        for operation in operations
        if operation.timeout_us <= config.kafka.transaction_max_timeout_us
    )
    return max([config.producer.transaction_timeout_us, *allowed])


def must_begin(operation: Op, spec: RunSpec) -> bool:
    """Return whether a run is incomplete without this operation.

    Of a generated workload, only the tests of recovery count, unless a lasting fault may keep their client busy.
    """
    if spec.whole_kafka is None or not spec.whole_kafka.has_generated_load:
        return True
    return operation.quiet == "service" and not any(fault.remains for fault in spec.schedule)


def _header_of(cluster: VirtualCluster) -> Header:
    """Return the entries of the history's header that decide what a lasting fault makes unavailable."""
    return Header(
        mode=cluster.setup.spec.mode,
        controllers=list(cluster.controllers),
        voters=list(cluster.first_voters),
        brokers=list(cluster.brokers),
        zookeepers=list(cluster.zookeepers),
        coordinator_hash=cluster.coordinator_hash,
        properties=cluster.setup.properties,
    )


def _creation_of(creation: Creation, setup: VirtualSetup) -> Op:
    """Return the request for an internal topic, with the settings that a broker gives it."""
    configs = {"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": "104857600"}
    if creation.topic == TRANSACTIONS_TOPIC:
        configs["compression.type"], configs["unclean.leader.election.enable"] = "uncompressed", "false"
        configs["min.insync.replicas"] = setup.properties["transaction.state.log.min.isr"]
    at_us = max(0, creation.at_us - _AHEAD_US)
    return Op("create-topic", at_us=at_us, key=creation.topic, assignments=creation.assignments, configs=configs)


def _with_settings(operation: Op, of_topics: Mapping[str, str]) -> Op:
    """Give a topic the user's settings that the model lacks."""
    if operation.f != "create-topic" or not of_topics:
        return operation
    return operation | Op(configs={**of_topics, **operation.configs})


def _as_simulated(operation: Op) -> Op:
    """A simulated consumer joins its group before it polls, and a simulated transaction sends its offsets last."""
    if operation.f in ("fetch-offsets", "final-offsets") and operation.require_stable is None:
        operation |= Op(require_stable=True)
    if operation.f == "txn" and operation.group and SendPositions() not in operation.steps:
        operation |= Op(steps=[*operation.steps, SendPositions()])
    return operation | Op(awaited=[]) if operation.f in ("poll", "txn") else operation
