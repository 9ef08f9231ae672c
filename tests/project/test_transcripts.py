"""Every `console` block of the manual prints what its page shows. `python -m docs.transcripts PAGE` renews a page."""

import re
import shlex
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.documents import assert_as_shown
from suite.examples_budget import spread
from suite.locations import ROOT

from docs.transcripts import GUIDED, NEEDING_A_JVM, NOT_RUN, follow

#: Pages, or sections of them, whose commands are quick, and can run in the test's process.
QUICK = {
    "README.md": "Replay a failure",
    "docs/histories/check.md": "",
    "docs/histories/porcupine.md": "",
    "docs/protocol/schedules-and-workloads.md": "Write a schedule",
    "docs/results/verdicts.md": "",
}
SHOWING = [
    page.relative_to(ROOT).as_posix()
    for page in (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md")))
    if "```console" in page.read_text(encoding="utf-8") and page not in NEEDING_A_JVM
]
#: CI follows these whole. The tutorial for services takes minutes of real time, and is left to `make soak`.
IN_CI = [page.relative_to(ROOT).as_posix() for page in GUIDED if page.parent.name != "applications"]
OTHERS = [page for page in SHOWING if page not in IN_CI and QUICK.get(page) != ""]
#: These wait in real time. `make soak` follows two of them, and `make soak-all` all.
WAITING = [page for page in OTHERS if page.startswith("docs/applications/") and "tutorial" not in page]


@pytest.mark.explains
@pytest.mark.parametrize("page", QUICK)
def test_quick_commands_print_what_is_shown(
    page: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def in_this_process(line: str, folder: Path) -> tuple[int, str]:
        monkeypatch.chdir(folder)
        monkeypatch.setenv("COLUMNS", "80")
        code, output, _ = in_process(monkeypatch, capsys)(*shlex.split(line)[1:])
        return code, output

    assert_as_shown(follow(ROOT / page, tmp_path, in_this_process, QUICK[page]))


@pytest.mark.slow
@pytest.mark.parametrize("page", IN_CI)
def test_the_commands_of_a_guided_page_work_in_their_order(page: str, tmp_path: Path) -> None:
    assert_as_shown(follow(ROOT / page, tmp_path))


def test_each_command_of_a_guided_page_is_run_or_has_a_reason(tmp_path: Path) -> None:
    left_out = []
    for number, page in enumerate(GUIDED):
        (folder := tmp_path / str(number)).mkdir()
        run = [step.command for step in follow(page, folder, lambda _command, _folder: (0, ""))]
        blocks = re.findall(r"^```(?:sh|bash|shell)\n(.*?)^```", page.read_text(encoding="utf-8"), re.M | re.S)
        left_out += [line for block in blocks for line in block.splitlines() if line not in run]
    assert {next((start for start in NOT_RUN if line.startswith(start)), line) for line in left_out} == set(NOT_RUN)


@pytest.mark.soak
@pytest.mark.explains
@pytest.mark.parametrize("page", [page for page in OTHERS if page not in WAITING or page in spread(2, WAITING)])
def test_a_page_shows_what_its_commands_print(page: str, tmp_path: Path) -> None:
    assert_as_shown(follow(ROOT / page, tmp_path))
