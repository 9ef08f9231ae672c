"""Finds the lost and duplicate records of one of the scripted runs of `advise`.

A scripted run writes to one partition, goes through one failure, and reads the partition back. It uses the same checker
as every other run, so that `advise` cannot disagree with them. Only the question differs: a write with acks=1 is also
expected to survive, because the user wants to know what can be lost, not whether Kafka is to blame.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.checkers.kafka.guarantees.losses import Losses
from fencepost.checkers.kafka.guarantees.traffic import Partition
from fencepost.checkers.kafka.record_rules import DUPLICATE
from fencepost.checkers.kafka.replication.committed_records import CommittedRecords
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.harness.tools.advice.failures.scenarios import OFFSETS_PARTITION, PARTITION
from fencepost.histories.event import Event


class Findings(NamedTuple):
    """What the checker of client guarantees found in the topic's partition."""

    lost: Sequence[str]
    has_duplicates: bool
    #: Why the run cannot pass even without a loss.
    gaps: list[str]


class _Guarantees(ClientGuarantees):
    """A checker that requires every acknowledged and written record, whatever its acks, and collects the lost ones.

    The cluster has recovered before the final read, so that read shows the whole log.
    """

    losses: Sequence[Losses] = ()

    def check_writes(self, partitions: Sequence[Partition]) -> dict[Partition, Losses]:
        own = [partition for partition in partitions if partition.key == PARTITION]
        for partition in own:
            # The base class reports a record as lost only if a final read covered the whole log, and the record's send
            # has a `promise`: an answer that guarantees durability. So give it both.
            for log in partition.finals:
                log.is_whole = True
            for send in partition.sends:
                # The ledger knows what leaders appended. With acks=0 a record may never have reached one.
                if send.is_acknowledged and self.state.ledger.written(PARTITION, send.records[0]):
                    send.promise = send.promise or send.answer
        found = super().check_writes(partitions)
        self.losses = [found[partition] for partition in own]
        return found


def check_guarantees(header: dict[str, Any], events: Sequence[Event]) -> Findings:
    """Find the lost and duplicate records in a history that ends with a final read.

    `CommittedRecords` prepares the state that `_Guarantees` reads.
    """
    # Without a successful final read, no record is compared. That has its own gap below.
    suite = CheckerSet({**header, "final_reads": []}, (CommittedRecords, _Guarantees))
    suite.feed_all(events)
    results = suite.finish()
    losses = [loss for checker in suite.checkers if isinstance(checker, _Guarantees) for loss in checker.losses]
    suite.release()
    own = [violation for result in results if result.checker == _Guarantees.name for violation in result.violations]
    broken = {violation.rule for violation in own if violation.key != OFFSETS_PARTITION}
    lost = [missing.send.records[missing.place] for loss in losses for missing in loss.lost]
    gaps = [f"{result.checker}: {gap}" for result in results for gap in result.gaps]
    # Finding no loss proves nothing if no record was compared, or if another guarantee was broken.
    if not lost and not any(loss.compared for loss in losses):
        gaps.append("the checker of client guarantees compared no record")
    if not lost:
        gaps += [f"a run broke the rule {rule}" for rule in sorted(broken - {DUPLICATE.name})]
    return Findings(lost, DUPLICATE.name in broken, gaps)
