"""Notes which rules were not checked after a catastrophic fault destroyed what they assume.

Example: two of three controllers restart with empty disks and elect one of themselves. The third exits, because the
leader's log lacks metadata that it knows to be committed. The topics that are gone are an expected loss.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Assumption
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.histories.durations import seconds

#: assumption -> the consequence of its destruction, and the rules that are then not checked
_CONSEQUENCES = {
    Assumption.METADATA: (
        "the quorum may have lost committed metadata",
        "all rules except those that each node can keep on its own",
    ),
    Assumption.RECORDS: ("partitions may have lost acknowledged records", "the rules about records and offsets"),
    Assumption.TIME: ("timeouts are unreliable", "the rules with a time limit"),
}


class BeyondPromises(BaseChecker):
    """Adds one note for each destroyed assumption."""

    name = "beyond-promises"
    views = (View.WHOLE,)
    consumes: frozenset[str] = frozenset()

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return bool(header.get("beyond"))

    def finish(self) -> Result:
        for assumption, (time_us, fault) in self.state.policy.catastrophes.destroyed.items():
            consequence, rules = _CONSEQUENCES[assumption]
            self.notes.append(f"not checked from {seconds(time_us)} on ({fault}), because {consequence}: {rules}")
        return super().finish()
