"""Terraform for Amazon MSK: `aws_msk_cluster` with its `aws_msk_configuration`, or one of two common modules.

Give one `aws_msk_cluster` with the `aws_msk_configuration` that it names, or the module
`terraform-aws-modules/msk-kafka-cluster` or `cloudposse/msk-apache-kafka-cluster`. Topics come from `aws_msk_topic` and
`kafka_topic`, also in the folder's other files if it has only one cluster. Serverless clusters are refused.

Each subnet is a zone, with equally many brokers. If their number is unknown, the number of brokers decides; two zones
are a guess if it allows both. Three controllers or ZooKeeper servers are assumed, with the brokers' configuration.
No gate passes with a fixed `revision`, or with `ignore_changes` for the settings, the nodes or a topic.
"""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.amazon.brokers import (
    EXPRESS_DEFAULTS,
    EXPRESS_ZONES,
    FIXED,
    FIXED_FOR_EXPRESS,
    SERVICE,
    standard_defaults,
)
from fencepost.harness.options.cluster_files.amazon.callers import called_folders, seems_called
from fencepost.harness.options.cluster_files.amazon.shown import CONFIGURATION
from fencepost.harness.options.cluster_files.amazon.terraform import Module, not_known
from fencepost.harness.options.cluster_files.described.description import (
    MOST_PARTITIONS,
    Description,
    Platform,
    counted_nodes,
    spread_over_zones,
    topic_settings,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import (
    PIPE_TERRAFORM,
    Affects,
    Fact,
    FactName,
    Guess,
    guessed,
    unread,
)
from fencepost.harness.options.cluster_files.described.images import release_in
from fencepost.harness.options.cluster_files.described.slots import HostedLimits, NodeGroup, Slot, Syntax, lines_slot
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.described.volumes import GIB, BrokerVolumes
from fencepost.harness.options.cluster_files.syntax.hcl import Block, Expression, NotKnown, as_text
from fencepost.harness.options.cluster_files.syntax.positions import file_of
from fencepost.harness.options.cluster_files.syntax.relevance import may_change_cluster
from fencepost.harness.options.formats.yaml_tree import YamlText
from fencepost.histories.tiered_storage import TIERED_BROKERS
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.cluster.unmodelled import MSK_EXPRESS
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.properties_file import Property, PropertyError, parse_properties
from fencepost.model.configuration.values import whole_number

_MANAGED = (FactName.ENSEMBLE, FactName.STORAGE, FactName.ZOOKEEPER_STORAGE, FactName.MACHINES, FactName.DISKS)
#: If Terraform ignores changes of one of these, the cluster may differ from its files. A volume can only have grown.
_DECIDING = re.compile(
    r"\b(?:all|server_properties|configuration_info|number_of_broker_nodes|kafka_version|client_subnets|storage_mode"
    r"|replication_factor|configs?|partitions|partition_count)\b|broker_node_group_info(?:\[0\])?\"?[],]"
)
#: The attributes, of the resources and the two modules, that give a volume's size in GiB or let it grow.
_SIZES = ("volume_size", "ebs_volume_size", "broker_volume_size", "broker_node_storage_info")
_SCALED_SIZES = ("max_capacity", "scaling_max_capacity", "storage_autoscaling_max_capacity")
_DEFAULT_SCALED_GIB = 250
_SCALING_SWITCHES = ("enable_storage_autoscaling", "autoscaling_enabled")
_QUORUM, _FIRST_CONTROLLER_ID = 3, 101


@dataclass(frozen=True, slots=True)
class _Names:
    """The attributes in which a resource or module states the cluster.

    per_zone: `brokers` counts those of a zone.
    """

    brokers: str
    subnets: str
    instance: str
    properties: str = ""
    per_zone: bool = False


_RESOURCE = _Names("number_of_broker_nodes", "client_subnets", "instance_type")
#: A part of a module's source -> its names.
_MODULES = {
    "msk-kafka-cluster": _Names(
        "number_of_broker_nodes",
        "broker_node_client_subnets",
        "broker_node_instance_type",
        "configuration_server_properties",
    ),
    "msk-apache-kafka-cluster": _Names(
        "broker_per_zone", "subnet_ids", "broker_instance_type", "properties", per_zone=True
    ),
}
#: The resource of a topic -> its attributes for the partitions and the settings.
_TOPICS = {"aws_msk_topic": ("partition_count", "configs"), "kafka_topic": ("partitions", "config")}


def read_msk(files: Sequence[tuple[Path, str]]) -> Description | None:
    """The one provisioned cluster of these (path, text) pairs, or None if they have none.

    Raises PropertyError for invalid HCL, for several clusters, and for a value that matters and is not in the files.
    """
    called = {folder for path, text in files for folder in called_folders(path, text)}
    # It evaluates expressions. `given` has the blocks of these files, and `blocks` those of their whole folder.
    root = Module([(path, text) for path, text in files if path.parent.resolve() not in called] or files)
    modules = root.with_called()
    clusters = [cluster for module in modules for cluster in _clusters(module, module.given)]
    if not clusters:
        return None
    if len(clusters) > 1:
        (_, first, _), (_, second, _), *_ = clusters
        raise PropertyError(
            f"{second.origin}: a second MSK cluster ({second.labels[-1]}, after {first.labels[-1]}); "
            "give the file of one cluster"
        )
    description = Description(is_whole=True, platform=Platform.MSK)
    description.note_managed("Amazon MSK", *_MANAGED)
    _read_cluster(*clusters[0], description)
    cluster = clusters[0][1]
    for module in modules:
        # If the folder has other clusters, the topics in its other files may be theirs.
        own = module.blocks if len(_clusters(module, module.blocks)) <= 1 else module.given
        for block in (block for kind in _TOPICS for block in own.inner("resource", kind)):
            description.topics += _topics(module, block)
            description.facts += _ignored_changes(block)
        description.facts += _unapplied(module, own, cluster)
    for module in modules:
        description.read_files |= module.paths | module.evaluator.read_files
    if root.defaults and seems_called(root.folder):
        finding = "the defaults of this module are a guess, because its caller may pass other values"
        description.facts.append(guessed(finding, str(root.folder), f"give the root module, {PIPE_TERRAFORM}"))
    return description


def _unapplied(module: Module, own: Block, cluster: Block) -> Iterator[Fact]:
    for block in (*own.inner("resource"), *own.inner("module")):
        is_read = block.origin == cluster.origin or block.labels[1] in ("aws_msk_cluster", CONFIGURATION, *_TOPICS)
        is_for_topics = block.labels[0] == "module" and re.search(r"(?m)^source=(?!.*sns).*topic", _text(block))
        if not (is_read or module.folder_of(block)) and (is_for_topics or may_change_cluster(_text(block))):
            finding = f"{'.'.join(block.labels[-2:])} may change the cluster, and is not applied"
            yield unread(finding, block.origin, "use --bootstrap-server")


def _ignored_changes(block: Block) -> Iterator[Fact]:
    for lifecycle in block.inner("lifecycle"):
        ignored = lifecycle.attributes.get("ignore_changes")
        if ignored and _DECIDING.search(re.sub(r"(?:#|//).*|\s", "", ignored.word())):
            finding = f"with ignore_changes, edits of {'.'.join(block.labels[1:])} have no effect"
            yield unread(finding, ignored.origin, PIPE_TERRAFORM)


def _text(block: Block) -> str:
    own = [f"{name}={expression.word()}" for name, expression in block.attributes.items()]
    return "\n".join((*own, *map(_text, block.blocks)))


def _clusters(module: Module, blocks: Block) -> list[tuple[Module, Block, _Names]]:
    clusters = [(block, _RESOURCE) for block in blocks.inner("resource", "aws_msk_cluster")]
    for block in blocks.inner("module"):
        source = block.attributes["source"].word() if "source" in block.attributes else ""
        if "serverless" not in source and module.folder_of(block) is None:
            clusters += [(block, names) for part, names in _MODULES.items() if part in source]
    return [(module, own, names) for block, names in clusters for own in module.created(block)]


def _count(module: Module, block: Block, name: str, high: int = 1000) -> int | None:
    text = module.get(block, name, as_text)
    if text is None:
        return None
    if (number := whole_number(text.strip())) is None or not 1 <= number <= high:
        raise PropertyError(f"{block.attributes[name].origin}: {name} must be a whole number from 1 to {high:,}")
    return number


def _read_cluster(module: Module, cluster: Block, names: _Names, description: Description) -> None:
    group = next(iter(cluster.inner("broker_node_group_info")), cluster)  # a module has no such inner block
    version, brokers = module.get(cluster, "kafka_version", as_text), _count(module, cluster, names.brokers)
    description.release = release_in(version or "")
    if names.per_zone:
        brokers = (brokers or 1) * (module.get(group, names.subnets, _length) or 0)
    if not brokers or version is None or description.release is None:
        raise PropertyError(f"{cluster.origin}: the cluster needs {names.brokers}, and a kafka_version such as 3.9.x")
    try:
        is_express = as_text(module.evaluator.value(group.attributes.get(names.instance))).startswith("express.")
    except NotKnown:
        is_express = False
    zones, guess = _zones(module, group, names.subnets, brokers, is_express)
    description.facts += _ignored_changes(cluster)
    is_tiered = (module.get(cluster, "storage_mode", as_text) or "").upper() == "TIERED"
    own, slot = _configuration(module, cluster, names, description)
    if is_express:
        settings = _express_settings(own, description)
    else:
        settings = standard_defaults(zones, Guess.of(guess) if guess else SERVICE, brokers, is_tiered) + own
    size = None if names.per_zone else Property(names.brokers, str(brokers), cluster.attributes[names.brokers].origin)
    description.groups.append(NodeGroup(cluster.origin, settings, slot, size=size))
    description.limits = HostedLimits(zones, FIXED_FOR_EXPRESS if is_express else FIXED)
    if is_tiered:
        description.unmodelled.append(Property(TIERED_BROKERS, "true", cluster.origin))
    if is_express:
        description.unmodelled.append(Property(MSK_EXPRESS, "true", cluster.origin))
    else:
        description.volumes = _volumes(module, cluster, brokers)
    _add_nodes(file_of(cluster.origin), version, brokers, settings, description)
    spread_over_zones(description, zones, Guess.of(replace(guess, affects=Affects.RACKS)) if guess else cluster.origin)


def _express_settings(own: Sequence[Property], description: Description) -> list[Property]:
    description.notes += [
        NoEffect(f"{item.origin}: {item.name} has no effect, because it is read-only on Express brokers; remove it")
        for item in own
        if item.name in FIXED_FOR_EXPRESS and item.value != values_of(EXPRESS_DEFAULTS).get(item.name)
    ]
    return [*EXPRESS_DEFAULTS, *(item for item in own if item.name not in FIXED_FOR_EXPRESS)]


def _volumes(module: Module, cluster: Block, brokers: int) -> list[BrokerVolumes]:
    """Return the size of the EBS volumes, or that to which autoscaling may grow them."""
    scalings = [
        target for target in module.blocks.inner("resource", "aws_appautoscaling_target") if "kafka:" in _text(target)
    ]
    try:
        sizes = [size for block in (cluster, *scalings) for size in _sizes_gib(module, block)]
    except NotKnown, ValueError:
        return [BrokerVolumes((), cluster.origin, brokers)]
    return [BrokerVolumes((size * GIB,), origin, brokers) for size, origin in sorted(sizes)[-1:] if size > 0]


def _sizes_gib(module: Module, block: Block) -> Iterator[tuple[int, str]]:
    value = module.evaluator.value
    is_fixed = any(value(block.attributes.get(name)) is False for name in _SCALING_SWITCHES)
    is_scaled_by_default = "broker_node_storage_info" in block.attributes and not is_fixed
    if is_scaled_by_default and "scaling_max_capacity" not in block.attributes:
        yield _DEFAULT_SCALED_GIB, "the module's scaling_max_capacity"
    for name, expression in block.attributes.items():
        if name in _SIZES or (name in _SCALED_SIZES and not is_fixed):
            size = value(expression)
            for key in ("ebs_storage_info", "volume_size"):
                size = value(size.get(key)) if isinstance(size, dict) else size
            if size is not None:
                yield int(as_text(size)), expression.origin
    for inner in block.blocks:
        yield from _sizes_gib(module, inner)


def _add_nodes(source: str, version: str, brokers: int, settings: list[Property], description: Description) -> None:
    """Add the brokers, and the controllers or ZooKeeper servers that MSK runs for them."""
    broker_ids = range(1, brokers + 1)
    if "kraft" in version.lower() or (version_of(version) or (0, 0)) >= (4, 0):
        first = max(_FIRST_CONTROLLER_ID, brokers + 1)
        members = [(node_id, "broker", settings) for node_id in broker_ids]
        members += [(node_id, "controller", settings) for node_id in range(first, first + _QUORUM)]
        quorum = "controllers with the brokers' configuration"
    else:
        members = [(node_id, "", settings) for node_id in broker_ids]
        description.zookeepers = _QUORUM
        quorum = "ZooKeeper servers"
    description.nodes = counted_nodes(source, members)
    description.notes.append(f"{source}: MSK is assumed to run {_QUORUM} {quorum}, spread over the zones")


def _length(value: Any) -> int:
    if not isinstance(value, list | dict):
        raise NotKnown("a list")
    return len(value)


def _zones(module: Module, group: Block, name: str, brokers: int, is_express: bool) -> tuple[int, Fact | None]:
    """Return one zone for each subnet, and an unverified fact if that is a guess. Each has equally many brokers."""
    try:
        zones = _length(module.evaluator.value(group.attributes.get(name)))
    except NotKnown:
        zones = 0
    if is_express and zones not in (0, EXPRESS_ZONES):
        raise PropertyError(f"{group.origin}: Express brokers need {EXPRESS_ZONES} subnets; list that many in {name}")
    zones = EXPRESS_ZONES if is_express else zones
    if zones and brokers % zones:
        raise PropertyError(
            f"{group.origin}: MSK needs equally many brokers in each of the {zones} subnets; "
            f"make their number, {brokers}, a multiple of {zones}"
        )
    if zones or brokers % 6:
        return zones or (3 if brokers % 2 else 2), None
    return 2, guessed("2 zones are a guess", group.origin, f"list the {name}, {PIPE_TERRAFORM}")


def _configuration(
    module: Module, cluster: Block, names: _Names, description: Description
) -> tuple[list[Property], Slot | None]:
    """Return the user's settings, and their slot: the place where a patch would add more.

    A configuration counts only if the cluster refers to it.
    """

    def properties(text: Any) -> list[Property]:
        if isinstance(text, YamlText):
            return parse_properties(text.in_place, text.source)
        return parse_properties(as_text(text), f"the server_properties of {cluster.origin},")

    reference = _configuration_arn(module, cluster)
    if reference is None:
        description.notes += [
            NoEffect(
                f"{block.origin}: this {CONFIGURATION} has no effect; name its arn in the cluster's configuration_info"
            )
            for block in module.given.inner("resource", CONFIGURATION)
        ]
        settings = _mapping(module, cluster, names.properties)
        return settings, lines_slot(settings, syntax=Syntax.HCL_MAP) or _new_slot(module, cluster, names)
    named = re.match(rf"(?:\$\{{)?{CONFIGURATION}\.([\w-]+)", reference.word())
    found = module.blocks.inner("resource", CONFIGURATION, named[1]) if named else []
    if not found:
        raise PropertyError(
            f"{reference.origin}: the cluster's configuration is not in these files; give the file "
            f"with its {CONFIGURATION}, and refer to that resource here, or {PIPE_TERRAFORM}"
        )
    description.facts += [
        unread(f"revision {revision.word()} may not be the one in these files", revision.origin, "use latest_revision")
        for info in cluster.inner("configuration_info")
        if (revision := info.attributes.get("revision")) and "latest_revision" not in revision.word()
    ]
    description.facts += _ignored_changes(found[-1])
    settings = module.get(found[-1], "server_properties", properties) or []
    return settings, lines_slot(settings) or _empty_slot(found[-1], "server_properties")


def _empty_slot(block: Block, name: str) -> Slot | None:
    return Slot(Syntax.EMPTY_HCL, block.attributes[name].origin, key=name) if name in block.attributes else None


def _configuration_arn(module: Module, cluster: Block) -> Expression | None:
    """Return the expression with which a cluster refers to its configuration."""
    if dynamic := cluster.inner("dynamic", "configuration_info"):
        contents = [
            content for block in dynamic if module.get(block, "for_each", _length) for content in block.inner("content")
        ]
        return contents[0].attributes.get("arn") if contents else None
    if infos := cluster.inner("configuration_info"):
        return infos[0].attributes.get("arn")
    return cluster.attributes.get("configuration_arn")


def _new_slot(module: Module, cluster: Block, names: _Names) -> Slot | None:
    """Return where a patch can add a new MSK configuration.

    It adds none if a configuration exists that could be meant, or that would have the same name.
    """
    if module.blocks.inner("resource", CONFIGURATION) or names.properties in cluster.attributes:
        return _empty_slot(cluster, names.properties)
    if names.properties:
        return Slot(Syntax.NEW_HCL_MAP, cluster.origin, key=names.properties)
    return Slot(Syntax.NEW_MSK_CONFIGURATION, cluster.origin, key=cluster.labels[-1])


def _mapping(module: Module, block: Block, name: str) -> list[Property]:
    """The properties of an attribute that is a map, or a map in JSON."""

    def properties(value: Any) -> list[Property]:
        try:
            pairs = module.evaluator.pairs(json.loads(value) if isinstance(value, str) else value)
        except ValueError:
            raise NotKnown("valid JSON") from None
        return [
            Property(str(key), as_text(text).strip(), getattr(assigned, "origin", block.origin))
            for key, assigned in pairs
            if (text := module.evaluator.value(assigned)) is not None
        ]

    return module.get(block, name, properties) or []


def _topics(module: Module, block: Block) -> list[DescribedTopic]:
    partitions, settings = _TOPICS[block.labels[1]]
    try:
        instances = list(module.instances(block))
    except (NotKnown, TypeError, ValueError) as error:
        raise not_known(block, "the number of these topics", error) from None
    return [
        DescribedTopic(
            str(module.get(own, "name", as_text) or block.labels[-1]),
            _count(module, own, partitions, MOST_PARTITIONS),
            _count(module, own, "replication_factor"),
            topic_settings(_mapping(module, own, settings)),
            origin=block.origin,
            stated_settings=_mapping(module, own, settings),
            replicas_key="replication_factor",
        )
        for own in instances
    ]
