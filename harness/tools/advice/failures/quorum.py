"""Tests whether KRaft voters or ZooKeeper servers lose the metadata after a majority has lost its disks.

If two of three members return empty at the same time, they can elect one of themselves, and all topics are gone.
`fencepost advise` provokes this worst case in a simulated cluster.
"""

from collections.abc import Sequence

from fencepost.harness.tools.advice.failures.downtime import Waits
from fencepost.harness.tools.advice.failures.driver import Driver
from fencepost.harness.tools.advice.failures.scenarios import ISOLATION
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.nemesis.core.faults import Fault


def _leaders(cluster: SimulatedCluster) -> list[int]:
    return list(cluster.roles()["zookeeper-leader" if cluster.zookeepers else "active-controller"])


def leader_has_topic(cluster: SimulatedCluster, topic: str) -> bool | None:
    """Whether a leader of the quorum has the topic in its metadata. None if the quorum has no leader."""
    servers = [cluster.servers[node] for node in _leaders(cluster)]
    if not servers:
        return None
    if cluster.zookeepers:
        return any(server.peer.tree.get(f"/brokers/topics/{topic}") for server in servers)
    return any(topic in server.controller.image.topics for server in servers)


def return_together(driver: Driver, waits: Waits, faults: Sequence[int], running: Sequence[int], topic: str) -> bool:
    """Bring back at once a majority of the quorum with empty disks. Return whether its new leader lacks the topic.

    driver: advances the simulation, and injects and repairs faults.
    faults: the driver's numbers for the faults that keep the empty members down.
    running: the ids of the members that are up. Their messages are held back for one election, because it is only a
    race whether they ask for votes before an empty member does.
    """
    held = driver.inject([Fault(ISOLATION, duration_us=0, target=f"node {node}") for node in running])
    for number in faults:
        driver.end(number)
    is_empty = driver.wait_until(lambda: leader_has_topic(driver.cluster, topic) is False, waits.election_us)
    for number in held:
        driver.end(number)
    return is_empty
