"""The answers of `fencepost advise` about a change: --planned, and the files of a migration in progress."""

from collections.abc import Collection, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict
from fencepost.harness.cli.commands.advise.output import markdown_lines, print_sections
from fencepost.harness.cli.options import typed_command
from fencepost.harness.judging.run import run
from fencepost.harness.options.cluster_files.described.description import Description, Platform, roles_of
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files
from fencepost.harness.options.configuration_files import named
from fencepost.harness.options.given import DEFAULT_SEED, SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.guarantees import invariant_lines
from fencepost.harness.results.terminal.junit import JunitCase, write_junit
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.spec import release_defaults
from fencepost.harness.tools.advice.planned.change import PlannedChange, planned_change
from fencepost.harness.tools.advice.planned.claims import UNKNOWN_ROLL, FileCheck, conclusion_of, obstacles_of
from fencepost.harness.tools.advice.planned.effects import Effects, StepDowntime
from fencepost.harness.tools.advice.planned.migration_progress import (
    STAGE_WORDS,
    before_migration,
    is_migrating,
    progress_of,
)
from fencepost.harness.tools.advice.planned.migration_rehearsal import MigrationRehearsal, rehearse_migration
from fencepost.harness.tools.advice.planned.rehearsal import Harm, Rehearsal, StepFailure
from fencepost.harness.tools.advice.wording.migration_words import WORDS
from fencepost.harness.tools.advice.wording.words import Section
from fencepost.histories.errors import EXIT_CODES, InputError, StoreError
from fencepost.histories.text.plurals import count
from fencepost.model.procedures.steps import Action, ProcedureStep

_BLOCKED = "writes stop while a broker is down"


def read_change(
    seed: int, options: SimulationOptions, today: Description, paths: Sequence[Path], vouched: Collection[FactName]
) -> PlannedChange:
    """Read the planned files, and compare them with today's. Raises InputError."""
    if not options.files:
        raise InputError("--planned: give today's files too, with --cluster-file")
    if today.platform is Platform.MSK:
        raise InputError(f"--planned: {UNKNOWN_ROLL}; assess the planned files without --planned")
    # A file that both sides have is classified once, so that an edit cannot take it out of the comparison.
    planned = read_cluster_files(paths, options.chart_version, today.chart_files)
    if planned.chart_files & {path.name for path in today.skipped_files.values()}:
        today = read_cluster_files(options.files, options.chart_version, planned.chart_files)
    first = before_migration(today) if is_migrating(today) else today
    run_options = plan_run(seed, options, Purpose.CLUSTER, description=first)
    today.zookeeper_properties = first.zookeeper_properties
    if options.zookeeper_properties and not planned.zookeeper_properties:
        raise InputError("--planned: give ZooKeeper's file with it too, even if that does not change")
    for description in (today, planned):
        if options.kafka_version:
            description.release, description.node_releases = options.kafka_version, {}
    release = release_defaults.release_of(run_options.spec.mode, options.kafka_version, run_options.release)
    spec = release_defaults.with_release_defaults(run_options.spec, release)
    typed = [setting.name for setting in named("--broker-property", options.broker_property)]
    return planned_change(spec, today, planned, typed, vouched)


