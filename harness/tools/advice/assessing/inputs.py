"""Decide from the user's files what is assessed: the groups of topics, the internal topics and the circumstances.

The `description` is what was read from the user's files. If topics can be created on first use, a topic with the
brokers' defaults is assessed too. The *circumstances* are what no simulation shows, such as a setting that the model
lacks.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.options.cluster_files.described.description import Description, values_of
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.cluster_files.described.placement import WeakPartitions
from fencepost.harness.options.cluster_files.described.remote_metadata import remote_metadata_topics
from fencepost.harness.options.cluster_files.described.slots import HostedLimits
from fencepost.harness.options.cluster_files.described.topics import KAFKAS_TOPICS
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.release_defaults import Release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.assessing.problems import Circumstances
from fencepost.harness.tools.advice.cluster.deployment import DeploymentFacts
from fencepost.harness.tools.advice.cluster.subjects import NEW_TOPIC, AdviceSubject, subjects, transaction_log
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.cluster.precedence import ELR, MIN_ISR
from fencepost.model.configuration.cluster.unmodelled import is_unmodelled
from fencepost.model.configuration.properties_file import Property


def subjects_of(
    spec: RunSpec,
    description: Description,
    weak: tuple[WeakPartitions, ...],
    clients: list[GivenProperties],
    deployment: DeploymentFacts,
    typed: Sequence[Property] = (),
) -> list[AdviceSubject]:
    """The groups of the user's topics, weakest first, then those of the internal topics that clients need.

    weak: the partitions that are out of sync or badly spread over racks.
    clients: the producers' and the consumers' properties.
    typed: the settings of --broker-property.
    """
    internal = {topic.name: topic for topic in description.topics if topic.name in KAFKAS_TOPICS}
    offsets, transactions = internal.get(OFFSETS_TOPIC), internal.get(TRANSACTIONS_TOPIC)
    topics = [topic for topic in description.topics if topic.name not in internal]
    if deployment.is_false(FactName.NO_OTHER_TOPICS):
        topics.append(NEW_TOPIC)
    found = subjects(spec, [*(topics or [NEW_TOPIC]), *description.store_topics], weak, offsets)
    if SHARE_TOPIC in internal:
        found += subjects(spec, [internal[SHARE_TOPIC]], weak, offsets)
    if remote := remote_metadata_topics(description, typed):
        found += subjects(replace(spec, producer_properties={}, topic_config={}), remote, weak, offsets)
    # The topic exists only once a client has asked for a transaction.
    if _have_transactions(spec, clients) or (transactions is not None and not spec.producer_properties):
        found += transaction_log(spec, transactions, weak, offsets)
    return [_limited(subject, description.limits) for subject in found]


def _limited(subject: AdviceSubject, limits: HostedLimits) -> AdviceSubject:
    """Attach what a hosted service does not let the user change, also to the subject's fully in-sync variant."""
    return replace(subject, limits=limits, repaired=subject.repaired and _limited(subject.repaired, limits))


def _have_transactions(spec: RunSpec, clients: list[GivenProperties]) -> bool:
    config = config_of(spec)
    is_streams = any(
        item.name == "processing.guarantee" and item.value.lower().startswith("exactly_once")
        for given in clients
        for item in given.items.values()
    )
    return (
        bool(config.producer.transactional_id)
        or is_streams
        or (config.client.isolation_level.lower() == "read_committed")
    )


def circumstances_of(
    release: Release, description: Description, topics: GivenProperties, has_consumers: bool
) -> Circumstances:
    """Collect what is known about the cluster besides its simulated settings.

    topics: the properties of --topic-config.
    """
    of_nodes = [
        item
        for _, properties in description.nodes
        for item in {setting.name: setting for setting in properties}.values()
    ]
    given = (*of_nodes, *description.unmodelled, *description.zookeeper_properties, *topics.items.values())
    partly_shown = (topic.name for topic in description.topics if 0 < len(topic.placement) < (topic.partitions or 0))
    return Circumstances(
        version=release.version,
        unmodelled=tuple(dict.fromkeys(item.name for item in given if is_unmodelled(item))),
        has_consumers=has_consumers,
        partly_shown=tuple(partly_shown),
        # A release without a source is only our default, so it does not say whose min.insync.replicas counts.
        is_minimum_unsure=release.source is None and _has_only_the_brokers_minimum(description),
    )


def _has_only_the_brokers_minimum(description: Description) -> bool:
    """Whether only the files of KRaft brokers show a min.insync.replicas above 1.

    With eligible leader replicas (ELR), the default from Kafka 4.1, the controllers' value counts instead. There is
    no doubt if running brokers reported the value, if every topic has its own, or if the files say whether ELR is
    on.
    """
    nodes = [values_of(properties) for _, properties in description.nodes]
    is_shown = description.is_reported or (
        any(topic.name == OFFSETS_TOPIC for topic in description.topics)
        and all(MIN_ISR in topic.modelled for topic in description.topics)
    )
    return (
        bool(nodes)
        and not is_shown
        and all(
            node.get("process.roles", "").strip() == "broker"
            and ELR not in node
            and node.get(MIN_ISR, "1").strip() != "1"
            for node in nodes
        )
    )
