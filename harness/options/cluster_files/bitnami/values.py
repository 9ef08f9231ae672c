"""Values of Bitnami's Helm chart for Kafka, with the chart's defaults for what they leave out.

The nodes, `provisioning.topics`, `persistence`, affinity and rack awareness are read. `existingConfigmap` and other
charts are refused.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from fencepost.harness.options.cluster_files.bitnami import versions
from fencepost.harness.options.cluster_files.bitnami.containers import container_facts
from fencepost.harness.options.cluster_files.bitnami.settings import OLD_VALUES, Chart
from fencepost.harness.options.cluster_files.described.description import (
    MOST_PARTITIONS,
    Description,
    Platform,
    counted_nodes,
    guess_zones,
    roles_of,
    topic_settings,
    values_of,
    yaml_properties,
)
from fencepost.harness.options.cluster_files.described.facts import (
    NODES,
    PIPE_HELM,
    Fact,
    FactName,
    unread,
)
from fencepost.harness.options.cluster_files.described.identities import NodeIdentity
from fencepost.harness.options.cluster_files.described.images import release_in
from fencepost.harness.options.cluster_files.described.machines import Disk, Site
from fencepost.harness.options.cluster_files.described.scheduling import in_kubernetes, labels_at, one_per_machine
from fencepost.harness.options.cluster_files.described.slots import (
    NodeGroup,
    Syntax,
    stated,
    yaml_slot,
)
from fencepost.harness.options.cluster_files.described.storage import (
    chart_storage,
    moved_folders,
)
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.described.volumes import chart_volumes
from fencepost.harness.options.cluster_files.manifests.kubernetes import origin_at
from fencepost.harness.options.cluster_files.manifests.pods import pod_volumes
from fencepost.harness.options.cluster_files.syntax.relevance import flat_text, may_change_cluster
from fencepost.harness.options.formats.yaml_tree import (
    YamlText,
    at,
    count_at,
    flag_at,
    list_at,
    mapping_at,
    text_at,
)
from fencepost.model.configuration.properties_file import Property, PropertyError

#: Helm prints a number from here on with an exponent, unless it is in quotes.
_LARGE_DIGITS = 7
#: The defaults of chart 24 and newer for each group of nodes.
_DEFAULT_COUNT = {"controller": 3, "broker": 0}
_DEFAULT_FIRST_ID = {"controller": 0, "broker": 100}
_ASSUMED_ZOOKEEPERS = 3
_DEFAULT_VOLUME_GIB = 8


class _ChartNode(NamedTuple):
    """One node that the chart starts.

    roles: as in process.roles; empty in ZooKeeper mode.
    """

    node_id: int
    roles: str
    settings: Sequence[Property]


def cluster_of(chart: Chart, source: str) -> Description:
    """Return what one version of the chart deploys. Raises PropertyError."""
    values = chart.values
    description = Description(
        is_whole=True, platform=Platform.KUBERNETES, release=release_in(text_at(values, "image", "tag") or "")
    )
    _check_outside_settings(values, description)
    members = (_new_layout if chart.has_groups else _old_layout)(chart, source, description)
    if all(member.roles == "controller" for member in members):
        raise PropertyError(f"{source}: these values give no broker; set broker.replicaCount")
    description.nodes = counted_nodes(source, members)
    if cluster_id := text_at(values, "clusterId") or text_at(values, "kraft", "clusterId"):
        description.identities.append(
            NodeIdentity(source, cluster_id=Property("clusterId", str(cluster_id), cluster_id.origin))
        )
    # Nodes without process.roles are in ZooKeeper mode.
    if not members[0].roles:
        _add_zookeeper(values, source, chart.has_groups, description)
    elif (size := text_at(values, "zookeeper", "replicaCount")) and not at(values, "zookeeper", "enabled"):
        chart.ignore("zookeeper.replicaCount", size.origin, "the nodes use KRaft")
    _add_racks(chart, description)
    if flag_at(values, "provisioning", "enabled"):
        description.topics = [_topic(topic, values, source) for topic in list_at(values, "provisioning", "topics")]
        description.facts += _of_large_numbers(list_at(values, "provisioning", "topics"))
    return description


def _add_racks(chart: Chart, description: Description) -> None:
    awareness = at(chart.values, "brokerRackAwareness")
    asked = text_at(chart.values, "brokerRackAssignment")
    if flag_at(awareness, "enabled"):
        asked = text_at(awareness, "cloudProvider") or text_at(awareness, "enabled")
    if asked is None:
        return
    if not chart.has_groups and at(chart.values, "config"):
        chart.ignore("rack awareness", asked.origin, "config replaces all other settings")
    elif asked == "aws-az" or (asked == "azure" and chart.version >= versions.AZURE_RACKS):
        guess_zones(description, asked.origin)
    else:
        chart.ignore("rack awareness", asked.origin, "it needs a cloud provider that the chart knows, such as aws-az")


def _of_large_numbers(topics: Sequence[Any]) -> Iterator[Fact]:
    for topic in topics:
        for name, value in mapping_at(topic, "config").items():
            if (
                isinstance(value, YamlText)
                and not value.is_quoted
                and value.isdecimal()
                and len(value) >= _LARGE_DIGITS
            ):
                finding = f"Helm writes {name} of {NODES} with an exponent, which Kafka refuses"
                yield unread(finding, name.origin, "put the number in quotes").about(topic["name"])


def _settings(chart: Chart, own: Any, site: Site, description: Description) -> list[Property]:
    """Add a group of Kafka's pods, and return their settings."""
    settings = chart.settings(own)
    names = values_of(settings).keys()
    if at(own, "config") or at(chart.values, "config"):
        for needed in (("log.dirs", "log.dir"), ("process.roles", "zookeeper.connect")):
            if names.isdisjoint(needed):
                finding = f"config replaces the chart's server.properties, and lacks {' or '.join(needed)}"
                description.facts.append(unread(finding, site.origin, "add it"))
    stated_roles = "process.roles" in names and roles_of(settings)
    if stated_roles and ("broker" in stated_roles, "controller" in stated_roles) != (site.is_broker, site.is_voter):
        description.facts.append(unread(f"process.roles of {site.name} is not applied", site.origin, PIPE_HELM))
    _add_site(site, chart.values, own, settings, description)
    description.facts += container_facts(chart, own, site)
    return settings


