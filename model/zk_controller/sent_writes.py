"""Remembers the controller epoch in which each write to ZooKeeper was sent.

Kafka has nothing like it, and no node reads it. `cluster.write_witness` uses it to detect a deposed controller's write.
"""

from typing import NamedTuple


class Sender(NamedTuple):
    """A controller, and the epoch that it believed to have. That is 0 if it had none."""

    node: int
    controller_epoch: int


class SentWrites:
    """The controllers' writes of one run. `senders` maps a write's (session id, xid) to its `Sender`."""

    def __init__(self) -> None:
        self.senders: dict[tuple[int, int], Sender] = {}
