"""Which rows of a result are shown, and how."""

import io

from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.terminal.violations import add_details
from fencepost.harness.runtime.text.details import Detail, DetailKind
from fencepost.harness.runtime.text.printer import Printer

LONG = " ".join(["word"] * 30)


def shown(add, verdict="valid", width=80, verbose=False):
    text = io.StringIO()
    screen = Screen(Printer(text, width), verbose)
    screen.heading(verdict.upper())
    add(screen)
    screen.show()
    return text.getvalue().splitlines()


def test_only_details_need_verbose():
    def add(screen):
        screen.listed("steps", map(str, range(40)))
        screen.listed("detail", ["by request"], Shown.VERBOSE)

    assert len(shown(add)) == 41
    assert shown(add, verbose=True)[41:] == ["  detail   by request"]


def test_a_pipe_is_not_wrapped():
    def add(screen):
        screen.listed("note", [LONG])

    assert (len(shown(add, width=None)), len(shown(add))) == (2, 4)


def test_a_traceback_keeps_its_lines():
    place = f'  File "/{"folder/" * 20}app.py", line 7, in main'
    lines = shown(lambda screen: screen.quote("output", [place, "    send()", f"KeyError: {LONG}"]), "unknown")
    assert lines[1].startswith('  output     File "/folder/')
    assert lines[1].endswith('app.py", line 7, in main')
    assert lines[2] == "               send()"
    assert " ".join(" ".join(lines[3:]).split()) == f"KeyError: {LONG}"
    assert max(map(len, lines)) == 80


def test_a_long_traceback_keeps_its_exception():
    traceback = ["Traceback:", *(f"  File app.py, line {line}" for line in range(60)), "KeyError: 'id'"]
    lines = shown(lambda screen: add_details(screen, [Detail(DetailKind.LOGGED, one) for one in traceback]), "invalid")
    assert len(lines) < len(traceback)
    assert any("KeyError: 'id'" in line for line in lines)
