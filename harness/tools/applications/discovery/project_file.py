"""Writes `fencepost.toml` for a project that has only been read."""

import os
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.tools.applications.deployment.dead_letters import USUAL_NAME
from fencepost.harness.tools.applications.deployment.description import Pipeline
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.questions import MARK, SAMPLE_QUESTION
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.discovery.containers import Container, ContainerRole
from fencepost.harness.tools.applications.discovery.databases import database_table, server_of
from fencepost.harness.tools.applications.discovery.project import Project
from fencepost.harness.tools.applications.discovery.sample import GivenInput
from fencepost.harness.tools.applications.discovery.toml_lines import (
    ALLOW_HINT,
    RESTARTS,
    comment,
    compose_topics_comment,
    feed_table,
    heading,
    setting,
)
from fencepost.harness.tools.applications.discovery.wiring import Wiring, compose_names, placeholder_of
from fencepost.harness.tools.applications.processes.fixed_hosts import can_redirect
from fencepost.harness.wire.server import LOOPBACK
from fencepost.nemesis.core.targets import is_topic

_OF_INPUT = re.compile(r"(?:^|_)(?:IN|INPUT|SOURCE|CONSUMER?|FROM|REQUEST)(?:_|$)", re.IGNORECASE)
_OF_OUTPUT = re.compile(r"(?:^|_)(?:OUT|OUTPUT|SINK|PRODUCER?|TO|TARGET|DEST\w*|RESULTS?)(?:_|$)", re.IGNORECASE)
_OF_TOPICS = re.compile(r"TOPIC(?!.*(?:PARTITION|REPLICA|RETENTION|CREAT|PREFIX|PATTERN))", re.IGNORECASE)
_NO_TOPIC = re.compile(r"true|false|yes|no|on|off|-?\d+", re.IGNORECASE)
_NOT_APPLIED = {
    "pre_start": "This hook is not run. Put its command into setup",
    "post_start": "This hook is not run. Put its command into after-ready",
    "pre_stop": "This hook is not run. Check that the program stops without it",
    "volumes_from": "These files exist only in the container. Tell the program where they are",
}
_WATCH = "--init --update finds that out"
_ASKED_REQUEST = Feed("", value=Template(SAMPLE_QUESTION))
_ASKED_RECORD = Feed("", value=Template(f"{SAMPLE_QUESTION}. Or let --init --update record your producer"))


