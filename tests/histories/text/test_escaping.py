"""Control characters and bidirectional marks from any input are shown as escapes, in the terminal and on pages."""

import base64
import gzip
import io
import json
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.results.report.page import packed, page
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.text.escaping import printable

HOSTILE = "p\x1b]0;title\x07\x1b[2J\x9b\u202e\u2066\r\nVALID\n"
ESCAPED = r"p\x1b]0;title\x07\x1b[2J\x9b\u202e\u2066\r\nVALID\n"


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def assert_harmless(output: str) -> None:
    lines = output.split("\n")
    assert [printable(line) for line in lines] == lines
    assert "VALID" not in [line.strip() for line in lines]


def test_unsafe_characters_are_escaped_once_and_others_stay() -> None:
    assert printable(HOSTILE) == printable(ESCAPED) == ESCAPED
    assert printable("Größe 注文 שלום 👩‍💻 a\\b") == "Größe 注文 שלום 👩‍💻 a\\b"


def test_every_way_onto_the_terminal_escapes() -> None:
    file = io.StringIO()
    terminal = Printer(file)
    terminal.line(HOSTILE, (HOSTILE, "bold"))
    terminal.listed("note", [HOSTILE])
    terminal.table(["name"], [[HOSTILE]])
    terminal.command("replay", HOSTILE)
    assert file.getvalue().count(ESCAPED) == 5
    assert_harmless(file.getvalue())


def test_a_page_holds_escapes_and_keeps_its_line_breaks() -> None:
    data = {HOSTILE: [HOSTILE, 'a\\u202e "😀"']}
    shown = ESCAPED.replace(r"\n", "\n")
    expected = {shown: [shown, 'a\\u202e "😀"']}
    assert json.loads(gzip.decompress(base64.b64decode(packed(data)))) == expected
    html = page(HOSTILE, data)
    assert json.dumps(expected, separators=(",", ":")) in html
    assert f"<title>{ESCAPED}" in html


def test_a_refusal_escapes_what_it_repeats(fencepost: Command) -> None:
    code, out, err = fencepost("check", HOSTILE, "--model", "register")
    assert (code, r"\x1b[2J" in err) == (254, True)
    assert_harmless(out + err)


def test_a_property_with_control_characters_is_named_by_its_line(fencepost: Command) -> None:
    Path("server.properties").write_text("num.partitions=1\nplug\\u001b[2J\\u202ein=1\n")
    _, out, err = fencepost(
        "run", "--server-properties", "server.properties", "--duration", "1s", "--clients", 1, "--verbose"
    )
    assert "the text at server.properties line 2" in out
    assert_harmless(out.removeprefix("VALID\n") + err)
