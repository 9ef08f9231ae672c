"""The simulated broker gives the responses that a real one gave. tests/conformance/test_wire.py checks those."""

from collections.abc import Callable

import pytest
from on_the_wire.wire_cluster import assert_valid
from on_the_wire.wire_exchanges import EXCHANGES, settings, stored_lines
from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_peer import SimulatedPeer

ON_ZOOKEEPER = (
    "versions_of_produce_and_fetch",
    "committed_offsets",
    "transactions_of_version_1",
    "record_deletion",
    "quotas",
)


@pytest.mark.parametrize(
    ("name", "mode"), [*((name, "kraft") for name in EXCHANGES), *((name, "zk") for name in ON_ZOOKEEPER)]
)
def test_the_responses_are_those_of_kafka(name: str, mode: str) -> None:
    peer = SimulatedPeer(name, mode)
    EXCHANGES[name](peer)
    assert peer.lines == stored_lines(name)
    assert_valid(peer.cluster.execution)


@pytest.mark.parametrize("exchange", settings.EXCHANGES)
@pytest.mark.parametrize(("version", "mode"), settings.STORED)
def test_settings_are_those_of_the_release(exchange: Callable[[Peer], None], version: str, mode: str) -> None:
    # The real broker was formatted without eligible leader replicas, and so has stored no default minimum.
    properties = settings.PROPERTIES | {"eligible.leader.replicas.enable": "false"}
    peer = SimulatedPeer(exchange.__name__, mode, version=version, more=properties)
    exchange(peer)
    assert peer.lines == stored_lines(peer.name, settings.STORED[version, mode])
    assert_valid(peer.cluster.execution)
