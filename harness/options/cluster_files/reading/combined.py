"""Combine files of any form, and the settings of a running cluster, into one description.

Several files can describe one cluster:

- Only one form may describe the nodes.
- An environment file overrides `server.properties`, or supplies Compose's variables.
- Output of `kafka-topics` and `kafka-configs` adds topics, and overrides the files.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.amazon.msk import read_msk
from fencepost.harness.options.cluster_files.bitnami.deployed import read_helm
from fencepost.harness.options.cluster_files.bitnami.versions import CHART_FILES, ChartOptions
from fencepost.harness.options.cluster_files.described.description import (
    Description,
    Node,
    Platform,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import (
    PIPE_TERRAFORM,
    unread,
)
from fencepost.harness.options.cluster_files.described.identities import identity_of
from fencepost.harness.options.cluster_files.described.slots import NodeGroup, Slot, lines_slot
from fencepost.harness.options.cluster_files.described.storage import note_host_storage
from fencepost.harness.options.cluster_files.described.stores import named_stores
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.docker.compose import read_compose
from fencepost.harness.options.cluster_files.manifests.confluent_helm import read_confluent_helm
from fencepost.harness.options.cluster_files.manifests.confluent_operator import read_confluent_operator
from fencepost.harness.options.cluster_files.manifests.kustomize import is_kustomization
from fencepost.harness.options.cluster_files.manifests.stateful_sets import has_kafka, read_stateful_sets
from fencepost.harness.options.cluster_files.manifests.strimzi import read_strimzi
from fencepost.harness.options.cluster_files.reading.folders import Folder, chosen, deployable_files, folder_files
from fencepost.harness.options.cluster_files.reading.forms import File, Form, recognize
from fencepost.harness.options.cluster_files.reading.leftovers import SHIPPED_EXAMPLES, leftover_facts
from fencepost.harness.options.cluster_files.reading.tool_reports import add_reports, add_unknown_brokers
from fencepost.harness.options.cluster_files.syntax.positions import file_of
from fencepost.harness.options.cluster_files.syntax.relevance import is_backup
from fencepost.harness.runtime.text.name_lists import some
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
_CHARTS = (Form.HELM, Form.CONFLUENT_HELM)
#: The forms that describe nodes.
_OF_NODES = (Form.COMPOSE, *_CHARTS, *_OPERATORS, Form.KUBERNETES, Form.TERRAFORM, Form.SERVER, Form.ENVIRONMENT)
_OF_CLUSTERS = (*_OF_NODES, Form.DESCRIBED, Form.ZOOKEEPER)
_MOST_NAMED = 8


def read_cluster_files(
    paths: Iterable[Path], chart_version: str | None = None, chart_files: Collection[str] = ()
) -> Description:
    """What these files and folders say together. What a tool reported of the running cluster wins over the rest.

    chart_version: that of Bitnami's chart, if the user has named it.
    chart_files: the names of the files that hold its values in another version of the same deployment.
    Raises PropertyError, in one line, for a file of a form that is not read and for files of different clusters.

    Each file is first classified by its form (its format, such as Compose or Helm values), and then handed to the
    reader of that form. The result has the properties of each node, the topics, and notes on what was assumed.
    """
    paths = list(paths)
    chart = ChartOptions(chart_version, next((path.parent for path in paths if _is_of_chart(path)), None))
    paths = [path for path in paths if not _is_of_chart(path)] or [path.parent for path in paths[:1]]
    given = [(path, folder_files(path) if path.is_dir() else [recognize(path)]) for path in paths]
    given = [
        (path, [_as_values(file) if file.path.name in chart_files else file for file in found]) for path, found in given
    ]
    all_files = [file for _, found in given for file in found]
    usable = _usable_forms(all_files)
    folders = {path: chosen(path, found, usable) for path, found in given if path.is_dir()}
    files = [file for path, found in given for file in (folders[path].taken if path in folders else found)]
    in_use = [
        *files,
        *(leftover for own in folders.values() for leftover in own.left if leftover.path.name not in SHIPPED_EXAMPLES),
    ]
    stores = {file.path: list(named_stores(file.text, str(file.path))) for file in in_use}
    # Another program's file may be named for its stores, but only beside a cluster.
    of_cluster = [file for file in files if file.form in usable or not stores[file.path]] or files
    by_path = {file.path.resolve(): _as_cluster_file(file, usable) for file in of_cluster}
    by_form = {form: [file for file in by_path.values() if file.form is form] for form in Form}
    if chart_version is not None and not by_form[Form.HELM]:
        raise PropertyError("--chart-version: use it with --cluster-file and the values of Bitnami's chart")
    description = _declared(by_form, chart)
    _add_formatted_ids(all_files, description)
    description.chart_files = {file.path.name for file in by_form[Form.HELM]}
    description.contents = _contents(by_path, description.read_files)
    present = description.skipped_files
    for index, folder in enumerate(folders, 1):
        for name, path in deployable_files(folder).items():
            is_taken = present.get(name, path).resolve() != path.resolve()
            present[f"{name} of folder {index}" if is_taken else name] = path
    read = {*by_path, *description.read_files}
    description.skipped_files = {name: path for name, path in present.items() if path.resolve() not in read}
    description.stores = [store for own in stores.values() for store in own]
    _account_for_rest(by_path, [*folders.values(), Folder(Path(), [], files)], description)
    for file in by_form[Form.ZOOKEEPER]:
        if not description.nodes:
            raise file.refusal("it with --zookeeper-properties, or together with the brokers' files")
        description.zookeeper_properties = file.properties
        description.zookeeper_files.append(file.properties)
    # Kafka ships an example of this file, so one that only lies in a folder may not be in use.
    description.unread_zookeeper_file = next(
        (str(file.path) for file in all_files if file.form is Form.ZOOKEEPER), None
    )
    # The saved output of `kafka-topics --describe` and `kafka-configs --describe`.
    add_reports(by_form[Form.DESCRIBED], description)
    if description.topics and not description.nodes:
        add_unknown_brokers(description)
    # Without containers there are no volumes, so only the paths in log.dirs show whether logs survive a reboot.
    if description.platform is Platform.HOSTS:
        note_host_storage(description)
    return description


def _as_values(file: File) -> File:
    """Take YAML that shows no form by itself for values of the chart."""
    return replace(file, form=Form.HELM) if file.form is Form.OTHER and file.documents else file


def _contents(taken: dict[Path, File], others: set[Path]) -> list[tuple[str, Any]]:
    """Return the contents of the given files, and of those that they refer to. Properties are in the nodes instead."""
    contents: list[tuple[str, Any]] = [
        (file.path.name, content)
        for file in taken.values()
        if file.form not in (Form.DESCRIBED, Form.SERVER)
        for content in file.documents or [file.text]
    ]
    for path in sorted(others - taken.keys()):
        if path.is_file():
            contents.append((path.name, path.read_text(errors="replace")))
    return contents


def _add_formatted_ids(files: Sequence[File], description: Description) -> None:
    """Give each node the cluster id in the meta.properties that has its id."""
    for file in files:
        if file.path.name == "meta.properties" and (node_id := node_id_of(file.properties)) is not None:
            cluster_id = {item.name: item for item in file.properties}.get("cluster.id")
            description.identities = [
                replace(node, cluster_id=cluster_id) if cluster_id and node.node_id == node_id else node
                for node in description.identities
            ]


def _is_of_chart(path: Path) -> bool:
    return path.name in CHART_FILES and path.is_file()


def _as_cluster_file(file: File, usable: set[Form]) -> File:
    """Refuse a file that describes no cluster. Settings that brokers and clients share are taken as a broker's."""
    if file.form is Form.SHARED:
        return replace(file, form=Form.SERVER)
    if file.form in (Form.CLIENT, Form.SPRING):
        raise file.refusal("it with --producer-properties or --consumer-properties")
    if file.form not in usable:
        raise file.refusal(_WANTED)
    return file


