"""How far an application's producers have come: their batches, and which of those still lack an acknowledgement."""

from itertools import takewhile

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.traffic import Send

#: A write that fails with one of these errors is not meant to be repeated.
FINAL_ERRORS = frozenset(
    {
        "MESSAGE_TOO_LARGE",
        "RECORD_LIST_TOO_LARGE",
        "INVALID_RECORD",
        "INVALID_TIMESTAMP",
        "INVALID_TOPIC_EXCEPTION",
        "CORRUPT_MESSAGE",
        "INVALID_REQUIRED_ACKS",
        "UNSUPPORTED_COMPRESSION_TYPE",
        "TOPIC_AUTHORIZATION_FAILED",
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
        "PRODUCER_FENCED",
        "INVALID_PRODUCER_EPOCH",
    }
)


def sends_of(reader: ApplicationReader, instance: int, now_us: int) -> list[Send]:
    """Return the batches that an instance's latest process has sent, in their order."""
    life = len([stop for stop in reader.stops.get(instance, ()) if stop.time_us <= now_us])
    sends = (
        send
        for partition in reader.partitions.values()
        for send in partition.sends
        if send.owner == instance and send.life == life and not partition.is_deleted
    )
    return sorted(sends, key=lambda send: send.number)


def unacknowledged_tail(sends: list[Send]) -> list[Send]:
    """Return the batches that were sent after the last acknowledged one."""
    return list(takewhile(lambda send: not send.is_acknowledged, reversed(sends)))[::-1]
