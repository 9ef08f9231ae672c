"""The output about the flaws of a release: those that it has, and those that a campaign as released has met."""

from collections.abc import Callable, Sequence
from itertools import groupby
from typing import Any

from fencepost.harness.results.terminal.output import print_json
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.histories.modes import Mode
from fencepost.histories.text.plurals import count
from fencepost.model.bugs.affected import Evidence, shipped_zookeeper
from fencepost.model.bugs.released import Flaw

_HEADINGS = {
    Evidence.REAL: "Seen on real servers",
    Evidence.SOURCE: "Known from the source or a published fix",
    Evidence.MODEL: "Seen only in the model",
}


def print_flaws(flaws: Sequence[Flaw], release: str, mode: Mode, as_json: bool) -> None:
    """Print the flaws of a release, by their evidence."""
    if as_json:
        print_json([{"bug_id": flaw.bug.bug_id, **flaw.to_data()} for flaw in flaws])
        return
    page = Printer()
    ensemble = "" if mode == "kraft" else f", ZooKeeper {shipped_zookeeper(release)}"
    page.line(f"A selection of {count(len(flaws), 'known flaw')} of Kafka {release} ({mode}{ensemble})")
    page.line("It is not complete. Kafka's release notes list all that an upgrade fixes.")
    for evidence, group in groupby(flaws, lambda flaw: flaw.affected.evidence):
        page.line((_HEADINGS[evidence], "bold"))
        for flaw in group:
            remarks = [f"needs {flaw.bug.condition}"] if flaw.bug.condition else []
            remarks += ["assumed"] if flaw.affected.is_assumed(release) else []
            remarks += [] if flaw.is_simulated else ["not simulated"]
            page.line((f"  {flaw.bug.bug_id}", "bold"), f" ({'; '.join(remarks)})" if remarks else "", hang=6)
            page.line(f"    {flaw.bug.harm_words}; {flaw.remedy}", hang=4)


def flaw_rows(campaign: Campaign, replay_of: Callable[[SeedOutcome], str]) -> list[dict[str, Any]]:
    """Return a row of JSON for each flaw or set of flaws: the unexplained failures, and then the most frequent."""
    causes = sorted(campaign.runs_by_cause, key=lambda cause: (bool(cause), -campaign.runs_by_cause[cause]))
    return [
        {
            "flaws": (first := campaign.first_by_cause[cause]).causes[cause].flaws,
            "runs": campaign.runs_by_cause[cause],
            "rule": first.causes[cause].rule,
            "seed": first.seed,
            "replay": replay_of(first),
        }
        for cause in causes
    ]
