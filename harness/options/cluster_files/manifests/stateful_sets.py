"""Kafka in Kubernetes StatefulSets or Deployments, with their ConfigMaps.

Give the StatefulSets or Deployments of brokers, controllers and ZooKeeper with their ConfigMaps, as files or a folder.
Render templates first (`helm template`, `kustomize build`). Images have the same defaults as in Compose.

- Settings come from `env`, `envFrom`, a `server.properties` in a ConfigMap, and plain assignments in the start script:
  `export KAFKA_...=`, `--override name=value`, or a line `name=value`. The script is not run.
- Topics come from `kafka-topics --create`, also in a Job. If a script computes the replicas or settings, the rows are
  UNKNOWN.
- `replicas` gives the nodes. Their ids, listeners and voters may be computed, because no answer depends on them.
- A modelled setting that is computed, comes from a Secret, or may be in a missing ConfigMap is refused.
- If `broker.rack` is computed, three zones are assumed.
- Without ZooKeeper's manifest, `zookeeper.connect` gives the number of servers. `--zookeepers` changes it.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.options.cluster_files.described.description import (
    IDENTITY,
    RACK,
    Description,
    Platform,
    counted_nodes,
    guess_zones,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import Fact, FactName, unread, without_source
from fencepost.harness.options.cluster_files.described.identities import identity_of
from fencepost.harness.options.cluster_files.described.staying_up import probe_facts
from fencepost.harness.options.cluster_files.described.storage import (
    DIRECTORY_SETTINGS,
    default_directory,
    log_directories,
    mount_of,
    with_computed_parts,
)
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.described.volumes import BrokerVolumes, stated_volumes
from fencepost.harness.options.cluster_files.docker.containers import (
    is_node,
    is_zookeeper,
    node_group,
    node_properties,
    note_storage,
    oldest_release,
)
from fencepost.harness.options.cluster_files.docker.created_topics import created_topics, unapplied_commands
from fencepost.harness.options.cluster_files.docker.ensemble import CONFIGURATION_FILE, ZooKeeper, read_ensemble
from fencepost.harness.options.cluster_files.manifests.kubernetes import distinct, name_of, resources
from fencepost.harness.options.cluster_files.manifests.pods import (
    HIDDEN,
    ConfigMaps,
    PodContainer,
    containers_of,
    expanded,
)
from fencepost.harness.options.cluster_files.manifests.start_scripts import script_settings
from fencepost.harness.options.cluster_files.syntax.relevance import flat_text
from fencepost.harness.options.formats.yaml_tree import YamlText, at, flag_at, list_at, mapping_at, text_at
from fencepost.model.configuration.cluster.unmodelled import OF_BROKERS
from fencepost.model.configuration.environment import BITNAMI, filled_in, kafka_properties
from fencepost.model.configuration.known import DYNAMIC_QUORUM, server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError, parse_properties

_WORKLOADS = ("statefulset", "deployment")
_MATTERS = {*server_fields(), *OF_BROKERS, "process.roles"} - {"super.users"}
_SERVER_FILE = re.compile(r"(?:.*[/_.-])?(?:server|kafka|broker|controller|kraft)[\w-]*\.properties(?:\.\w+)?")
#: Names of volumes that hold no setting of the broker.
_OTHER_FILES = re.compile(r"jmx|log4j|logging|jaas|metric|prometheus|exporter|cert|tls|ssl|client|store", re.IGNORECASE)
_VOTERS, _BOOTSTRAP = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
#: A container, and the properties of each of its pods.
type _Group = tuple[PodContainer, list[list[Property]]]


def has_kafka(documents: Sequence[Any]) -> bool:
    """Whether some workload runs a broker or a controller."""
    maps = _config_maps(documents)
    return any(_runs_kafka(container, maps) for container in _containers(documents, maps))


def read_stateful_sets(documents: Sequence[Any]) -> Description:
    """Describe the Kafka cluster in these manifests. `has_kafka` must be true for them.

    Raises PropertyError if a setting that matters is not visible, a role is missing, or there are several clusters.
    """
    maps, description = _config_maps(documents), Description(is_whole=True, platform=Platform.KUBERNETES)
    containers = _containers(documents, maps)
    ensemble = [_zookeeper(container, maps) for container in containers if is_zookeeper(container.service)]
    # Keep the first Kafka container of each workload.
    nodes = {id(container.workload): container for container in reversed(containers) if _runs_kafka(container, maps)}
    groups = [
        (node, [_pod(node, ordinal, maps, bool(ensemble), description) for ordinal in range(node.service.replicas)])
        for node in reversed(nodes.values())
    ]
    first, (properties, *_) = groups[0]
    _check_one_cluster(groups)
    connect = values_of(properties).get("zookeeper.connect", "zookeeper:2181")
    members, other_voters = _members(groups)
    description.nodes = counted_nodes(first.workload["kind"].source, members, connect, other_voters)
    description.facts += _unlisted_controllers(groups, sum("controller" in roles for _, roles, _ in members))
    description.sites = [stateful_set.service.site_of_node(pods[0]) for stateful_set, pods in groups]
    if not values_of(properties).get("process.roles"):
        read_ensemble(ensemble, properties, description)
    racks = [item for _, pods in groups for pod in pods for item in pod if item.name == RACK and HIDDEN in item.value]
    if racks:
        guess_zones(description, racks[0].origin)
    claims = resources(documents, ("persistentvolumeclaim",))
    for stateful_set, pods in groups:
        if "broker" in roles_of(pods[0]):
            description.volumes += _volumes(stateful_set, pods[0], claims)
    description.release = oldest_release(stateful_set.service for stateful_set, _ in groups)
    for name, own in description.nodes:
        alike = (stateful_set.service for stateful_set, pods in groups if roles_of(pods[0]) == roles_of(own))
        description.node_releases[name] = oldest_release(alike)
    description.topics = list(dict.fromkeys(_topics(documents, maps, description)))
    servers = [*nodes.values(), *(container for container in containers if is_zookeeper(container.service))]
    description.volume_sources = {server.service.name: server.claim_names() for server in servers}
    _note_sources(servers, documents, description)
    return description


def _note_sources(containers: Sequence[PodContainer], documents: Sequence[Any], description: Description) -> None:
    """Record the workloads and ConfigMaps that were read, and the Secrets that may hold settings."""
    description.resources += [container.workload for container in containers]
    words = {word for container in containers for word in flat_text(container.pod).split()}
    maps = distinct(resources(documents, ("configmap",)))
    description.resources += [mapping for mapping in maps if name_of(mapping) in words]
    secrets = {name_of(resource): resource for resource in resources(documents, ("secret",))}
    for source in (source for container in containers for source in list_at(container.own, "envFrom")):
        # A Secret that is given is judged by its keys, like any resource that no reader applies.
        if (name := text_at(source, "secretRef", "name")) and name not in secrets:
            description.facts.append(unread(f"the Secret {name} may hold settings", name.origin, "give it too"))


def _volumes(container: PodContainer, properties: Sequence[Property], claims: Sequence[Any]) -> list[BrokerVolumes]:
    """Return the volumes of the log directories. If the files do not show those, an only volume is taken for theirs."""
    sizes, service = container.volume_sizes(claims), container.service
    of_logs = [item for item in properties if item.name != "metadata.log.dir"]
    targets = {
        mount_of(directory, sizes) for directory in log_directories(of_logs, default_directory(service.image.maker))
    }
    if service.image.maker is None and len(sizes) == 1:
        targets = set(sizes)
    return stated_volumes([sizes.get(target) for target in sorted(targets)], service.replicas)


def _zookeeper(container: PodContainer, maps: ConfigMaps) -> ZooKeeper:
    files = [text for name, text in _mounted(container, maps) if CONFIGURATION_FILE.fullmatch(name)]
    variables = {item.name: item for item in container.service.variables}
    return ZooKeeper(
        replace(container.service, command=expanded("\n".join(_scripts(container, maps)), variables)),
        [item for text in files for item in parse_properties(text.in_place, text.source)],
        has_hidden_settings=bool(_missing_maps(container, maps)),
    )


def _topics(documents: Sequence[Any], maps: ConfigMaps, description: Description) -> Iterator[DescribedTopic]:
    config_maps = distinct(resources(documents, ("configmap",)))
    for workload in distinct(resources(documents, (*_WORKLOADS, "job"))):
        for container in containers_of(workload, maps):
            variables = {item.name: item for item in container.service.variables}
            command = expanded(" ".join(_scripts(container, maps)), variables)
            service = replace(container.service, command=command)
            description.facts += unapplied_commands(service)
            if topics := list(created_topics(service)):
                scripts = _scripts(container, maps)
                holders = [
                    config_map
                    for config_map in config_maps
                    if any(text in scripts for text in mapping_at(config_map, "data").values())
                ]
                description.resources += [workload, *holders]
                yield from topics


def _scripts(container: PodContainer, maps: ConfigMaps) -> list[YamlText]:
    """The scripts from ConfigMaps that the commands name, then the words of the commands."""
    commands = container.commands()
    return [
        *(
            text
            for name, text in _mounted(container, maps)
            if name.endswith(".sh") and any(name in word for word in commands)
        ),
        *commands,
    ]


def _config_maps(documents: Sequence[Any]) -> ConfigMaps:
    return {
        name_of(config_map): mapping_at(config_map, "data")
        for config_map in distinct(resources(documents, ("configmap",)))
    }


def _containers(documents: Sequence[Any], maps: ConfigMaps) -> list[PodContainer]:
    return [
        container
        for workload in distinct(resources(documents, _WORKLOADS))
        for container in containers_of(workload, maps)
        if container.service.replicas
    ]


def _runs_kafka(container: PodContainer, maps: ConfigMaps) -> bool:
    """Return whether a container runs a broker or a controller.

    A pod often starts Kafka through a script in a ConfigMap, so that counts as its command.
    """
    service = container.service
    scripts = [text for key, text in _mounted(container, maps) if key in service.command and key.endswith(".sh")]
    return not is_zookeeper(service) and is_node(replace(service, command=" ".join((service.command, *scripts))))


def _mounted(container: PodContainer, maps: ConfigMaps) -> list[tuple[str, YamlText]]:
    """The (name, content) of the files that come from ConfigMaps."""
    files: dict[str, YamlText] = {}
    for mount, volume in container.mounts():
        data, only = maps.get(text_at(volume, "configMap", "name") or "", {}), text_at(mount, "subPath")
        renamed = {text_at(item, "key"): text_at(item, "path") for item in list_at(volume, "configMap", "items")}
        for key, text in data.items():
            name = renamed.get(key) if renamed else key
            if name and isinstance(text, YamlText) and only in (None, name):
                files[(text_at(mount, "mountPath") or name).rpartition("/")[2] if only else name] = text
    return list(files.items())


def _pod(
    container: PodContainer, ordinal: int, maps: ConfigMaps, has_zookeeper: bool, description: Description
) -> list[Property]:
    """The properties with which one pod starts.

    They come from its environment, a mounted server.properties and its start script. This also records in the
    description whether its logs outlive it, and where `advise --patch` can add a setting.
    """
    _check_complete(container, maps)
    files, scripts = _mounted(container, maps), _scripts(container, maps)
    variables = container.variables(ordinal, maps)
    exported, settings = script_settings(scripts, variables)
    variables = list({item.name: item for item in (*variables, *exported)}.values())
    file = filled_in(_server_file(container, files, " ".join(scripts)), variables)
    # HIDDEN marks a value that the manifests do not show. As "${}" it passes through the image's conversion of
    # variables, and `_visible` then treats it like any other computed value.
    service = replace(
        container.service,
        command=" ".join(scripts),
        variables=[replace(item, value=item.value.replace(HIDDEN, "${}")) for item in variables],
    )
    given = [replace(item, value=item.value.replace(HIDDEN, "${}")) for item in (*file, *settings)]
    properties = node_properties(service, given[: len(file)], given[len(file) :], has_zookeeper, description)
    if file and service.image.maker == BITNAMI:
        # Whether the image applies variables to a mounted file depends on its age.
        stated = values_of(properties)
        properties += [
            item
            for item in kafka_properties(service.variables, BITNAMI)
            if item.name in IDENTITY and item.name not in stated
        ]
    if "broker" in roles_of(properties):
        description.facts += probe_facts(service.name, container.own, [*properties, *variables], service.origin)
    # A start script often computes the id in a way that is not read, so pods are compared without it.
    shared = [item for item in properties if item.name not in ("node.id", "broker.id")]
    description.identities.append(identity_of(f"{service.name}-{ordinal}", shared, service.variables, service.command))
    properties = _visible(properties)
    description.groups.append(node_group(service, properties, file))
    note_storage(service, properties, bool(file), description)
    return properties


def _missing_maps(container: PodContainer, maps: ConfigMaps) -> list[YamlText]:
    """The names of the ConfigMaps that may hold settings of the container, and are not given."""
    named = [source["configMapRef"] for source in list_at(container.own, "envFrom") if at(source, "configMapRef")]
    for mount, volume in container.mounts():
        where = f"{text_at(mount, 'name')} {text_at(mount, 'mountPath')}"
        if at(volume, "configMap") and not _OTHER_FILES.search(where):
            named.append(volume["configMap"])
    names = [text_at(reference, "name") for reference in named if not flag_at(reference, "optional")]
    return [name for name in names if name is not None and name not in maps]


def _check_complete(container: PodContainer, maps: ConfigMaps) -> None:
    """Refuse a pod whose settings may be in a ConfigMap that is not given, or in a Secret."""
    for mount, volume in container.mounts():
        if at(volume, "secret") and (path := text_at(mount, "mountPath")) and _SERVER_FILE.fullmatch(path):
            raise PropertyError(f"{path.origin}: the settings are in a Secret; give that server.properties instead")
    if missing := _missing_maps(container, maps):
        raise PropertyError(
            f"{missing[0].origin}: the ConfigMap {missing[0]} may hold settings of {container.service.name}; "
            "give it, too"
        )


def _server_file(container: PodContainer, files: Sequence[tuple[str, YamlText]], script: str) -> list[Property]:
    found = [(name, text) for name, text in files if _SERVER_FILE.fullmatch(name) and not _OTHER_FILES.search(name)]
    if len(found) > 1:
        found = [(name, text) for name, text in found if name in script] or found
    if len(found) > 1:
        raise PropertyError(
            f"{container.service.origin}: {container.service.name} mounts {found[0][0]} and "
            f"{found[1][0]}; give the files with which its nodes start instead"
        )
    return [item for _, text in found for item in parse_properties(text.in_place, text.source)]


def _visible(properties: Sequence[Property]) -> list[Property]:
    """Drop the properties whose values are computed. Raises PropertyError if such a property matters."""
    kept = []
    for item in properties:
        is_computed = "$" in item.value or (item.name == RACK and "#" in item.value)
        if not is_computed:
            kept.append(item)
        elif item.name in _MATTERS:
            raise PropertyError(
                f"{item.origin}: the value of {item.name} is computed or in a Secret or ConfigMap that "
                "is not given; give the ConfigMap, or the nodes' server.properties instead"
            )
        elif item.name == RACK:
            kept.append(replace(item, value=HIDDEN))
        elif item.name in DIRECTORY_SETTINGS:
            kept.append(replace(item, value=with_computed_parts(item.value)))
        elif item.name in ("zookeeper.connect", _BOOTSTRAP):
            # Of these lists only the number of addresses matters, so computed parts do no harm.
            kept.append(replace(item, value=re.sub(r"\$\{[^}]*\}|\$\(\w+\)|\$\w*", "x", item.value)))
        elif item.name == _VOTERS and "," in item.value:
            kept.append(item)
    return kept


def _check_one_cluster(groups: Sequence[_Group]) -> None:
    def store(pod: Sequence[Property]) -> set[str]:
        """Return the addresses of the pod's metadata store without domains, so that zk and zk.svc are equal."""
        values = values_of(pod)
        # The parts of an IP address are no domain.
        servers = re.sub(r"\.(?!\d)[^:,]*|\s", "", values.get("zookeeper.connect") or values.get(_VOTERS, ""))
        return set(servers.partition("/")[0].split(",")) - {""}

    stated = [(container.service, store(pods[0])) for container, pods in groups if store(pods[0])]
    stated.sort(key=lambda group: -len(group[1]))
    other = next((service for service, its in stated if its.isdisjoint(stated[0][1])), None)
    if other is not None:
        raise PropertyError(
            f"{other.origin}: {other.name} and {stated[0][0].name} have different controllers or "
            "ZooKeeper servers; give the manifests of one cluster"
        )


