"""S2's events, checked against the model of its streams."""

from pathlib import Path

import pytest
from foreign.history_files import write_lines

from fencepost import check_history
from fencepost.checkers.linearizability.models.s2_stream import chained
from fencepost.histories.errors import HistoryError


def append(*records: int, **options):
    return {"Append": {"num_records": len(records), "record_hashes": records, "match_seq_num": None, **options}}


def appended(tail: int):
    return {"AppendSuccess": {"tail": tail}}


def read(*records: int):
    return "Read", {"ReadSuccess": {"tail": len(records), "stream_hash": chained(0, records)}}


def check(path: Path, *operations):
    return check_history(
        write_lines(
            path,
            [
                {"event": {side: event}, "client_id": 1, "op_id": number}
                for number, operation in enumerate(operations)
                for side, event in zip(("Start", "Finish"), operation, strict=False)
            ],
        ),
        "s2-stream",
    )


def test_the_hash_is_xxh3():
    """The expected values are those of the xxHash library."""
    assert [chained(0, (7,)), chained(0, (7, 2**64 - 2))] == [0x81671E58D6B596AF, 0xF945A914BD7EDA65]


@pytest.mark.parametrize(
    ("operations", "verdict"),
    [
        ([read(7, 8)], "valid"),
        ([read(8, 7)], "invalid"),
        ([read(7)], "invalid"),
        ([("CheckTail", {"CheckTailSuccess": {"tail": 2}}), ("Read", "ReadFailure")], "valid"),
        ([("CheckTail", {"CheckTailSuccess": {"tail": 3}})], "invalid"),
        ([(append(9), appended(4))], "invalid"),
        ([(append(9, match_seq_num=2), appended(3))], "valid"),
        ([(append(9, match_seq_num=0), appended(3))], "invalid"),
        ([(append(9, fencing_token="a"), appended(3))], "valid"),
        ([(append(9, fencing_token="b"), appended(3))], "invalid"),
        ([(append(9), "AppendDefiniteFailure"), read(7, 8, 9)], "invalid"),
        ([(append(9), "AppendIndefiniteFailure"), read(7, 8, 9)], "valid"),
        ([(append(9),), read(7, 8)], "valid"),
        ([(append(9, match_seq_num=0), "AppendIndefiniteFailure"), read(7, 8, 9)], "invalid"),
    ],
)
def test_verdicts(tmp_path: Path, operations, verdict):
    assert check(tmp_path / "h", (append(7, 8, set_fencing_token="a"), appended(2)), *operations).verdict == verdict


@pytest.mark.parametrize(
    ("operation", "message"),
    [
        (("Trim",), "the Start is 'Trim'"),
        (("Read", appended(1)), "is not a Finish of Read"),
        (({"Append": {"num_records": 1}}, appended(1)), "needs record_hashes"),
        ((append(1, match_epoch=3), appended(1)), "cannot have 3 as match_epoch"),
        (("Read", {"ReadSuccess": {"tail": 0}}), "a whole number as stream_hash"),
    ],
)
def test_what_cannot_be_checked_is_refused(tmp_path: Path, operation, message):
    with pytest.raises(HistoryError, match=message):
        check(tmp_path / "h", operation)
