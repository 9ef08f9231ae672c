"""Answers which values of a setting a broker can hold at the current event.

The first of these that is set applies (KIP-226): the topic's own value, the broker's dynamic value, the dynamic default
of the cluster, and the broker's file. For each level, the last `settings-received` of the broker's process counts.

Example: the brokers' files have log.retention.ms=2000, and orders is created with retention.ms=86400000. No broker can
hold 2000 for it. The setting is then lowered to 5000. Broker 3 is cut off, and can hold only 86400000 until that
change reaches it.

Until a broker has received a level, it can hold a value that was committed there: for a topic, since its creation.
So a broker that never asks for a topic's settings may not use the defaults in their place. A receipt may never come, so
a value stops counting once it was replaced before the process started or, in KRaft, within what the broker has applied.
In ZooKeeper mode, SettingsBoundedTime demands the receipt.
"""

from collections.abc import Iterable, Mapping
from copy import copy
from typing import Literal, NamedTuple

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header, TimingName
from fencepost.histories.partition_names import topic_id_of, topic_of


class TopicSetting(NamedTuple):
    """A setting of topics.

    of_brokers: the property that is its default.
    timing: for a time, the fields of the header's `timing` with the value of the brokers' files. The first set counts.
    """

    name: str
    of_brokers: str
    timing: tuple[TimingName, ...] = ()


MIN_ISR = TopicSetting("min.insync.replicas", "min.insync.replicas")
CLEANUP_POLICY = TopicSetting("cleanup.policy", "log.cleanup.policy")
RETENTION_BYTES = TopicSetting("retention.bytes", "log.retention.bytes")
RETENTION_TIME = TopicSetting(
    "retention.ms", "log.retention.ms", ("log_retention_us", "log_retention_by_minutes_us", "log_retention_by_hours_us")
)
LOCAL_RETENTION_BYTES = TopicSetting("local.retention.bytes", "log.local.retention.bytes")
LOCAL_RETENTION_TIME = TopicSetting("local.retention.ms", "log.local.retention.ms", ("log_local_retention_us",))
SEGMENT_TIME = TopicSetting("segment.ms", "log.roll.ms", ("log_roll_us", "log_roll_by_hours_us"))
FLUSH_MESSAGES = TopicSetting("flush.messages", "log.flush.interval.messages")
FLUSH_TIME = TopicSetting(
    "flush.ms", "log.flush.interval.ms", ("log_flush_interval_us", "log_flush_scheduler_interval_us")
)
#: The period of the brokers' flusher, which is also the default of `FLUSH_TIME`.
FLUSH_PERIOD = "log.flush.scheduler.interval.ms"
#: The values of those three with which a log is synced only when it rolls.
NO_FLUSH = None, "", str(2**63 - 1)
#: In the order of their precedence.
_RETENTION_UNITS_US = {
    "log.retention.ms": 1_000,
    "log.retention.minutes": 60_000_000,
    "log.retention.hours": 3_600_000_000,
}

#: All dynamic settings of one topic, broker or group.
_Version = Mapping[str, str]


class _Receipt(NamedTuple):
    """The versions of one resource's settings that a broker can hold, from the event with this index on."""

    event: int
    versions: tuple[_Version, ...]


class _Commit(NamedTuple):
    """A version of one resource's settings, with the index of the event and the end of the batch that committed it."""

    version: _Version
    event: int = -1
    end_offset: int = -1


class _Applied(NamedTuple):
    """A batch of metadata that a KRaft broker has applied: the index of that event, and its end."""

    event: int = -1
    end_offset: int = -1


