"""The model's transaction coordinator and Kafka's must give the same answers, and reach the same states."""

import itertools
from collections.abc import Iterator
from dataclasses import replace

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_parts.controller_node import CONFIG
from model_side.transactions import ModelTransactions
from real_side.node import VERSIONS
from real_side.transactions import RealTransactions, real_transactions
from sequences.settings import few_or_all, jars_or_skip
from sequences.transaction import opened, sequences
from steps.transaction import (
    FORMER,
    SHORT_MS,
    Add,
    CommitOffset,
    End,
    Exhaust,
    FetchOffset,
    Init,
    Producer,
    TimeOut,
    TransactionStep,
    Write,
)

from fencepost.model.bugs.catalogue import all_bugs

#: As the real broker's properties.
ONE_BROKER = replace(
    CONFIG,
    broker_session_timeout_us=90_000_000,
    offsets_topic_num_partitions=1,
    offsets_topic_replication_factor=1,
    transaction_state_log_num_partitions=1,
    transaction_state_log_replication_factor=1,
    transaction_state_log_min_isr=1,
    transaction_abort_interval_us=100_000,
)
_NAMES = (f"id-{number}" for number in itertools.count())
Steps = tuple[TransactionStep, ...]

pytestmark = pytest.mark.conformance


@pytest.fixture(scope="module")
def real() -> Iterator[RealTransactions]:
    """The newest release. Older ones have bugs of the catalogue, and a client of version 1 runs on it too."""
    jars_or_skip(VERSIONS[-1])
    with real_transactions(VERSIONS[-1]) as side:
        yield side


def difference(real: RealTransactions, steps: Steps, patches: tuple[type, ...] = ()) -> str | None:
    """Return a description of the first step with a different answer or state, or None."""
    name = next(_NAMES)
    patches += all_bugs()["KAFKA-20785"].patches  # the newest release lacks its fix
    kafka, model = Producer(real, name), Producer(ModelTransactions(ONE_BROKER, patches), name)
    for number, step in enumerate(steps):
        theirs, ours = kafka.do(step), model.do(step)
        if theirs != ours:
            return f"request {number} of {steps[: number + 1]}\n  Kafka     {theirs}\n  the model {ours}"
    return None


@few_or_all(30)
@given(steps=sequences())
def test_the_model_answers_as_kafka_does(real: RealTransactions, steps: Steps) -> None:
    found = difference(real, steps)
    assert found is None, found


def _timed_out(version: int) -> Steps:
    return (Init(None, SHORT_MS), *opened(version), TimeOut(), FetchOffset())


#: What random sequences do not reach.
RARE: dict[str, Steps] = {
    "a timeout in version 1": (*_timed_out(1), Write(1), End(1, True), End(1, False), Init(0)),
    "a timeout in version 2": (*_timed_out(2), Write(2), End(2, True), End(2, False), Write(2), End(2, True)),
    "the last epoch": (
        Init(),
        Exhaust(),
        Write(2),
        End(2, True),
        End(2, True, FORMER),
        End(2, False, FORMER),
        Add(epoch=FORMER),
        Write(2),
        End(2, True, FORMER),
        End(2, True),
    ),
}


@pytest.mark.parametrize("name", RARE)
def test_rare_sequences_agree(real: RealTransactions, name: str) -> None:
    found = difference(real, RARE[name])
    assert found is None, found


#: A known bug -> a sequence that exposes it.
BUGS: dict[str, Steps] = {
    "KAFKA-9346": (Init(), *opened(2), FetchOffset()),
    "KAFKA-14505": (Init(), *opened(2), CommitOffset(11), End(2, True), FetchOffset()),
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_is_noticed(real: RealTransactions, bug: str) -> None:
    assert difference(real, BUGS[bug]) is None
    assert difference(real, BUGS[bug], all_bugs()[bug].patches) is not None
