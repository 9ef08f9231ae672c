"""Four procedures and their right twins must end alike on real servers of Kafka 3.9 and on the model.

Both sides take the same steps. They are compared by their number of leaders, by whether the metadata still has a topic,
and by the nodes that were refused. Each wrong procedure ends where its outcome would begin to depend on a race.
"""

from typing import NamedTuple

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from model_side.release_39 import VERSION
from real_side.procedure import RealProcedure
from real_side.processes import Processes
from sequences.settings import jars_or_skip

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.vocabulary import ClusterHealth
from fencepost.model.configuration.shape import Shape
from fencepost.model.procedures.settings import CLUSTER_ID, MIGRATION, SERVERS, VOTERS
from fencepost.model.procedures.steps import Action, Condition, NodeRole, Procedure, ProcedureStep

TOPIC = "orders"


class Ending(NamedTuple):
    """The defaults are those of one cluster with its data. refused: the nodes that get INCONSISTENT_CLUSTER_ID."""

    leaders: int = 1
    has_topic: bool = True
    refused: tuple[int, ...] = ()


TWO, THREE = {VOTERS: "101,102"}, {VOTERS: "101,102,103"}
MIGRATE = (
    ProcedureStep(Action.START, (101,)),
    ProcedureStep(Action.RESTART, (1,), {MIGRATION: "true", VOTERS: "101"}),
    ProcedureStep(Action.WAIT, until=Condition.DUAL_WRITES),
)
ROLL_BACK = (
    ProcedureStep(Action.FORMAT, (101,)),
    ProcedureStep(Action.DELETE_ZNODE, path="/controller"),
    ProcedureStep(Action.RESTART, (1,), {MIGRATION: None, VOTERS: None}),
)
#: name -> the mode, the steps and their ending
CASES = {
    "two voters at once": (
        "kraft",
        (ProcedureStep(Action.STOP, (101,)), ProcedureStep(Action.ADD, (102, 103), THREE, NodeRole.CONTROLLER)),
        Ending(has_topic=False),
    ),
    "one voter at a time": (
        "kraft",
        (
            ProcedureStep(Action.RESTART, (1,), THREE),
            ProcedureStep(Action.ADD, (102,), TWO, NodeRole.CONTROLLER, Condition.STARTED),
            ProcedureStep(Action.RESTART, (101,), TWO, until=Condition.CAUGHT_UP),
            ProcedureStep(Action.ADD, (103,), THREE, NodeRole.CONTROLLER, Condition.STARTED),
            ProcedureStep(Action.RESTART, (101,), THREE),
            ProcedureStep(Action.RESTART, (102,), THREE, until=Condition.CAUGHT_UP),
        ),
        Ending(),
    ),
    "another cluster id": (
        "kraft",
        (ProcedureStep(Action.ADD, (2,), {CLUSTER_ID: "another"}, NodeRole.BROKER),),
        Ending(refused=(2,)),
    ),
    "the same cluster id": ("kraft", (ProcedureStep(Action.ADD, (2,), role=NodeRole.BROKER),), Ending()),
    "migration znode left": ("migration", (*MIGRATE, *ROLL_BACK, *MIGRATE), Ending(has_topic=False)),
    "migration znode deleted": (
        "migration",
        (*MIGRATE, *ROLL_BACK, ProcedureStep(Action.DELETE_ZNODE, path="/migration"), *MIGRATE),
        Ending(),
    ),
    "three servers at once": (
        "zk",
        (ProcedureStep(Action.ADD, (203, 204, 205), {SERVERS: "201,202,203,204,205"}, NodeRole.ZOOKEEPER),),
        Ending(leaders=2),
    ),
    "one server at a time": (
        "zk",
        (
            ProcedureStep(Action.ADD, (203,), {SERVERS: "201,202,203"}, NodeRole.ZOOKEEPER),
            # 203 may be elected here, and 202 cannot follow it until its own restart.
            ProcedureStep(Action.RESTART, (201,), {SERVERS: "201,202,203"}, until=Condition.READY),
            ProcedureStep(Action.RESTART, (202,), {SERVERS: "201,202,203"}, until=Condition.CAUGHT_UP),
        ),
        Ending(),
    ),
}


def spec_of(name: str) -> RunSpec:
    mode, steps, _ = CASES[name]
    shape = Shape(controllers=1, brokers=1, zookeepers=2 if mode == "zk" else 1)
    return RunSpec(1, mode, shape=shape, faults=[], procedure=Procedure(steps)).with_release(VERSION)


@pytest.mark.soak
@pytest.mark.parametrize("name", CASES)
def test_the_model_ends_so(name):
    result, expected = run(spec_of(name)), CASES[name][2]
    health = [event for event in result.events if isinstance(event, ClusterHealth)][-1]
    refused = tuple(int(node) for node, reason in health.unready.items() if "INCONSISTENT_CLUSTER_ID" in reason)
    assert Ending(len(health.ensemble_leaders or health.quorum_leaders), TOPIC in health.topics, refused) == expected
    assert result.verdict == ("valid" if expected == Ending() else "invalid")


@pytest.mark.conformance
@pytest.mark.parametrize("name", CASES)
def test_real_servers_end_so(name):
    jars_or_skip(VERSION)
    _, steps, expected = CASES[name]
    with Processes() as processes:
        real = RealProcedure(processes, spec_of(name), VERSION)
        real.begin(TOPIC)
        for step in steps:
            real.take(step)
        refused = tuple(node for node in steps[-1].nodes if "INCONSISTENT_CLUSTER_ID" in real.log(node))
        assert Ending(len(real.leaders()), real.has_topic(TOPIC), refused) == expected
        if expected == Ending():
            real.await_brokers()
