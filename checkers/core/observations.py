"""What several checkers read from a history in the same way. `histories.vocabulary` declares the events."""

from collections.abc import Mapping, Sequence

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header

METADATA_LOG = "__cluster_metadata-0"
#: Stands for the index of an event after all others.
NEVER = 1 << 62
#: The error of a transaction that its application chose to abort.
ABORTED_ON_PURPOSE = "ABORTED"


def polls_of(event: Event) -> Sequence[Mapping[str, ev.Records]]:
    """Return the records of each poll in the completion of a `txn`, a `poll` or a `final-read`."""
    if isinstance(event, ev.Txn):
        return event.polls
    if isinstance(event, ev.Poll) and event.type == OK:
        return [event.records]
    return [{event.key: event.records}] if isinstance(event, ev.FinalRead) and event.type == OK else []


def acknowledged_records(event: Event) -> int:
    """Return how many records an event acknowledges to one of Fencepost's own clients. With acks=0 there is none."""
    if event.type == OK and isinstance(event, ev.Txn):
        return len(event.sends)
    return len(event.records) if event.type == OK and isinstance(event, ev.Produce) and event.acks else 0


def is_read_committed(event: Event) -> bool:
    """Whether an operation reads at the isolation level read_committed."""
    return isinstance(event, ev.Read | ev.Txn) and event.isolation_level == ev.READ_COMMITTED


def awaited_topics(invocation: Event, completion: Event) -> Sequence[str]:
    """Return the topics for which a simulated consumer may have waited. It joins only when it knows them all."""
    if isinstance(invocation, ev.Subscribe) and completion.error == "NEVER_SENT":
        return invocation.topics
    return invocation.unlisted if isinstance(invocation, ev.Poll) else ()


def weak_settings(header: Header, acks: int, own: Mapping[str, str] | None = None) -> list[str]:
    """Return the settings, as `name=value`, with which a failover can lose a record that was written with `acks`.

    own: the topic's settings, besides those of all topics.
    """
    if acks >= 0:
        return [f"acks={acks}"]
    settings = {**header.properties, **header.topic_config, **(own or {})}
    weak = {"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}
    return [f"{name}={value}" for name, value in weak.items() if str(settings.get(name, "")).lower() == value]


def has_known_timing(header: Header) -> bool:
    """Whether a healthy node acts on time: no simulated work delays it. Older histories keep their verdicts."""
    settings = {**header.properties, **header.zookeeper_properties}
    has_work = any(name.startswith("fencepost.work.") and value != "0" for name, value in settings.items())
    return "group-member-expired" in (header.observations or ()) and bool(header.recovery_us) and not has_work


def metadata_spread_us(header: Header) -> int:
    """Return the time within which a committed change reaches all healthy nodes.

    A waiting fetch is answered with the high watermark from its arrival, so a broker may need two (before KIP-1166).
    """
    fetch_us = header.timing.get("raft_max_fetch_wait_us", 0) if header.controllers else 0
    return max(300_000, 2 * fetch_us + 200_000)
