"""The Kafka clients of a Spring Boot application, from its application.properties, application.yml or variables.

Spring Boot's `spring.kafka.*` is read as properties, YAML or variables, with placeholders and the active profiles
(`--spring-profile`), including `application-PROFILE.*`. `spring.config.import`, profile groups, Spring Cloud Stream and
settings in code are not read.

As in Spring, `spring.kafka.producer.properties.*` wins over `spring.kafka.producer.*`, and that over
`spring.kafka.properties.*`. A profile's document or file wins over the common one.
"""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.described.description import kafka_value
from fencepost.harness.options.formats.yaml_tree import YamlText, yaml_documents
from fencepost.model.configuration.environment import unquoted
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.properties_file import Property, PropertyError, parse_properties, read_text

#: Spring's own names that matter, in canonical form -> Kafka's.
_NAMES = {
    "acks": "acks",
    "retries": "retries",
    "transactionidprefix": "transactional.id",
    "autooffsetreset": "auto.offset.reset",
    "enableautocommit": "enable.auto.commit",
    "fetchmaxwait": "fetch.max.wait.ms",
    "heartbeatinterval": "heartbeat.interval.ms",
    "isolationlevel": "isolation.level",
    "maxpollrecords": "max.poll.records",
    "maxpollinterval": "max.poll.interval.ms",
}
_MATTER = frozenset((*_NAMES.values(), *client_fields()))
_UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
_DURATION = re.compile(r"(?:pt?)?(\d{1,12})(ms|s|m|h|d)", re.ASCII | re.IGNORECASE)
_PLACEHOLDER = re.compile(r"\$\{([^${}:]+)(?::([^${}]*))?\}")
_ON_PROFILE = ("springconfigactivateonprofile", "springprofiles")
#: Limits for placeholders that refer to themselves.
_MOST_NESTED, _LONGEST_VALUE = 10, 1000
_SUFFIXES = (".yaml", ".yml", ".properties")
#: Canonical name -> the property as written in the file.
type _Document = dict[str, Property]


def is_springs(name: str) -> bool:
    """Whether a property, or a key at the top of a YAML file, is one of Spring's."""
    return re.match(r"spring($|[._])", name, re.IGNORECASE) is not None


def _canonical(name: str) -> str:
    """Normalise a name as Spring's relaxed binding does: letter case and separators do not count."""
    return re.sub(r"[^a-z0-9]", "", name.lower())


def read_spring(path: Path, scope: str, profiles: Sequence[str], notes: list[str]) -> tuple[list[Property], list[str]]:
    """Return the properties of the application's producers or consumers under Kafka's names, and the unused names.

    scope: "producer" or "consumer".
    profiles: the active ones; if empty, those of spring.profiles.active.
    notes: gets what was assumed.
    Raises PropertyError if there is no such client, or a value is not in the files.
    """
    settings = _active(path, profiles, notes)
    if any(name.startswith("springcloudstream") for name in settings):
        raise PropertyError(
            f"{path}: this seems to be a configuration of Spring Cloud Stream, whose binder has other "
            f"defaults and is not read; give the {scope}'s settings as a properties file"
        )
    if not any(name.startswith("springkafka") for name in settings):
        raise PropertyError(
            f"{path}: a Spring configuration without spring.kafka settings for the active profiles; "
            "give the file that has them, or --spring-profile"
        )
    properties, unused = _client_properties(settings, scope, notes)
    if scope == "producer" and all(item.name != "acks" for item in properties):
        _refuse_misplaced_acks(settings)
    return properties, unused


def _client_properties(settings: _Document, scope: str, notes: list[str]) -> tuple[list[Property], list[str]]:
    """Return the properties that matter, those that win last, and the names of the others."""
    of_all_clients: list[Property] = []
    springs_own: list[Property] = []
    of_this_client: list[Property] = []
    unused = []
    passed_through = rf"spring[._]kafka[._](?P<scope>{scope}[._])?properties[._]?\[?(?P<name>.+?)\]?"
    prefix = f"springkafka{scope}"
    for canonical, item in settings.items():
        short_name = canonical.removeprefix(prefix)
        if passed := re.fullmatch(passed_through, item.name, re.IGNORECASE):
            name = passed["name"]
            if name.isupper():  # an environment variable
                name = name.lower().replace("_", ".")
            layer = of_this_client if passed["scope"] else of_all_clients
        elif not canonical.startswith(prefix):
            continue
        elif short_name in _NAMES:
            name, layer = _NAMES[short_name], springs_own
        else:
            unused.append(item.name)
            _note_ignored(item, short_name, scope, notes)
            continue
        if name in _MATTER:
            layer.append(Property(name, _value(name, _resolved(item, settings, notes)), item.origin))
        else:
            unused.append(name)
    return of_all_clients + springs_own + of_this_client, unused


def _refuse_misplaced_acks(settings: _Document) -> None:
    """Raise PropertyError for an `acks` that Spring does not pass to its producers.

    The application's code may read such a setting, and then Kafka's default would be the wrong assumption.
    """
    for item in settings.values():
        is_of_other_client = re.search("consumer|streams|admin", item.name)
        if re.search(r"[._-]acks$", item.name, re.IGNORECASE) and not is_of_other_client:
            raise PropertyError(
                f"{item.origin}: {item.name}: Spring does not hand this to its producers; if your code "
                "does, write it as spring.kafka.producer.acks"
            )


def _note_ignored(item: Property, own: str, scope: str, notes: list[str]) -> None:
    for name in client_fields():
        if _canonical(name) == own:
            notes.append(f"{item.origin}: Spring ignores {item.name}; write spring.kafka.{scope}.properties.{name}")