def _check_outside_settings(values: Any, description: Description) -> None:
    """Refuse values whose settings are all in a ConfigMap, and note other sources that cannot be read."""
    for group in (values, at(values, "controller"), at(values, "broker")):
        if (name := text_at(group, "existingConfigmap")) is not None:
            raise PropertyError(f"{name.origin}: the settings are in a ConfigMap; give its server.properties instead")
        unapplied = [key for key, value in mapping_at(group).items() if _is_unapplied(key, value)]
        description.facts += [
            unread(
                f"{key} may change the cluster, and is not applied", key.origin, f"{PIPE_HELM}, use --bootstrap-server"
            )
            for key in unapplied
        ]


def _is_unapplied(key: str, value: Any) -> bool:
    match key:
        case "existingSecretConfig" | "extraEnvVarsCM" | "extraEnvVarsSecret":
            return bool(value)
        case "command" | "args" | "initContainers" | "sidecars" | "extraDeploy" | "lifecycleHooks":
            return may_change_cluster(flat_text(value))
        case "config" | "extraConfig" | "overrideConfiguration" | "secretConfig":
            return isinstance(value, YamlText) and re.search(r"(?m)^\s*\{\{", value) is not None
        case "kraft":
            return bool(at(value, "controllerQuorumVoters")) or "," not in (text_at(value, "processRoles") or ",")
        case "diagnosticMode":
            return bool(flag_at(value, "enabled"))
        case "autoscaling":
            return bool(flag_at(value, "enabled") or flag_at(value, "hpa", "enabled"))
        case "provisioning" if flag_at(value, "enabled"):
            rest = [item for name, item in value.items() if name != "topics"]
            return may_change_cluster(flat_text(rest))
    return False


