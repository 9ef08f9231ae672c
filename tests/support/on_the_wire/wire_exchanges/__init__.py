"""Exchanges of requests and responses that a real broker and the simulated one must have in common.

Each exchange is a function of a `Peer`, which is one broker with the id 1. Both sides get the same bytes, except for
the ids that they have made themselves. `kafka-4.4.0.txt` has the responses of the real one.
"""

from collections.abc import Callable
from pathlib import Path

from on_the_wire.wire_exchanges import administration, fetch_sessions, groups, records, transactions
from on_the_wire.wire_exchanges.peer import Peer

VERSION = "4.4.0"
#: The settings of both brokers.
PROPERTIES = {
    "default.replication.factor": "1",
    "min.insync.replicas": "1",
    "group.initial.rebalance.delay.ms": "0",
    "max.incremental.fetch.session.cache.slots": "23",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
}
#: The records of `EXCHANGES` are from 1970. Retention would delete them, and each marker would begin a segment.
KEEP = {"log.initial.task.delay.ms": "3600000", "log.roll.ms": str(1 << 60)}
EXCHANGES: dict[str, Callable[[Peer], None]] = {
    exchange.__name__: exchange
    for module in (records, groups, transactions, administration, fetch_sessions)
    for exchange in module.EXCHANGES
}
STORED = Path(__file__).with_name(f"kafka-{VERSION}.txt")


def stored_lines(name: str, path: Path = STORED) -> list[str]:
    """Return what the real broker answered in an exchange."""
    return path.read_text().split(f"# {name}\n")[1].partition("\n\n")[0].splitlines()
