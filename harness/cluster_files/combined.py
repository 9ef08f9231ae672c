"""Combine files of any form, and the settings of a running cluster, into one description.

Several files can describe one cluster:

- Only one form may describe the nodes.
- An environment file overrides `server.properties`, or supplies Compose's variables.
- Output of `kafka-topics` and `kafka-configs` adds topics, and overrides the files.
- A folder means its `*.properties` if one is a broker's, otherwise all supported files. ZooKeeper's own file counts
  only if you name it.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.cluster_files.compose import read_compose
from fencepost.harness.cluster_files.confluent_helm import read_confluent_helm
from fencepost.harness.cluster_files.confluent_operator import read_confluent_operator
from fencepost.harness.cluster_files.described_configs import Section, read_described_configs
from fencepost.harness.cluster_files.described_topics import read_described_topics, reassignment_facts
from fencepost.harness.cluster_files.description import (
    ASSUMED,
    IDENTITY,
    RACK,
    Description,
    Node,
    Platform,
    node_id_of,
    roles_of,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.cluster_files.forms import File, Form, recognize
from fencepost.harness.cluster_files.helm import read_helm
from fencepost.harness.cluster_files.msk import read_msk
from fencepost.harness.cluster_files.positions import file_of
from fencepost.harness.cluster_files.running import broker_properties, reported_topic_settings
from fencepost.harness.cluster_files.slots import NodeGroup, Slot, lines_slot
from fencepost.harness.cluster_files.stateful_sets import has_kafka, read_stateful_sets
from fencepost.harness.cluster_files.storage import note_host_storage
from fencepost.harness.cluster_files.strimzi import read_strimzi
from fencepost.harness.cluster_files.terraform import is_left_out
from fencepost.harness.cluster_files.topics import Topic
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
)
from fencepost.model.configuration.environment import (
    container_properties,
    filled_in,
    kafka_properties,
    read_environment,
)
from fencepost.model.configuration.known import (
    TOPIC_PROPERTIES,
    is_known_to_brokers,
    known_names,
    server_fields,
)
from fencepost.model.configuration.properties_file import Property, PropertyError

_WANTED = (
    "a form that `--help` lists for --cluster-file, or copy these settings into a properties file and add --brokers: "
    "process.roles and controller.quorum.voters, or zookeeper.connect; "
    + ", ".join((REPLICATION, MIN_ISR, UNCLEAN, OFFSETS_REPLICATION, TRANSACTIONS_REPLICATION, TRANSACTIONS_MIN_ISR))
)
_OPERATORS = {Form.STRIMZI: read_strimzi, Form.CONFLUENT_OPERATOR: read_confluent_operator}
_CHARTS = {Form.HELM: read_helm, Form.CONFLUENT_HELM: read_confluent_helm}
#: The forms that describe nodes.
_OF_NODES = (Form.COMPOSE, *_CHARTS, *_OPERATORS, Form.KUBERNETES, Form.TERRAFORM, Form.SERVER, Form.ENVIRONMENT)
_OF_CLUSTERS = (*_OF_NODES, Form.DESCRIBED, Form.ZOOKEEPER)
_SUFFIXES = (".properties", ".yaml", ".yml", ".json", ".txt", ".env", ".tf")


def read_cluster_files(paths: Iterable[Path]) -> Description:
    """What these files and folders say together. What a tool reported of the running cluster wins over the rest.

    Raises PropertyError, in one line, for a file of a form that is not read and for files of different clusters.
    """
    notes: list[str] = []
    given = [(path, _folder(path) if path.is_dir() else [recognize(path)]) for path in paths]
    usable = _usable_forms([file for _, own in given for file in own])
    files = [file for path, own in given for file in (_taken(path, own, usable, notes) if path.is_dir() else own)]
    files = [replace(file, form=Form.SERVER) if file.form is Form.SHARED else file for file in files]
    for file in files:
        if file.form not in usable:
            is_clients = file.form in (Form.CLIENT, Form.SPRING)
            raise file.refusal("it with --producer-properties or --consumer-properties" if is_clients else _WANTED)
    by_form = {form: [file for file in files if file.form is form] for form in Form}
    description = _declared(by_form)
    description.notes[:0] = notes
    for file in by_form[Form.ZOOKEEPER]:
        if not description.nodes:
            raise file.refusal("it with --zookeeper-properties, or together with the brokers' files")
        description.zookeeper_properties = file.properties
        description.zookeeper_files.append(file.properties)
    # Kafka ships an example of this file, so one that only lies in a folder may not be in use.
    description.unread_zookeeper_file = next(
        (str(file.path) for _, own in given for file in own if file.form is Form.ZOOKEEPER), None
    )
    _add_described(by_form[Form.DESCRIBED], description)
    if description.topics and not description.nodes:
        _add_unknown_brokers(description)
    if description.platform is Platform.HOSTS:
        note_host_storage(description)
    return description


def _usable_forms(files: Sequence[File]) -> set[Form]:
    """Plain manifests are of use only if one of them runs Kafka."""
    has_workload = has_kafka([one for file in files if file.form is Form.KUBERNETES for one in file.documents])
    return {form for form in _OF_CLUSTERS if has_workload or form is not Form.KUBERNETES}


def _listed(path: Path) -> list[Path]:
    try:
        return sorted(file for file in path.iterdir() if file.suffix.lower() in _SUFFIXES and file.is_file())
    except OSError as error:
        raise PropertyError(f"{path}: cannot be read: {error.strerror or error}") from None


def _folder(path: Path) -> list[File]:
    """Return a folder's *.properties files if one is a node's, or else all its files."""
    files = [recognize(file) for file in _listed(path) if file.suffix.lower() == ".properties"]
    return files if any(file.form is Form.SERVER for file in files) else [recognize(file) for file in _listed(path)]


def _taken(path: Path, files: list[File], usable: set[Form], notes: list[str]) -> list[File]:
    """Return the files of a folder that describe the cluster."""
    usable = usable - {Form.ZOOKEEPER}
    if not any(file.form is Form.TERRAFORM and "msk" in file.text for file in files):
        usable.remove(Form.TERRAFORM)
    taken = [file for file in files if file.form in usable and not is_left_out(file.path)]
    if not taken:
        raise PropertyError(
            f"{path}: this folder has no file *.properties of a broker, and no other file that describes a cluster"
        )
    skipped = [file for file in _listed(path) if file not in {one.path for one in taken}]
    if skipped:
        notes.append(f"{path}: not read: {', '.join(file.name for file in skipped)}")
    return taken


def _declared(by_form: dict[Form, list[File]]) -> Description:
    """Return the cluster that the configuration files declare, as opposed to the output of Kafka's tools."""
    documents = {
        form: [one for file in by_form[form] for one in file.documents if isinstance(one, dict)] for form in _OF_NODES
    }
    operated = {form: read(documents[form]) for form, read in _OPERATORS.items()}
    forms = [form for form in _OF_NODES if by_form[form] and (form not in operated or operated[form].nodes)]
    manifests = [one for form in (Form.KUBERNETES, *_OPERATORS) for one in documents[form]]
    if len(forms) > 1 and forms not in ([Form.COMPOSE, Form.ENVIRONMENT], [Form.SERVER, Form.ENVIRONMENT]):
        first, second = (by_form[form][0] for form in forms[:2])
        raise PropertyError(
            f"{first.path} is {first.form.value} and {second.path} is {second.form.value}; both "
            "describe the nodes, so give one of them"
        )
    if forms and forms[0] in operated:
        return operated[forms[0]]
    environments = [
        (file, read_environment(file.path, as_compose=Form.COMPOSE in forms)) for file in by_form[Form.ENVIRONMENT]
    ]
    shared = [variable for _, variables in environments for variable in variables]
    if Form.COMPOSE in forms:
        description = read_compose(
            [(file.path, one) for file in by_form[Form.COMPOSE] for one in file.documents if isinstance(one, dict)],
            shared,
        )
    elif forms and forms[0] in _CHARTS:
        description = _CHARTS[forms[0]](documents[forms[0]], str(by_form[forms[0]][0].path))
    elif Form.TERRAFORM in forms:
        description = _terraform(by_form[Form.TERRAFORM])
    elif forms in ([], [Form.KUBERNETES]) and has_kafka(manifests):
        description = read_stateful_sets(manifests)
    elif Form.SERVER in forms:
        # The environment is that of every node and wins over its file, as in the images.
        description = Description(
            has_node_files=True,
            platform=Platform.HOSTS,
            nodes=[
                (str(file.path), filled_in([*file.properties, *kafka_properties(shared)], shared))
                for file in by_form[Form.SERVER]
            ],
        )
        _add_groups(description, [lines_slot(file.properties) for file in by_form[Form.SERVER]])
    elif environments:
        description = Description(
            [_container(*one) for one in environments], has_node_files=True, platform=Platform.ENVIRONMENT
        )
        _add_groups(description, [_variables_slot(variables) for _, variables in environments])
    else:
        description = Description()
    description.topics += [topic for one in operated.values() for topic in one.topics]
    return description


