"""A run of a written workload on real brokers: its cluster, its settings and its conductor."""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.harness.engines.servers.clients.choice import ClientChoice
from fencepost.harness.engines.servers.connection.consumer_settings import ISOLATION, SUPPORTED, read_consumer_settings
from fencepost.harness.engines.servers.kafka_servers import settings_for
from fencepost.harness.engines.servers.pace import Pace
from fencepost.harness.engines.servers.real_spec import RealRunSpec
from fencepost.harness.results.runs.on_real_brokers import Failure
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.run_spec import RunSpec, uses_transactions
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget
from fencepost.harness.tools.real_time.kafka.written.cluster import FollowingCluster
from fencepost.harness.tools.real_time.kafka.written.conductor import Conductor
from fencepost.harness.tools.real_time.kafka.written.rehearsal import Inject, rehearse
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.known import modelled_fields
from fencepost.model.configuration.properties_file import Property

#: How much the waits for the simulation's states may add to the fault period, and to the recovery period.
_HELD_US, _HELD_IN_RECOVERY_US = 1_800_000_000, 120_000_000


class WrittenTarget(KafkaTarget):
    """Starts real brokers with the cluster and the settings of a simulated spec, and follows its simulation.

    written: as the servers' release, and without obstacles.
    unmodelled: the user's server settings that the model does not have.
    failure: what the run is to confirm. If it cannot, it is not VALID.
    Raises InputError for a setting that real consumers refuse.
    """

    def __init__(
        self, written: RunSpec, class_path: str, unmodelled: Mapping[str, str], setup: dict[str, Any], failure: Failure
    ) -> None:
        self._pace = pace = Pace(written)
        given = {ISOLATION: pace.config().client.isolation_level} | written.properties | written.consumer_properties
        # The consumers' times come from the configuration.
        names = [name for name in SUPPORTED if given.get(name) and not name.endswith(".ms")]
        consumer = read_consumer_settings([Property(name, given[name], "--schedule") for name in names])
        super().__init__(
            mode="kraft",
            shape=written.shape,
            class_path=class_path,
            own=unmodelled,
            topic_config={},
            producer={name: text for name, text in written.producer_properties.items() if name == "acks"},
            per_second=0,
            setup=setup,
            choice=ClientChoice(uses_transactions(written), consumer),
        )
        # The usual settings of real runs roll segments and fill fetches, which the simulation has not done.
        usual = settings_for(written.shape, unmodelled)
        self._settings = {name: text for name, text in usual.items() if name not in modelled_fields()}
        self._settings |= pace.server_settings() | {"auto.leader.rebalance.enable": "false"}  # each election is a step
        self._config, self._load = pace.config(), self._choice.header
        self._written, self._failure = written, failure

    def cluster(self, sandbox: Sandbox, clock: WallClock) -> KafkaCluster:
        written = self._written
        topics = [operation.key for operation in written.operations if operation.f == "create-topic"]
        topics += [str(fault.topic) for fault in written.schedule if fault.kind == "create-topic"]
        return FollowingCluster(
            sandbox=sandbox,
            clock=clock,
            shape=self._shape,
            class_path=self._class_path,
            settings=self._settings,
            config=self._config,
            producer=self._producer,
            consumer=self._choice.consumer,
            topics=list(dict.fromkeys(topics)),
            features=self._pace.features(),
        )

    def clients(self, cluster: KafkaCluster, spec: RealRunSpec) -> Conductor:
        """Simulate the spec with the run's seed. Raises InputError if this machine cannot inject one of its faults."""
        assert isinstance(cluster, FollowingCluster)
        assert spec.written is not None
        rehearsal = rehearse(spec.written)
        for step in rehearsal.steps:
            if isinstance(step, Inject):
                nodes = [node for hit in step.hits for node in hit.nodes] or [cluster.brokers[0]]
                if why := next(filter(None, (cluster.cannot(step.fault.kind, node) for node in nodes)), None):
                    raise InputError(f"--schedule: real brokers cannot get {step}: {why}; use `fencepost run`")
        checked = list(rehearsal.checked_rules)
        if missing := self._failure.missing_in(exact_release(spec.written), rehearsal.broken_rules, checked):
            rehearsal.objections.insert(0, missing)
        after_heal_us = max(0, rehearsal.steps[-1].at_us - self._written.duration_us)
        self.recovery_us += after_heal_us * self._pace.factor + _HELD_IN_RECOVERY_US
        self._conductor = Conductor(cluster, spec, rehearsal, self._pace)
        self._steps = len(rehearsal.steps)
        self._load = self._load.updated(Header(simulated_violations=checked))
        return self._conductor

    def figures(self, header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
        conductor, factor = self._conductor, self._pace.factor
        path = [
            f"{conductor.taken} of the simulation's {count(self._steps, 'step')}",
            *([f"{factor} times as slow"] if factor > 1 else []),
            f"{conductor.held_s:.0f} s of waiting",
            "left its path" if conductor.differences else "no difference",
        ]
        return {"path": [", ".join(path), *conductor.differences[:1]], **super().figures(header, events)}


def fault_period_limit_us(written: RunSpec) -> int:
    """Return the time after which the faults end, even if the conductor has not reached the heal."""
    return written.duration_us * Pace(written).factor + _HELD_US
