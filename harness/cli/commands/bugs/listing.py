"""The list that `fencepost bugs` prints. Unlike `output`, it needs no checker and no search."""

from collections.abc import Iterable
from dataclasses import asdict
from typing import Any

from rich.text import Text

from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.results import print_json
from fencepost.model.bugs.registry import KnownBug


def print_bugs(bugs: Iterable[KnownBug], as_json: bool) -> None:
    """Print one line for each known bug. A terminal gets as much of it as fits."""
    if as_json:
        print_json(list(map(listed_data, bugs)))
        return
    page, listed = Printer(), list(bugs)
    width = max(len(bug.bug_id) for bug in listed)
    for bug in listed:
        row = f"  {bug.mode:<9}  {bug.summary}"
        room = len(row) if page.width is None else max(page.width - width, 20)
        page.console.print(
            Text.assemble((f"{bug.bug_id:<{width}}", "bold"), row if len(row) <= room else f"{row[: room - 3]}...")
        )
    remark("`fencepost bugs show ID` has a bug's releases, the rules that catch it, and its reproduction")


def listed_data(bug: KnownBug) -> dict[str, Any]:
    """Return the JSON of one bug in the list."""
    data = {name: value for name, value in asdict(bug).items() if name not in ("patches", "trigger")}
    data["evidence"] = bug.releases.evidence if bug.releases.was_released else None
    return data | {"consumer_config": dict(bug.consumer_config), "kafka_config": dict(bug.kafka_config)}
