"""TXN-PARTIAL-LOAD: a deposed transaction coordinator acts on the part of the log that it has read.

`__transaction_state` is on brokers 1 and 2. Broker 3 leads the partitions of the transactions.

1. A transaction aborts while broker 1 cannot reach broker 3. Other ids fill the log before its marker arrives.
2. The producer's next transaction writes its first record.
3. Broker 2 becomes the coordinator. It has read the PrepareAbort, but not the CompleteAbort, when broker 1 is elected
   again. It sends the abort marker once more, which now ends the open transaction. From Kafka 4.0 on, the
   resignation may cancel the load first, so this step is repeated until the marker arrives.
4. That transaction writes its second record, and its commit succeeds.

In the control, broker 2 ends its load before broker 1 is elected.
"""

from contextlib import ExitStack
from datetime import timedelta
from typing import Any

from fencepost.harness.engines.servers.connection.consumer_settings import READ_UNCOMMITTED
from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.tools.real_time.kafka.managed.directed import StepFailed
from fencepost.harness.tools.real_time.kafka.reproductions.slow_loads import (
    LONG_LOGS,
    CoordinatorRole,
    connect,
    hand_over,
    role_in,
)
from fencepost.harness.tools.real_time.kafka.reproductions.stage import FIRST, SECOND, Stage
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.model.client.operation import READ_COMMITTED

#: A load reads one batch in each step. That makes a short log slow, and lets a step fall between the demotion of the
#: replica and the resignation of its coordinator, which Kafka 4 needs.
SMALL_READS = LONG_LOGS | {
    "transaction.state.log.load.buffer.size": "1",
    "transaction.state.log.replication.factor": "2",
}
_STATE = f"{TRANSACTIONS_TOPIC}-0"
_FILLERS, _ROUNDS = 32, 750
#: How long the load gets to pass the PrepareAbort, and how long its marker gets to arrive.
_HEAD_START_S, _MARKER_S = 0.2, 0.5
#: All attempts must fit into the timeout of the open transaction.
_ATTEMPTS = 12
#: The aborted record, its marker, and the first record of the next transaction.
_BEFORE_SECOND_MARKER = 3


def partial_load(stage: Stage) -> None:
    """Reproduce the flaw by which a load that is cut short sends the markers of a completed transaction."""
    stage.producer(0)  # Kafka creates the topic for the first producer
    for partition, replicas in ((_STATE, (1, 2)), (FIRST, (3, 2)), (SECOND, (3, 2))):
        stage.place(partition, replicas)
    producer = stage.producer(0)
    aborted = stage.begin(producer, FIRST)
    cut = stage.inject("link", 1, other="node 3")
    aborted.end("abort")
    _fill(stage)
    stage.end(cut)
    stage.wait("the abort marker has arrived", lambda: stage.end_offset(FIRST, READ_COMMITTED) > 0)
    transaction = stage.begin(producer, FIRST)
    with connect(stage, 1) as first, connect(stage, 2) as second:
        for _ in range(1 if stage.is_control else _ATTEMPTS):
            hand_over(stage, _STATE, (2, 1), lambda: _role(second) is not CoordinatorRole.NONE)
            if stage.is_control:
                stage.wait("broker 2 has loaded the log", lambda: _role(second) is CoordinatorRole.SERVING)
            elif stage.happens(lambda: _role(second) is CoordinatorRole.SERVING, _HEAD_START_S):
                raise StepFailed("broker 2 had ended its load before the second election")
            hand_over(stage, _STATE, (1, 2), lambda: _role(first) is not CoordinatorRole.NONE)
            if stage.happens(lambda: stage.end_offset(FIRST, READ_UNCOMMITTED) > _BEFORE_SECOND_MARKER, _MARKER_S):
                break
        stage.wait("broker 1 has loaded the log", lambda: _role(first) is CoordinatorRole.SERVING)
    transaction.send(SECOND)
    transaction.end("commit")
    stage.heal()


def _initialisation(filler: int) -> Any:
    """Return an InitProducerId of another id, for which a coordinator appends one batch."""
    kind = schema("init_producer_id", 3).InitProducerIdRequest
    return kind(transactional_id=f"filler-{filler}", transaction_timeout=timedelta(minutes=1))


def _role(broker: Connection) -> CoordinatorRole:
    return role_in(broker.ask(_initialisation(0)).error_code)


def _fill(stage: Stage) -> None:
    with ExitStack() as stack:
        fillers = {stack.enter_context(connect(stage, 1)): _initialisation(number) for number in range(_FILLERS)}
        for _ in range(_ROUNDS):
            for connection, request in fillers.items():
                connection.send(request)
            for connection in fillers:
                connection.raw_answer()
