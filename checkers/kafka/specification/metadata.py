"""Checks every read of topics, settings, quotas and credentials.

*AcknowledgedMetadataWrite.* Example: a topic is created, and a read long afterwards lists no such topic, or one with
another id. A setting is removed, and a read shows it again.

*AcknowledgedMetadataWrite.* Topics, settings and ACLs are read from a copy. A read of settings also shows whether the
topic exists. A creation that overlaps a deletion can take effect twice, because a broker resends it. Topics and
settings that no client has asked for are checked only on a real cluster that Fencepost has started.

*AcknowledgedMetadataWrite.* On a real cluster, the last read may lack only a write that is still spreading. The verdict
is then UNKNOWN. So it is if a read omits a written setting or the id of a topic, and if an older history does not show
whether a value is the default.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Sighting, Write, answering
from fencepost.checkers.kafka.specification.objects import Setting, Special, Topic
from fencepost.checkers.kafka.specification.settings import normalised
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span
from fencepost.checkers.state.topic_lives import Life
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: How clients spell the id of a topic that has none, as before KIP-516.
_NO_IDS = (None, "", "None", "A" * 22, "00000000-0000-0000-0000-000000000000")
_Reading = ev.DescribeTopics | ev.DescribeConfig | ev.DescribeClient
_Changing = ev.CreateTopic | ev.DeleteTopic | ev.AlterConfig | ev.AlterClient


class KeptMetadata(ObjectChecker):
    """Checks each topic and each setting."""

    name = "kept-metadata"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (ACKNOWLEDGED,)
    due = MappingProxyType({ACKNOWLEDGED: ev.DescribeTopics})
    consumes = frozenset(kind.F for kind in (*_Reading.__args__, *_Changing.__args__))

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: Whether only the history's clients make topics and settings. The header of an existing cluster does not say.
        self._is_complete = header.is_real_kafka and header.properties.get("auto.create.topics.enable") == "false"
        self._topics: dict[str, Topic] = {}
        #: By resource, such as `topic:orders`, and by name.
        self._settings: dict[str, dict[str, Setting]] = {}

    def is_due(self, event: Event) -> bool:
        return event.type == OK and bool(self.state.timeline.all(ev.CreateTopic))

    def collect(self) -> None:
        changes = self.state.calls.of(*_Changing.__args__)
        readings = self.state.calls.of(*_Reading.__args__)
        for call in (*sorted(changes, key=lambda call: call.asked.index), *readings):
            self._name_objects(call)
        for call in changes:
            self._take_change(call)
        for call in readings:
            if call.is_ok:
                self._take_reading(call)
            elif call.answer.error == "UNKNOWN_TOPIC_OR_PARTITION" and call.asked.key in self._topics:
                self._add_read(self._topics[call.asked.key], Special.ABSENT, "absent", call)
            elif self.header.is_real_kafka and call.answer.type != INVOKE:
                self.skip(ACKNOWLEDGED, NOT_OBSERVED)
        for subject, reads in self.reads.items():
            if self.header.is_real_kafka and (last := self._last_of(subject, reads)) is not None:
                last.is_final = True

    def _name_objects(self, call: ClientCall[_Changing | _Reading]) -> None:
        """Note the topics and settings that an operation makes known. Servers' own topics begin with "_"."""
        match call.answer:
            case ev.CreateTopic(key=topic):
                is_new = self._is_complete or call.answer.error != "TOPIC_ALREADY_EXISTS"
                self._topics.setdefault(topic, Topic(topic, Special.ABSENT if is_new else Special.UNKNOWN))
                self._name_settings(topic, *call.asked.configs or ())  # type: ignore[union-attr]
            case ev.DeleteTopic(key=topic) if not call.has_failed:
                self._name_settings(topic)
            case ev.AlterConfig(key=topic) if not call.has_failed:
                self._name_settings(topic, call.asked.name)  # type: ignore[union-attr]
            case ev.AlterClient(key=entity, name=name):
                self._settings.setdefault(entity, {}).setdefault(name, Setting(entity, name, Special.DEFAULT))
            case ev.DescribeTopics() as listing if call.is_ok and self._is_complete:
                for topic in (topic for topic in listing.topics if not topic.startswith("_")):
                    self._name_settings(topic)
            case ev.DescribeConfig(key=topic) as read if call.is_ok and self._is_complete and not topic.startswith("_"):
                self._name_settings(topic, *read.overrides or ())

    def _name_settings(self, name: str, *settings: str) -> None:
        is_absent = self._is_complete and not name.startswith("_")
        topic = self._topics.setdefault(name, Topic(name, Special.ABSENT if is_absent else Special.UNKNOWN))
        known = self._settings.setdefault(f"topic:{name}", {})
        known.update((setting, Setting(f"topic:{name}", setting, topic.initial)) for setting in settings)

    # --- writes -------------------------------------------------------------------------------------------------------

    def _take_change(self, call: ClientCall[_Changing]) -> None:
        asked = call.asked
        if call.has_failed:
            return
        if isinstance(asked, ev.AlterConfig | ev.AlterClient):
            setting = self._settings[_resource_of(asked)][asked.name]
            words = "it was removed" if asked.value_ is None else f"it was set to {asked.value_}"
            self.add_write(setting, "alter", _written(asked.value_), call, words)
            return
        topic, settings = self._topics[asked.key], self._settings[_resource_of(asked)].values()
        if isinstance(asked, ev.DeleteTopic):
            for subject in (topic, *settings):
                self.add_write(subject, "delete", Special.ABSENT, call, "the topic was deleted")
            return
        topic_id = _id_or_present(call.answer.topic_id)  # type: ignore[union-attr]
        values = {setting: _written((asked.configs or {}).get(setting.setting)) for setting in settings}
        if call.is_ok:
            words = "it was created" + ("" if topic_id is Special.PRESENT else f" with the id {topic_id}")
            self.writes[topic].append(Write("create", topic_id, asked, call.answer, words))
            for setting, value in values.items():
                self.writes[setting].append(Write("create", value, asked, call.answer, f"it was set to {value}"))
        if call.may_act_later or self._overlaps_deletion(call):
            for subject, value in ((topic, Special.PRESENT), *values.items()):
                self.writes[subject].append(Write("create", value, asked, call.answer, is_certain=False))

    def _overlaps_deletion(self, creation: ClientCall[_Changing]) -> bool:
        return any(
            call.asked.key == creation.asked.key
            and not call.has_failed
            and call.asked.index < creation.answer.index
            and (call.may_act_later or call.answer.index > creation.asked.index)
            for call in self.state.calls.of(ev.DeleteTopic)
        )

    # --- reads --------------------------------------------------------------------------------------------------------

    def _take_reading(self, call: ClientCall[_Reading]) -> None:
        answer = call.answer
        if isinstance(answer, ev.DescribeTopics):
            for name, topic in self._topics.items():
                if name in INTERNAL_TOPICS and name not in answer.topics:
                    continue  # Kafka's admin client omits them by default.
                seen = _id_or_present(answer.topics[name]) if name in answer.topics else Special.ABSENT
                words = seen.name.lower() if isinstance(seen, Special) else f"present with the id {seen}"
                self._add_read(topic, seen, words, call)
            return
        if isinstance(answer, ev.DescribeConfig) and answer.key in self._topics:
            self._add_read(self._topics[answer.key], Special.PRESENT, "present", call)
        for setting in self._settings.get(_resource_of(answer), {}).values():
            self._take_setting(setting, answer, call)

    def _take_setting(self, setting: Setting, answer: ev.EntriesRead, call: ClientCall[_Reading]) -> None:
        """A real broker also lists a topic's defaults, and older histories lack their source. Quotas have none."""
        value = answer.entries.get(setting.setting)
        overrides = answer.overrides if isinstance(answer, ev.DescribeConfig) else None
        if value is None:
            omitted = f"at {seconds(answer.time_us)} a read left out {setting}, which a client had written"
            self._add_read(setting, (Special.DEFAULT,), "not set", call, omitted if self.header.is_real_kafka else "")
        elif overrides is not None and setting.setting not in overrides:
            self._add_read(setting, (Special.DEFAULT,), f"the broker's default, {value}", call)
        elif overrides is not None or isinstance(answer, ev.DescribeClient) or not self.header.is_real_kafka:
            self._add_read(setting, (normalised(value),), f"overridden with {value}", call)
        else:
            text, defaults = normalised(value), set(self._defaults(setting.setting))
            is_default = text in defaults or all(write.argument != text for write in self.writes[setting])
            earlier = [write.argument for write in self.writes[setting] if write.ended < call.asked]
            unclear = f"{setting} is {value} again, and the history does not show whether that is the default"
            doubt = unclear if earlier[-1:] == [Special.DEFAULT] and not defaults else ""
            self._add_read(setting, (text, Special.DEFAULT) if is_default else (text,), value, call, doubt)

    def _defaults(self, name: str) -> Iterator[str]:
        """Yield the values of a setting in the topics that have never had their own."""
        if self.state.calls.of(ev.AlterBrokerConfig):
            return
        for call in self.state.calls.of(ev.DescribeConfig):
            setting = self._settings.get(_resource_of(call.answer), {}).get(name)
            is_plain = all(isinstance(write.argument, Special) for write in self.writes.get(setting, ()))
            if call.is_ok and name in call.answer.entries and is_plain:
                yield normalised(call.answer.entries[name])

    def _add_read(
        self, subject: Topic | Setting, seen: object, words: str, call: ClientCall[_Reading], doubt: str = ""
    ) -> None:
        words, stale = (
            f"a read showed that {subject} is {words}",
            self.state.disturbances.of_copies(answering(self.state, call.answer)),
        )
        if seen is Special.ABSENT and self.header.zookeepers:
            # A ZooKeeper-mode broker starts with an empty cache, and serves it until the controller's UpdateMetadata.
            stale = [Span(0, span.until_us) for span in stale if span.from_us <= call.answer.time_us]
        read = Sighting(
            "describe", seen, call.asked, call.answer, ACKNOWLEDGED, words, stale, is_of_copy=True, doubt=doubt
        )
        self.reads[subject].append(read)

    # --- the final reads of a real cluster ----------------------------------------------------------------------------

    def _last_of(self, subject: Topic | Setting, reads: list[Sighting]) -> Sighting | None:
        """Return the read that shows an object at the end. The final reads omit the settings of a deleted topic."""
        heal = self.state.faults.heal
        if isinstance(subject, Topic):
            reads = [read for read in reads if isinstance(read.ended, ev.DescribeTopics)]
        else:
            life = self._life_of(subject)
            reads = [read for read in reads if life and read.ended.index >= life.asked]
        return reads[-1] if reads and (heal is None or reads[-1].began.index > heal.index) else None

    def _life_of(self, setting: Setting) -> Life | None:
        """Return the life of the setting's topic at the end. A user may have a topic's name, and is never deleted."""
        kind, _, name = setting.resource.partition(":")
        return self.state.lives.lasting(name) if kind == "topic" else Life()

    def conclude(self) -> None:
        for subject in (*self.writes,):
            if self.header.is_real_kafka and isinstance(subject, Setting) and self._is_unread(subject):
                self.gap(
                    f"a write was not read back at the end: {subject}", about=[subject.resource.removeprefix("topic:")]
                )
            elif isinstance(subject, Topic) and self._lacks_id(subject):
                self.gap(f"the last listing has no id for {subject}, although its creation returned one")

    def _is_unread(self, setting: Setting) -> bool:
        """Whether the last read omits a written setting, or all reads after its last change and the heal failed."""
        life, heal = self._life_of(setting), self.state.faults.heal
        writes = [
            write for write in self.writes[setting] if write.is_certain and life and write.began.index >= life.asked
        ]
        reads = [
            call for call in self.state.calls.of(ev.DescribeConfig) if _resource_of(call.asked) == setting.resource
        ]
        described = [call.answer.entries for call in reads if call.is_ok]
        changed = max((write.began.index for write in writes if write.f == "alter"), default=None)
        late = [
            call
            for call in reads
            if changed is not None and call.answer.index > max(changed, heal.index if heal else 0)
        ]
        is_omitted = bool(writes and described) and setting.setting not in described[-1]
        return is_omitted or (bool(late) and not any(call.is_ok for call in late))

    def _lacks_id(self, topic: Topic) -> bool:
        last = next((read for read in self.reads.get(topic, ()) if read.is_final), None)
        if last is None or last.argument is not Special.PRESENT or not isinstance(last.ended, ev.DescribeTopics):
            return False
        ids = [write.argument for write in self.writes[topic]], map(_id_or_present, last.ended.topics.values())
        return all(any(not isinstance(value, Special) for value in each) for each in ids)


def _resource_of(operation: ev.KeyedOperation) -> str:
    return operation.key if isinstance(operation, ev.AlterClient | ev.DescribeClient) else f"topic:{operation.key}"


def _id_or_present(topic_id: str | None) -> str:
    return Special.PRESENT if topic_id in _NO_IDS else str(topic_id)


def _written(setting: object) -> str:
    return Special.DEFAULT if setting is None else normalised(setting)
