"""Accounts for the files and resources that no reader has applied. `relevance` states the rule."""

import re
from base64 import b64decode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

from fencepost.harness.options.cluster_files.described.description import Description, Platform
from fencepost.harness.options.cluster_files.described.facts import NODES, PIPE_HELM, Fact, unread
from fencepost.harness.options.cluster_files.described.stores import named_stores
from fencepost.harness.options.cluster_files.manifests.kubernetes import (
    kind_of,
    name_of,
    origin_at,
    origin_of,
    resources,
)
from fencepost.harness.options.cluster_files.manifests.kustomize import (
    is_kustomization,
    patch_files,
    unapplied_directives,
)
from fencepost.harness.options.cluster_files.reading.folders import Folder, describes_nodes
from fencepost.harness.options.cluster_files.reading.forms import File, Form
from fencepost.harness.options.cluster_files.syntax.relevance import flat_text, may_change_cluster
from fencepost.harness.options.formats.yaml_tree import at, mapping_at, text_at

_NOT_APPLIED = f"input that was not applied may change the cluster: {NODES}"
_MANIFESTS = (Form.KUBERNETES, Form.STRIMZI, Form.CONFLUENT_OPERATOR)
_CHARTS = (Form.HELM, Form.CONFLUENT_HELM)
#: These kinds name Kafka's settings without setting them.
_ONLY_MENTIONING = ("customresourcedefinition", "prometheusrule", "grafanadashboard", "clusterserviceversion")
#: These programs create topics of their own, which matter only with few replicas.
_COMPANIONS = (
    "kafkaconnect",
    "kafkaconnector",
    "kafkamirrormaker2",
    "connect",
    "connector",
    "schemaregistry",
    "ksqldb",
)
_FEW_REPLICAS = re.compile(r"replication[._]?factor\W+(?:value\W+)?(?<!-)[12]\b", re.IGNORECASE)
_OF_OWN_TOPICS = re.compile(r"(?:storage|topic[._]creation)[._][\w.]+|(?<!-)replication[._]?factor", re.IGNORECASE)
#: Kafka ships these beside server.properties.
SHIPPED_EXAMPLES = ("connect-distributed.properties", "connect-mirror-maker.properties")
#: An annotation -> the value with which an operator leaves a resource alone.
_NOT_RECONCILED = {
    "strimzi.io/pause-reconciliation": "true",
    "strimzi.io/managed": "false",
    "platform.confluent.io/block-reconcile": "true",
}


def leftover_facts(taken: Sequence[File], folders: Sequence[Folder], description: Description) -> Iterator[Fact]:
    """Yield an unverified fact for each part of the input that was not applied and may change the cluster."""
    left = [file for folder in folders for file in folder.left]
    documents = [document for file in (*taken, *left) for document in file.documents]
    given = {file.path.resolve() for file in (*taken, *left)}
    yield from unapplied_directives(documents, description.resources, given)
    patches = patch_files(documents)
    left = [
        file for file in left if file.path.resolve() not in patches and not any(map(is_kustomization, file.documents))
    ]
    manifests = [document for file in (*taken, *left) if file.form in _MANIFESTS for document in file.documents]
    yield from _of_resources(resources(manifests), description)
    for document in manifests:
        if not resources([document]) and may_change_cluster(flat_text(document)):
            yield unread("a document is no resource", origin_at(document, ""), "give it an apiVersion and a kind")
    for file in left:
        if _has_bearing(file, taken, description):
            remedy = PIPE_HELM if "templates" in file.path.parts else "name only the deployed files"
            yield unread(_NOT_APPLIED, "", f"{remedy}, use --bootstrap-server").about(str(file.path))
    for folder in folders:
        yield from _of_variants(folder, description)


