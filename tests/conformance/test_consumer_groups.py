"""The model and Kafka must give the same answers in the consumer protocol, and describe the group alike afterwards."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import count

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_parts.controller_node import CONFIG
from model_side.consumer_groups import ModelConsumerGroups
from real_side.consumer_groups import RealConsumerGroups, real_consumer_groups
from real_side.node import VERSIONS
from sequences.consumer_group import NAMED, SEQUENCES
from sequences.settings import few_or_all, jars_or_skip
from steps.consumer_group import Script, Step

from fencepost.model.bugs.catalogue import all_bugs

pytestmark = pytest.mark.conformance

#: Like the real side's: no session expires, and each heartbeat computes the target by ranges.
PATIENT = replace(
    CONFIG,
    broker_session_timeout_us=90_000_000,
    offsets_topic_num_partitions=1,
    offsets_topic_replication_factor=1,
    group_initial_rebalance_delay_us=0,
    group_max_session_timeout_us=600_000_000,
    group_consumer_session_timeout_us=600_000_000,
    group_consumer_assignment_interval_us=0,
    group_consumer_assignors="range,uniform",
)
#: The flaws that the newest release has.
AS_KAFKA = (*all_bugs()["STATIC-SELF-FENCE"].patches, *all_bugs()["UPGRADE-KEEPS-ASSIGNMENT"].patches)
_GROUPS = count()


@pytest.fixture(scope="module")
def real() -> Iterator[RealConsumerGroups]:
    jars_or_skip(VERSIONS[-1])
    with real_consumer_groups(VERSIONS[-1]) as groups:
        yield groups


def difference(real: RealConsumerGroups, steps: tuple[Step, ...], patches: tuple[type, ...] = AS_KAFKA) -> str | None:
    """Return a description of the first step with different answers, or None."""
    kafka, model = Script(real.send, f"group-{next(_GROUPS)}"), Script(ModelConsumerGroups(PATIENT, patches).send, "g")
    for number, step in enumerate(steps):
        theirs, ours = kafka.run(step), model.run(step)
        if theirs != ours:
            return f"request {number}, {step}\n  Kafka     {theirs}\n  the model {ours}"
    return None


@pytest.mark.parametrize("name", NAMED)
def test_a_named_sequence_has_the_same_answers(real: RealConsumerGroups, name: str) -> None:
    found = difference(real, NAMED[name])
    assert found is None, found


@few_or_all(40)
@given(steps=SEQUENCES)
def test_the_model_answers_as_kafka_does(real: RealConsumerGroups, steps: tuple[Step, ...]) -> None:
    found = difference(real, steps)
    assert found is None, found


@pytest.mark.parametrize(
    ("bug", "name"), [("KAFKA-19233", "a late join confirms a revocation"), ("KAFKA-19546", "one with other topics")]
)
def test_a_bug_is_noticed(real: RealConsumerGroups, bug: str, name: str) -> None:
    assert difference(real, NAMED[name], (*AS_KAFKA, *all_bugs()[bug].patches)) is not None
