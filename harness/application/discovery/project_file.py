"""Writes `fencepost.toml` for a project that has only been read."""

import os
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.application.deployment.dead_letters import USUAL_NAME
from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.deployment.questions import MARK
from fencepost.harness.application.deployment.templates import Template
from fencepost.harness.application.discovery.project import Container, Project, Role
from fencepost.harness.application.discovery.sample import GivenInput
from fencepost.harness.application.discovery.toml_lines import (
    ALLOW_HINT,
    RESTARTS,
    comment,
    feed_table,
    heading,
    setting,
)
from fencepost.harness.application.discovery.wiring import Wiring, login_of, placeholder_of
from fencepost.harness.wire.server import LOOPBACK
from fencepost.nemesis.core.targets import is_topic

_OF_INPUT = re.compile(r"(?:^|_)(?:IN|INPUT|SOURCE|CONSUMER?|FROM|REQUEST)(?:_|$)", re.IGNORECASE)
_OF_OUTPUT = re.compile(r"(?:^|_)(?:OUT|OUTPUT|SINK|PRODUCER?|TO|TARGET|DEST\w*|RESULTS?)(?:_|$)", re.IGNORECASE)
_OF_TOPICS = re.compile(r"TOPIC(?!.*(?:PARTITION|REPLICA|RETENTION|CREAT|PREFIX|PATTERN))", re.IGNORECASE)
_SCRIPTS = "/docker-entrypoint-initdb.d"
_WATCH = "--init again finds that out"
_SAMPLE = Feed("", value=Template(MARK + 'What does one look like? Such as {"order_id": "${id}"}'))


class Draft:
    """The file for a project.

    services: by their names in the file.
    dependencies, left_out: the other containers that they use, and the rest.
    pipelines: by service, the one that its variables suggest.
    """

    def __init__(self, project: Project, given: GivenInput) -> None:
        self._project, self._given = project, given
        self.services, self._instances = dict[str, Wiring](), Counter[str]()
        for container in project.having(Role.SERVICE):
            new = Wiring(container, project)
            name = next((name for name, own in self.services.items() if own.absorb(new)), _name_of(container))
            self.services.setdefault(name, new)
            self._instances[name] += container.definition.service.replicas
        self._jobs = [Wiring(one, project) for one in project.having(Role.JOB)]
        others = project.having(Role.POSTGRESQL, Role.REDIS, Role.OTHER)
        self.dependencies = [one for one in others if any(_uses(own, one) for own in self.services.values())]
        self.left_out = [one for one in others if one not in self.dependencies]
        named = [topic for own in self.services.values() for _, topic in _topics_of(own)]
        self.topics = dict.fromkeys(named, max(2, *self._instances.values())) | project.topics
        self.pipelines = {name: one for name, own in self.services.items() if (one := self._pipeline_of(own))}
        self._served = self._takers_of_requests()
        for name in [name for name, one in self.pipelines.items() if not one.inputs and [name] != self._served]:
            del self.pipelines[name]
        # A file can have one pipeline into a table.
        for name in [name for name, one in self.pipelines.items() if not one.outputs][1:]:
            del self.pipelines[name]

    def lines(self, typed: Mapping[str, object]) -> Iterator[str]:
        """Yield the file. `typed` has the keys of the options that were given."""
        yield comment(f"Written by `fencepost exec --init` from {self._project.file}. Nothing was started.")
        yield comment(f"Answer each {MARK}question, check the commands, and run `fencepost exec --quick`.")
        topics = [f"{name}:{number}" for name, number in self.topics.items()]
        top: dict[str, object] = {"topic": topics or f"{MARK}Which topics must exist? {_WATCH}"}
        for key, role in ("port", Role.BROKER), ("schema-registry-port", Role.REGISTRY):
            top |= self._fixed_port(key, self._project.having(role))
        if self._jobs:
            top["setup"] = _setup(self._jobs)
        if source := next((one.inputs[0] for one in self.pipelines.values() if not one.outputs), None):
            is_sql = any(one.role is Role.POSTGRESQL for one in self.dependencies)
            how = "Such as SELECT id FROM a_table" if is_sql else "A command with one on each line"
            top["output-ids"] = f"{MARK}What lists the ids of {source} that were processed? {how}"
        yield from ("", *(setting(*pair) for pair in {**top, **typed}.items()))
        if "key" not in typed:
            yield from ("# If the key of a record is not its id:", f'# key = "json:{self._given.id_field or "id"}"')
        yield from () if "allow" in typed else ALLOW_HINT
        for server in self.dependencies:
            yield from _dependency(server)
            yield from (setting(*pair) for pair in self._fixed_port("proxy-port", [server]).items())
        yield from self._feeds()
        for name, own in self.services.items():
            yield from self._service(name, own)

    def _fixed_port(self, key: str, servers: Sequence[Container]) -> dict[str, int]:
        ports = (own.fixed_port(one) for one in servers for own in self.services.values())
        return {key: port} if (port := next(filter(None, ports), None)) else {}

    def _pipeline_of(self, own: Wiring) -> Pipeline | None:
        if own.container.is_on_host and not _topics_of(own):
            return None
        named = _topics_of(own) or [("", topic) for topic in self.topics if len(self.topics) == 1]
        named = [(name, topic) for name, topic in named if not USUAL_NAME.search(f"{name}_{topic}")]
        inputs, outputs = (
            tuple(topic for name, topic in named if side.search(name)) for side in (_OF_INPUT, _OF_OUTPUT)
        )
        if inputs and outputs and len({*inputs, *outputs}) == len(named):
            return Pipeline(inputs, outputs)
        if len(named) != 1:
            return None
        is_consumer = bool(inputs) or any("GROUP" in name.upper() for name in own.environment)
        if own.port and not is_consumer:
            return Pipeline((), (named[0][1],))
        has_store = any(_uses(own, one) for one in self.dependencies)
        return Pipeline((named[0][1],), ()) if has_store and not outputs else None

    def _takers_of_requests(self) -> list[str]:
        """Return the services that are most likely to take the input by HTTP."""
        url = self._given.url or ""
        return (
            [
                name
                for name, own in self.services.items()
                if any(f":{port}/" in f"{url}/" for port in own.container.published)
            ]
            or [name for name, one in self.pipelines.items() if not one.inputs]
            or [name for name, own in self.services.items() if own.port and name not in self.pipelines]
            or list(self.services if url else ())
        )

    def _feeds(self) -> Iterator[str]:
        feed = self._given.feed or _SAMPLE
        written = {topic for one in self.pipelines.values() for topic in one.outputs}
        for topic in dict.fromkeys(
            topic for one in self.pipelines.values() for topic in one.inputs if topic not in written
        ):
            yield from feed_table(replace(feed, topic=topic), None)
        for name in self._served[:1]:
            start = f"http://{LOOPBACK}:{self.services[name].port or '{port}'}"
            if others := self._served[1:]:
                start = f"http://{LOOPBACK}:{{port}}"
            question = f"{MARK}Where does {'it' if others else name} take its input? Such as {start}/orders"
            # A published port exists only with the container.
            published = "|".join(self.services[name].container.published)
            given = self._given._replace(url=re.sub(rf"^http://[\w.]+:(?:{published})(?=/)", "", self._given.url or ""))
            url = given.url_at(start) or question + ("" if name in self.pipelines else ", or remove this table")
            service = f"{MARK}Which service takes the requests: {', '.join(self._served)}?" if others else name
            yield from feed_table(replace(feed, topic="requests" if others else f"{name}-requests"), url, service)

    def _service(self, name: str, own: Wiring) -> Iterator[str]:
        definition = own.container.definition
        yield from (*heading("service", name), setting("command", own.command))
        policy = [*definition.texts_at("restart"), *definition.texts_at("deploy", "restart_policy", "condition"), "no"][
            0
        ]
        keys = {
            "directory": own.directory != Path() and own.directory.as_posix(),
            "instances": self._instances[name] > 1 and self._instances[name],
            "restarts": policy not in ("no", "none", "false")
            and int([*re.findall(r":(\d{1,6})", policy), RESTARTS][0]),
            "grace-period": "".join(definition.texts_at("stop_grace_period")),
            "hosts": own.hosts(),
        }
        yield from (setting(key, value) for key, value in keys.items() if value)
        if name in self.pipelines:
            yield setting("pipeline", str(self.pipelines[name])) + "  # a guess from its variables and ports"
            if dead := [topic for key, topic in _topics_of(own) if USUAL_NAME.search(f"{key}_{topic}")]:
                yield setting("dead-letters", dead)
        else:
            yield setting("pipeline", f"{MARK}INPUT:OUTPUT, or remove this line. {_WATCH}")
        yield from (*heading("service", name, "environment"), *(setting(*pair) for pair in own.environment.items()))
        for _, path in definition.service.missing_files[:1]:
            yield setting("env_file", f"{MARK}{path} is missing. Add its variables here, and remove this line")


