"""A run with real clients, as a pure function of its spec and its inputs.

The cluster starts, creates its topics, and is then *ready*. From then on inputs arrive: from sockets (`server`), or
from a recording. The last input heals the cluster, which then recovers as in any other run.

`Execution`, the base class, builds the simulated `cluster`, the `recorder` of its history and the `injector` of its
faults. It calls `_load_clients`. Its `phases` say when faults may begin (`faults_us`), by when the cluster must have
recovered (`final_us`), and when the run ends.

An input is anything from outside: a new connection, its bytes, a fault, a reading of the real clock. `take` stores each
with its virtual time before applying it, so the same list repeats the run. The `gateway` decodes the bytes and carries
the requests to the brokers. A gap is a reason why the verdict cannot be VALID.
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Self

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.contents import forced_in_header
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.validation import check_spec
from fencepost.harness.wire.broker.api import MalformedFrame, request_frames
from fencepost.harness.wire.broker.census import Census
from fencepost.harness.wire.broker.failures import wrong_field
from fencepost.harness.wire.broker.faults import ProtocolFaults
from fencepost.harness.wire.broker.listener import listen
from fencepost.harness.wire.broker.operations import Operations
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.cluster_view import ClusterView
from fencepost.harness.wire.codec.batches import ClientRecord, read_records
from fencepost.harness.wire.contents import observe_contents, observe_deletions
from fencepost.harness.wire.dependency_calls import DependencyCalls
from fencepost.harness.wire.gateway import ApplicationHost, Gateway
from fencepost.harness.wire.payloads.schemas import KnownSchemas
from fencepost.harness.wire.recording import INPUT_BYTES, Input, Kind, Recording
from fencepost.harness.wire.requests.missing_groups import missing_features
from fencepost.harness.wire.spec import WireSpec
from fencepost.harness.wire.start import start_services
from fencepost.histories.errors import InputError
from fencepost.model.broker.kafka_apis import ExtraHandlers
from fencepost.model.configuration.releases import Release
from fencepost.model.configuration.resource_settings import check_topic, static_values
from fencepost.model.protocol.records import RecordBatch
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.schedule.reading import parse_fault

#: The end of the fault phase until the last input says when it is: a year.
_OPEN_END_US = 365 * 86_400 * 1_000_000
_RECOVERY_CHECK_US = 500_000
#: The memory that an event of the history takes, on average.
_EVENT_BYTES = 700


class WireExecution(Execution):
    """A run with real clients. It is ready when the constructor returns. Raises InputError if it cannot start.

    wire_spec: the spec as given. `spec` has all faults so far, with times since the start of the simulation.
    hosts: the node of each application instance.
    ready_us: the virtual time at which the cluster was ready.
    inputs: all inputs so far, and in a replay those to come.
    view: the cluster's topics, leaders and logs.
    """

    #: The brokers are the model's, so the run can be replayed and looked into.
    is_simulated = True
    #: The same inputs give the same history.
    is_repeatable = True
    #: Why real brokers did not serve, although no fault explains that.
    why_unavailable: str | None = None

    def __init__(self, spec: WireSpec) -> None:
        self.wire_spec = spec
        self.schemas = KnownSchemas(spec.schemas)
        run = with_required_quorum(spec.run)
        self._config = config_of(run)
        # Real brokers refuse versions themselves. A recording that names no release was made with all of them.
        release = run.release if self.is_simulated else None
        versions = {key: frame.api.versions_in(release) for key, frame in request_frames(run.mode).items()}
        self.context = SharedContext(spec, self._config, versions)
        if release is not None:
            self._take_topics(release)
        self.inputs: list[Input] = []
        self._taken = 0
        self._input_bytes = 0
        self._is_healed = False
        super().__init__(replace(run, duration_us=_OPEN_END_US, workload=[], faults=[], draws_cluster=False))
        self._start_services()
        self.ready_us = self.cluster.now_us
        self.phases = replace(self.phases, faults_us=self.ready_us)
        self._add_faults(self._checked(run.schedule))

    @classmethod
    def replaying(cls, recording: Recording) -> Self:
        """Return a run that takes the recorded inputs as it advances."""
        execution = cls(recording.spec)
        execution.inputs = list(recording.inputs)
        for step in recording.inputs:
            if step.kind == Kind.FINISH:
                execution._end_faults_at(step.time_us)
        return execution

    def _take_topics(self, release: Release) -> None:
        """Raise InputError if the release refuses a setting of the first topics. Note those without effect."""
        broker_value = static_values(self.context.properties, release.name)
        for topic in self.wire_spec.topics:
            check_topic(topic.configs, release.name, self.context.mode, broker_value, f"topic {topic.name}")
            self.context.unused_settings.note("topic", topic.configs)

    def _start_services(self) -> None:
        start_services(self.cluster, self.wire_spec, self.hosts[0])

    def _new_view(self) -> ClusterView:
        return ClusterView(self.cluster)

    def _load_clients(self) -> None:
        """Replace the simulated clients with the hosts of the applications, and give the brokers their listeners."""
        cluster = self.cluster
        self.view = self._new_view()
        self._operations = Operations(cluster.simulation, self.context, len(cluster.clients))
        max_idle_us = 1000 * int(self.context.properties["connections.max.idle.ms"])
        faults = cluster.protocol_faults = ProtocolFaults(cluster, max_idle_us)
        self.dependency_calls = cluster.dependency_faults = DependencyCalls(cluster)
        self.gateway = Gateway(self.context, self._operations, faults)
        self.census = Census(cluster)
        self.gateway.observers.append(self.census)
        self.hosts = [
            ApplicationHost(
                node_id=client.node_id,
                name=f"application {client.index}",
                simulation=cluster.simulation,
                network=cluster.network,
                index=client.index,
                config=client.config,
                bootstrap=cluster.brokers,
                recorder=self.recorder,
                clients=len(cluster.clients),
            )
            for client in cluster.clients
        ]
        for host in self.hosts:
            host.gateway = self.gateway
        cluster.clients[:] = self.hosts
        cluster.simulation.shared(ExtraHandlers).makers.append(partial(listen, self.context, self._operations, faults))
        if self.wire_spec.contents is not None:
            self.recorder.subscribe(partial(observe_deletions, self.view))

    # --- inputs -------------------------------------------------------------------------------------------------------

    def take(self, kind: Kind, connection: int = 0, data: Any = b"") -> None:
        """Record an input and apply it at the current virtual time.

        data: bytes, or a value to store as JSON.
        """
        if kind == Kind.OPEN:
            self.context.vault.open(connection)
        elif kind == Kind.DATA and not (data := self.context.vault.without_secrets(connection, data)):
            return
        if self.is_accepting or kind == Kind.FINISH:
            encoded = data if isinstance(data, bytes) else json.dumps(data).encode()
            self.inputs.append(Input(self.cluster.now_us, kind, connection, encoded))
            self._take_due(self.cluster.now_us)
        elif kind == Kind.OPEN:
            self.gateway.hang_up(connection)

    def trust(self, connection: int) -> None:
        """Let a new connection on which Fencepost writes for a test act as the administrator, without a login."""
        self.take(Kind.IDENTITY, connection, [self.context.config.administrator, True])

    def inject(self, faults: Sequence[Fault | dict[str, Any]]) -> None:
        """Add faults. Their times count from now. Raises InputError."""
        self._checked(faults)
        if not self.is_accepting:
            raise InputError("the cluster has stopped, so it takes no more faults")
        self.take(Kind.FAULTS, data=[fault.to_data() if isinstance(fault, Fault) else fault for fault in faults])

    def missing_features(self) -> dict[str, str]:
        """Return a message for each feature that clients have asked for, and that this run cannot check."""
        has_share_groups = self.context.release.has_share_groups and self.header.target is None
        return missing_features(self.gateway.application_requests(), has_share_groups)

    def finish(self) -> None:
        """Close all connections, heal the cluster, and run until it has recovered."""
        if not self._is_healed:
            self.take(Kind.FINISH)
        self.run_to_end()

    @property
    def recording(self) -> Recording:
        """The spec and the inputs so far."""
        return Recording(replace(self.wire_spec, schemas=dict(self.schemas.known)), tuple(self.inputs))

    @property
    def is_accepting(self) -> bool:
        """Whether the run still takes inputs."""
        return not self._is_healed and self._input_bytes <= self.wire_spec.limits.stored_bytes

    def _take_due(self, time_us: int) -> None:
        while self._taken < len(self.inputs) and self.inputs[self._taken].time_us <= time_us and not self.is_over:
            client_input = self.inputs[self._taken]
            self.cluster.run_until(max(client_input.time_us, self.cluster.now_us))
            if not self.is_over:
                self._taken += 1
                self._apply(client_input)
                self._count_stored(client_input)

    def _apply(self, client_input: Input) -> None:
        if client_input.kind == Kind.DATA:
            self.gateway.receive(client_input.connection, client_input.data)
        elif client_input.kind == Kind.CLOSE:
            self.gateway.close(client_input.connection)
        elif client_input.kind == Kind.OPEN:
            instance, broker_id = json.loads(client_input.data)
            self.gateway.open(client_input.connection, self._host(instance, broker_id), broker_id)
        elif client_input.kind == Kind.IDENTITY:
            self.gateway.identify(client_input.connection, *json.loads(client_input.data))
        elif client_input.kind == Kind.ADDRESS:
            instance, broker_id, name, port = json.loads(client_input.data)
            self.context.addresses[self._host(instance, broker_id).node_id, broker_id] = (name, port)
        elif client_input.kind == Kind.CLOCK:
            self.context.set_clock(client_input.time_us, json.loads(client_input.data))
        elif client_input.kind == Kind.REPORTS:
            for f, value, key in json.loads(client_input.data):
                self.recorder.observe(
                    self.cluster.now_us, f, None, key, {"instance": client_input.connection, **value}, None, None
                )
        elif client_input.kind == Kind.EXITED:
            self._host(client_input.connection, self.cluster.brokers[0]).report_exit()
        elif client_input.kind in (Kind.DEPENDENCY, Kind.UNTRIED_ANSWER, Kind.REJECTABLE_CALL):
            step, instance, name, *protocol = json.loads(client_input.data)
            host, is_untried = self._host(instance, self.cluster.brokers[0]), client_input.kind == Kind.UNTRIED_ANSWER
            self.dependency_calls.take(step, host, name, client_input.connection, is_untried, *protocol)
        elif client_input.kind == Kind.FAULTS:
            self._add_faults(self._checked(json.loads(client_input.data)))
        elif client_input.kind == Kind.END_FAULTS:
            for index in range(len(self.spec.schedule)):
                self.injector.leave_out(index)
        else:
            self._heal()

    def _host(self, instance: int, broker_id: int) -> ApplicationHost:
        if not 0 <= instance < len(self.hosts) or broker_id not in self.cluster.brokers:
            raise InputError(f"the cluster has no instance {instance} or no broker {broker_id}")
        return self.hosts[instance]

    def _count_stored(self, client_input: Input) -> None:
        limit = self.wire_spec.limits.stored_bytes
        # The log keeps a copy of a batch, beside that in the recording.
        self._input_bytes += INPUT_BYTES + 2 * len(client_input.data)
        if not self._is_healed and self._input_bytes + _EVENT_BYTES * len(self.recorder.events) > limit:
            self._input_bytes += limit  # so that `is_accepting` is false from now on
            self.context.note_gap(f"the cluster stopped serving clients at its limit of {limit:,} stored bytes")
            self.gateway.close_all()

    # --- faults -------------------------------------------------------------------------------------------------------

    def _checked(self, faults: Sequence[Fault | dict[str, Any]]) -> list[Fault]:
        """Return faults whose times count from now with the times of the simulation. Raises InputError."""
        earlier = self.spec.schedule
        added = [parse_fault(fault, f"the faults: fault {index}") for index, fault in enumerate(faults, len(earlier))]
        check_spec(self.spec.with_schedule([*earlier, *added]), "the faults")
        for index, fault in enumerate(added, len(earlier)):
            if (wrong := wrong_field(fault, self.spec.mode)) is not None:
                raise InputError(f"the faults: fault {index}: {wrong}")
        return [_counted_from(self.cluster.now_us, fault) for fault in added]

    def _add_faults(self, added: list[Fault]) -> None:
        self.spec = self.spec.with_schedule([*self.spec.schedule, *added])
        self.header.update(forced_in_header(self.spec.schedule))
        self.injector.add(added)

    # --- time ---------------------------------------------------------------------------------------------------------

    def run_until(self, time_us: int) -> None:
        """Advance to `time_us`, or to the end of the run if that is earlier."""
        cluster = self.cluster
        self._take_due(time_us)
        if not self._is_healed and not self.is_over:
            cluster.run_until(max(time_us, cluster.now_us))
        while self._is_healed and cluster.now_us < time_us and not self.is_over:
            cluster.run_until(min(time_us, self._next_check_us))
            if cluster.now_us == self._next_check_us and not self.is_over:
                self._check_recovery()

    def run_to_end(self) -> None:
        """Run to the end. A recording without a last input, such as that of a crash, ends with its inputs."""
        if not self.inputs:
            self.run_until(self.ready_us)
        elif self.inputs[-1].kind == Kind.FINISH:
            self.run_until(self.phases.end_us)
        else:
            self.run_until(self.inputs[-1].time_us)

    def _end_faults_at(self, heal_us: int) -> None:
        self.spec = replace(self.spec, duration_us=heal_us)
        self.phases = replace(phases(self.spec.mode, heal_us, self._config, self.spec.shape), faults_us=self.ready_us)

    def _heal(self) -> None:
        now_us = self.cluster.now_us
        self._is_healed = True
        self._end_faults_at(now_us)
        self._next_check_us = now_us + _RECOVERY_CHECK_US
        self.gateway.close_all()
        self.injector.heal(self.phases.final_us - now_us)

    def _check_recovery(self) -> None:
        """If the cluster has recovered or its time is up, end the run and record its final state for the checkers."""
        cluster, now_us = self.cluster, self.cluster.now_us
        self._next_check_us = now_us + _RECOVERY_CHECK_US
        if now_us < self.phases.final_us:
            if not self.view.has_recovered(self.injector.outside()):
                return
            self.recorder.fault(now_us, "recovered", None, None)
        self.finished = True
        self.header.fired_faults = sorted(self.injector.fired)
        self._operations.abandon_changes()
        cluster.observe_derived_state()
        if (contents := self.wire_spec.contents) is not None:
            observe_contents(
                contents, self.schemas, self.view, self.context.batches, self.context.limits.decompressed_bytes
            )
        self.recorder.fault(now_us, "quiet-end", None, cluster.describe())

    # --- the state of the cluster -------------------------------------------------------------------------------------

    def refuses(self, instance: int, broker_id: int) -> bool:
        """Return whether a connection would be refused now: the broker's host is reachable, and nothing listens."""
        node, host_id, links = self.cluster.node(broker_id), self.hosts[instance].node_id, self.cluster.network.links
        is_reachable = node.powered and not links.is_cut(host_id, broker_id) and not links.is_cut(broker_id, host_id)
        # A broker has a handler for `MalformedFrame` exactly while its listener is open.
        return not self.is_accepting or (is_reachable and MalformedFrame not in node.handlers)

    def live_broker(self, instance: int) -> int | None:
        """Return a broker that would answer an instance, or else one that stays silent; None if all refuse it."""
        host_id, links = self.hosts[instance].node_id, self.cluster.network.links

        def is_silent(broker_id: int) -> bool:
            node = self.cluster.node(broker_id)
            return (
                node.paused or not node.powered or links.is_cut(host_id, broker_id) or links.is_cut(broker_id, host_id)
            )

        return min(
            (broker for broker in self.cluster.brokers if not self.refuses(instance, broker)),
            key=is_silent,
            default=None,
        )

    def newest_leader(self, partition: str) -> int:
        """Return the broker that leads a partition in the highest epoch. Raises LookupError if none does."""
        if (leader := self.view.newest_leader(partition)) is None:
            raise LookupError(f"{partition} has no leader")
        return leader

    def committed_batches(self, partition: str) -> Iterator[RecordBatch]:
        """Yield the batches below the high watermark of a partition's newest leader. Raises LookupError without one."""
        if (log := self.view.log(partition)) is None:
            raise LookupError(f"{partition} has no leader")
        return iter(log.batches)

    def records_of(self, batch: str) -> list[ClientRecord]:
        """Return the records of a batch that a leader has accepted, by its name in the history."""
        return read_records(self.context.batches[batch], self.wire_spec.limits.decompressed_bytes)


def _counted_from(now_us: int, fault: Fault) -> Fault:
    def moved(trigger: Trigger | None) -> Trigger | None:
        return replace(trigger, from_us=now_us + trigger.from_us) if trigger and trigger.from_us else trigger

    at_us = None if fault.at_us is None else now_us + fault.at_us
    return replace(fault, at_us=at_us, at_point=moved(fault.at_point), until=moved(fault.until))
