"""In which epoch a controller has sent each of its requests to ZooKeeper. No node reads this: it is for the witness."""

from typing import NamedTuple


class Sender(NamedTuple):
    """A controller, and the epoch that it believed to have. That is 0 if it had none."""

    node: int
    controller_epoch: int


class SentWrites:
    """senders: by the session id and the xid of a write."""

    def __init__(self) -> None:
        self.senders: dict[tuple[int, int], Sender] = {}
