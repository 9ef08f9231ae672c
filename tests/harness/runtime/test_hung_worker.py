"""A worker that SIGTERM does not end cannot keep its parent from exiting."""

import multiprocessing
import operator
import os
import signal
from functools import partial

from fencepost.harness.runtime import pool


def test_a_worker_that_ignores_sigterm_is_killed(monkeypatch):
    monkeypatch.setattr(pool, "_CLEANUP_S", 0.1)
    calls = [partial(signal.signal, signal.SIGTERM, signal.SIG_IGN), os.getpid]
    results = pool.Pool(1, operator.call).run(iter(calls))
    next(results)
    pid = next(results).value
    (worker,) = [one for one in multiprocessing.active_children() if one.pid == pid]
    results.close()
    worker.join()
    assert worker.exitcode == -signal.SIGKILL
