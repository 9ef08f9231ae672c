"""Before the first fault, every server must answer. One that does not is an error of the run, and breaks no rule."""

from unittest.mock import Mock

import pytest

from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.servers.server_host import ServerError

BROKER, LEADER, FOLLOWER = 1, 101, 102


class StartedCluster(VirtualCluster):
    """Its servers run without a JVM, and the observer has heard from the broker and the active controller."""

    zookeepers = ()
    doubts = ()

    def __init__(self, answering: set[int]) -> None:
        self.clock = Mock(**{"jvm.threads.return_value": []})
        self.observer = Mock(known_brokers={BROKER: 1}, controller=LEADER)
        self.evidence = Mock(answering=answering)

    def is_running(self, node_id: int) -> bool:
        return True

    def host(self, node_id: int) -> Mock:
        return Mock(**{"log_text.return_value": f"the log of {node_id}"})

    def await_answers(self) -> None:
        self._await([BROKER, LEADER, FOLLOWER], self._has_answered)


def test_only_a_server_that_never_answers_ends_the_start() -> None:
    StartedCluster(answering={FOLLOWER}).await_answers()
    with pytest.raises(ServerError, match="server 102 is not ready after 120 s: it has answered no request") as error:
        StartedCluster(answering=set()).await_answers()
    assert error.value.lines()[-1] == "the log of 102"
