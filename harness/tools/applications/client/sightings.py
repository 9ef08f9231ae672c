"""Collects what a client library did that is worth reporting, but is no violation.

That is a fatal error, a request storm (one request repeated without a pause), a busy loop, or damage that a known flaw
of Kafka has caused.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.tools.applications.client.library_run import LibraryRun
from fencepost.harness.tools.applications.client.waste import Waste
from fencepost.histories.text.plurals import count


class Sightings:
    """Adds up a library's fatal errors, request storms and busy loops over its runs.

    runs: each with its name.
    """

    def __init__(self, runs: Iterable[tuple[str, LibraryRun]]) -> None:
        #: (role, kind of error) -> its first message, and the runs that had it
        self._fatal: dict[tuple[str, str], tuple[str, list[str]]] = {}
        self._flawed: list[str] = []
        episodes: list[tuple[Waste, str]] = []
        for name, run in runs:
            for error in run.fatal_errors:
                self._fatal.setdefault(error.kind, (error.message, []))[1].append(name)
            episodes += [(episode, name) for episode in run.waste]
            if run.has_flaw:
                self._flawed.append(name)
        #: (role, request) -> the worst, and the runs that had one, beginning with that
        self._waste: dict[tuple[str, str | None], tuple[Waste, list[str]]] = {}
        for episode, name in sorted(episodes, key=lambda pair: -pair[0].rate * pair[0].duration_us):
            self._waste.setdefault((episode.role, episode.request), (episode, []))[1].append(name)

    def to_data(self) -> dict[str, Any]:
        """Return the fatal errors, request storms and busy loops as fields of `--json`."""
        return {
            "fatal_errors": [
                {"role": role, "message": message, "runs": runs} for (role, _), (message, runs) in self._fatal.items()
            ],
            "waste": [episode._asdict() | {"runs": runs} for episode, runs in self._waste.values()],
        }

    def add_rows(self, screen: Screen, has_failed: bool) -> None:
        """Print the fatal errors, request storms and busy loops.

        has_failed: the test has found a violation. Fatal errors are then shown only with --verbose.
        """
        if self._flawed:
            screen.listed("by design", [f"KAFKA-17754, a flaw of the protocol{_where(self._flawed)}"])
        sorts: dict[str, list[str]] = {}
        for episode, runs in self._waste.values():
            sorts.setdefault("storm" if episode.request else "busy", []).append(episode.words + _where(runs))
        for (role, _), (message, runs) in self._fatal.items():
            sorts.setdefault("fatal", []).append(f"{role}: {message}{_where(runs)}")
        for label, lines in sorts.items():
            screen.listed(label, lines, Shown.VERBOSE if has_failed and label == "fatal" else Shown.ALWAYS)


def _where(runs: Sequence[str]) -> str:
    others = f" and {count(len(runs) - 1, 'other run')}" if runs[1:] else ""
    return f" ({runs[0]}{others})"