def print_rehearsal(rehearsal: Rehearsal, options: SimulationOptions, form: str) -> int:
    """Store the run of the first failure, print the answer, and return the exit code."""
    change, effects, conclusion, replay = rehearsal.change, rehearsal.effects, rehearsal.conclusion, None
    writes, doubts = rehearsal.writes, [gap.message for gap in conclusion.gaps]
    of_writes = [*writes.obstacles, *(doubt for doubt in writes.doubts if doubt not in doubts)]
    if rehearsal.failures:
        try:
            replay = output.replay_line(str(store_run(run(rehearsal.failures[0].spec), options.store, name="planned")))
        except StoreError as error:
            output.warn_unstored([str(error)])
    renamed = [f"{name} is {node_id}" for name, node_id in change.roll.ids.items() if name != f"node {node_id}"]
    notes = [
        *change.notes,
        *rehearsal.notes,
        *effects.notes,
        *([f"in the simulation, {', '.join(renamed)}"] if renamed and rehearsal.failures else []),
    ]
    if (first := min(change.steps, default=1)) > 1:
        notes.append(f"the steps before {first} take the simulated cluster to today's stage of the migration")
    lines = [
        *(("why", failure.message) for failure in rehearsal.failures[:1]),
        *(("change", text) for text in change.contradictions),
        *(("unknown", gap) for gap in doubts),
        *(("writes", text) for text in of_writes),
        *(("setting", setting.message) for setting in effects.settings),
    ]
    steps = [
        (f"{number}.", f"{_step_words(change, step)}: {_result(rehearsal, number)}{_downtime_words(effects, number)}")
        for number, step in change.steps.items()
    ]
    sections = [
        Section(_headline(rehearsal, conclusion.verdict), lines=lines),
        Section(
            f"The roll, in {count(rehearsal.runs, 'simulated run')}",
            lines=[
                *steps,
                *(("checked", line) for line in invariant_lines(conclusion.claims)),
                *(("note", note) for note in notes),
            ],
        ),
    ]
    data = {
        "steps": [
            {
                "step": number,
                "action": _step_words(change, step),
                "crashes": rehearsal.crashes.get(number, 0),
                **_downtime_data(effects, number),
            }
            for number, step in change.steps.items()
        ],
        "failures": [
            {"step": failure.step, "harm": str(failure.harm), "crashed": failure.crashed, "message": failure.message}
            for failure in rehearsal.failures
        ],
        "differences": asdict(change.differences),
        "node_ids": change.roll.ids,
        "obstacles": change.contradictions,
        "doubts": doubts,
        "blocked_writes": of_writes,
        "settings": [setting._asdict() for setting in effects.settings],
        "notes": notes,
        "replay": replay,
    }
    code = _answer("planned change", conclusion, sections, data, form, options.junit)
    if replay and form == "text":
        output.print_replay_lines(Printer(), replay, explains=True)
    return code


def _downtime_words(effects: Effects, step: int) -> str:
    if step in effects.downtime:
        return f"; downtime: {effects.downtime[step].words}"
    if step not in effects.controllers:
        return ""
    return "; no further downtime" if min(effects.downtime, default=step) < step else "; no downtime"


def _downtime_data(effects: Effects, step: int) -> dict[str, Any]:
    downtime = effects.downtime.get(step, StepDowntime(0, False, ""))
    was_taken = step in effects.controllers
    return {"downtime_us": downtime.length_us if was_taken else None, "blocks_writes": downtime.blocks_writes}


def _headline(rehearsal: Rehearsal, verdict: Verdict) -> str:
    if (failure := rehearsal.decisive) and failure.harm is Harm.NO_RETURN:
        return f"NOT SAFE: after {_no_return_words(rehearsal.change, failure)}."
    if failure:
        return f"NOT SAFE: at step {failure.step} the cluster {_harm_words(rehearsal.change, failure)}."
    blocked = [_BLOCKED] if rehearsal.writes.obstacles else []
    if verdict == INVALID and blocked and not rehearsal.change.contradictions:
        return f"NOT SAFE: {_BLOCKED}."
    if verdict == INVALID:
        return "NOT SAFE: the planned files do not fit together, or do not fit today's cluster."
    if verdict == UNKNOWN:
        return "UNKNOWN: the change was not fully rehearsed."
    ignored = [setting.name for setting in rehearsal.effects.settings if setting.ignored]
    caveats = [
        *blocked,
        *([f"the change of {some(ignored)} has no effect"] if ignored else []),
        *(f"after {_no_return_words(rehearsal.change, failure)}" for failure in rehearsal.failures[:1]),
    ]
    if caveats:
        return f"PASSED, but {', and '.join(caveats)}."
    return "PASSED: the cluster works and has all its data, also with a crash at each step."


def _no_return_words(change: PlannedChange, failure: StepFailure) -> str:
    step = change.steps[failure.step]
    action = f" ({step.words})" if step.feature else ""
    return f"step {failure.step}{action} the cluster cannot go back to today's files"


def _names(change: PlannedChange, node_ids: Collection[object]) -> list[str]:
    return [name for name, node_id in change.roll.ids.items() if node_id in node_ids]


def _harm_words(change: PlannedChange, failure: StepFailure) -> str:
    harm = "stays down, or a part of it" if failure.harm is Harm.STAYS_DOWN else str(failure.harm)
    if failure.harm is Harm.STAYS_DOWN and (step := change.steps.get(failure.step)) and step.feature:
        harm = f"does not reach that {step.feature}, or stays down"
    return harm if failure.crashed is None else f"{harm}, if {some(_names(change, [failure.crashed]))} crashes"


