"""Checks that the consumers of a spec can use their group protocol and assignor on its cluster."""

from typing import Any

from fencepost.histories.errors import InputError
from fencepost.model.client.groups.membership import SETTING_FIELDS
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import GROUP_PROTOCOLS
from fencepost.model.configuration.modelled import CLIENT_ASSIGNORS, assignor_names
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER


def reports_rebalances(config: EffectiveConfig, workload: list[dict[str, Any]] | None) -> bool:
    """Return whether some consumers record their partitions: they have a protocol, assignor or automatic commits."""
    return config.client.configures_groups or any(
        not operation.keys().isdisjoint(SETTING_FIELDS) for operation in workload or ()
    )


def check_groups(config: EffectiveConfig, mode: str, workload: list[dict[str, Any]] | None) -> None:
    """Raise InputError if the consumers could never join."""
    client, kafka = config.client, config.kafka
    if client.uses_consumer_protocol or any(one.get("protocol") == CONSUMER for one in workload or ()):
        if mode != "kraft":
            raise InputError(
                "group.protocol=consumer: this needs Kafka 4.0, which has no ZooKeeper; use it with --mode kraft"
            )
        if not kafka.has_consumer_protocol:
            raise InputError(
                f"group.protocol=consumer: the brokers have {GROUP_PROTOCOLS}="
                f"{kafka.group_rebalance_protocols}; add consumer to that list"
            )
    if client.uses_consumer_protocol and client.group_remote_assignor not in ("", *kafka.group_consumer_assignor_names):
        raise InputError(
            f"group.remote.assignor={client.group_remote_assignor}: the brokers have only "
            f"{' and '.join(kafka.group_consumer_assignor_names)} (group.consumer.assignors)"
        )
    for index, operation in enumerate(workload or ()):
        is_remote = operation.get("protocol", client.group_protocol.lower()) == CONSUMER
        known = kafka.group_consumer_assignor_names if is_remote else CLIENT_ASSIGNORS
        if not set(assignor_names(operation.get("assignor", ""))) <= set(known):
            raise InputError(
                f"operation {index}: assignor is {operation['assignor']!r:.60}; the "
                f"{CONSUMER if is_remote else CLASSIC} protocol has only {', '.join(known)}"
            )
    if config.consumer.is_used and reports_rebalances(config, workload):
        raise InputError(
            "consumers before Kafka 0.9 have no group.protocol, partition.assignment.strategy or "
            "enable.auto.commit here; leave these out, or the properties of the old consumer"
        )
