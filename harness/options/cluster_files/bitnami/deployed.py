"""Recognizes values of Bitnami's chart, and reads them with each version that may be deployed.

Values may be under `kafka:`, or under the alias in `Chart.yaml`, whose `values.yaml` is always applied first. Later
files win. Without a `Chart.yaml` or another sign of a parent chart, it is a guess whether `kafka:` applies.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import reduce
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.bitnami import versions
from fencepost.harness.options.cluster_files.bitnami.settings import Chart
from fencepost.harness.options.cluster_files.bitnami.values import cluster_of
from fencepost.harness.options.cluster_files.bitnami.versions import ChartOptions, Dependency, Version, dependency_in
from fencepost.harness.options.cluster_files.described.description import Description, values_of
from fencepost.harness.options.cluster_files.described.facts import PIPE_HELM, Fact, FactName, FactSource, guessed
from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.formats.yaml_tree import at, flag_at, mapping_at, overlaid, text_at, yaml_documents
from fencepost.harness.runtime.text.name_lists import some
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.environment import BITNAMI
from fencepost.model.configuration.known import server_fields
from fencepost.model.configuration.properties_file import PropertyError, read_text

_SETTLE = f"give --chart-version, {PIPE_HELM}"
#: Keys that only this chart has.
_OWN_KEYS = (
    ("kraft",),
    ("overrideConfiguration",),
    ("extraConfigYaml",),
    ("externalZookeeper",),
    ("listeners", "client"),
    ("listeners", "interbroker"),
    ("controller", "controllerOnly"),
    ("controller", "overrideConfiguration"),
    ("provisioning", "topics"),
    ("defaultReplicationFactor",),
    ("offsetsTopicReplicationFactor",),
)
#: Keys that other charts have too.
_COMMON_KEYS = (
    ("controller", "replicaCount"),
    ("broker", "replicaCount"),
    ("zookeeper", "replicaCount"),
    ("extraConfig",),
    ("extraEnvVars",),
)
#: Keys with which other charts count their nodes or configure them. This chart would ignore them.
_FOREIGN_KEYS = ("replicas", "brokers", "imageTag", "env", "environment", "serverProperties", "statefulset", "cluster")
#: Beside a block `kafka`, the first keys suggest that the file is for this chart itself, and the second prove nothing.
_OF_NODES = {"controller", "broker", "listeners", "externalAccess", "extraConfig", "provisioning", "sasl", "heapOpts"}
_OF_ANY_CHART = {
    *("global", "image", "nameOverride", "fullnameOverride", "replicaCount", "persistence", "resources", "service"),
    *("metrics", "zookeeper", "auth", "tls", "rbac", "serviceAccount", "volumePermissions", "networkPolicy"),
}
_ONLY_OF_KAFKA = ("kafka", "extraConfig", "extraConfigYaml", "overrideConfiguration", "defaultReplicationFactor")


def _values(top: Any) -> Any:
    """The chart's values, which are under `kafka` where it is a dependency of another chart."""
    return top if _has_own_keys(top) else mapping_at(top, "kafka") or top


def _has_own_keys(values: Any) -> bool:
    return any(at(values, *keys) is not None for keys in _OWN_KEYS)


def _doubtful_blocks(documents: Sequence[Any]) -> Iterator[Fact]:
    """Yield an unverified fact for each block `kafka` that may be ignored, because nothing shows a parent chart."""
    for top in map(mapping_at, documents):
        if not mapping_at(top, "kafka"):
            continue
        beside = top.keys() - {"kafka"}
        has_parent = at(top, "kafka", "enabled") is not None or bool(beside - _OF_ANY_CHART)
        if _has_own_keys(top) or beside & _OF_NODES or not has_parent:
            origin = next(key.origin for key in top if key == "kafka")
            finding = "the chart ignores the block kafka, unless it is a dependency of another"
            yield guessed(finding, origin, f"move its keys to the top, give Chart.yaml, {PIPE_HELM}")


def is_bitnamis(top: Any, text: str, path: Path) -> bool:
    """Whether a YAML document of this file holds values of this chart. Raises PropertyError."""
    dependency = dependency_in(path.parent)
    if dependency and dependency.is_bitnamis and (dependency.key in top or path.name == "values.yaml"):
        return True
    values = _values(top)
    repository = text_at(values, "image", "repository")
    if repository is not None and image_of(repository).maker == BITNAMI:
        return True
    # Beside the chart itself, an image of any name is a mirror of its own.
    is_beside_chart = dependency is not None and dependency.is_bitnamis and dependency.key is None
    is_other_image = repository is not None and "kafka" not in repository and not is_beside_chart
    if text_at(values, "image") or is_other_image or "services" in top:
        return False
    if any(key in values for key in _FOREIGN_KEYS) or image_of(repository or "").maker is not None:
        return False
    if _has_own_keys(values):
        return True
    if "configurationOverrides" in values:
        return False  # a key of Confluent's chart
    has_common_key = any(at(values, *keys) is not None for keys in _COMMON_KEYS)
    is_about_kafka = "kafka" in f"{path.name} {text}".lower() or any(name in text for name in server_fields())
    # Pulsar's chart has similar groups, and also `bookkeeper`.
    has_both = all(at(values, group, "replicaCount") for group in ("controller", "broker")) and "bookkeeper" not in top
    return has_both or (has_common_key and is_about_kafka)


