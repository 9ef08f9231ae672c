"""Reads a values.yaml of Confluent's Helm charts, and describes the cluster that Helm would deploy from it.

Of `cp-helm-charts` or `cp-kafka`, the values `brokers`, `imageTag`, `configurationOverrides`, `customEnv`,
`persistence` and `cp-zookeeper` are read. The defaults are 3 brokers, 3 ZooKeeper servers and Kafka 2.7.
Later files win.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import reduce
from typing import Any

from fencepost.harness.options.cluster_files.described.description import (
    Description,
    Platform,
    counted_nodes,
    yaml_properties,
)
from fencepost.harness.options.cluster_files.described.facts import (
    FactName,
)
from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.cluster_files.described.machines import Disk, Site
from fencepost.harness.options.cluster_files.described.scheduling import in_kubernetes
from fencepost.harness.options.cluster_files.described.slots import NodeGroup, Syntax, stated, yaml_slot
from fencepost.harness.options.cluster_files.described.staying_up import heap_facts, memory_limit
from fencepost.harness.options.cluster_files.described.storage import chart_storage, moved_folders
from fencepost.harness.options.cluster_files.described.volumes import chart_volumes
from fencepost.harness.options.cluster_files.manifests.kubernetes import origin_at
from fencepost.harness.options.formats.yaml_tree import at, count_at, flag_at, mapping_at, overlaid, text_at
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.environment import kafka_properties
from fencepost.model.configuration.known import zookeeper_fields
from fencepost.model.configuration.properties_file import Property, PropertyError

_KAFKA = "cp-kafka"
_ZOOKEEPER = "cp-zookeeper"
_OVERRIDES = "configurationOverrides"
#: Confluent Platform 6.1 contains Kafka 2.7.
_DEFAULT_TAG = "6.1.0"
_DEFAULT_NODES = 3
_DEFAULT_VOLUME_GIB = 1
_DEFAULT_TICK = Property("tickTime", "2000", "the defaults of Confluent's chart")


def _umbrella_values(top: Any) -> Any:
    """Return a YAML document in the layout of the umbrella chart: {"cp-kafka": ..., "cp-zookeeper": ...}.

    The document may have that layout, have it under "cp-helm-charts", or hold the values of cp-kafka alone.
    """
    top = mapping_at(top, "cp-helm-charts") or top
    return top if _KAFKA in top else {_KAFKA: top, _ZOOKEEPER: at(top, _ZOOKEEPER)}


def is_confluents(top: Any) -> bool:
    """Whether a YAML document holds values of Confluent's Helm charts."""
    values = mapping_at(top, "cp-helm-charts") or top
    if _KAFKA in values:
        is_compose_service = any(at(values, _KAFKA, key) for key in ("environment", "env_file", "ports", "build"))
        # The charts of programs such as Schema Registry have their own image, and this key for Kafka's address.
        is_client_chart = "image" in values or "bootstrapServers" in mapping_at(values, _KAFKA)
        return not is_compose_service and not is_client_chart
    # It may be cp-kafka alone. Other charts have `brokers` too, so a second sign is needed.
    has_image = (text_at(values, "image") or "").rpartition("/")[2].startswith("cp-")
    return text_at(values, "brokers") is not None and (has_image or _OVERRIDES in values or _ZOOKEEPER in values)


