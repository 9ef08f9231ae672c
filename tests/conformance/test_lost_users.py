"""SCRAM-USERS-LOST: after one user was removed, a restarted broker knows no other user of that mechanism.

In the control, the removed name comes after the others in the order of a HashMap.
"""

import time

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.administrator import Administrator
from sequences.settings import jars_or_skip
from steps.controller import SetCredential
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape

VERSION = "4.4.0"


def users_of(bed: RealKRaftTestbed) -> list[str]:
    request = schema("describe_user_scram_credentials", 0).DescribeUserScramCredentialsRequest(users=None)
    with Connection(bed.port_of(1)) as connection:
        return sorted(result.user for result in connection.ask(request).results)


@pytest.mark.conformance
@pytest.mark.parametrize(("removed", "left"), [("carol", []), ("trial", ["admin", "billing"])])
def test_a_restart_loses_the_users_after_the_removed_one(removed: str, left: list[str]) -> None:
    schemas = MetadataSchemas(jars_or_skip(VERSION))
    with kraft_nodes(VERSION, Shape(controllers=1, brokers=1, combined=True), {}, formatting=()) as nodes:
        bed = RealKRaftTestbed(nodes, schemas)
        bed.await_brokers()
        with Connection(bed.port_of(1)) as connection:
            for user, salt in (("admin", "a"), ("billing", "b"), (removed, "c"), (removed, None)):
                assert Administrator(connection).do(SetCredential(user, salt))[0] is None
                time.sleep(1)  # the running broker applies each step by itself
        assert users_of(bed) == ["admin", "billing"]
        bed.shut_down(1)
        bed.start(1)
        bed.await_brokers()
        assert users_of(bed) == left