def _add_zookeeper(values: Any, source: str, is_new: bool, description: Description) -> None:
    """Add the ensemble: the chart's own, or an external one."""
    servers = [host for entry in list_at(values, "externalZookeeper", "servers") for host in str(entry).split(",")]
    is_external = flag_at(values, "zookeeper", "enabled") is False or (is_new and servers)
    if not is_external:
        own = at(values, "zookeeper")
        description.zookeepers = count_at(values, "zookeeper", "replicaCount", low=1) or 1
        site = Site("zookeeper", origin_at(own, source), description.zookeepers, is_voter=True)
        _add_site(site, own, own, [], description)
        description.note_managed("the chart", FactName.ENSEMBLE)
    elif len(servers) > 1:
        description.zookeepers = len(servers)
    else:  # one address may be that of a service with several servers
        description.zookeepers = _ASSUMED_ZOOKEEPERS
        description.notes.append(
            f"{source}: the size of the external ZooKeeper ensemble is not here; "
            f"{_ASSUMED_ZOOKEEPERS} servers are assumed"
        )


def _add_site(site: Site, top: Any, values: Any, settings: Sequence[Property], description: Description) -> None:
    """Add a site, which is a set of pods with the same storage and placement, from its part of the values `top`.

    `advise` needs this to know whether a restart erases a log (`storage.holds` if it does not), and whether two
    nodes may share a machine. Affinity rules select pods by the labels; None is a value that is not known. The
    `remedy` is the advice to print if the pods may share a machine.
    """
    chart = "zookeeper" if site.name == "zookeeper" else "kafka"
    storage = chart_storage(FactName.STORAGE if chart == "kafka" else FactName.ZOOKEEPER_STORAGE, values)
    volumes = {
        str(text_at(values, "persistence", "mountPath") or "/bitnami/kafka"): None,
        **pod_volumes({"volumeMounts": at(values, "extraVolumeMounts")}, {"volumes": at(values, "extraVolumes")}),
    }
    description.facts += [fact.about(site.name) for fact in (storage, *moved_folders(settings, volumes))]
    labels = {
        "app.kubernetes.io/name": text_at(top, "nameOverride") or chart,
        **(
            {"app.kubernetes.io/part-of": chart, **labels_at(top, "commonLabels")}
            if site.name in _DEFAULT_COUNT
            else {}
        ),
        "app.kubernetes.io/instance": None,
        "app.kubernetes.io/component": "controller-eligible" if site.name == "controller" else site.name,
    }
    claim = text_at(values, "persistence", "existingClaim")
    description.volume_sources[site.name] = frozenset({str(claim or "")})
    disk = Disk.SHARED if claim else Disk.CLAIMED
    if site.is_broker and storage.holds and disk is Disk.CLAIMED:
        description.volumes += chart_volumes(text_at(values, "persistence", "size"), _DEFAULT_VOLUME_GIB, site.count)
    site = replace(
        site,
        labels=labels | labels_at(values, "podLabels"),
        disk=disk if storage.holds else Disk.LOCAL,
        counted_by=stated(values, "replicaCount"),
        remedy="set podAntiAffinityPreset: hard",
    )
    if text_at(values, "podAntiAffinityPreset") == "hard" and not at(values, "affinity"):
        site = one_per_machine(site, values["podAntiAffinityPreset"].origin)
    if text_at(values, "podAffinityPreset") == "hard" and not at(values, "affinity"):
        site = site.on_machine(f"the machine of {site.name}")
    if site.rules or at(values, "affinity"):
        site = replace(site, remedy="add a required podAntiAffinity for all of them to affinity")
    description.sites.append(in_kubernetes(site, values))


def _has_zookeeper(values: Any) -> bool:
    return bool(flag_at(values, "zookeeper", "enabled") or list_at(values, "externalZookeeper", "servers"))


