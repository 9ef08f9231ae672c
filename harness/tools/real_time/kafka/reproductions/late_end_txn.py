"""KAFKA-17754: in version 1 of the protocol, a late copy of EndTxn ends the producer's next transaction.

1. The connection to the coordinator stalls with an EndTxn(abort) on it. The client resends it on a new connection.
2. The next transaction writes its first record.
3. The first copy arrives and aborts that record.
4. The transaction writes its second record, and its commit succeeds.

In the control, the first copy arrives before step 2.

This script runs against real brokers (`fencepost real kafka --flaw late-end-txn`). The checkers then find a committed
transaction with only one of its records. The control (`--control`) must pass.

The `Stage` provides the clients and the faults. FIRST and SECOND are two partitions. `stage.begin` opens a transaction
and writes to a partition, `stage.happens` waits a limited time for a condition, and `stage.heal` ends all faults.
"""

from fencepost.harness.engines.servers.connection.consumer_settings import READ_UNCOMMITTED
from fencepost.harness.tools.real_time.kafka.managed.directed import StepFailed
from fencepost.harness.tools.real_time.kafka.reproductions.stage import FIRST, SECOND, Stage

#: How long the late copy gets to take effect.
_ARRIVAL_S = 10.0
#: The aborted record, its marker, and the first record of the next transaction.
_BEFORE_LATE_MARKER = 3


def late_end_txn(stage: Stage) -> None:
    """Reproduce the flaw by which a late EndTxn ends the producer's next transaction."""

    def deliver_the_copy() -> None:
        stage.end(stall)
        stage.happens(lambda: stage.end_offset(FIRST, READ_UNCOMMITTED) > _BEFORE_LATE_MARKER, _ARRIVAL_S)

    producer = stage.producer(0)
    aborted = stage.begin(producer, FIRST)
    stall = stage.stall_connections(0)
    aborted.end("abort")
    if producer.producer is None:  # closed after an error; a new one would have an epoch that fences the copy
        raise StepFailed(f"the abort ended with {aborted.error}")
    if stage.is_control:
        deliver_the_copy()
    transaction = stage.begin(producer, FIRST)
    if not stage.is_control:
        deliver_the_copy()
    transaction.send(SECOND)
    transaction.end("commit")
    stage.heal()
