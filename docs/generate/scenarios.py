"""Generates `scenarios.md`."""

from docs.generate.markdown import page, table
from fencepost.harness.application.scenarios import SCENARIOS


def render() -> str:
    rows = [(f"`{name}`", one.description, one.needs, str(one.instances)) for name, one in SCENARIOS.items()]
    return page(
        "Scenarios",
        "A scenario is a named schedule that waits for a step of [your application]"
        "(../how-to/test-your-application.md#choose-the-faults). Give it to `exec --schedule`, or to `inject`.",
        table(("Scenario", "What happens", "The application must", "Instances"), rows),
    )
