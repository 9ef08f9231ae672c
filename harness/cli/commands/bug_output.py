"""What `fencepost bugs show` prints: the story of one known bug."""

from typing import TYPE_CHECKING, Any

from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import joined
from fencepost.model.bugs.guards import guards_of
from fencepost.model.bugs.registry import KnownBug

if TYPE_CHECKING:
    from fencepost.harness.schedules.bug_reproductions import BugReproduction


def bug_data(bug: KnownBug, reproduction: "BugReproduction") -> dict[str, Any]:
    """All that is known of a bug, as plain data."""
    return {
        "bug_id": bug.bug_id, "mode": bug.mode, "what_went_wrong": bug.what_went_wrong,
        "versions": reproduction.versions, "trigger": reproduction.trigger, "fix": reproduction.fix,
        "guards": [guard._asdict() for guard in guards_of(bug)],
        "settings": dict(bug.consumer_config + bug.kafka_config),
        "rules": list(bug.rules), "also": list(bug.also), "source": bug.source,
        "replay": f"fencepost bugs replay {bug.bug_id}"}


def print_bug(data: dict[str, Any]) -> None:
    """The story in words."""
    page = Printer()
    page.line((data["bug_id"], "bold"), "" if data["mode"] == "any" else f"  (--mode {data['mode']} only)")
    page.line(f"  {data['what_went_wrong']}")
    for name in ("versions", "trigger", "fix"):
        page.listed(f"{name:<9}", [data[name]], 2)
    page.listed("guard    ", [f"{one['method']} in {one['file']}: {one['decides']}" for one in data["guards"]], 2)
    page.listed("setting  ", [f"{name}={value}" for name, value in data["settings"].items()], 2)
    also = f"; breaks {joined(data['also'])} too" if data["also"] else ""
    page.listed("caught by", [joined(data["rules"]) + also], 2)
    page.listed("source   ", [data["source"]], 2)
    page.command("see it   ", data["replay"], 2)
    page.command("without  ", f"{data['replay']} --without", 2)
