"""An operation as an object, and in the form of a file."""

import pickle
from dataclasses import FrozenInstanceError, replace

import pytest

from fencepost import RunSpec
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.operations.kinds import KINDS
from fencepost.histories.workload import Op

STEPS = [["send", "a", 0], ["send", "a", 0, 2], ["send-too-large", "a", 1], ["flush"], ["pause", 5], ["poll"]]


@pytest.mark.parametrize(
    "data",
    [
        {"f": "txn", "key": "id", "steps": [*STEPS, ["offsets"], ["offsets", "a", 0, 7], ["lose-group", "crash"]]},
        {"f": "create-topic", "key": "a", "partitions": 0, "configs": {}},
        {"f": "fetch-offsets", "partitions": [["a", 0]], "require_stable": False},
        {"f": "commit-offsets", "offsets": [["a", 0, 7]], "instance": None},
    ],
)
def test_exactly_the_given_fields_are_stored(data: dict) -> None:
    assert pickle.loads(pickle.dumps(Op.from_data(data))).to_data() == data


def test_it_has_each_declared_field_and_refuses_others() -> None:
    assert [name for kind in KINDS.values() for name in kind.fields if not hasattr(Op, name)] == []
    with pytest.raises(TypeError, match="no field 'topik'"):
        Op("produce", topik="a")
    with pytest.raises(FrozenInstanceError):
        Op("produce").topic = "a"


def test_a_run_has_what_a_user_has_edited_in_the_spec_of_another() -> None:
    spec = Execution(RunSpec(1)).spec
    assert replace(spec, seed=2).operations is spec.operations
    spec.workload[0]["client"] = 3
    spec.faults.clear()
    edited = Execution(spec).spec
    assert (edited.operations[0].client, edited.schedule) == (3, ())