def _step_words(change: PlannedChange, step: ProcedureStep) -> str:
    if step.feature:
        return step.words
    names = _names(change, step.nodes)
    settings = [] if step.action is Action.STOP else change.roll.changed_settings(names[0])
    return f"{step.action} {some(names)}" + (f" ({some(settings)})" if settings else "")


def _result(rehearsal: Rehearsal, step: int) -> str:
    if harms := [_harm_words(rehearsal.change, failure) for failure in rehearsal.failures if failure.step == step]:
        return "; ".join(harms)
    crashes = rehearsal.crashes.get(step)
    return f"passed with {crashes} {'crash' if crashes == 1 else 'crashes'}" if crashes else "no crash tried"


def _rehearse_rest(
    description: Description,
    of_files: Sequence[FileCheck],
    options: SimulationOptions,
    vouched: Collection[FactName],
    rows: Collection[str],
) -> MigrationRehearsal:
    """Run a migration that is in progress from its beginning, if its files are complete and fit together."""
    if any(check.obstacles or check.doubts for check in of_files):
        notes = [note for check in of_files for note in check.notes]
        return MigrationRehearsal(conclusion_of(of_files), obstacles_of(of_files), notes)
    first = before_migration(description)
    controllers = sum("controller" in roles_of(own) for _, own in description.nodes)
    options = replace(options, mode="migration", kafka_version=None, controllers=controllers)
    spec = plan_run(DEFAULT_SEED, options, Purpose.MIGRATION, description=first).spec
    typed = named("--broker-property", options.broker_property)
    return rehearse_migration(spec, first, of_files, typed, FactName.ALL_READ in vouched, rows)


def print_progress(
    description: Description,
    form: str,
    options: SimulationOptions,
    vouched: Collection[FactName],
    writable_rows: Collection[str] = (),
) -> int:
    """Print each node's step of a migration, and whether the next can succeed. Return the exit code."""
    progress = progress_of(description, vouched)
    conclusion, obstacles, notes, downtime = _rehearse_rest(
        description, progress.checks, options, vouched, writable_rows
    )
    doubts = [gap.message for gap in conclusion.gaps]
    next_step = f"step {progress.next_step} of the migration ({list(WORDS.values())[progress.next_step - 1].does})"
    headline = {
        VALID: f"READY: by the files, {next_step} can succeed.",
        INVALID: f"NOT READY: {next_step} cannot succeed.",
        UNKNOWN: f"UNKNOWN: the files do not show whether {next_step} can succeed.",
    }[conclusion.verdict]
    checks = {
        3: "before step 4, check that the active controller's ZkMigrationState is MIGRATION",
        5: "there is no rollback after this step",
    }
    check = checks.get(progress.next_step, "the controllers must be formatted with the id in ZooKeeper's /cluster/id")
    lines = [
        *(("change", text) for text in obstacles),
        *(("unknown", text) for text in doubts),
        *(
            ("downtime", f"step {step}: {outage.words}")
            for step, outage in downtime.items()
            if step >= progress.next_step
        ),
        *(("note", note) for note in (check, *notes)),
    ]
    nodes = [(f"step {node.stage}", f"{node.name}: {STAGE_WORDS[node.stage]}") for node in progress.nodes]
    data = {
        "ready": conclusion.verdict == VALID,
        "next_step": progress.next_step,
        "nodes": [{"name": node.name, "source": node.source, "step": int(node.stage)} for node in progress.nodes],
        "obstacles": obstacles,
        "doubts": doubts,
        "notes": notes,
    }
    sections = [Section(headline, lines=lines), Section("The last step in each node's file", lines=nodes)]
    return _answer("migration", conclusion, sections, data, form, options.junit)


def _answer(
    name: str, conclusion: Conclusion, sections: Sequence[Section], data: dict[str, Any], form: str, junit: Path | None
) -> int:
    verdict, headline = conclusion.verdict, sections[0].heading
    if form == "json":
        output.print_json({"verdict": verdict, "headline": headline, **data, **conclusion.to_json()})
    elif form == "markdown":
        say(*markdown_lines(sections)[1:])
    else:
        print_sections(Printer(), sections, is_first=True)
    details = (*(text for _, text in sections[0].lines), f"replay: {typed_command()}")
    write_junit(junit, "advise", lambda: [JunitCase(name, verdict, headline, details)])
    return EXIT_CODES[verdict]
