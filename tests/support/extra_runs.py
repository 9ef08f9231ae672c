"""Shows which extra runs the executor makes."""

import pytest

from fencepost.harness.checked_run import trials
from fencepost.harness.simulation.spec.spec import RunSpec


def extra_runs(monkeypatch: pytest.MonkeyPatch) -> list[RunSpec]:
    """Return a list that gets the spec of each checked extra run from now on."""
    specs, attempt = [], trials.attempt
    monkeypatch.setattr(trials, "attempt", lambda spec, *others: specs.append(spec) or attempt(spec, *others))
    return specs
