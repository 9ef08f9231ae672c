"""Writes what watching has found as lines of `fencepost.toml`: a whole new file, or what an existing one lacks."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from fencepost.checkers.kafka.application.effects import effects_line, number_line
from fencepost.harness.tools.applications.deployment.config_file import SERVICE_NAME
from fencepost.harness.tools.applications.deployment.description import Deployment, Service
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.questions import MARK, SAMPLE_QUESTION
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.proposals import REPLICAS_QUESTION, effect_lines
from fencepost.harness.tools.applications.discovery.toml_lines import (
    ALLOW_HINT,
    RESTARTS,
    comment,
    compose_topics_comment,
    feed_table,
    heading,
    setting,
)
from fencepost.harness.tools.applications.discovery.updating import SIGNATURE
from fencepost.harness.tools.applications.effects.places import read_demands, read_numbers


@dataclass(frozen=True, slots=True)
class WatchedFile:
    """The settings that a discovery adds to the user's own.

    deployment: as the user has described it.
    never: the user's values of `--never`.
    url: that of a new feed of requests, without secrets.
    recorded_files: by topic, the name of the file with its recording.
    """

    deployment: Deployment
    discovery: Discovery
    never: Sequence[str]
    url: str | None
    recorded_files: Mapping[str, str]

    def whole(
        self, settings: Mapping[str, object], service_keys: Mapping[str, object], compose_topics: Sequence[str]
    ) -> Iterator[str]:
        """Yield a new file for one command.

        settings: the options that the user has typed, by their keys.
        service_keys: the command and its variables.
        compose_topics: the topics among the settings that come from the Compose file.
        """
        yield f"{SIGNATURE}, from a run without faults. Check it, and then run"
        yield "# `fencepost exec --quick`. Each option of `fencepost exec` can be a key up here."
        yield ""
        yield setting("topic", [*_texts(settings.get("topic")), *self._new_topics()])
        used = self.discovery.read | self.discovery.written
        yield from compose_topics_comment([topic for topic in compose_topics if topic not in used])
        yield from (
            setting(key, value)
            for key, value in settings.items()
            if key not in ("topic", "pipeline", "effects", "effects-per-input", "never")
        )
        yield from (effects_line(*pair) for pair in read_demands(_texts(settings.get("effects"))).items())
        for place, number in read_numbers(_texts(settings.get("effects-per-input"))).items():
            yield number_line(place, str(number))
        if self.never and not self._never_aborted():
            yield setting("never", self.never)
        yield from self._top_lines()
        if not ("allow" in settings or self.discovery.uses_transactions):
            yield from ALLOW_HINT
        for feed in self.discovery.feeds:
            yield from self._feed_table(feed)
        yield from self._dependency_tables()
        yield from self._only_service(service_keys)
        if "pipeline" in settings:
            yield setting("pipeline", settings["pipeline"])

    def additions(self) -> Iterator[str]:
        """Yield the lines to add to an existing file, below the names of their tables."""
        if topics := self._new_topics():
            yield setting("topic", topics) + ("  # beside yours" if self.deployment.cluster.topics else "")
        yield from self._top_lines()
        for service in self.deployment.services:
            if service.name in self.discovery.producers:
                yield ""
                yield comment(f"Remove the tables of service.{service.name}. It was seen to have no input, so a")
                yield "# feed takes its place, which can time the records to the faults."
            elif lines := list(self._start_lines(service, is_new=False)):
                if service.name:
                    yield from heading("service", service.name)
                yield from lines
        for feed in self.discovery.feeds:
            yield from self._feed_changes(feed)
        yield from self._dependency_tables()

    def _new_topics(self) -> list[str]:
        named = {topic.name for topic in self.deployment.cluster.topics}
        return [f"{topic.name}:{topic.partitions}" for topic in self.discovery.topics if topic.name not in named]

    def _never_aborted(self) -> list[str]:
        """Return the entries `aborted:TOPIC` to add to `never`, which keep a sweep from testing aborted input.

        Each recorded topic gets one, unless its producer or a service may write to it in transactions.
        """
        discovery = self.discovery
        values = [
            f"aborted:{topic}"
            for topic, recording in discovery.recordings.items()
            if not (recording.has_transactions or (discovery.uses_transactions and topic in discovery.written))
        ]
        return [value for value in values if value not in self.never]

    def _top_lines(self) -> Iterator[str]:
        """Yield the keys before the first table, apart from the topics."""
        deployment, discovery = self.deployment, self.discovery
        yield from effect_lines(discovery, deployment)
        if values := self._never_aborted():
            yield setting("never", [*self.never, *values]) + "  # the recorded producer uses no transactions"
        if discovery.same_keys and not deployment.expected.pipelines:
            yield "# Each record of the setup must have exactly one output with the same key."
            yield setting("pipeline", list(map(str, discovery.same_keys)))
        elif discovery.read and not (discovery.feeds or discovery.failures or deployment.expected.pipelines):
            yield '# Without a feed, only pipeline = "INPUT:OUTPUT" checks what becomes of the input.'
        has_end = discovery.feeds or discovery.has_ended or deployment.runs_until_stopped or deployment.until_caught_up
        if not (has_end or discovery.failures):
            yield "# The command does not end by itself."
            # One that writes its own input never catches up.
            can_catch_up = discovery.groups and not discovery.read & discovery.written
            yield "until-caught-up = true" if can_catch_up else 'duration = "20s"'

    def _feed_table(self, feed: Feed) -> Iterator[str]:
        if feed.topic in self.recorded_files:
            yield from heading("feed", feed.topic)
            yield f"rate = {feed.per_second:g}  # per second"
            yield setting("file", self.recorded_files[feed.topic])
            yield setting("unique", feed.unique) + "  # the fields that get a new id in every record"
        elif feed.endpoint is not None:
            own_id = feed.endpoint.id if isinstance(feed.endpoint.id, Template) else None
            yield from feed_table(replace(feed, key=own_id), self.url, feed.endpoint.service)
        elif feed.topic in self.discovery.needs_sample:
            yield from feed_table(replace(feed, value=Template(SAMPLE_QUESTION)), None)
        else:
            yield from feed_table(feed, None)

    def _feed_changes(self, feed: Feed) -> Iterator[str]:
        old = next((old for old in self.deployment.feeds if old.topic == feed.topic), None)
        if (
            old is None
            or feed.topic in self.recorded_files
            or (feed.endpoint and self.url and feed.topic == "requests")
        ):
            yield from self._feed_table(feed)
        elif feed.unique != old.unique:
            yield from (*heading("feed", feed.topic), setting("unique", feed.unique))
        elif feed.value != old.value and feed.endpoint is not None:
            yield from (*heading("feed", feed.topic), setting("body", feed.value.text))
        elif feed.value != old.value:
            yield from self._feed_table(feed)

    def _dependency_tables(self) -> Iterator[str]:
        for name, table in self.discovery.dependencies.items():
            yield from heading("dependency", name)
            for key, value in table.items():
                if not (str(value).startswith(MARK) and self.discovery.has_tables):
                    yield setting(key, value)

    def _only_service(self, keys: Mapping[str, object]) -> Iterator[str]:
        groups = self.discovery.groups
        yield from heading("service", min(filter(SERVICE_NAME.fullmatch, groups), key=len, default="app"))
        yield from (
            comment(f"Group {name} reads {', '.join(sorted(topics))}.") for name, topics in groups.items() if topics
        )
        for key, value in keys.items():
            if isinstance(value, dict):
                yield from (f"{key}.{setting(*pair)}" for pair in value.items())
            else:
                yield setting(key, value)
        yield from self._start_lines(self.deployment.services[0], is_new=True)

    def _start_lines(self, service: Service, is_new: bool) -> Iterator[str]:
        """Yield the keys that one service needs to run."""
        new_hosts = self.discovery.hosts_of(service.name)
        if new_hosts or (is_new and service.command.hosts):
            yield "# These addresses are fixed in the program."
            yield setting("hosts", dict(service.command.hosts) | new_hosts)
        if service.name in self.discovery.restarted and not service.command.restarts:
            yield "# It had to be started again after an error."
            yield setting("restarts", RESTARTS)
        if service.name in self.discovery.exiting:
            line = setting("exits-when-idle", True) + "  # it is then started again"
            yield line if is_new or service.name else comment(f"In a table [service.NAME] with the command: {line}")
        if is_new and service.name in self.discovery.without_group and service.instances == 1:
            yield from (comment(f"It {REPLICAS_QUESTION}"), comment(setting("instances", 2)))


def _texts(value: object) -> list[str]:
    return list(map(str, value)) if isinstance(value, list) else []
