"""The tests of searches start many workers, and a spawned one spends half a second on its imports.

So here they are forked from a server that has done the imports. All other tests spawn them, as the commands do.
"""

import multiprocessing
from typing import Any

import pytest

from fencepost.harness.runtime.pool import Pool


@pytest.fixture(autouse=True)
def _preloaded_workers(monkeypatch: pytest.MonkeyPatch) -> None:
    if "forkserver" not in multiprocessing.get_all_start_methods():
        return
    server, initialise = multiprocessing.get_context("forkserver"), Pool.__init__
    server.set_forkserver_preload(["fencepost.harness.search.soak", "fencepost.harness.search.hunt"])

    def with_server(pool: Pool, *arguments: Any) -> None:
        initialise(pool, *arguments)
        monkeypatch.setattr(pool, "_context", server)

    monkeypatch.setattr(Pool, "__init__", with_server)
