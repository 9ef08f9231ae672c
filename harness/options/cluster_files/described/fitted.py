"""Turn a user's cluster into one that the simulation (the model) can run: count its nodes, and fit its topics.

A *description* is what the user's files say: topics, and nodes as (source, properties). It is *whole* if it has all the
nodes, as a Compose file does. Then the topics must fit those brokers. A single `server.properties` is not whole, so the
number of brokers is inferred from the topics. Whatever is changed or assumed gets a note for the user.

`read_cluster` does the first step, from the nodes' properties alone. In its result, a count that they do not show is
None, and `combined` means that the controllers are brokers too. `given.modelled` has the values of the settings that
are simulated. `given.remarks` are its own notes: strings whose class, such as `AboutRacks`, says what they are about.
"""

from dataclasses import replace

from fencepost.harness.options.cluster_files.described.description import (
    ASSUMED,
    RACK,
    Description,
    Node,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import FactName, FactSource, NotApplied, merged_facts
from fencepost.harness.spec.shape_checks import MAX_BROKERS
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.modes import Mode
from fencepost.model.configuration.checked import AboutEnsemble, AboutRacks, EphemeralStorage, NoEffect, WouldNotStart
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    MIN_ISR_CAPPED,
    OFFSETS_REPLICATION,
    REPLICATION,
)
from fencepost.model.configuration.cluster.reading import GivenCluster, read_cluster, with_run_ids
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import FIRST_CONTROLLER_ID
from fencepost.model.configuration.values import whole_number

#: Kafka's default for offsets.topic.replication.factor.
_DEFAULT_OFFSETS_REPLICATION = 3
#: The number of brokers, and of controllers, if nothing shows it.
_USUAL_NODES = 3


def given_cluster(description: Description, mode: Mode, has_broker_count: bool) -> GivenCluster:
    """Return the cluster to simulate in this mode.

    Adds to the description's notes, and fits the replicas of its topics.
    has_broker_count: the user gave the number of brokers, so it is not taken from the placement of replicas.
    Raises PropertyError, a line for each thing with which a node would not start.
    """
    nodes = _with_real_offsets_topic(description)
    if description.is_whole:
        nodes = _within_brokers(nodes, description)
    # `is_reported`: the settings come from running brokers instead of files, so they are known to be in effect.
    cluster = read_cluster(nodes, mode, description.release, description.is_reported)
    # Without the nodes' own properties files, only some settings are known: an image, a chart or an operator adds the
    # rest. So a warning that Kafka would not start could be wrong.
    if not description.has_node_files:
        _drop_remarks(cluster, WouldNotStart)
    # Warn of ephemeral storage only if a file states it, and not if it is only a default, for example.
    description.notes += [
        EphemeralStorage(f"{fact.words}; that is ephemeral storage, but the simulation keeps a disk over a restart")
        for fact in description.ephemeral
        if fact.source is FactSource.FILE
    ]
    description.notes += [
        NotApplied(f"{fact.origin and f'{fact.origin}: '}{fact.words}; {fact.remedy}")
        for fact in merged_facts(description.facts)
        if fact.name in (FactName.ALL_READ, FactName.GUESSES)
    ]
    description.notes += _refused_writes(cluster.given.modelled, description.release)
    # The number of ZooKeeper servers is known, so the count from zookeeper.connect and its remarks are obsolete.
    if description.zookeepers is not None:
        _drop_remarks(cluster, AboutEnsemble)
        cluster = replace(cluster, zookeepers=description.zookeepers)
    # `read_cluster` takes a single broker for an example, and leaves the count open. Here it is the whole cluster.
    if description.is_whole and cluster.brokers is None:
        _drop_remarks(cluster, AboutRacks)  # they ask for the racks of the other brokers, and there are none
        if not cluster.combined:
            return replace(cluster, brokers=1)
        count = cluster.controllers or 1
        return replace(cluster, controllers=count, brokers=count)
    return cluster if description.is_whole or has_broker_count else _with_placed_brokers(cluster, description, mode)


def _drop_remarks(cluster: GivenCluster, kind: type) -> None:
    """Drop the remarks of one kind, which the reader of properties has made without knowing the other files."""
    cluster.given.remarks[:] = [remark for remark in cluster.given.remarks if not isinstance(remark, kind)]


def _refused_writes(values: dict[str, str], release: str | None) -> list[str]:
    """Warn if min.insync.replicas exceeds a replication factor in a release before 3.7 (MIN_ISR_CAPPED)."""
    fewest = min(int(values.get(REPLICATION, 1)), int(values.get(OFFSETS_REPLICATION, _DEFAULT_OFFSETS_REPLICATION)))
    if (version_of(release) or MIN_ISR_CAPPED) >= MIN_ISR_CAPPED or int(values.get(MIN_ISR, 1)) <= fewest:
        return []
    return [
        f"Kafka {release} refuses acks=all for topics with fewer replicas than {MIN_ISR}; `run` and `campaign` "
        "follow 3.7 and later, which accept it"
    ]


