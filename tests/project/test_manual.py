"""The manual as a whole: its navigation, and the tools that test and draw it."""

import re
from pathlib import Path
from xml.etree import ElementTree

import pytest
from inventory import file_keys
from suite.locations import ROOT

from docs import build_site
from docs.generate.markdown import from_docstring
from docs.recording import svg_of
from docs.take_pictures import RECORDED, RECORDING
from docs.transcripts import Step, follow, in_shell, renew
from fencepost.checkers.core.gaps import GapKind

PAGES = sorted((ROOT / "docs").rglob("*.md"))


def test_the_first_page_lists_every_page_once() -> None:
    first, *sections = build_site.navigation()
    pages = [page for section in sections for listed in section.values() for page in listed]
    listed = [path for page in (first, *pages) for path in page.values()]
    assert sorted(path for path in listed if not path.startswith("repository/")) == sorted(
        build_site.place_of(page).as_posix() for page in PAGES
    )


def test_one_page_has_every_key_of_the_deployment_file() -> None:
    page = (ROOT / "docs" / "reference" / "fencepost-toml.md").read_text(encoding="utf-8")
    assert [key for keys in file_keys().values() for key in keys if not re.search(rf"`{key}`|`\[{key}\.", page)] == []


def test_every_command_of_a_page_shows_its_output() -> None:
    for page in (ROOT / "README.md", *PAGES):
        silent = re.findall(r"^\$ (?!cd )((?:.*\\\n)*.*[^\\\n])\n(?=\$ |```)", page.read_text(encoding="utf-8"), re.M)
        assert silent == [], page


@pytest.mark.parametrize(
    ("command", "shown", "code", "is_as_shown"),
    [
        ("fencepost run", "INVALID  Rule\n  at 1.5 s, 3 records\n", 1, True),
        ("fencepost run", "INVALID ... 3 records\n", 1, True),
        ("fencepost run", "INVALID ...\n", 0, False),
        ("fencepost run", "VALID ...\n", 0, False),
        ("fencepost run", "INVALID  Rule\n", 1, False),
        ("fencepost run", "INVALID ... 4 records\n", 1, False),
        ("fencepost exec", "INVALID ... 4 records\n", 1, True),
        ("fencepost exec", "INVALID ... 3 writes\n", 1, False),
        ("fencepost run", "...\n", 254, False),
    ],
)
def test_what_counts_as_the_shown_output(command: str, shown: str, code: int, is_as_shown: bool) -> None:
    assert Step(command, shown, (0, 0), code, "INVALID  Rule at 1.5 s,\n3 records\n").is_as_shown == is_as_shown


@pytest.mark.parametrize(
    ("output", "is_as_shown"),
    [
        ("VALID: 2 runs, 1,200 elections; instance 1 stopped", True),
        ("VALID: 2 runs, 1 election; instance 0 stopped", True),
        ("VALID: 2 runs, 0 elections; instance 1 stopped", False),
        ("VALID: 1 run, 9 elections; instance 1 stopped", False),
        ("VALID: 2 runs, not tried; instance 1 stopped", False),
    ],
)
def test_runs_in_real_time_may_have_other_counts_but_must_show_the_same(output: str, is_as_shown: bool) -> None:
    shown = "VALID: 2 runs, 9 elections; instance 1 stopped\n"
    assert Step("fencepost exec --runs 2", shown, (0, 0), 0, output).is_as_shown == is_as_shown
    assert not Step("fencepost campaign --runs 2", shown, (0, 0), 0, output).is_as_shown


def test_the_time_that_a_deterministic_command_took_may_differ() -> None:
    assert Step("fencepost campaign", "2 seeds in 0:17\n", (0, 0), 0, "2 seeds in 1:06").is_as_shown


def test_a_labelled_line_is_renewed_but_a_verdict_is_not(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    block = "```console\n$ printf 'VALID: 3 runs\\n  one  held for a\\n  two  held\\n'\n{}  ...\n```\n"
    page.write_text(block.format("VALID: 3 runs\n  one  held for b\n       and c\n  gone  held\n"))
    assert renew(page)
    assert page.read_text() == block.format("VALID: 3 runs\n  one  held for a\n")
    page.write_text(block.format("INVALID: 3 runs\n"))
    assert not renew(page)


@pytest.mark.parametrize(("shown", "is_as_shown"), [("VALID ...\n", False), ("VALID ... not tried ...\n", True)])
def test_an_omission_may_not_hide_what_was_not_tried(shown: str, is_as_shown: bool) -> None:
    assert (
        Step("fencepost run", shown, (0, 0), 0, "VALID\n fencing not\n tried: no failover").is_as_shown == is_as_shown
    )


def test_a_command_gets_no_variable_of_the_test_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONHASHSEED", "0")
    assert in_shell('echo "[$PYTHONHASHSEED$PYTEST_CURRENT_TEST]"', tmp_path) == (0, "[]\n")


def test_an_example_that_no_longer_shows_anything_is_not_renewed(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    text = "```console\n$ echo 0 elections\n9 elections\n```\n"
    page.write_text(text)
    assert not renew(page)
    assert page.read_text() == text


def test_a_page_writes_and_changes_files_and_gets_its_output(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    files = "Save `a.txt`:\n\n```text\none\n2\n```\n\nIn `a.txt`:\n\n```diff\n one\n-2\n+3\n```\n\n"
    page.write_text(files + "```console\n$ cat a.txt\n$ cat a.txt\n... 7\n```\n")
    assert [step.is_as_shown for step in follow(page, tmp_path)] == [False, False]
    assert renew(page)
    assert page.read_text() == files + "```console\n$ cat a.txt\none\n3\n$ cat a.txt\n... 3\n```\n"
    page.write_text(files + "```console\n$ cat a.txt\nother words\n```\n")
    assert not renew(page)


def test_the_recording_keeps_text_and_colours() -> None:
    picture = ElementTree.fromstring(svg_of([("echo '<a>'", "\x1b[31mINVALID\x1b[0m  a & b\n")]))
    lines = picture.findall("{*}text")
    assert ["".join(line.itertext()) for line in lines] == ["$ echo '<a>'", "INVALID  a & b", ""]
    assert ["fill" in span.attrib for span in lines[1]] == [True, False]


def test_the_index_of_examples_shows_the_command_that_was_recorded() -> None:
    assert RECORDED[0] in (ROOT / "examples" / "README.md").read_text(encoding="utf-8")
    picture = ElementTree.parse(ROOT / "docs" / "pictures" / RECORDING)
    text = "\n".join("".join(line.itertext()) for line in picture.findall("{*}text"))
    assert [command for command in RECORDED if command not in text] == []


def test_the_arguments_of_a_docstring_become_a_list() -> None:
    docstring = "Run.\n\n    seed: a number. a, b: two\n    names.\n    Raises InputError.\n    "
    assert from_docstring(docstring) == "Run.\n\n- `seed`: a number.\n- `a`, `b`: two\nnames.\n\nRaises InputError."


def test_the_page_about_unknown_has_each_kind_of_gap_and_quotes_real_messages() -> None:
    verdicts = (ROOT / "docs" / "results" / "verdicts.md").read_text(encoding="utf-8")
    page = verdicts.partition("\n## Why a run is UNKNOWN\n")[2].partition("\n## ")[0]
    assert set(re.findall(r"^### `([\w-]+)`", page, re.M)) == {kind.reported for kind in GapKind}
    source = "".join(path.read_text("utf-8") for top in ("checkers", "harness") for path in (ROOT / top).rglob("*.py"))
    assert [quote for quote in re.findall(r'"([^"]+)"', page) if quote not in source] == []
