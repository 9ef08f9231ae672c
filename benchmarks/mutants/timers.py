"""Finds the timers in the servers' source, and notes which of them fire.

A *timer* is a call of a node's `schedule` whose delay is not the constant 0, or a `Deadline` of the Raft thread.
"""

import ast
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

from benchmarks.mutants.pairs import PairTracer
from fencepost.model.kernel.process import Process
from fencepost.model.kernel.scheduler import Timer
from fencepost.model.raft.thread import Deadline, RaftThread

_ROOT = Path(__file__).parents[2]


class TimerSite(NamedTuple):
    """A place that sets a timer. label: "function: timer callback", which names it within its file."""

    file: str
    lines: range
    label: str


def timers_in(file: str) -> Iterator[TimerSite]:
    """Yield the timers of a file such as `model/raft/leader.py`."""
    for function in ast.walk(ast.parse((_ROOT / file).read_text(encoding="utf-8"))):
        if not isinstance(function, ast.FunctionDef):
            continue
        for call in ast.walk(function):
            match call:
                case ast.Call(ast.Attribute(owner, "schedule"), [delay, callback, *_]):
                    # The operator of a migration is no server, and uses the cluster's scheduler.
                    is_timer = ast.unparse(delay) != "0" and not ast.unparse(owner).endswith(("cluster", "scheduler"))
                case ast.Call(ast.Name("Deadline"), [_, callback]):
                    is_timer = True
                case _:
                    is_timer = False
            if is_timer:
                label = f"{function.name}: timer {ast.unparse(callback)}"
                yield TimerSite(file, range(call.lineno, call.end_lineno + 1), label)


class TimerTracer(PairTracer):
    """Adds the timers that have `fired` to the pairs of one run."""

    def __init__(self) -> None:
        super().__init__()
        self.fired: set[TimerSite] = set()
        #: By its `id`, each entry with its places. Keeping the entry keeps its id unique.
        self.waiting: dict[int, tuple[Timer, list[TimerSite]]] = {}

    def ran(self, entry: Timer) -> None:
        super().ran(entry)
        if id(entry) in self.waiting:
            self.fired.update(self.waiting.pop(id(entry))[1])


def report_timers(sites: Sequence[TimerSite], tracer: Callable[[], TimerTracer]) -> None:
    """Make nodes tell the current tracer where they set each timer. It is not undone, so use a forked process."""
    places = {
        (f"fencepost.{site.file.removesuffix('.py').replace('/', '.')}", line): site
        for site in sites
        for line in site.lines
    }
    schedule = Process.schedule
    create_deadline = Deadline.__init__

    def sites_of(caller: FrameType) -> list[TimerSite]:
        """A component's own `schedule` passes the call on, so its caller counts too."""
        site = places.get((caller.f_globals["__name__"], caller.f_lineno))
        outer = sites_of(caller.f_back) if caller.f_code.co_name == "schedule" else []
        return outer if site is None else [site, *outer]

    def reporting_schedule(node: Process, *arguments: Any) -> Timer:
        entry = schedule(node, *arguments)
        tracer().waiting[id(entry)] = entry, sites_of(sys._getframe(1))
        return entry

    def reporting_deadline(deadline: Deadline, thread: RaftThread, callback: Callable[[], None]) -> None:
        own = sites_of(sys._getframe(1))

        def expire() -> None:
            tracer().fired.update(own)
            callback()

        create_deadline(deadline, thread, expire)

    Process.schedule = reporting_schedule
    Deadline.__init__ = reporting_deadline
