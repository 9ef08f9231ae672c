"""`fencepost.toml`: the options of `exec`, with named services and the templates of feeds.

The file is read into a `ConfigFile`, which holds only checked values. `describe` later makes the deployment of a run
from its arguments. A service is one of the user's programs, a feed writes their input, and a dependency is a server
outside Kafka that they call.
"""

import os
import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.deployment import file_values as values
from fencepost.harness.tools.applications.deployment.arguments import (
    read_allowances,
    read_id_places,
    read_pipeline,
    read_topics,
)
from fencepost.harness.tools.applications.deployment.dead_letters import read_dead_letters
from fencepost.harness.tools.applications.deployment.dependencies import Dependency, read_dependencies
from fencepost.harness.tools.applications.deployment.feed_tables import read_feeds
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.file_values import Convert, inside, read_keys
from fencepost.harness.tools.applications.deployment.placeholders import Placeholder, doubtful_placeholders
from fencepost.harness.tools.applications.deployment.questions import WATCHED_KEYS, take_questions, without_questions
from fencepost.harness.tools.applications.deployment.topic_schemas import TopicSchema, read_schemas
from fencepost.harness.tools.applications.deployment.variables import VARIABLE_KEYS, environment_of
from fencepost.harness.tools.applications.effects.places import read_demands, read_numbers
from fencepost.harness.tools.applications.processes.command import Environment
from fencepost.harness.tools.applications.processes.fixed_hosts import MOST_HOSTS
from fencepost.histories.errors import InputError

DEFAULT_FILE = Path("fencepost.toml")
#: Begins the comment in which `--init` lists the topics that it has copied, and that the user has not declared.
COMPOSE_TOPICS = "# Topics that only the Compose file names: "
SERVICE_NAME = re.compile(r"[A-Za-z0-9][\w.-]{0,39}", re.ASCII)


class Key(NamedTuple):
    """The definition of a top-level key of `fencepost.toml`.

    argument: its name for `describe`; None if only the command line uses it.
    is_path: it counts from the file's folder.
    """

    convert: Convert
    argument: str | None = None
    is_path: bool = False


def _checked_by(read: Convert) -> Convert:
    """Return a converter that validates a key's values while the file is read, so that an error names the file."""

    def convert(value: object) -> list[str]:
        for text in values.words(value):
            read(text)
        return values.words(value)

    return convert


def _described(convert: Convert, *keys: str) -> dict[str, Key]:
    return {key: Key(convert, key.replace("-", "_")) for key in keys}


def _id_places(value: object) -> list[str]:
    texts = list(map("=".join, values.pairs(value).items())) if isinstance(value, dict) else values.words(value)
    read_id_places(texts)
    return texts


def _effects(value: object) -> dict[str, str]:
    demands = read_demands(values.pairs(value) if isinstance(value, dict) else values.words(value))
    return {destination: demand.value for destination, demand in demands.items()}


def _effects_per_input(value: object) -> dict[str, str]:
    return {destination: str(number) for destination, number in read_numbers(values.pairs(value)).items()}


def _hosts(value: object) -> dict[str, str]:
    hosts = values.pairs(value)
    for address, placeholder in hosts.items():
        match = re.fullmatch(r"\w[\w.-]{0,252}:(\d{1,5})", address, re.ASCII)
        if not (match and int(match[1]) < 1 << 16 and re.fullmatch(r"\{\w+\}", placeholder)) or len(hosts) > MOST_HOSTS:
            raise InputError(f'write up to {MOST_HOSTS} entries such as "kafka:9092" = "{{kafka}}"')
    return hosts


def _templates(value: object) -> dict[str, str]:
    templates = values.pairs(value)
    for name in templates:
        plain = name.replace("{instance}", "0").replace("{service}", "s")
        if not re.fullmatch(r"[\w.-]+(?:/[\w.-]+)*", plain) or {".", ".."} & {*plain.split("/")}:
            raise InputError(f"{name!r:.60}: name a file inside the run's directory, such as app-{{instance}}.yaml")
    return templates


