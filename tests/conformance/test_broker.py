"""The model's broker and Kafka's must give the same answers, offsets, high watermarks and ISRs.

Node 1 is real. The test registers, elects and fences brokers 2 to 4, and fetches as them. So the steps control the real
broker's leader epochs, high watermarks and ISRs.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from comparisons.pending_commits import WAITS, ModelCoordinator, RealCoordinator, commit_answers
from model_parts.controller_node import CONFIG
from model_side.broker import ModelBroker
from model_side.releases import patches_of
from real_side.broker import RealBroker, real_broker
from sequences.broker import LEADER_ROUND_TRIP, PREPARATION, SEQUENCES
from sequences.settings import compared_versions, few_or_all, jars_or_skip
from steps.broker import DataStep, Describe, EpochEnd, Fetch, ListOffsets, NewProducer, Produce
from steps.controller import Answer, Elect, Reassign, SetConfig, Step

from fencepost.model.bugs.catalogue import all_bugs

#: Only steps fence brokers or remove them from an ISR.
PATIENT = replace(CONFIG, broker_session_timeout_us=90_000_000, replica_lag_time_max_us=3_600_000_000)


@pytest.fixture(scope="module", params=compared_versions())
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def real(version: str) -> Iterator[RealBroker]:
    jars_or_skip(version)
    with real_broker(version) as broker:
        yield broker


def difference(real: RealBroker, model: ModelBroker, steps: tuple[Step | DataStep, ...]) -> str | None:
    """Return a description of the first step after which the two sides differ, or None."""
    real.reset()
    for step in (*PREPARATION, *steps):
        ours = model.ask(step)
        theirs = real.ask(step, len(ours.records))
        if _in_order(theirs) != _in_order(ours):
            return f"{step}\n  Kafka     {theirs}\n  the model {ours}"
        if isinstance(step, DataStep):
            status = model.status()
            found = real.status(status)
            if found != status:
                return f"{step}: high watermark and log end\n  Kafka     {found}\n  the model {status}"
    return None


def _in_order(answer: Answer) -> tuple[object, ...]:
    """Sort the records, whose order depends on random topic ids, and the members of each ISR."""
    records = [tuple(map(_isr_in_order, record)) for record in answer.records]
    return answer.error, tuple(map(_isr_in_order, answer.facts)), sorted(map(repr, records))


def _isr_in_order(field: Any) -> Any:
    return (field[0], tuple(sorted(field[1]))) if isinstance(field, tuple) and field[0] == "isr" and field[1] else field


@pytest.mark.conformance
@few_or_all(15)
@given(steps=SEQUENCES)
def test_the_model_answers_as_kafka_does(real: RealBroker, version: str, steps: tuple[Step | DataStep, ...]) -> None:
    found = difference(real, ModelBroker(PATIENT, patches_of(version)), steps)
    assert found is None, found


#: A known bug -> a sequence that exposes it.
BUGS: dict[str, tuple[Step | DataStep, ...]] = {
    "KAFKA-7395": (Fetch(leader_epoch=1),),
    "KAFKA-13141": (Produce(2), *LEADER_ROUND_TRIP, Produce(2), Fetch(0, 3, last_epoch=-2)),
    "KAFKA-7128": (Produce(2), *LEADER_ROUND_TRIP, Fetch(-2, 2)),
}


@pytest.mark.conformance
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_is_noticed(real: RealBroker, version: str, bug: str) -> None:
    steps = BUGS[bug]
    assert difference(real, ModelBroker(PATIENT, patches_of(version)), steps) is None
    clean, broken = ModelBroker(PATIENT), ModelBroker(PATIENT, all_bugs()[bug].patches)
    answers = [[(model.ask(step), model.status()) for step in (*PREPARATION, *steps)] for model in (clean, broken)]
    assert answers[0] != answers[1]


_TAKEN_OVER = (Reassign("orders", (2, 1, 3)), Fetch(0, 2), Elect("orders", False))
_ALL_BUT_3 = (Produce(2), Fetch(0, 2), Fetch(0, 3), Produce(1), Fetch(0, 2))
#: A fact from Kafka's source code -> a sequence that shows it, and the expected error, facts or partition status after
#: its last step.
FACTS: dict[str, tuple[tuple[Step | DataStep, ...], Any]] = {
    "two replicas are enough for a minimum of three": (
        (SetConfig("orders", "min.insync.replicas", "3"), Reassign("orders", (1, 2)), Produce(1, -1), Fetch(0, 2)),
        (1, 1),
    ),
    "a leader that led already knows its followers": (
        (*_ALL_BUT_3, Reassign("orders", (1, 2)), Describe("orders")),
        (3, 3),
    ),
    "a new leader does not": ((*_ALL_BUT_3, *LEADER_ROUND_TRIP, Describe("orders")), (2, 3)),
    "an epoch after the latest is undefined": ((Produce(2), EpochEnd(1)), (("leader epoch", -1), ("end offset", -1))),
    "and no fetch may name it": ((Produce(2), Fetch(0, 2, last_epoch=1)), "OFFSET_OUT_OF_RANGE"),
    "an epoch before the first ends where that begins": (
        (*LEADER_ROUND_TRIP, Produce(2), EpochEnd(-2)),
        (("leader epoch", 0), ("end offset", 0)),
    ),
    "the epoch is looked at before the role": ((*_TAKEN_OVER, Fetch(leader_epoch=-1)), "FENCED_LEADER_EPOCH"),
    "and the role if that is right": ((*_TAKEN_OVER, Fetch()), "NOT_LEADER_OR_FOLLOWER"),
    "an unknown producer may begin with any sequence": (
        (NewProducer("p"), Produce(4, 1, "p", 0, 7)),
        (("base offset", 0),),
    ),
    "a duplicate gets its original offset": (
        (NewProducer("p"), Produce(4, 1, "p"), Produce(4, 1, "p", 0, -4)),
        (("base offset", 0),),
    ),
    "a batch of an older producer epoch is not a duplicate": (
        (NewProducer("p"), Produce(4, 1, "p"), Produce(4, 1, "p", 1, None), Produce(4, 1, "p", 0, None)),
        "INVALID_PRODUCER_EPOCH",
    ),
    "the earliest offset has its own epoch": (
        (Produce(2), *LEADER_ROUND_TRIP, ListOffsets(-2)),
        (("offset", 0), ("leader epoch", 0)),
    ),
    "the latest offset of a leader that has not caught up": (
        (Produce(2), *LEADER_ROUND_TRIP, ListOffsets(-1)),
        "OFFSET_NOT_AVAILABLE",
    ),
}


@pytest.mark.conformance
@pytest.mark.parametrize("fact", FACTS)
def test_a_fact_from_the_source_code_holds(real: RealBroker, version: str, fact: str) -> None:
    steps, expected = FACTS[fact]
    assert difference(real, ModelBroker(PATIENT, patches_of(version)), steps) is None
    model = ModelBroker(PATIENT, patches_of(version))
    answer = [model.ask(step) for step in (*PREPARATION, *steps)][-1]
    assert expected in (answer.error, answer.facts, model.status())


def test_the_model_forgets_followers_where_kafka_remembers_them() -> None:
    steps, _ = FACTS["a leader that led already knows its followers"]
    model = ModelBroker(PATIENT)
    for step in (*PREPARATION, *steps):
        model.ask(step)
    assert model.status() == (2, 3)


@pytest.mark.conformance
def test_consumers_may_read_from_followers(real: RealBroker, version: str) -> None:
    """From version 11 of Fetch on (KIP-392); the model's consumers ask the leader."""
    assert difference(real, ModelBroker(PATIENT, patches_of(version)), _TAKEN_OVER) is None
    assert real.consume("orders", 10) == "NOT_LEADER_OR_FOLLOWER"
    assert real.consume("orders", 11) is None


@pytest.mark.conformance
def test_a_commit_counts_once_it_is_replicated(real: RealBroker, version: str) -> None:
    with RealCoordinator(real) as coordinator:
        kafka = commit_answers(coordinator)
    if version.startswith("3."):
        refused = "UNSTABLE_OFFSET_COMMIT"
        assert kafka == [(WAITS, refused, -1), (None, 5), (WAITS, refused, 5), (None, 7)]
    else:
        assert kafka == commit_answers(ModelCoordinator())
        assert kafka == [(WAITS, WAITS, -1), (None, 5, 5), (WAITS, WAITS, 5), (None, 7, 7)]
