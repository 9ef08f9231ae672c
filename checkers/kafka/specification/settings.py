"""The settings that the user and the clients have asked for."""

import re
from collections.abc import Iterator
from decimal import Decimal

from fencepost.checkers.state.client_calls import ClientCalls
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

_NUMBER = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d{1,3})?")


def normalised(setting: object) -> str:
    """Return a setting's text in one of the spellings that Kafka takes for the same value."""
    text = str(setting).replace(" ", "").lower()
    # A broker prints a number as Java does: 0.0001 becomes 1.0E-4.
    return f"{Decimal(text).normalize():f}" if _NUMBER.fullmatch(text) else text


def settings_of(header: Header, calls: ClientCalls, topic: str) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each setting that a topic can have had, also as the brokers' default."""
    yield from (*header.properties.items(), *header.topic_config.items())
    for asked in (
        call.asked for call in calls.of(ev.CreateTopic, ev.AlterConfig, ev.AlterBrokerConfig) if not call.has_failed
    ):
        if isinstance(asked, ev.CreateTopic) and asked.key == topic:
            yield from ((name, str(value)) for name, value in (asked.configs or {}).items())
        elif isinstance(asked, ev.AlterBrokerConfig) or (isinstance(asked, ev.AlterConfig) and asked.key == topic):
            yield asked.name, str(asked.value_)


def offsets_retention_us(header: Header) -> int:
    """Return how long a group without members, and its offsets, are kept. Kafka's default is a week."""
    return int(float(header.properties.get("offsets.retention.minutes", 10_080)) * 60_000_000)
