"""Applies the saved output of `kafka-topics` and `kafka-configs` to the description of a cluster.

The description has what the configuration files declare: topics, and nodes as (source, properties). The tools show the
running cluster, so their output wins. If there are no files, the nodes are made from that output alone.

A *section* is what `kafka-configs` printed for one topic or broker. One without a name has the defaults of all brokers.
It is *complete* if it was printed with `--all`; otherwise it lacks the settings from the broker's own file.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.options.cluster_files.described.description import (
    ASSUMED,
    IDENTITY,
    RACK,
    Description,
    Platform,
    node_id_of,
    roles_of,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.reading.forms import File
from fencepost.harness.options.cluster_files.reports.described_configs import ConfigSection, read_described_configs
from fencepost.harness.options.cluster_files.reports.described_topics import read_described_topics, reassignment_facts
from fencepost.harness.options.cluster_files.reports.running import broker_properties, reported_topic_settings
from fencepost.harness.options.cluster_files.syntax.positions import file_of
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.cluster.precedence import MIN_ISR
from fencepost.model.configuration.known import TOPIC_PROPERTIES, server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError


def add_reports(files: Sequence[File], description: Description) -> None:
    """Add the topics and the settings that these outputs show. Raises PropertyError if they show nothing of use."""
    declared = {topic.name for topic in description.topics}
    topics = {topic.name: topic for topic in description.topics}
    sections: list[ConfigSection] = []
    for file in files:
        described, own_sections = _read(file, description)
        sections += own_sections
        for topic in described:
            # Without its first line the output says nothing about a topic's settings.
            is_partial = topic.partitions is None and topic.name in topics
            topics[topic.name] = replace(topics[topic.name], placement=topic.placement) if is_partial else topic
    for section in sections:
        if section.kind == "topic":
            topic = topics.get(section.name, DescribedTopic(section.name, origin=section.origin))
            topics[topic.name] = _with_settings(topic, section)
    description.topics = list(topics.values())
    _note_unknown_replicas(description, declared)
    of_brokers = [section for section in sections if section.kind == "broker"]
    _apply_to_nodes(of_brokers, description)
    if sections and not _says_enough(description, of_brokers):
        raise PropertyError(
            f"{files[0].path}: this output of kafka-configs shows no setting that decides about "
            "losses; describe the brokers with --all, or give their files, too"
        )


def _read(file: File, description: Description) -> tuple[list[DescribedTopic], list[ConfigSection]]:
    """Return what `kafka-topics` and `kafka-configs` have printed in a file.

    Its notes and facts go to the description.
    """
    source = str(file.path)
    topics = read_described_topics(file.text, source, description.notes)
    description.facts += reassignment_facts(file.text, source)
    sections = read_described_configs(file.text, source)
    if not topics and not sections:
        raise PropertyError(
            f"{source}: this output describes no broker and no topic; give that of "
            "`kafka-configs --describe --all --entity-type brokers`"
        )
    return topics, sections


def _with_settings(topic: DescribedTopic, section: ConfigSection) -> DescribedTopic:
    settings = {} if section.is_complete else dict(topic.settings)
    settings.update(reported_topic_settings(section.settings))
    settings.update(dict.fromkeys(topic.unmodelled, "true"))
    reported = [*topic.other_settings, *(setting.item for setting in section.settings)]
    return replace(topic, settings=tuple(sorted(settings.items())), other_settings=reported)


def _note_unknown_replicas(description: Description, declared: set[str]) -> None:
    for topic in description.topics:
        if topic.replicas is None and topic.name not in declared:
            description.notes.append(
                f"{topic.origin}: kafka-configs does not show the replicas of topics such as {topic.name}, so the "
                "brokers' default is assumed; add the output of kafka-topics --describe"
            )
            return


def _says_enough(description: Description, of_brokers: Sequence[ConfigSection]) -> bool:
    """Whether an answer would rest on anything but Kafka's defaults, or these are known to apply."""
    if description.is_whole or description.has_node_files or any(section.is_complete for section in of_brokers):
        return True
    if any(topic.replicas or topic.settings for topic in description.topics):
        return True
    return any(item.name in server_fields() for _, properties in description.nodes for item in properties)


