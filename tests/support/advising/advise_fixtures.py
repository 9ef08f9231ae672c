"""The command `advise`, cut down to the rows that a test is about."""

from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from advising.advice_clusters import Advise, cluster
from fencepost.checkers.core.decision import Evidence
from fencepost.harness.tools.advice.assessing import assessment, improvements
from fencepost.harness.tools.advice.assessing.changes import possible_changes
from fencepost.harness.tools.advice.cluster.layout import Layout
from fencepost.harness.tools.advice.failures import simulator
from fencepost.harness.tools.advice.failures.scenarios import FailureScenario, scenarios
from fencepost.harness.tools.advice.results.outcome import FailureOutcome


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """The `fencepost` command."""
    return in_process(monkeypatch, capsys)


@pytest.fixture
def advise_files(command: Command, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Advise:
    """The command with the key scenarios of some rows. Random runs are stubs."""

    def call(rows: str, *options: object, changes: bool = False) -> tuple[int, str, str]:
        def some(layout: Layout, only_key: bool = False) -> dict[str, list[FailureScenario]]:
            return {name: listed for name, listed in scenarios(layout, True).items() if name in rows.split(",")}

        for module in (assessment, improvements):
            monkeypatch.setattr(module, "scenarios", some)
        monkeypatch.setattr(improvements, "possible_changes", possible_changes if changes else lambda *_: [])
        if "random" not in rows:
            monkeypatch.setattr(simulator, "check_run", lambda _: FailureOutcome(Evidence({"runs": 1})))
        usual = {"--jobs": 1, "--runs": 1, "--budget": 0, "--store": tmp_path / "store"}
        return command("advise", *(f"{flag}={value}" for flag, value in usual.items() if flag not in options), *options)

    return call


@pytest.fixture
def advise(advise_files: Advise, tmp_path: Path) -> Advise:
    """The same, on a broker's file with these properties."""

    def call(rows: str, *options: object, changes: bool = False, **properties: str) -> tuple[int, str, str]:
        properties = {"log_dirs": "/var/lib/kafka", **properties}
        path = tmp_path / "server.properties"
        path.write_text("".join(f"{name}={value}\n" for name, value in cluster(**properties).properties.items()))
        return advise_files(rows, "--server-properties", path, *options, changes=changes)

    return call
