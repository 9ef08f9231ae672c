"""Generates `configuration.md`."""

from dataclasses import Field, fields
from typing import Any

from docs.generate.markdown import page
from fencepost.model.configuration.known import READ_OF_TOPICS
from fencepost.model.configuration.modelled import (
    NEVER,
    ClientConfig,
    KafkaConfig,
    OldConsumerConfig,
    ZooKeeperConfig,
    field_text,
)

_CONFIGS = (
    ("Brokers and controllers", KafkaConfig),
    ("Clients", ClientConfig),
    ("Consumers before Kafka 0.9", OldConsumerConfig),
    ("ZooKeeper", ZooKeeperConfig),
)


def _value(item: Field[Any], value: Any) -> str:
    text = field_text(item, value)
    return "never" if text == str(NEVER) else text or "unset"


def _entry(item: Field[Any]) -> str:
    default, campaign = _value(item, item.default), _value(item, item.metadata["campaign"])
    return f"{item.metadata['property']}={default}" + ("" if campaign == default else f" ({campaign})")


def render() -> str:
    """Return the page that lists the properties that the model uses."""
    sections: list[str] = []
    for title, config in _CONFIGS:
        sections += [f"## {title}", "\n".join(["```text", *map(_entry, fields(config)), "```"])]
    return page(
        "Modelled properties",
        "Each entry has Kafka's name and default, in Kafka's unit. `--profile kafka-defaults` uses these defaults, "
        "and `kafka-timeouts` only the times among them. The "
        "value in parentheses is that of `--profile campaign`, Fencepost's own cluster, which lowers its replication "
        f'if there are fewer brokers. "never" is {NEVER}.',
        "Names that start with `fencepost.` are constants in Kafka's code, or behaviour that differs between versions. "
        "`fencepost.shortcuts=false` turns off the [shortcuts](simulated-cluster.md#shortcuts). "
        "`fencepost.kafka.version` holds the [release](releases.md), which changes some of these defaults. "
        "`fencepost.log.directories` is the number of `log.dirs`, and `fencepost.metadata.log.directory` the index of "
        "the one with the metadata log (-1: a separate `metadata.log.dir`). "
        "Other names in a file are accepted and listed as not modelled. With [your own files]"
        "(../clusters/assess.md#try-your-settings-under-random-faults), all times except "
        "`metadata.max.idle.interval.ms` are divided by 10.",
        *sections,
        "## Topics",
        "`--topic-config` applies " + ", ".join(f"`{name}`" for name in READ_OF_TOPICS) + ". Kafka's other topic "
        "properties are accepted and listed as not modelled.",
        "## Offset storage",
        "`--consumer-property` also sets properties of consumers before Kafka 0.9, in ZooKeeper mode only. They select "
        "[where offsets are kept](simulated-cluster.md#simulated-clients). Up to 0.8.2, "
        "`offsets.storage` was `zookeeper` by default, and `kafka` enabled dual commit by default.",
    )
