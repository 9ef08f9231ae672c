"""The debugger's commands for a run on real servers, where the model's commands need its memory.

They answer from the history and the logs. On whole Kafka, `messages` and `what-if` run it again.
"""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Protocol

from fencepost.harness.results.analysis.wire_messages import WireMessage
from fencepost.harness.results.debugger.answers import Answers, node_differences
from fencepost.harness.results.debugger.known_views import KnownViews
from fencepost.harness.results.debugger.positions import Position, Positions, has_words
from fencepost.harness.results.debugger.recorded_run import RecordedRun, log_lines_of
from fencepost.harness.results.debugger.what_if import WhatIfChange, WhatIfResult, first_different_events
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.suggestions import did_you_mean

#: So many log lines are shown on each side of the position, and so many messages before it.
_LINES, _MESSAGES = 10, 12


class Reruns(Protocol):
    """Runs whole Kafka again."""

    def messages(self, watch: ProgressListener) -> Sequence[WireMessage]:
        """Return all messages of the stored run, the earliest first."""

    def without_fault(self, index: int, watch: ProgressListener) -> RunResult:
        """Return the run without the fault at this index of its schedule."""

    def with_setting(self, name: str, value: str, watch: ProgressListener) -> RunResult:
        """Return the run with another value of a server's property."""


class RecordedCommands:
    """Each public method answers one command at a position. They raise InputError."""

    def __init__(
        self,
        run: RecordedRun,
        printer: Printer,
        positions: Positions,
        watching: Callable[[], AbstractContextManager[ProgressListener]],
        reruns: Reruns | None,
    ) -> None:
        self._run, self._printer, self._watching, self._reruns = run, printer, watching, reruns
        self._history, self._names = positions.history_index, positions.history_index.names
        self._answers = Answers(run, printer, positions)
        #: The node ids by the names that the user types, such as "broker-2".
        self.nodes = {
            self._names(node).lower().replace(" server", "").replace(" ", "-"): node
            for node in (*run.header.servers, *run.header.clients)
        }

    def _views(self, position: Position) -> KnownViews:
        return KnownViews(self._printer, self._history, position)

    def things(self, position: Position) -> list[str]:
        """Return the names that `show` accepts."""
        views = self._views(position)
        servers = [name for name, node in self.nodes.items() if node in views.nodes]
        return [*servers, "controller", *views.partitions, *views.coordinated]

    def show(self, position: Position, words: Sequence[str]) -> None:
        views, name = self._views(position), " ".join(words)
        node, rest = self._take_node(words)
        if not words:
            views.print_cluster()
        elif node in views.nodes and not rest:
            views.print_node(node)
        elif name == "controller" and views.controller is None:
            self._printer.line("no controller is active now")
        elif name == "controller" and views.controller is not None:
            views.print_node(views.controller)
        elif name in views.partitions:
            views.print_partition(name)
        elif name in views.coordinated:
            views.print_coordinated(name)
        else:
            raise InputError(
                f"{name:.60}: no such node, partition, group or transactional id now; "
                f"{did_you_mean(name, self.things(position), listed_by='show')}"
            )

    def _take_node(self, words: Sequence[str]) -> tuple[int | None, Sequence[str]]:
        """Return the node that the first words name, as "broker 2", "broker-2" or "2", and the other words."""
        nodes = self.nodes | {str(node): node for node in self.nodes.values()}
        for length in (2, 1):
            if (name := "-".join(words[:length]).lower()) in nodes:
                return nodes[name], words[length:]
        return None, words

    def metadata(self, position: Position, words: Sequence[str]) -> None:
        self._print(self._views(position).metadata_lines(words), "no entry of the committed metadata matches")

    def log(self, position: Position, words: Sequence[str]) -> None:
        self._print(self._views(position).log_lines(words), "no committed metadata record matches up to this point")

    def _print(self, lines: Sequence[str], if_none: str) -> None:
        if not lines:
            raise InputError(if_none)
        for line in lines:
            self._printer.line(f"  {line}", hang=13)

    def diff(self, before: Position, after: Position, words: Sequence[str]) -> None:
        old, new = self._views(before), self._views(after)
        was, now = old.committed(), new.committed()
        differences = [
            (name, f"{was.get(name, 'none')} -> {now.get(name, 'none')}")
            for name in was | now
            if was.get(name) != now.get(name)
        ]
        for node in new.nodes:
            differences += node_differences(self._names(node), old.nodes[node], new.nodes[node])
        self._answers.differences(before.time_us, after.time_us, differences, words)

    def logs(self, position: Position, words: Sequence[str]) -> None:
        node, terms = self._take_node(words)
        lines = [line for line in log_lines_of(self._run) if node in (None, line.node) and has_words(line.text, terms)]
        if not lines:
            raise InputError("no log line matches; `fencepost replay --log LOGGER=DEBUG` adds more lines")
        place = bisect_right(lines, round(position.time_us, -3), key=lambda line: line.time_us)
        first = max(0, min(place - _LINES, len(lines) - 2 * _LINES))
        for number, line in enumerate(lines[first : first + 2 * _LINES], first):
            self._answers.log_line(line, is_marked=number == place - 1)
        if len(lines) > 2 * _LINES:
            others = f"{first:,} before these, {len(lines) - first - 2 * _LINES:,} after"
            self._printer.line((f"  {len(lines):,} lines match: {others}; add a word, or go to another time", "dim"))

    def messages(self, position: Position, words: Sequence[str]) -> None:
        assert self._reruns is not None
        with self._watching() as watch:
            sent = [message for message in self._reruns.messages(watch) if message.time_us <= position.time_us]
        lines = (f"{seconds(message.time_us):>9}  {message.words(self._names)}" for message in sent)
        matching = [line for line in lines if has_words(line, words)]
        self._print(matching[-_MESSAGES:], "no matching message was sent up to this point")

    def what_if(self, _: Position, words: Sequence[str]) -> None:
        assert self._reruns is not None
        change = WhatIfChange.of(words, self._run.schedule)
        with self._watching() as watch:
            if change.fault is None:
                changed = self._reruns.with_setting(change.name, change.value, watch)
            else:
                changed = self._reruns.without_fault(change.fault, watch)
        outcome = WhatIfResult(changed, first_different_events(self._run.events, changed.events))
        self._answers.outcome(change.words, 0, outcome)