def _add_groups(description: Description, slots: Sequence[Slot | None]) -> None:
    """Each node has its own file."""
    for (source, properties), slot in zip(description.nodes, slots, strict=True):
        description.groups.append(NodeGroup(source, properties, slot, "broker" in roles_of(properties)))


def _variables_slot(variables: Sequence[Property]) -> Slot | None:
    is_bitnamis = any(item.name.startswith("KAFKA_CFG_") for item in variables)
    return lines_slot(variables, "KAFKA_CFG_" if is_bitnamis else "KAFKA_")


def _terraform(files: Sequence[File]) -> Description:
    description = read_msk([(file.path, file.text) for file in files])
    if description is None:
        raise replace(files[0], other="a Terraform file without a provisioned aws_msk_cluster").refusal(_WANTED)
    return description


def _container(file: File, variables: list[Property]) -> Node:
    of_clients = known_names("producer") | known_names("consumer")
    if not any(
        item.name in server_fields() or (is_known_to_brokers(item.name) and item.name not in of_clients)
        for item in kafka_properties(variables)
    ):
        raise PropertyError(
            f"{file.path}: there is no property in this file that a broker reads, such as "
            "KAFKA_NODE_ID=1; it seems to be the environment of another program"
        )
    return str(file.path), container_properties(variables)


