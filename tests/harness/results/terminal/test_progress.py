"""The progress line: the amount done, the rate, and the remaining time."""

import contextlib
import os
import pty
import sys

import pytest

from fencepost.harness.results.terminal import progress
from fencepost.harness.results.terminal.progress import Done, Phase, ProgressDisplay, line


@pytest.mark.parametrize(
    ("phase", "done", "elapsed_s", "words"),
    [
        (Phase("campaign", "runs", 60, None, 0), Done(0, "", 0), 3, "campaign   0 of 60 runs   0:03"),
        (
            Phase("campaign", "runs", 60, None, 0),
            Done(20, "invalid 1", 10),
            15,
            "campaign   20 of 60 runs   2.0/s   0:15 left   invalid 1",
        ),
        (Phase("campaign", "runs", 60, None, 0), Done(1, "", 20), 20, "campaign   1 of 60 runs   3.0/min   19:40 left"),
        (
            Phase("searching", "configurations", None, 60, 0),
            Done(12_000, "", 10),
            10,
            "searching   12,000 configurations   1,200/s   at most 0:50 left",
        ),
        (Phase("comparing", "", None, None, 0), Done(0, "", 0), 61, "comparing   1:01"),
    ],
)
def test_the_progress_line(phase, done, elapsed_s, words):
    assert line(phase, done, elapsed_s) == words


def test_without_a_terminal_it_is_a_plain_line(capsys):
    with ProgressDisplay() as watch:
        watch.begin("judging", "events", 3)
        assert list(watch.each("abc")) == ["a", "b", "c"]
        watch.show()
    captured = capsys.readouterr()
    assert captured.out == ""
    assert captured.err.startswith("judging   2 of 3 events   ")
    assert "\x1b" not in captured.err


def test_quick_work_shows_no_progress(capsys):
    with ProgressDisplay() as watch:
        watch.begin("judging", "events", 3)
    assert capsys.readouterr() == ("", "")


def test_on_a_terminal_the_line_is_gone_at_the_end(monkeypatch):
    ours, theirs = pty.openpty()
    with open(theirs, "w", encoding="utf-8") as terminal:
        monkeypatch.setattr(sys, "stderr", terminal)
        monkeypatch.setenv("TERM", "xterm")
        monkeypatch.setattr(progress, "TERMINAL_S", (1_000.0, 1_000.0))
        with ProgressDisplay() as watch:
            watch.begin("reading", "lines")
            watch.show()
            with watch.paused():
                terminal.write("between\n")
    said = ""
    with contextlib.suppress(OSError):  # The other end is closed, and all of it is read.
        while read := os.read(ours, 10_000):
            said += read.decode()
    os.close(ours)
    before, _, after = said.partition("reading")
    assert "between" not in before
    assert after.partition("between")[0].endswith("\x1b[2K")
    assert said.endswith("\x1b[2K")
