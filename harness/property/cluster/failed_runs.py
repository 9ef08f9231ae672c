"""Stores the failing runs of tests. Each test has its own directory, so a printed replay command replays the right run.

A later pytest session replaces the test's run, and so does each smaller example that Hypothesis finds. Further runs of
one test, such as a second failure, get numbered directories.
"""

import re
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hypothesis import currently_in_test_context

from fencepost.harness.judging.explanation import explain
from fencepost.harness.property.context import context
from fencepost.harness.results.report.writing import CheckedRun, write_report
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of, store_run
from fencepost.harness.runtime.frameworks.of_hypothesis import current_example, is_final
from fencepost.histories.errors import FencepostError

if TYPE_CHECKING:
    from fencepost.harness.tools.applications.results.verdict import ApplicationResult

#: Longer directory names are truncated. Names that then collide get a number.
_LONGEST = 120


def store_failed_run(result: RunResult, test: str) -> Path:
    """Store a test's run. Return its directory, relative to where pytest was started.

    test: pytest's id, such as `tests/test_orders.py::TestOrders::test_one[seed0]`. Raises StoreError.
    """
    owner, name = stored_name(test, result.digest)
    if is_shown():
        explain(result)
    directory = store_run(result, context.folder / context.store, name=name, test=owner)
    if is_shown():
        with suppress(FencepostError):  # the test's own failure matters more
            write_report(CheckedRun(directory, report_of(result), result.header, result.events))
    return context.store / directory.name


def stored_name(test: str, digest: str) -> tuple[str, str]:
    """Return the owner of a test's run with this digest, and the name of its directory."""
    number = _current.number(test, digest)
    owner = test if number == 1 else f"{test} run {number}"
    return owner, _name(owner)


def is_shown() -> bool:
    """Return whether the user will see a run that fails now. Hypothesis shows only its final examples."""
    return not currently_in_test_context() or is_final(current_example())


def store_failed_application(result: ApplicationResult, with_records: bool, own_store: Path | str | None) -> str | None:
    """Store the run of the current test's coroutine. Return its directory, or None if it cannot be stored.

    own_store: the store that the test's marker names, if any.
    """
    store = Path(own_store or context.store)
    if context.folder != Path.cwd():
        store = context.folder / store
    result.store(store, _name(context.test), with_records, context.test)
    return result.report.run_directory


def _name(owner: str) -> str:
    """Return a directory name made of the test's module, class, name and parameters."""
    path, _, rest = owner.partition("::")
    module = path.rpartition("/")[2].removesuffix(".py")
    return re.sub(r"[^A-Za-z0-9_.]+", "-", f"{module}-{rest}")[:_LONGEST].strip("-.") or "test"


@dataclass(slots=True)
class _CurrentTest:
    """The running test, its current Hypothesis example, and the digests of its runs that must not be replaced."""

    test: str = ""
    example: Any = None
    digests: list[str] = field(default_factory=list)

    def number(self, test: str, digest: str) -> int:
        """Return the run's number within its test, from 1.

        The count restarts with each Hypothesis example, except between the final examples that the user sees.
        """
        example = current_example()
        # A run that is stored just after its example has failed has no example.
        are_shown = all(either is None or is_final(either) for either in (example, self.example))
        is_next = example is not self.example and not are_shown
        if test != self.test or is_next:
            self.digests = []
        self.test, self.example = test, example
        if digest not in self.digests:
            self.digests.append(digest)
        return self.digests.index(digest) + 1


_current = _CurrentTest()
