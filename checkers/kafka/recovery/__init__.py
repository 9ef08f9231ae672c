"""Rules about recovery: in bounded time while faults go on, and of everything after the heal."""

from typing import Any

from fencepost.checkers.core.findings import Checker
from fencepost.checkers.kafka.recovery.during_faults import DuringFaults
from fencepost.checkers.kafka.recovery.liveness import Liveness
from fencepost.checkers.kafka.recovery.liveness_zookeeper import ZkLiveness


def build(header: dict[str, Any]) -> list[Checker]:
    """The checkers for a history with this header; liveness after the heal by what its mode has."""
    return [DuringFaults(header), ZkLiveness(header) if header.get("mode") == "zk" else Liveness(header)]
