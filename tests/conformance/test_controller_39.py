"""The model's controller, with the patches for 3.9, compared with that of Kafka 3.9."""

from collections.abc import Iterator

import pytest
from hypothesis import given

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from comparisons.controller import PATIENT, difference
from model_parts.controller_node import ControllerWorld
from model_side.controller import ModelController
from model_side.release_39 import PATCHES, VERSION
from real_side.controller import RealController, real_controller
from sequences.controller import SEQUENCES
from sequences.settings import few_or_all, jars_or_skip
from steps.controller import Heartbeat, Register, Step

from fencepost.model.bugs.catalogue import all_bugs


@pytest.fixture(scope="module")
def real() -> Iterator[RealController]:
    jars_or_skip(VERSION)
    with real_controller(VERSION) as controller:
        yield controller


def model(patches: tuple[type, ...]) -> ModelController:
    return ModelController(ControllerWorld(PATIENT, patches))


@pytest.mark.conformance
@few_or_all(15)
@given(steps=SEQUENCES)
def test_the_model_answers_as_kafka_does(real: RealController, steps: tuple[Step, ...]) -> None:
    found = difference(real, model((*PATCHES, *all_bugs()["REASSIGNMENT-CHANGED"].patches)), steps)
    assert found is None, found


#: A behaviour that 4.0 has changed -> a sequence that shows it.
CHANGES: dict[str, tuple[Step, ...]] = {
    "a fenced broker may be replaced": (Heartbeat(3, want_fence=True), Register(3, "b")),
}


@pytest.mark.conformance
@pytest.mark.parametrize("change", CHANGES)
def test_the_two_releases_differ(real: RealController, change: str) -> None:
    assert difference(real, model(PATCHES), CHANGES[change]) is None
    assert difference(real, model(()), CHANGES[change]) is not None
