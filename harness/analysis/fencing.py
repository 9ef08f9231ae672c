"""The requests of ZooKeeper-mode controllers that brokers rejected because of a stale epoch."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.text.words import NodeNames
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

_CONTROL_REQUESTS = ("LeaderAndIsr", "UpdateMetadata", "StopReplica")


def fenced_requests(header: dict[str, Any], events: Sequence[Event]) -> list[str]:
    """Return one sentence for each control request that a broker fenced."""
    names = NodeNames(header)
    lines = []
    for event in events:
        if event.f == "request-fenced" and event.node is not None and event.value["request"] in _CONTROL_REQUESTS:
            epochs = event.epochs or {}
            epoch = "broker_epoch" if event.error == "STALE_BROKER_EPOCH" else "controller_epoch"
            lines.append(
                f"{names(event.node)} refused {names(event.value['from'])}'s {event.value['request']} with "
                f"{epoch.replace('_', ' ')} {epochs.get(epoch)} at {seconds(event.time_us)} ({event.error})"
            )
    return lines
