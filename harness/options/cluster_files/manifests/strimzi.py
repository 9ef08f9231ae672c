"""Strimzi's resources `Kafka`, `KafkaNodePool` and `KafkaTopic`, on ZooKeeper or KRaft.

Give the `Kafka` resource with its `KafkaNodePool`s and `KafkaTopic`s, in one or more files, or from
`kubectl get -o yaml`. A migrating cluster counts as ZooKeeper mode. With `rack.topologyKey`, three evenly filled zones
are assumed. JBOD volumes become `log.dirs`.

Pods have the labels of their pool, not those of the `Kafka` resource. A pool's `template.pod` replaces the cluster's.
Before Strimzi 0.49, any template of a pool does. So the cluster's then counts only if the files show a newer operator:
by the API `v1`, by `status`, or by a release of Kafka that older ones lack. (Sources: Strimzi's `KafkaPool`, `Labels`
and changelog.)
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.options.cluster_files.described.description import (
    MOST_PARTITIONS,
    Description,
    Platform,
    counted_nodes,
    guess_zones,
    spread_over_zones,
    topic_settings,
    yaml_properties,
)
from fencepost.harness.options.cluster_files.described.facts import (
    FactName,
    guessed,
)
from fencepost.harness.options.cluster_files.described.images import release_in
from fencepost.harness.options.cluster_files.described.machines import Disk, Site
from fencepost.harness.options.cluster_files.described.scheduling import in_kubernetes, labels_at
from fencepost.harness.options.cluster_files.described.slots import NodeGroup, Syntax, stated, yaml_slot
from fencepost.harness.options.cluster_files.described.staying_up import heap_facts, memory_limit
from fencepost.harness.options.cluster_files.described.storage import Unsure, storage_fact
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.described.volumes import stated_volumes
from fencepost.harness.options.cluster_files.manifests.kubernetes import (
    distinct,
    kind_of,
    name_of,
    origin_at,
    origin_of,
    resources,
)
from fencepost.harness.options.formats.yaml_tree import YamlText, at, count_at, list_at, mapping_at, text_at
from fencepost.histories.tiered_storage import TIERED_BROKERS
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED
from fencepost.model.configuration.known import zookeeper_fields
from fencepost.model.configuration.properties_file import Property, PropertyError

_KINDS = ("kafka", "kafkanodepool", "kafkatopic")
#: The operator ignores these in `config` (KafkaClusterSpec.FORBIDDEN_PREFIXES), as far as they matter here.
_IGNORED = (
    "broker.",
    "node.id",
    "process.roles",
    "log.dir",
    "authorizer.",
    "super.user",
    "zookeeper.connect",
    "zookeeper.metadata.migration.enable",
    "controller.",
    "metadata.log.dir",
    "cordoned.log.dirs",
)
_NOT_IGNORED = (
    "zookeeper.connection.timeout.ms",
    "broker.session.timeout.ms",
    "broker.heartbeat.interval.ms",
    "controller.socket.timeout.ms",
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
)
#: Labels of a resource that its pods do not get.
_NOT_INHERITED = ("app.kubernetes.io/", "kustomize.toolkit.fluxcd.io")
_ROLES = ("broker", "controller")
#: A node's id, its roles as in process.roles (empty on ZooKeeper), and its settings.
type _Member = tuple[int, str, list[Property]]


def own_resources(documents: Sequence[Any]) -> list[Any]:
    """Return Strimzi's resources of the kinds Kafka, KafkaNodePool and KafkaTopic."""
    return resources(documents, _KINDS, "strimzi.io")


def read_strimzi(documents: Sequence[Any]) -> Description:
    """The one cluster of these documents, which may come from several files.

    Raises PropertyError for several clusters, for node pools without their `Kafka`, and for wrong values.
    """
    found = own_resources(documents)
    clusters = [resource for resource in found if kind_of(resource) == "kafka"]
    if len(clusters) > 1:
        raise PropertyError(
            f"{origin_of(clusters[1])}: a second Kafka resource ({name_of(clusters[1])}, after "
            f"{name_of(clusters[0])}); give the resources of one cluster"
        )
    description = Description()
    if clusters:
        found = _of_cluster(clusters[0], found, description)
    description.resources = found = distinct(found)
    pools = [resource for resource in found if kind_of(resource) == "kafkanodepool"]
    if clusters:
        _read_cluster(clusters[0], pools, description)
    elif pools:
        raise PropertyError(f"{origin_of(pools[0])}: a KafkaNodePool has no settings; give its Kafka resource, too")
    description.topics = [_topic(resource) for resource in found if kind_of(resource) == "kafkatopic"]
    return description


