"""The base class of the checkers of transactions, and the rules that several of them report."""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.observations import ACKS_ALL, has_transactions
from fencepost.checkers.core.rule import INTACT_CLOCKS, INTACT_RECORDS, Assumption, Rule
from fencepost.checkers.kafka.black_box.settings import setting_that_permits_loss
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.transactions.version_1 import known_flaw
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC

#: What the rules with a deadline rest on.
INTACT_RECORDS_AND_CLOCKS = (*INTACT_CLOCKS, Assumption.RECORDS)

ATOMICITY = Rule(
    "TxnAtomicity", "All records and offsets of a transaction commit or abort together, as its client was answered.",
    "KIP-98", assumes=INTACT_RECORDS)
PRECOMMITTED = Rule(
    "NoPrecommittedRead", "`read_committed` returns no record before its transaction commits.", "KIP-98",
    assumes=INTACT_RECORDS)
FENCING = Rule(
    "ProducerFencing", "A replaced producer or coordinator can neither commit nor write with its old epoch.", "KIP-98",
    assumes=INTACT_RECORDS)
HANGING = Rule(
    "NoHangingTransaction", "Every open transaction is known to its coordinator, and ends after its timeout.",
    "KIP-664", assumes=INTACT_RECORDS_AND_CLOCKS)
ENDS = Rule(
    "TxnEventuallyEnds", "After the faults, each transactional id can be initialised and commit.", "KIP-98",
    assumes=INTACT_RECORDS_AND_CLOCKS)


class TransactionChecker(BaseChecker):
    """A checker that runs only if the header announces transactions."""

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return has_transactions(header)

    @property
    def is_real(self) -> bool:
        """Whether the history is that of a real cluster."""
        return self.header.get("target") == "kafka"

    def cause_of(self, *transactions: Transaction) -> Cause:
        """Return the cause of a finding about these transactions."""
        partitions = [partition for each in transactions for partition in each.partitions]
        if any(each.did.offsets for each in transactions):
            partitions.append(OFFSETS_TOPIC)
        return self.cause_in(partitions, [each.id for each in transactions])

    def cause_in(self, partitions: Iterable[str], ids: Iterable[str]) -> Cause:
        """Return the cause of a finding about these partitions (or whole topics) and transactional ids.

        A transaction is only as durable as each log that it is written to, including its coordinator's. So an expected
        loss in one of them makes the finding expected too.
        """
        ids = list(dict.fromkeys(ids))
        states = self.state.transaction_logs.states
        homes = [states[each][0].partition.key if each in states else TRANSACTIONS_TOPIC for each in ids]
        return self._loss({*partitions, *homes}) or known_flaw(self.state, ids, self.is_real) or NO_CAUSE

    def _loss(self, involved: set[str]) -> Cause | None:
        if self.is_real:
            for key, asked in self.state.transactions.unclean.items():
                if key in involved or key.rpartition("-")[0] in involved:
                    return Cause(causes.UNCLEAN_ELECTION, events=(asked.index,))
            setting = setting_that_permits_loss(self.header, ACKS_ALL)
            return None if setting is None else Cause(explanation=f"With {setting}, a log may have lost records")
        for partition in self.state.ledger.partitions.values():
            if partition.key not in involved and partition.topic not in involved:
                continue
            loss = next(iter(partition.known_losses), None)
            if loss is not None:
                return Cause(causes.LOST_WITH_LOG if loss.excused else None,
                             f"{partition.key} had lost committed records", (loss.start.event.index,))
            if partition.forked:
                return Cause(causes.UNSEEN_BOUNCE, f"The replicas of {partition.key} had diverged")
        return None
