"""The lint finds protocol code that looks at other nodes, and lets the rest pass."""

import isolation_lint
import pytest
from suite.locations import ROOT


@pytest.mark.parametrize(
    ("source", "words"),
    [
        ("self.node.network.nodes[2].wall_offset_us", "use of network.nodes"),
        ("net = self._node.network\nnet.nodes", "use of network.nodes"),
        ("self._world = node.network\nself._world.reset(1, 2)", "use of network.reset"),
        ("reply.connection.alive", "use of connection.alive"),
        ("one, link = 1, reply.connection\nlink.client.running", "use of connection.client"),
        ("self._connection.server.paused", "use of connection.server"),
        ("node.simulation.disk(2)", "use of simulation.disk"),
        ("node.simulation.recorder.events", "use of simulation.recorder"),
        ("node.scheduler.heap", "use of scheduler.heap"),
        ("node.simulation.shared(Leaders)", "Leaders is shared between nodes"),
        ("from fencepost.model.cluster.zk_cluster import ZkCluster", "import of fencepost.model.cluster.zk_cluster"),
    ],
)
def test_a_look_at_another_node_is_found(source: str, words: str) -> None:
    (finding,) = isolation_lint.lint_source(source, "a.py")
    assert finding.endswith(f": {words}")


@pytest.mark.parametrize(
    "source",
    ["node.network.open(node, 2)", "reply.peer, reply.opened_us", "last is reply.connection", "node.scheduler.now_us"],
)
def test_sending_and_receiving_pass(source: str) -> None:
    assert isolation_lint.lint_source(source, "a.py") == []


def test_each_exception_names_a_file_or_folder() -> None:
    assert [path for path in isolation_lint.WORLD if not (ROOT / path).exists()] == []
