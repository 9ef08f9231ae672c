"""The output of `fencepost bugs` and `fencepost bugs show`."""

from collections.abc import Iterable
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from fencepost.harness.terminal.output import print_json
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import joined
from fencepost.model.bugs.registry import KnownBug, guards_of

if TYPE_CHECKING:
    from fencepost.harness.schedules.bug_reproductions import BugReproduction


def print_bugs(bugs: Iterable[KnownBug], as_json: bool) -> None:
    """Print the list of known bugs."""
    if as_json:
        print_json(
            [
                {
                    **{name: value for name, value in asdict(bug).items() if name != "patches"},
                    "consumer_config": dict(bug.consumer_config),
                    "kafka_config": dict(bug.kafka_config),
                }
                for bug in bugs
            ]
        )
        return
    page = Printer()
    for bug in bugs:
        also = f"; breaks {joined(bug.also)} too" if bug.also else ""
        page.line((f"{bug.bug_id}", "bold"), f"  ({bug.mode})  caught by {joined(bug.rules)}{also}", hang=4)
        page.line(f"    {bug.what_went_wrong}")
        page.line(f"    {bug.source}", style="dim")


def bug_data(bug: KnownBug, reproduction: "BugReproduction") -> dict[str, Any]:
    """Return the JSON of `bugs show`."""
    return {
        "bug_id": bug.bug_id,
        "mode": bug.mode,
        "what_went_wrong": bug.what_went_wrong,
        "versions": reproduction.versions,
        "trigger": reproduction.trigger,
        "fix": reproduction.fix,
        "guards": [guard._asdict() for guard in guards_of(bug)],
        "settings": dict(bug.consumer_config + bug.kafka_config),
        "faults": list(bug.faults),
        "rules": list(bug.rules),
        "also": list(bug.also),
        "source": bug.source,
        "replay": f"fencepost bugs replay {bug.bug_id}",
    }


def print_bug(data: dict[str, Any]) -> None:
    """Print the result of `bug_data` as text."""
    page = Printer()
    page.line((data["bug_id"], "bold"), "" if data["mode"] == "any" else f"  (--mode {data['mode']} only)")
    page.line(f"  {data['what_went_wrong']}")
    for name in ("versions", "trigger", "fix"):
        page.listed(f"{name:<9}", [data[name]], 2)
    page.listed("code     ", [f"{one['method']} in {one['file']}: {one['decides']}" for one in data["guards"]], 2)
    page.listed("setting  ", [f"{name}={value} (--bug sets it)" for name, value in data["settings"].items()], 2)
    if data["faults"]:
        kinds = ",".join(data["faults"])
        page.listed("faults   ", [f"not in the default campaign; it needs --faults all,{kinds}"], 2)
    also = f"; breaks {joined(data['also'])} too" if data["also"] else ""
    page.listed("caught by", [joined(data["rules"]) + also], 2)
    page.listed("source   ", [data["source"]], 2)
    page.command("reproduce", data["replay"], 2)
    page.command("fixed    ", f"{data['replay']} --without", 2)
