"""The end of every command that tests a program or real servers with several runs: shrink, print, and write --junit."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.harness.cli.commands.common.retest import Retest, store_retests
from fencepost.harness.options.given import VerdictOptions
from fencepost.harness.results.terminal import guarantees, junit, output
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.search.results import Campaign
from fencepost.histories.errors import EXIT_CODES


class Writers(NamedTuple):
    """The functions that write a command's result. They are called after its failures were shrunk.

    data, add_rows, junit_cases: its JSON, its text and its JUnit report.
    retests: the commands that test a fix of each stored failure.
    store_page: writes its page.
    """

    data: Callable[[], Mapping[str, Any]]
    add_rows: Callable[[Screen], None]
    junit_cases: Callable[[], Iterable[junit.JunitCase]]
    retests: Callable[[], Iterable[Retest]] = tuple
    store_page: Callable[[], None] = lambda: None


def end_command(
    command: str,
    conclusion: Conclusion,
    writers: Writers,
    options: VerdictOptions,
    campaign: Campaign | None,
    shrink: Callable[[], None],
    unstored: Iterable[str] = (),
) -> int:
    """Shrink the failures, print the verdict, write --junit, and return the exit code.

    command: the name of the JUnit suite.
    campaign: the one that has performed the runs; None if it did not come to that.
    unstored: why files beside the campaign's could not be stored.
    """
    verdict = conclusion.verdict
    doubt = None if campaign is None else campaign.resume_warning
    doubts = [doubt] if doubt else []
    try:
        if verdict == "invalid" and not (campaign is not None and campaign.interrupted):
            shrink()
    finally:  # whatever becomes of the shrinking, the verdict is told
        store_retests(writers.retests())
        writers.store_page()
        if options.as_json:
            output.print_json({**writers.data(), **({"resume_warning": doubt} if doubt else {})})
        else:
            writers.add_rows(screen := Screen(verbose=options.verbose))
            screen.listed("warning", doubts, style="yellow")
            guarantees.add_rule_table(screen, conclusion.claims)
            screen.show()
        output.warn_unstored([*(campaign.unstored if campaign else ()), *unstored])
        junit.write_junit(
            options.junit,
            command,
            lambda: (case._replace(notes=(*case.notes, *doubts)) for case in writers.junit_cases()),
        )
    return EXIT_CODES[verdict]
