"""A stored run as its history shows it. The debugger has no more of real servers, or of another version's model."""

from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path

from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.results.runs.loading import load_run
from fencepost.harness.results.runs.server_logs import stored_lines
from fencepost.harness.results.violations.explanation import LogLine
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.spec.validation import check_faults
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.store import SPEC, read_json, run_file
from fencepost.histories.text.durations import read_duration
from fencepost.nemesis.core.faults import Fault


class RecordedRun:
    """The files of a stored run. Raises InputError if the directory has no complete run.

    header, events: its history.
    verdict: `valid`, `invalid` or `unknown`. Only `valid` is true.
    violations: as in `results.json`, the earliest first.
    notes: warnings about the files.
    end_us: the run's end.
    """

    def __init__(self, run_directory: Path, watch: ProgressListener) -> None:
        watch.begin(f"reading {run_directory}")
        self._loaded = load_run(run_directory)
        self.run_directory = run_directory
        self.header = self._loaded.history.header
        self.events: Sequence[Event] = self._loaded.history.events
        self.notes: list[str] = list(self._loaded.history.notes)
        self.verdict: Verdict = self._loaded.verdict
        self.reported = self._loaded.report.violations
        self.violations = [violation.to_data() for violation in self.reported]
        self.end_us: int = self.events[-1].time_us if self.events else 0

    @property
    def schedule(self) -> Sequence[Fault]:
        """The run's faults."""
        file = run_file(self.run_directory, SPEC)
        return check_faults(read_json(file).get("faults"), str(file))

    def time_us(self, when: str | int) -> int:
        """Convert a time such as "12.5s", or "violation", to microseconds, limited to the run's duration."""
        if when == "violation":
            if not self.violations:
                raise InputError(f"{self.run_directory}: this run has no violation; give a time, such as 12.5s")
            return self.reported[0].time_us
        time_us = when if isinstance(when, int) else read_duration(when)
        return max(0, min(time_us, self.end_us))


@lru_cache(maxsize=1)
def log_lines_of(run: RecordedRun) -> Sequence[LogLine]:
    """Return the lines of whole Kafka's servers and clients, the earliest first. Raises InputError."""
    return stored_lines(run.run_directory, run.header, run._loaded.history.digest)
