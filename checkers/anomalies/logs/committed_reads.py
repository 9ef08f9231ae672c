"""Polls of uncommitted records: G1a (aborted read) and precommitted-read.

The records of a transaction become visible only when it commits, even to the transaction itself.

These are checks of Jepsen's Kafka workload. A key names a partition, and `view.writers[key][value]` is the operation
that sent a value. Both anomalies are reported as allowed if the consumers ran at read_uncommitted.
"""

from collections.abc import Iterator

from fencepost.checkers.anomalies.logs.operations import LogOperation
from fencepost.checkers.anomalies.logs.view import LogView
from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import FAIL, OK
from fencepost.histories.text.notation import literal


def aborted_reads(view: LogView) -> Iterator[Anomaly]:
    """Find G1a: an `ok` operation polled a value whose send failed.

    Polling an indeterminate send is not an anomaly. It proves that the send committed.
    """
    for operation in view.operations:
        if operation.type == OK:
            for key, records in operation.polls.items():
                for record in records:
                    writer = view.writers.get(key, {}).get(record.value)
                    if writer is not None and writer.type == FAIL:
                        yield Anomaly(
                            "G1a",
                            f"{operation.words()} polled {record.words()} of log {key}, but its send, "
                            f"{writer.words()}, failed and must never be seen",
                            (writer.number, operation.number),
                            {"key": key, "value": plain_value(record.value), "offset": record.offset},
                            allowed=view.contract.uncommitted_reads,
                        )


def precommitted_reads(view: LogView) -> Iterator[Anomaly]:
    """Find precommitted-read: a transaction polled a record that it had sent itself.

    The poll came before the end of the transaction, so it counts whether the result is `ok`, `fail` or `info`.
    """
    for operation in view.operations:
        for key, records in operation.polls.items():
            own = {record.value for record in operation.sends.get(key, [])}
            for record in records:
                # If the value was sent twice, the poll may have seen the other send.
                if record.value in own and not view.is_resent(key, record.value):
                    yield _precommitted(operation, key, record.value, view.contract.uncommitted_reads)
                    break


def _precommitted(operation: LogOperation, key: str, value: object, allowed: str | None) -> Anomaly:
    return Anomaly(
        "precommitted-read",
        f"{operation.words()} polled {literal(value)} from log {key}, which the same operation sent: a "
        f"consumer sees a record only once its transaction has committed",
        (operation.number,),
        {"key": key, "value": plain_value(value)},
        allowed=allowed,
    )
