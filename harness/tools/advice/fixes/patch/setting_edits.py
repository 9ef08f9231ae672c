"""Finds the places in the user's input that one proposed change must reach.

A change such as min.insync.replicas=2 may have to be made in the file of each broker, and in each topic that has its
own value. Each such place gives a `SettingEdit`. It names the line to replace, or the slot where a new setting can be
added, or else says what to do by hand, such as a command for a running cluster.

An *origin* is where something was read, such as "compose.yaml line 3".
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from fencepost.harness.options.cluster_files.described.description import Description, values_of
from fencepost.harness.options.cluster_files.described.machines import Site
from fencepost.harness.options.cluster_files.described.remote_metadata import remote_metadata_topics
from fencepost.harness.options.cluster_files.described.slots import Slot
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.syntax.positions import position_of
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.tools.advice.assessing.changes import (
    BROKERS,
    CONTROLLERS,
    FLUSH,
    PLACEMENT,
    PRODUCER_SETTINGS,
    ZOOKEEPERS,
    SettingChange,
)
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.retention.findings import RetentionRisk
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.configuration.cluster.precedence import ELR, MIN_ISR, REPLICATION, TRANSACTIONS_MIN_ISR, UNCLEAN
from fencepost.model.configuration.known import TOPIC_PROPERTIES, server_fields
from fencepost.model.configuration.modelled import field_text
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.values import whole_number

#: Depending on the release, controllers read these too, so every node gets them.
_OF_ALL_NODES = (REPLICATION, MIN_ISR, UNCLEAN)
#: The settings that a running cluster can change -> their names for topics.
_DYNAMIC = {of_brokers: of_topics for of_topics, of_brokers in TOPIC_PROPERTIES.items()}
_MOST_IN_FLIGHT = 5
_ALTER_TOPIC = "use kafka-configs --alter --entity-type topics --add-config"


@dataclass(frozen=True, slots=True)
class Given:
    """The user's cluster description and settings, to which the proposed changes refer."""

    description: Description = field(default_factory=Description)
    #: The settings of brokers and topics that count, with those of the command line.
    settings: Sequence[Property] = ()
    producer: Mapping[str, Property] = field(default_factory=dict)
    producer_slot: Slot | None = None


@dataclass(frozen=True, slots=True)
class SettingEdit:
    """A new value for a setting in one place of the user's input. It has one of `present`, `slot` and `by_hand`."""

    name: str
    value: str
    origin: str
    #: The line whose value it replaces.
    present: Property | None = None
    #: Where it is added.
    slot: Slot | None = None
    #: How to make it, if no edit of a file does.
    by_hand: str = ""


def setting_edits(change: SettingChange, subject: AdviceSubject, given: Given) -> list[SettingEdit]:
    """Return the edits that a change needs in the user's input.

    Replicas of existing partitions are left to `reassignment`.
    """
    if change.name == PLACEMENT:
        return []
    if change.name in PRODUCER_SETTINGS:
        return [_of_producer(change, given)]
    if change.name == ELR:
        return [
            SettingEdit("eligible.leader.replicas.version", "1", "", by_hand="use kafka-features upgrade --feature")
        ]
    if not change.is_setting:
        return [_of_size(change, given.description)]
    description = given.description
    known = (*description.topics, *description.store_topics, *remote_metadata_topics(description))
    topics = list(dict.fromkeys(topic for topic in known if topic.name in subject.topics))
    if change.name == REPLICATION:
        inherits = subject.has_new_topics or any(topic.replicas is None for topic in topics)
        return [*(_of_nodes(change, subject, given) if inherits else ()), *_of_replicas(change, topics)]
    # If all these topics have their own minimum, lower only theirs, so that other topics stay as safe as they are.
    if _is_lowering(change) and not subject.has_new_topics and all(MIN_ISR in topic.modelled for topic in topics):
        own = list(_of_topics(change, topics))
        if own:
            return own
    offsets = [
        topic for topic in given.description.topics if topic.name == OFFSETS_TOPIC and not subject.is_transaction_log
    ]
    return [*_of_nodes(change, subject, given), *_of_topics(change, [*topics, *offsets])]


def retention_edits(finding: RetentionRisk) -> Iterator[SettingEdit]:
    """Yield the edits of settings that remove a retention risk."""
    if finding.shortage:
        return
    for topic in finding.topics:
        stated = {item.name: item for item in topic.stated_settings}
        for name, value in finding.settings:
            if topic.other_settings or not (name in stated or topic.slot):
                yield SettingEdit(name, value, topic.origin, by_hand=f"for {topic.name}, {_ALTER_TOPIC}")
            elif value == "delete" and len(finding.settings) > 1:
                yield SettingEdit(name, value, topic.origin, by_hand=f"for {topic.name}, once its limits are lifted")
            else:
                yield _placed(SettingChange(name, value, ""), stated.get(name), topic.slot, topic.origin)


def _is_lowering(change: SettingChange) -> bool:
    return change.name in (MIN_ISR, TRANSACTIONS_MIN_ISR) and int(change.value) < int(change.before)


def _falls_short(value: str, change: SettingChange) -> bool:
    """Return whether the present value still needs the change.

    A number that goes further than the change is left alone.
    """
    now, wanted = whole_number(value), whole_number(change.value)
    if now is None or wanted is None or change.name == FLUSH:
        return value.lower() != change.value
    return now > wanted if _is_lowering(change) else now < wanted


def _placed(change: SettingChange, present: Property | None, slot: Slot | None, origin: str) -> SettingEdit:
    if present is not None and position_of(present.origin):
        return SettingEdit(present.name, change.value, present.origin, present=present)
    if slot is not None:
        return SettingEdit(change.name, change.value, slot.origin, slot=slot)
    return SettingEdit(change.name, change.value, origin, by_hand="add it where the other settings are")


