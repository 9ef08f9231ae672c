"""The property tests of the documents, pasted into an empty folder and run there with the plugin installed."""

import os
import re
import shutil
from pathlib import Path

import pytest
from suite.documents import DOCS, python_files, words
from suite.locations import ROOT
from suite.plugged_pytest import draw_less, run_pytest

#: Shrinking takes hundreds of runs: `make soak` does it.
SHRINKS = "FENCEPOST_SOAK_EXAMPLES" in os.environ


def paste(folder: Path, source: str, examples: int | None = None) -> tuple[int, str]:
    """Run the source as a test file; its exit code and output. examples: how many, where it does not say so itself."""
    if examples is not None:
        draw_less(folder, max_examples=examples)
    done = run_pytest(folder, source)
    return done.returncode, done.stdout


@pytest.mark.soak
def test_the_readmes_property_test_passes_as_it_is(tmp_path: Path) -> None:
    (source,) = python_files(ROOT / "README.md")
    assert len(source.splitlines()) <= 20
    code, output = paste(tmp_path, source, examples=8)
    assert (code, "1 passed" in output) == (0, True), output


def test_the_readmes_property_test_fails_with_the_bug(tmp_path: Path) -> None:
    (source,) = python_files(ROOT / "README.md")
    page = (ROOT / "README.md").read_text(encoding="utf-8")
    found = re.search(r"With `(bug=\"[\w-]+\")` beside `(brokers=3)` it fails", page)
    assert found is not None
    if not SHRINKS:
        draw_less(tmp_path, phases=["generate"])
    code, output = paste(tmp_path, source.replace(found[2], f"{found[2]}, {found[1]}"))
    assert (code, "1 failed" in output) == (1, True), output
    assert "ClusterFailure: INVALID  NoFencedBrokerInIsr" in output
    if SHRINKS:
        assert len(re.findall(r"^E +fault    ", output, re.MULTILINE)) <= 2
        case = re.search(r"case=FaultsAndWorkload\(.*", output)
        assert case is not None
        assert case[0].count('"f": ') <= 5, "few operations are left; how many depends on what was drawn"
    replay = re.search(r"fencepost replay (\S+)", output)
    assert replay is not None
    assert (tmp_path / replay[1] / "spec.json").is_file()


@pytest.mark.soak
def test_the_how_to_about_property_tests(tmp_path: Path) -> None:
    first, *others = python_files(DOCS / "protocol" / "property-tests.md")
    assert len(others) == 3
    for number, source in enumerate(others):
        (tmp_path / f"test_further_{number}.py").write_text(source, encoding="utf-8")
    code, output = paste(tmp_path, first, examples=8)
    assert code == 0, output
    assert len(re.findall(r"^test_\w+\.py \.+ ", output, re.MULTILINE)) == 4, "each file has tests"


@pytest.mark.soak
def test_the_counter_of_the_how_to_loses_an_update(tmp_path: Path) -> None:
    counter, _ = python_files(DOCS / "histories" / "own-system.md")
    assert len(counter.splitlines()) <= 20
    code, output = paste(tmp_path, counter)
    assert (code, "1 failed" in output) == (1, True), output
    shown = re.search(r"^interleaving = (Interleaving\(.*turns=.*\))$", output, re.MULTILINE)
    assert shown is not None
    assert shown[1].count("Call(") == 3
    assert "but the counter is at" in output


@pytest.mark.soak
def test_the_how_tos_fix_for_the_counter_works(tmp_path: Path) -> None:
    counter, _ = python_files(DOCS / "histories" / "own-system.md")
    fix = "self.value += argument"
    assert f"`{fix}` fixes the bug" in words((DOCS / "histories" / "own-system.md").read_text(encoding="utf-8"))
    fixed = counter.replace("self.value = seen + argument", fix).replace("max_examples=1000", "max_examples=100")
    code, output = paste(tmp_path, fixed)
    assert (code, "1 passed" in output) == (0, True), output


@pytest.mark.soak
def test_the_process_of_the_how_to(tmp_path: Path) -> None:
    for name in ("store.py", "server.py"):
        shutil.copy(ROOT / "examples" / "replicated_store" / name, tmp_path / name)
    _, process = python_files(DOCS / "histories" / "own-system.md")
    code, output = paste(tmp_path, process)
    assert (code, "1 passed" in output) == (0, True), output
