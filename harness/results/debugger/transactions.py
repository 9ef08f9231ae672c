"""The transactions of a cluster at one moment, for `show` and `kafka-transactions`.

These are commands of the debugger, which has stopped a simulated cluster at some time. This module reads the memory of
its brokers: the state of each transactional id at its coordinator, and a partition's open and aborted transactions at
its leader. A deposed coordinator may still hold an id, so one id can appear twice.
"""

from typing import NamedTuple

from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.model.broker.transactions.state import TxnValue
from fencepost.model.protocol.group import partition_name

_COLUMNS = ("transactional id", "broker", "state", "producer", "epoch", "partitions")
_MOST_ABORTED = 3


class Coordinated(NamedTuple):
    """A transactional id in the memory of a coordinator.

    is_pending: a change waits for replication.
    """

    transactional_id: str
    broker: int
    coordinator_epoch: int
    is_pending: bool
    value: TxnValue


def coordinated(state: ClusterState) -> list[Coordinated]:
    """Return the ids of all running coordinators, by id. A deposed coordinator comes before its successor."""
    return sorted(
        (
            Coordinated(
                transaction.transactional_id,
                node,
                transaction.shard.epoch,
                bool(transaction.pending),
                transaction.value,
            )
            for node, broker in state.cluster.running_brokers().items()
            for transaction in broker.transactions.served()
        ),
        key=lambda transaction: (transaction.transactional_id, transaction.coordinator_epoch),
    )


def print_transactions(printer: Printer, transactions: list[Coordinated], broker: int | None = None) -> None:
    """Print one line for each id and coordinator; with `broker`, only for that coordinator."""
    newest = {transaction.transactional_id: transaction.coordinator_epoch for transaction in transactions}
    rows = []
    for transactional_id, coordinator, epoch, is_pending, value in transactions:
        if broker in (None, coordinator):
            who = f"{coordinator} (deposed)" if epoch < newest[transactional_id] else str(coordinator)
            state = f"{value.state} (changing)" if is_pending else value.state
            partitions = ", ".join(map(partition_name, value.partitions)) or "-"
            rows.append((transactional_id, who, state, str(value.producer_id), str(value.producer_epoch), partitions))
    if rows:
        printer.line()
        printer.table(_COLUMNS, rows, 2)


def print_open_transactions(printer: Printer, state: ClusterState, name: str) -> None:
    """Print the last stable offset of a partition that has had transactions, and what holds it back."""
    broker = state.cluster.running_brokers().get(state.partition(name).leader)
    replica = None if broker is None else broker.replica_manager.partitions.get(name)
    if replica is None or not (replica.log.transactions.open or replica.log.transactions.ended):
        return
    index = replica.log.transactions
    ids = {
        transaction.value.producer_id: transaction for transaction in coordinated(state)
    }  # the newest coordinator wins
    aborted = ", ".join(
        f"{transaction.first_offset} to {transaction.marker_offset}" for transaction in index.aborted[-_MOST_ABORTED:]
    )
    printer.line(
        f"  last stable offset {replica.last_stable_offset}"
        + (f"; the last aborted transactions are at {aborted}" if aborted else ""),
        hang=4,
    )
    for producer_id, first_offset in sorted(index.open.items(), key=lambda item: item[1]):
        owner = ids.get(producer_id)
        known = (
            "no coordinator serves it now"
            if owner is None
            else (f"{owner.transactional_id} is {owner.value.state} on broker {owner.broker}")
        )
        printer.line(f"  open since offset {first_offset}: producer {producer_id}; {known}", hang=4)