def _of_producer(change: SettingChange, given: Given) -> SettingEdit:
    present, in_flight = given.producer.get(change.name), given.producer.get("max.in.flight.requests.per.connection")
    # The other change is idempotence, with which a producer allows at most 5 requests in flight.
    if change.name != "acks" and in_flight and position_of(in_flight.origin) and int(in_flight.value) > _MOST_IN_FLIGHT:
        return SettingEdit(change.name, change.value, in_flight.origin, by_hand=f"first lower {in_flight.name} to 5")
    return _placed(change, present, given.producer_slot, "the producers")


def _of_size(change: SettingChange, description: Description) -> SettingEdit:
    """Describe the edit that adds nodes.

    A patch can only add brokers, and only if a file has a count for them (`size`), such as `replicas`.
    """
    size = next((group.size for group in description.groups if group.size), None)
    if change.name == BROKERS and size is not None:
        return SettingEdit(
            size.name, str(int(size.value) + int(change.value) - int(change.before)), size.origin, present=size
        )
    how = {
        BROKERS: "each new broker needs its own id, address and volume",
        CONTROLLERS: "a static quorum cannot grow; a dynamic one does with kafka-metadata-quorum add-controller",
        ZOOKEEPERS: "add one server at a time, or the empty ones can outvote the old one",
    }
    sites = [site for site in description.sites if (site.is_broker if change.name == BROKERS else site.is_voter)]
    if size := next((site.counted_by for site in sites if site.counted_by), None):
        number = int(size.value) + int(change.value) - int(change.before)
        return SettingEdit(
            size.name, str(number), size.origin, by_hand=how[CONTROLLERS if _is_combined(sites) else change.name]
        )
    return SettingEdit(change.name, change.value, sites[0].origin if sites else "", by_hand=how[change.name])


def _is_combined(sites: Sequence[Site]) -> bool:
    return all(site.is_broker and site.is_voter for site in sites)


def _of_nodes(change: SettingChange, subject: AdviceSubject, given: Given) -> Iterator[SettingEdit]:
    """Yield the edits of the nodes' files, then what must be done by hand."""
    name = change.name
    default = field_text(server_fields()[name], server_fields()[name].default)
    for group in given.description.groups:
        present = {item.name: item for item in group.properties}.get(name)
        reads_it = group.is_broker or name in _OF_ALL_NODES
        if reads_it and _falls_short(present.value if present else default, change):
            yield _placed(change, present, group.slot_for(name), group.origin)
    yield from _outside_files(change, subject, given)


def _outside_files(change: SettingChange, subject: AdviceSubject, given: Given) -> Iterator[SettingEdit]:
    """Yield what no edit reaches: a value from an option or a running cluster, and nodes whose files are not given."""
    name, description = change.name, given.description
    of_files = {item.origin for group in description.groups for item in group.properties}
    if description.groups:
        of_files |= {topic.origin for topic in description.topics}
    how = "set it in the files of the nodes, and restart them"
    if name in _DYNAMIC:
        how = "use kafka-configs --alter --entity-type brokers --entity-default --add-config"
    others = [
        item for item in given.settings if item.name in (name, _DYNAMIC.get(name)) and item.origin not in of_files
    ]
    for item in others:
        if _falls_short(item.value, change):
            yield SettingEdit(item.name, change.value, item.origin, by_hand=how)
    if not description.groups and not others:
        yield SettingEdit(name, change.value, "", by_hand=how)
    elif description.groups and name == MIN_ISR and config_of(subject.spec).kafka.eligible_leader_replicas_enable:
        yield SettingEdit(name, change.value, "", by_hand=f"a running cluster keeps its old minimum, so also {how}")
    if description.groups and name in _OF_ALL_NODES and _lacks_controllers(description, subject):
        yield SettingEdit(name, change.value, "", by_hand="set it on the controllers too, whose files are not given")


def _lacks_controllers(description: Description, subject: AdviceSubject) -> bool:
    roles = [values_of(properties).get("process.roles", "").strip() for _, properties in description.nodes]
    return subject.spec.mode == "kraft" and set(roles) == {"broker"}


def _of_replicas(change: SettingChange, topics: Sequence[DescribedTopic]) -> Iterator[SettingEdit]:
    for topic in topics:
        if topic.stated_replicas is not None:
            yield _placed(change, topic.stated_replicas, None, topic.origin)
        elif topic.replicas is not None and not topic.placement:
            how = f"for {topic.name}; reassign it first, because some tools would refuse that or re-create the topic"
            yield SettingEdit(topic.replicas_key, change.value, topic.origin, by_hand=how)


def _of_topics(change: SettingChange, topics: Sequence[DescribedTopic]) -> Iterator[SettingEdit]:
    """Yield the edits of the topics' own settings.

    A topic's own value overrides that of the brokers. __transaction_state always has its own minimum.
    """
    name, others = _DYNAMIC.get(change.name, ""), []
    how = _ALTER_TOPIC
    if change.name == TRANSACTIONS_MIN_ISR:
        yield SettingEdit(MIN_ISR, change.value, "", by_hand=f"for an existing {TRANSACTIONS_TOPIC}, {how}")
    for topic in topics:
        if name in topic.modelled and _falls_short(topic.modelled[name], change):
            present = {item.name: item for item in topic.stated_settings}.get(name)
            if present is None:
                others.append(topic)
            else:
                yield _placed(change, present, None, topic.origin)
    if others:
        yield SettingEdit(
            name, change.value, others[0].origin, by_hand=f"for {some([other.name for other in others])}, {how}"
        )