KEYS: dict[str, Key] = {
    "command": Key(values.command, "command"),
    "topic": Key(_checked_by(lambda text: read_topics(str(text), None)), "topics"),
    "pipeline": Key(_checked_by(lambda text: read_pipeline(str(text))), "pipelines"),
    "dead-letters": Key(_checked_by(lambda text: read_dead_letters(str(text))), "dead_letters"),
    "allow": Key(_checked_by(lambda text: read_allowances(str(text))), "allow"),
    "bug": Key(values.words, "bugs"),
    "user": Key(values.words, "users"),
    "broker-property": Key(values.pairs, "properties"),
    "topic-config": Key(values.pairs, "topic_config"),
    "effects": Key(_effects, "effects"),
    "effects-per-input": Key(_effects_per_input, "effects_per_input"),
    "store": Key(values.word, "store", is_path=True),
    "key": Key(_id_places, "key"),
    **_described(values.word, "schema-registry", "expect", "mode", "kafka-version", "host", "advertised-host"),
    **_described(values.shell_line, "setup", "verify", "input-ids", "output-ids"),
    **_described(values.time, "recover-within", "duration", "timeout", "grace-period", "token-lifetime"),
    **_described(values.number, "instances", "restarts", "seed", "port", "schema-registry-port"),
    **_described(values.number, "brokers", "controllers", "zookeepers", "first-broker-id"),
    **_described(values.flag, "tls", "client-certs", "oauth"),
    **_described(values.flag, "combined", "records", "strict", "until-caught-up"),
    **dict.fromkeys(("cluster-file", "server-properties", "env-file"), Key(values.words, is_path=True)),
    **dict.fromkeys(("junit", "kafka-home"), Key(values.word, is_path=True)),
    **dict.fromkeys(("schedule", "case", "never", "accept", "allow-address"), Key(values.words)),
    **dict.fromkeys(("quick", "sweep", "real-kafka"), Key(values.flag)),
    "faults": Key(lambda value: ",".join(values.words(value))),
    **dict.fromkeys(("dask", "keep", "time-limit", "budget"), Key(values.word)),
    **dict.fromkeys(("runs", "jobs"), Key(values.number)),
    **dict.fromkeys(
        ("virtual-time", "skip-waits", "until-failure", "resume", "shrink", "verbose", "json"), Key(values.flag)
    ),
}
#: The options that say the opposite of a key.
_NEGATIONS = {"no-records": "records", "no-shrink": "shrink"}
#: The keys that a service may have in place of those at the top.
_INHERITED = ("command", "instances", "pipeline", "dead-letters", "restarts", "grace-period")
SERVICE_KEYS: dict[str, Convert] = {
    **{key: KEYS[key].convert for key in _INHERITED},
    **VARIABLE_KEYS,
    "directory": values.word,
    "exits-when-idle": values.flag,
    "hosts": _hosts,
    "templates": _templates,
    **dict.fromkeys(("ready", "after-ready", "kill", "pause", "resume"), values.shell_line),
}


@dataclass(frozen=True, slots=True, repr=False)
class ConfigFile:
    """The checked content of a `fencepost.toml`.

    settings: the values of `KEYS`.
    services: by name, the values of `SERVICE_KEYS`.
    """

    path: Path
    settings: Mapping[str, Any]
    services: Mapping[str, Mapping[str, Any]]
    feeds: tuple[Feed, ...]
    dependencies: tuple[Dependency, ...] = ()
    schemas: tuple[TopicSchema, ...] = ()
    placeholders: tuple[Placeholder, ...] = ()
    setup_environment: Environment = field(default_factory=Environment)
    compose_topics: tuple[str, ...] = ()

    @property
    def directory(self) -> str | None:
        """The folder in which the file's commands run; None for the current directory."""
        return None if self.path.parent == Path() else str(self.path.parent)

    def arguments(self) -> dict[str, Any]:
        """Return the file's settings as arguments of `describe`, without those that only the command line uses."""
        return {name: value for key, value in self.settings.items() if (name := KEYS[key].argument)}


