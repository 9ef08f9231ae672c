"""The checkers of partitions and consumer offsets, all on one ledger."""

from typing import Any

from fencepost.checkers.core.findings import Checker
from fencepost.checkers.kafka.clients.consistent_read import ConsistentRead
from fencepost.checkers.kafka.clients.duplicates import Duplicates
from fencepost.checkers.kafka.clients.logs import ClientLogs
from fencepost.checkers.kafka.clients.producer_order import ProducerOrder
from fencepost.checkers.kafka.offsets.committed_offsets import CommittedOffsets
from fencepost.checkers.kafka.replication.committed_records import CommittedRecords
from fencepost.checkers.kafka.replication.configured_acks import ConfiguredAcks
from fencepost.checkers.kafka.replication.isr_membership import IsrMembership
from fencepost.checkers.kafka.replication.logs import Replication
from fencepost.checkers.kafka.replication.min_isr import MinIsr
from fencepost.checkers.state.records import Ledger


def build(header: dict[str, Any]) -> list[Checker]:
    """The checkers in the order in which they are to be fed: the first one feeds the ledger and judges losses."""
    ledger = Ledger(header)
    acks = (header.get("producer_properties") or {}).get("acks", "all")
    return [
        CommittedRecords(header, ledger), MinIsr(header, ledger), ConsistentRead(header, ledger),
        Replication(header, ledger), IsrMembership(header, ledger), CommittedOffsets(header, ledger),
        ClientLogs(header, ledger), ProducerOrder(header, ledger),
        *([ConfiguredAcks(header, ledger)] if acks != "all" else []),
        *([Duplicates(header, ledger)] if header.get("retries_without_idempotence") else []),
    ]
