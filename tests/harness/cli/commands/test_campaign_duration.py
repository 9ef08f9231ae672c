"""A campaign says at its start how long it will take."""

from pathlib import Path

import pytest

from fencepost import RunSpec
from fencepost.harness.cli.commands.campaign.output import announce_duration
from fencepost.harness.search.results import UNLIMITED, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds

MODEL = RunSpec(seed=1)
WHOLE = MODEL.on_whole_kafka("4.4.0")


@pytest.mark.parametrize(
    ("spec", "seeds", "limit_s", "words"),
    [
        (WHOLE, 120, None, "120 runs of whole Kafka will take about 70 minutes with 2 jobs"),
        (MODEL, 600, None, "600 runs will take about 10 minutes with 2 jobs"),
        (WHOLE, UNLIMITED, 600, "the campaign will take 10:00, which is its --time-limit"),
        (MODEL, 4, None, ""),
        (MODEL, UNLIMITED, 5, ""),
    ],
)
def test_a_long_campaign_is_announced_in_a_pipe(
    capsys: pytest.CaptureFixture[str], spec: RunSpec, seeds: int, limit_s: int | None, words: str
) -> None:
    config = CampaignConfig(SimulatedSeeds(spec), 0, seeds, 2, Path("store"), time_limit_s=limit_s)
    announce_duration(config)
    assert capsys.readouterr().err.removeprefix("fencepost: ").partition(";")[0].strip() == words