def _of_cluster(cluster: Any, found: list[Any], description: Description) -> list[Any]:
    """Return the resources that are not labelled for another cluster."""
    own, others = [], []
    for resource in found:
        label = text_at(resource, "metadata", "labels", "strimzi.io/cluster")
        if resource is cluster or label in (None, name_of(cluster)):
            own.append(resource)
        else:
            others.append(resource)
    if others:
        description.irrelevant.update(map(origin_of, others))
        description.notes.append(
            f"{origin_of(others[0])}: {len(others)} resources, first {name_of(others[0])}, "
            f"are labelled for another cluster than {name_of(cluster)} and are left out"
        )
    return own


def _read_cluster(cluster: Any, pools: list[Any], description: Description) -> None:
    source, kafka = cluster["kind"].source, at(cluster, "spec", "kafka")
    if not isinstance(kafka, dict):
        raise PropertyError(f"{origin_of(cluster)}: this Kafka resource has no spec.kafka; give the whole resource")
    on_zookeeper = at(cluster, "spec", "zookeeper") is not None and _annotation(cluster, "kraft") != "enabled"
    uses_pools = bool(pools) and _annotation(cluster, "node-pools") != "disabled"
    settings = _settings(kafka, description.notes)
    members = list(_members(cluster, pools, settings, on_zookeeper, description)) if uses_pools else []
    if not members:
        members = _members_without_pools(cluster, settings, on_zookeeper, description)
    if not on_zookeeper:
        for role in _ROLES:
            if not any(role in roles for _, roles, _ in members):
                raise PropertyError(f"{origin_of(cluster)}: no KafkaNodePool has the role {role}; give all pools")
    description.nodes = counted_nodes(source, members)
    description.is_whole = True  # these are all the nodes, not examples
    # Record where `advise --patch` can edit the file: `config` for a setting, and `replicas` for more brokers. It adds
    # brokers only where that adds no controller.
    of_brokers = [pool["spec"] for pool in pools if list_at(pool, "spec", "roles") == ["broker"]]
    if on_zookeeper and not uses_pools:
        of_brokers = [kafka]
    size = stated(of_brokers[0], "replicas") if of_brokers else None
    description.groups.append(
        NodeGroup(origin_of(cluster), settings, yaml_slot(kafka, ("config",), Syntax.MAP), size=size)
    )
    description.platform = Platform.KUBERNETES
    if on_zookeeper:
        _add_zookeeper(cluster, source, description)
    description.release = release_in(text_at(kafka, "version") or text_at(cluster, "status", "kafkaVersion") or "")
    if at(kafka, "tieredStorage"):
        description.unmodelled.append(Property(TIERED_BROKERS, "true", origin_of(cluster)))
    _read_racks(kafka, description)


def _annotation(cluster: Any, name: str) -> str:
    return (text_at(cluster, "metadata", "annotations", f"strimzi.io/{name}") or "").lower()


def _members_without_pools(
    cluster: Any, settings: list[Property], on_zookeeper: bool, description: Description
) -> list[_Member]:
    """Return the nodes that spec.kafka.replicas counts."""
    source, kafka = cluster["kind"].source, at(cluster, "spec", "kafka")
    replicas = count_at(kafka, "replicas", low=1)
    if replicas is None:
        raise PropertyError(
            f"{origin_of(cluster)}: the nodes of {name_of(cluster)} are not here; give its KafkaNodePool resources, too"
        )
    own = [*settings, *_log_directories(kafka)]
    site = Site("kafka", origin_at(kafka, source), replicas, is_broker=True, is_voter=not on_zookeeper)
    _add_site(site, kafka, cluster, description)
    if not on_zookeeper:
        finding = f"neither spec.zookeeper nor a KafkaNodePool is here; {replicas} combined nodes are a guess"
        description.facts.append(guessed(finding, source, "give the pools too"))
    roles = "" if on_zookeeper else "broker,controller"
    return [(node_id, roles, own) for node_id in range(replicas)]