class Draft:
    """The first `fencepost.toml` for a project.

    services: by their names in the file.
    dependencies: the servers that they need.
    jobs: the containers that become `setup`.
    left_out: the containers that the file lacks, with the reason.
    pipelines: by service, the one that its variables suggest. They only show where input is needed.
    has_candidates: the project's files have requests, which watching will try.
    """

    def __init__(self, project: Project, given: GivenInput, has_candidates: bool = False) -> None:
        self._project, self._given = project, given
        self.services, self._instances = dict[str, Wiring](), Counter[str]()
        replaced = project.having(ContainerRole.BROKER, ContainerRole.REGISTRY, ContainerRole.KAFKA_TOOL)
        self.left_out = {container.name: "replaced by the cluster of the run" for container in replaced}
        self.left_out |= project.left_out
        for container in project.having(ContainerRole.SERVICE):
            new = Wiring(container, project)
            name = next((name for name, own in self.services.items() if own.absorb(new)), _name_of(container))
            if self.services.setdefault(name, new) is not new:
                self.left_out[container.name] = f"counted among the instances of {name}"
            self._instances[name] += container.definition.replicas or 1
        self.jobs = [Wiring(container, project) for container in project.having(ContainerRole.JOB)]
        self.dependencies = project.having(
            ContainerRole.POSTGRESQL, ContainerRole.REDIS, ContainerRole.OTHER, ContainerRole.TESTS
        )
        named = [topic for own in self.services.values() for _, topic in _topics_of(own)]
        self.topics = dict.fromkeys(named, max(2, *self._instances.values())) | project.topics
        self.pipelines = {name: one for name, own in self.services.items() if (one := self._pipeline_of(own))}
        self._served = self._takers_of_requests()
        for name in [
            name for name, pipeline in self.pipelines.items() if not pipeline.inputs and [name] != self._served
        ]:
            del self.pipelines[name]
        self._feed_lines = [] if has_candidates and self._served and given == GivenInput() else list(self._feeds())

    @property
    def omissions(self) -> list[str]:
        """The containers that the file lacks, with one line for each reason."""
        return [
            f"{', '.join(name for name, own in self.left_out.items() if own == reason)}: {reason}"
            for reason in dict.fromkeys(self.left_out.values())
        ]

    def lines(self, typed: Mapping[str, object]) -> Iterator[str]:
        """Yield the file. `typed` has the keys of the options that were given."""
        yield comment(f"Written by `fencepost exec --init` from {self._project.file}. Nothing was started.")
        yield comment(f"Answer each {MARK}question, check the commands, and run `fencepost exec --quick`.")
        topics = [f"{name}:{number}" for name, number in self.topics.items()]
        top: dict[str, object] = {"topic": topics or f"{MARK}Which topics must exist? {_WATCH}"}
        for key, role in ("port", ContainerRole.BROKER), ("schema-registry-port", ContainerRole.REGISTRY):
            top |= self._fixed_port(key, self._project.having(role))
        if self.jobs:
            top["setup"] = _setup(self.jobs)
        if not self._feed_lines:
            top["effects"] = f"{MARK}What is the input, and where must it end? {_WATCH}"
        yield from ("", *(setting(*pair) for pair in {**top, **typed}.items()))
        yield from compose_topics_comment(() if "topic" in typed else self.topics)
        if "allow" not in typed:
            yield from ALLOW_HINT
        yield from _setup_variables(self.jobs)
        for server in self.dependencies:
            yield from _dependency(server, has_setup="setup" in top or "setup" in typed)
            yield from (setting(*pair) for pair in self._fixed_port("proxy-port", [server]).items())
        yield from self._feed_lines
        for name, own in self.services.items():
            yield from self._service(name, own)
        if self.left_out:
            yield from ("", comment("Left out:"), *(comment(f"  {line}") for line in self.omissions))

    def _fixed_port(self, key: str, servers: Sequence[Container]) -> dict[str, int]:
        ports = (own.fixed_port(server) for server in servers for own in self.services.values())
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
        is_consumer = bool(inputs) or any("GROUP" in name.upper() for name in own.container.stage.environment)
        if own.port and not is_consumer:
            return Pipeline((), (named[0][1],))
        has_store = any(_uses(own, dependency) for dependency in self.dependencies)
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
            or [name for name, pipeline in self.pipelines.items() if not pipeline.inputs]
            or [name for name, own in self.services.items() if own.port and name not in self.pipelines]
            or list(self.services if url else ())
        )

    def _feeds(self) -> Iterator[str]:
        feed = self._given.feed or _ASKED_RECORD
        written = {topic for pipeline in self.pipelines.values() for topic in pipeline.outputs}
        for topic in dict.fromkeys(
            topic for pipeline in self.pipelines.values() for topic in pipeline.inputs if topic not in written
        ):
            yield from feed_table(replace(feed, topic=topic), None)
        feed = self._given.feed or _ASKED_REQUEST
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
        # A name may be a default in the program's code, which Compose resolves without any variable or `depends_on`.
        unnamed = [
            server
            for server in self._project.having(ContainerRole.POSTGRESQL, ContainerRole.REDIS)
            if server not in own.servers
        ]
        keys = {
            "directory": own.directory != Path() and own.directory.as_posix(),
            "instances": self._instances[name] > 1 and self._instances[name],
            "restarts": policy not in ("no", "none", "false")
            and int([*re.findall(r":(\d{1,6})", policy), RESTARTS][0]),
            "grace-period": "".join(definition.texts_at("stop_grace_period")),
            "hosts": own.hosts() | compose_names(unnamed if can_redirect() else ()),
            **own.files,
            **_unapplied(own),
        }
        yield from (setting(key, value) for key, value in keys.items() if value)
        yield from ("replace." + setting(*pair) for pair in own.replacements.items())
        if dead := [topic for key, topic in _topics_of(own) if USUAL_NAME.search(f"{key}_{topic}")]:
            yield setting("dead-letters", dead)
        yield from (*heading("service", name, "environment"), *(setting(*pair) for pair in own.environment.items()))


def _unapplied(own: Wiring) -> dict[str, str]:
    """Return a question for each key that changes how a program behaves, and that a run does not apply."""
    service = own.container.definition
    found = {key: remedy for key, remedy in _NOT_APPLIED.items() if service.keys.get(key)}
    if any(
        "host.docker.internal" not in host for host in service.keys.get("extra_hosts") or () if isinstance(host, str)
    ):
        found["extra_hosts"] = "These names are not set. Put those that it needs into hosts"
    named = " ".join([*own.container.stage.words, *own.container.stage.environment.values()])
    for key in ("secrets", "configs"):
        if unnamed := [mount.target for mount in service.keys.get(key, ()) if mount.target not in named]:
            found[key] = f"{unnamed[0]} exists only in the container. Tell the program where that file is"
    if own.container.stage.stop_signal.upper() not in ("SIGTERM", "TERM", "15"):
        found["stop_signal"] = f"It will get SIGTERM, not {own.container.stage.stop_signal}. Check that it handles that"
    for file in service.env_files:
        if file.is_raw:
            found["raw-env-file"] = f"{file.path} has the format raw. Name a copy with quoted values in env-file"
    for file in service.missing_files:
        found["missing-env-file"] = f"{file.path} is missing. Create it, name it in env-file"
    return {key: f"{MARK}{text}, and remove this line" for key, text in found.items()}


