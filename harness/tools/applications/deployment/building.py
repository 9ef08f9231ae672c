"""Builds the description of a deployment from arguments and a file. All functions raise InputError.

A `Deployment` is all that the user has asked for: the cluster, the services with their commands, the input, and what is
expected of them. The options of `fencepost exec`, the keys of `fencepost.toml` and the markers of pytest all end here,
and their combination is checked here. What the user has typed overrides the file.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.deployment import arguments as reading
from fencepost.harness.tools.applications.deployment import dead_letters
from fencepost.harness.tools.applications.deployment.addresses import Address, expanded_url
from fencepost.harness.tools.applications.deployment.config_file import KEYS, ConfigFile
from fencepost.harness.tools.applications.deployment.dependencies import Dependency, query_command, read_dependencies
from fencepost.harness.tools.applications.deployment.description import (
    MOST_INSTANCES,
    ClusterOptions,
    Deployment,
    Expectations,
    Pipeline,
    Service,
)
from fencepost.harness.tools.applications.deployment.feeds import Feed, read_feed
from fencepost.harness.tools.applications.deployment.file_values import inside
from fencepost.harness.tools.applications.deployment.given import Arguments, filled_from, first_given
from fencepost.harness.tools.applications.deployment.http_requests import read_url
from fencepost.harness.tools.applications.deployment.placeholders import Placeholder
from fencepost.harness.tools.applications.deployment.security import read_users
from fencepost.harness.tools.applications.effects.places import (
    Demand,
    Demands,
    Kind,
    PerInput,
    read_demands,
    read_numbers,
)
from fencepost.harness.tools.applications.processes.command import (
    GRACE_US,
    Command,
    Controls,
    Environment,
    SettingsFile,
)
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError
from fencepost.histories.text import flags
from fencepost.histories.text.suggestions import did_you_mean


def describe(arguments: Mapping[str, Any], file: ConfigFile | None = None, typed: Collection[str] = ()) -> Deployment:
    """Build and check a `Deployment` from the user's arguments and `fencepost.toml`.

    arguments: those of `LiveCluster`, `feeds`, and those that `config_file.KEYS` names. None means "not given".
    file: it adds its services and feeds. Its other settings must be among the arguments.
    typed: the arguments that the user has given beside the file. They override its tables too.
    """
    given = _Given(arguments, file, typed)
    values, services, defaults = given.values, given.services(), Deployment()
    if not 1 <= sum(service.instances for service in services) <= MOST_INSTANCES:
        raise InputError(f"the instances must be 1 to {MOST_INSTANCES} in all")
    expected = given.expectations(services)
    deployment = Deployment(
        expected=expected,
        cluster=given.cluster(),
        services=tuple(_with_fed_port_first(service, given.feeds()) for service in services),
        feeds=tuple(with_service(feed, services) for feed in given.feeds()),
        schemas=() if file is None else file.schemas,
        schema_registry=given.schema_registry(),
        dependencies=given.dependencies(),
        setup=given.shell_command("--setup", values.setup, given.typed.setup),
        setup_environment=Environment() if file is None else file.setup_environment,
        duration_us=_time_us("--duration", values.duration),
        until_caught_up=bool(values.until_caught_up),
        timeout_us=(_time_us(flags.TIMEOUT, values.timeout) or defaults.timeout_us) + (expected.recover_within_us or 0),
        store=defaults.store if values.store is None else Path(values.store),
        keeps_records=first_given(values.records, default=True),
        file=None if file is None else file.path,
        placeholders=given.placeholders(),
    )
    if not values.init:  # it is to find what is missing
        reading.check_combination(deployment.expected, bool(deployment.endpoints))
    _check_topics(deployment)
    return deployment


def with_service(feed: Feed, services: Sequence[Service]) -> Feed:
    """Return an HTTP feed with the service that gets its requests.

    By default, requests go to the service whose pipeline has no input topic, or else to the one with `{port}`.
    """
    if feed.endpoint is None:
        return feed
    owners = [service for service in services if any(not pipeline.inputs for pipeline in service.pipelines)]
    owners = owners or [service for service in services if service.command.takes_port] or list(services)
    only_owner = None if len(owners) > 1 else owners[0].name
    name = feed.endpoint.service or only_owner
    names = [service.name for service in services]
    # Port 0 stands for `{port}` in the URL: a free port that each instance of the service gets.
    if name is None and not feed.endpoint.address.port:
        raise InputError(f'feed.{feed.topic}: say whose {{port}} it means, as in service = "{names[0]}"')
    if name is not None and name not in names:
        raise InputError(f"feed.{feed.topic}: there is no service {name!r:.60}; {did_you_mean(name, names)}")
    moved = [
        old for service in services if service.name == name for old, new in service.command.hosts if new == "{port}"
    ]
    address = feed.endpoint.address
    if address.host in (LOOPBACK, "localhost") and any(
        moved_address.endswith(f":{address.port}") for moved_address in moved
    ):
        address = replace(address, host=LOOPBACK, port=0)
    return replace(feed, endpoint=replace(feed.endpoint, service=name, address=address))


def _with_fed_port_first(service: Service, feeds: Sequence[Feed]) -> Service:
    """Return the service with the port that gets the feeds' HTTP requests first among its redirected ports.

    The first of those becomes the instance's `{port}`, to which the requests are sent.
    """
    fed = {
        str(feed.endpoint.address.port)
        for feed in feeds
        if feed.endpoint and feed.endpoint.service in (None, service.name)
    }
    ports = {old: old.partition(":")[2] for old, new in service.command.hosts if new == "{port}"}
    if len(fed.intersection(ports.values())) > 1:
        raise InputError(f"service.{service.name}: feeds can reach only one of the ports that hosts moves; remove one")
    hosts = sorted(service.command.hosts, key=lambda pair: ports.get(pair[0]) not in fed)
    return replace(service, command=service.command._replace(hosts=tuple(hosts)))


def _check_numbers(numbers: Mapping[str, PerInput], pipelines: Sequence[Pipeline]) -> None:
    """Refuse a number of effects that a pipeline would override."""
    for pipeline in pipelines:
        for place in map(Kind.TOPIC.place, pipeline.outputs):
            if numbers.get(place) not in (None, PerInput(1, 1)):
                raise InputError(
                    f"effects-per-input {place}: the pipeline {pipeline} checks it too; remove one of them"
                )


def _check_topics(deployment: Deployment) -> None:
    """Refuse a `key` or a schema for an unknown topic. It would be ignored, and the wrong ids would be compared."""
    known = [*deployment.expected.topics, *deployment.fed, *(topic.name for topic in deployment.cluster.topics)]
    for what, topics in (
        ("key", deployment.expected.topic_keys),
        ("schema", [schema.topic for schema in deployment.schemas]),
    ):
        for topic in sorted(set(topics).difference(known)):
            hint = did_you_mean(topic, dict.fromkeys(known)) if known else "add it to topic"
            raise InputError(f"{what}: no pipeline, feed or topic has the name {topic}; {hint}")


class _Given:
    """Merges the user's arguments with `fencepost.toml`, and builds the parts of a deployment from them.

    typed: those of `values` that the user has given beside the file.
    """

    def __init__(self, arguments: Mapping[str, Any], file: ConfigFile | None, typed: Collection[str]) -> None:
        self.values, self._cluster = filled_from(Arguments, arguments), filled_from(ClusterOptions, arguments)
        self.typed = filled_from(Arguments, {name: arguments.get(name) for name in typed})
        self._file, self._replaced_keys = (
            file,
            {(key,) for key, definition in KEYS.items() if definition.argument in typed},
        )

    def shell_command(self, option: str, text: str | None, typed: str | None = None) -> ShellCommand | None:
        return None if text is None else ShellCommand(option, text, self._directory(is_typed=typed is not None))

    def _ids_command(self, option: str, text: str | None, typed: str | None) -> ShellCommand | None:
        return query_command(option, text or "", self.dependencies()) or self.shell_command(option, text, typed)

    def cluster(self) -> ClusterOptions:
        values, cluster = self.values, self._cluster
        if cluster.mode not in ("kraft", "zk"):
            raise InputError("the mode must be kraft or zk")
        lifetime_us = _time_us(flags.TOKEN_LIFETIME, values.token_lifetime)
        if lifetime_us is not None and (lifetime_us % 1_000_000 or not cluster.oauth):
            raise InputError(f"{flags.TOKEN_LIFETIME}: give whole seconds, such as 30s, and use it with {flags.OAUTH}")
        from_file, remarks = reading.read_broker_file(values.server_properties, cluster.mode)
        return replace(
            cluster,
            topics=tuple(reading.read_topics(values.topics or (), values.topic_config)),
            properties=from_file | reading.as_texts(cluster.properties),
            bugs=tuple(reading.several(cluster.bugs)),
            users=read_users(cluster.users),
            token_lifetime_us=lifetime_us,
            remarks=(*cluster.remarks, *remarks),
        )

    def expectations(self, services: Sequence[Service]) -> Expectations:
        pipelines = [
            *_pipelines(self.values.pipelines or ()),
            *(pipeline for service in services for pipeline in service.pipelines),
        ]
        places = reading.read_id_places(() if self.values.key is None else self.values.key)
        tables = {} if self._file is None or self.typed.pipelines is not None else self._file.services
        by_service = [(service.pipelines, tables.get(service.name, {}).get("dead-letters", ())) for service in services]
        named = [(pipelines, self.values.dead_letters or ()), *by_service]
        finds_effects = bool(self.values.finds_effects and (self.feeds() or self.values.init))
        demands = read_demands(self.values.effects or ())
        numbers = read_numbers(self.values.effects_per_input or ())
        _check_numbers(numbers, pipelines)
        given = Demands(tuple(demands.items()))
        demands |= {place: Demand.REQUIRED for place in numbers if given.of(place) is None}
        expect = first_given(self.values.expect, default="each")
        # Without a pipeline, `expect` and `dead-letters` are about the topics that the runs find.
        same_values = finds_effects and not pipelines and expect in ("baseline", "final")
        if finds_effects:
            for topic in [topic for _, texts in named for topic in dead_letters.read_dead_letters(texts)]:
                demands.setdefault(Kind.TOPIC.place(topic), Demand.DEAD_LETTERS)
            named = [(writers, texts) for writers, texts in named if writers]
        return Expectations(
            effects=Demands(tuple(demands.items()), same_values, tuple(numbers.items())),
            finds_effects=finds_effects,
            dead_letters=dead_letters.by_pipeline(named),
            key=places.pop("", "key"),
            topic_keys=places,
            expect="each" if same_values else expect,
            pipelines=tuple(dict.fromkeys(pipelines)),
            allow=tuple(reading.read_allowances(self.values.allow or ())),
            accepted=tuple(self.values.accept or ()),
            recover_within_us=_time_us(flags.RECOVER_WITHIN, self.values.recover_within),
            verify=self.shell_command(flags.VERIFY, self.values.verify, self.typed.verify),
            input_ids=self._ids_command(flags.INPUT_IDS, self.values.input_ids, self.typed.input_ids),
            output_ids=self._ids_command(flags.OUTPUT_IDS, self.values.output_ids, self.typed.output_ids),
        )

    def feeds(self) -> tuple[Feed, ...]:
        """Return the feeds, which write the test input.

        `--feed` replaces the feeds of the file, and keeps the templates of its topic.
        """
        in_file = () if self._file is None else self._file.feeds
        by_topic, typed = {feed.topic: feed for feed in in_file}, map(read_feed, self.values.feeds or ())
        return tuple(replace(by_topic.get(feed.topic, feed), per_second=feed.per_second) for feed in typed) or in_file

    def placeholders(self) -> tuple[Placeholder, ...]:
        """Return the placeholders in `fencepost.toml`, except under the keys that an argument overrides."""
        in_file = () if self._file is None else self._file.placeholders
        return tuple(placeholder for placeholder in in_file if placeholder.path not in self._replaced_keys)

    def schema_registry(self) -> Address | None:
        with inside("--schema-registry"):
            url = self.values.schema_registry
            return None if url is None else read_url(expanded_url(url))

    def dependencies(self) -> tuple[Dependency, ...]:
        """Return the servers that the application calls. An argument replaces the file's entry of the same name."""
        in_file = () if self._file is None else self._file.dependencies
        given = read_dependencies(self.values.dependencies or {})
        return tuple({dependency.name: dependency for dependency in (*in_file, *given)}.values())

    def services(self) -> tuple[Service, ...]:
        if self._file is None or not self._file.services:
            return (self._service("", {}),)
        if self.typed.command is not None and len(self._file.services) > 1:
            raise InputError(f"{self._file.path} has several services, so one command cannot replace theirs; remove it")
        return tuple(self._service(name, table) for name, table in self._file.services.items())

    def _service(self, name: str, table: Mapping[str, Any]) -> Service:
        prefix = f"service.{name}." if name else ""
        # What was typed counts first, then the service's own value, and then the one at the file's top.
        from_table = filled_from(
            Arguments, {str(KEYS[key].argument): value for key, value in table.items() if key in KEYS}
        )
        sources = self.typed, from_table, self.values

        def hook(key: str) -> ShellCommand | None:
            return self.shell_command(prefix + key, table.get(key))

        command_line: str | Sequence[str] = first_given(*(source.command for source in sources), default=())
        grace = next(
            (source.grace_period for source in sources if source.grace_period is not None), GRACE_US / 1_000_000
        )
        instances = first_given(*(source.instances for source in sources), default=1)
        command = Command(
            ShellCommand(f"{prefix}command", command_line) if isinstance(command_line, str) else tuple(command_line),
            restarts=first_given(*(source.restarts for source in sources), default=0),
            service=name,
            directory=table.get("directory", self._directory(is_typed=False)) if self.typed.command is None else None,
            exits_when_idle=table.get("exits-when-idle", False),
            hosts=tuple(table.get("hosts", {}).items()),
            settings=tuple(
                SettingsFile(*name_and_template) for name_and_template in table.get("templates", {}).items()
            ),
            environment=table.get("environment", Environment()),
            grace_us=reading.read_time_us("--grace-period", grace),
            controls=Controls(hook("kill"), hook("pause"), hook("resume")),
        )
        pipelines = () if self.typed.pipelines is not None else _pipelines(from_table.pipelines or ())
        return Service(command, instances, pipelines, hook("ready"), hook("after-ready"))

    def _directory(self, is_typed: bool) -> str | None:
        """Return where a command runs: in the file's folder if it comes from the file, otherwise here (None)."""
        return None if self._file is None or is_typed else self._file.directory


def _pipelines(texts: Sequence[str]) -> tuple[Pipeline, ...]:
    return tuple(map(reading.read_pipeline, reading.several(texts)))


def _time_us(option: str, value: str | float | None) -> int | None:
    return None if value is None else reading.read_time_us(option, value)
