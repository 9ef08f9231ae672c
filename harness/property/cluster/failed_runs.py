"""Where the failing runs of tests are kept: each test has a directory of its own, so that a replay line replays the run
that it was printed for.

A test that runs again in a later session replaces what it kept. So does each smaller example that Hypothesis finds.
What one test keeps besides (a second failure, another attempt) gets a number.
"""

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from hypothesis import currently_in_test_context
from hypothesis.control import current_build_context

from fencepost.harness.property.pytest_plugin import given
from fencepost.harness.report.writing import report_failure
from fencepost.harness.runs.run import RunResult, report, store_run

#: Longer names are cut; a number tells those apart that are then the same.
_LONGEST = 120


def keep(result: RunResult, test: str) -> Path:
    """Store a run of a test. Returns its directory, as `fencepost replay` takes it where pytest was started.

    test: pytest's id, such as `tests/test_orders.py::TestOrders::test_one[seed0]`. Raises StoreError.
    """
    number = _present.number(test, result.digest)
    owner = test if number == 1 else f"{test} run {number}"
    directory = store_run(result, given.folder / given.store, name=_name(owner), test=owner)
    if _present.is_told:
        report_failure(result, report(result))
    return given.store / directory.name


def _name(owner: str) -> str:
    """The module, the class if any, the test and its parameters, as a directory's name."""
    path, _, rest = owner.partition("::")
    module = path.rpartition("/")[2].removesuffix(".py")
    return re.sub(r"[^A-Za-z0-9_.]+", "-", f"{module}-{rest}")[:_LONGEST].strip("-.") or "test"


@dataclass(slots=True)
class _Present:
    """The test under way: which runs it has kept that nothing may replace, by their digests, and in which example."""

    test: str = ""
    example: Any = None
    digests: list[str] = field(default_factory=list)

    @property
    def is_told(self) -> bool:
        """Whether anybody will read of this run: of Hypothesis' examples only the final ones."""
        return self.example is None or _is_final(self.example)

    def number(self, test: str, digest: str) -> int:
        """The how-manieth run of the test this is. Of Hypothesis' examples only the final ones are told to anybody."""
        example = current_build_context() if currently_in_test_context() else None
        is_next = example is not self.example and not (_is_final(example) and _is_final(self.example))
        if test != self.test or is_next:
            self.digests = []
        self.test, self.example = test, example
        if digest not in self.digests:
            self.digests.append(digest)
        return self.digests.index(digest) + 1


def _is_final(example: Any) -> bool:
    return example is not None and example.is_final


_present = _Present()