def _add_described(files: Sequence[File], description: Description) -> None:
    topics = {topic.name: topic for topic in description.topics}
    sections: list[Section] = []
    for file in files:
        described = read_described_topics(file.text, str(file.path), description.notes)
        description.facts += reassignment_facts(file.text, str(file.path))
        own = read_described_configs(file.text, str(file.path))
        if not described and not own:
            raise PropertyError(
                f"{file.path}: this output describes no broker and no topic; give that of "
                "`kafka-configs --describe --all --entity-type brokers`"
            )
        for topic in described:
            # Without its first line the output says nothing about a topic's settings.
            is_partial = topic.partitions is None and topic.name in topics
            topics[topic.name] = replace(topics[topic.name], placement=topic.placement) if is_partial else topic
        sections += own
    for section in sections:
        if section.kind == "topic":
            topic = topics.get(section.name, Topic(section.name, origin=section.origin))
            settings = {
                **({} if section.is_complete else dict(topic.settings)),
                **dict(reported_topic_settings(section.settings)),
                **dict.fromkeys(topic.unmodelled, "true"),
            }
            topics[topic.name] = replace(topic, settings=tuple(sorted(settings.items())))
    declared = {topic.name for topic in description.topics}
    description.topics = list(topics.values())
    description.notes += [
        f"{topic.origin}: kafka-configs does not show the replicas of topics such as {topic.name}, so the brokers' "
        "default is assumed; add the output of kafka-topics --describe"
        for topic in description.topics
        if topic.replicas is None and topic.name not in declared
    ][:1]
    of_brokers = [section for section in sections if section.kind == "broker"]
    description.is_reported = any(item.name == MIN_ISR for section in of_brokers for item, *_ in section.settings)
    if description.nodes:
        description.nodes = [(name, _overridden(properties, of_brokers)) for name, properties in description.nodes]
    elif of_brokers:
        _add_reported_brokers(of_brokers, description)
    says_something = any(topic.replicas or topic.settings for topic in description.topics) or any(
        item.name in server_fields() for _, properties in description.nodes for item in properties
    )
    if sections and not (
        says_something
        or description.is_whole
        or description.has_node_files
        or any(section.is_complete for section in of_brokers)
    ):
        raise PropertyError(
            f"{files[0].path}: this output of kafka-configs shows no setting that decides about "
            "losses; describe the brokers with --all, or give their files, too"
        )


def _overridden(properties: list[Property], sections: Sequence[Section]) -> list[Property]:
    """Override a node's properties with those reported for all brokers, then with its own (or another broker's)."""
    own = [section for section in sections if section.name == str(node_id_of(properties))]
    others = [section for section in sections if section.name and section.is_complete][:1]
    if node_id_of(properties) is None:
        others = others or [section for section in sections if section.name][:1]
    borrowed = [] if any(section.is_complete for section in own) else others
    if roles_of(properties) == {"controller"}:
        # Of what a broker reports, a controller shares only the cluster defaults.
        borrowed = [replace(one, settings=[each for each in one.settings if each.is_for_all]) for one in borrowed]
    for section in [*(section for section in sections if not section.name), *borrowed, *own]:
        fixed = IDENTITY if section in own else {*IDENTITY, RACK}
        reported = {item.name for item, *_ in section.settings if item.name in server_fields()}
        properties = [
            *(item for item in properties if item.name not in reported),
            *(item for item in broker_properties(section.settings) if item.name not in fixed),
        ]
    return properties


def _add_reported_brokers(sections: Sequence[Section], description: Description) -> None:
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


def _add_unknown_brokers(description: Description) -> None:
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
