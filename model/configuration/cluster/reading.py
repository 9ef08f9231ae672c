"""Builds a cluster from the files of its nodes: the number of nodes in each role, and one value per property.

Outside a procedure, all nodes of the model share one configuration. `applied` chooses its values.
"""

from collections.abc import Container, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain

from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.modes import Mode
from fencepost.model.configuration.checked import AboutEnsemble, AboutRacks, GivenProperties, WouldNotStart
from fencepost.model.configuration.cluster.applied import Node, applied_properties
from fencepost.model.configuration.known import LOG_DIRECTORIES
from fencepost.model.configuration.migration import Precondition, migration_preconditions
from fencepost.model.configuration.node import NodeShape, read_server_file
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.shape import FIRST_CONTROLLER_ID, FIRST_ZOOKEEPER_ID, MAX_CONTROLLERS, MAX_ZOOKEEPERS

_DIRECTORY_PROPERTIES = ("log.dirs", "log.dir", "metadata.log.dir")
#: Controllers that no file describes get these ids.
_OF_CONTROLLERS = range(FIRST_CONTROLLER_ID, FIRST_CONTROLLER_ID + MAX_CONTROLLERS)
_REPLICATION = ("default.replication.factor", "offsets.topic.replication.factor")


@dataclass(frozen=True, slots=True)
class GivenCluster:
    """A cluster as its nodes' files describe it. Anything that the files do not say is None or empty.

    broker_ids, controller_ids: those of the run. The ids in the files are kept where the run can have them.
    given_broker_ids, given_controller_ids: those in the files, in the same order. None is a file without an id.
    racks, controller_racks: as in `Shape`. Empty unless there is a file for every broker or isolated controller.
    zookeepers: the number of servers in zookeeper.connect.
    preconditions: in ZooKeeper mode, the unmet preconditions of a migration. Blocking ones come first.
    nodes: each file as it was read.
    """

    given: GivenProperties = field(default_factory=GivenProperties)
    controllers: int | None = None
    brokers: int | None = None
    combined: bool | None = None
    broker_ids: tuple[int, ...] = ()
    controller_ids: tuple[int, ...] = ()
    given_broker_ids: tuple[int | None, ...] = ()
    given_controller_ids: tuple[int | None, ...] = ()
    racks: tuple[str | None, ...] = ()
    controller_racks: tuple[str | None, ...] = ()
    zookeepers: int | None = None
    preconditions: tuple[Precondition, ...] = ()
    nodes: tuple[Node, ...] = field(default=(), compare=False, repr=False)

    @property
    def replicas(self) -> int:
        """The largest configured replication factor, which is the minimum number of brokers."""
        return max(int(self.given.modelled.get(name, "1")) for name in _REPLICATION)


def read_cluster(
    files: Sequence[tuple[str, list[Property]]], mode: Mode, version: str | None = None, are_reported: bool = False
) -> GivenCluster:
    """Read the (file name, properties) pairs as the nodes of one cluster in this mode, and of this release if given.

    are_reported: running brokers reported these values, so they are in effect.
    Raises PropertyError with one line for each error in any file.
    """
    nodes: list[Node] = []
    errors: list[str] = []
    for source, properties in files:
        try:
            nodes.append((source, *read_server_file(properties, mode, version)))
        except PropertyError as error:
            errors += error.args
    errors += _duplicate_ids(nodes)
    if errors:
        raise PropertyError(*errors)
    for source, given, shape in nodes:
        given.remarks += _missing_properties(source, given, shape)
    shapes = [shape for _, _, shape in nodes]
    cluster = _with_node_counts(applied_properties(nodes, mode, version, are_reported), shapes, mode)
    cluster = replace(_with_ensemble(_with_racks(cluster, shapes), nodes), nodes=tuple(nodes))
    _note_log_directories(cluster.given, [node for node in nodes if node[2].roles != {"controller"}])
    return replace(cluster, preconditions=_preconditions(nodes)) if mode == "zk" else cluster


def _preconditions(nodes: list[Node]) -> tuple[Precondition, ...]:
    found: dict[tuple[str, str], Precondition] = {}
    for _, given, shape in nodes:
        for precondition in migration_preconditions(given, shape):
            found.setdefault((precondition.name, precondition.problem), precondition)
    return tuple(sorted(found.values(), key=lambda precondition: not precondition.blocks))


