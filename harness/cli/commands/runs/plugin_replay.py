"""`fencepost replay` with another plugin or build of Kafka than the run had: it shows whether the failure remains.

That is how a fix is tried. The other code is another model, so the exit code is 0 only if the history is identical.
With a patch of Kafka, it is 0 only if the failure is gone, and nothing else is against VALID.
"""

import shlex
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.plugin_claims import NO_CHANGED_CODE, NO_DIFFERENCE
from fencepost.checkers.core.verdict import VALID
from fencepost.harness.java.kafka_code.choice import KafkaCode, other_build
from fencepost.harness.judging.explanation import explain
from fencepost.harness.judging.replay import with_kept_logs
from fencepost.harness.judging.run import Triage, run_with_triage
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import CHANGED, comparison, stored_spec
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.replay_output import replay_data
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.plugins.plugin import (
    Plugin,
    functions_in,
    other_code,
    plugin_options,
    waived_rules,
)
from fencepost.harness.spec.run_spec import inspected
from fencepost.harness.spec.stored_changes import with_missing_reads
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.histories.errors import EXIT_CODES, InputError
from fencepost.histories.user_rule import require_code

#: With one of these gaps, a rule may have held only because it was not checked to the end.
_CUT_SHORT = (GapKind.CRASH, GapKind.COMMAND_FAILED)


def edits_since(run_directory: Path, plugins: Sequence[Plugin], code: KafkaCode | None) -> list[str]:
    """Return a sentence on each plugin or build whose code the stored run did not have. Raises InputError."""
    report = stored_report(run_directory)
    if report.application is not None:
        raise InputError("--plugin: it is for simulated clients, and this is the run of an application; take it out")
    return other_code(report.plugins, plugins) + other_build(report.kafka_code, code)


def replay_edited(
    run_directory: Path,
    plugins: Sequence[Plugin],
    code: KafkaCode | None,
    as_json: bool,
    verbose: bool,
    home: Path | None,
    inspection: Inspection,
) -> int:
    """Run and check the stored spec with these plugins, print what became of its failure, and return the exit code."""
    edits = edits_since(run_directory, plugins, code)
    spec = stored_spec(run_directory).with_kafka_home(home).with_plugins(plugins).with_kafka_code(code)
    require_code(spec.user_rules, str(run_directory))
    stored_rules = {violation.rule for violation in stored_report(run_directory).violations}
    with ProgressDisplay() as watch:
        result = run_with_triage(inspected(spec, inspection), Triage(), watch=watch)
        # The reads change the history, so they are added only before a failure is called gone.
        if _outcome(stored_rules, result)[0] is False:
            with_reads, notes = with_missing_reads(spec, str(run_directory))
            if notes:
                remark(*notes)
                with_reads = inspected(with_reads, inspection._replace(debug_port=None))
                result = run_with_triage(with_reads, Triage(), watch=watch)
        if code is not None:  # the explanation repeats the run, and must not stop at breakpoints again
            result.spec = replace(result.spec, kafka_code=replace(code, debug_port=None))
        result.spec = inspected(result.spec, Inspection())
        explain(result, watch=watch)
        compared = replace(comparison(run_directory, result.events, watch, result), model=CHANGED, notes=tuple(edits))
    compared = with_kept_logs(compared, run_directory, inspection.log_levels, result.logs)
    remains, outcome = _outcome(stored_rules, result)
    compared = replace(compared, gaps=_new_problems(stored_rules, result, remains))
    is_fixed = (
        remains is False and spec.has_patch and not compared.gaps and not other_code(compared.report.plugins, plugins)
    )
    verdict = VALID if is_fixed else compared.verdict
    if as_json:
        output.print_json(
            replay_data(compared)
            | {"verdict": verdict, "failure_remains": remains, "with_plugins": report_to_data(report_of(result))}
        )
        return EXIT_CODES[verdict]
    screen = Screen(verbose=verbose)
    screen.heading(f"{'; '.join(edits)}{outcome}", style="yellow", hang=2)
    output.add_verdict(screen, report_of(result), shown_by="--verbose shows them")
    history = "identical" if compared.difference is None else f"differs from event {compared.difference} on"
    screen.listed("history", [history])
    screen.listed("note", compared.notes[len(edits) :], style="yellow")
    if compared.logs is not None:
        screen.path("logs", compared.logs)
    if remains is False:
        screen.listed("note", ["other timing alone can hide a failure, so run a campaign too"])
    if functions_in(plugins, "fault") or functions_in(plugins, "workload"):
        screen.listed("note", ["the faults and operations are the stored ones, and were not generated again"])
    engine = spec.abilities.option
    screen.command(
        "store it",
        f"fencepost run{engine} --schedule {shlex.quote(str(run_directory))}{plugin_options(plugins, code)}",
    )
    screen.show()
    return EXIT_CODES[verdict]


def _new_problems(stored_rules: set[str], result: RunResult, remains: bool | None) -> list[Gap]:
    """Return why an identical history is no pass: an added rule can fail on it, or leave it unchecked."""
    rules = dict.fromkeys(violation.rule for violation in violations_of(result.results))
    broken = [Gap(GapKind.NOT_CHECKED, f"{rule} breaks too") for rule in rules if rule not in stored_rules]
    # A correction may restore the baseline. That the failure is gone shows that it was built.
    return [
        *broken,
        *(gap for gap in result.gaps if gap not in (NO_CHANGED_CODE, NO_DIFFERENCE) or remains is not False),
    ]


def _outcome(stored_rules: set[str], result: RunResult) -> tuple[bool | None, str]:
    """Return whether a rule of the stored failure still breaks, or None if that is open, and the headline's end."""
    rules = {violation.rule for violation in violations_of(result.results)}
    if not stored_rules:
        return None, ""
    if rules & stored_rules:
        return True, ": the failure remains"
    if waived := stored_rules.intersection(waived_rules(result.spec.plugins)):
        return None, f": the failure may remain, because the plugin waives {min(waived)}"
    if any(gap.kind.reported in _CUT_SHORT or gap.kind is GapKind.NOT_DETERMINISTIC for gap in result.gaps):
        return None, ": it is not known whether the failure remains"
    return False, ": the failure is gone, but another rule breaks" if rules else ": the failure is gone"
