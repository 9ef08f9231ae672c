"""Generates `configuration.md`."""

from dataclasses import fields

from docs.generate.markdown import page, table
from fencepost.model.configuration.known import TOPIC_PROPERTIES
from fencepost.model.configuration.modelled import (
    ClientConfig,
    KafkaConfig,
    OldConsumerConfig,
    ZooKeeperConfig,
    field_text,
)

_CONFIGS = (
    ("Brokers and controllers", KafkaConfig), ("Clients", ClientConfig),
    ("Consumers before Kafka 0.9", OldConsumerConfig), ("ZooKeeper", ZooKeeperConfig))


def render() -> str:
    """The page about the properties that the model uses."""
    sections: list[str] = []
    for title, config in _CONFIGS:
        rows = []
        for item in fields(config):
            name = item.metadata["property"]
            rows.append((
                f"`{name}`", f"`{field_text(item, item.default)}`",
                f"`{field_text(item, item.metadata['campaign'])}`"))
        sections += [f"## {title}", table(("property", "`kafka-defaults`", "`campaign`"), rows)]
    return page(
        "Properties that the model uses",
        "Names, units and defaults are Kafka's. Names that begin with `fencepost.` are constants of Kafka's code that "
        "it gives no name to, or a behaviour that differs between versions. Every other name in a file is accepted and "
        "listed as not modelled. [Try your own configuration](../how-to/own-configuration.md) tells how to give files.",
        "`campaign` is Fencepost's own cluster; its replication gives way where there are fewer brokers. A cluster by "
        "your own files has the values under `kafka-defaults` where a file says nothing, and [all times are a "
        "tenth](../how-to/own-configuration.md), but for `metadata.max.idle.interval.ms`.",
        *sections,
        "## Topics",
        "`--topic-config` takes " + ", ".join(f"`{name}`" for name in TOPIC_PROPERTIES) + "; Kafka's other topic "
        "properties are accepted and listed as not modelled.",
        "## Where consumers keep their offsets",
        "`--consumer-property` takes the properties of consumers before Kafka 0.9 (above), in ZooKeeper mode only. "
        "`offsets.storage=zookeeper` keeps offsets, and groups with them, in ZooKeeper; `dual.commit.enabled=true` "
        "keeps groups in ZooKeeper and offsets in both. The default, `offsets.storage=kafka` alone, is today's "
        "consumer. (Up to 0.8.2 the default was `zookeeper`, and `kafka` came with dual commit.) What each promises: "
        "[Where consumers keep their offsets](../explanation/where-offsets-are-kept.md).",
    )
