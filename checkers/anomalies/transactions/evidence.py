"""What a history of transactions can prove: the reads that were checked, and the gaps that prevent VALID.

Unless an anomaly counts, the verdict is UNKNOWN if:

- no read shows another transaction's write (except in write skew). Levels without real time permit a database that
  drops every write, because all readers can be ordered first;
- a read shows a value that was never written: record the initial writes, or give a register's first value with
  `--initial`;
- a value was written to one key twice, or the initial value to a register;
- an `ok` completion lacks a micro-operation of its invocation.
"""

from typing import Any

from fencepost.checkers.anomalies.transactions.observations import INITIAL, Observations
from fencepost.checkers.anomalies.transactions.transaction import READ, Transaction
from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.core.decision import Evidence
from fencepost.histories.event import OK
from fencepost.histories.text.notation import key_name


def evidence_of(history: Observations, spend: Spend) -> Evidence:
    """Count the checked reads and find the gaps. Propagates the exceptions of `spend`.

    A gap is a reason why finding no anomaly would prove nothing. `history.possible` has the transactions that did
    not fail. In `history.reads`, the reader and the source (the writer of what it read) are indexes into that list.
    The source is INITIAL for the initial state, and None if none of them wrote the value.
    """
    reads, observing = len(history.reads), 0
    for reader_index, key, value, source in paced(history.reads, spend):
        if source is None or source == reader_index:  # a list may show other writers before its last element
            writers = history.writers.get(key, {})
            if any(writers.get(element, reader_index) != reader_index for element in reversed(history.seen(value))):
                observing += 1
        elif source != INITIAL:
            observing += 1
    empty = sum(transaction.type == OK and not transaction.operations for transaction in history.possible)
    evidence = counted(reads, observing, empty)
    evidence.gap(*history.unwritten())
    evidence.gap(
        *[
            f"{transaction.words()} completed with other micro-operations than it was invoked with: "
            f"{transaction.mismatch}"
            for transaction in history.possible
            if transaction.mismatch
        ][:1]
    )
    if not reads:
        evidence.gap("nothing was tested: no `ok` transaction has a read")
    elif not observing:
        evidence.gap(*_without_observed_writes(history))
    return evidence


def counted(reads: int, observing: int, empty: int) -> Evidence:
    """Return the evidence for these counts: reads, reads of another transaction's write, and empty transactions."""
    evidence = Evidence()
    evidence.leave_out("transactions without micro-operations", empty)
    evidence.check("reads", reads)
    evidence.check("reads of another transaction's write", observing)
    return evidence


def _without_observed_writes(history: Observations) -> list[str]:
    """Return the gap for a history in which no read shows a write of another transaction.

    There is no gap if concurrent writing transactions merely miss each other's writes. That is write skew, which some
    levels permit and others forbid.
    """
    writers: dict[Any, list[Transaction]] = {}
    for transaction in history.possible:
        if transaction.type == OK:
            for key in dict.fromkeys(key for f, key, _ in transaction.operations if f != READ):
                writers.setdefault(key, []).append(transaction)
    for acknowledged in writers.values():
        acknowledged.sort(key=lambda writer: writer.ret or 0)
    updating = {writer.number for acknowledged in writers.values() for writer in acknowledged}
    skewed = False
    for reader_index, key, _, _ in history.reads:
        reader = history.possible[reader_index]
        writer = next((writer for writer in writers.get(key, ()) if writer is not reader), None)
        if writer is None:
            continue
        is_concurrent = (writer.ret or 0) >= reader.call and writer.process != reader.process
        if reader.number not in updating or not is_concurrent:
            return [
                f"no read shows a write of another transaction (for example, {reader.words()} missed the write of "
                f"{writer.words()} to {key_name(key)}): a database that loses every write gives the same history"
            ]
        skewed = True
    return [] if skewed else ["no read shows a write of another transaction: nothing was tested"]
