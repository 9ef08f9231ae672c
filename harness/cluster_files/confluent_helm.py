"""Values of Confluent's cp-helm-charts, or of its chart cp-kafka alone, with the charts' defaults for the rest.

Of `cp-helm-charts` or `cp-kafka`, the values `brokers`, `imageTag`, `configurationOverrides`, `customEnv`,
`persistence` and `cp-zookeeper` are read. The defaults are 3 brokers, 3 ZooKeeper servers and Kafka 2.7.
Later files win.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import reduce
from typing import Any

from fencepost.harness.cluster_files.description import Description, Platform, counted_nodes, yaml_properties
from fencepost.harness.cluster_files.facts import FactName
from fencepost.harness.cluster_files.images import image_of
from fencepost.harness.cluster_files.kubernetes import origin_at
from fencepost.harness.cluster_files.machines import Disk, Site
from fencepost.harness.cluster_files.scheduling import in_kubernetes
from fencepost.harness.cluster_files.slots import NodeGroup, Syntax, stated, yaml_slot
from fencepost.harness.cluster_files.storage import chart_storage, moved_folders
from fencepost.harness.cluster_files.yaml_tree import at, count_at, flag_at, mapping_at, overlaid, text_at
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.environment import kafka_properties
from fencepost.model.configuration.known import zookeeper_fields
from fencepost.model.configuration.properties_file import Property, PropertyError

_KAFKA, _ZOOKEEPER, _OVERRIDES = "cp-kafka", "cp-zookeeper", "configurationOverrides"
_DEFAULT_TAG, _DEFAULT_NODES = "6.1.0", 3
_DEFAULT_TICK = Property("tickTime", "2000", "the defaults of Confluent's chart")


def _values(top: Any) -> Any:
    """The values as those of the whole chart, which may be a dependency of another."""
    top = mapping_at(top, "cp-helm-charts") or top
    return top if _KAFKA in top else {_KAFKA: top, _ZOOKEEPER: at(top, _ZOOKEEPER)}


def is_confluents(top: Any) -> bool:
    """Whether a YAML document holds values of these charts."""
    values = mapping_at(top, "cp-helm-charts") or top
    if _KAFKA in values:
        # A service of a Compose file can have this name, and the charts of Kafka's companions have it for an address.
        return not any(at(values, _KAFKA, key) for key in ("environment", "env_file", "ports", "build")) and (
            "image" not in values and "bootstrapServers" not in mapping_at(values, _KAFKA)
        )
    has_image = (text_at(values, "image") or "").rpartition("/")[2].startswith("cp-")
    return text_at(values, "brokers") is not None and (has_image or _OVERRIDES in values or _ZOOKEEPER in values)


def read_confluent_helm(documents: Sequence[Any], source: str) -> Description:
    """The cluster that the charts make of these values; a later document wins. Raises PropertyError."""
    values = reduce(overlaid, map(_values, documents))
    kafka = mapping_at(values, _KAFKA)
    if flag_at(kafka, "enabled") is False:
        raise PropertyError(
            f"{source}: {_KAFKA} is not enabled, so these values give no broker; give the files of "
            "the cluster that they use"
        )
    description = Description(
        is_whole=True,
        platform=Platform.KUBERNETES,
        notes=[f"{source}: read as values of Confluent's cp-helm-charts, with their defaults for the rest"],
    )
    description.release = image_of(f"cp-kafka:{text_at(kafka, 'imageTag') or _DEFAULT_TAG}").release
    # The chart turns each override into a variable, so the case and the separators of a name do not matter.
    variables = [
        Property(f"KAFKA_{item.name.replace('.', '_').upper()}", item.value, item.origin)
        for item in yaml_properties(mapping_at(kafka, _OVERRIDES))
    ]
    settings = kafka_properties([*variables, *yaml_properties(mapping_at(kafka, "customEnv"))])
    disks = count_at(kafka, "persistence", "disksPerBroker", low=1) or 1
    if disks > 1:
        settings.append(Property("log.dirs", ",".join(f"/opt/kafka/data-{one}/logs" for one in range(disks)), source))
    volumes = dict.fromkeys(f"/opt/kafka/data-{one}" for one in range(disks))
    description.facts += [fact.about(_KAFKA) for fact in moved_folders(settings, volumes)]
    connect = _read_ensemble(
        overlaid(mapping_at(kafka, _ZOOKEEPER), mapping_at(values, _ZOOKEEPER)), source, description
    )
    brokers = count_at(kafka, "brokers", low=1) or _DEFAULT_NODES
    _add_site(Site(_KAFKA, origin_at(kafka, source), brokers, is_broker=True), kafka, description)
    slot = yaml_slot(kafka, (_OVERRIDES,), Syntax.MAP)
    description.groups.append(NodeGroup(origin_at(kafka, source), settings, slot, size=stated(kafka, "brokers")))
    description.nodes = counted_nodes(source, [(number, "", settings) for number in range(brokers)], connect)
    description.notes += [
        NoEffect(f"{key.origin}: this chart ignores {key} here; use {_KAFKA}.brokers and {_KAFKA}.{_OVERRIDES}")
        for key in (
            *(key for key in values if key == _OVERRIDES),
            *(key for key in kafka if key in ("replicas", "replicaCount", "config")),
        )
    ]
    return description


def _read_ensemble(zookeeper: Any, source: str, description: Description) -> str:
    """Add the ZooKeeper servers, and return zookeeper.connect."""
    if flag_at(zookeeper, "enabled") is False:
        return text_at(zookeeper, "url") or "zookeeper:2181"
    description.zookeepers = count_at(zookeeper, "servers", low=1) or _DEFAULT_NODES
    description.zookeeper_properties = [
        _DEFAULT_TICK,
        *yaml_properties({key: value for key, value in zookeeper.items() if key in zookeeper_fields()}),
    ]
    _add_site(
        Site(_ZOOKEEPER, origin_at(zookeeper, source), description.zookeepers, is_voter=True), zookeeper, description
    )
    description.note_managed("the chart", FactName.ENSEMBLE)
    return "zookeeper:2181"


def _add_site(site: Site, values: Any, description: Description) -> None:
    storage = chart_storage(FactName.STORAGE if site.is_broker else FactName.ZOOKEEPER_STORAGE, values)
    description.facts.append(storage.about(site.name))
    site = replace(
        site,
        labels={"app": site.name, "release": None},
        disk=Disk.CLAIMED if storage.holds else Disk.LOCAL,
        remedy="add a required podAntiAffinity to affinity",
    )
    description.sites.append(in_kubernetes(site, {key: at(values, key) for key in ("affinity", "nodeSelector")}))
