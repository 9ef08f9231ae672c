"""The end of every command that tests a program or real servers with several runs: shrink, print, and write --junit."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.harness.cli.commands.common.retest import Retest, store_retests
from fencepost.harness.results.terminal import guarantees, junit, output
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.run_options.given import VerdictOptions
from fencepost.harness.search.results import Campaign
from fencepost.histories.errors import EXIT_CODES


class Results(NamedTuple):
    """A command's verdict, with the functions that produce its text, its JSON and its JUnit report.

    command: the name of its JUnit suite.
    data, add_rows, junit_cases: its JSON, its text and its JUnit report. They are called after `shrink`.
    campaign: the one that has performed the runs; None if it did not come to that.
    shrink: repeats and shrinks the failures.
    unstored: why files beside the campaign's could not be stored.
    retests: the commands that test a fix of each stored failure.
    store_page: writes the campaign's page.
    """

    command: str
    conclusion: Conclusion
    data: Callable[[], Mapping[str, Any]]
    add_rows: Callable[[Screen], None]
    junit_cases: Callable[[], Iterable[junit.JunitCase]]
    campaign: Campaign | None = None
    shrink: Callable[[], None] = lambda: None
    unstored: Iterable[str | None] = ()
    retests: Callable[[], Iterable[Retest]] = tuple
    store_page: Callable[[], None] = lambda: None


def conclude(results: Results, options: VerdictOptions) -> int:
    """Shrink the failures, print the verdict, write --junit, and return the exit code."""
    campaign, verdict = results.campaign, results.conclusion.verdict
    doubt = None if campaign is None else campaign.resume_warning
    doubts = [doubt] if doubt else []
    try:
        if verdict == "invalid" and not (campaign is not None and campaign.interrupted):
            results.shrink()
    finally:  # whatever becomes of the shrinking, the verdict is told
        store_retests(results.retests())
        results.store_page()
        if options.as_json:
            output.print_json({**results.data(), **({"resume_warning": doubt} if doubt else {})})
        else:
            results.add_rows(screen := Screen(verbose=options.verbose))
            screen.listed("warning", doubts, style="yellow")
            guarantees.add_rule_table(screen, results.conclusion.claims)
            screen.show()
        output.warn_unstored([*(campaign.unstored if campaign else ()), *results.unstored])
        junit.write_junit(
            options.junit,
            results.command,
            lambda: (case._replace(notes=(*case.notes, *doubts)) for case in results.junit_cases()),
        )
    return EXIT_CODES[verdict]