def _add_zookeeper(cluster: Any, source: str, description: Description) -> None:
    description.zookeepers = count_at(cluster, "spec", "zookeeper", "replicas", low=1)
    zookeeper = at(cluster, "spec", "zookeeper")
    site = Site("zookeeper", origin_at(zookeeper, source), description.zookeepers or 3, is_voter=True)
    _add_site(site, zookeeper, cluster, description)
    description.note_managed("Strimzi", FactName.ENSEMBLE)
    given = yaml_properties(mapping_at(cluster, "spec", "zookeeper", "config"))
    description.zookeeper_properties = [item for item in given if item.name in (*zookeeper_fields(), *UNMODELLED)]


def _settings(kafka: Any, notes: list[str]) -> list[Property]:
    if at(kafka, "config") and not mapping_at(kafka, "config"):
        where = next(key for key in kafka if key == "config").origin
        raise PropertyError(f"{where}: config must be a mapping, with lines such as min.insync.replicas: 2")
    given = yaml_properties(mapping_at(kafka, "config"))
    ignored = [item for item in given if item.name.startswith(_IGNORED) and item.name not in _NOT_IGNORED]
    notes += [
        NoEffect(f"{item.origin}: this line has no effect; Strimzi ignores {item.name} in config") for item in ignored
    ]
    return [item for item in given if item not in ignored]


def _members(
    cluster: Any, pools: list[Any], settings: list[Property], on_zookeeper: bool, description: Description
) -> Iterator[_Member]:
    """The nodes of the pools. Those without an id in the status of their pool get the lowest free ones."""
    known = [
        [count_at({"nodeIds": node_id}, "nodeIds", high=2**31 - 1) for node_id in list_at(pool, "status", "nodeIds")]
        for pool in pools
    ]
    taken = {node_id for ids in known for node_id in ids}
    free = (node_id for node_id in range(2**31) if node_id not in taken)
    for pool, ids in zip(pools, known, strict=True):
        roles = {str(role).strip().lower() for role in list_at(pool, "spec", "roles")}
        replicas = count_at(pool, "spec", "replicas")
        if replicas is None or not roles or not roles <= set(_ROLES):
            raise PropertyError(
                f"{origin_of(pool)}: the KafkaNodePool {name_of(pool)} needs spec.replicas, and "
                "spec.roles with broker, controller or both"
            )
        if on_zookeeper and "broker" not in roles:
            description.notes.append(
                f"{origin_of(pool)}: the cluster is still on ZooKeeper, so the controllers of "
                f"{name_of(pool)} are left out"
            )
            continue
        site = Site(
            name_of(pool), origin_of(pool), replicas, is_broker="broker" in roles, is_voter="controller" in roles
        )
        if replicas:
            _add_site(site, pool["spec"], cluster, description, pool)
        own = [*settings, *_log_directories(pool["spec"])] if "broker" in roles else settings
        for index in range(replicas):
            node_id = ids[index] if index < len(ids) else None
            yield next(free) if node_id is None else node_id, "" if on_zookeeper else ",".join(sorted(roles)), own


def _add_site(site: Site, spec: Any, cluster: Any, description: Description, pool: Any = None) -> None:
    """Add a site, a set of pods with the same storage and placement: a pool, spec.kafka or spec.zookeeper.

    `advise` needs this to know whether a restart erases a log, and whether two nodes may share a machine.
    """
    part = "zookeeper" if spec is at(cluster, "spec", "zookeeper") else "kafka"
    name = FactName.STORAGE if part == "kafka" else FactName.ZOOKEEPER_STORAGE
    # A storage type -> why its data does not outlive the pod, or None if it does.
    places = {"persistent-claim": None, "ephemeral": "on emptyDir"}
    types = _storage_types(spec)
    for kind in types:
        place = places.get(str(kind).lower(), Unsure("on storage of no known type"))
        fact = storage_fact(name, place, kind.origin if kind else site.origin, "use storage of type persistent-claim")
        description.facts.append(fact.about(site.name))
    # A volume's id is part of the name of its claim.
    description.volume_sources[site.name] = frozenset(str(text_at(volume, "id")) for volume in _volumes(spec))
    if site.is_broker:
        sizes = [text_at(volume, "size") or text_at(volume, "sizeLimit") for volume in _volumes(spec)]
        description.volumes += stated_volumes(sizes, site.count)
    # Each key of a pool replaces that of the cluster as a whole.
    container = mapping_at(cluster, "spec", part) | mapping_at(spec)
    if heap := text_at(container, "jvmOptions", "-Xmx"):
        options = Property("jvmOptions", f"-Xmx{heap}", heap.origin)
        description.facts += heap_facts(site.name, options, memory_limit(container))
    pod = at(spec, "template", "pod")
    if pod is None and (at(spec, "template") is None or _merges_templates(cluster, pool)):
        pod = at(cluster, "spec", part, "template", "pod")
    inherited = labels_at(pool or cluster, "metadata", "labels")
    whose = "the pool's " if pool and at(spec, "template") is not None else ""
    site = replace(
        site,
        labels={key: value for key, value in inherited.items() if not key.startswith(_NOT_INHERITED)}
        | _labels(site, name_of(cluster), part)
        | labels_at(pod, "metadata", "labels"),
        counted_by=stated(spec, "replicas"),
        disk=Disk.CLAIMED if set(types) == {"persistent-claim"} else Disk.LOCAL,
        remedy=f"add a required podAntiAffinity that selects them to {whose}template.pod",
    )
    description.sites.append(in_kubernetes(site, pod, text_at(cluster, "metadata", "namespace")))


