"""Accounts for every record that Fencepost's own clients had acknowledged, and for every record that they read.

A final read is a client's read of a whole partition at the end of the run. The claim is the statement that no
acknowledged record is lost. While it is open, the run is not valid. `reader` has the clients' operations.

An acknowledged record is in a final read, or it is lost, or the history shows why no client could read it. Example: the
final read of orders-0 is empty, although the leader's high watermark was past "p1-7". Nothing accounts for that record,
so the claim stays open. If a partition is read at both isolation levels, one read does not make up for the other.
"""

from collections.abc import Mapping

from fencepost.checkers.core.claims import Claim, Count
from fencepost.checkers.kafka.guarantees.operations import OperationReader
from fencepost.checkers.kafka.guarantees.traffic import Send
from fencepost.histories import vocabulary as ev


def account_for_records(reader: OperationReader, lost: Mapping[str, str | None], claim: Claim) -> dict[str, list[str]]:
    """Count the fate of each acknowledged record, and return those of each partition that nothing accounts for.

    lost: the records whose loss has been reported, each with the name of the reason if the loss is expected.
    """
    read_back = {(read.key, record) for _, read in reader.finals for _, record in read.records}
    contents = {read.index: {record for _, record in read.records} for _, read in reader.finals}
    unexplained: dict[str, list[str]] = {}
    for key, send in reader.acknowledged:
        record = send.records[0]
        # (invocation, result) of the last final read at each isolation level that began after the acknowledgement
        reads = reader.final_reads_after(key, send)
        lacking = [asked for asked, read in reads if record not in contents[read.index] and not _is_held_back(read)]
        if record in lost:
            _count_loss(claim, send, lost[record])
        elif any(reader.why_absent(key, send, asked) is None for asked in lacking):
            unexplained.setdefault(key, []).append(record)
        elif (key, record) in read_back:
            _count_fate(claim, send, Count.READ_BACK)
        elif (absence := reader.why_absent(key, send, reads[-1][0] if reads else None)) is None:
            unexplained.setdefault(key, []).append(record)
        else:
            # No read has it, for a known reason: for example a loss by design, retention or a deleted topic.
            if absence.fate == Count.EXPECTED_LOSSES and absence.reason is not None:
                _count_loss(claim, send, absence.reason.name)
            else:
                _count_fate(claim, send, absence.fate)
            if absence.reason is not None:
                claim.waive(absence.reason.name)
    return unexplained


def _count_fate(claim: Claim, send: Send, fate: Count) -> None:
    claim.count(fate)
    if fate in (Count.READ_BACK, Count.EXPIRED) and send.acks in (0, 1):
        claim.count(Count.WEAK_KEPT)


def _count_loss(claim: Claim, send: Send, reason: str | None) -> None:
    claim.count_loss(reason)
    if reason is not None and send.acks in (0, 1):
        claim.count(Count.WEAK_LOSSES)


def _is_held_back(read: ev.FinalRead) -> bool:
    """Whether an open transaction has kept the final read from reaching the end of the log."""
    return read.stable_offset is not None and read.stable_offset < (read.end_offset or 0)
