"""Reads the custom resources of Confluent for Kubernetes, and describes the cluster that the operator would deploy.

Give `Kafka` with its `KRaftController` or `Zookeeper`, and any `KafkaTopic`s. Each resource has its own
`configOverrides.server`. Without an override, replication factors are assumed to be 3, or 1 with fewer than three
brokers, and `min.insync.replicas` to be 1. A missing `KRaftController` counts as three nodes. `rackAssignment` means
`availabilityZoneCount` zones, or else three. Several regions are refused. The default replication factor, the missing
controllers and the three zones are guesses.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.options.cluster_files.described.description import (
    MOST_PARTITIONS,
    RACK,
    Description,
    Platform,
    counted_nodes,
    guess_zones,
    spread_over_zones,
    topic_settings,
    values_of,
    yaml_properties,
)
from fencepost.harness.options.cluster_files.described.facts import (
    FactName,
    Guess,
    guessed,
)
from fencepost.harness.options.cluster_files.described.images import CONFLUENT, image_of
from fencepost.harness.options.cluster_files.described.machines import Disk, Site
from fencepost.harness.options.cluster_files.described.scheduling import in_kubernetes, labels_at, one_per_machine
from fencepost.harness.options.cluster_files.described.slots import NodeGroup, Syntax, stated, yaml_slot
from fencepost.harness.options.cluster_files.described.staying_up import heap_facts, memory_limit
from fencepost.harness.options.cluster_files.described.storage import moved_folders
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.described.volumes import stated_volumes
from fencepost.harness.options.cluster_files.manifests.kubernetes import (
    distinct,
    kind_of,
    name_of,
    origin_of,
    resources,
)
from fencepost.harness.options.formats.yaml_tree import (
    YamlText,
    at,
    count_at,
    flag_at,
    list_at,
    mapping_at,
    text_at,
)
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
)
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED
from fencepost.model.configuration.known import zookeeper_fields
from fencepost.model.configuration.properties_file import Property, PropertyError, parse_properties

_OPERATOR = f"the defaults of {CONFLUENT} for Kubernetes"
_FIRST_CONTROLLER_ID = 9990
_ASSUMED_REPLICAS = 3
_ASSUMED_CONTROLLERS = 3


def own_resources(documents: Sequence[Any]) -> list[Any]:
    """Return Confluent's resources of the kinds Kafka, KRaftController, Zookeeper and KafkaTopic."""
    return resources(documents, ("kafka", "kraftcontroller", "zookeeper", "kafkatopic"), "platform.confluent.io")


def read_confluent_operator(documents: Sequence[Any]) -> Description:
    """The one cluster of these documents, which may come from several files.

    Raises PropertyError for several clusters, for a missing resource, and for wrong values.
    """
    found, description = own_resources(documents), Description()
    kafka, controller, zookeeper = (_only(found, kind) for kind in ("kafka", "kraftcontroller", "zookeeper"))
    if kafka is not None:
        _read_cluster(kafka, controller, zookeeper, description)
    elif controller or zookeeper:
        raise PropertyError(
            f"{origin_of(controller or zookeeper)}: there is no broker here; give the Kafka resource, too"
        )
    description.resources = found = distinct(found)
    description.topics = [_topic(resource) for resource in found if kind_of(resource) == "kafkatopic"]
    return description


def _only(found: Sequence[Any], kind: str) -> Any:
    listed = [resource for resource in found if kind_of(resource) == kind]
    if len(listed) > 1:
        raise PropertyError(
            f"{origin_of(listed[1])}: a second {listed[1]['kind']} resource ({name_of(listed[1])}, "
            f"after {name_of(listed[0])}); give the resources of one cluster in one region"
        )
    return listed[0] if listed else None


def _replicas(resource: Any) -> int:
    replicas = count_at(resource, "spec", "replicas", low=1)
    if replicas is None:
        raise PropertyError(f"{origin_of(resource)}: {name_of(resource)} has no spec.replicas; give the whole resource")
    return replicas


