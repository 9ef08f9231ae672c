"""Complete specs of runs that show something rare. What a seed generates may change, so a test cannot rely on that."""

from pathlib import Path

from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.store import read_json


def spec_named(name: str) -> RunSpec:
    """Return the spec in `specs/NAME.json`."""
    return spec_from_data(read_json(Path(__file__).with_name("specs") / f"{name}.json"), name)
