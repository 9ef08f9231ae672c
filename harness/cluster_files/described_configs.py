"""The output of `kafka-configs --describe` for brokers and topics, with or without --all, and of --zookeeper.

Save the output of `kafka-configs --describe --all`. Without `--all` it omits the settings from brokers' files.
Sensitive values are dropped.
"""

import re
from dataclasses import dataclass, field

from fencepost.harness.cluster_files.described_topics import listed_settings
from fencepost.harness.cluster_files.running import Reported
from fencepost.model.configuration.known import TOPIC_PROPERTIES, server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError

_HEADER = re.compile(
    r"^[ \t]*(?:(?P<scope>All|Dynamic|Default|Quota|SCRAM credential) +)?configs? +for +(?P<kind>[\w-]+?)s?"
    r"(?:[ :]+(?P<name>\S*?))?(?: +in the cluster)? +are\b:?(?P<rest>.*)$",
    re.IGNORECASE | re.MULTILINE,
)
_ENTRY = re.compile(
    r"^[ \t]*(?P<name>[\w.-]+)=(?P<value>.*?)[ \t]sensitive=(?P<sensitive>true|false)"
    r"(?:[ \t]+synonyms=\{(?P<source>\w*).*)?[ \t]*$",
    re.IGNORECASE | re.MULTILINE,
)
_NAME = re.compile(r"[ \t]+([\w.]+)=")


@dataclass(slots=True)
class Section:
    """The settings of one entity.

    kind: "broker" or "topic".
    name: empty for the defaults of all brokers.
    is_complete: it was described with --all, so static settings are in it, too.
    """

    kind: str
    name: str
    is_complete: bool
    origin: str
    settings: list[Reported] = field(default_factory=list)


def is_described(text: str) -> bool:
    """Return whether any line of the text is output of this command."""
    return _HEADER.search(text) is not None or (
        "sensitive=" in text.lower() and any(entry["source"] is not None for entry in _ENTRY.finditer(text))
    )


def read_described_configs(text: str, source: str) -> list[Section]:
    """The sections on brokers and topics, without sensitive values. Other lines are skipped.

    Entries before any heading, as `grep` leaves them, are those of all brokers.
    Raises PropertyError for an entry that is cut off, or is of an unnamed topic.
    """
    sections = [Section("broker", "", False, source)]
    for number, line in enumerate(text.replace("\xa0", " ").split("\n"), 1):
        origin = f"{source} line {number}"
        if header := _HEADER.match(line):
            name = (header["name"] or "").strip("'\"")
            is_default = name == "<default>" or (header["scope"] or "").lower() == "default"
            sections.append(
                Section(
                    header["kind"].lower().removeprefix("default-"),
                    "" if is_default else name,
                    (header["scope"] or "").lower() == "all",
                    origin,
                    [Reported(item, False) for item in listed_settings(header["rest"].strip(), origin)],
                )
            )
        elif entry := _ENTRY.match(line):
            if len(sections) == 1 and "TOPIC" in (entry["source"] or "").upper():
                raise PropertyError(
                    f"{origin}: no earlier line names the topic of this setting; give the "
                    "whole output of kafka-configs --describe"
                )
            if entry["sensitive"].lower() == "false" and entry["value"].strip() != "null":
                item = Property(entry["name"].lower(), entry["value"].strip(), origin)
                is_default = entry["source"] is not None and entry["source"].upper() in ("", "DEFAULT_CONFIG")
                sections[-1].settings.append(
                    Reported(item, is_default, (entry["source"] or "").upper() == "DYNAMIC_DEFAULT_BROKER_CONFIG")
                )
        elif len(sections) > 1 and (cut := _NAME.match(line)) and cut[1] in (*server_fields(), *TOPIC_PROPERTIES):
            raise PropertyError(
                f"{origin}: the line of {cut[1]} is cut off; save the output of kafka-configs --describe again"
            )
    return [
        section for section in sections if section.kind in ("broker", "topic") and (section.settings or section.name)
    ]