def read_helm(documents: Sequence[Any], path: Path, options: ChartOptions) -> Description:
    """The cluster that the chart makes of these values; a later document wins, as with `helm -f`.

    Raises PropertyError if the settings are in a ConfigMap instead, or a value is wrong.
    """
    folder = options.folder or path.parent
    dependency = dependency_in(folder)
    defaults = folder / "values.yaml"
    if dependency is not None and defaults.is_file():
        documents = [*yaml_documents(read_text(defaults), str(defaults)), *documents]
    key = dependency.key if dependency else None
    values = reduce(overlaid, (mapping_at(top, key) if key else _values(mapping_at(top)) for top in documents))
    if flag_at(values, "enabled") is False:
        raise PropertyError(f"{path}: Kafka is not enabled; add the values that enable it")
    named, source = _named_versions(options, dependency)
    tag = text_at(values, "image", "tag")
    of_tag = versions.versions_with_tag(tag or "")
    charts = [Chart(version, values) for version in named or of_tag or versions.versions_of("*")]
    results = {chart: _cluster_or_error(chart, str(path)) for chart in reversed(charts)}
    chart = min(results, key=_misfit)
    if isinstance(description := results[chart], PropertyError):
        raise description
    name = f"chart {chart.version[0]}"
    source = source or (tag.origin if tag and of_tag else "a guess")
    description.notes.insert(
        0, f"{path}: read as values of Bitnami's {name} ({source}), with its defaults for the rest"
    )
    description.notes += _without_effect(chart, is_certain=bool(named or of_tag))
    for stray in (
        own for top in documents for own in mapping_at(top) if own in _ONLY_OF_KAFKA and key not in (None, own)
    ):
        description.notes.append(NoEffect(f"{stray.origin}: {stray} has no effect on Kafka; put it under {key}"))
    releases = {versions.release_of(other.version) for other in charts}
    if tag is None and len(releases) == 1:
        description.release = versions.release_of(chart.version)
    # Anybody can set another image, so its tag settles nothing if the keys contradict it.
    is_contradicted = not named and (chart.is_mismatched or dependency is not None)
    if None in releases:
        description.facts.append(guessed(f"what {name} makes of these values", source, PIPE_HELM))
    elif is_contradicted or any(_essentials(other) != _essentials(description) for other in results.values()):
        finding = f"{name} is a guess, and other versions make another cluster of these values"
        description.facts.append(guessed(finding, str(path), _SETTLE))
    else:
        _merge_container_facts(description, [other for other in results.values() if isinstance(other, Description)])
    if dependency is not None:
        description.read_files |= {(folder / file).resolve() for file in versions.CHART_FILES}
    else:
        description.facts += _doubtful_blocks(documents)
    return description


def _named_versions(options: ChartOptions, dependency: Dependency | None) -> tuple[list[Version], str]:
    if options.version is not None:
        if not (options.version and (named := versions.versions_of(options.version.removeprefix("kafka-")))):
            raise PropertyError(f"--chart-version {options.version}: must be a version such as 30.1.8; see `helm list`")
        return named, "--chart-version"
    if dependency is not None and dependency.is_bitnamis and dependency.versions:
        return dependency.versions, dependency.origin
    return [], ""


def _cluster_or_error(chart: Chart, source: str) -> Description | PropertyError:
    try:
        return cluster_of(chart, source)
    except PropertyError as error:
        return error


def _misfit(chart: Chart) -> tuple[int, int, bool]:
    """Return a sort key for how badly a version of the chart fits the user's values.

    Most charts with the old keys default to ZooKeeper, so that is the better guess among them.
    """
    has_unasked_kraft = (
        versions.KRAFT_BY_DEFAULT <= chart.version < versions.NODE_GROUPS and "kraft" not in chart.values
    )
    is_unlikely = has_unasked_kraft and (at(chart.values, "zookeeper", "enabled") != "false")
    return sum(map(len, chart.ignored.values())), -len(chart.values), is_unlikely


def _without_effect(chart: Chart, is_certain: bool) -> Iterator[NoEffect]:
    where = f"{'in' if is_certain else 'if this is'} chart {chart.version[0]}"
    for remedy, origins in sorted(chart.ignored.items()):
        verb = "has" if len(origins) == 1 else "have"
        yield NoEffect(f"{next(iter(origins.values()))}: {some(list(origins))} {verb} no effect {where}; {remedy}")


def _essentials(result: Description | PropertyError) -> object:
    """Return the parts of a cluster description that affect the results of `advise`; None for an error."""
    if isinstance(result, PropertyError):
        return None
    facts = [(fact.name, fact.holds) for fact in result.facts if fact.name is not FactName.STAYS_UP]
    return [values_of(own) for _, own in result.nodes], result.zookeepers, result.topics, result.volumes, facts


def _merge_container_facts(description: Description, possible: Sequence[Description]) -> None:
    """Merge the facts about heaps and probes over the possible versions of the chart.

    A problem that only some versions have is marked as unverified.
    """
    facts: list[Fact] = []
    for fact in dict.fromkeys(fact for other in possible for fact in other.facts if fact.name is FactName.STAYS_UP):
        if any(fact not in other.facts for other in possible):
            finding = f"in some versions of the chart, {fact.finding}"
            fact = replace(fact, holds=None, source=FactSource.NONE, finding=finding, remedy="give --chart-version")
        facts.append(fact)
    description.facts = [fact for fact in description.facts if fact.name is not FactName.STAYS_UP] + facts
