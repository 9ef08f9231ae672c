"""Which rows of a result are shown, and how."""

import io

import pytest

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


def _failure(steps: int, verbose: bool = False) -> list[str]:
    screen = Screen(Printer(text := io.StringIO(), 100), verbose)
    screen.fit()
    screen.heading("INVALID")
    screen.listed("because", [f"{number}. {'word ' * 50}end" for number in range(steps)])
    for label, shown in (("state", Shown.BACKGROUND), ("debug", Shown.USEFUL)):
        screen.listed(label, ["one line", "another"], shown)
    screen.command("replay", "fencepost replay store/run")
    screen.show()
    return text.getvalue().splitlines()


@pytest.mark.parametrize(
    ("steps", "labels", "is_cut"),
    [
        (8, "because state debug replay", False),
        (9, "because replay more", False),
        (12, "because debug replay more", True),
        (23, "because state debug replay more", True),
    ],
)
def test_a_failure_keeps_its_most_important_rows_on_one_screen(steps: int, labels: str, is_cut: bool) -> None:
    lines = _failure(steps)
    assert len(lines) <= 30
    assert " ".join(line.split()[0] for line in lines[1:] if line[2] != " ") == labels
    assert any(line.endswith(" ...") for line in lines) == is_cut
    assert sum(line.endswith(" end") for line in _failure(steps, verbose=True)) == steps
