"""The result of repeating and shrinking a failure of an application, or of real servers.

After a run has violated a rule, it is repeated to see whether the violation returns. Then faults are removed for as
long as it still does. This record is filled meanwhile, and printed at the end.
"""

from dataclasses import asdict, dataclass, field, replace
from typing import Any

from fencepost.nemesis.core.faults import Fault


@dataclass(slots=True)
class Reduced:
    """How often a failure recurred when it was repeated, and the fewest faults with which it still occurs.

    rule, seed: the violated rule, and the seed of the original run.
    before: the number of faults in the original run.
    faults, run_directory: the faults of the smallest run that violated the rule, and where that is stored.
    repeats, returned: how often the original was repeated, and how many of those runs violated the rule again.
    runs: the number of runs for repeating and shrinking together.
    finished: no single fault can be removed, as far as the tries show.
    interrupted: by Ctrl-C.
    digests: the hash of each repetition's history.
    is_exact: runs are deterministic, so a repetition should have the same history.
    difference: where it first differs all the same, or None.
    part: a name for the application instances that the smallest run still has, or None if it has all.
    """

    rule: str
    seed: int
    before: int
    faults: list[Any]
    run_directory: str | None
    repeats: int = 0
    returned: int = 0
    runs: int = 0
    elapsed_s: float = 0.0
    finished: bool = False
    interrupted: bool = False
    digests: list[str] = field(default_factory=list)
    is_exact: bool = False
    difference: str | None = None
    part: str | None = None

    def to_data(self) -> dict[str, Any]:
        """Return the object that `--json` prints. A scenario among the faults is JSON data already."""
        faults = [fault.to_data() if isinstance(fault, Fault) else fault for fault in self.faults]
        return asdict(replace(self, faults=faults))
