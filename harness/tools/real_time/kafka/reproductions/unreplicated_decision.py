"""A new transaction coordinator sends markers for a decision that is not replicated, and its successor aborts.

`__transaction_state` is on brokers 1, 2 and 3. Broker 2 leads the transaction's first partition, broker 3 its second.

1. Broker 3 loses its links to brokers 1 and 2. It stays in the ISR for replica.lag.time.max.ms.
2. The producer commits. Broker 1 appends PrepareCommit, and only broker 2 copies it. The producer gives up.
3. Broker 1 is killed. Broker 2 loads its whole log, and commits the first partition. It cannot reach the second.
4. Broker 2 is killed. Broker 3 loads the transaction as Ongoing, and aborts it for the next producer.

In the control, the link between brokers 2 and 3 stays.

This script runs against real brokers (`fencepost real kafka --flaw unreplicated-decision`). The checkers then find a
transaction that is committed in one partition and aborted in the other. The control (`--control`) must pass.

The `Stage` provides the clients and the faults. `stage.place` moves a partition and lets the first replica lead,
`stage.begin` opens a transaction and writes to partitions, and `stage.happens` waits a limited time for a condition.
"""

from fencepost.harness.tools.real_time.kafka.reproductions.stage import FIRST, SECOND, Stage
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.model.client.operation import READ_COMMITTED

_STATE = f"{TRANSACTIONS_TOPIC}-0"
#: How long the producer waits for its commit, and how long the second coordinator gets for its markers. Together with
#: a broker's session, each must be less than replica.lag.time.max.ms.
_COMMIT_S, _MARKERS_S = 3.0, 12.0


def unreplicated_decision(stage: Stage) -> None:
    """Reproduce the flaw by which a coordinator sends markers for a decision that is not replicated."""

    def log_bytes(broker: int) -> int:
        return sum(file.stat().st_size for file in (stage.cluster.host(broker).folder / "data" / _STATE).glob("*.log"))

    stage.producer(0)  # Kafka creates the topic for the first producer
    for partition, replicas in ((_STATE, (1, 2, 3)), (FIRST, (2, 4, 1)), (SECOND, (3, 4, 1))):
        stage.place(partition, replicas)
    producer = stage.producer(0)
    transaction = stage.begin(producer, FIRST, SECOND)
    cut_from_3 = (1,) if stage.is_control else (1, 2)
    for broker in cut_from_3:
        stage.inject("link", 3, other=f"node {broker}")
    producer.timeout_s = _COMMIT_S
    transaction.end("commit")
    stage.wait("only broker 2 has copied the decision", lambda: log_bytes(1) == log_bytes(2) > log_bytes(3))
    stage.inject("kill", 1)
    stage.wait_for_leader(_STATE, 2)
    reachable = (FIRST, SECOND) if stage.is_control else (FIRST,)
    stage.happens(lambda: all(stage.end_offset(each, READ_COMMITTED) > 0 for each in reachable), _MARKERS_S)
    stage.inject("kill", 2)
    stage.wait_for_leader(_STATE, 3)
    stage.heal()
    stage.begin(stage.producer(1), FIRST, SECOND).end("commit")
