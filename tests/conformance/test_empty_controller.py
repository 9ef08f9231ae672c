"""ZK-EMPTY-CONTROLLER on a real broker: a controller that has resigned is active again, and knows nothing.

ZooKeeper's leader reports the session as expired, but cannot commit that. Under the next leader the session lives on,
and /controller still names the broker. The same reassignment is accepted before and after that session.
"""

import time

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_side.release_39 import VERSION
from real_side.administrator import Administrator, error_name
from real_side.processes import Processes
from real_side.transactional_log import wait_until
from real_side.zookeeper import RealEnsemble
from sequences.settings import jars_or_skip
from steps.controller import CreateTopic, Reassign
from testbeds.zk_nodes import start_lone_broker

from fencepost.harness.engines.servers.connection.wire import Connection, schema

#: The longest session that the ensemble grants.
_SESSION_S = 10
#: In ticks. The leader must outlast the session without its followers.
_SYNC_LIMIT = 600


def is_active(connection: Connection) -> bool:
    """Ask something that the controller answers without ZooKeeper."""
    request = schema("list_partition_reassignments", 0).ListPartitionReassignmentsRequest(topics=None)
    return error_name(connection.ask(request).error_code) != "NOT_CONTROLLER"


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_a_valid_reassignment_is_refused_until_the_old_session_ends() -> None:
    jars = jars_or_skip(VERSION)
    with Processes() as processes:
        ensemble = RealEnsemble(processes, 3, f"{jars}/*", _SYNC_LIMIT)
        ensemble.start(*ensemble.servers)
        followers = [server for server in ensemble.servers if ensemble.has_mode(server, "follower")]
        with Connection(start_lone_broker(processes, 1, ensemble.connect_string, _SESSION_S)) as connection:
            admin, reassignment = Administrator(connection), Reassign("orders", (1,))
            assert wait_until(lambda: admin.do(CreateTopic("orders", ((1,),))) == (None, ()))
            assert admin.do(reassignment) == (None, ())

            for process in (*followers, "broker"):
                processes.pause(process)
            time.sleep(_SESSION_S * 1.5)
            processes.resume("broker")
            assert wait_until(lambda: not is_active(connection), 60)

            # Only the leader has logged the end of the session, and it stays down.
            for server in ensemble.servers:
                processes.kill(server)
            ensemble.start(*followers)
            assert wait_until(lambda: is_active(connection), 60)
            assert admin.do(reassignment) == ("INVALID_REPLICA_ASSIGNMENT", ())
            assert wait_until(lambda: admin.do(reassignment) == (None, ()), 60)
