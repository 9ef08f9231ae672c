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
from fencepost.model.bugs.affected import COMPARED_ON, shipped_zookeeper, unknown_release_note
from fencepost.model.bugs.registry import Stake
from fencepost.model.bugs.released import Flaw

_HEADINGS = {
    True: "With default settings, in a replicated cluster",
    False: "Only with a further setting or feature",
}


def print_flaws(flaws: Sequence[Flaw], release: str, mode: Mode, as_json: bool) -> None:
    """Print the flaws of a release: first those that need no setting, and the worst first."""
    ordered = sorted(flaws, key=lambda flaw: (not flaw.hits_defaults, [*Stake].index(flaw.bug.stake)))
    if as_json:
        print_json([_listed_flaw(flaw) for flaw in ordered])
        return
    page = Printer()
    ensemble = "" if mode == "kraft" else f", ZooKeeper {shipped_zookeeper(release)}"
    page.line(f"A selection of {count(len(flaws), 'known flaw')} of Kafka {release} ({mode}{ensemble})")
    page.line("It is not complete. Kafka's release notes list all that an upgrade fixes.")
    page.line(f"The worst come first. Kafka's branches were last compared on {COMPARED_ON}.")
    if note := unknown_release_note(release):
        page.line(f"{note}.")
    for hits_defaults, group in groupby(ordered, lambda flaw: flaw.hits_defaults):
        page.line((_HEADINGS[hits_defaults], "bold"))
        for flaw in group:
            page.line((f"  {flaw.bug.bug_id}", "bold"), f" ({'; '.join(_remarks(flaw))})", hang=6)
            page.line(f"    {flaw.bug.harm_words}; {flaw.remedy}", hang=4)


def _listed_flaw(flaw: Flaw) -> dict[str, Any]:
    fix = {"ticket": flaw.bug.ticket or None, "fix_merged_on": list(flaw.affected.merged)}
    return {"bug_id": flaw.bug.bug_id, **flaw.to_data(), "by_default": flaw.hits_defaults, **fix}


def _remarks(flaw: Flaw) -> list[str]:
    remarks = [f"evidence: {flaw.affected.evidence}"]
    remarks += ["assumed"] if flaw.affected.is_assumed(flaw.release) else []
    remarks += [f"needs {flaw.bug.preconditions}"] if flaw.bug.preconditions else []
    remarks += [flaw.affected.ticket] if flaw.affected.ticket else []
    remarks += [flaw.affected.merged_words()] if flaw.affected.merged else []
    return remarks + ([] if flaw.is_simulated else ["not simulated"])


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
