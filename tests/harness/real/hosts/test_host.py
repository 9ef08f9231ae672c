"""A host without namespaces."""

import sys
import threading
import time
from pathlib import Path

import pytest

from fencepost.harness.real.hosts.host import Host
from fencepost.harness.real.network.loopback import LoopbackEndpoint


@pytest.mark.slow
def test_a_server_outlives_the_thread_that_has_started_it(tmp_path: Path) -> None:
    host = Host(LoopbackEndpoint(1), tmp_path)

    def start() -> None:
        host.start([sys.executable, "-uc", "import time; print('up'); time.sleep(600)"])
        while "up" not in host.log_text() and host.is_running:
            time.sleep(0.01)

    thread = threading.Thread(target=start)
    thread.start()
    thread.join()
    try:
        time.sleep(0.5)
        assert host.is_running
    finally:
        host.kill()
