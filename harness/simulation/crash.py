"""Drives a run, and turns an exception of the model or of a plugin into a value."""

import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.harness.simulation.execution import Execution
from fencepost.histories.errors import PluginError
from fencepost.histories.text.durations import seconds

if TYPE_CHECKING:
    pass


@dataclass(frozen=True, slots=True)
class Crash:
    """An exception in the model or a plugin, with its location and virtual time. The run's verdict is `unknown`."""

    error: str
    where: str
    time_us: int
    details: str
    is_of_plugin: bool = False

    def words(self) -> str:
        """Describe the crash in one line."""
        if self.is_of_plugin:
            return f"at {seconds(self.time_us)}, {self.error}"
        return f"the model crashed at {seconds(self.time_us)}: {self.error} in {self.where}"


def drive(execution: Execution, until_us: int | None = None) -> Crash | None:
    """Run to the end or to `until_us`. Return the crash if the model raised an exception."""
    try:
        if until_us is None:
            execution.run_to_end()
        else:
            execution.run_until(until_us)
    except Exception as error:
        return crash_of(error, execution.cluster.now_us)
    return None


def crash_of(error: Exception, time_us: int = 0) -> Crash:
    """Describe an exception that has ended a run at this time."""
    if isinstance(error, PluginError):
        return Crash(str(error), "a plugin", time_us, "".join(traceback.format_exception(error)), is_of_plugin=True)
    frames = traceback.extract_tb(error.__traceback__)
    last = frames[-1]
    where = f"{'/'.join(Path(last.filename).parts[-2:])} line {last.lineno} ({last.name})"
    return Crash(f"{type(error).__name__}: {error}", where, time_us, "".join(traceback.format_exception(error)))