def read_confluent_helm(documents: Sequence[Any], source: str) -> Description:
    """Describe the cluster so that it can be simulated: each broker's settings, the storage and the pods' placement.

    documents: the parsed values files. A later one wins, as with `helm -f`.
    source: the first file's name. Messages use it where no `origin` (a file and line) is known.

    Raises PropertyError for a wrong value, or if Kafka is disabled.
    """
    values = reduce(overlaid, map(_umbrella_values, documents))
    kafka = mapping_at(values, _KAFKA)
    if flag_at(kafka, "enabled") is False:
        raise PropertyError(
            f"{source}: {_KAFKA} is not enabled, so these values give no broker; give the files of "
            "the cluster that they use"
        )
    description = Description(
        is_whole=True,  # the values give every node of the cluster
        platform=Platform.KUBERNETES,
        notes=[f"{source}: read as values of Confluent's cp-helm-charts, with their defaults for the rest"],
    )
    description.release = image_of(f"cp-kafka:{text_at(kafka, 'imageTag') or _DEFAULT_TAG}").release
    settings = _broker_settings(kafka)
    disks = count_at(kafka, "persistence", "disksPerBroker", low=1) or 1
    mount_paths = [f"/opt/kafka/data-{disk}" for disk in range(disks)]
    if disks > 1:
        settings.append(Property("log.dirs", ",".join(f"{path}/logs" for path in mount_paths), source))
    # Record whether each configured log directory is on one of these volumes. Otherwise it is lost with its pod.
    description.facts += [fact.about(_KAFKA) for fact in moved_folders(settings, dict.fromkeys(mount_paths))]

    zookeeper = overlaid(mapping_at(kafka, _ZOOKEEPER), mapping_at(values, _ZOOKEEPER))
    zookeeper_connect = _read_ensemble(zookeeper, source, description)

    brokers = count_at(kafka, "brokers", low=1) or _DEFAULT_NODES
    _add_pods(Site(_KAFKA, origin_at(kafka, source), brokers, is_broker=True), kafka, description)
    if flag_at(kafka, "persistence", "enabled") is not False:
        description.volumes = chart_volumes(text_at(kafka, "persistence", "size"), _DEFAULT_VOLUME_GIB, brokers, disks)
    # Record where `fencepost advise --patch` can edit the file: to add a setting, and to add brokers.
    slot = yaml_slot(kafka, (_OVERRIDES,), Syntax.MAP)
    description.groups.append(NodeGroup(origin_at(kafka, source), settings, slot, size=stated(kafka, "brokers")))
    process_roles = ""  # these charts only run ZooKeeper mode
    members = [(broker_id, process_roles, settings) for broker_id in range(brokers)]
    description.nodes = counted_nodes(source, members, zookeeper_connect)
    description.notes += _ignored_key_warnings(values, kafka)
    return description


def _broker_settings(kafka: Any) -> list[Property]:
    """Return the broker properties of `configurationOverrides`, then those of the KAFKA_ variables in `customEnv`."""
    # The chart turns each override into a variable, so the case and the separators of a name do not matter.
    variables = [
        Property(f"KAFKA_{item.name.replace('.', '_').upper()}", item.value, item.origin)
        for item in yaml_properties(mapping_at(kafka, _OVERRIDES))
    ]
    return kafka_properties([*variables, *yaml_properties(mapping_at(kafka, "customEnv"))])


def _ignored_key_warnings(values: Any, kafka: Any) -> list[NoEffect]:
    """Warn of keys that look as if they configured the brokers, but that Helm silently ignores."""
    at_wrong_level = [key for key in values if key == _OVERRIDES]
    of_other_charts = [key for key in kafka if key in ("replicas", "replicaCount", "config")]
    return [
        NoEffect(f"{key.origin}: this chart ignores {key} here; use {_KAFKA}.brokers and {_KAFKA}.{_OVERRIDES}")
        for key in at_wrong_level + of_other_charts
    ]


def _read_ensemble(zookeeper: Any, source: str, description: Description) -> str:
    """Add the ZooKeeper servers, and return zookeeper.connect."""
    if flag_at(zookeeper, "enabled") is False:  # the ensemble is external
        return text_at(zookeeper, "url") or "zookeeper:2181"
    description.zookeepers = count_at(zookeeper, "servers", low=1) or _DEFAULT_NODES
    description.zookeeper_properties = [
        _DEFAULT_TICK,
        *yaml_properties({key: value for key, value in zookeeper.items() if key in zookeeper_fields()}),
    ]
    _add_pods(
        Site(_ZOOKEEPER, origin_at(zookeeper, source), description.zookeepers, is_voter=True), zookeeper, description
    )
    # The chart writes the server list, so the servers are known to form one ensemble.
    description.note_managed("the chart", FactName.ENSEMBLE)
    return "zookeeper:2181"


def _add_pods(site: Site, values: Any, description: Description) -> None:
    """Record whether the pods of one StatefulSet (a `Site`) keep their data, and on which machines they may run.

    `advise` needs this to know whether a restart erases a log, and whether two nodes can fail together.
    """
    storage = chart_storage(FactName.STORAGE if site.is_broker else FactName.ZOOKEEPER_STORAGE, values)
    description.facts.append(storage.about(site.name))
    description.facts += heap_facts(site.name, stated(values, "heapOptions"), memory_limit(values))
    site = replace(
        site,
        # Affinity rules select pods by these labels. The name of the Helm release is not known.
        labels={"app": text_at(values, "nameOverride") or site.name, "release": None},
        # With persistence each pod claims its own volume. Without it, the data is on the machine's disk.
        disk=Disk.CLAIMED if storage.holds else Disk.LOCAL,
        counted_by=stated(values, "brokers" if site.is_broker else "servers"),
        # The advice to print if the pods may share a machine.
        remedy="add a required podAntiAffinity to affinity",
    )
    description.sites.append(in_kubernetes(site, {key: at(values, key) for key in ("affinity", "nodeSelector")}))