def _value(name: str, text: str) -> str:
    duration = _DURATION.fullmatch(text)
    if duration is not None and name.endswith(".ms"):
        return str(int(duration[1]) * _UNITS_MS[duration[2].lower()])
    if name in ("isolation.level", "auto.offset.reset", "acks"):
        return text.lower() if name == "acks" else text.lower().replace("-", "_")
    return kafka_value(name, text)


def _resolved(item: Property, settings: _Document, notes: list[str]) -> str:
    """The value with placeholders filled in, from the files or by their defaults."""

    def value(match: re.Match[str]) -> str:
        name, default = match.groups()
        if _canonical(name) in settings:
            return settings[_canonical(name)].value
        if default is not None:
            notes.append(f"{item.origin}: {name} is assumed not to be set, so its default applies")
            return default
        if "transaction" in item.name.lower():  # any text will do for a transactional id
            return name
        raise PropertyError(
            f"{item.origin}: {item.name} needs {name}, which is not in the file; write the value in its place"
        )

    text = item.value
    for _ in range(_MOST_NESTED):
        text = _PLACEHOLDER.sub(value, text[:_LONGEST_VALUE])
    return text


def _active(path: Path, given: Sequence[str], notes: list[str]) -> _Document:
    """The settings of the active profiles, with those of the files application-PROFILE.* beside this one."""
    documents = _documents(path)
    listed = ",".join(given) if given else _named_profiles(documents, notes)
    profiles = [name.strip() for name in listed.split(",")]
    beside = [file for profile in profiles for file in _profile_files(path, profile)]
    for file in beside:
        documents += _documents(file)
    if given:
        _require_profiles(path, profiles, documents)
    settings: _Document = {}
    skipped = []
    for document in documents:
        condition = _condition(document)
        if condition is None or _holds(condition, profiles):
            settings |= document
        elif any(name.startswith("springkafka") for name in document):
            skipped.append(condition.value)
    skipped += [
        file.stem.removeprefix(f"{path.stem}-")
        for file in sorted(path.parent.glob(f"{path.stem}-*"))
        if file.suffix in _SUFFIXES and file not in beside
    ]
    if skipped or beside:
        notes.append(
            f"{path}: the active profile is {', '.join(profiles)}"
            + (f"; --spring-profile chooses another ({', '.join(skipped)})" if skipped else "")
        )
    return settings


def _named_profiles(documents: Sequence[_Document], notes: list[str]) -> str:
    """Return the value of spring.profiles.active."""
    common: _Document = {}
    for document in documents:
        if _condition(document) is None:
            common |= document
    named = common.get("springprofilesactive")
    return _resolved(named, common, notes) if named else "default"


def _profile_files(path: Path, profile: str) -> list[Path]:
    possible = (path.parent / f"{path.stem}-{profile}{suffix}" for suffix in _SUFFIXES)
    return [file for file in possible if file.is_file()]


def _require_profiles(path: Path, profiles: Sequence[str], documents: Sequence[_Document]) -> None:
    """Refuse a profile that nothing mentions, because it is probably misspelt."""
    conditions = filter(None, map(_condition, documents))
    mentioned = {name for condition in conditions for name in re.findall(r"[\w.-]+", condition.value)}
    for profile in profiles:
        if profile not in mentioned and not _profile_files(path, profile):
            raise PropertyError(f"--spring-profile {profile}: {path} has no document for it, and no file beside it")


def _condition(document: _Document) -> Property | None:
    """Return the setting that limits a document to some profiles."""
    return next((document[name] for name in _ON_PROFILE if name in document), None)


def _holds(condition: Property, profiles: Sequence[str]) -> bool:
    """Whether an expression such as `a, b`, `a | b` or `a & !b` holds."""
    if "(" in condition.value:
        raise PropertyError(
            f"{condition.origin}: profile expressions with parentheses are not read; give the settings "
            "of the active profile in a file of their own"
        )

    def is_true(term: str) -> bool:
        is_active = term.strip(" !") in profiles
        return not is_active if term.strip().startswith("!") else is_active

    return any(all(map(is_true, choice.split("&"))) for choice in re.split(r"[,|]", condition.value))


def _documents(path: Path) -> list[_Document]:
    text, source = read_text(path).replace("\r\n", "\n"), str(path)
    has_assignment = re.search(r"^[ \t]*(?:export )?spring[._][^\s:=]+\s*=", text, re.IGNORECASE | re.MULTILINE)
    may_be_yaml = path.suffix != ".properties" or re.search(r"^spring: *$", text, re.MULTILINE)
    if may_be_yaml and not has_assignment:
        listed = [list(_flattened(document, "")) for document in yaml_documents(text, source)]
    else:
        listed = list(_properties_documents(text, source))
    return [{_canonical(item.name): item for item in properties} for properties in listed]


def _properties_documents(text: str, source: str) -> Iterator[list[Property]]:
    """Yield the parts of a properties or environment file, which lines `#---` separate."""
    text = re.sub(r"(?m)^export ", "", text)
    earlier_lines = 0
    for part in re.split(r"(?m)^[#!]---[ \t]*$", text):
        properties = parse_properties("\n" * earlier_lines + part, source)  # the padding keeps the line numbers right
        yield [Property(item.name, unquoted(item.value), item.origin) for item in properties]
        earlier_lines += part.count("\n")


def _flattened(value: Any, prefix: str) -> Iterator[Property]:
    if not isinstance(value, dict):
        return
    for key, inner in value.items():
        name = f"{prefix}{'.' if prefix and not key.startswith('[') else ''}{key}"
        if isinstance(inner, dict):
            yield from _flattened(inner, name)
        elif inner is not None:
            texts = [
                item.strip() for item in (inner if isinstance(inner, list) else [inner]) if isinstance(item, YamlText)
            ]
            yield Property(name, ",".join(texts), key.origin)
