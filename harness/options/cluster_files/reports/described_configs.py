"""The output of `kafka-configs --describe` for brokers and topics, with or without --all, and of --zookeeper.

Save the output of `kafka-configs --describe --all`. Without `--all` it omits the settings from brokers' files.
Sensitive values are dropped.
"""

import re
from dataclasses import dataclass, field

from fencepost.harness.options.cluster_files.reports.described_topics import listed_settings
from fencepost.harness.options.cluster_files.reports.running import Reported
from fencepost.model.configuration.known import TOPIC_PROPERTIES, server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError

#: "All configs for broker 1 are:". Old releases list the settings in the rest of that line.
_HEADER = re.compile(
    r"^[ \t]*(?:(?P<scope>All|Dynamic|Default|Quota|SCRAM credential) +)?configs? +for +(?P<kind>[\w-]+?)s?"
    r"(?:[ :]+(?P<name>\S*?))?(?: +in the cluster)? +are\b:?(?P<rest>.*)$",
    re.IGNORECASE | re.MULTILINE,
)
#: "  min.insync.replicas=2 sensitive=false synonyms={STATIC_BROKER_CONFIG:min.insync.replicas=2, ...}"
_ENTRY = re.compile(
    r"^[ \t]*(?P<name>[\w.-]+)=(?P<value>.*?)[ \t]sensitive=(?P<sensitive>true|false)"
    r"(?:[ \t]+synonyms=\{(?P<source>\w*).*)?[ \t]*$",
    re.IGNORECASE | re.MULTILINE,
)
_NAME = re.compile(r"[ \t]+([\w.]+)=")


@dataclass(slots=True)
class ConfigSection:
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
    """Return whether any line of the text is output of `kafka-configs --describe`."""
    return _HEADER.search(text) is not None or (
        "sensitive=" in text.lower() and any(entry["source"] is not None for entry in _ENTRY.finditer(text))
    )


def read_described_configs(text: str, source: str) -> list[ConfigSection]:
    """The sections on brokers and topics, without sensitive values. Other lines are skipped.

    Entries before any heading, as `grep` leaves them, are those of all brokers.
    Raises PropertyError for an entry that is cut off, or is of an unnamed topic.
    """
    sections = [ConfigSection(kind="broker", name="", is_complete=False, origin=source)]
    for number, line in enumerate(text.replace("\xa0", " ").split("\n"), 1):
        origin = f"{source} line {number}"
        has_heading = len(sections) > 1
        if header := _HEADER.match(line):
            sections.append(_section_of(header, origin))
        elif entry := _ENTRY.match(line):
            if not has_heading and "TOPIC" in (entry["source"] or "").upper():
                raise PropertyError(
                    f"{origin}: no earlier line names the topic of this setting; give the "
                    "whole output of kafka-configs --describe"
                )
            if entry["sensitive"].lower() == "false" and entry["value"].strip() != "null":
                sections[-1].settings.append(_setting_of(entry, origin))
        elif has_heading and (cut := _NAME.match(line)) and cut[1] in (*server_fields(), *TOPIC_PROPERTIES):
            raise PropertyError(
                f"{origin}: the line of {cut[1]} is cut off; save the output of kafka-configs --describe again"
            )
    return [
        section for section in sections if section.kind in ("broker", "topic") and (section.settings or section.name)
    ]


def _section_of(header: re.Match[str], origin: str) -> ConfigSection:
    name = (header["name"] or "").strip("'\"")
    scope = (header["scope"] or "").lower()
    is_default = name == "<default>" or scope == "default"
    return ConfigSection(
        kind=header["kind"].lower().removeprefix("default-"),
        name="" if is_default else name,
        is_complete=scope == "all",
        origin=origin,
        settings=[Reported(item, is_default=False) for item in listed_settings(header["rest"].strip(), origin)],
    )


def _setting_of(entry: re.Match[str], origin: str) -> Reported:
    """Convert one entry of the output to a setting.

    The first of an entry's synonyms says where its value comes from. An empty list means the default.
    """
    source = None if entry["source"] is None else entry["source"].upper()
    return Reported(
        Property(entry["name"].lower(), entry["value"].strip(), origin),
        is_default=source in ("", "DEFAULT_CONFIG"),
        is_for_all=source == "DYNAMIC_DEFAULT_BROKER_CONFIG",
    )
