"""The input of one run of an application. It is fixed before the run's cluster starts."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects

#: topic -> the (key, value) of its committed records, partition after partition
Outputs = dict[str, list[tuple[bytes | None, bytes | None]]]


@dataclass(frozen=True, slots=True)
class LiveClusterPlan:
    """The user's deployment, and what earlier runs without faults have shown about the application."""

    deployment: Deployment
    seed: int = 1
    #: The outputs of a run without faults. If the deployment needs them and there are none, this is such a run.
    baseline: Outputs | None = None
    #: The value of FENCEPOST_RUN_DIR.
    directory: Path | str | None = None
    #: Where the input of the consumers without a pipeline must arrive. None in the runs that find this out.
    effects: ExpectedEffects | None = None
    #: The groups that are known to commit offsets, even if a fault keeps them from their first commit.
    committing: Sequence[str] = ()
    #: The partitions that the application is known to read, even if a fault keeps it from its first fetch.
    reading: Sequence[str] = ()
    #: The application must not end before its consumers have reached the end of their partitions.
    must_catch_up: bool = False
    #: A process that has ended is removed from its group at once, without a wait for the session timeout.
    removes_dead_members: bool = False
    #: A script decides when the input and the faults come.
    is_scripted: bool = False
    #: The machine's monotonic time at which `--time-limit` ends the run.
    cut_off_s: float = math.inf

    @property
    def expected(self) -> Expectations:
        """What the application must do."""
        return self.deployment.expected

    @property
    def needs_same_input(self) -> bool:
        """Whether all runs must have the same amount of input. In a first run, that may yet turn out."""
        is_compared = (
            self.deployment.has_undeclared_input if self.effects is None else self.effects.input_us is not None
        )
        return is_compared or self.expected.needs_baseline
