"""The epochs that the answers of ZooKeeper's servers show."""

from types import SimpleNamespace

import pytest

from fencepost.harness.engines.servers.zookeeper_servers import ServerStates, ServerStatus


@pytest.mark.parametrize(("state", "epoch"), [("following", 2), ("leading", 1)])
def test_only_a_leaders_last_zxid_can_show_an_older_epoch(state: str, epoch: int) -> None:
    epochs = []
    states = ServerStates(SimpleNamespace(observe=lambda *event: epochs.append(event[-1]["current_epoch"])))
    states.take(201, ServerStatus("leading", 2 << 32, ""))
    states.take(201, ServerStatus(state, (1 << 32) + 7, ""))
    assert epochs == [2, epoch]