def _name_of(container: Container) -> str:
    return re.sub(r"[^A-Za-z0-9_.-]", "-", container.name).lstrip("_.-")[:40] or "app"


def _uses(own: Wiring, server: Container) -> bool:
    return server in own.servers or f"{{{placeholder_of(server)}}}" in own.hosts().values()


def _topics_of(own: Wiring) -> list[tuple[str, str]]:
    """Return each topic that a variable names, after the name of that."""
    pairs = [(name, topic.strip()) for name, value in own.environment.items() for topic in value.split(",")]
    return [(name, topic) for name, topic in pairs if _OF_TOPICS.search(name) and is_topic(topic)]


def _dependency(server: Container) -> Iterator[str]:
    yield from heading("dependency", placeholder_of(server))
    if server.role is Role.OTHER:
        yield setting("address", f"{MARK}Where does a {server.name} for tests run? HOST:PORT")
        return
    yield setting("server", server.role.name.lower())
    if server.role is Role.POSTGRESQL:
        yield from map(setting, ("user", "database"), login_of(server))
        mounted = [path for target, path in sorted(server.stage.copies.items()) if target.startswith(_SCRIPTS)]
        files = [one for path in mounted for one in (sorted(path.iterdir()) if os.path.isdir(path) else [path])]
        if other := next((one for one in files if one.suffix in (".sh", ".gz")), None):
            yield setting("script", f"{MARK}Which files of SQL create its tables? {other} is none")
        elif scripts := [one.as_posix() for one in files if one.suffix == ".sql"]:
            yield setting("script", scripts)


def _setup(jobs: Sequence[Wiring]) -> str:
    """Return the containers that the services wait for, such as a migration, as one command."""
    parts = []
    for job in jobs:
        if any(text.startswith(MARK) for text in (job.command, *job.environment.values())):
            return f"{MARK}Which command does the work of {job.container.name} outside its container?"
        variables = shlex.join(f"{name}={value}" for name, value in job.environment.items() if "${" not in value)
        parts.append(f"(cd {shlex.quote(str(job.directory))} && export {variables} && {job.command})")
    return " && ".join(parts)
