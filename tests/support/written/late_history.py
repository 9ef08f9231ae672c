"""Written histories of what clients try after the faults."""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.histories.event import FAULT, INFO, INVOKE, OK
from fencepost.histories.vocabulary import OBSERVATIONS
from written.checked_history import results_of
from written.partition_history import KEY
from written.tolerated_history import OFFSETS, SECOND, Cluster

POLL = "poll", None, {"group": "g"}
LIST = "list-offsets", KEY, {}
HOME = f"{OFFSETS}-0"


class Recovered(Cluster):
    """The cluster has recovered, and broker 1 coordinates all groups."""

    def __init__(self, outside: tuple[int, ...] = (), **header: Any) -> None:
        defaults = {
            "clients": [1001, 1002],
            "observations": list(OBSERVATIONS),
            "scheduled_operations": 1,
            "recovery_us": {"clients": SECOND},
            "properties": {"offsets.topic.num.partitions": "1"},
        }
        super().__init__(**{**defaults, **header})
        self.create(OFFSETS)
        self.observe("controller-claimed", 101, None, {}, controller_epoch=1)
        for broker in (1, 2, 3):
            self.observe(
                "broker-state", broker, None, {"state": "RUNNING", "incarnation_id": f"{broker}-1"}, broker_epoch=broker
            )
        self.observe("coordinator-loaded", 1, HOME, {}, coordinator_epoch=0)
        self.add(FAULT, "heal", value={"quiet_us": 0, "outside": list(outside)})
        self.add(FAULT, "recovered")
        self.wait(1)

    def fails(self, operation: tuple[str, str | None, Any], error: str, times: int = 1, client: int = 0) -> None:
        """Each attempt takes two seconds."""
        f, key, value = operation
        for _ in range(times):
            self.add(INVOKE, f, process=client, key=key, value=value)
            self.add(INFO, f, process=client, key=key, value=value, error=error)
            self.wait(2)

    def succeeds(self, operation: tuple[str, str | None, Any]) -> None:
        self.asks(*operation, OK, operation[2])

    def checked(self) -> list[Result]:
        self.add(FAULT, "quiet-end", value={"nodes": {}})
        return results_of(self.header, self.events, FalseRefusals)

    def broken(self) -> list[str]:
        return [violation.rule for violation in self.checked()[0].violations]