def _has_bearing(file: File, taken: Sequence[File], description: Description) -> bool:
    if file.form in _MANIFESTS:  # their resources are judged one by one
        return file.form is Form.KUBERNETES and describes_nodes(file)
    if file.form is Form.ZOOKEEPER or file.path.name in SHIPPED_EXAMPLES:
        return False
    if file.path.stem.lower() == "kustomization":  # it could not be parsed
        return bool(file.text.strip())
    if any(at(document, "services", site.name) for document in file.documents for site in description.sites):
        return True
    if description.platform is Platform.COMPOSE and ".env" in file.path.name:  # it may be given with --env-file
        lines = [line for own in taken for line in own.text.split("\n") if may_change_cluster(line)]
        if set(re.findall(r"\$\{?(\w+)", "\n".join(lines))).intersection(re.findall(r"(\w+) *=", file.text)):
            return True
    if description.platform is Platform.MSK and (".tfvars" in file.path.name or file.path.name == "terragrunt.hcl"):
        return True
    # Values that override a few keys of a chart are in no form of their own.
    charts = [chart for chart in taken if chart.form in _CHARTS]
    if charts and re.search(r"helm\b(?=.*kafka).* --set", file.text.replace("\\\n", " ")):
        return True
    keys = {key for chart in charts for document in chart.documents for key in mapping_at(document)}
    is_values = bool(charts) and not {*keys, "persistence", "controller", "broker", "replicaCount"}.isdisjoint(
        re.findall(r"(?m)^([\w-]+):", file.text)
    )
    return is_values or describes_nodes(file) or _sets_more(file.text)


def _of_resources(found: Sequence[Any], description: Description) -> Iterator[Fact]:
    applied = {_identity(resource): resource for resource in description.resources}
    pods = {site.name for site in description.sites}
    for resource in found:
        what, origin = f"the {resource['kind']} {name_of(resource)}", origin_of(resource)
        if (first := applied.get(_identity(resource))) is not None:
            if any(at(first, part) != at(resource, part) for part in ("spec", "data")):
                yield unread(f"{what} differs from that of {origin_of(first)}", origin, "give only one of them")
            for name, value in _NOT_RECONCILED.items():
                if text_at(resource, "metadata", "annotations", name) == value:
                    yield unread(f"with {name}, {what} may differ from its file", origin, "use --bootstrap-server")
        elif origin in description.irrelevant or kind_of(resource) in _ONLY_MENTIONING:
            continue
        elif text_at(resource, "spec", "scaleTargetRef", "name") in pods or _may_change(resource):
            yield unread(_NOT_APPLIED, origin, "use --bootstrap-server").about(what)


def _identity(resource: Any) -> tuple[str | None, ...]:
    return kind_of(resource), name_of(resource), text_at(resource, "metadata", "labels", "strimzi.io/cluster")


def _may_change(resource: Any) -> bool:
    parts = {key: part for key, part in resource.items() if key not in ("metadata", "status")}
    text = flat_text(_without_selectors(parts))
    if kind_of(resource) == "secret":
        for encoded in filter(text_at, mapping_at(resource, "data").values()):
            with suppress(ValueError):
                text += "\n" + b64decode(encoded).decode()
    return _sets_more(text, is_companion=kind_of(resource) in _COMPANIONS)


def _without_selectors(value: Any) -> Any:
    """A selector only finds pods or resources by their labels, such as `strimzi.io/kind: Kafka`. It declares none."""
    if isinstance(value, dict):
        return {key: _without_selectors(part) for key, part in value.items() if not _is_selector(key, part)}
    return list(map(_without_selectors, value)) if isinstance(value, list) else value


def _is_selector(key: str, part: Any) -> bool:
    return key in ("selector", "matchLabels", "matchExpressions", "labels") and isinstance(part, dict | list)


def _sets_more(text: str, is_companion: bool = False) -> bool:
    """Return whether a text may change the cluster in other ways than by the state topics that it names."""
    stores = list(named_stores(text, ""))
    if not (stores or is_companion):
        return may_change_cluster(text)
    applied = {store.few_replicas for store in stores} - {None}
    return len(_FEW_REPLICAS.findall(text)) > len(applied) or may_change_cluster(_OF_OWN_TOPICS.sub("", text))


def _of_variants(folder: Folder, description: Description) -> Iterator[Fact]:
    """Yield an unverified fact if several files in a folder describe the same nodes.

    A folder does not say which of its files with the same nodes are deployed together.
    """
    files = [file for file in folder.taken if not file.home and file.path.resolve() not in description.read_files]
    rivals = [[file for file in files if file.form in _CHARTS]]
    composed = [file for file in files if file.form is Form.COMPOSE and ".override." not in file.path.name]
    for site in description.sites:
        rivals.append(
            [file for file in composed if any(at(document, "services", site.name) for document in file.documents)]
        )
    for alike in rivals:
        if len(alike) > 1:
            finding, remedy = f"{NODES} may be alternatives", "name the files that are deployed, in their order"
            yield unread(finding, str(folder.path), remedy).about(*(file.path.name for file in alike))
