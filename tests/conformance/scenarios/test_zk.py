"""Each scenario of ZooKeeper mode must give the same transcript on real brokers of 3.9 and on the model.

`make conformance` runs one of them; `make conformance-all` runs all.
"""

from collections.abc import Callable

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from scenarios import (
    zk_broker_bounced,
    zk_broker_paused,
    zk_controller_deleted,
    zk_controller_paused,
    zk_creation_unanswered,
    zk_stale_requests,
    zk_update_unanswered,
)
from sequences.settings import LONG, jars_or_skip
from testbeds.model_zk import ModelZkTestbed
from testbeds.real_zk import RealZkTestbed
from testbeds.zk import ZkTestbed
from testbeds.zk_nodes import VERSION, zk_nodes

from fencepost.model.bugs.catalogue import all_bugs

Scenario = Callable[[ZkTestbed], None]
FEW: tuple[Scenario, ...] = (zk_controller_paused.run,)
ALL: tuple[Scenario, ...] = (
    *FEW,
    zk_stale_requests.run,
    zk_broker_paused.run,
    zk_broker_bounced.run,
    zk_controller_deleted.run,
    zk_update_unanswered.run,
    zk_creation_unanswered.run,
)
#: The flaws of 3.9: its controller does not recognise its own writes, and its leaders forget replicas that leave.
FORGETFUL = ("ZK-LOST-ALTER-PARTITION", "ZK-LOST-NEW-PARTITION", "ZK-REASSIGNMENT-END")
AS_39 = tuple(patch for bug in FORGETFUL for patch in all_bugs()[bug].patches)


def transcript_of(scenario: Scenario, bed: ZkTestbed) -> list[str]:
    """Run the scenario and return its transcript."""
    scenario(bed)
    return bed.transcript


@pytest.mark.conformance
def test_brokers_act_alike() -> None:
    jars_or_skip(VERSION)
    with zk_nodes() as nodes:
        for scenario in ALL if LONG else FEW:
            assert transcript_of(scenario, RealZkTestbed(nodes)) == transcript_of(scenario, ModelZkTestbed(AS_39))


#: A known bug -> a scenario that exposes it.
BUGS: dict[str, Scenario] = {
    "KAFKA-2729": zk_controller_paused.run,
    "KIP-380-A-BROKER": zk_stale_requests.run,
    "ZOMBIE-CTRL-STOP-REPLICA": zk_stale_requests.run,
    "ZK-LOST-ALTER-PARTITION": zk_update_unanswered.run,
    "ZK-LOST-NEW-PARTITION": zk_creation_unanswered.run,
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_changes_the_transcript(bug: str) -> None:
    scenario = BUGS[bug]
    assert transcript_of(scenario, ModelZkTestbed(all_bugs()[bug].patches)) != transcript_of(scenario, ModelZkTestbed())
