"""Turn a description into the model's cluster: count its nodes, and fit its topics to its brokers."""

from dataclasses import replace

from fencepost.harness.cluster_files.description import (
    ASSUMED,
    RACK,
    Description,
    Node,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.cluster_files.facts import Source
from fencepost.harness.simulation.spec_checks import MAX_BROKERS, MAX_CONTROLLERS
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.checked import AboutEnsemble, AboutRacks, EphemeralStorage, NoEffect, WouldNotStart
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    MIN_ISR_CAPPED,
    OFFSETS_REPLICATION,
    REPLICATION,
)
from fencepost.model.configuration.cluster.reading import GivenCluster, read_cluster
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import FIRST_CONTROLLER_ID
from fencepost.model.configuration.values import whole_number

_DEFAULT_OFFSETS_REPLICATION = 3


def given_cluster(description: Description, mode: str, has_broker_count: bool) -> GivenCluster:
    """The cluster of that mode. Adds to the description's notes, and fits the replicas of its topics.

    has_broker_count: the user gave the number of brokers, so it is not taken from the placement of replicas.
    Raises PropertyError, a line for each thing with which a node would not start.
    """
    nodes = _with_real_offsets_topic(description)
    if description.is_whole:
        nodes = _within_brokers(nodes, description)
    cluster = read_cluster(nodes, mode, description.release, description.is_reported)
    given = cluster.given
    if not description.has_node_files:
        given.remarks[:] = [line for line in given.remarks if not isinstance(line, WouldNotStart)]
    description.notes += [
        EphemeralStorage(f"{fact.words}; that is ephemeral storage, but the simulation keeps a disk over a restart")
        for fact in description.ephemeral
        if fact.source is Source.FILE
    ]
    description.notes += _refused_writes(given.modelled, description.release)
    if mode == "zk" and any(0 <= one - FIRST_CONTROLLER_ID < MAX_CONTROLLERS for one in cluster.broker_ids):
        description.notes.append(
            f"the model keeps the ids from {FIRST_CONTROLLER_ID} for controllers, so the run counts the brokers from 1"
        )
        cluster = replace(cluster, broker_ids=())
    if description.zookeepers is not None:
        given.remarks[:] = [line for line in given.remarks if not isinstance(line, AboutEnsemble)]
        cluster = replace(cluster, zookeepers=description.zookeepers)
    if description.is_whole and cluster.brokers is None:
        given.remarks[:] = [line for line in given.remarks if not isinstance(line, AboutRacks)]
        controllers = (cluster.controllers or 1) if cluster.combined else cluster.controllers
        return replace(cluster, controllers=controllers, brokers=controllers if cluster.combined else 1)
    return cluster if description.is_whole or has_broker_count else _with_placed_brokers(cluster, description)


def _refused_writes(values: dict[str, str], release: str | None) -> list[str]:
    fewest = min(int(values.get(REPLICATION, 1)), int(values.get(OFFSETS_REPLICATION, _DEFAULT_OFFSETS_REPLICATION)))
    if (version_of(release) or MIN_ISR_CAPPED) >= MIN_ISR_CAPPED or int(values.get(MIN_ISR, 1)) <= fewest:
        return []
    return [
        f"Kafka {release} refuses acks=all for topics with fewer replicas than {MIN_ISR}; `run` and `campaign` "
        "follow 3.7 and later, which accept it"
    ]


def real_racks(description: Description) -> dict[int, str]:
    """Broker id -> its rack, for the brokers whose id and rack are known and not assumed."""
    racks = {
        node_id_of(properties): next((item for item in reversed(properties) if item.name == RACK), None)
        for _, properties in description.nodes
        if "broker" in roles_of(properties)
    }
    return (
        {}
        if description.has_assumed_racks
        else {
            node_id: rack.value
            for node_id, rack in racks.items()
            if node_id is not None and rack is not None and rack.value and rack.origin != ASSUMED
        }
    )


