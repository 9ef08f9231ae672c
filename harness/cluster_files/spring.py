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

from fencepost.harness.cluster_files.description import kafka_value
from fencepost.harness.cluster_files.yaml_tree import Text, yaml_documents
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
_MOST_NESTED = 10
#: Canonical name -> the property as written in the file.
_Document = dict[str, Property]


def is_springs(name: str) -> bool:
    """Whether a property, or a key at the top of a YAML file, is one of Spring's."""
    return re.match(r"spring($|[._])", name, re.IGNORECASE) is not None


def _canonical(name: str) -> str:
    """Relaxed binding: letter case and separators do not count."""
    return re.sub(r"[^a-z0-9]", "", name.lower())


def read_spring(path: Path, scope: str, profiles: Sequence[str], notes: list[str]) -> tuple[list[Property], list[str]]:
    """(the properties of the application's producers or consumers under Kafka's names, the names that are not used).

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
    layers: tuple[list[Property], ...] = ([], [], [])
    unused = []
    for canonical, item in settings.items():
        passed = re.fullmatch(rf"spring[._]kafka[._]({scope}[._])?properties[._]?\[?(.+?)\]?", item.name, re.IGNORECASE)
        own = canonical.removeprefix(f"springkafka{scope}")
        if passed:
            name = passed[2].lower().replace("_", ".") if passed[2].isupper() else passed[2]
            layer = layers[2 if passed[1] else 0]
        elif own in _NAMES and own != canonical:
            name, layer = _NAMES[own], layers[1]
        else:
            if own != canonical:
                unused.append(item.name)
                _note_ignored(item, own, scope, notes)
            continue
        if name in _MATTER:
            layer.append(Property(name, _value(name, _resolved(item, settings, notes)), item.origin))
        else:
            unused.append(name)
    properties = [item for layer in layers for item in layer]
    if scope == "producer" and all(one.name != "acks" for one in properties):
        for item in settings.values():
            if re.search(r"[._-]acks$", item.name, re.IGNORECASE) and not re.search(
                "consumer|streams|admin", item.name
            ):
                raise PropertyError(
                    f"{item.origin}: {item.name}: Spring does not hand this to its producers; if your code "
                    "does, write it as spring.kafka.producer.acks"
                )
    return properties, unused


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
        other = settings.get(_canonical(match[1]))
        if other is None and match[2] is None:
            if "transaction" in item.name.lower():  # any text will do
                return match[1]
            raise PropertyError(
                f"{item.origin}: {item.name} needs {match[1]}, which is not in the file; write the value in its place"
            )
        if other is None:
            notes.append(f"{item.origin}: {match[1]} is assumed not to be set, so its default applies")
        return match[2] if other is None else other.value

    text = item.value
    for _ in range(_MOST_NESTED):
        text = _PLACEHOLDER.sub(value, text[:1000])
    return text


def _active(path: Path, given: Sequence[str], notes: list[str]) -> _Document:
    """The settings of the active profiles, with those of the files application-PROFILE.* beside this one."""
    documents = _documents(path)
    common = {name: item for document in documents if _condition(document) is None for name, item in document.items()}
    named = common.get("springprofilesactive")
    profiles = [
        name.strip()
        for text in given or ([_resolved(named, common, notes)] if named else ["default"])
        for name in text.split(",")
    ]
    beside = [
        file
        for profile in profiles
        for suffix in (".yaml", ".yml", ".properties")
        if (file := path.parent / f"{path.stem}-{profile}{suffix}").is_file()
    ]
    documents += [document for file in beside for document in _documents(file)]
    conditions = [condition for document in documents if (condition := _condition(document)) is not None]
    if given:
        for profile in profiles:
            if not any(profile in re.findall(r"[\w.-]+", condition.value) for condition in conditions) and not any(
                file.stem == f"{path.stem}-{profile}" for file in beside
            ):
                raise PropertyError(f"--spring-profile {profile}: {path} has no document for it, and no file beside it")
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
        if file.suffix in (".yaml", ".yml", ".properties") and file not in beside
    ]
    if skipped or beside:
        notes.append(
            f"{path}: the active profile is {', '.join(profiles)}"
            + (f"; --spring-profile chooses another ({', '.join(skipped)})" if skipped else "")
        )
    return settings


def _condition(document: _Document) -> Property | None:
    return next((document[name] for name in _ON_PROFILE if name in document), None)


def _holds(condition: Property, profiles: Sequence[str]) -> bool:
    """Whether an expression such as `a, b`, `a | b` or `a & !b` holds."""
    if "(" in condition.value:
        raise PropertyError(
            f"{condition.origin}: profile expressions with parentheses are not read; give the settings "
            "of the active profile in a file of their own"
        )
    return any(
        all((term.strip(" !") in profiles) != term.strip().startswith("!") for term in choice.split("&"))
        for choice in re.split(r"[,|]", condition.value)
    )


def _documents(path: Path) -> list[_Document]:
    text, source = read_text(path).replace("\r\n", "\n"), str(path)
    is_properties = re.search(r"^[ \t]*(?:export )?spring[._][^\s:=]+\s*=", text, re.IGNORECASE | re.MULTILINE)
    if not is_properties and (path.suffix != ".properties" or re.search(r"^spring: *$", text, re.MULTILINE)):
        listed = [list(_flattened(document, "")) for document in yaml_documents(text, source)]
    else:
        listed, lines = [], 0
        for part in re.split(r"^[#!]---[ \t]*$", re.sub(r"(?m)^export ", "", text), flags=re.MULTILINE):
            listed.append(
                [
                    Property(item.name, unquoted(item.value), item.origin)
                    for item in parse_properties("\n" * lines + part, source)
                ]
            )
            lines += part.count("\n")
    return [{_canonical(item.name): item for item in properties} for properties in listed]


def _flattened(value: Any, prefix: str) -> Iterator[Property]:
    if not isinstance(value, dict):
        return
    for key, inner in value.items():
        name = f"{prefix}{'.' if prefix and not key.startswith('[') else ''}{key}"
        if isinstance(inner, dict):
            yield from _flattened(inner, name)
        elif inner is not None:
            texts = [one.strip() for one in (inner if isinstance(inner, list) else [inner]) if isinstance(one, Text)]
            yield Property(name, ",".join(texts), key.origin)