def _merges_templates(cluster: Any, pool: Any) -> bool:
    """Whether the operator is surely Strimzi 0.49 or newer, which brought the API v1 and Kafka 4.0.1 and 4.1.1."""

    def numbers(*keys: str) -> tuple[int, ...]:
        return tuple(map(int, re.findall(r"\d{1,9}", text_at(cluster, *keys) or "")))

    kafka = numbers("spec", "kafka", "version")
    return (
        any(text_at(resource, "apiVersion") == "kafka.strimzi.io/v1" for resource in (cluster, pool))
        or numbers("status", "operatorLastSuccessfulVersion") >= (0, 49)
        or (4, 0, 1) <= kafka < (4, 1)
        or kafka >= (4, 1, 1)
    )


def _labels(site: Site, cluster: str, part: str) -> dict[str, str | None]:
    """The labels that the operator gives to the pods."""
    labels: dict[str, str | None] = {
        "strimzi.io/cluster": cluster,
        "strimzi.io/kind": "Kafka",
        "strimzi.io/name": f"{cluster}-{part}",
        "strimzi.io/component-type": part,
        "strimzi.io/controller-name": f"{cluster}-{site.name}",
        "app.kubernetes.io/name": part,
        "app.kubernetes.io/managed-by": "strimzi-cluster-operator",
        "app.kubernetes.io/instance": cluster,
        "app.kubernetes.io/part-of": f"strimzi-{cluster}",
    }
    if part == "kafka":
        labels["strimzi.io/pool-name"] = site.name
        labels["strimzi.io/broker-role"] = str(site.is_broker).lower()
        labels["strimzi.io/controller-role"] = str(site.is_voter).lower()
    return labels


def _volumes(spec: Any) -> list[Any]:
    return list_at(spec, "storage", "volumes") or [at(spec, "storage")]


def _storage_types(spec: Any) -> list[YamlText | None]:
    return [text_at(volume, "type") for volume in _volumes(spec)]


def _log_directories(spec: Any) -> list[Property]:
    """Return the property log.dirs for JBOD storage with several volumes; otherwise nothing."""
    types = [kind for kind in _storage_types(spec) if kind]
    directories = ",".join(f"/var/lib/kafka/data-{index}" for index in range(len(types)))
    return [Property("log.dirs", directories, types[0].origin)] if len(types) > 1 else []


def _read_racks(kafka: Any, description: Description) -> None:
    key = text_at(kafka, "rack", "topologyKey") or text_at(kafka, "rack", "envVarName")
    if key is None:
        return
    if key.endswith("/hostname"):
        spread_over_zones(description, len(description.nodes), key.origin)
        description.notes.append(f"{key.origin}: racks are hosts; each broker is assumed to have its own host")
    else:
        guess_zones(description, key.origin)


def _topic(resource: Any) -> DescribedTopic:
    settings = yaml_properties(mapping_at(resource, "spec", "config"))
    return DescribedTopic(
        str(text_at(resource, "spec", "topicName") or name_of(resource)),
        count_at(resource, "spec", "partitions", low=1, high=MOST_PARTITIONS),
        count_at(resource, "spec", "replicas", low=1),
        topic_settings(settings),
        origin=origin_of(resource),
        stated_replicas=stated(at(resource, "spec"), "replicas"),
        stated_settings=settings,
        slot=yaml_slot(at(resource, "spec"), ("config",), Syntax.MAP),
    )
