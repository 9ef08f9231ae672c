"""A partition of the model and of Kafka must agree on transactional batches, markers, reads and compaction.

Only the newest release is compared, because the model has the checks of markers that came with 4.2 (KIP-1228).
"""

from collections.abc import Iterator
from itertools import count

import pytest
from hypothesis import given
from hypothesis import strategies as st

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_side.transactional_log import ModelSide
from real_side.node import VERSIONS
from real_side.transactional_log import RealSide, real_side, wait_until
from sequences.settings import few_or_all, jars_or_skip
from steps.transactional_log import Add, End, Init, Mark, Offset, Read, Send, Session, Step

pytestmark = pytest.mark.conformance

_TOPICS = (f"topic{number}" for number in count())
_START = (Init("p"), Init("q"), Send(None))

_producers, _versions, _flags = st.sampled_from("ppq"), st.sampled_from((1, 2, 2)), st.booleans()
_epochs = st.sampled_from((0, 0, 0, 0, -1, 1))
_times = st.sampled_from((0, 1000, 2000, 3000))
_sequences = st.sampled_from((0, 0, 0, -2, -1, 2))
_STEPS = st.lists(
    st.one_of(
        st.builds(lambda producer, time_ms: Send(producer, time_ms=time_ms), _producers | st.none(), _times),
        _producers.map(Send),
        st.tuples(_producers, st.sampled_from((0, 1, 1, 2, 2)), _epochs, _sequences).map(lambda fields: Send(*fields)),
        st.builds(Add, _producers),
        st.builds(End, _producers, _flags, _versions),
        st.builds(Init, _producers),
        st.builds(Mark, _producers, _flags, _versions, _epochs, st.sampled_from((0, 0, 0, -1))),
        st.builds(Read, st.integers(0, 8), _flags, st.sampled_from((1, 1 << 20))),
        st.builds(Offset, st.sampled_from((-1, -1, -3, 500, 1000, 3000)), _flags),
    ),
    min_size=12,
    max_size=24,
)


@pytest.fixture(scope="module")
def real() -> Iterator[RealSide]:
    jars_or_skip(VERSIONS[-1])
    with real_side(VERSIONS[-1]) as side:
        yield side


def sessions(real: RealSide, bugs: tuple[str, ...] = (), **configs: str) -> tuple[Session, Session]:
    topic, named = next(_TOPICS), {name.replace("_", "."): value for name, value in configs.items()}
    return Session(real, topic, named), Session(
        ModelSide((*bugs, "TXN-STALE-VERIFICATION", "KAFKA-20785")), topic, named
    )


def difference(kafka: Session, model: Session, steps: tuple[Step, ...]) -> str | None:
    """Return a description of the first step after which the two sides differ, or None."""
    for number, step in enumerate(steps):
        ours, theirs = model.do(step), kafka.do(step)
        if ours == theirs and isinstance(step, Init | End):
            ours = model.is_ending(step.producer)
            theirs = kafka.is_ending(step.producer, ours)
        if ours != theirs:
            return f"{steps[: number + 1]}\n  Kafka     {theirs}\n  the model {ours}"
    return None


@few_or_all(20)
@given(steps=_STEPS)
def test_the_model_answers_as_kafka_does(real: RealSide, steps: list[Step]) -> None:
    found = difference(*sessions(real), (*_START, *steps, Read(), Read(read_committed=False)))
    assert found is None, found


#: A fact from Kafka's source code -> a sequence that shows it, and the error of its last step.
FACTS: dict[str, tuple[tuple[Step, ...], str | None]] = {
    "the fifth batch back is a duplicate": ((*[Send("p")] * 6, Send("p", sequence=-10)), None),
    "the sixth is not": ((*[Send("p")] * 6, Send("p", sequence=-12)), "OUT_OF_ORDER_SEQUENCE_NUMBER"),
    "nor is a part of a batch": (
        (Send("p"), Send("p", sequence=-1, records=(("k", "v"),))),
        "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ),
    "version 1 needs the partition added": ((Send("p", 1),), "TRANSACTION_ABORTABLE"),
    "a batch cannot overtake one that failed its verification": (
        (Send("p", 1), Add("p"), Send("p", 1, sequence=2)),
        "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ),
    "a late copy of a batch blocks the next transaction": (
        (Add("p"), Send("p", 1), End("p", True, 1), Add("p"), Send("p", 1, sequence=-2), Send("p", 1)),
        "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ),
    "version 2 starts at sequence 0": ((Send("p", sequence=2),), "OUT_OF_ORDER_SEQUENCE_NUMBER"),
    "a marker fences a late batch": ((Send("p"), End("p", True), Send("p", epoch=-1)), "INVALID_PRODUCER_EPOCH"),
    "a plain batch inside a transaction": ((Send("p"), Send("p", 0)), "INVALID_TXN_STATE"),
    "a marker may be repeated": ((Send("p"), End("p", True), Mark("p", True)), None),
    "but not in the next transaction": (
        (Send("p"), End("p", True), Send("p"), Mark("p", True)),
        "INVALID_PRODUCER_EPOCH",
    ),
    "an older coordinator is fenced": (
        (Send("p"), End("p", True), Mark("p", True, coordinator_epoch=-1)),
        "TRANSACTION_COORDINATOR_FENCED",
    ),
}


@pytest.mark.parametrize("fact", FACTS)
def test_a_fact_from_the_source_code_holds(real: RealSide, fact: str) -> None:
    steps, error = FACTS[fact]
    kafka, model = sessions(real)
    assert difference(kafka, model, (*_START, *steps[:-1])) is None
    answer = kafka.do(steps[-1])
    assert (answer, answer[0] if isinstance(answer, tuple) else answer) == (model.do(steps[-1]), error)


def _keyed(producer: str | None, *records: tuple[str, str | None]) -> Send:
    return Send(producer, records=records, time_ms=None)


@pytest.mark.parametrize(("retention_ms", "left"), [("86400000", [1, 2, 3, 5]), ("0", [2, 3])])
def test_compaction_leaves_the_same_records(real: RealSide, retention_ms: str, left: list[int]) -> None:
    """A pass needs a new segment, so both sides get more records until Kafka has left what the model has."""
    kafka, model = sessions(
        real, cleanup_policy="compact", segment_ms="1", min_cleanable_dirty_ratio="0", delete_retention_ms=retention_ms
    )
    assert (
        difference(
            kafka,
            model,
            (
                Init("p"),
                Init("q"),
                _keyed(None, ("a", "1"), ("b", None)),
                _keyed("p", ("a", "2")),
                End("p", True),
                _keyed("q", ("a", "3")),
                End("q", False),
                Send(None, records=((None, "no key"),), time_ms=None),
            ),
        )
        is None
    )

    def records_after_a_pass(session: Session) -> list[tuple[int, str | None, str | None]]:
        session.do(_keyed(None, ("filler", "x")))
        return [record for batch in session.do(Read()).batches for record in batch.records if record[1] != "filler"]

    expected = [records_after_a_pass(model) for _ in range(8)][-1]
    assert wait_until(lambda: records_after_a_pass(kafka) == expected, 60), (records_after_a_pass(kafka), expected)
    assert [offset for offset, _, _ in expected] == left
