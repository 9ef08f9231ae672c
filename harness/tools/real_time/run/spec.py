"""The spec of a run in real time, as plain data. It fixes the faults, but not what the servers do."""

import shlex
from dataclasses import dataclass, field
from typing import Any

from fencepost.histories.modes import HistoryMode
from fencepost.nemesis.core.faults import Fault, schedule_data

VERSION = 1

#: Stored runs keep the earlier names of these options.
_RENAMED = {"scenario": "--flaw", "nodes": "--zookeepers", "resume": "--unpause"}


def setup_name(flag: str) -> str:
    """Return the name under which `RealRunSpec.setup` has an option."""
    return next((name for name, own in _RENAMED.items() if own == flag), flag.removeprefix("--").replace("-", "_"))


def setup_flag(name: str) -> str:
    """Return the option that `RealRunSpec.setup` has under this name."""
    return _RENAMED.get(name, f"--{name.replace('_', '-')}")


@dataclass(frozen=True, slots=True)
class RealRunSpec:
    """One run on real servers. It has the fields of `RunSpec` that the store and the reports use.

    target: `zookeeper` or `kafka`.
    mode: as in the history's header.
    nodes: a description of the cluster.
    duration_us: the length of the fault period.
    setup: the target's options that were given, by name.
    """

    target: str
    mode: HistoryMode
    nodes: str
    seed: int
    duration_us: int
    schedule: list[Fault]
    setup: dict[str, Any] = field(default_factory=dict)
    bugs: tuple[str, ...] = ()

    def to_data(self) -> dict[str, Any]:
        """Return the content of `spec.json`."""
        return {
            "version": VERSION,
            "target": self.target,
            "mode": self.mode,
            "seed": self.seed,
            "duration_us": self.duration_us,
            "setup": self.setup,
            "faults": schedule_data(self.schedule),
        }

    @property
    def name(self) -> str:
        """The run's name in the store."""
        if self.is_reproduction:
            return f"real-{self.setup['scenario']}{'-control' if self.setup.get('control') else ''}"
        return f"real-{self.target}-{self.seed}"

    @property
    def is_reproduction(self) -> bool:
        """Whether a script has injected the faults. `schedule` then lists them as they happened."""
        return "scenario" in self.setup

    @property
    def replay_command(self) -> str:
        """The command that injects the same faults again; the run's directory must be appended.

        A reproduction has its own faults, and takes no directory.
        """
        words = ["fencepost", "real", self.target]
        for name, value in self.setup.items():
            option = setup_flag(name)
            if value is True:
                words.append(option)
            elif isinstance(value, list):
                for item in value:
                    words += [option, str(item)]
            elif value is not None:
                words += [option, str(value)]
        if not self.is_reproduction:
            words.append("--schedule")
        return shlex.join(words)
