"""Hypothesis strategies for the steps of one transactional id. Ready-made chunks often open a transaction."""

from typing import Any

from hypothesis import strategies as st
from steps.transaction import (
    FORMER,
    ORDERS,
    STRANGER,
    Add,
    AddOffsets,
    CommitOffset,
    End,
    FetchOffset,
    Init,
    SendOffset,
    TransactionStep,
    Write,
)


def opened(version: int) -> tuple[TransactionStep, ...]:
    """Return the steps that write a record and an offset in this protocol."""
    return (*((Add(), AddOffsets()) if version == 1 else ()), Write(version), SendOffset(version))


def _some(kind: Any, *fields: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    return st.tuples(*fields).map(lambda values: kind(*values))


def sequences() -> st.SearchStrategy[tuple[TransactionStep, ...]]:
    """Return sequences that mix both protocols."""
    versions = st.integers(1, 2)
    epochs = st.sampled_from((0, 0, 0, 0, -1, -1, -2, 1, FORMER, STRANGER))
    partitions = st.sampled_from(
        (
            (ORDERS,),
            (ORDERS,),
            (("orders", 1),),
            (ORDERS, ("orders", 1)),
            (ORDERS, ("orders", 7)),
            (ORDERS, ("__consumer_offsets", 0)),
        )
    )
    ends = _some(End, versions, st.booleans(), epochs)
    steps = st.one_of(
        st.just(Init()),
        _some(Init, epochs),
        _some(Init, st.none(), st.sampled_from((0, 900_001))),
        _some(Add, partitions, epochs, st.sampled_from(("client", "adds", "verifies"))),
        _some(AddOffsets, epochs),
        _some(Write, versions, epochs),
        _some(SendOffset, versions, st.integers(0, 9), epochs, st.sampled_from((-1, -1, -1, 1))),
        _some(CommitOffset, st.integers(10, 19)),
        _some(FetchOffset, st.booleans()),
    )
    chunks = st.one_of(steps.map(lambda step: (step,)), ends.map(lambda step: (step,)), versions.map(opened))
    return st.lists(chunks, min_size=1, max_size=14).map(
        lambda drawn: (Init(), *(step for chunk in drawn for step in chunk), FetchOffset())
    )
