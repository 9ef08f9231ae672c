"""The transaction log of a real ZooKeeper server, in the form that scenarios compare."""

import json
from pathlib import Path

from fencepost.harness.engines.servers.transaction_log import committed_changes
from testbeds.zk import BROKER_IDS, CONTROLLER, CONTROLLER_EPOCH, Change, PartitionState


class TransactionLog:
    """The log in a server's data folder. The server is alone, so everything that it has logged is committed."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._read_to = 0

    def changes(self) -> list[Change]:
        """Return the changes committed since the last call."""
        new = committed_changes([self._folder])[self._read_to :]
        self._read_to += len(new)
        return [
            Change(path, None if data is None else _value(path, data), version, zxid)
            for path, data, version, zxid in new
        ]


def _value(path: str, data: bytes) -> int | PartitionState | None:
    if path == CONTROLLER_EPOCH:
        return int(data)
    if path == CONTROLLER:
        return int(json.loads(data)["brokerid"])
    if path.endswith("/state") and not path.startswith(BROKER_IDS):
        state = json.loads(data)
        return PartitionState(
            state["leader"], state["leader_epoch"], tuple(sorted(state["isr"])), state["controller_epoch"]
        )
    return None
