"""The base class of the simulated clusters: the interface that a run and the nemesis use in every mode."""

from collections.abc import Callable, Sequence
from dataclasses import fields
from typing import Any, NamedTuple, cast

from fencepost.histories.group_partitions import CoordinatorHash
from fencepost.histories.header import FIRST_CLIENT_ID, OPERATORS_PROCESS, Header, TimingName
from fencepost.histories.partition_names import split_partition
from fencepost.histories.recorder import Recorder
from fencepost.histories.vocabulary import OBSERVATIONS
from fencepost.histories.workload import Op
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.client.client_node import ClientNode
from fencepost.model.cluster.disk_faults import DiskFaults
from fencepost.model.cluster.epoch_witness import EpochWitness
from fencepost.model.cluster.message_epochs import AUTHORITIES
from fencepost.model.cluster.produce_witness import ProduceWitness
from fencepost.model.cluster.rare_messages import SENT_RARE, RareMessages
from fencepost.model.cluster.remote_store import RemoteStore
from fencepost.model.cluster.request_witness import WITNESSED, RequestWitness
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.probes import ProbeHook, Probes, Socket
from fencepost.model.kernel.process import Stalls
from fencepost.model.kernel.scheduler import Timer
from fencepost.model.kernel.simulation import Latencies, Simulation
from fencepost.model.metadata.placement import Placement
from fencepost.model.protocol.data import ProduceRequest

#: The observations that only a run with an operator's steps makes.
OF_PROCEDURES = ("node-configured", "stop-requested", "disk-formatted", "disk-copied", "disk-restored")
#: The observations that only a run with a plugin's change has.
OF_CHANGES = ("change-decided",)


class ClusterSetup(NamedTuple):
    """What a cluster of any mode is built from. The composer adds the run's known bugs."""

    seed: int
    shape: Shape
    config: KafkaConfig
    client_config: ClientConfig
    latencies: Latencies
    composer: Composer
    recorder: Recorder


