"""The checkers of partitions and consumer offsets, all on one ledger."""

from typing import Any

from fencepost.checkers.clients.consistent_read import ConsistentRead
from fencepost.checkers.clients.duplicates import Duplicates
from fencepost.checkers.clients.logs import ClientLogs
from fencepost.checkers.clients.producer_order import ProducerOrder
from fencepost.checkers.ledgers.records import Ledger
from fencepost.checkers.offsets.committed_offsets import CommittedOffsets
from fencepost.checkers.replication.committed_records import CommittedRecords
from fencepost.checkers.replication.configured_acks import ConfiguredAcks
from fencepost.checkers.replication.isr_membership import IsrMembership
from fencepost.checkers.replication.logs import Replication
from fencepost.checkers.replication.min_isr import MinIsr
from fencepost.checkers.verdict import Checker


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