def _with_real_offsets_topic(description: Description) -> list[Node]:
    """Once the offsets topic exists, it keeps its replicas whatever the brokers' setting says."""
    topic = next((topic for topic in description.topics if topic.name == OFFSETS_TOPIC and topic.placement), None)
    if topic is None:
        return description.nodes
    stated = {values_of(properties).get(OFFSETS_REPLICATION) for _, properties in description.nodes} - {None}
    if stated - {str(topic.replicas)}:
        description.notes.append(
            f"{topic.origin}: {OFFSETS_TOPIC} has a replication factor of {topic.replicas}; that "
            f"counts, and not {OFFSETS_REPLICATION}"
        )
    real = Property(OFFSETS_REPLICATION, str(topic.replicas), topic.origin)
    return [(name, [*properties, real]) for name, properties in description.nodes]


def _within_brokers(nodes: list[Node], description: Description) -> list[Node]:
    """Limit the brokers to the model's maximum, and the replicas to the number of brokers."""
    notes = description.notes
    brokers = [node for node in nodes if "broker" in roles_of(node[1])]
    if len(brokers) > MAX_BROKERS:
        notes.append(f"the cluster has {len(brokers)} brokers; the first {MAX_BROKERS} are simulated")
        left_out = set(map(id, sorted(brokers, key=lambda node: "controller" not in roles_of(node[1]))[MAX_BROKERS:]))
        nodes = [node for node in nodes if id(node) not in left_out]
    count = min(len(brokers), MAX_BROKERS)

    def fitted(item: Property) -> list[Property]:
        if item.name not in (REPLICATION, OFFSETS_REPLICATION) or (whole_number(item.value) or 0) <= count:
            return [item]
        if (item.name, item.value) == (OFFSETS_REPLICATION, str(_DEFAULT_OFFSETS_REPLICATION)):
            return []  # Kafka's default applies; the model then reports that no group can work
        notes.append(
            NoEffect(
                f"{item.origin}: with {item.name}={item.value} Kafka cannot create a topic, because the "
                f"number of brokers is {count}; {count} is simulated"
            )
        )
        return [replace(item, value=str(count))]

    too_large = [topic for topic in description.topics if (topic.replicas or 0) > count]
    if too_large:
        notes.append(
            f"{too_large[0].origin}: {len(too_large)} topics, first {too_large[0].name}, have more replicas "
            f"than there are brokers; a replication factor of {count} is simulated"
        )
        description.topics = [
            replace(topic, replicas=count) if (topic.replicas or 0) > count else topic for topic in description.topics
        ]
    return [
        (name, [one for item in {item.name: item for item in properties}.values() for one in fitted(item)])
        for name, properties in nodes
    ]


def _with_placed_brokers(cluster: GivenCluster, description: Description) -> GivenCluster:
    """The cluster with at least the brokers on which its topics have, or need, replicas."""
    ids = description.placed_brokers
    needed = min(MAX_BROKERS, max([len(ids), *(topic.replicas or 0 for topic in description.topics)]))
    if cluster.brokers is not None:
        if needed <= cluster.brokers:
            return cluster
        description.notes.append(
            f"the topics show {needed} brokers and the files {cluster.brokers}; {needed} are simulated, without racks"
        )
        return replace(cluster, brokers=needed, broker_ids=(), racks=(), controller_racks=())
    if not needed:
        return cluster
    offsets = int(cluster.given.modelled.get(OFFSETS_REPLICATION, _DEFAULT_OFFSETS_REPLICATION))
    brokers = max(
        needed, cluster.replicas, offsets, 0 if ids else 3, (cluster.controllers or 3) if cluster.combined else 0
    )
    if ids:
        description.notes.append(
            f"the number of brokers, {brokers}, is taken from the replicas of the topics; --brokers changes it"
        )
    has_own_ids = len(ids) == brokers and ids[-1] < FIRST_CONTROLLER_ID
    return replace(cluster, brokers=brokers, broker_ids=ids if has_own_ids else ())