def _old_layout(chart: Chart, source: str, description: Description) -> list[_ChartNode]:
    values = chart.values
    is_kraft = flag_at(values, "kraft", "enabled")
    if is_kraft is None:
        is_kraft = chart.version >= versions.KRAFT_BY_DEFAULT
    if is_kraft and _has_zookeeper(values):
        chart.ignore("ZooKeeper", source, "set kraft.enabled: false")
    first = count_at(values, "minId") or count_at(values, "minBrokerId") or 0
    count = count_at(values, "replicaCount", low=1) or 1
    site = Site("kafka", origin_at(values, source), count, is_broker=True, is_voter=is_kraft)
    settings = _settings(chart, values, site, description)
    # Record where `advise --patch` can add a setting: in `config` if that is used. Otherwise under the chart's own key
    # for the setting (`named`), or else in extraEnvVars. It adds brokers (`size`) only if that adds no voter.
    slot = chart.slot(values)
    named = None
    if not at(values, "config") and (top := yaml_slot(values, (), Syntax.MAP)):
        named = replace(top, names=tuple((name, key) for key, (name, _) in OLD_VALUES.items()))
    size = None if is_kraft else stated(values, "replicaCount")
    description.groups.append(NodeGroup(site.origin, settings, slot, size=size, named_slot=named))
    return [_ChartNode(first + index, "broker,controller" if is_kraft else "", settings) for index in range(count)]


def _new_layout(chart: Chart, source: str, description: Description) -> list[_ChartNode]:
    values = chart.values
    is_on_zookeeper = flag_at(values, "kraft", "enabled") is False or flag_at(
        values, "broker", "zookeeperMigrationMode"
    )
    controller_roles = "controller" if flag_at(values, "controller", "controllerOnly") else "broker,controller"
    if is_on_zookeeper:
        return _add_group(chart, "broker", "", source, description)
    controllers = _add_group(chart, "controller", controller_roles, source, description)
    brokers = _add_group(chart, "broker", "broker", source, description)
    if controllers:
        return controllers + brokers
    if not _has_zookeeper(values):
        raise PropertyError(f"{source}: these values give no controller; set controller.replicaCount")
    return [broker._replace(roles="") for broker in brokers]


def _add_group(chart: Chart, group: str, roles: str, source: str, description: Description) -> list[_ChartNode]:
    """Add the nodes under the key `controller` or `broker`, and return them."""
    own = mapping_at(chart.values, group)
    count = count_at(own, "replicaCount")
    if count is None:
        count = _DEFAULT_COUNT[group]
    first_id = count_at(own, "minId", high=2**30)
    if first_id is None:
        first_id = _DEFAULT_FIRST_ID[group]
    if not count:
        return []
    site = Site(group, origin_at(own, source), count, is_broker=roles != "controller", is_voter=group == "controller")
    settings = _settings(chart, own, site, description)
    slot = chart.slot(own)
    size = None if site.is_voter else stated(own, "replicaCount")
    description.groups.append(NodeGroup(site.origin, settings, slot, site.is_broker, size))
    return [_ChartNode(first_id + index, roles, settings) for index in range(count)]


def _topic(topic: Any, values: Any, source: str) -> DescribedTopic:
    name = text_at(topic, "name")
    if name is None:
        raise PropertyError(f"{source}: each of provisioning.topics needs a name")
    partitions = count_at(topic, "partitions", low=1, high=MOST_PARTITIONS) or count_at(
        values, "provisioning", "numPartitions", low=1, high=MOST_PARTITIONS
    )
    replicas = count_at(topic, "replicationFactor", low=1) or count_at(
        values, "provisioning", "replicationFactor", low=1
    )
    settings = yaml_properties(mapping_at(topic, "config"))
    return DescribedTopic(
        str(name),
        partitions or 1,
        replicas or 1,
        topic_settings(settings),
        origin=name.origin,
        stated_replicas=stated(topic, "replicationFactor") or stated(values["provisioning"], "replicationFactor"),
        stated_settings=settings,
        slot=yaml_slot(topic, ("config",), Syntax.MAP),
        replicas_key="replicationFactor",
    )
