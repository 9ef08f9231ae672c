"""Which rows of a result are shown, and how."""

import io

from fencepost.harness.results.terminal.layout import Rank
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.violations import add_details
from fencepost.harness.runtime.text.details import Detail, DetailKind
from fencepost.harness.runtime.text.printer import Printer

LONG = " ".join(["word"] * 30)


def shown(add, verdict="valid", width=80, verbose=False):
    text = io.StringIO()
    screen = Screen(Printer(text, width), verbose)
    screen.heading(verdict.upper())
    add(screen)
    screen.show(verdict)
    return text.getvalue().splitlines()


def ranked(screen):
    screen.listed("low", map(str, range(5)), Rank.DETAIL)
    screen.listed("high", map(str, range(6)), Rank.USEFUL)
    screen.listed("short", ["fits"], Rank.DETAIL)
    screen.listed("hidden", ["by default"], Rank.VERBOSE)


def labels(lines):
    return [line.split()[0] for line in lines[1:] if line[2] != " "]


def test_the_lowest_ranks_are_left_out_whole():
    assert labels(shown(ranked)) == ["high", "short"]
    assert labels(shown(ranked, "invalid")) == ["low", "high", "short"]
    assert labels(shown(ranked, verbose=True)) == ["low", "high", "short", "hidden"]


def test_a_pipe_gets_the_rows_of_80_columns_without_wrapping():
    def add(screen):
        for number in range(4):
            screen.listed(f"row{number}", [LONG], Rank.USEFUL)

    assert labels(shown(add, width=None)) == labels(shown(add)) == ["row0", "row1", "row2"]
    assert (len(shown(add, width=None)), len(shown(add))) == (4, 10)


def test_no_caveat_is_left_out_even_beyond_the_limit():
    def notes(number):
        return shown(lambda screen: screen.caveats("note", [f"<{one}> {LONG}" for one in range(number)]))

    assert [line.endswith(" ...") for line in notes(6)].count(True) == 5
    assert len(notes(6)) <= 10
    assert all(f"<{one}>" in line for one, line in enumerate(notes(12)[1:]))
    assert not any(line.endswith("...") for line in notes(2))


def test_what_is_important_is_not_left_out_silently():
    def add(screen):
        step = screen.listed("because", map(str, range(30)), Rank.IMPORTANT)
        screen.listed("because", ["a remark on that step"], Rank.USEFUL, below=step)

    assert shown(add, "invalid") == ["INVALID", "  more     --verbose shows what is left out"]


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