def _usable_forms(files: Sequence[File]) -> set[Form]:
    """Return the file formats that can describe the cluster.

    Plain manifests are of use only if one of them runs Kafka.
    """
    has_workload = has_kafka(
        [document for file in files if file.form is Form.KUBERNETES for document in file.documents]
    )
    return {form for form in _OF_CLUSTERS if has_workload or form is not Form.KUBERNETES}


def _account_for_rest(taken: dict[Path, File], folders: Iterable[Folder], description: Description) -> None:
    """Name the files that were not read, and add an unverified fact for whatever may change the cluster."""
    read = {*taken, *description.read_files}
    rests = [
        replace(folder, left=[file for file in folder.left if file.path.resolve() not in read]) for folder in folders
    ]
    of_stores = {file_of(store.origin) for store in description.stores}
    for folder in rests:
        if backups := [str(file.path.relative_to(folder.path)) for file in folder.left if is_backup(file.path)]:
            description.notes.insert(0, f"{folder.path}: left out as a backup: {some(backups)}")
            folder.left[:] = [file for file in folder.left if not is_backup(file.path)]
        if names := [
            str(file.path.relative_to(folder.path))
            for file in folder.left
            if str(file.path) not in of_stores and not any(map(is_kustomization, file.documents))
        ]:
            more = f" and {len(names) - _MOST_NAMED:,} more" if len(names) > _MOST_NAMED else ""
            description.notes.insert(0, f"{folder.path}: not read: {', '.join(names[:_MOST_NAMED])}{more}")
    description.facts += leftover_facts(list(taken.values()), rests, description)
    topics: dict[str, DescribedTopic] = {}
    for topic in description.topics:
        first = topics.setdefault(topic.name, topic)
        if _declaration(first) != _declaration(topic):
            finding = f"the topic {topic.name} differs from that of {first.origin}"
            description.facts.append(unread(finding, topic.origin, "give only one of them"))


