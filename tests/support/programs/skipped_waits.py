"""For tests of `--skip-waits`."""

import pytest

from fencepost.harness.tools.applications.skipping.support import library

#: Where the library was built, its self-test must pass too. So that is not asked here.
needs_skipping = pytest.mark.skipif(library() is None, reason="the library of --skip-waits was not built")
