"""Compares the effective settings of durability before the first step of a procedure and after the last.

A setting can change although no step names it. Example: only the brokers' files have min.insync.replicas=2. Enabling
eligible leader replicas stores the active controller's value, 1, as the cluster's default (KIP-966). From then on, an
edit of the files has no effect.
"""

from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from fencepost.checkers.state.settings import FLUSH_MESSAGES, FLUSH_TIME, MIN_ISR
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header

_UNCLEAN, _REPLICATION = "unclean.leader.election.enable", "default.replication.factor"
_ELR = "eligible.leader.replicas.version"
#: A topic's setting -> the property that is its default.
_OF_TOPICS = {setting.name: setting.of_brokers for setting in (MIN_ISR, FLUSH_MESSAGES, FLUSH_TIME)} | {
    _UNCLEAN: _UNCLEAN
}
#: Kafka reads these only when it creates that topic.
_OF_CREATION = {
    "offsets.topic.replication.factor": OFFSETS_TOPIC,
    "transaction.state.log.replication.factor": TRANSACTIONS_TOPIC,
    "transaction.state.log.min.isr": TRANSACTIONS_TOPIC,
}
_NAMES = (*_OF_TOPICS.values(), "log.flush.scheduler.interval.ms", _REPLICATION, *_OF_CREATION)
#: Kafka's default for "never" is the largest long.
_NEVER = 1e15


class SettingChange(NamedTuple):
    """A setting whose effective value has changed, or that a step has edited without effect.

    before, after: the effective values; several if nodes differ. They are equal if the edit had no effect.
    step: the number of the first step that changed or edited it.
    ignored: the value that has no effect, if any.
    """

    name: str
    before: str
    after: str
    step: int
    message: str
    ignored: str | None = None


def setting_changes(header: Header, events: Iterable[Event]) -> list[SettingChange]:
    """Return what the steps of a procedure have done to the settings of durability."""
    settings = _Settings(header)
    for event in events:
        settings.take(event)
    return [*settings.changes(), *settings.requested]


class _Settings:
    """Follows the nodes' files and the dynamic settings. requested: the changes of features and of single topics."""

    def __init__(self, header: Header) -> None:
        self._header = header
        self._files: dict[int, ev.NodeConfigured] = {}
        self._step: ev.StepBegan | None = None
        self._before: dict[str, str] = {}
        #: setting -> the first step that changed its effective value; -> the first that edited it, and the last value
        self._changed: dict[str, int] = {}
        self._edited: dict[str, tuple[int, str]] = {}
        self._stored_minimum: str | None = None
        self._of_topics: dict[tuple[str, str], str | None] = {}
        self._elr_level = self._next_offset = 0
        self.requested: list[SettingChange] = []

    def take(self, event: Event) -> None:
        if isinstance(event, ev.MetadataApplied):
            self._on_records(event)
        elif isinstance(event, ev.NodeConfigured) and "zookeeper" not in event.roles:
            former, self._files[event.node] = self._files.get(event.node, event), event
            for name in _NAMES:
                if self._step and (value := self._in_file(event, name)) != self._in_file(former, name):
                    self._edited[name] = self._edited.get(name, (self._step.step,))[0], value
        elif isinstance(event, ev.ProcedureEnded):
            self._files = {node: file for node, file in self._files.items() if node in event.started}
            self._end_step()
        elif isinstance(event, ev.StepBegan):
            self._end_step()
            self._step = event

    def _end_step(self) -> None:
        for name in _NAMES:
            if self._step is None:
                self._before[name] = self._effective(name)
            elif self._effective(name) != self._before[name]:
                self._changed.setdefault(name, self._step.step)

    def _on_records(self, event: ev.MetadataApplied) -> None:
        for offset, kind, fields in event.records:
            if offset < self._next_offset and self._header.mode != "migration":  # A migration has two logs.
                continue
            self._next_offset = offset + 1
            if kind == "FeatureLevelRecord" and fields["name"] == _ELR:
                self._request(_ELR, str(self._elr_level), str(fields["level"]))
                self._elr_level = fields["level"]
            elif kind == "ConfigRecord" and (name := fields["name"]) in _OF_TOPICS:
                topic, value = fields["resource_name"], fields["value"]
                # The workload's own requests are no effect of the steps.
                if not topic and any(other == "FeatureLevelRecord" for _, other, _ in event.records):
                    self._stored_minimum = value
                elif self._step and self._step.action == f"alter-config {topic}":
                    default = self._effective(_OF_TOPICS[name])
                    self._request(f"{name} of {topic}", self._of_topics.get((topic, name)) or default, value or default)
                self._of_topics[topic, name] = value

    def _request(self, name: str, before: str, after: str) -> None:
        if self._step and before != after:
            self.requested.append(_change(name, before, after, self._step.step))

    def _in_file(self, file: ev.NodeConfigured, name: str) -> str:
        text = str(file.properties.get(name, self._header.properties.get(name, "")))
        if not text.replace(".", "", 1).isdigit():
            return text or "none"
        number = float(text) * (self._header.times_divided_by if name.endswith(".ms") else 1)
        return "none" if number >= _NEVER else f"{number:.15g}"

    def _readers(self, name: str) -> Collection[str]:
        """Return the roles whose files decide a setting."""
        if name == _REPLICATION:
            return "broker", "controller"
        has_quorum = any("controller" in file.roles for file in self._files.values())
        return ("controller",) if name == _UNCLEAN and has_quorum else ("broker",)

    def _effective(self, name: str) -> str:
        if name == MIN_ISR.name and self._stored_minimum:
            return self._stored_minimum
        roles = set(self._readers(name))
        values = {self._in_file(file, name) for file in self._files.values() if roles.intersection(file.roles)}
        return " or ".join(sorted(values))

    def changes(self) -> Iterator[SettingChange]:
        """Yield the changes of the cluster's defaults."""
        for name, before in self._before.items():
            after, is_stored = self._effective(name), name == MIN_ISR.name and bool(self._stored_minimum)
            step, wanted = self._edited.get(name, (0, after))
            if name in _OF_CREATION:
                after, why = before, f"an existing {_OF_CREATION[name]} keeps its replicas and settings"
            elif is_stored:
                why = "eligible leader replicas have stored a cluster default; change that with kafka-configs"
            else:
                why = f"Kafka takes it from the {' and '.join(self._readers(name))}s' files"
            if after and after != before and name in self._changed:
                scope = ", only for new topics" if name == _REPLICATION else ", for topics without their own"
                cause = ", because the active controller's value becomes the cluster default" if is_stored else scope
                yield _change(name, before, after, self._changed[name], cause)
            if after and step and wanted not in after.split(" or "):
                message = f"{name}={wanted} at step {step} has no effect: it stays {after}, because {why}"
                yield SettingChange(name, after, after, step, message, wanted)


def _change(name: str, before: str, after: str, step: int, remark: str = "") -> SettingChange:
    return SettingChange(name, before, after, step, f"{name} changes from {before} to {after} at step {step}{remark}")
