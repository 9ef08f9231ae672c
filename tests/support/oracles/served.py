"""Successful client operations that contradict a reported outage: invoked and acknowledged inside it."""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.harness.results.analysis.outages.measurement import (
    CONTROLLER,
    COORDINATOR,
    LEADER,
    WRITES,
    Outage,
    outages,
)
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition

#: Only a controller completes these, in every mode.
_OF_CONTROLLER = (
    "create-topic",
    "delete-topic",
    "elect-leader",
    "reassign",
    "unregister-broker",
    "add-controller",
    "remove-controller",
)
#: In ZooKeeper mode any broker writes these to ZooKeeper.
_OF_KRAFT_CONTROLLER = ("alter-config", "alter-client", "create-acl", "delete-acl")
_OF_COORDINATOR = ("commit-offsets", "fetch-offsets", "final-offsets", "subscribe")


def served_in_outages(header: dict[str, Any], events: Sequence[Event]) -> list[tuple[Outage, Event, Event]]:
    """Each outage with the invocation and the completion of an operation that needed the service inside it."""
    found, invoked, reported = [], {}, outages(header, events)
    for event in events:
        if event.type == INVOKE:
            invoked[event.process] = event
        elif event.type == OK and event.time_us > invoked[event.process].time_us:
            # One that took no time was answered by the client itself.
            call, needed = invoked[event.process], list(_services(header, invoked[event.process], event))
            found += [
                (outage, call, event)
                for outage in reported
                if (outage.what, outage.key) in needed
                and outage.from_us < call.time_us
                and event.time_us < outage.until_us
            ]
    return found


def _services(header: dict[str, Any], call: Event, done: Event) -> Iterator[tuple[str, str | None]]:
    if done.f == "produce" and call.value["acks"] != 0:
        yield LEADER, done.key
        if call.value["acks"] == -1:
            yield WRITES, done.key
    elif done.f == "final-read":
        yield LEADER, done.key
    elif done.f == "poll":
        yield from ((LEADER, name) for name, records in done.value["records"].items() if records)
    elif done.f in _OF_CONTROLLER or (done.f in _OF_KRAFT_CONTROLLER and header["mode"] == "kraft"):
        yield CONTROLLER, None
    elif done.f in _OF_COORDINATOR and done.epochs:
        count = int(header["properties"]["offsets.topic.num.partitions"])
        home = f"{OFFSETS_TOPIC}-{group_partition(done.key or '', count)}"
        yield COORDINATOR, home
        if done.f == "commit-offsets":
            yield from ((LEADER, home), (WRITES, home))
