"""Applies the checks of `advise` to the planned settings with today's topics, and finds unsimulated rolls."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from fencepost.harness.options.cluster_files.described.description import Description, roles_of
from fencepost.harness.options.cluster_files.described.topics import KAFKAS_TOPICS
from fencepost.harness.options.cluster_files.manifests.kubernetes import kind_of, resources
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.assessing.problems import Circumstances, Problem, problems
from fencepost.harness.tools.advice.cluster.subjects import NEW_TOPIC, subjects, transaction_log
from fencepost.harness.tools.advice.planned.nodes import Nodes
from fencepost.harness.tools.advice.retention.policies import SIZE, TIME, Policy, names_of
from fencepost.harness.tools.advice.retention.units import size_words, time_words
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
    Version,
)
from fencepost.model.configuration.node import mode_of, read_as
from fencepost.model.configuration.properties_file import PropertyError
from fencepost.model.configuration.releases import listed_release
from fencepost.model.configuration.shape import Shape
from fencepost.model.procedures.steps import NodeRole

STRIMZI = "Strimzi"
_OPERATORS = {"strimzi.io": STRIMZI, "platform.confluent.io": "Confluent's operator"}
#: The settings that the checks read, with Kafka's defaults.
_CHECKED = {MIN_ISR: "1", UNCLEAN: "false", REPLICATION: "1", TRANSACTIONS_MIN_ISR: "2", TRANSACTIONS_REPLICATION: "3"}


def operator_of(description: Description) -> str | None:
    """Return the name of the Kubernetes operator that runs the nodes, if any."""
    for group, name in _OPERATORS.items():
        if any(kind_of(resource) == "kafka" for resource in resources(description.resources, (), group)):
            return name
    return None


def other_rolls(today: Description, old: Nodes, new: Nodes) -> Iterator[str]:
    """Yield what the deployment's operator would do in another way than the simulation."""
    if (operator := operator_of(today)) is None:
        return
    roles = [{**old, **new}[name].role for name in old.keys() ^ new.keys()]
    if NodeRole.ZOOKEEPER in roles:
        yield f"{operator} changes ZooKeeper's servers by its own steps, such as `reconfig`"
    if any("controller" in role for role in roles) or any(old[n].role is not new[n].role for n in old.keys() & new):
        yield f"{operator} has its own steps and refusals for a change of the controllers"
    if any("broker" in node.role for name, node in old.items() if name not in new):
        yield f"{operator} moves a broker's replicas before it removes it, or refuses to"


def new_refusals(today: Description, planned: Description) -> list[str]:
    """Return why the planned release does not start with the first planned file that it refuses.

    The readers accept a file with which any release starts. If today's is refused too, the stated release is wrong.
    """
    return [] if _refusals(today) else _refusals(planned)


def _refusals(description: Description) -> list[str]:
    for source, properties in description.nodes:
        release = listed_release(description.release_of(source))
        try:
            if release and mode_of(properties) == "kraft":
                read_as(properties, "kraft", release.name)
            elif release and mode_of(properties) and "zk" not in release.modes:
                return [f"Kafka {description.release_of(source)} has no ZooKeeper mode; migrate first"]
        except PropertyError as error:
            return [f"Kafka {description.release_of(source)} does not start: {line}" for line in error.lines()]
    return []


def new_problems(
    spec: RunSpec, today: Description, old: Nodes, new: Nodes, versions: tuple[Version, Version]
) -> list[Problem]:
    """Return the problems that the planned settings have with today's topics, and today's settings do not.

    versions: today's release and the planned one.
    """
    changed = {name for name in _CHECKED if _values(old, name) != _values(new, name)}
    has_transactions = bool(changed & {TRANSACTIONS_MIN_ISR, TRANSACTIONS_REPLICATION})
    before, after = (
        {
            problem.sentence: problem
            for node in nodes.values()
            if "broker" in node.role
            for problem in _problems(spec, today, node.settings, len(_brokers(nodes)), version, has_transactions)
        }
        for nodes, version in zip((old, new), versions, strict=True)
    )
    return [problem for sentence, problem in after.items() if sentence not in before]


def _brokers(nodes: Nodes) -> list[str]:
    return [name for name, node in nodes.items() if "broker" in node.role]


def _values(nodes: Nodes, name: str) -> set[str | None]:
    return {nodes[broker].settings.get(name) for broker in _brokers(nodes)}


def _problems(
    spec: RunSpec, today: Description, own: Mapping[str, str], brokers: int, version: Version, has_transactions: bool
) -> Iterator[Problem]:
    """Yield the problems of one broker's settings. A topic that exists keeps the replicas that it has today."""
    kafka, settings = config_of(spec).kafka, {name: own.get(name, default) for name, default in _CHECKED.items()}
    described = {topic.name: topic for topic in today.topics}
    topics = [
        replace(topic, replicas=topic.replicas or kafka.default_replication_factor)
        for topic in [topic for topic in today.topics if topic.name not in KAFKAS_TOPICS]
        or [replace(NEW_TOPIC, name="each topic of today")]
    ]
    topics.append(replace(NEW_TOPIC, replicas=int(settings[REPLICATION])))
    # The replicas stand in the topics, because a spec cannot ask for more of them than it has brokers.
    factors = {REPLICATION: "1", OFFSETS_REPLICATION: str(min(brokers, kafka.offsets_topic_replication_factor))}
    shape = Shape(brokers=brokers)
    cluster = replace(spec, properties={**spec.properties, **settings, **factors}, shape=shape, topic_config={})
    found = subjects(cluster, topics, (), described.get(OFFSETS_TOPIC))
    if has_transactions or TRANSACTIONS_TOPIC in described:
        found += transaction_log(cluster, described.get(TRANSACTIONS_TOPIC), (), described.get(OFFSETS_TOPIC))
    for subject in found:
        yield from problems(subject, Circumstances(version), {})


def last_replicas(spec: RunSpec, today: Description, old: Nodes, new: Nodes) -> Iterator[str]:
    """Yield a doubt if the brokers that leave are enough to have all replicas of a partition."""
    kafka, leaving = config_of(spec).kafka, [name for name in _brokers(old) if name not in new]
    factors = [kafka.default_replication_factor, kafka.offsets_topic_replication_factor]
    if len(leaving) >= min(*factors, *(topic.replicas for topic in today.topics if topic.replicas)):
        yield f"{some(leaving)} may have all replicas of a partition; reassign them first"


def shorter_retention(today: Description, planned: Description) -> Iterator[str]:
    """Yield what the planned settings of the brokers delete of today's topics. The rehearsal is too short for that."""
    files = [
        [{item.name: item for item in own} for _, own in description.nodes if "broker" in roles_of(own)]
        for description in (today, planned)
    ]
    if not all(files):
        return
    for name, words in ((TIME, time_words), (SIZE, size_words)):
        falls: dict[tuple[int | None, int], list[Policy]] = {}
        for topic in [*today.topics, NEW_TOPIC]:
            own = {item.name: item for item in (*topic.stated_settings, *topic.other_settings)}
            before, after = (
                min(filter(None, (Policy(topic, own, file).limit(name) for file in nodes)), default=None)
                for nodes in files
            )
            if after is not None and (before is None or after < before):
                falls.setdefault((before, after), []).append(Policy(topic, own, {}))
        for (before, after), policies in falls.items():
            whose = names_of(policies) if today.topics else "topics without their own"
            yield f"the retention of {whose} falls from {words(before) if before else 'no limit'} to {words(after)}"
