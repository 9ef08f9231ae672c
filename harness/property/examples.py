"""Counts whether the examples of a Hypothesis test have tested anything, so that an empty test cannot pass.

Hypothesis begins with the smallest example, which often tests nothing: no fault, or a single write. Such an example
must not fail a correct system. A test in which every example is like that must fail.

With the pytest plugin, the examples of a test are one `Series` for each subject, and the test fails after the last
example if too many were set aside. Without it, an example that tests nothing is rejected, and Hypothesis fails the test
if it finds no other.

A *subject* is any key for something that the test must exercise, such as "faults". For each example, a fixture calls
`note_tested(subject)` or `defer(subject, why)`. The subject's `Series` counts the first as VALID (`tested`) and the
second as UNKNOWN; `runs` is their sum. The counts are kept in `context`, the plugin's state.
A subject of `require` needs only one example.
"""

import sys
import warnings
from collections import Counter
from collections.abc import Hashable, Mapping, Sequence

from hypothesis import currently_in_test_context, event, reject, settings

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import shared_notes
from fencepost.checkers.core.series import OF_GENERATED_EXAMPLES, Series, is_by_chance
from fencepost.checkers.core.verdict import UNKNOWN, VALID, Verdict
from fencepost.harness.property.context import Examples, FencepostWarning, Requirements, context
from fencepost.harness.property.session import SessionSummary
from fencepost.harness.results.runs.header_rows import HeaderRow
from fencepost.harness.runtime.frameworks.of_hypothesis import after_example, current_example, is_final, test_of
from fencepost.histories.text.escaping import printable

#: If all examples that a test allows have tested nothing, Hypothesis is asked for up to this many more.
_MORE_EXAMPLES = 10
#: Likewise for a requirement, which only one example in three may meet. Hypothesis' health check allows 50.
_MORE_FOR_REQUIREMENTS = 30


def _show_progress() -> None:
    if context.progress is not None and currently_in_test_context():
        context.progress.count(current_example(), settings().max_examples)


def _examples_of(subject: Hashable) -> Examples | None:
    """Return the running Hypothesis test's counts for a subject; None without such a test or without the plugin."""
    if context.examples is None or not currently_in_test_context():
        return None
    _show_progress()
    return context.examples.setdefault(subject, Examples(Series(OF_GENERATED_EXAMPLES, has_margin=True), Counter()))


def note_tested(subject: Hashable) -> None:
    """Count an example that has tested the subject, such as a system with a model."""
    if (examples := _examples_of(subject)) is not None:
        examples.series.add(VALID)


def defer(subject: Hashable, reason: str) -> bool:
    """Set aside an example that did not test the subject, and record the reason.

    Returns False outside Hypothesis. No other example follows then, so the caller must fail.
    """
    if not currently_in_test_context():
        return False
    event(reason)
    if (examples := _examples_of(subject)) is None:
        reject()
    expect(subject, reason)
    # A rejected example does not count against `max_examples`, so a test with few does not fail by bad luck.
    most = settings().max_examples
    if not examples.series.tested and most <= examples.series.runs < most + _MORE_EXAMPLES:
        reject()
    return True


def expect(subject: Hashable, reason: str) -> None:
    """Make the pytest plugin fail the test with this reason, unless enough of its examples test the subject."""
    if (examples := _examples_of(subject)) is not None:
        examples.series.add(UNKNOWN, [Gap(GapKind.IDLE_WORKLOAD, reason)])
        examples.reasons[reason] += 1


def require(reasons: Mapping[Hashable, str | None]) -> bool:
    """Make the test fail unless this or another of its examples or runs exercises each of these subjects.

    reasons: by subject, why this run has not exercised it, or None.
    Returns False without Hypothesis and without the plugin. Nothing follows then, so the caller must fail.
    """
    example, has_plugin = current_example(), context.item is not None
    if example is None and not has_plugin:
        return False
    if not has_plugin and context.required.test is not test_of(example):
        context.required = Requirements(test=test_of(example))
    required = context.required
    for subject, why in reasons.items():
        required.reasons[subject] = why and required.reasons.get(subject, why)
    if example is None or is_final(example):
        return True
    if example is not required.example:
        required.examples += 1
    required.example, most = example, settings().max_examples
    # Without the plugin, only Hypothesis can fail the test: if it has to reject every example.
    if required.unmet and (not has_plugin or most <= required.examples < most + _MORE_FOR_REQUIREMENTS):
        reject()
    return True


def forget_if_example_is_rejected(run: object) -> None:
    """Forget an unread run if `assume` or an error ends its example, which then has no chance to read it."""
    if currently_in_test_context():
        after_example(lambda: None if sys.exception() is None else context.unread.discard(run))


def note_run(verdict: Verdict, claims: Sequence[Claim], header: Sequence[HeaderRow] = ()) -> None:
    """Count a run of a fixture for the summary at the end of the session."""
    context.summary = context.summary or SessionSummary()
    gaps = [gap for claim in claims for gap in claim.gaps]
    tested_nothing = verdict == UNKNOWN and is_by_chance(gaps, (*OF_GENERATED_EXAMPLES, GapKind.FAULT_MISSED))
    context.summary.add(verdict, claims, is_set_aside=tested_nothing and currently_in_test_context(), header=header)
    _show_progress()


def warn_of(notes: Sequence[str]) -> None:
    """Turn a run's notes into warnings. A Hypothesis test gets only the notes that all its runs had, at its end."""
    if currently_in_test_context():
        context.notes = list(notes) if context.notes is None else shared_notes(context.notes, notes)
        return
    for note in notes:
        warnings.warn(printable(note), FencepostWarning, stacklevel=3)


def warn(message: str) -> None:
    """Warn of an argument that has no effect."""
    warnings.warn(printable(message), FencepostWarning, stacklevel=2)