def _declaration(topic: DescribedTopic) -> tuple[object, ...]:
    return topic.partitions, topic.replicas, values_of((*topic.stated_settings, *topic.other_settings))


def _declared(by_form: dict[Form, list[File]], chart: ChartOptions) -> Description:
    """Return the cluster that the configuration files declare, as opposed to the output of Kafka's tools."""
    by_operator = {form: read(_documents(by_form[form])) for form, read in _OPERATORS.items()}
    # An operator's resources may declare only topics, beside nodes in another form.
    only_topics = [form for form, declared in by_operator.items() if not declared.nodes]
    forms = [form for form in _OF_NODES if by_form[form] and form not in only_topics]
    if len(forms) > 1 and forms not in ([Form.COMPOSE, Form.ENVIRONMENT], [Form.SERVER, Form.ENVIRONMENT]):
        first, second = (by_form[form][0] for form in forms[:2])
        raise PropertyError(
            f"{first.path} is {first.form.value} and {second.path} is {second.form.value}; both "
            "describe the nodes, so give one of them"
        )
    # Without a form, plain manifests may still lie among an operator's resources.
    form = forms[0] if forms else Form.KUBERNETES
    description = by_operator.pop(form) if form in by_operator else _read_nodes(form, by_form, chart)
    for declared in by_operator.values():
        description.topics += declared.topics
        description.resources += declared.resources
    return description


def _documents(files: Iterable[File]) -> list[dict[Any, Any]]:
    return [document for file in files for document in file.documents if isinstance(document, dict)]


def _read_nodes(form: Form, by_form: dict[Form, list[File]], chart: ChartOptions) -> Description:
    """Read the files of the one format that describes the nodes."""
    files = by_form[form]
    if form is Form.HELM:
        return read_helm(_documents(files), files[0].path, chart)
    if form is Form.CONFLUENT_HELM:
        return read_confluent_helm(_documents(files), str(files[0].path))
    if form is Form.TERRAFORM:
        return _terraform(files)
    if form is Form.ENVIRONMENT:
        return _containers(files)
    if form is Form.KUBERNETES:
        manifests = _documents(file for kind in (form, *_OPERATORS) for file in by_form[kind])
        return read_stateful_sets(manifests) if has_kafka(manifests) else Description()
    env_files = [file.path for file in by_form[Form.ENVIRONMENT]]
    if form is Form.COMPOSE:
        sources = [(file.path, document) for file in files for document in _documents([file])]
        return read_compose(sources, env_files, files[0].home)
    variables = [item for path in env_files for item in read_environment(path)]
    return _servers(files, variables)


def _servers(files: Sequence[File], variables: list[Property]) -> Description:
    """Read a `server.properties` for each node. The variables apply to all and win, as in Kafka's images."""
    nodes = [(str(file.path), filled_in([*file.properties, *kafka_properties(variables)], variables)) for file in files]
    description = Description(nodes, has_node_files=True, platform=Platform.HOSTS)
    description.identities = [identity_of(*node, variables) for node in nodes]
    _add_groups(description, [lines_slot(file.properties) for file in files])
    return description


def _containers(files: Sequence[File]) -> Description:
    """Read an environment file for each node."""
    environments = [read_environment(file.path) for file in files]
    nodes = [_container(file, variables) for file, variables in zip(files, environments, strict=True)]
    description = Description(nodes, has_node_files=True, platform=Platform.ENVIRONMENT)
    description.identities = [
        identity_of(*node, variables) for node, variables in zip(nodes, environments, strict=True)
    ]
    _add_groups(description, [_variables_slot(variables) for variables in environments])
    return description


def _add_groups(description: Description, slots: Sequence[Slot | None]) -> None:
    """Make each node a group of its own. Its slot is the place in its file where a patch would add a setting."""
    for (source, properties), slot in zip(description.nodes, slots, strict=True):
        description.groups.append(NodeGroup(source, properties, slot, "broker" in roles_of(properties)))


def _variables_slot(variables: Sequence[Property]) -> Slot | None:
    is_bitnamis = any(item.name.startswith("KAFKA_CFG_") for item in variables)
    return lines_slot(variables, "KAFKA_CFG_" if is_bitnamis else "KAFKA_")


def _terraform(files: Sequence[File]) -> Description:
    description = read_msk([(file.path, file.text) for file in files])
    if description is None:
        other = f"a Terraform file without a provisioned aws_msk_cluster (for a remote module, {PIPE_TERRAFORM})"
        raise replace(files[0], other=other).refusal(_WANTED)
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
