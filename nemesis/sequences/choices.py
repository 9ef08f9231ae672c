"""The random choices that all generators share: target, trigger, gap and duration."""

from typing import Any

from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.failpoints import OFTEN, PARTITION_POINTS, POINTS, QUORUM_POINTS, ZK_QUORUM_POINTS
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds import KINDS

_ZK_QUORUM_ROLES = (("active-controller", 5), ("zookeeper-leader", 3), ("zookeeper", 3), ("standby-controller", 2))
_QUORUM_ROLES = (("active-controller", 5), ("standby-controller", 3), ("controller", 1))
_PARTITION_ROLES = (("leader", 5), ("follower", 4), ("broker", 1))


class Choices:
    """Makes random choices from one stream, scaled to the cluster's timeouts."""

    def __init__(self, rng: RandomSource, timing: FaultTiming) -> None:
        self._rng = rng
        self._timing = timing
        self._zookeeper = timing.quorum == "zookeepers"

    def _target(self, quorum: bool, partition: str, first: bool) -> dict[str, Any]:
        rng = self._rng
        if not first and rng.chance(1, 5):
            return {"role": "previous"}
        if quorum:
            return {"role": rng.weighted(_ZK_QUORUM_ROLES if self._zookeeper else _QUORUM_ROLES)}
        role = rng.weighted(_PARTITION_ROLES)
        return {"role": role} if role == "broker" else {"role": role, "partition": partition}

    def _trigger(self, at_us: int, quorum: bool) -> Trigger:
        quorum_points = ZK_QUORUM_POINTS if self._zookeeper else QUORUM_POINTS
        point = self._rng.choice(quorum_points if quorum else PARTITION_POINTS)
        count = self._rng.between(1, 30) if POINTS[point].often == OFTEN else self._rng.between(1, 3)
        return Trigger(point, count, at_us)

    def _gap_us(self) -> int:
        """Return the gap between two faults: about a round trip, a fetch timeout, a session or the replica lag."""
        timing = self._timing
        scale_us = self._rng.weighted((
            (5_000, 2), (timing.fetch_timeout_us, 3), (timing.session_timeout_us, 4), (timing.replica_lag_us, 2)))
        return self._rng.between(scale_us // 10, scale_us)

    def _duration_us(self, kind: str) -> int:
        timing = self._timing
        stops = KINDS[kind].plane == "process" and has_trait(kind, Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS)
        if stops and self._rng.chance(1, 3):
            # A supervisor restarts the process before any timeout expires.
            return self._rng.between(500, timing.fetch_timeout_us // 4)
        scale_us = self._rng.weighted((
            (timing.fetch_timeout_us, 3), (timing.session_timeout_us, 4), (timing.replica_lag_us, 3)))
        return self._rng.between(scale_us // 3, scale_us * 2)
