"""The result of a run that has missed its deadline: UNKNOWN, with its stacks and logs in the store."""

import re
import tempfile
from collections.abc import Mapping
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.histories.text.durations import rough_duration


def overdue_outcome(
    number: int, case: str | None, limit_s: float, files: Mapping[str, str], store: Path
) -> SeedOutcome:
    """Write these texts into a new folder of the store, and return the outcome. `--resume` runs it again."""
    outcome = SeedOutcome(number, "unknown", case=case)
    why, name = f"the run had not ended after {rough_duration(round(limit_s * 1e6))}", re.sub(r"\W", "-", outcome.name)
    try:
        folder = store / Path(tempfile.mkdtemp(prefix=f"overdue-{name[:60]}-", dir=store)).name
        for file, text in files.items():
            (folder / file).write_text(text, "utf-8", "replace")
        why += f"; its stacks and logs are in {folder}"
    except OSError as error:
        outcome.unstored = f"{store}: the stacks and logs cannot be stored: {error.strerror}"
    outcome.gaps = [Gap(GapKind.WORKER_DIED, why)]
    return outcome
