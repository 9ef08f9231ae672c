"""Without `fork`, a measurement runs in the caller's process, and must leave it as it was."""

import gc

from fencepost.harness.tools.advice.compare import comparison


def test_garbage_is_collected_again_after_a_migration(monkeypatch):
    monkeypatch.setattr(comparison, "CAN_FORK", False)
    assert comparison.measure(comparison.WorkItem("migration", 5, ("migration",), seed=1))
    assert gc.isenabled()
