"""The output of `fencepost bugs show` and `fencepost bugs hunt`.

A known bug of Kafka can be switched on in the model; its `guards` are the methods that it overrides. `hunt` does that,
runs campaigns until a rule catches the bug, and may shrink the failure. `BugSearchResult` is the result for one bug.
"""

import shlex
from collections.abc import Callable, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from fencepost.harness.cli.commands.bugs.listing import listed_data
from fencepost.harness.results.terminal.output import MAX_SHOWN, add_commands, print_json, replay_line
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import joined, workers_words
from fencepost.harness.search.campaign import CampaignListener
from fencepost.harness.search.hunt import BugSearchResult, medians
from fencepost.harness.spec.schedules.bug_reproductions import BugReproduction
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS, schedule_settings
from fencepost.histories.text.plurals import count
from fencepost.model.bugs.affected import COMPARED_ON
from fencepost.model.bugs.flaw_runs import Outcome
from fencepost.model.bugs.registry import KnownBug, guards_of

_COLUMNS = ("bug", "mode", "rule", "runs to find", "CPU s")
_SIZES = ("faults", "operations", "nodes")


def bug_data(bug: KnownBug, reproduction: BugReproduction | None) -> dict[str, Any]:
    """Return the JSON of `bugs show`."""
    fails_on_kafka = bug.bug_id in FLAW_STEPS or any(run.outcome is Outcome.SHOWN for run in bug.runs)
    return {
        "bug_id": bug.bug_id,
        "mode": bug.mode,
        "what_went_wrong": bug.what_went_wrong,
        "versions": bug.versions,
        **{name: listed_data(bug)[name] for name in ("releases", "on_zookeeper", "evidence", "harm", "workaround")},
        "ticket": bug.ticket or None,
        "compared_on": COMPARED_ON,
        "found_by": str(bug.origin) if bug.releases.was_released else None,
        "needs": bug.measured_preconditions or None,
        "symptom": bug.symptom,
        "trigger": reproduction and reproduction.trigger,
        "recognised_by": bug.trigger or None,
        "fix": reproduction and reproduction.fix,
        "guards": [guard._asdict() for guard in guards_of(bug)],
        "settings": dict(bug.consumer_config + bug.kafka_config),
        "faults": list(bug.faults),
        "rules": list(bug.rules),
        "also": list(bug.also),
        "source": bug.source,
        "report": f"docs/findings/{bug.report}" if bug.report else None,
        "replay": reproduction and f"fencepost bugs replay {bug.bug_id}",
        "replay_on_kafka": f"fencepost bugs replay {bug.bug_id} --real-kafka" if fails_on_kafka else None,
        "no_schedule": None if bug.rules or fails_on_kafka else bug.no_schedule_words,
        "runs": [asdict(run) for run in bug.runs],
        "schedule_settings": schedule_settings(bug.bug_id) if bug.runs else [],
    }


def print_bug(data: dict[str, Any]) -> None:
    """Print the result of `bug_data` as text."""
    page = Printer()
    page.line((data["bug_id"], "bold"), "" if data["mode"] == "any" else f"  (--mode {data['mode']} only)")
    page.line(f"  {data['what_went_wrong']}")
    for name in ("versions", "needs", "symptom", "trigger", "fix"):
        page.listed(f"{name:<9}", [data[name]] if data[name] else [], 2)
    page.listed("named if ", [data["recognised_by"]] if data["recognised_by"] else [], 2)
    page.listed("avoid    ", [data["workaround"]] if data["workaround"] else [], 2)
    page.listed(
        "code     ", [f"{guard['method']} in {guard['file']}: {guard['decides']}" for guard in data["guards"]], 2
    )
    page.listed("setting  ", [f"{name}={value} (--bug sets it)" for name, value in data["settings"].items()], 2)
    if data["faults"]:
        kinds = ",".join(data["faults"])
        page.listed("faults   ", [f"not in the default campaign; it needs --faults all,{kinds}"], 2)
    also = f"; breaks {joined(data['also'])} too" if data["also"] else ""
    if data["no_schedule"]:
        page.listed("schedule ", [data["no_schedule"]], 2)
    else:
        page.listed("caught by", [joined(data["rules"]) + also if data["rules"] else "only whole Kafka shows it"], 2)
    if data["runs"]:
        settings = [f"its schedule sets {', '.join(data['schedule_settings'])}"] if data["schedule_settings"] else []
        page.listed("measured ", ["; ".join(map(_run_words, data["runs"])), *settings], 2)
    page.listed("source   ", [data["source"]], 2)
    page.listed("report   ", [data["report"]] if data["report"] else [], 2)
    if data["found_by"]:
        page.listed("found by ", [data["found_by"]], 2)
        ticket = data["ticket"] or "none is known"
        page.listed("ticket   ", [f"{ticket}; Kafka's branches were last compared on {data['compared_on']}"], 2)
    if data["replay"]:
        page.command("reproduce", data["replay"], 2)
        page.command("fixed    ", f"{data['replay']} --without", 2)
    if data["replay_on_kafka"]:
        page.command("on Kafka ", data["replay_on_kafka"], 2)


