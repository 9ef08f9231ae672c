"""A campaign's summary: a JSON file in the store with its options and each seed's verdict, digest and coverage.

The same campaign replaces its earlier summary. A different campaign over the same seeds gets a new file. So does a
repetition that ended earlier, because it has fewer results.
"""

from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.harness.runs.fingerprint import written_by
from fencepost.histories.errors import InputError
from fencepost.histories.store import read_json, store_summary

if TYPE_CHECKING:
    from fencepost.harness.search.campaign import Campaign, CampaignConfig

#: The value of the summary's `format` field.
FORMAT = 1


def store_campaign(campaign: "Campaign") -> Path:
    """Write the summary of a campaign and return its file. Raises StoreError."""
    config = campaign.config
    name = f"campaign-{config.spec.name.rpartition('-')[0]}-{config.first}-to-{config.first + config.seeds - 1}"
    summary = {
        "format": FORMAT, "written_by": written_by(), "options": options(config), "verdict": campaign.verdict,
        "digest": campaign.digest, "stopped": campaign.stopped,
        "seeds": [
            {"seed": outcome.seed, "verdict": outcome.verdict, "digest": outcome.digest,
             "run_directory": outcome.run_directory, "coverage": outcome.coverage.to_data()}
            for outcome in campaign.sorted_outcomes()
        ],
    }

    def is_earlier(path: Path) -> bool:
        try:
            earlier = read_json(path)
        except InputError:
            return False
        return (isinstance(earlier, dict) and earlier.get("options") == summary["options"]
                and len(earlier.get("seeds", ())) <= len(campaign.outcomes))

    return store_summary(config.store, name, summary, is_earlier)


def options(config: "CampaignConfig") -> dict[str, Any]:
    """Return everything that determines a campaign's results: the spec without its seed, the seeds, and the options."""
    spec = config.spec.to_data()
    del spec["seed"]
    return {
        "first": config.first, "seeds": config.seeds, "until_failure": config.until_failure,
        "sought": list(config.sought), "guided": config.guided, "keep": config.keep,
        "draw_from": config.spec.draw_from, "spec": spec}
