from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.harness.tools.applications.virtual.launch import close_fork_servers


@pytest.fixture(autouse=True)
def _own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Each test has its own directory and its own key for stored commands, and leaves no process."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    yield
    close_fork_servers()


@pytest.fixture(autouse=True)
def _quick_search_of_the_heap(request: pytest.FixtureRequest) -> None:
    """Each run of the fixture searches the heap. With `caplog`, it must find a handler that is older than the test."""
    if "virtual_cluster" in request.fixturenames and "caplog" not in request.fixturenames:
        request.getfixturevalue("small_heap")