class BrokerSettings(EventRouter):
    """Tracks which values of each setting a broker can hold.

    Takes each event after the metadata view.
    In the queries, `partition` has its topic id (`orders-0/<topic id>`). With `since`, the index of an event, the
    answer covers the whole time from that event on.

    has_receipts: False for a history from before `settings-received`.
    """

    def __init__(self, header: Header, view: MetadataView) -> None:
        self._header = header
        self._view = view
        self.has_receipts = header.offers(ev.SettingsReceived.F)
        #: broker -> resource, such as `topic:orders` -> what has reached its process, oldest first
        self._receipts: dict[int, dict[str, list[_Receipt]]] = {}
        #: a topic's id, or another resource -> each committed version
        self._committed: dict[str, list[_Commit]] = {}
        #: broker -> the index of its process's start
        self._starts: dict[int, int] = {}
        #: KRaft broker -> its first batch, and each with which its process has passed a change
        self._applied: dict[int, list[_Applied]] = {}
        self._changed_offset = -1
        #: In a procedure, each broker's own file.
        self._files: dict[int, ev.NodeConfigured] = {}
        self._asked_to_delete: set[str] = set()
        self._is_caught_up = False
        #: The answers of `numbers` since the last change. Each append asks.
        self._answers: dict[tuple[int, str, str, int], list[int]] = {}

    # --- queries --------------------------------------------------------------------------------------------------

    def values(self, broker: int, partition: str, setting: TopicSetting, since: int = NOW) -> list[str]:
        """Return the values that the broker can hold. The list is empty if the history shows none."""
        own = self._files[broker].properties if broker in self._files else {}
        static = own.get(setting.of_brokers, self._header.properties.get(setting.of_brokers))
        if static is None and setting is FLUSH_MESSAGES and self._header.is_tapped:
            static = str(NOW)  # Kafka's default is never.
        values = (static if value is None else value for value in self._dynamic(broker, partition, setting, since))
        return [value for value in values if value is not None]

    def numbers(self, broker: int, partition: str, setting: TopicSetting, since: int = NOW) -> list[int]:
        """Like `values`, in ascending order. Times are microseconds, and a negative limit means none."""
        question = broker, partition, setting.name, since
        if question not in self._answers:
            if setting.timing:
                numbers = self._times_us(self._dynamic(broker, partition, setting, since), setting.timing, broker)
            else:
                numbers = [int(value) for value in self.values(broker, partition, setting, since)]
            self._answers[question] = sorted(numbers)
        return self._answers[question]

    def caught_up(self) -> BrokerSettings:
        """Return a view for the current event, in which each broker knows every committed change."""
        view = copy(self)
        view._is_caught_up, view._answers = True, {}
        return view

    def last_change(self, broker: int, partition: str) -> int:
        """Return the index of the last event that committed a setting of this topic or broker, or -1."""
        resources = topic_id_of(partition), f"broker:{broker}", "broker:"
        return max((change.event for name in resources for change in self._committed.get(name, ())[-1:]), default=-1)

    def has_group_settings(self, group: str) -> bool:
        """Whether a group has ever had settings of its own."""
        return f"group:{group}" in self._committed

    def of_group(self, broker: int, group: str, name: str, default: str) -> list[str]:
        """Return the values of a group's setting that the broker can hold."""
        return [default if value is None else value for value in self._of_resource(broker, "group", group, name, NOW)]

    def group_times_us(self, group: str, name: str, default: TimingName) -> list[int]:
        """Return the values of a group's timeout (KIP-848) that some broker can hold. Any may coordinate it."""
        held = (self._of_resource(broker, "group", group, name, NOW) for broker in self._header.brokers)
        return self._times_us([value for values in held for value in values] or [None], (default,))

    def _times_us(self, values_ms: Iterable[str | None], static: tuple[TimingName, ...], broker: int = -1) -> list[int]:
        own = self._files[broker].timing if broker in self._files else {}
        in_file = (own.get(name, self._header.timing.get(name)) for name in static)
        static_us = next((time_us for time_us in in_file if time_us is not None), None)
        if static is RETENTION_TIME.timing and self._header.is_tapped:  # Its header has only the properties.
            given = ((self._header.properties.get(name), unit_us) for name, unit_us in _RETENTION_UNITS_US.items())
            static_us = next((int(text) * unit_us for text, unit_us in given if text is not None), None)
        times_us = (static_us if value is None else int(value) * 1000 for value in values_ms)
        return [time_us for time_us in times_us if time_us is not None]

    def _dynamic(self, broker: int, partition: str, setting: TopicSetting, since: int) -> list[str | None]:
        """Return the possible dynamic values. None stands for the value of the broker's file."""
        levels = [self._of_topic(broker, partition, setting, since)]
        if setting is CLEANUP_POLICY and topic_of(partition) in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC):
            levels.append(["compact"])  # Kafka creates them so
        levels += [self._of_resource(broker, "broker", name, setting.of_brokers, since) for name in (str(broker), "")]
        possible: list[str | None] = []
        for level in levels:
            possible += [value for value in level if value is not None]
            if None not in level:
                return possible
        return [*possible, None]

    def _of_topic(self, broker: int, partition: str, setting: TopicSetting, since: int) -> list[str | None]:
        topic_id = topic_id_of(partition)
        created = self._view.created.get(topic_id, -1)
        # What the broker received before the creation was about an earlier topic of that name.
        receipts = self._receipts.get(broker, {}).get(f"topic:{topic_of(partition)}", ())
        own = [receipt for receipt in receipts if receipt.event > created]
        values = self._values(broker, self._committed.get(topic_id, []), own, setting.name, since)
        # An older history does not show when a deletion made a broker fall back to its default retention.
        is_kept = self._header.is_tapped and topic_of(partition) not in self._asked_to_delete
        return values if self.has_receipts or setting is MIN_ISR or is_kept else [*values, None]

    def _of_resource(
        self, broker: int, kind: Literal["broker", "group"], owner: str, name: str, since: int
    ) -> list[str | None]:
        resource = f"{kind}:{owner}"
        receipts = self._receipts.get(broker, {}).get(resource, [])
        values = self._values(broker, [_Commit({}), *self._committed.get(resource, ())], receipts, name, since)
        # A ZooKeeper server that lags may not list the znode yet. SettingsBoundedTime limits that.
        is_on_zookeeper = self._header.zookeepers and broker not in self._applied
        return [*values, None] if is_on_zookeeper and not receipts and None not in values else values

    def _values(
        self, broker: int, commits: list[_Commit], receipts: list[_Receipt], name: str, since: int
    ) -> list[str | None]:
        """Return the values of a setting that a broker can have held at one level, from the event `since` on.

        A level is the topic, the broker, or the cluster's default. None means that the setting is not set there.
        """
        applied = next(
            (applied for applied in reversed(self._applied.get(broker, ())) if applied.event <= since), _Applied()
        )
        possible = self._not_replaced(broker, commits, applied, since) or [{}]
        versions: list[_Version] = []
        for receipt in reversed(receipts):
            # The broker has applied a change since, for which no receipt has come.
            if receipt.event < applied.event and receipt.versions[0] not in possible:
                versions += possible
                break
            versions += receipt.versions
            if receipt.event <= since:
                break
        else:
            versions += possible
        return list(dict.fromkeys(version.get(name) for version in versions))

    def _not_replaced(self, broker: int, commits: list[_Commit], applied: _Applied, since: int) -> list[_Version]:
        """Return the committed versions, from the last one that the broker must know at that event on."""
        if self._is_caught_up:
            return [commit.version for commit in commits[-1:]]
        start, first = self._starts.get(broker, -1), 0
        if self.has_receipts and since >= start:
            known = (commit.event < start or commit.end_offset <= applied.end_offset for commit in commits)
            first = max((place for place, is_known in enumerate(known) if is_known), default=0)
        return [commit.version for commit in commits[first:]]

    # --- events ---------------------------------------------------------------------------------------------------

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        view = self._view
        changed: dict[tuple[str, str], None] = {}
        for _, kind, fields in view.new_records:
            if kind == "TopicRecord":
                changed["topic", fields["name"]] = None
            elif kind == "ConfigRecord":
                changed[fields["resource_type"], fields["resource_name"]] = None
        # In a migration, ZooKeeper's offsets cannot be compared with a broker's.
        end_offset = NOW if event.node in self._header.zookeepers else event.end_offset
        for kind, name in changed:
            # ZooKeeper has a topic's settings before the topic.
            for resource in view.ids_of(name)[-1:] if kind == "topic" else [f"{kind}:{name}"]:
                self._committed.setdefault(resource, []).append(
                    _Commit(view.own_settings(kind, name), event.index, end_offset)
                )
            self._changed_offset = self._changed_offset if end_offset == NOW else end_offset
            self._answers.clear()
        if event.role == "broker":
            applied = self._applied.setdefault(event.node, [])
            if not applied or applied[-1].end_offset < self._changed_offset:
                applied.append(_Applied(event.index, event.end_offset))
                self._answers.clear()

    @handles()
    def _on_settings(self, event: ev.SettingsReceived) -> None:
        receipts = self._receipts.setdefault(event.node, {}).setdefault(event.key, [])
        receipts.append(_Receipt(event.index, (event.settings,)))
        self._answers.clear()

    @handles()
    def _on_deletion(self, event: ev.DeletionReceived) -> None:
        """Update the settings that a broker can hold when it learns that a topic is deleted.

        A ZooKeeper-mode broker forgets a topic's settings with its last partition, and stops the replicas later.
        """
        receipts = self._receipts.get(event.node, {}).get(f"topic:{event.key}")
        if receipts and self._header.zookeepers:
            receipts.append(_Receipt(event.index, (receipts[-1].versions[0], {})))
        elif receipts:
            receipts.clear()
        self._answers.clear()

    @handles(INVOKE)
    def _on_deletion_asked(self, event: ev.DeleteTopic) -> None:
        self._asked_to_delete.add(event.key)
        self._answers.clear()

    @handles()
    def _on_file(self, event: ev.NodeConfigured) -> None:
        self._files[event.node] = event

    @handles()
    def _on_start(self, event: ev.NodeStarted) -> None:
        self._receipts.pop(event.node, None)
        self._applied.pop(event.node, None)
        self._starts[event.node] = event.index
        self._answers.clear()
