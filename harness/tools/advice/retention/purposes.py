"""Compares the retention of each state topic, such as connect-offsets, with what its program requires."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from fencepost.harness.options.cluster_files.described.stores import Purpose
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.advice.retention.findings import Harm, RetentionRisk
from fencepost.harness.tools.advice.retention.policies import POLICY, SIZE, TIME, Policy, names_of, stated_words
from fencepost.harness.tools.advice.retention.units import size_words, time_words
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC


class _Keeps(Enum):
    """What a state topic must keep."""

    #: cleanup.policy is compact and nothing else.
    EACH_KEY = auto()
    #: The same, but `compact,delete` with a time is right for a windowed store.
    EACH_KEY_OR_WINDOW = auto()
    #: No limit, and no compaction.
    EACH_RECORD = auto()
    #: No limit, with or without compaction.
    ANY_AGE = auto()


@dataclass(frozen=True, slots=True)
class _Requirement:
    keeps: _Keeps
    source: str
    has_one_partition: bool = False


_CONNECT = "Kafka's TopicAdmin.verifyTopicCleanupPolicyOnlyCompact"
_STREAMS = "Kafka's InternalTopicManager"
_REQUIREMENTS = {
    Purpose.CONNECT_CONFIGS: _Requirement(_Keeps.EACH_KEY, "Kafka's KafkaConfigBackingStore", has_one_partition=True),
    Purpose.CONNECT_OFFSETS: _Requirement(_Keeps.EACH_KEY, _CONNECT),
    Purpose.CONNECT_STATUS: _Requirement(_Keeps.EACH_KEY, _CONNECT),
    Purpose.CHANGELOG: _Requirement(_Keeps.EACH_KEY_OR_WINDOW, _STREAMS),
    Purpose.REPARTITION: _Requirement(_Keeps.EACH_RECORD, _STREAMS),
    Purpose.SCHEMA_HISTORY: _Requirement(_Keeps.EACH_RECORD, "Debezium's KafkaSchemaHistory", has_one_partition=True),
    Purpose.SCHEMAS: _Requirement(_Keeps.EACH_KEY, "Confluent's KafkaStore", has_one_partition=True),
    Purpose.APICURIO: _Requirement(_Keeps.ANY_AGE, "Apicurio Registry's issue 2684"),
    Purpose.APICURIO_3: _Requirement(_Keeps.EACH_RECORD, "Apicurio Registry's issue 7830"),
    Purpose.COORDINATOR: _Requirement(_Keeps.EACH_KEY, "Kafka's GroupCoordinator and TransactionStateManager"),
    Purpose.PERMANENT: _Requirement(_Keeps.ANY_AGE, "--permanent"),
}
type _Settings = tuple[tuple[str, str], ...]


def purpose_findings(policies: Sequence[Policy]) -> Iterator[RetentionRisk]:
    """Yield the risks of state topics that keep too little. Topics with the same requirement and remedy share one."""
    alike: dict[tuple[_Requirement, _Settings, bool], list[Policy]] = {}
    for policy in policies:
        if policy.purpose is None:
            continue
        required = _REQUIREMENTS[policy.purpose]
        if settings := _remedy(policy, required.keeps):
            alike.setdefault((required, settings, bool(_loss(policy, settings))), []).append(policy)
        if required.has_one_partition and policy.partitions > 1:
            text = f"Recreate {names_of([policy])} with 1 partition ({policy.topic.origin})"
            reason = f"{policy.purpose.value} must be in one order (source: {required.source})"
            yield RetentionRisk(Harm.UNFIT, f"{text}: {reason}", (policy.topic,), source=required.source)
    for (required, settings, loses), own in alike.items():
        first = own[0]
        held = joined(dict.fromkeys(policy.purpose.value for policy in own if policy.purpose))
        reason = _loss(first, settings) or f"{stated_words(first.setting(POLICY))} is not accepted for"
        values = joined(f"{name}={value}" for name, value in settings)
        text = f"Set {values} for {names_of(own)}: {reason} {held} (source: {required.source})"
        topics = tuple(policy.topic for policy in own)
        yield RetentionRisk(Harm.DELETES if loses else Harm.UNFIT, text, topics, settings, required.source)
    yield from _of_remote_metadata(policies)
    if compacted := [policy for policy in policies if policy.purpose is Purpose.PERMANENT and policy.compacts]:
        text = f"compaction keeps only the last record of each key in {names_of(compacted)}"
        yield RetentionRisk(Harm.WARNING, text, tuple(policy.topic for policy in compacted))


def _of_remote_metadata(policies: Sequence[Policy]) -> Iterator[RetentionRisk]:
    """Yield a risk if __remote_log_metadata may delete the record of a remote segment before that segment expires."""
    for metadata in policies:
        if metadata.topic.name != REMOTE_METADATA_TOPIC or (kept_ms := metadata.limit(TIME)) is None:
            continue
        if longer := [policy for policy in policies if policy.is_tiered and (policy.limit(TIME) or kept_ms) >= kept_ms]:
            settings = ((TIME, "-1"),)
            reason = f"{_loss(metadata, settings)} the records that locate the remote segments of {names_of(longer)}"
            text = f"Set {TIME}=-1 for {REMOTE_METADATA_TOPIC}: {reason}"
            yield RetentionRisk(
                Harm.DELETES, text, (metadata.topic,), settings, "Kafka's TopicBasedRemoteLogMetadataManagerConfig"
            )


def _remedy(policy: Policy, keeps: _Keeps) -> _Settings:
    if keeps is _Keeps.EACH_KEY_OR_WINDOW and policy.compacts:
        return () if policy.limit(SIZE) is None else ((SIZE, "-1"),)
    if keeps is _Keeps.EACH_KEY_OR_WINDOW and _is_of_stream_join(policy):
        return ()
    if keeps in (_Keeps.EACH_KEY, _Keeps.EACH_KEY_OR_WINDOW):
        return () if policy.compacts and not policy.deletes else ((POLICY, "compact"),)
    if keeps is _Keeps.EACH_RECORD and policy.compacts:
        # The limits have had no effect so far, and would begin to delete.
        return (*((name, "-1") for name in (TIME, SIZE) if policy.number(name) >= 0), (POLICY, "delete"))
    return tuple((name, "-1") for name in (TIME, SIZE) if policy.limit(name) is not None)


def _is_of_stream_join(policy: Policy) -> bool:
    """Return whether the topic's name shows it to belong to a join of Kafka Streams.

    The windows of a join keep duplicates, so compaction has nothing to remove there.
    """
    name = policy.topic.name
    return any(part in name for part in ("-JOINTHIS-", "-JOINOTHER-", "-OUTERTHIS-", "-OUTEROTHER-", "-join-store-"))


def _loss(policy: Policy, remedy: _Settings) -> str:
    """Say what deletes records that the remedy would keep, as the start of a clause. Empty if nothing does."""
    if (time_ms := policy.limit(TIME)) is not None and remedy != ((SIZE, "-1"),):
        return f"after {time_words(time_ms)}, {stated_words(policy.setting(TIME))} deletes"
    if (size_bytes := policy.limit(SIZE)) is not None:
        return f"beyond {size_words(size_bytes)}, {stated_words(policy.setting(SIZE))} deletes"
    return ""
