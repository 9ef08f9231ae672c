"""Shows which extra runs the executor makes."""

import pytest

from fencepost.harness.judging import extra_runs
from fencepost.harness.spec.run_spec import RunSpec


def watch_extra_runs(monkeypatch: pytest.MonkeyPatch) -> list[RunSpec]:
    """Return a list that gets the spec of each checked extra run from now on."""
    specs, attempt = [], extra_runs.attempt
    monkeypatch.setattr(extra_runs, "attempt", lambda spec, *others: specs.append(spec) or attempt(spec, *others))
    return specs
