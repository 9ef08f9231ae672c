"""The simulated broker gives the responses that a real one gave. tests/conformance/test_wire.py checks those."""

import pytest
from wire_cluster import WireCluster, assert_valid
from wire_exchanges import EXCHANGES, PROPERTIES, stored_lines
from wire_exchanges.peer import Peer

from fencepost.harness.wire.spec import wire_spec


class SimulatedPeer(Peer):
    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.cluster = WireCluster(wire_spec(1, brokers=1, properties=PROPERTIES))
        self._connection = self.cluster.connect(1)

    def exchange(self, frames: bytes) -> bytes | None:
        self._connection.send(frames)
        frame = self._connection.receive()
        if frame is None:
            self._connection = self.cluster.connect(1)
        return frame

    def wait(self) -> None:
        self.cluster.run_for(100_000)


@pytest.mark.parametrize("name", EXCHANGES)
def test_the_responses_are_those_of_kafka(name: str) -> None:
    peer = SimulatedPeer(name)
    EXCHANGES[name](peer)
    assert peer.lines == stored_lines(name)
    assert_valid(peer.cluster.execution)
