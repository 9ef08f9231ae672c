"""Finds the topics in which other programs keep their state.

A *store* is such a topic. It is known by its usual name, such as `connect-offsets` or `_schemas`, or by the setting
that names it, such as `offset.storage.topic`, in any spelling and any given file. So give the files of Connect, its
connectors and your registry too. If Connect is told to create its topics with one or two replicas, they are assessed.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum

from fencepost.model.configuration.properties_file import Property


class Purpose(Enum):
    """What a state topic holds, in the words of messages."""

    CONNECT_CONFIGS = "Connect's configurations"
    CONNECT_OFFSETS = "Connect's offsets"
    CONNECT_STATUS = "Connect's status"
    CHANGELOG = "a state store of Streams"
    REPARTITION = "the unprocessed records of Streams"
    SCHEMA_HISTORY = "Debezium's schema history"
    SCHEMAS = "the registry's schemas"
    APICURIO = "Apicurio's journal"
    APICURIO_3 = "the journal of Apicurio 3"
    COORDINATOR = "the state of Kafka's coordinators"
    PERMANENT = "permanent records"


@dataclass(frozen=True, slots=True)
class StateTopic:
    """A topic that a program's setting names."""

    topic: str
    purpose: Purpose
    origin: str
    #: The setting with which the program creates it, if that gives it fewer than three replicas.
    few_replicas: Property | None = None


_CONNECT = r"(?:(?:.*[._-])?(?:connect|mm2|mirrormaker2|debezium)(?:[._-].*)?[._-]{0}(?:[._-](?:storage|topic))*"
_CONNECT += r"|mm2-{0}\..+\.internal)"
_USUAL_NAMES = {
    Purpose.CONNECT_CONFIGS: _CONNECT.format("configs?"),
    Purpose.CONNECT_OFFSETS: _CONNECT.format("offsets?"),
    Purpose.CONNECT_STATUS: _CONNECT.format("status(?:es)?"),
    Purpose.CHANGELOG: r".+-.+-changelog",
    Purpose.REPARTITION: r".+-.+-repartition",
    Purpose.SCHEMA_HISTORY: r"(?:.*[._-])?(?:schema|db|database)[._-]?history(?:[._-].*)?|schema-changes[.-].+",
    Purpose.SCHEMAS: r"_schemas(?:[_-].+)?",
    Purpose.APICURIO: r"kafkasql-(?:journal|snapshots)",
    Purpose.COORDINATOR: r"__consumer_offsets|__transaction_state",
}
_OF_CONNECT = {Purpose.CONNECT_CONFIGS: "config", Purpose.CONNECT_OFFSETS: "offset", Purpose.CONNECT_STATUS: "status"}
#: The settings that name a state topic. A dot stands for any separator or none. Later ones win.
_SETTINGS = {
    **{purpose: f"{word}s?.storage.topic" for purpose, word in _OF_CONNECT.items()},
    Purpose.SCHEMA_HISTORY: "(?:schema.history.internal|database.history).kafka.topic",
    Purpose.SCHEMAS: "kafkastore.topic|karapace.topic.name",
    Purpose.APICURIO: "kafkasql.topic",
    Purpose.APICURIO_3: "apicurio.kafkasql.(?:snapshots.)?topic",
}
#: The signs of a registry -> its store, unless a setting names another.
_REGISTRIES = {
    r"kafkastore.(?:bootstrap|connection)": ("_schemas", Purpose.SCHEMAS),
    r"registry-kafkasql|persistence\W+kafkasql": ("kafkasql-journal", Purpose.APICURIO),
    r"kind: *ApicurioRegistry3|apicurio.storage.kind\W+(?:value\W+)?kafkasql": ("kafkasql-journal", Purpose.APICURIO_3),
}


def usual_purpose(topic: str) -> Purpose | None:
    """The purpose that a topic's name suggests."""
    return next((purpose for purpose, pattern in _USUAL_NAMES.items() if re.fullmatch(pattern, topic)), None)


def named_stores(text: str, source: str) -> Iterator[StateTopic]:
    """Yield the state topics that a file of any format names."""
    text = re.sub(r"(?m)^[ \t]*#.*", "", text)
    for sign, (topic, purpose) in _REGISTRIES.items():
        if re.search(sign, text, re.IGNORECASE) and not _values(_SETTINGS[purpose], text, source):
            yield StateTopic(topic, purpose, source)
    for purpose, setting in _SETTINGS.items():
        names = _values(setting, text, source)
        factors = []
        if names and purpose in _OF_CONNECT:
            factors = _values(f"{_OF_CONNECT[purpose]}.storage.replication.factor", text, source)
        for position, name in enumerate(names):
            # Several workers in one file may not all state a factor. The weakest one then stands for each.
            own = [factors[position]] if len(factors) == len(names) else factors
            few = min(
                (setting for setting in own if setting.value in ("1", "2")),
                key=lambda setting: setting.value,
                default=None,
            )
            yield StateTopic(name.value, purpose, name.origin, few)


def _values(setting: str, text: str, source: str) -> list[Property]:
    """Return each plain value of a setting, under the key that the file has."""
    pattern = rf"""({setting.replace(".", "[._-]?")})["']?(?:[ \t]*[:=]|,?\s+value:)[ \t]*["']? *(?!null\b)([\w.-]+)"""
    found = []
    for match in re.finditer(pattern, text, re.IGNORECASE):
        prefix = re.split(r"[^\w.]", text[max(0, match.start() - 50) : match.start()])[-1]
        line = text.count("\n", 0, match.start()) + 1
        found.append(Property(prefix + match[1], match[2], f"{source} line {line}"))
    return found
