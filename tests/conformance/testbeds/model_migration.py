"""The model's testbed of a migration."""

from typing import Any

from model_side.controller import ModelController
from steps.controller import Step

from fencepost.harness.spec.timing import latencies
from fencepost.histories.recorder import Recorder
from fencepost.model.bugs.catalogue import behaviour_patches
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.effective import effective_config
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.migration.mixed_cluster import HYBRID
from fencepost.model.procedures.migration_cluster import MigrationCluster
from fencepost.model.procedures.migration_steps import FINALISE, SETTINGS_AT
from fencepost.model.protocol.controller import EnvelopeRequest
from fencepost.model.protocol.data import InitProducerIdRequest
from fencepost.model.protocol.raft import RaftBatch
from testbeds.migration import COMPARED_PATHS, MODELLED, MigrationTestbed
from testbeds.model_kraft import ModelTestbed, error_of
from testbeds.zk import ENSEMBLE

SHAPE = Shape(controllers=1, brokers=2, zookeepers=1)
#: Without an authorizer, no ACLs are stored.
_AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


class ModelMigrationTestbed(ModelTestbed, MigrationTestbed):
    """The model's nodes, with Kafka's default timeouts. The scenario acts as their operator."""

    cluster: MigrationCluster

    def __init__(self, patches: tuple[type, ...] = ()) -> None:
        MigrationTestbed.__init__(self)
        config = effective_config("kafka-defaults", {**MODELLED, **_AUTHORIZER}, SHAPE.brokers, zookeeper=ENSEMBLE)
        self._recorder = Recorder()
        cluster = MigrationCluster(
            ClusterSetup(
                1,
                SHAPE,
                config.kafka,
                config.client,
                latencies("kafka-defaults"),
                Composer((*patches, *behaviour_patches("3.9"))),
                self._recorder,
            ),
            config.zookeeper,
            config.consumer,
            0,
        )
        cluster.hold_migration(None, True)  # the scenario takes the steps
        self.brokers, (self.controller,) = SHAPE.broker_ids(), SHAPE.controller_ids()
        self._world = _World(self)
        self._log = ModelController(self._world)
        self.begin(cluster)

    def set_up(self, node: int, mode: str) -> None:
        hosts = self.cluster.operator.hosts
        if node != self.controller:
            hosts.configure(node, SETTINGS_AT[mode])
        elif mode != HYBRID:
            hosts.configure(node, SETTINGS_AT[FINALISE])
        hosts.nodes[node].is_enabled = True

    def administer(self, broker: int, step: Step) -> str:
        self._world.broker = broker
        return self._log.do(step)[0] or "ok"

    def first_producer_id(self, broker: int) -> int:
        while error_of(answer := self.answer(broker, InitProducerIdRequest())) != "ok":
            self.let_time_pass()
        return int(answer.producer_id)

    def driver_states(self) -> list[str]:
        return [event.value["state"] for event in self._recorder.events if event.f == "migration-state"]

    def tree(self) -> dict[str, tuple[Any, bool]]:
        (server,) = self.cluster.ensemble.values()
        assert server.peer is not None
        tree, found, left = server.peer.tree, {}, list(COMPARED_PATHS)
        while left:
            path = left.pop()
            node = tree.get(path)
            if node is not None:
                if node.data is not None:
                    found[path] = (node.data, node.owner != 0)
                left += [f"{path}/{name}" for name in tree.children(path)]
        return found

    def new_records(self) -> tuple[tuple[object, ...], ...]:
        return self._log.new_records()

    def last_offset(self) -> int:
        return self._log.last_offset


class _World:
    """A `World` with the quorum's log, whose requests go through a broker."""

    broker = 0

    def __init__(self, bed: ModelMigrationTestbed) -> None:
        self._bed = bed

    @property
    def raft(self) -> _World:
        return self

    @property
    def next_offset(self) -> int:
        """The log's end."""
        return self.batches[-1].end_offset if self.batches else 0

    @property
    def batches(self) -> list[RaftBatch]:
        """What is committed."""
        bed = self._bed
        raft = bed.cluster.migration_controllers[bed.controller].raft if hasattr(bed, "cluster") else None
        end_offset = 0 if raft is None else raft.high_watermark or 0
        return [] if raft is None else list(raft.log.read(0, end_offset, end_offset))

    def ask(self, request: EnvelopeRequest) -> Any:
        return self._bed.answer(self.broker, request.request)