def _run_words(run: dict[str, Any]) -> str:
    timeouts = " with Kafka's timeouts" if run["has_kafka_timeouts"] else ""
    return f"{run['release']}{timeouts}: {run['outcome']}"


def progress_callback(
    watch: ProgressListener, bugs: Sequence[KnownBug], budget_s: float
) -> Callable[[KnownBug], CampaignListener]:
    """Return the function to call when the search for a bug begins. It returns the campaign's progress callback."""
    places = {bug.bug_id: position for position, bug in enumerate(bugs, 1)}

    def searching(bug: KnownBug) -> CampaignListener:
        watch.begin(f"{places[bug.bug_id]}/{len(bugs)} {bug.bug_id}", "runs", limit_s=budget_s)
        return lambda campaign: watch.at(campaign.done, workers_words(campaign.workers))

    return searching


def print_hunted(hunted: Sequence[BugSearchResult], requested: int, interrupted: bool, as_json: bool) -> None:
    """Print the results of `bugs hunt` as a table, or as one JSON object.

    requested: the number of bugs that were requested.
    """
    middle = medians(hunted)
    if as_json:
        print_json({"bugs": [search.to_data() for search in hunted], "medians": middle, "interrupted": interrupted})
        return
    has_shrunk = any(search.shrunk is not None for search in hunted)
    page = Printer()
    _print_table(page, hunted, has_shrunk)
    for hunt in hunted:
        if hunt.bug.needs:
            page.line(f"{hunt.bug.bug_id}: added to the default campaign: {', '.join(hunt.bug.needs)}", hang=4)
    if middle is not None and len(hunted) > 1:
        page.line(f"found {sum(search.rule is not None for search in hunted)} of {count(len(hunted), 'bug')}")
        if has_shrunk:
            more = f"{middle['faults']:g} faults and {middle['operations']:g} operations after shrinking"
        else:
            more = f"in {middle['cpu_seconds']:.1f} s of CPU time"
        page.line(f"median: {middle['runs']:g} runs to find, {more}")
    _print_stored(page, [search.run_directory for search in hunted if search.run_directory is not None])
    if interrupted:
        page.line(f"ended early: interrupted at {len(hunted)} of {count(requested, 'bug')}", style="yellow")


def _print_table(page: Printer, hunted: Sequence[BugSearchResult], has_shrunk: bool) -> None:
    has_several_searches = any(len(search.searches) > 1 for search in hunted)
    columns = list(_COLUMNS)
    if has_several_searches:
        columns.append("each search")
    if has_shrunk:
        columns += _SIZES
    rows = []
    for hunt in hunted:
        without_rule = "interrupted" if hunt.interrupted else "not found"
        row = [hunt.bug.bug_id, hunt.mode, hunt.rule or without_rule, str(hunt.runs), f"{hunt.cpu_seconds:.0f}"]
        if has_several_searches:
            row.append(" ".join(str(runs or "-") for runs in hunt.searches))
        if hunt.shrunk:
            row += [f"{getattr(hunt.shrunk.before, size)} to {getattr(hunt.shrunk.after, size)}" for size in _SIZES]
        elif has_shrunk:
            row += [""] * len(_SIZES)
        rows.append(row)
    page.table(columns, rows)


def _print_stored(page: Printer, directories: Sequence[str]) -> None:
    """Print the commands and the report of each failure; of many, the command that lists them."""
    screen = Screen(page)
    if len(directories) > MAX_SHOWN:
        screen.command("reports", f"fencepost serve {shlex.quote(str(Path(directories[0]).parent))}")
    else:
        for directory in directories:
            add_commands(screen, replay_line(directory), directory, has_failed=True)
    screen.show()
