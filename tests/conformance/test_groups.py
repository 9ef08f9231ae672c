"""The model's group coordinator and Kafka's must give the same answers at the same steps."""

from collections.abc import Iterator
from dataclasses import replace

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_parts.controller_node import CONFIG
from model_side import release_39
from model_side.groups import ModelGroups
from model_side.releases import patches_of
from real_side.groups import RealGroups, real_groups
from sequences.group import ALONE, SEQUENCES, STATIC, TWO
from sequences.settings import compared_versions, few_or_all, jars_or_skip
from steps.controller import NONE
from steps.group import NO_ID, OWN, Commit, FetchOffset, GroupAnswer, GroupStep, Join, Leave, Sync

from fencepost.model.bugs.catalogue import all_bugs

#: No session or rebalance times out.
PATIENT = replace(
    CONFIG,
    broker_session_timeout_us=90_000_000,
    offsets_topic_num_partitions=1,
    offsets_topic_replication_factor=1,
    group_initial_rebalance_delay_us=0,
)


@pytest.fixture(scope="module", params=compared_versions())
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def real(version: str) -> Iterator[RealGroups]:
    jars_or_skip(version)
    with real_groups(version) as groups:
        yield groups


def difference(real: RealGroups, model: ModelGroups, steps: tuple[GroupStep, ...]) -> str | None:
    """Return a description of the first step with different answers, or None.

    The comparison ends early if the sides choose different group leaders where the choice is free.
    """
    real.reset()
    leader = ""
    for number, step in enumerate(steps):
        ours = model.ask(step)
        theirs = real.ask(step, tuple(answer.number for answer in ours))
        if theirs != ours:
            if _are_free_to_choose(leader, theirs) and _but_for_the_leader(theirs) == _but_for_the_leader(ours):
                return None
            return f"request {number}, {step}\n  Kafka     {theirs}\n  the model {ours}"
        leader = next((str(dict(answer.facts)["leader"]) for answer in ours if "leader" in dict(answer.facts)), leader)
    return None


def _are_free_to_choose(leader: str, answers: tuple[GroupAnswer, ...]) -> bool:
    """Return whether the former group leader is missing from the new generation. Kafka then picks any member."""
    return leader not in [dict(answer.facts).get("member") for answer in answers]


def _but_for_the_leader(answers: tuple[GroupAnswer, ...]) -> list[tuple[object, ...]]:
    return [
        (answer.number, answer.error, [fact for fact in answer.facts if fact[0] not in ("leader", "members")])
        for answer in answers
    ]


@pytest.mark.conformance
@few_or_all(60)
@given(steps=SEQUENCES)
def test_the_model_answers_as_kafka_does(real: RealGroups, version: str, steps: tuple[GroupStep, ...]) -> None:
    found = difference(real, ModelGroups(PATIENT, patches_of(version)), steps)
    assert found is None, found


#: A known bug -> a sequence that exposes it.
BUGS: dict[str, tuple[GroupStep, ...]] = {
    "OFFSET-COMMIT-FENCING": (*TWO, Commit("a", "stranger")),
    "OFFSET-COMMIT-FENCING-GENERATION": (*TWO, Commit("a", generation=-1)),
    "OFFSET-COMMIT-FENCING-MEMBER": (*TWO, Leave("b"), Commit("b")),
    "OFFSET-COMMIT-FENCING-INSTANCE": (*STATIC, Join("e", NO_ID, "j"), Commit("d", instance="j")),
}


@pytest.mark.conformance
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_is_noticed(real: RealGroups, version: str, bug: str) -> None:
    steps = BUGS[bug]
    assert difference(real, ModelGroups(PATIENT, patches_of(version)), steps) is None
    clean, broken = ModelGroups(PATIENT), ModelGroups(PATIENT, all_bugs()[bug].patches)
    assert [clean.ask(step) for step in steps] != [broken.ask(step) for step in steps]


#: A fact from Kafka's source code -> a sequence that shows it, and the error and facts of its last answer.
FACTS: dict[str, tuple[tuple[GroupStep, ...], str | None, tuple[tuple[str, object], ...]]] = {
    "a commit with a generation needs a group": ((Commit("a"),), "ILLEGAL_GENERATION", ()),
    "a client outside the group may commit without a generation": ((Commit("a", NO_ID, NONE),), None, ()),
    "but not if there are members": ((Join("a"), Sync("a"), Commit("a", NO_ID, NONE)), "UNKNOWN_MEMBER_ID", ()),
    "the last generation may commit while members join": ((*ALONE, Join("b"), Commit("a")), None, ()),
    "commits are refused before the assignment": (
        (*ALONE, Join("b"), Join("a", OWN), Commit("a")),
        "REBALANCE_IN_PROGRESS",
        (),
    ),
    "an unknown offset is no error": ((FetchOffset(),), None, (("offset", -1),)),
}


@pytest.mark.conformance
@pytest.mark.parametrize("fact", FACTS)
def test_a_fact_from_the_source_code_holds(real: RealGroups, version: str, fact: str) -> None:
    steps, error, facts = FACTS[fact]
    assert difference(real, ModelGroups(PATIENT, patches_of(version)), steps) is None
    model = ModelGroups(PATIENT, patches_of(version))
    answers = [model.ask(step) for step in steps]
    assert answers[-1] == (GroupAnswer(len(steps) - 1, error, facts),)


@pytest.mark.conformance
def test_version_9_of_offset_commit_reports_an_unknown_group(real: RealGroups, version: str) -> None:
    """The new coordinator has its own error for version 9 of OffsetCommit. The model's clients send version 8."""
    assert real.commit_of_unknown_group(8) == "ILLEGAL_GENERATION"
    newest = "ILLEGAL_GENERATION" if version == release_39.VERSION else "GROUP_ID_NOT_FOUND"
    assert real.commit_of_unknown_group(9) == newest