def _note_log_directories(given: GivenProperties, brokers: list[Node]) -> None:
    """Set the model's properties for several log directories, from the layout that most brokers have."""
    layouts = [(shape.log_directories, shape.metadata_directory) for _, _, shape in brokers]
    count, metadata = max(layouts, key=layouts.count, default=(1, 0))
    if len(set(layouts)) > 1:
        given.remarks.append(f"the log directories differ between brokers; in the run each has {count}")
    if count == 1:
        return
    items = brokers[layouts.index((count, metadata))][1].items
    origin = (items.get("log.dirs") or items["log.dir"]).origin
    for name, value in ((LOG_DIRECTORIES, count), ("fencepost.metadata.log.directory", metadata)):
        if value and name not in given.modelled:
            given.modelled[name], given.items[name] = str(value), Property(name, str(value), origin)
    given.not_modelled[:] = [name for name in given.not_modelled if name not in _DIRECTORY_PROPERTIES]


def _with_node_counts(merged: GivenProperties, shapes: list[NodeShape], mode: Mode) -> GivenCluster:
    """Return the cluster with the numbers and ids of its brokers and controllers."""
    if len(shapes) == 1:
        return _of_single_file(merged, shapes[0])
    if mode == "zk":
        cluster = _with_enough_brokers(GivenCluster(merged, brokers=len(shapes)))
        return with_run_ids(replace(cluster, given_broker_ids=_ids(shapes)), mode)
    both = [shape for shape in shapes if len(shape.roles) == 2]
    isolated = [shape for shape in shapes if shape.roles == {"controller"}]
    brokers = [shape for shape in shapes if shape.roles != {"controller"}]
    voters = max([len(both) + len(isolated), *(shape.controllers or 0 for shape in shapes)])
    if both and isolated:
        merged.remarks.append(
            f"{len(isolated)} of {voters} controllers are not brokers; the model cannot mix isolated "
            "and combined controllers, so in the run all are brokers too"
        )
        brokers, isolated = shapes, []
    cluster = _with_enough_brokers(
        GivenCluster(merged, voters or None, max(len(brokers), voters if both else 0) or None, bool(both))
    )
    controller_ids = next((shape.voters for shape in shapes if len(shape.voters) == voters), _ids(isolated))
    cluster = replace(cluster, given_broker_ids=_ids(brokers), given_controller_ids=() if both else controller_ids)
    return with_run_ids(cluster, mode)


def _of_single_file(merged: GivenProperties, node: NodeShape) -> GivenCluster:
    """Return the cluster for whose nodes one file stands. Their number is open, so the run numbers them."""
    cluster, own = GivenCluster(merged, node.controllers, None, node.combined), _ids([node])
    if node.combined:
        return replace(cluster, given_broker_ids=node.voters or own)
    if node.roles == {"controller"}:
        return replace(cluster, given_controller_ids=node.voters or own)
    return replace(cluster, given_broker_ids=own, given_controller_ids=node.voters)


def _with_racks(cluster: GivenCluster, shapes: list[NodeShape]) -> GivenCluster:
    """Return the cluster with each node's rack, if there is a file for every broker."""
    if not any(shape.rack for shape in shapes):
        return cluster
    isolated = [shape for shape in shapes if shape.roles == {"controller"} and not cluster.combined]
    brokers = [shape for shape in shapes if shape.roles != {"controller"} or cluster.combined]
    if len(brokers) != cluster.brokers:
        cluster.given.remarks.append(
            AboutRacks(
                "broker.rack is not known for every broker, so the run has no racks; give the files of all brokers"
            )
        )
        return cluster
    cluster.given.not_modelled.remove("broker.rack")
    if cluster.controllers and len({shape.rack is None for shape in brokers}) > 1:
        cluster.given.remarks.append(
            AboutRacks(
                f"broker.rack is set for {sum(bool(shape.rack) for shape in brokers)} of "
                f"{len(brokers)} brokers; KRaft counts the others as one more rack"
            )
        )
    controller_racks = _racks(isolated) if len(isolated) == cluster.controllers else ()
    return replace(cluster, racks=_racks(brokers), controller_racks=controller_racks)


def _racks(shapes: list[NodeShape]) -> tuple[str | None, ...]:
    """Return the nodes' racks in the order of `_ids`, or () if no node has a rack."""
    ranked = sorted(shapes, key=lambda shape: ("controller" not in shape.roles, shape.node_id or 0))
    return tuple(shape.rack for shape in ranked) if any(shape.rack for shape in shapes) else ()


