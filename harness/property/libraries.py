"""Fails a test if Fencepost's fixtures would rely on private parts of a library that its release has changed."""

import pytest

from fencepost.harness.property.context import context
from fencepost.harness.runtime.frameworks import of_coverage, of_hypothesis, of_mock, of_pytest


def require_known_libraries(fixture: str) -> None:
    """Fail the running test unless this fixture can rely on the libraries that it uses."""
    assert context.item is not None
    changed = {"pytest": of_pytest.changed(context.item), "Hypothesis": of_hypothesis.changed()}
    if fixture == "virtual_cluster":
        changed |= {"Python": of_mock.changed(), "coverage.py": of_coverage.changed()}
    for library, names in changed.items():
        if names:
            pytest.fail(
                f"{fixture} does not work with this release of {library}, in which {names[0]} has changed; "
                f"upgrade Fencepost, or use an earlier {library}",
                pytrace=False,
            )
