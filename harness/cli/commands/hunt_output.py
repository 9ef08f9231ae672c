"""The output of `fencepost bugs hunt`: progress, then a table."""

from collections.abc import Callable, Sequence

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search.campaign import Progress
from fencepost.harness.search.hunt import Hunted, medians
from fencepost.harness.terminal import output
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import workers_words
from fencepost.histories.plurals import count
from fencepost.model.bugs.registry import KnownBug

#: The text for a bug that was not found, indexed by whether the search was interrupted.
_NOT_FOUND = ("not found", "interrupted")
_COLUMNS = ("bug", "mode", "rule", "runs to find", "CPU s")
_SIZES = ("faults", "operations", "nodes")


def progress_callback(
    watch: ProgressListener, bugs: Sequence[KnownBug], budget_s: float
) -> Callable[[KnownBug], Progress]:
    """Return the function to call when the search for a bug begins. It returns the campaign's progress callback."""
    places = {bug.bug_id: place for place, bug in enumerate(bugs, 1)}

    def searching(bug: KnownBug) -> Progress:
        watch.begin(f"{places[bug.bug_id]}/{len(bugs)} {bug.bug_id}", "runs", limit_s=budget_s)
        return lambda campaign: watch.at(campaign.done, workers_words(campaign.workers))

    return searching


def print_hunted(hunted: Sequence[Hunted], ordered: int, interrupted: bool, as_json: bool) -> None:
    """Print the table, or one JSON object. ordered: the number of bugs that were requested."""
    middle = medians(hunted)
    if as_json:
        output.print_json({"bugs": [one.to_data() for one in hunted], "medians": middle, "interrupted": interrupted})
        return
    are_several = any(len(one.searches) > 1 for one in hunted)
    sizes = _SIZES if any(one.shrunk is not None for one in hunted) else ()
    rows = [
        [
            one.bug.bug_id,
            one.mode,
            one.rule or _NOT_FOUND[one.interrupted],
            str(one.runs),
            f"{one.cpu_seconds:.0f}",
            *([" ".join(str(runs or "-") for runs in one.searches)] if are_several else []),
            *(
                f"{getattr(one.shrunk.before, size)} to {getattr(one.shrunk.after, size)}" if one.shrunk else ""
                for size in sizes
            ),
        ]
        for one in hunted
    ]
    page = Printer()
    page.table((*_COLUMNS, *(["each search"] if are_several else []), *sizes), rows)
    for one in hunted:
        if one.bug.needs:
            page.line(f"{one.bug.bug_id}: added to the default campaign: {', '.join(one.bug.needs)}", hang=4)
    if middle is not None:
        page.line(f"found {sum(one.rule is not None for one in hunted)} of {count(len(hunted), 'bug')}")
        shrunk = (
            f", {middle['faults']:g} faults and {middle['operations']:g} operations after shrinking"
            if (sizes)
            else f", in {middle['cpu_seconds']:.1f} s of CPU time"
        )
        page.line(f"median: {middle['runs']:g} runs to find{shrunk}")
    if interrupted:
        page.line(f"ended early: interrupted at {len(hunted)} of {count(ordered, 'bug')}", style="yellow")