def _with_ensemble(cluster: GivenCluster, nodes: list[Node]) -> GivenCluster:
    """Return the cluster with as many ZooKeeper servers as the longest zookeeper.connect lists."""
    source, _, shape = max(nodes, key=lambda node: len(node[2].zookeepers))
    servers, remarks = shape.zookeepers, cluster.given.remarks
    if len(servers) == 1 and not servers[0].startswith(("localhost:", "127.", "[::1]")):
        remarks.append(
            AboutEnsemble(
                f"{source}: zookeeper.connect names one host, which counts as one ZooKeeper server; if it is a "
                "load balancer or a name for several servers, give their number with --zookeepers"
            )
        )
    if len(servers) > MAX_ZOOKEEPERS:
        remarks.append(
            AboutEnsemble(
                f"{source}: zookeeper.connect names {len(servers)} servers; the model has at most "
                f"{MAX_ZOOKEEPERS}, so the run has {MAX_ZOOKEEPERS}"
            )
        )
    if len({len(other.zookeepers) for _, _, other in nodes if other.zookeepers}) > 1:
        remarks.append(
            AboutEnsemble(
                f"zookeeper.connect differs between nodes; the run uses the {len(servers)} servers in {source}"
            )
        )
    return replace(cluster, zookeepers=min(len(servers), MAX_ZOOKEEPERS) or None)


def _with_enough_brokers(cluster: GivenCluster) -> GivenCluster:
    """Return the cluster with at least one broker per replica. With fewer, topics could not be created."""
    if cluster.brokers is None or cluster.replicas <= cluster.brokers:
        return cluster
    cluster.given.remarks.append(
        f"topics have {cluster.replicas} replicas, so the run has {cluster.replicas} brokers; "
        f"the files describe only {cluster.brokers}"
    )
    return replace(cluster, brokers=cluster.replicas)


def _ids(shapes: list[NodeShape]) -> tuple[int | None, ...]:
    """Return the nodes' ids, controllers first. A negative id leaves the choice to ZooKeeper."""
    ranked = sorted(shapes, key=lambda shape: ("controller" not in shape.roles, shape.node_id or 0))
    return tuple(shape.node_id if (shape.node_id or 0) >= 0 else None for shape in ranked)


def with_run_ids(cluster: GivenCluster, mode: Mode) -> GivenCluster:
    """Return the cluster with an id for each node that it counts: that of its file, or else the lowest free one.

    A run reserves the ids of its clients and ZooKeeper servers.
    """
    end = FIRST_CLIENT_ID if mode == "kraft" else FIRST_ZOOKEEPER_ID
    given, controllers = cluster.given_broker_ids, list[int]()
    taken: Container[int] = () if cluster.combined else _OF_CONTROLLERS
    if mode == "kraft" and cluster.controllers and not cluster.combined:
        taken = controllers = _kept(cluster.given_controller_ids, cluster.controllers, FIRST_CONTROLLER_ID, end, given)
    brokers = _kept(given, cluster.brokers or 0, 1, end, taken)
    return replace(cluster, broker_ids=tuple(brokers), controller_ids=tuple(controllers))


def _kept(given: Sequence[int | None], count: int, first: int, end: int, taken: Container[object]) -> list[int]:
    """Return so many ids below `end`. Free ones from `first` on replace those that are missing or cannot be used."""
    usable = {node for node in given if node is not None and node < end and node not in taken}
    free = (node for node in range(first, end) if node not in usable and node not in taken)
    wanted = chain(given, [None] * (count - len(given)))
    return [node if node is not None and node in usable else next(free) for node in wanted]


def _missing_properties(source: str, given: GivenProperties, shape: NodeShape) -> list[str]:
    """Return warnings about missing properties that Kafka needs to start and the model does not need."""
    if not shape.roles and "zookeeper.connect" not in given.items:
        return [
            WouldNotStart(
                f"{source}: the file has neither process.roles nor zookeeper.connect, so Kafka would not start with "
                "it; the run still uses its settings"
            )
        ]
    if "controller" in shape.roles and "listeners" not in given.items:
        return [f"{source}: the file has no listeners, so Kafka would not start this controller with it"]
    return []


def _duplicate_ids(nodes: list[Node]) -> list[str]:
    """Return an error for each node whose id an earlier file already uses."""
    first: dict[int, str] = {}
    errors = []
    for source, _, shape in nodes:
        if shape.node_id is not None and shape.node_id >= 0 and first.setdefault(shape.node_id, source) != source:
            errors.append(
                f"{source}: node.id={shape.node_id}: {first[shape.node_id]} has the same id; each node needs its own"
            )
    return errors
