"""A campaign's summary: a JSON file in the store with its options and each seed's verdict, digest and coverage.

The same campaign replaces its earlier summary. A different campaign over the same seeds gets a new file. So does a
repetition that ended earlier, because it has fewer results.
"""

from functools import partial
from pathlib import Path
from typing import Any

from fencepost.harness.results.report.campaign.summary import FORMAT, Overview
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.spec.plugins.plugin import change_names
from fencepost.histories.errors import InputError
from fencepost.histories.store import read_json, store_summary
from fencepost.histories.streamed_json import StreamedArray
from fencepost.nemesis.generators.selection import ALL

#: A larger summary is never replaced, because it is not read.
_MOST_READ_BYTES = 20_000_000


def store_campaign(campaign: Campaign, overview: Overview | None = None) -> Path:
    """Write the summary of a campaign and return its file. Raises StoreError.

    overview: what the page shows. It is known only after shrinking, so the summary is then written a second time.
    """
    config, bugs = campaign.config, campaign.config.subject.about.bugs
    tested = "-".join([config.name, *bugs, *change_names(config.plugins)])
    name = f"campaign-{tested}-{config.first}-to-{config.first + campaign.seeds - 1}"
    summary = {
        "format": FORMAT,
        "written_by": written_by()._asdict(),
        "options": {**options(config), "seeds": campaign.seeds},
        "verdict": campaign.verdict,
        "digest": campaign.digest,
        "stopped": campaign.stopped,
        "claims": [claim.to_json() for claim in campaign.conclusion().claims],
        **({} if overview is None else {"overview": overview.to_data()}),
        "seeds": StreamedArray(lambda: map(partial(_seed_data, config), campaign.all_outcomes(with_claims=False))),
    }

    def is_earlier(path: Path) -> bool:
        if campaign.summary is not None:
            return path == campaign.summary
        try:
            earlier = read_json(path) if path.stat().st_size <= _MOST_READ_BYTES else None
        except InputError, OSError:
            return False
        return (
            isinstance(earlier, dict)
            and earlier.get("options") == summary["options"]
            and len(earlier.get("seeds", ())) <= campaign.done
        )

    return store_summary(config.store, name, summary, is_earlier)


def _seed_data(config: CampaignConfig, outcome: SeedOutcome) -> dict[str, Any]:
    return {
        "seed": outcome.seed,
        "verdict": outcome.verdict,
        "digest": outcome.digest,
        "run_directory": outcome.run_directory,
        **({} if outcome.case is None else {"case": outcome.case}),
        **({"set_aside": True} if config.sets_aside(outcome) else {}),
        "coverage": outcome.coverage.to_data(),
    }


def options(config: CampaignConfig) -> dict[str, Any]:
    """Return everything that determines a campaign's results: the spec without its seed, the seeds, and the options."""
    about, identity = config.subject.about, config.subject.identity()
    of_subject = {"spec": {"mode": about.mode, "bugs": list(about.bugs)}, "subject": identity}
    return {
        "first": config.first,
        "seeds": config.seeds,
        "until_failure": config.until_failure,
        "sought": list(config.sought),
        **config.subject.options(),
        "keep": config.keep,
        **({"accepted": list(config.accepted)} if config.accepted else {}),
        "draw_from": about.draw_from or ALL,
        **({"spec": identity} if config.is_simulation else of_subject),
    }
