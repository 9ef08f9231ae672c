"""The model's controller and Kafka's must give the same answers and write the same metadata records."""

from collections.abc import Iterator

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from comparisons.controller import PATIENT, difference
from controller_node import ControllerWorld
from model_side.controller import ModelController
from real_side.controller import RealController, real_controller
from real_side.node import VERSIONS
from sequences.controller import PREPARATION, SEQUENCES
from sequences.settings import LONG, few_or_all, jars_or_skip
from steps.controller import AddAcl, AlterPartition, Heartbeat, Register, Step

from fencepost.model.bugs.catalogue import all_bugs, behaviour_patches
from fencepost.model.controller.client_control import AclControl


@pytest.fixture(scope="module", params=VERSIONS if LONG else VERSIONS[-1:])
def version(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def real(version: str) -> Iterator[RealController]:
    jars_or_skip(version)
    with real_controller(version) as controller:
        yield controller


@pytest.mark.conformance
@few_or_all(25)
@given(steps=SEQUENCES)
def test_the_model_answers_as_kafka_does(real: RealController, version: str, steps: tuple[Step, ...]) -> None:
    patches = (*all_bugs()["REASSIGNMENT-CHANGED"].patches, *behaviour_patches(version))
    found = difference(real, ModelController(ControllerWorld(PATIENT, patches)), steps)
    assert found is None, found


class ForgetsItsEntries(AclControl):
    """A bug: every ACL is treated as new."""

    def exists(self, entry: tuple[str, ...]) -> bool:
        return False


_ENTRY = ("User:a", "READ", "ALLOW", "topic", "orders")
#: A bug -> a sequence that exposes it.
BUGS: dict[str, tuple[Step, ...]] = {
    "KIP-903": (AlterPartition(1, "orders", ((1, 0), (2, 0))), AlterPartition(1, "orders", ((1, 0), (2, 0), (3, -1)))),
    "KIP-841": (Heartbeat(3, want_fence=True), AlterPartition(1, "orders", ((1, 0), (2, 0), (3, 0)))),
    "KAFKA-14154": (AlterPartition(1, "orders", ((1, 0), (2, 0)), leader_epoch=1),),
    "KAFKA-16952": (Register(1, "a"),),
    "an entry is written once": (AddAcl(*_ENTRY), AddAcl(*_ENTRY)),
}
#: The patches of the bugs that are not in the catalogue.
PATCHES: dict[str, tuple[type, ...]] = {"an entry is written once": (ForgetsItsEntries,)}


@pytest.mark.conformance
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_is_noticed(real: RealController, bug: str) -> None:
    steps = BUGS[bug]
    assert difference(real, ModelController(ControllerWorld(PATIENT)), steps) is None
    worlds = ControllerWorld(PATIENT), ControllerWorld(PATIENT, PATCHES.get(bug) or all_bugs()[bug].patches)
    answers = [[model.ask(step) for step in (*PREPARATION, *steps)] for model in map(ModelController, worlds)]
    assert answers[0] != answers[1]
