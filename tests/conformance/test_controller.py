"""What `test_decisions.py` leaves to the model, compared with a real controller: ACLs, and invalid settings."""

from collections.abc import Iterator

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from comparisons.controller import PATIENT, difference
from model_parts.controller_node import ControllerWorld
from model_side.controller import ModelController
from real_side.controller import RealController, real_controller
from real_side.node import VERSIONS
from sequences.controller import VALIDATED_SEQUENCES
from sequences.settings import LONG, few_or_all, jars_or_skip
from steps.controller import AddAcl, Step

from fencepost.model.bugs.catalogue import behaviour_patches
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
@given(steps=VALIDATED_SEQUENCES)
def test_the_model_answers_as_kafka_does(real: RealController, version: str, steps: tuple[Step, ...]) -> None:
    found = difference(real, ModelController(ControllerWorld(PATIENT, behaviour_patches(version))), steps)
    assert found is None, found


class ForgetsItsEntries(AclControl):
    """A bug: every ACL is treated as new."""

    def exists(self, entry: tuple[str, ...]) -> bool:
        return False


@pytest.mark.conformance
def test_a_bug_is_noticed(real: RealController) -> None:
    steps = (AddAcl("User:a", "READ", "ALLOW", "topic", "orders"),) * 2
    assert difference(real, ModelController(ControllerWorld(PATIENT)), steps) is None
    assert difference(real, ModelController(ControllerWorld(PATIENT, (ForgetsItsEntries,))), steps) is not None
