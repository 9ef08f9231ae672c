"""Written histories of a group of whole Kafka: its members' requests, and its coordinator's log."""

from collections.abc import Sequence
from typing import Any

from tolerances.tolerance_pairs.offsets import HOME, TappedGroup

from fencepost.histories.event import OBSERVE
from written.partition_history import TOPIC, TOPIC_ID

SHARE = f"{TOPIC_ID}-0"


def member(epoch: int, assigned: Sequence[str] = (SHARE,), revoking: Sequence[str] = ()) -> dict[str, Any]:
    usual = {"state": "stable", "protocol": "consumer", "instance": None, "topics": [TOPIC], "target": assigned}
    return {**usual, "epoch": epoch, "previous_epoch": epoch - 1, "assigned": assigned, "revoking": revoking}


class Members(TappedGroup):
    """The member m has at most one open request."""

    def reads(self, api: str, generation: int, **fields: Any) -> None:
        value = {"request": 1, "api": api, "member": "m", "instance": None, "generation": generation}
        self.observe("group-request", 1, "g", value | fields)

    def responds(self, error: str | None = None, **fields: Any) -> None:
        self.add(OBSERVE, "group-response", node=1, key="g", value={"request": 1, **fields}, error=error)

    def begins(self, generation: int) -> None:
        value = {"members": {"m": None}, "leader": "m"}
        self.observe("group-generation", 1, "g", value, generation=generation, coordinator_epoch=0)

    def assigns(self, generation: int, share: list[str]) -> None:
        value = {"assignment": {"m": share}}
        self.observe("group-assignment", 1, "g", value, generation=generation, coordinator_epoch=0)

    def stores(self, why: str, sender: str | None = "m", state: str = "Stable", **members: dict[str, Any]) -> None:
        value = {"why": why, "member": sender, "state": state, "partition": HOME, "members": members, "held": None}
        epochs = {"group_epoch": 9, "assignment_epoch": 9, "coordinator_epoch": 0}
        self.observe("consumer-group-changed", 1, "g", value | {"topics": {TOPIC: [TOPIC_ID, 1]}}, **epochs)

    def broken(self, checker: str = "logged-groups") -> list[str]:
        (result,) = self.checked(checker)
        assert result.is_applicable
        return [one.rule for one in result.violations]

    def compared(self, rule: str) -> int:
        return sum(claim.checks(rule).compared for claim in self.checked("logged-groups")[0].claims)
