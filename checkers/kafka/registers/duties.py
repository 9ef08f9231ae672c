"""The changes of entries that the cluster makes without a request. Any other change needs one."""

from fencepost.checkers.kafka.registers.committed import Assignment, Kind, RegisterKey, Registers, Version
from fencepost.checkers.kafka.registers.defaults import configured_counts, is_internal_setting, replication_factors
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_writes import is_cleaned_up
from fencepost.histories.vocabulary import MetadataApplied


class Duties:
    """Decides about each version when it is committed."""

    def __init__(self, state: SharedState, registers: Registers) -> None:
        self._state = state
        self._registers = registers
        #: (topic id, setting) for each setting that was removed from ZooKeeper after its topic
        self._cleaned: set[tuple[str, str]] = set()

    def of(self, entry: RegisterKey, version: Version, on_zookeeper: bool) -> str | None:
        """Return the duty that explains a new version, or None if it needs a request."""
        topic = self._registers.topic_of(entry) or ""
        is_removal = version.value is None
        if topic in INTERNAL_TOPICS and not is_removal and self._is_of_creation(topic, entry, version, on_zookeeper):
            return "internal topic"
        match entry.kind:
            case Kind.ASSIGNMENT if version.before and version.value == Assignment(version.before.target):
                return "end of a reassignment"
            case Kind.SETTING if version.record == "RemoveTopicRecord":
                return "deleted topic"
            case Kind.SETTING if is_removal and on_zookeeper and self._uses_cleanup(topic, entry.name):
                return "deleted topic"
            case Kind.SETTING if self._is_for_eligible_leaders(entry, version):
                return "eligible leader replicas"
            case Kind.TOPIC if is_removal and on_zookeeper and self._may_have_old_mark(topic):
                return "earlier deletion of this name"
            case Kind.REGISTRATION if on_zookeeper or not is_removal:
                return "broker's session"
            case Kind.VOTER if not self._registers.table_at(Kind.VOTER, "", version.offset - 1):
                return "initial voters"
        return None

    def _is_of_creation(self, topic: str, entry: RegisterKey, version: Version, on_zookeeper: bool) -> bool:
        if entry.kind == Kind.ASSIGNMENT and version.before is None:
            counts = configured_counts(self._state.timeline, f"{INTERNAL_TOPICS[topic]}.num.partitions")
            factors = replication_factors(self._state.timeline, topic)
            return (not counts or int(entry.name) < max(counts)) and (
                not factors or len(version.value.origin) in factors
            )
        if entry.kind != Kind.SETTING:
            return version.before is None
        timeline = self._state.timeline
        if timeline.header.is_witnessed and not is_internal_setting(timeline, topic, entry.name, version.value):
            return False
        # In ZooKeeper, a broker that loses the race to create the topic still writes its settings.
        first = self._registers.versions(entry)[1]
        return version.is_of_new_topic or (on_zookeeper and first.is_of_new_topic and first.value == version.value)

    def _is_for_eligible_leaders(self, entry: RegisterKey, version: Version) -> bool:
        """Whether the batch that enables them adds the cluster's minimum, or removes that of one broker."""
        if entry.name != "min.insync.replicas" or not entry.resource.startswith("broker:"):
            return False
        if not isinstance(version.event, MetadataApplied):
            return False
        return (version.before if entry.resource == "broker:" else version.value) is None and any(
            kind == "FeatureLevelRecord" and fields["name"] == "eligible.leader.replicas.version" and fields["level"]
            for _, kind, fields in version.event.records
        )

    def _uses_cleanup(self, topic: str, setting: str) -> bool:
        """Whether a controller may still be removing the settings of a deleted topic. It removes each only once."""
        for topic_id in reversed(self._registers.ids_of(topic)):
            is_due = topic_id in self._state.metadata.removed and (topic_id, setting) not in self._cleaned
            if is_due and not is_cleaned_up(self._state.timeline, topic_id):
                self._cleaned.add((topic_id, setting))
                return True
        return False

    def _may_have_old_mark(self, topic: str) -> bool:
        previous = self._registers.ids_of(topic)[-2:-1]
        return any(old in self._state.metadata.removed and self._state.may_keep_mark(old) for old in previous)