def real_racks(description: Description) -> dict[int, str]:
    """Broker id -> its rack, for the brokers whose id and rack are known and not assumed."""
    if description.has_assumed_racks:
        return {}
    stated: dict[int, Property | None] = {}
    for _, properties in description.nodes:
        node_id = node_id_of(properties)
        if node_id is not None and "broker" in roles_of(properties):
            stated[node_id] = _last_of_each(properties).get(RACK)
    return {node_id: rack.value for node_id, rack in stated.items() if rack and rack.value and rack.origin != ASSUMED}


def _last_of_each(properties: list[Property]) -> dict[str, Property]:
    return {item.name: item for item in properties}


def _with_real_offsets_topic(description: Description) -> list[Node]:
    """Return the nodes with the replication factor that __consumer_offsets really has.

    Once the offsets topic exists, it keeps its replicas whatever the brokers' setting says.
    """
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
    roles = [roles_of(properties) for _, properties in nodes]
    brokers = [position for position, own in enumerate(roles) if "broker" in own]
    if len(brokers) > MAX_BROKERS:
        description.notes.append(f"the cluster has {len(brokers)} brokers; the first {MAX_BROKERS} are simulated")
        controllers_first = sorted(brokers, key=lambda place: "controller" not in roles[place])
        left_out = set(controllers_first[MAX_BROKERS:])
        nodes = [node for position, node in enumerate(nodes) if position not in left_out]
    count = min(len(brokers), MAX_BROKERS)
    _limit_topics(description, count)
    return [(source, _limited_defaults(properties, count, description.notes)) for source, properties in nodes]


def _limit_topics(description: Description, brokers: int) -> None:
    too_large = [topic for topic in description.topics if (topic.replicas or 0) > brokers]
    if not too_large:
        return
    description.notes.append(
        f"{too_large[0].origin}: {len(too_large)} topics, first {too_large[0].name}, have more replicas "
        f"than there are brokers; a replication factor of {brokers} is simulated"
    )
    description.topics = [
        replace(topic, replicas=brokers) if (topic.replicas or 0) > brokers else topic for topic in description.topics
    ]


def _limited_defaults(properties: list[Property], brokers: int, notes: list[str]) -> list[Property]:
    """Return a node's properties with replication factors that this many brokers can serve."""
    limited = []
    for item in _last_of_each(properties).values():
        if item.name not in (REPLICATION, OFFSETS_REPLICATION) or (whole_number(item.value) or 0) <= brokers:
            limited.append(item)
            continue
        if item.name == OFFSETS_REPLICATION and item.value == str(_DEFAULT_OFFSETS_REPLICATION):
            # Stating Kafka's default is treated like leaving it out. The model then reports that no group can work.
            continue
        notes.append(
            NoEffect(
                f"{item.origin}: with {item.name}={item.value} Kafka cannot create a topic, because the "
                f"number of brokers is {brokers}; {brokers} is simulated"
            )
        )
        limited.append(replace(item, value=str(brokers)))
    return limited


def _with_placed_brokers(cluster: GivenCluster, description: Description, mode: Mode) -> GivenCluster:
    """The cluster with at least the brokers on which its topics have, or need, replicas."""
    ids = description.placed_brokers
    needed = min(MAX_BROKERS, max([len(ids), *(topic.replicas or 0 for topic in description.topics)]))
    if cluster.brokers is not None:
        if needed <= cluster.brokers:
            return cluster
        description.notes.append(
            f"the topics show {needed} brokers and the files {cluster.brokers}; {needed} are simulated, without racks"
        )
        given = (*cluster.given_broker_ids, *(node for node in ids if node not in cluster.given_broker_ids))[:needed]
        return with_run_ids(
            replace(cluster, brokers=needed, given_broker_ids=given, racks=(), controller_racks=()), mode
        )
    if not needed:
        return cluster
    offsets = int(cluster.given.modelled.get(OFFSETS_REPLICATION, _DEFAULT_OFFSETS_REPLICATION))
    brokers = max(needed, cluster.replicas, offsets)
    if cluster.combined:
        brokers = max(brokers, cluster.controllers or _USUAL_NODES)
    if not ids:
        brokers = max(brokers, _USUAL_NODES)
    else:
        description.notes.append(
            f"the number of brokers, {brokers}, is taken from the replicas of the topics; --brokers changes it"
        )
    # Keep the real ids only if all are known, and all are below those that the model gives to controllers.
    has_own_ids = len(ids) == brokers and ids[-1] < FIRST_CONTROLLER_ID
    given = tuple(dict.fromkeys((*cluster.given_broker_ids, *ids)))
    return replace(cluster, brokers=brokers, broker_ids=ids if has_own_ids else (), given_broker_ids=given)