class SimulatedCluster(DiskFaults):
    """A cluster and its clients in one simulation. A subclass for each mode creates the servers.

    Implements `fencepost.nemesis.core.cluster.Cluster`.

    controllers, brokers, zookeepers, stores, client_ids: node ids by role; empty if the mode has no such role.
    racks: node id -> rack, for the nodes that have one.
    servers: every node except the clients and the store, by id.
    """

    controllers: tuple[int, ...] = ()
    zookeepers: tuple[int, ...] = ()
    #: Observations that this mode never makes.
    ABSENT_OBSERVATIONS: tuple[str, ...] = ()

    def __init__(self, setup: ClusterSetup) -> None:
        seed, shape, config, client_config, latencies, composer, recorder = setup
        self.shape = shape
        self.config = config
        self.composer = composer
        self.simulation = Simulation(seed, latencies, recorder, config.takes_shortcuts)
        self.racks = self.simulation.shared(Placement).racks = shape.node_racks()
        self.network = Network(self.simulation)
        self.simulation.reports_copies = True
        self._rare_messages = RareMessages(self.simulation.scheduler)
        self.witness = EpochWitness(self.simulation)
        witnesses = self.network.links.witnesses
        witnesses.update(dict.fromkeys(AUTHORITIES, self.witness))
        witnesses[ProduceRequest] = ProduceWitness(self.simulation)
        witnesses.update(dict.fromkeys(WITNESSED, RequestWitness(self.network.nodes, witnesses)))
        self.recorder = recorder
        self.brokers = shape.broker_ids()
        self.client_ids = shape.client_ids()
        self.servers: dict[int, Any] = {}
        self._store = RemoteStore(self.simulation, self.network) if config.remote_storage_enable else None
        self.coordinator_hash: CoordinatorHash = config.coordinator_hash
        self.stores = () if self._store is None else (self._store.node_id,)
        #: Set if real clients connect; see `nemesis.core.cluster.ProtocolFaults`.
        self.protocol_faults: Any = None
        self.dependency_faults: Any = None
        self._addresses: dict[int, str] = {}
        self._operators: ClientNode | None = None
        #: Is called with the id of a server that a fault adds, before that starts.
        self.on_new_server: Callable[[int], None] | None = None
        self.clients: list[ClientNode] = [
            self.make_client(index, node_id, client_config) for index, node_id in enumerate(self.client_ids)
        ]
        for client in self.clients:
            client.administrator = config.administrator
            client.composer = composer
            client.controller_addresses = self._addresses

    def make_client(self, index: int, node_id: int, client_config: ClientConfig) -> ClientNode:
        """Create a client; its index is its first process id."""
        host = node_id, f"client {index}", self.simulation, self.network
        return ClientNode(*host, index, client_config, self.brokers, self.recorder, self.shape.clients)

    # --- time -----------------------------------------------------------------------------------------------------

    @property
    def now_us(self) -> int:
        """Virtual microseconds since the start."""
        return self.simulation.scheduler.now_us

    def start(self) -> None:
        """Start every process."""
        for node in (*self.servers.values(), *map(self.node, self.stores), *self.clients):
            node.start()

    def run_until(self, end_us: int) -> None:
        """Run everything due up to `end_us`."""
        self.simulation.scheduler.run_until(end_us)

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> Timer:
        """Run a callback of the harness or the nemesis in virtual time."""
        return self.simulation.scheduler.schedule(delay_us, callback, *args)

    def on_point(self, hook: Callable[[str, int], None] | None) -> None:
        """Call `hook(failpoint, node id)` whenever the model hits a failpoint. None also removes the probes."""
        self.simulation.failpoint_hook = hook
        if hook is None:
            self.simulation.scheduler.probes = None

    def on_general_points(self, points: Sequence[str], hook: ProbeHook) -> None:
        """Call the hook at these messages, fsyncs and observations, instead of those given before."""
        probes = self._rare_messages.probes if SENT_RARE in points else Probes
        self.simulation.scheduler.probes = probes(points, hook) if points else None

    # --- faults ---------------------------------------------------------------------------------------------------

    def node(self, node_id: int) -> Node:
        """Any node by its id, clients included."""
        return cast(Node, self.network.nodes[node_id])

    def is_running(self, node_id: int) -> bool:
        """Return whether the process is running or paused."""
        return self.node(node_id).running

    def start_node(self, node_id: int) -> None:
        """Start a stopped process; does nothing if it is running."""
        self.node(node_id).start()

    def kill(self, node_id: int) -> None:
        """Kill the process; the page cache survives."""
        self.node(node_id).kill()

    def change_address(self, node_id: int) -> bool:
        """Return False, because nodes reach each other by their ids."""
        return False

    def power_off(self, node_id: int) -> None:
        """Cut the host's power."""
        self.node(node_id).power_off()

    def pause(self, node_id: int) -> None:
        self.node(node_id).pause()

    def resume(self, node_id: int) -> None:
        self.node(node_id).resume()

    def shut_down(self, node_id: int) -> None:
        """Ask the process to shut down cleanly (SIGTERM)."""
        node = self.servers.get(node_id)
        if node is None:
            self.node(node_id).shut_down()
        else:
            node.begin_controlled_shutdown()

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """Return None: the kinds that a simulation lacks skip themselves."""
        return None

    def cut(self, source: int, destination: int) -> None:
        """Cut one directed link."""
        self.network.links.cut(source, destination)

    def uncut(self, source: int, destination: int) -> None:
        """Undo one cut of a directed link."""
        self.network.links.uncut(source, destination)

    def expire_session(self, node_id: int) -> bool:
        """Expire the node's ZooKeeper session now, and return whether that was possible."""
        return False

    def delete_controller(self) -> bool:
        """Delete the znode /controller, and return whether that was possible."""
        return False

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        """Make the migration's operator skip a broker, or (None) pause. Returns False if there is no migration."""
        return False

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        """Make the migration's operator restart a broker in KRaft mode too early, or undo that.

        Returns why that is not possible, or None.
        """
        return "nobody migrates this cluster"

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        """Make the migration's operator roll back to ZooKeeper. Returns why that is not possible, or None."""
        return "nobody migrates this cluster"

    def slow_controller(self, node_id: int, delay_us: int) -> bool:
        """Set an extra delay for each event of the node's controller. Returns False if it has no controller."""
        return False

    def fail_controller(self, node_id: int) -> bool:
        """Make the next request of the node's KRaft controller throw. Returns False if it is not the active one."""
        return False

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        """Add to the latency of one directed link; a negative value undoes that."""
        self.network.links.slow_down(source, destination, latency_us)

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        """Add to the message loss rate of one directed link; a negative value undoes that."""
        self.network.links.lose(source, destination, per_mille)

    def lose_store_answers(self, broker: int, faults: int) -> None:
        """Let the store carry out the broker's writes without an answer; a negative number undoes that."""
        assert self._store is not None
        self._store.muted[broker] += faults

    def hold(self, source: int, destination: int) -> None:
        """Hold messages in the destination's sockets, on the connections that are open now."""
        self.network.hold(source, destination)

    def release(self, source: int, destination: int) -> None:
        """Undo one hold of a directed link. The held messages are handled at once."""
        self.network.release(source, destination)

    def hold_socket(self, socket: Socket) -> bool:
        """Hold a socket's messages from its item on. Returns False if it is held already, or its connection is gone."""
        connection: Connection = socket.connection
        if socket.item is None:
            return connection.stop_reading(socket.direction)
        return connection.hold_from(socket.direction, socket.item)

    def release_socket(self, socket: Socket) -> None:
        """Undo `hold_socket`. The held messages are handled at once."""
        if socket.item is None:
            socket.connection.resume_reading(socket.direction)
        else:
            socket.connection.release_from(socket.direction, socket.item)

    def reset_socket(self, socket: Socket) -> bool:
        """Break a socket's connection in place of its item. Returns False if that is held, or cannot arrive."""
        connection: Connection = socket.connection
        return socket.item is not None and connection.break_at(socket.direction, socket.item)

    def reset_connections(self, one: int, other: int) -> None:
        """Break every connection between two nodes."""
        self.network.reset(one, other)

    def stall_threads(self, node_id: int, timer_lag_us: int = 0, full_queues: int = 0) -> None:
        """Delay the process's timers, or block its request queues; negative values undo that."""
        node = self.node(node_id)
        stalls = node.stalls = node.stalls or Stalls()
        stalls.timer_lag_us += timer_lag_us
        stalls.full_queues += full_queues
        node.schedule(0, stalls.drain, node)

    def slow_node(self, node_id: int, delay_us: int) -> None:
        """Add to the time that the node takes for each message; a negative value undoes that."""
        self.node(node_id).slow_down(delay_us)

    def move_clock(self, node_id: int, by_us: int) -> None:
        """Move the wall clock of the node's host forward, or back with a negative value."""
        self.node(node_id).move_clock(by_us)

    def heal_network(self, isolated: Sequence[int] = ()) -> None:
        """Undo every cut, loss, delay and hold, except the cuts around the `isolated` nodes."""
        self.network.heal(isolated)

    def add_broker(self) -> int:
        """Start a new broker on an empty disk and return its id. Clients find it through metadata."""
        node_id = next(free for free in range(max(self.brokers) + 1, FIRST_CLIENT_ID) if free not in self.servers)
        self.simulation.shared(Placement).add_broker(node_id, self.brokers)
        self.servers[node_id] = self.make_broker(node_id)
        self.brokers = (*self.brokers, node_id)
        return self._start_new(node_id)

    def _start_new(self, node_id: int) -> int:
        if self.on_new_server is not None:
            self.on_new_server(node_id)
        self.node(node_id).start()
        return node_id

    def set_brokers(self, brokers: tuple[int, ...]) -> None:
        """Change which servers are brokers, also in the bootstrap servers of all clients."""
        if brokers and brokers != self.brokers:
            for client in (*self.clients, *filter(None, [self._operators])):
                client.bootstrap = brokers
        self.brokers = brokers

    def put_server(self, node: Node) -> None:
        """Make a process the server of its host."""
        self.servers[node.node_id] = node

    def make_broker(self, node_id: int) -> Node:
        """Create a server that has only the broker role."""
        raise NotImplementedError

    def add_controller(self) -> int:
        """Start a new controller on an empty disk and return its id. It is not a voter yet."""
        raise NotImplementedError

    def move_controller(self, node_id: int) -> None:
        """Restart the controller on another host, with the same disk and a new address."""
        raise NotImplementedError

    def expire_records(self, partition: str, position: int) -> int | None:
        """Move the log's start halfway from an offset to the high watermark. Return it, or None if it cannot move."""
        held = (broker.replica_manager.partitions.get(partition) for broker in self.running_brokers().values())
        replicas = [replica for replica in held if replica is not None]
        start = (position + max((replica.high_watermark for replica in replicas), default=0)) // 2
        for replica in replicas if start > position else ():
            replica.delete_before(min(start, replica.high_watermark), "fault")
        return start if start > position else None

    def is_found(self, node_id: int) -> bool:
        """Return whether the voter set has the current address of this controller."""
        raise NotImplementedError

    def voters(self) -> dict[int, str]:
        """Return voter id -> directory id; empty for a static quorum."""
        return {}

    def directory_of(self, node_id: int) -> str:
        """Return the id of a controller's log directory. For an empty disk, return the id that it will get."""
        raise NotImplementedError

    def administer(self, operation: Op) -> None:
        """Queue an admin operation on the operator client, which no fault hits. It runs one operation at a time."""
        if self._operators is None:
            host = max(self.network.nodes) + 1, "operators", self.simulation, self.network
            config, brokers = self.clients[0].config, self.brokers or self.clients[0].bootstrap
            self._operators = ClientNode(*host, OPERATORS_PROCESS, config, brokers, self.recorder, 1)
            self._operators.controller_addresses = self._addresses
            self._operators.administrator = self.config.administrator
            self._operators.start()
        self._operators.do(operation | Op(at_us=self.now_us))

    def withdraw(self, operation: Op) -> None:
        """Cancel an operation of `administer` if it has not started."""
        if self._operators is not None:
            self._operators.withdraw(operation)

    # --- roles ----------------------------------------------------------------------------------------------------

    def roles(self) -> dict[str, list[int]]:
        """Return the nodes that believe they are the active controller, or lead the quorum or the ensemble.

        A role can have several nodes.
        """
        raise NotImplementedError

    def partitions(self) -> list[str]:
        """Every topic-partition that some running broker has in its image, sorted."""
        names: dict[str, None] = {}
        for broker in self.running_brokers().values():
            for topic_id, index in broker.image.partitions:
                names[f"{broker.image.topic_names[topic_id]}-{index}"] = None
        return sorted(names)

    def leaders_of(self, partition: str) -> list[int]:
        """Return the brokers that believe they lead the partition."""
        return [
            node_id for node_id, broker in self.running_brokers().items() if broker.replica_manager.is_leader(partition)
        ]

    def replicas_of(self, partition: str) -> list[int]:
        """The partition's replicas, by the image of the first running broker that knows it."""
        topic, index = split_partition(partition)
        for broker in self.running_brokers().values():
            image = broker.image
            state = image.partitions.get((image.topics.get(topic, ""), int(index)))
            if state is not None:
                return list(state.replicas)
        return []

    def running_brokers(self) -> dict[int, KafkaApis]:
        """The brokers whose processes run, by node id."""
        found: dict[int, KafkaApis] = {}
        for node_id in self.brokers:
            broker = self.servers[node_id].broker
            if broker is not None:
                found[node_id] = broker
        return found

    # --- evidence -------------------------------------------------------------------------------------------------

    def describe(self) -> dict[str, Any]:
        """The state of every server as plain data."""
        return {"nodes": {str(node_id): node.describe() for node_id, node in self.servers.items()}}

    def observe_derived_state(self) -> None:
        """Record the derived state, the caches and the unanswered requests of every running server."""
        for node in self.servers.values():
            if node.running:
                node.observe_derived_state()
                node.observe_caches()
                node.observe_unanswered()

    @classmethod
    def observations(cls) -> list[str]:
        """Return the observations that this mode can record (see `fencepost.histories.vocabulary`)."""
        return sorted(
            name
            for name in OBSERVATIONS
            if name not in (*cls.ABSENT_OBSERVATIONS, *OF_PROCEDURES, *OF_CHANGES) and not name.startswith("app-")
        )

    def header(self) -> Header:
        """Return the facts about the cluster that checkers read from the history's header."""
        config = self.config
        timing = {field.name: getattr(config, field.name) for field in fields(config) if field.name.endswith("_us")}
        return Header(
            controllers=list(self.controllers),
            brokers=list(self.brokers),
            voters=list(self.controllers),
            zookeepers=[],
            clients=list(self.client_ids),
            principals=[client.principal for client in self.clients],
            timing=cast("dict[TimingName, int]", timing),
            observations=self.observations(),
            racks={name: list(ids) for name, ids in self.shape.rack_members().items()} if self.racks else {},
        )