def _unlisted_controllers(groups: Sequence[_Group], voters: int) -> list[Fact]:
    """Return an unverified fact if more pods are controllers than vote. A start script may still change their roles."""
    origins = [
        stateful_set.service.origin for stateful_set, pods in groups for pod in pods if "controller" in roles_of(pod)
    ]
    if len(origins) <= voters:
        return []
    finding = f"{len(origins)} pods are controllers, but Kafka starts only the {voters} in {_VOTERS}"
    return [without_source(FactName.CLUSTER, finding, origins[-1], "give the others only the role broker")]


def _members(groups: Sequence[_Group]) -> tuple[list[tuple[int, str, Sequence[Property]]], int]:
    """Return the number, the roles and the settings of each pod, and how many voters are not among them.

    Of the pods with the role of a controller, only as many vote as the quorum lists.
    """
    pods = [pod for _, own in groups for pod in own]
    origin, values = groups[0][0].service.origin, values_of(pods[0])
    if not any("broker" in roles_of(pod) for pod in pods):
        raise PropertyError(f"{origin}: these manifests have only controllers; give those of the brokers, too")
    if not values.get("process.roles"):
        return [(number, "", pod) for number, pod in enumerate(pods)], 0
    controllers = [number for number, pod in enumerate(pods) if "controller" in roles_of(pod)]
    voters = values[_VOTERS].strip(", ").count(",") + 1 if _VOTERS in values else len(controllers)
    if not voters or 0 < len(controllers) < voters:
        raise PropertyError(
            f"{origin}: the quorum needs {voters or 'some'} controllers, and these manifests have "
            f"{len(controllers)}; give those of the controllers, too"
        )
    dynamic = [Property(DYNAMIC_QUORUM, "true", origin)] if _BOOTSTRAP in values and _VOTERS not in values else []
    members: list[tuple[int, str, Sequence[Property]]] = []
    for number, pod in enumerate(pods):
        roles = roles_of(pod)
        if number in controllers[voters:]:
            roles = roles - {"controller"}
        if roles:
            members.append((number, ",".join(sorted(roles)), [*pod, *dynamic]))
    absent_voters = 0 if controllers else voters
    return members, absent_voters