def read_config(path: Path, is_watched: bool = False) -> ConfigFile:
    """Read a `fencepost.toml`. Raises InputError, which names the file and the key.

    is_watched: the caller is `--init`, which can fill in some of the values that are still open.
    """
    with inside(path):
        take_questions(tables := values.read_toml(path), WATCHED_KEYS if is_watched else ())
        comments = [line for line in values.read_text(path).splitlines() if line.startswith(COMPOSE_TOPICS)]
    topics = tuple(name.strip() for line in comments for name in line.removeprefix(COMPOSE_TOPICS).split(","))
    return replace(_config_of(path, tables), compose_topics=topics)


def why_unloadable(path: Path, draft: str) -> str | None:
    """Return why this text would be refused as the file at `path`, apart from its open questions; or None."""
    try:
        _config_of(path, without_questions(tomllib.loads(draft)))
    except (InputError, tomllib.TOMLDecodeError) as error:
        return str(error)
    return None


def _config_of(path: Path, tables: dict[str, Any]) -> ConfigFile:
    with inside(path):
        known = {key: definition.convert for key, definition in KEYS.items()} | dict.fromkeys(_NEGATIONS, values.flag)
        known |= {
            "first": values.number,
            "service": values.table,
            "dependency": values.table,
            "schema": values.table,
            "setup-variables": lambda table: environment_of(read_keys(table, VARIABLE_KEYS, KEYS), path.parent),
            "feed": lambda value: value,
        }
        settings = read_keys(tables, known)
        for negation, key in _NEGATIONS.items():
            if negation in settings:
                settings[key] = not settings.pop(negation)
        if "first" in settings:  # The manual shows this spelling too.
            settings["seed"] = settings.pop("first")
        services = {name: _service(name, table, path.parent) for name, table in settings.pop("service", {}).items()}
        feeds = read_feeds(settings.pop("feed", []), path.parent, KEYS)
        dependencies = read_dependencies(settings.pop("dependency", {}), str(path.parent), KEYS)
        schemas = tuple(read_schemas(settings.pop("schema", {}), path.parent, KEYS))
        of_setup = settings.pop("setup-variables", Environment())
        if services and "command" in settings:
            raise InputError("command: with named services, each has its own; put it into a table [service.NAME]")
    settings = {key: _from_folder(path, key, value) for key, value in settings.items()}
    return ConfigFile(
        path,
        settings,
        services,
        feeds,
        dependencies,
        schemas=schemas,
        placeholders=doubtful_placeholders(tables),
        setup_environment=of_setup,
    )


def _from_folder(file: Path, key: str, value: Any) -> Any:
    """Resolve a setting that is a path against the folder of `fencepost.toml`.

    A schedule may also be the name of a scenario or of an example.
    """
    if isinstance(value, list):
        return [_from_folder(file, key, entry) for entry in value]
    is_path = KEYS[key].is_path or (key == "schedule" and re.search(r"/|\.json$", value))
    return str(file.parent / value) if is_path else value


def _service(name: str, table: object, folder: Path) -> dict[str, Any]:
    if not SERVICE_NAME.fullmatch(name):
        raise InputError(f"service {name!r:.60}: a name has 1 to 40 letters, digits, '.', '_' and '-'")
    with inside(f"service.{name}"):
        service = read_keys(table, SERVICE_KEYS, [*KEYS, "feed"])
        if "command" not in service:
            raise InputError('it has no command; add one, such as command = "python app.py"')
        if ("pause" in service) != ("resume" in service):
            raise InputError("pause and resume belong together; give both commands")
        if service.get("instances") == 0:
            raise InputError("instances: it must be at least 1")
        service["environment"] = environment_of(service, folder)
        if "directory" in service:
            service["directory"] = str(folder / service["directory"])
            if not os.path.isdir(service["directory"]):
                raise InputError("directory: there is no such folder; it counts from the folder of this file")
        for file_name, template in service.get("templates", {}).items():
            with inside(f"templates: {template}"):
                service["templates"][file_name] = values.read_text(folder / template, keeps_line_ends=True)
    return service
