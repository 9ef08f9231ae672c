"""Every `console` block of the manual prints what its page shows. `python -m docs.transcripts PAGE` renews a page."""

import shlex
from pathlib import Path

import pytest
from command_line import in_process
from documents import assert_as_shown
from examples_budget import spread
from locations import ROOT

from docs.transcripts import follow, in_shell

#: These pages have only quick commands of Fencepost, which run in the test's process.
QUICK = ("README", "check-your-own-history", "find-anomalies", "read-a-failure", "write-a-schedule")
#: These need a JVM. `make conformance` follows them, in the tests of `fencepost real`.
REAL = ("real-clusters", "test-an-existing-cluster", "test-zookeeper")
SHOWING = [
    page
    for page in (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md")))
    if page.stem not in REAL and "```console" in page.read_text(encoding="utf-8")
]
SLOW = [page for page in SHOWING if page.stem not in QUICK and page.parent.name != "tutorial"]
#: `make soak` follows the tutorials and a few other slow pages, and `make soak-all` all of them.
PAGES = [
    pytest.param(page, id=page.stem, marks=[] if page.stem in QUICK else [pytest.mark.soak])
    for page in SHOWING
    if page not in SLOW or page in spread(3, SLOW)
]


@pytest.mark.explains
@pytest.mark.parametrize("page", PAGES)
def test_a_page_shows_what_its_commands_print(
    page: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def in_this_process(line: str, folder: Path) -> tuple[int, str]:
        monkeypatch.chdir(folder)
        monkeypatch.setenv("COLUMNS", "80")
        code, output, _ = in_process(monkeypatch, capsys)(*shlex.split(line)[1:])
        return code, output

    assert_as_shown(follow(page, tmp_path, in_this_process if page.stem in QUICK else in_shell))
