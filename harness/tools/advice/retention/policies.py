"""What each topic keeps, by its own settings or else by the brokers'."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from fencepost.harness.options.cluster_files.described.stores import Purpose
from fencepost.harness.options.cluster_files.described.topics import OF_RETENTION, DescribedTopic
from fencepost.harness.runtime.text.name_lists import some_topics
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.tiered_storage import AS_WHOLE_LOG, TIERED_TOPIC, is_on
from fencepost.model.configuration.cluster.precedence import REPLICATION
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import whole_number

POLICY, TIME, SIZE = "cleanup.policy", "retention.ms", "retention.bytes"
SEGMENT = "segment.bytes"
KAFKAS_DEFAULT = "Kafka's default"
_DEFAULTS = {
    POLICY: "delete",
    TIME: "604800000",
    SIZE: "-1",
    SEGMENT: "1073741824",
    "segment.ms": "604800000",
    "delete.retention.ms": "86400000",
    "local.retention.bytes": "-2",
    "local.retention.ms": "-2",
}
#: The units in which brokers take a time. The finest one that is set counts.
_UNITS_MS = {"ms": 1, "minutes": 60_000, "hours": 3_600_000}
#: People write a huge number for "no limit". Debezium's own check is content with five years.
_YEAR_MS = 365 * 86_400_000
_ENDLESS = {TIME: 100 * _YEAR_MS, SIZE: 2**50}


@dataclass(frozen=True, slots=True)
class Policy:
    """A topic's retention policy: its own settings and the brokers', by name.

    One without a name stands for new topics.
    """

    topic: DescribedTopic
    own: Mapping[str, Property]
    brokers: Mapping[str, Property]
    purpose: Purpose | None = None

    def inherited(self, name: str) -> list[Property]:
        """Return the brokers' properties and Kafka's default for a topic's setting, in order of precedence."""
        stem, _, unit = OF_RETENTION[name].rpartition(".")
        names = [f"{stem}.{suffix}" for suffix in (_UNITS_MS if unit == "ms" else (unit,))]
        stated = [self.brokers[name] for name in names if name in self.brokers]
        return [*stated, Property(name, _DEFAULTS[name], KAFKAS_DEFAULT)]

    def setting(self, name: str) -> Property:
        """Return the property that is in effect for a setting, under the name that it has where it is set."""
        if name == POLICY and name not in self.own and self.topic.name in INTERNAL_TOPICS:
            return Property(name, "compact", KAFKAS_DEFAULT)
        return self.own.get(name) or self.inherited(name)[0]

    def number(self, name: str) -> int:
        """Return a setting's value in effect, in bytes or milliseconds. Raises PropertyError."""
        return number_of(self.setting(name))

    def is_overridden(self, name: str) -> bool:
        """Return whether the topic's value of a setting differs from the brokers' default."""
        return self.number(name) != number_of(self.inherited(name)[0])

    def limit(self, name: str, on_brokers: bool = False) -> int | None:
        """Return the retention time or size (`name` is TIME or SIZE), or None if that limit deletes nothing.

        on_brokers: the limit of the part that is not only in tiered storage.
        """
        number = self.number(name)
        if on_brokers and self.is_tiered and self.number(f"local.{name}") != AS_WHOLE_LOG:
            number = self.number(f"local.{name}")
        endless = 5 * _YEAR_MS if (name, self.purpose) == (TIME, Purpose.SCHEMA_HISTORY) else _ENDLESS[name]
        return number if self.deletes and 0 <= number < endless else None

    @property
    def is_tiered(self) -> bool:
        """Whether the topic's old segments move to tiered storage."""
        return (
            is_on(self.own[TIERED_TOPIC].value) if TIERED_TOPIC in self.own else TIERED_TOPIC in self.topic.unmodelled
        )

    @property
    def deletes(self) -> bool:
        """Whether the topic's cleanup.policy includes `delete`, so that its retention limits apply."""
        return "delete" in self.setting(POLICY).value.lower()

    @property
    def compacts(self) -> bool:
        """Whether the topic keeps only the last record of each key."""
        return "compact" in self.setting(POLICY).value.lower()

    @property
    def partitions(self) -> int:
        """The topic's number of partitions, or the brokers' default."""
        return self.topic.partitions or len(self.topic.placement) or self._default("num.partitions")

    @property
    def replicas(self) -> int:
        """The topic's replication factor, or the brokers' default."""
        return self.topic.replicas or self._default(REPLICATION)

    @property
    def check_ms(self) -> int:
        """The interval between two retention checks."""
        return self._default("log.retention.check.interval.ms", 300_000)

    def _default(self, name: str, kafkas: int = 1) -> int:
        return max(1, number_of(self.brokers[name])) if name in self.brokers else kafkas


def number_of(item: Property) -> int:
    """A setting's number, with a time in milliseconds. Raises PropertyError for a value that Kafka refuses."""
    number = whole_number(item.value)
    if number is None:
        raise PropertyError(f"{item.origin}: {item.name} must be a whole number without a unit")
    return max(AS_WHOLE_LOG, number * _UNITS_MS.get(item.name.rpartition(".")[2], 1))


def stated_words(item: Property) -> str:
    """Describe a setting with its origin, such as "log.retention.hours=24 (server.properties line 3)"."""
    return f"{item.name}={item.value} ({item.origin})"


def names_of(policies: Sequence[Policy]) -> str:
    """List the names of the first few topics of these policies."""
    return some_topics([policy.topic.name or "a new topic" for policy in policies])
