"""Show the progress of long work on stderr: one live line on a terminal, otherwise a new line at intervals."""

import math
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple, Self

from rich.console import Console
from rich.live import Live
from rich.text import Text

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.histories.text.durations import clock
from fencepost.histories.text.escaping import printable

#: Wall-clock seconds before progress is first shown, and between updates.
TERMINAL_S = (1.0, 0.2)
#: The two intervals when stderr is not a terminal.
PLAIN_S = (10.0, 10.0)


class Phase(NamedTuple):
    """A phase of long work, such as shrinking: its title, its unit, and its size or time limit.

    began: in monotonic seconds.
    """

    what: str
    unit: str
    total: float | None
    limit_s: float | None
    began: float


class Done(NamedTuple):
    """How much of a phase was done at the last report, and how many seconds after the phase's start that was."""

    number: float
    also: str
    after_s: float
    before: float = 0


class ProgressDisplay(ProgressListener):
    """A context manager that shows progress. It has its own thread, so the working code never waits for the display.

    hidden: show nothing, because other output on the terminal already shows progress.
    limit_s: the time limit of the whole work, in wall-clock seconds.
    on_start: is called before the first phase, when the work has accepted its arguments.
    title: is shown before every phase.
    """

    def __init__(
        self,
        *,
        hidden: bool = False,
        limit_s: float | None = None,
        on_start: Callable[[], None] | None = None,
        title: str | None = None,
    ) -> None:
        self._on_start, self._title = on_start, title
        self._hidden = hidden
        self._ends = None if limit_s is None else time.monotonic() + limit_s
        self._console = Console(stderr=True, highlight=False)
        self._is_live = sys.stderr.isatty() and not self._console.is_dumb_terminal
        self._live: Live | None = None
        self._phase = Phase("starting", "", None, None, time.monotonic())
        self._done = Done(0, "", 0.0)
        self._over = threading.Event()
        self._drawing = threading.Lock()
        self._thread = threading.Thread(target=self._run, name="progress", daemon=True)

    def begin(self, what: str, unit: str = "", total: float | None = None, limit_s: float | None = None) -> None:
        on_start, self._on_start = self._on_start, None
        if on_start is not None:
            on_start()
        self._done = Done(0, "", 0.0)
        now = time.monotonic()
        if limit_s is None and self._ends is not None:
            limit_s = self._ends - now
        self._phase = Phase(what if self._title is None else f"{self._title}: {what}", unit, total, limit_s, now)

    def at(self, done: float, also: str = "", before: float = 0) -> None:
        self._done = Done(done, also, time.monotonic() - self._phase.began, before)

    def show(self) -> None:
        """Update the display now."""
        with self._drawing:
            words = printable(line(self._phase, self._done, time.monotonic() - self._phase.began))
            if not self._is_live:
                print(words, file=sys.stderr, flush=True)
                return
            if self._live is None:
                self._live = Live(
                    console=self._console,
                    transient=True,
                    auto_refresh=False,
                    redirect_stdout=False,
                    redirect_stderr=False,
                )
                self._live.start()
            self._live.update(Text(words, no_wrap=True, overflow="crop"), refresh=True)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Clear the progress line, so that other code can write to the terminal inside the block."""
        with self._drawing:
            if self._live is not None:
                self._live.update(Text(""), refresh=True)
            yield

    def __enter__(self) -> Self:
        if not self._hidden:
            self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        if self._thread.is_alive():
            self._thread.join()
        if self._live is not None:
            self._live.stop()

    def _run(self) -> None:
        first_s, next_s = TERMINAL_S if self._is_live else PLAIN_S
        wait_s = first_s
        while not self._over.wait(wait_s):
            try:
                self.show()
            except OSError:
                # The reader of stderr is gone.
                return
            wait_s = next_s


def line(phase: Phase, done: Done, elapsed_s: float) -> str:
    """Return a progress line such as "12 of 60 seeds   1.6/s   0:30 left", without the figures that are unknown."""
    words = [phase.what]
    number, rate = done.number, max(done.number - done.before, 1e-9) / max(0.001, done.after_s)
    if phase.total is not None:
        words.append(f"{number:,.0f} of {phase.total:,.0f} {phase.unit}")
    elif number:
        words.append(f"{number:,.0f} {phase.unit}")
    if number:
        words.append(_rate_words(rate))
    if phase.total is not None and number:
        words.append(f"{clock((phase.total - number) / rate - (elapsed_s - done.after_s))} left")
    elif phase.limit_s is not None and math.isfinite(phase.limit_s):
        words.append(f"at most {clock(phase.limit_s - elapsed_s)} left")
    else:
        words.append(clock(elapsed_s))
    return "   ".join([*words, done.also] if done.also else words)


def _rate_words(per_second: float) -> str:
    if per_second >= 10:
        return f"{per_second:,.0f}/s"
    return f"{per_second:.1f}/s" if per_second >= 0.1 else f"{per_second * 60:.1f}/min"