def _read_cluster(kafka: Any, controller: Any, zookeeper: Any, description: Description) -> None:
    """Add the brokers, then their controllers or ZooKeeper servers. A resource that is not given is None."""
    source, brokers = kafka["kind"].source, _replicas(kafka)
    needs = mapping_at(kafka, "spec", "dependencies")
    is_kraft = "kRaftController" in needs or (controller is not None and zookeeper is None and "zookeeper" not in needs)
    factor = str(_ASSUMED_REPLICAS if brokers >= _ASSUMED_REPLICAS else 1)
    remedy = "set it in configOverrides.server of the brokers and controllers"
    guess = Guess.of(guessed(f"{REPLICATION}={factor} is a guess", origin_of(kafka), remedy))
    defaults = [Property(REPLICATION, factor, guess)]
    defaults += [Property(name, factor, _OPERATOR) for name in (OFFSETS_REPLICATION, TRANSACTIONS_REPLICATION)]
    if brokers < _ASSUMED_REPLICAS:
        defaults.append(Property(TRANSACTIONS_MIN_ISR, "1", _OPERATOR))
    settings = [*defaults, *_overrides(kafka, description)]
    # Each member is (node id, process.roles, settings). ZooKeeper mode has no roles.
    members = [(number, "broker" if is_kraft else "", settings) for number in range(brokers)]
    connect = text_at(needs, "zookeeper", "endpoint") or "zookeeper:2181"
    absent = _ASSUMED_CONTROLLERS if is_kraft and controller is None else 0
    description.platform = Platform.KUBERNETES
    _add_pods(kafka, settings, description)
    description.volumes = stated_volumes([text_at(kafka, "spec", "dataVolumeCapacity")], brokers)
    if absent:
        finding = f"its KRaftController is not here; {absent} nodes are assumed"
        description.facts.append(guessed(finding, origin_of(kafka), "give that too"))
    elif is_kraft:
        # Controllers create topics, so they get the default replication factor too.
        own = [item for item in defaults if item.name == REPLICATION]
        own += _overrides(controller, description)
        _add_pods(controller, own, description)
        members += [(_FIRST_CONTROLLER_ID + number, "controller", own) for number in range(_replicas(controller))]
    elif zookeeper is not None:
        _add_pods(zookeeper, [], description)
        description.note_managed("the operator", FactName.ENSEMBLE)
        description.zookeepers = _replicas(zookeeper)
        description.zookeeper_properties = [
            item
            for item in _overrides(zookeeper, description)
            if item.name in zookeeper_fields() or item.name in UNMODELLED
        ]
    description.nodes = counted_nodes(source, members, connect, other_voters=absent)
    description.is_whole = True  # these are all the nodes, not examples
    description.release = image_of(text_at(kafka, "spec", "image", "application") or "").release
    description.notes.append(
        f"{source}: where configOverrides has no value, replication factors of {factor} and "
        f"Kafka's default for {MIN_ISR} are assumed"
    )
    _read_racks(kafka, settings, description)


def _add_pods(resource: Any, settings: Sequence[Property], description: Description) -> None:
    """Record whether the pods of one resource (a `Site`) keep their data, and on which machines they may run.

    `advise` needs this to know whether a restart erases a log, and whether two nodes can fail together. The operator
    always claims a volume for each pod, so only a log directory outside that volume is at risk.
    """
    kind, name, pod = kind_of(resource), name_of(resource), at(resource, "spec", "podTemplate")
    description.note_managed("the operator", FactName.ZOOKEEPER_STORAGE if kind == "zookeeper" else FactName.STORAGE)
    description.facts += [fact.about(name) for fact in moved_folders(settings, {"/mnt/data/data0": None})]
    for option in filter(text_at, list_at(resource, "spec", "configOverrides", "jvm")):
        if not option.startswith("---"):  # that removes an option
            description.facts += heap_facts(
                name, Property("configOverrides.jvm", option, option.origin), memory_limit(pod)
            )
    site = Site(
        name,
        origin_of(resource),
        _replicas(resource),
        is_broker=kind == "kafka",
        is_voter=kind != "kafka",
        labels={
            "app": name,
            "type": kind,
            "platform.confluent.io/type": kind,
            "confluent-platform": "true",
            "clusterId": text_at(resource, "metadata", "namespace"),
            **labels_at(pod, "labels"),
        },
        disk=Disk.CLAIMED,
        counted_by=stated(resource["spec"], "replicas"),
        remedy="set oneReplicaPerNode: true",
    )
    if kind != "zookeeper":
        # Record where `advise --patch` can edit the file: to add a setting, and to add brokers.
        slot = yaml_slot(resource["spec"], ("configOverrides", "server"), Syntax.LIST)
        size = stated(resource["spec"], "replicas") if site.is_broker else None
        description.groups.append(NodeGroup(site.origin, settings, slot, site.is_broker, size))
    if flag_at(resource, "spec", "oneReplicaPerNode"):
        site = one_per_machine(site, resource["spec"]["oneReplicaPerNode"].origin)
    description.sites.append(in_kubernetes(site, pod, text_at(resource, "metadata", "namespace")))


def _overrides(resource: Any, description: Description) -> list[Property]:
    entries = list_at(resource, "spec", "configOverrides", "server")
    if not all(isinstance(entry, YamlText) for entry in entries):
        raise PropertyError(
            f"{origin_of(resource)}: configOverrides.server must be a list of texts, such as - {MIN_ISR}=2"
        )
    properties = [item for entry in entries for item in parse_properties(entry.in_place, entry.source)]
    description.notes += [
        NoEffect(f"{key.origin}: the operator does not read spec.{key}; settings belong in spec.configOverrides.server")
        for key in mapping_at(resource, "spec")
        if key in ("config", "configs", "configurationOverrides")
    ]
    return properties


def _read_racks(kafka: Any, settings: Sequence[Property], description: Description) -> None:
    assignment = at(kafka, "spec", "rackAssignment")
    is_computed = "$" in values_of(settings).get(RACK, "")
    if assignment or is_computed:
        zones = count_at(assignment, "availabilityZoneCount", low=1)
        if zones is None:
            guess_zones(description, origin_of(kafka))
        else:
            spread_over_zones(description, zones, origin_of(kafka))


def _topic(resource: Any) -> DescribedTopic:
    settings = yaml_properties(mapping_at(resource, "spec", "configs"))
    return DescribedTopic(
        str(text_at(resource, "spec", "name") or name_of(resource)),
        count_at(resource, "spec", "partitionCount", low=1, high=MOST_PARTITIONS),
        count_at(resource, "spec", "replicas", low=1),
        topic_settings(settings),
        origin=origin_of(resource),
        stated_settings=settings,
        slot=yaml_slot(at(resource, "spec"), ("configs",), Syntax.MAP),
        replicas_key="replicas",
    )