def _apply_to_nodes(sections: Sequence[ConfigSection], description: Description) -> None:
    description.is_reported = any(setting.item.name == MIN_ISR for section in sections for setting in section.settings)
    if description.nodes:
        description.nodes = [(name, _overridden(properties, sections)) for name, properties in description.nodes]
    elif sections:
        _add_reported_brokers(sections, description)


def _overridden(properties: list[Property], sections: Sequence[ConfigSection]) -> list[Property]:
    """Override a node's properties with those reported for all brokers, then with its own (or another broker's)."""
    applying = [section for section in sections if not section.name]
    own = [section for section in sections if section.name == str(node_id_of(properties))]
    if not any(section.is_complete for section in own) and (borrowed := _borrowed(properties, sections)):
        applying.append(borrowed)
    for section in applying + own:
        fixed = IDENTITY if section in own else {*IDENTITY, RACK}
        reported = {setting.item.name for setting in section.settings}.intersection(server_fields())
        properties = [item for item in properties if item.name not in reported]
        properties += [item for item in broker_properties(section.settings) if item.name not in fixed]
    return properties


def _borrowed(properties: list[Property], sections: Sequence[ConfigSection]) -> ConfigSection | None:
    """Return another broker's section for a node that has no complete one, because brokers are usually set up alike."""
    named = [section for section in sections if section.name]
    usable = [section for section in named if section.is_complete]
    if not usable and node_id_of(properties) is None:
        usable = named
    if not usable:
        return None
    section = usable[0]
    if roles_of(properties) == {"controller"}:
        # Of what a broker reports, a controller shares only the cluster defaults.
        return replace(section, settings=[setting for setting in section.settings if setting.is_for_all])
    return section


def _add_reported_brokers(sections: Sequence[ConfigSection], description: Description) -> None:
    """Add a node for each broker that kafka-configs described."""
    description.platform = Platform.HOSTS
    common = [setting for section in sections if not section.name for setting in section.settings]
    names = list(dict.fromkeys(section.name for section in sections if section.name)) or [""]
    source = file_of(sections[0].origin)
    for name in names:
        own = [section for section in sections if section.name == name and name]
        properties = broker_properties([*common, *(setting for section in own for setting in section.settings)])
        if name.isdigit() and node_id_of(properties) is None:
            # A broker whose id ZooKeeper generated reports broker.id=-1.
            key = "broker.id" if "zookeeper.connect" in values_of(properties) else "node.id"
            properties.append(Property(key, name, own[0].origin))
        description.nodes.append(
            (f"{source} (broker {name})" if name else source, with_plain_listeners(properties, source))
        )
    if not any(section.is_complete for section in sections):
        description.notes.append(
            f"{source}: without --all, kafka-configs does not show the settings of the brokers' "
            "files; Kafka's defaults are assumed for them"
        )
    elif len(names) == 1:
        description.notes.append(f"{source}: it describes one broker; all brokers are assumed to have its settings")


def add_unknown_brokers(description: Description) -> None:
    """Add brokers if only topics are known. A setting that the offsets topic shares with all topics is the brokers'."""
    topics = description.topics
    source = file_of(topics[0].origin)
    shared = set.intersection(*(set(topic.modelled.items()) for topic in topics))
    has_offsets = any(topic.name == OFFSETS_TOPIC for topic in topics)
    properties = [Property(TOPIC_PROPERTIES[name], value, source) for name, value in sorted(shared) if has_offsets]
    brokers = len(description.placed_brokers)
    if 0 < brokers < 3 and not has_offsets:
        properties.append(Property("offsets.topic.replication.factor", str(brokers), ASSUMED))
    description.nodes.append((source, properties))
    description.notes.append(
        f"{source}: it describes only topics; the other settings are assumed to be Kafka's defaults, with 3 "
        "controllers or ZooKeeper servers and no racks; give the brokers' files, too"
    )