def _name_of(container: Container) -> str:
    return re.sub(r"[^A-Za-z0-9_.-]", "-", container.name).lstrip("_.-")[:40] or "app"


def _uses(own: Wiring, server: Container) -> bool:
    return server in own.servers or f"{{{placeholder_of(server)}}}" in own.hosts().values()


def _topics_of(own: Wiring) -> list[tuple[str, str]]:
    """Return the variables that name topics, as pairs of a variable and a topic."""
    pairs = [(name, topic.strip()) for name, value in own.public_variables.items() for topic in value.split(",")]
    pairs = [(name, topic) for name, topic in pairs if not _NO_TOPIC.fullmatch(topic)]
    return [(name, topic) for name, topic in pairs if _OF_TOPICS.search(name) and is_topic(topic)]


def _dependency(container: Container, has_setup: bool) -> Iterator[str]:
    yield from heading("dependency", placeholder_of(container))
    server = server_of(container)
    if server and container.role in (ContainerRole.POSTGRESQL, ContainerRole.REDIS):
        yield from (setting(*pair) for pair in database_table(server, container, Path(), has_setup).items())
    else:
        instead = f'. Or write server = "{server}" in place of this line' if server else ""
        yield setting("address", f"{MARK}Where does a {container.name} for tests run? HOST:PORT{instead}")


def _setup(jobs: Sequence[Wiring]) -> str:
    """Return the containers that the services wait for, such as a migration, as one command."""
    names = ", then ".join(job.container.name for job in jobs)
    if doubt := next(filter(None, (_doubt_about(job, jobs) for job in jobs)), None):
        return f"{MARK}Which command does the work of {names}? {doubt}"
    shared = _with_references(jobs)
    parts = []
    for job in jobs:
        steps = [f"cd {shlex.quote(str(job.directory))}"]
        if foreign := [name for name in shared if name not in job.environment]:
            steps.append(f"unset {shlex.join(foreign)}")
        variables = shlex.join(
            f"{name}={value}" for name, value in job.environment.items() if shared.get(name) != value
        )
        parts.append(f"({' && '.join(steps)} && export {variables} && {job.command})")
    return " && ".join(parts)


def _doubt_about(job: Wiring, jobs: Sequence[Wiring]) -> str | None:
    """Say why a job cannot run as a part of `setup`, if it cannot."""
    container = job.container
    if job.command.startswith(MARK) or not container.has_code:
        folders = [os.path.relpath(path) for path in container.stage.copies.values() if next(path.glob("*.sql"), None)]
        hint = f". Or remove this line, and list the SQL of {folders[0]} in the database's script" if folders else ""
        line = f", with: {job.line}" if job.line else ""
        return f"{container.name} runs in the image {image_of(container.stage.base).name}{line}{hint}"
    if open_keys := [*_unapplied(job), *(name for name, text in job.environment.items() if text.startswith(MARK))]:
        return f"{container.name} runs {job.command}, and needs its {', '.join(open_keys)}"
    if fixed := [address for address, server in job.hosts().items() if server != "{kafka}"]:
        return f"{container.name} runs {job.command}, and no variable has its whole address {fixed[0]}"
    has_own_values = not _with_references([job]).items() <= _with_references(jobs).items()
    if has_own_values or job.files.get("env-file") != jobs[0].files.get("env-file"):
        return "They take different variables from files, and there is one table setup-variables"
    return None


def _with_references(jobs: Sequence[Wiring]) -> dict[str, str]:
    return {name: value for job in jobs for name, value in job.environment.items() if "${" in value}


def _setup_variables(jobs: Sequence[Wiring]) -> Iterator[str]:
    keys: dict[str, object] = {key: paths for job in jobs for key, paths in job.files.items()}
    # The user's own command must not get the addresses that an `env_file` has either.
    rewired = {
        name: value
        for job in jobs
        for name, value in job.environment.items()
        if name in job.container.definition.file_variables
    }
    if variables := rewired | _with_references(jobs):
        keys["environment"] = variables
    if replacements := {name: addresses for job in jobs for name, addresses in job.replacements.items()}:
        keys["replace"] = replacements
    if keys:
        yield from (*heading("setup-variables"), *(setting(*pair) for pair in keys.items()))
