"""ZOOKEEPER-DIRTY-SNAPSHOT on a real ensemble under Kafka.

Only ZooKeeper's leader logs a broker's claim of controller epoch 2. It is elected again, writes a snapshot, and dies
without a follower. In the control it is not elected again.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from kazoo.client import KazooClient
from real_side.processes import Processes
from real_side.transactional_log import wait_until
from real_side.zk_proxy import ZkProxy
from real_side.zookeeper import RealEnsemble
from sequences.settings import jars_or_skip
from testbeds.zk import CONTROLLER, CONTROLLER_EPOCH
from testbeds.zk_nodes import VERSION, start_lone_broker

#: The end of a session is a transaction, and must come after the old leader has joined.
_SESSION_S = 40
#: For a write to reach a file.
_WRITE_S = 3
_ELECTION_S = 20


@contextmanager
def client_of(ensemble: RealEnsemble, server: str) -> Iterator[KazooClient]:
    client = KazooClient(f"127.0.0.1:{ensemble.client_ports[server]}")
    client.start(60)
    try:
        client.sync("/")
        yield client
    finally:
        client.stop()
        client.close()


def epoch_on(ensemble: RealEnsemble, server: str) -> int:
    with client_of(ensemble, server) as client:
        return int(client.get(CONTROLLER_EPOCH)[0])


def log_claim_only_on(leader: str, ensemble: RealEnsemble, processes: Processes) -> None:
    """Leave all processes dead."""
    with ZkProxy(ensemble.client_ports[leader]) as proxy:
        start_lone_broker(processes, 1, f"127.0.0.1:{proxy.port}", _SESSION_S)
        with client_of(ensemble, leader) as client:
            assert wait_until(lambda: client.exists(CONTROLLER), 60)
            time.sleep(_WRITE_S)  # each write of the controller's start names its epoch too
            claim = proxy.hold_write(CONTROLLER_EPOCH)
            client.delete(CONTROLLER)
        assert claim.arrived.wait(60)
        time.sleep(_WRITE_S)
        for follower in set(ensemble.servers) - {leader}:
            processes.pause(follower)
        claim.released.set()
        time.sleep(_WRITE_S)
        for process in ("broker", *ensemble.servers):
            processes.kill(process)


@pytest.mark.conformance
@pytest.mark.parametrize("is_elected_again", [True, False])
def test_a_server_keeps_a_controller_epoch_that_was_never_committed(is_elected_again: bool) -> None:
    jars = jars_or_skip(VERSION)
    with Processes() as processes:
        ensemble = RealEnsemble(processes, 3, f"{jars}/*", sync_limit=60, session_s=_SESSION_S)
        ensemble.start(*ensemble.servers)
        *others, old_leader = sorted(ensemble.servers, key=lambda server: ensemble.has_mode(server, "leader"))
        log_claim_only_on(old_leader, ensemble, processes)
        if is_elected_again:
            files = processes.folder / old_leader / "version-2"
            snapshots = set(files.glob("snapshot.*"))
            ensemble.launch(old_leader)
            ensemble.launch(others[0], unreachable=old_leader)
            processes.await_ready(old_leader, lambda: set(files.glob("snapshot.*")) != snapshots)
            time.sleep(_WRITE_S)
            processes.kill(old_leader)
            processes.kill(others[0])
        ensemble.start(*others)
        ensemble.start(old_leader)
        assert [epoch_on(ensemble, server) for server in (*others, old_leader)] == [1, 1, 2 if is_elected_again else 1]

        # The leader checks the version that a broker has read from its own server, so that broker cannot win.
        with client_of(ensemble, old_leader) as client:
            assert wait_until(lambda: not client.get_children("/brokers/ids"), 3 * _SESSION_S)
            start_lone_broker(processes, 2, f"127.0.0.1:{ensemble.client_ports[old_leader]}", _SESSION_S)
            assert wait_until(lambda: client.get_children("/brokers/ids"), 60)
            assert bool(wait_until(lambda: client.exists(CONTROLLER), _ELECTION_S)) != is_elected_again
            if is_elected_again:
                processes.kill("broker")
                start_lone_broker(processes, 3, f"127.0.0.1:{ensemble.client_ports[others[0]]}", _SESSION_S)
                assert wait_until(lambda: client.exists(CONTROLLER), 60)
        assert [epoch_on(ensemble, server) for server in ensemble.servers] == [2, 2, 2]
