"""The output of `campaign` and `soak`: progress, the verdict, the failures by rule, and what to try next.

This module only presents the `SeedOutcome` of each run on the terminal.

A campaign may also test a user's program or real servers instead of the simulated clients. With `--bug`, the
*sought* rules are those that must catch that bug.
"""

import math
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from fencepost.checkers.core.gaps import OF_PLUGINS, GapKind
from fencepost.checkers.core.plugin_claims import waived_words
from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.campaign.broken_rules import (
    add_breaches_as_released,
    add_broken_guarantees,
    harm_words,
    known_flaw_lines,
)
from fencepost.harness.cli.commands.common import shrink_output
from fencepost.harness.cli.options import (
    typed_command,
    typed_options,
)
from fencepost.harness.judging.shrinking.shrinker import Shrunk
from fencepost.harness.options.option_effects import missing_faults, with_missing_faults
from fencepost.harness.results.analysis.baseline.words import waiver_advice, worse_by_rule
from fencepost.harness.results.analysis.coverage import checked_words, coverage_words
from fencepost.harness.results.analysis.flaw_lines import change_lines, damage_lines
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.analysis.skips import skip_counts
from fencepost.harness.results.terminal import guarantees, output, totals
from fencepost.harness.results.terminal.baseline import add_comparison
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.terminal.own_failure import add_own_failure, has_crashed, is_all_generated
from fencepost.harness.results.terminal.screen import COLUMNS, SCREEN_LINES, Screen, Shown
from fencepost.harness.results.terminal.summary import Summary
from fencepost.harness.results.terminal.violations import add_details
from fencepost.harness.results.violations.order import lowest_first, rules
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import joined, workers_words
from fencepost.harness.search.cases import Round
from fencepost.harness.search.outcome import ReasonKind, SeedOutcome
from fencepost.harness.search.results import UNLIMITED, Campaign, CampaignConfig
from fencepost.harness.search.sweep.subject import grid_of
from fencepost.harness.search.untested import possible_faults, untested
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.harness.spec.run_spec import GENERATED_DURATION_US, SHARE, TIERED, TRANSACTIONS, names_own_workload
from fencepost.histories.text.durations import clock, duration
from fencepost.histories.text.plurals import count
from fencepost.nemesis.generators.selection import ALL

#: The options to repeat in the command that reruns a seed. Mode, bugs and faults come from the spec.
_RUN_OPTIONS = (
    *(option.name for option in (shared.PLUGIN, *shared.KAFKA_CODE, *shared.REAL_KAFKA)),
    *(option.name for option in shared.SIMULATED_CLUSTER if option.name != "mode"),
    *("duration", "fault", "schedule", "no_excuses", "workload_kind", "transaction_version", "as_released"),
)
#: How many failing seeds are listed for each rule.
MAX_SEEDS = 10
#: In JUnit XML, the valid seeds beyond this number are one case.
_MOST_VALID_CASES = 5000
#: The CPU-seconds of a default seed on each engine. docs/reference/figures.md has the measurements.
_MODEL_SEED_S, _WHOLE_KAFKA_SEED_S = 2, 70
#: In a pipe, a campaign is announced if it is expected to take so many seconds.
_ANNOUNCED_S = 120
#: The room for a further failure: its rule, its message and its command.
_LINES_OF_FAILURE = 4
#: For each mode, a bug that a campaign catches within its first seeds.
_EXAMPLES = {
    "kraft": "--bug KAFKA-1211",
    "zk": "--mode zk --bug ZOMBIE-CTRL",
    "migration": "--mode migration --bug KAFKA-15010",
}


def announce_duration(config: CampaignConfig) -> None:
    """Say on stderr how long the seeds will take. In a pipe, a short campaign says nothing."""
    expected = expected_seconds(config)
    if expected is None or not (sys.stderr.isatty() or min(expected, config.time_limit_s or expected) >= _ANNOUNCED_S):
        return
    if config.time_limit_s is not None and config.time_limit_s <= expected:
        remark(f"the campaign will take {clock(config.time_limit_s)}, which is its --time-limit")
        return
    runs = count(config.seeds, "run") + (" of whole Kafka" if config.spec.abilities.has_real_servers else "")
    length = count(round(expected / 60), "minute") if expected >= _ANNOUNCED_S else count(math.ceil(expected), "second")
    until = ", unless one fails first" if config.until_failure else ""
    remark(f"{runs} will take about {length} with {count(config.jobs, 'job')}{until}; see --runs and --time-limit")


def expected_seconds(config: CampaignConfig) -> float | None:
    """Return the wall-clock time of the seeds, without shrinking. A sweep has no seeds, and None."""
    if not config.seeds:
        return None
    spec = config.spec
    cost_s = _WHOLE_KAFKA_SEED_S if spec.abilities.has_real_servers else _MODEL_SEED_S
    # A procedure's duration is only its limit.
    length = 1 if spec.procedure else spec.duration_us / GENERATED_DURATION_US
    rounds = math.inf if config.seeds == UNLIMITED else math.ceil(config.seeds / config.jobs)
    return rounds * cost_s * (1 + length) / 2  # about half of a run is its start and its recovery


def progress_callback(watch: ProgressListener, what: str, config: CampaignConfig) -> Callable[[Campaign], None]:
    """Return the function that updates a campaign's progress line, and prints new failures at once."""
    of_seeds = (what, "runs", config.seeds if config.time_limit_s is None else None, config.time_limit_s)
    shown: Round | None = None
    done_before = resumed_before = 0
    # A sweep of failovers is a single round, which has the whole time limit.
    limit_s = config.time_limit_s if config.is_simulation else None
    has_only_seeds = config.is_simulation and bool(config.seeds)
    if has_only_seeds:
        watch.begin(*of_seeds)

    def show(campaign: Campaign) -> None:
        nonlocal shown, done_before, resumed_before
        while campaign.announcements:
            with watch.paused():
                # Unlike a result, this is only read by people, so it is also wrapped in the log of a CI job.
                printer = Printer(sys.stderr)
                printer.width = printer.width or COLUMNS
                printer.line(f"fencepost: {campaign.announcements.pop(0)}", hang=2)
        if not has_only_seeds and campaign.round is not None and campaign.round is not shown:
            shown, done_before, resumed_before = campaign.round, campaign.done, campaign.resumed
            size = shown.size if limit_s is None else None
            watch.begin(*(of_seeds if shown.title is None else (shown.title, "cases", size, limit_s)))
        set_aside, accepted = campaign.series.set_aside.total(), campaign.series.accepted_flaws
        counts = ("invalid", campaign.count("invalid")), ("unknown", campaign.count("unknown") - set_aside)
        others = ("accepted", accepted), ("not counted", set_aside - accepted)
        words = [f"{name} {number}" for name, number in (*counts, *others) if number]
        also = "   ".join(filter(None, (workers_words(campaign.workers), *words)))
        watch.at(campaign.done + campaign.waiting - done_before, also, campaign.resumed - resumed_before)

    return show


def summary_of(campaign: Campaign) -> Summary:
    """Return the summary of the runs that count. Those that were set aside have tested nothing."""
    series = campaign.series
    runs = campaign.done - min(campaign.count("unknown"), series.set_aside.total() - series.accepted_flaws)
    return Summary(campaign.conclusion().claims, runs, campaign.losses_by_design.elements())


def _layout_of(campaign: Campaign) -> Verdict:
    """Return the verdict whose layout the campaign gets. After Ctrl-C, the runs so far are shown as passed ones are."""
    is_only_interrupted = campaign.interrupted and 0 < campaign.done == campaign.count("valid")
    return "valid" if is_only_interrupted and campaign.verdict == "unknown" else campaign.verdict


def print_campaign(
    campaign: Campaign,
    verbose: bool = False,
    warnings: Sequence[str] = (),
    shrunk: Mapping[str, Shrunk] | None = None,
    has_written_faults: bool = False,
) -> None:
    """Print the verdict, the failures, the details, and what to try next.

    warnings: about the user's settings that had no effect.
    shrunk: the minimal failure of each rule.
    """
    screen, cluster = Screen(verbose=verbose), campaign.cluster
    smallest = shrink_output.failures_of(shrunk or {})
    notes = [*cluster.surprises, *(f"in every run: {note}" for note in campaign.common_notes)]
    add_verdict(screen, campaign, smallest, notes, warnings)
    if campaign.verdict == "invalid":
        screen.fit(SCREEN_LINES + _lines_of_further_causes(campaign, smallest))
    if (sweep := grid_of(campaign)) is not None:
        screen.listed("sweep", sweep.lines())
    if has_written_faults:
        with screen.at_most(Shown.BACKGROUND):
            screen.listed("fault", totals.hit_lines(campaign.coverage.fault_roles), hang=2)
            output.add_written_notes(screen, campaign.config.spec)
    if output.is_brief(screen, _layout_of(campaign), campaign.conclusion().claims):
        if has_written_faults or campaign.config.spec.procedure:
            output.add_downtime_in_use(screen, campaign.downtime, cluster.times_divided_by)
        _add_branches(screen, campaign)
        screen.listed("runs", [runs_words(campaign)] if campaign.resumed or campaign.workers else [])
    else:
        _add_coverage(screen, campaign)
    output.add_header(screen, cluster)
    add_last_details(screen, campaign)
    crashed = [outcome for outcome in campaign.outcomes.values() if has_crashed(outcome.gaps)]
    if (campaign.verdict == "invalid" or crashed) and cluster.model and is_all_generated(campaign.config.spec, cluster):
        minimal = next((shrunk_run.run_directory for shrunk_run in smallest.values() if shrunk_run.run_directory), None)
        add_own_failure(
            screen, minimal or next((outcome.run_directory for outcome in campaign.found() or crashed), None)
        )
    _add_next(screen, campaign)
    guarantees.add_rule_table(screen, campaign.conclusion().claims)
    screen.show()


def _lines_of_further_causes(campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> int:
    """One failure fits the screen. Return the lines that the list of all others may add."""
    if not campaign.config.is_as_released:
        return _LINES_OF_FAILURE * max(0, len(broken_rules(campaign, smallest)) - 1)
    seeds = {breach.outcome.seed for breach in campaign.broken.worst_first() if not breach.flaw_ids}
    return max(0, len(known_flaw_lines(campaign)) - 1) + _LINES_OF_FAILURE * max(0, len(seeds) - 1)


def _add_coverage(screen: Screen, campaign: Campaign) -> None:
    """Add the faults, the cluster and the downtime of the runs, and what they did not reach."""
    cluster = campaign.cluster
    with screen.verbose_if(campaign.verdict == "invalid"):
        screen.listed(
            "checked",
            [checked_words(campaign.coverage.checked)],
            Shown.VERBOSE if campaign.verdict == "valid" else Shown.ALWAYS,
        )
        screen.listed("faults", totals.fault_lines(campaign.coverage.faults))
        screen.listed("runs", [runs_words(campaign)])
        _add_branches(screen, campaign)
        first, *others = coverage_words(campaign.coverage.to_data(), *coverable(campaign))
        screen.listed("coverage", [first], Shown.VERBOSE)
        screen.listed("coverage", others, Shown.VERBOSE)
        if cluster.model is not None:  # it counts the parts of the model
            _add_untested(screen, campaign)
        output.add_downtime(screen, campaign.downtime.summary(), cluster.times_divided_by)


def _add_branches(screen: Screen, campaign: Campaign) -> None:
    screen.listed("branches", [campaign.branches.words()] if campaign.config.subject.options()["guided"] else [])


def _add_untested(screen: Screen, campaign: Campaign) -> None:
    """Add how many faults, rules, operations and fencing checks never came up. --verbose names them."""
    missed = untested(campaign)
    if screen.verbose:
        lists = {
            "fencing checks that never refused": missed.fencing_checks,
            "rules never checked": missed.rules,
            "operations never run": missed.operations,
        }
        screen.listed("untested", [f"{what}: {', '.join(names)}" for what, names in lists.items() if names])
    elif any(missed):
        screen.listed("untested", [f"{missed.words()}; see --verbose"])


def runs_words(campaign: Campaign) -> str:
    """Describe the runs of a simulated campaign: their number, their time, their cluster and their workload."""
    config, spec = campaign.config, campaign.config.spec
    bugs = f", with {', '.join(spec.bugs)}" if spec.bugs else ""
    bugs = f", transactions{bugs}" if spec.workload_kind == TRANSACTIONS else bugs
    bugs = f", share groups{bugs}" if spec.workload_kind == SHARE else bugs
    bugs = f", tiered storage{bugs}" if spec.workload_kind == TIERED else bugs
    bugs = f", workload {spec.workload_kind}{bugs}" if names_own_workload(spec) else bugs
    shape = campaign.cluster.nodes
    where = "" if campaign.workers is None else f" on {workers_words(campaign.workers)}"
    resumed = f" ({campaign.resumed} of them resumed)" if campaign.resumed else ""
    seeds = count(campaign.done, "seed") if config.seeds == UNLIMITED else f"{campaign.done}/{config.seeds} seeds"
    length = count(len(spec.procedure.steps), "step") if spec.procedure else f"{duration(spec.duration_us)} simulated"
    each = f"{spec.mode}, {shape}, {length} each{bugs}"
    if not config.seeds:
        seeds, each = f"{campaign.done}/{campaign.seeds} cases", f"{spec.mode}, {shape}, seed {spec.seed}{bugs}"
    return f"{seeds}{resumed} in {clock(campaign.ended - campaign.started)}{where}; {each}"


def add_verdict(
    screen: Screen,
    campaign: Campaign,
    smallest: Mapping[str, FailureSummary],
    notes: Sequence[str],
    warnings: Sequence[str] = (),
    add_table: Callable[[], object] = lambda: None,
) -> None:
    """Add the verdict, what has held or failed, the unknown seeds, and what qualifies the verdict.

    smallest: by rule, the failures to tell instead of those of the seeds.
    add_table: adds the subject's own table of guarantees.
    """
    conclusion = campaign.conclusion()
    verdict = conclusion.verdict
    screen.heading(
        (verdict.upper(), output.COLOURS[verdict]),
        f": {headline(campaign, smallest)}",
        hang=9,
    )
    for label, lines in campaign.patch.rows():
        screen.listed(label, lines, hang=2)
    if campaign.config.is_as_released:
        _add_failures_as_released(screen, campaign, smallest)
    else:
        _add_failures(screen, campaign, smallest)
    asked = output.asked_guarantees(campaign.config.spec) if campaign.config.is_simulation else []
    output.add_guarantees(screen, _layout_of(campaign), conclusion.claims, asked)
    _add_unknown(screen, campaign)
    of_failures = (gap for outcomes in campaign.failures_by_rule().values() for gap in outcomes[0].gaps)
    screen.listed("plugin", [gap.message for gap in of_failures if gap.kind in OF_PLUGINS][:1])
    if accepted := campaign.series.set_aside[GapKind.ACCEPTED]:
        screen.listed("accepted", [f"{count(accepted, 'run')} with a known bug of a client, which --accept tolerates"])
    add_table()
    add_comparison(screen, campaign.comparison, bool(campaign.count("invalid")), partial(_rerun, campaign))
    if broken := campaign.broken_comparisons():
        has_plugin = bool(campaign.config.plugins)
        screen.listed("plugin" if has_plugin else "patch", [waiver_advice(broken, has_plugin)])
    output.add_caveats(screen, verdict, "warning", warnings, "yellow")
    output.add_caveats(screen, verdict, "note", notes)
    screen.listed("damage", damage_lines(campaign.series.damaged_share))
    summary = summary_of(campaign)
    if output.is_brief(screen, _layout_of(campaign), conclusion.claims):
        screen.listed("by design", summary.by_design())
        return
    if screen.verbose:
        screen.listed("lost", totals.loss_lines(conclusion.claims) if verdict != "invalid" else [])
        losses = ((outcome.name, loss) for outcome in campaign.all_outcomes() for loss in outcome.excused)
        named = (loss._replace(message=f"{name}: {loss.message}") for name, loss in losses)
        output.add_tolerated(screen, verdict, named)
    elif verdict != "invalid":
        screen.listed("by design", summary.by_design())
    with screen.verbose_if(verdict == "invalid"):
        output.add_unchecked(screen, verdict, conclusion.claims)


def add_last_details(screen: Screen, campaign: Campaign) -> None:
    """Add the skipped faults, the digest, the page, and what has cut the campaign short."""
    # Those of the user's own schedule may be the reason for UNKNOWN.
    is_reason = campaign.config.subject.about.draw_from is None and campaign.verdict == "unknown"
    screen.listed("skipped", skip_counts(campaign.coverage.skips), Shown.ALWAYS if is_reason else Shown.VERBOSE)
    screen.listed("digest", [campaign.digest], Shown.VERBOSE)
    screen.listed("summary", [str(campaign.summary)] if campaign.summary is not None else [], Shown.VERBOSE)
    if campaign.page is not None:
        screen.path("details", campaign.page)
    if campaign.deaths:
        again = f", and tried {joined(campaign.retried[:MAX_SEEDS])} again" if campaign.retried else ""
        screen.heading(f"{count(campaign.deaths, 'worker')} died; new ones took over{again}", style="yellow")
    if campaign.stopped is not None and (campaign.config.seeds != UNLIMITED or campaign.interrupted):
        is_as_asked = campaign.config.until_failure and bool(campaign.found()) and not campaign.interrupted
        words = (
            f"ended early: {campaign.stopped} after {campaign.runs_words('seed' if campaign.config.seeds else 'case')}"
        )
        screen.heading(
            words, style="yellow" if campaign.interrupted else "", shown=Shown.VERBOSE if is_as_asked else Shown.ALWAYS
        )
    if campaign.can_resume:
        screen.heading("To continue, repeat the command with --resume.")


def failure_of(campaign: Campaign, outcome: SeedOutcome) -> FailureSummary:
    """Return the failure of a seed in its original form, before shrinking."""
    return FailureSummary(
        lowest_first(outcome.violations)[0], outcome.details, replay_of(campaign, outcome), outcome.run_directory
    )


class BrokenRule(NamedTuple):
    """The failing seeds that are listed under one rule.

    total, outcomes: their number, and those that the campaign has kept in memory.
    failure: the one that is explained: the first, in its shrunk form if it has one.
    """

    rule: str
    total: int
    outcomes: list[SeedOutcome]
    failure: FailureSummary


def broken_rules(campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> list[BrokenRule]:
    """Group the failing seeds by the rule that each broke first. Groups in which a guarantee broke come first."""

    def rule_of(outcome: SeedOutcome) -> str:
        # With --bug, the rule that catches the bug is shrunk and explained, even if another rule broke before it.
        return next((rule for rule in campaign.sought_rules(outcome) if rule in smallest), outcome.first_rule or "")

    seeds = campaign.failing
    if campaign.config.sought and smallest:
        seeds = Counter(map(rule_of, campaign.all_outcomes(with_claims=False)))
    groups: dict[str, list[SeedOutcome]] = {}
    for outcome in sorted(campaign.outcomes.values(), key=campaign.priority_of):
        if outcome.first_rule is not None:
            groups.setdefault(rule_of(outcome), []).append(outcome)
    return [
        BrokenRule(rule, seeds[rule], outcomes, smallest.get(rule) or failure_of(campaign, outcomes[0]))
        for rule, outcomes in groups.items()
    ]


def _add_failures(screen: Screen, campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> None:
    """Explain the first rule's failure in full. The other rules get their message and command, unless --verbose."""
    groups = broken_rules(campaign, smallest)
    if groups and campaign.config.is_simulation:
        add_broken_guarantees(screen, campaign, groups[0].failure.violation.rule)
    for position, (rule, total, outcomes, failure) in enumerate(groups):
        first = outcomes[0]
        seeds = _seeds_words(campaign, outcomes, total)
        if position and not screen.verbose:
            shrunk = "" if failure.faults is None else f", shrunk to {count(failure.faults, 'fault')}"
            screen.heading((f"  {rule}", "bold"), f" in {seeds}{shrunk}", hang=4)
            screen.heading(f"    {plain_message(failure.violation.message)}", hang=4)
            screen.listed("plugin", change_lines([failure.violation]))
            screen.command("replay", failure.replay or replay_of(campaign, first))
            continue
        failure._replace(replay=failure.replay or replay_of(campaign, first)).add_to(screen)
        screen.listed("failed", [seeds])
        others = [other for other in rules(first.violations) if other != failure.violation.rule]
        screen.listed("failed", [f"{first.name} also broke {joined(others)}"] if others else [], Shown.USEFUL)
        for outcome in outcomes[:MAX_SEEDS]:
            screen.command("case" if outcome.case else outcome.name, replay_of(campaign, outcome), Shown.VERBOSE)


def _add_failures_as_released(screen: Screen, campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> None:
    """List every broken rule. Then explain the worst failure, a new one first; with --verbose, each new one."""
    add_breaches_as_released(screen, campaign, partial(replay_of, campaign))
    for rule, outcome in list(campaign.failures_to_tell().items())[: None if screen.verbose else 1]:
        violation = next(violation for violation in lowest_first(outcome.violations) if violation.rule == rule)
        screen.heading(f"What happened in {outcome.name}", style="bold")
        smallest.get(rule, failure_of(campaign, outcome)._replace(violation=violation)).add_to(screen)
    if campaign.series.accepted_flaws and campaign.verdict == "valid":
        screen.heading("All other checks", style="bold")


def _seeds_words(campaign: Campaign, outcomes: Sequence[SeedOutcome], total: int) -> str:
    """Return "seeds 3, 8 and 9". A seed of an application has its scenario: "seed 2 (zombie)"."""
    if outcomes[0].case is not None:
        return outcomes[0].name + (f" and {total - 1:,} more" if total > 1 else "")
    seeds = [
        f"{outcome.seed} ({schedule})"
        if (schedule := campaign.config.subject.schedule_of(outcome))
        else f"{outcome.seed}{' (a branch)' if outcome.branches.failed else ''}"
        for outcome in outcomes[:MAX_SEEDS]
    ]
    seeds += [f"{total - len(seeds):,} more"] if total > len(seeds) else []
    return f"{'seeds' if total > 1 else 'seed'} {joined(seeds)}"


def unknown_reasons(campaign: Campaign) -> Iterator[tuple[str, SeedOutcome]]:
    """Group the unknown seeds by the kind of their reason. Yield a line and the lowest seed of each group."""
    firsts: dict[ReasonKind, SeedOutcome] = {}
    for outcome in campaign.outcomes.values():
        if (reason := outcome.reason_kind) is not None and not campaign.config.sets_aside(outcome):
            firsts.setdefault(reason, outcome)
    for reason, first in firsts.items():
        others = campaign.reasons[reason] - 1
        more = f"   (and {count(others, 'more case' if first.case else 'more seed')} like it)" if others else ""
        yield f"{first.name}: {first.reason}{more}", first


def _add_unknown(screen: Screen, campaign: Campaign) -> None:
    for position, (line, first) in enumerate(unknown_reasons(campaign)):
        explains_verdict = position == 0 and campaign.verdict == "unknown"
        screen.listed("unknown", [line])
        if explains_verdict or screen.verbose:
            add_details(screen, first.details)
        screen.command("replay", replay_of(campaign, first))


def headline(campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> str:
    """Return the text after the verdict. It names the broken rules in the order in which they are explained."""
    unchecked = guarantees.unchecked_words(campaign.conclusion().claims)
    sentence, changed = (
        _verdict_words(campaign, smallest),
        changed_words(campaign.config.plugins, campaign.config.kafka_code),
    )
    broken = campaign.broken_comparisons()
    for name, clause in worse_by_rule(campaign.comparison).items():
        if name not in broken:
            changed += f"; {clause}, as it declares"
        elif campaign.count("invalid") or name != broken[0]:
            changed += f"; {clause}"
        else:
            sentence = clause
    changed += waived_words(campaign.conclusion().claims)
    return (sentence.removesuffix(".") if changed else sentence) + changed + unchecked


def _verdict_words(campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> str:
    """Return the verdict on all runs as one sentence."""
    runs, bugs = campaign.done, joined(campaign.config.subject.about.bugs)
    failed, unknown = campaign.count("invalid"), campaign.count("unknown")
    caught = f"{bugs} was caught" if campaign.found() else f"{bugs} was not caught"
    ending = f": {caught}." if campaign.config.sought else "."
    if campaign.config.is_as_released and (failed or campaign.series.accepted_flaws):
        gaps = campaign.conclusion().gaps if campaign.verdict == "unknown" else ()
        return harm_words(campaign) + (f"; {gaps[0].message}." if gaps else ending)
    if failed:
        broken = joined(group.rule for group in broken_rules(campaign, smallest))
        return f"{failed} of {count(runs, 'run')} broke a rule ({broken}){ending}"
    if unknown > campaign.series.set_aside.total():
        return f"{unknown} of {count(runs, 'run')} could not be checked; no other broke a rule."
    if campaign.interrupted:
        return f"interrupted after {campaign.runs_words()}, none of which broke a rule."
    conclusion = campaign.conclusion()
    if conclusion.gaps:
        return f"{conclusion.gaps[0].message}."
    summary = summary_of(campaign)
    words = summary.size
    if idle := campaign.series.without_fault:
        words += f" ({idle} more had no fault injected)"
    if idle := campaign.series.set_aside[GapKind.IDLE_RULE]:
        words += f" (in {idle} more, a rule of yours compared nothing)"
    if idle := campaign.series.set_aside[GapKind.IDLE_WORKLOAD]:
        words += f" (in {idle} more, the operations left nothing to check)"
    words += f": {bugs} was not caught" if campaign.config.sought else ""
    return words + summary.losses


def _add_next(screen: Screen, campaign: Campaign) -> None:
    """If no run has failed, add the next step and its command."""
    config = campaign.config
    if campaign.verdict != "valid" and any(outcome.verdict != "valid" for outcome in campaign.outcomes.values()):
        return
    if config.accepted or config.spec.abilities.has_real_servers:
        return
    if not config.seeds or ((config.plugins or config.kafka_code) and not config.spec.bugs):
        return
    if not config.spec.bugs and campaign.cluster.permitted_losses:
        return  # The row `risk` has the next step.
    if not config.spec.bugs:
        command = f"fencepost campaign {_EXAMPLES[config.spec.mode]} --until-failure"
        screen.command("try next", command)
        return
    wanted, kinds = " ".join(f"--bug {bug}" for bug in config.spec.bugs), with_missing_faults(config.spec)
    wanted += f" --faults {kinds}" if kinds != ALL else ""
    screen.listed("try next", ["the faults that the bug needs:" if missing_faults(config.spec) else "more seeds:"])
    screen.command(
        "try next",
        f"fencepost campaign --mode {config.spec.mode} {wanted} --seed {config.first + campaign.seeds}"
        f" --runs 300 --until-failure{typed_options(_RUN_OPTIONS)}",
    )


def replay_of(campaign: Campaign, outcome: SeedOutcome) -> str:
    """Return the command that repeats a seed: `replay` if it was stored, otherwise `run` or the campaign itself."""
    if outcome.run_directory is not None:
        return outcome.replay or output.replay_line(
            outcome.run_directory, plugins=campaign.config.plugins, code=campaign.config.kafka_code
        )
    if (outcome.branches.tried and outcome.verdict != "valid") or outcome.case or not campaign.config.is_simulation:
        return typed_command()  # `run` has other faults
    spec = campaign.config.spec
    bugs = "".join(f" --bug {bug}" for bug in spec.bugs)
    faults = f" --faults {spec.draw_from}" if spec.draw_from != ALL else ""
    command = "real kafka --virtual-time" if shared.typed_parameters(["virtual_time"]) else "run"
    return f"fencepost {command} --mode {spec.mode} --seed {outcome.seed}{bugs}{faults}{typed_options(_RUN_OPTIONS)}"


def _rerun(campaign: Campaign, seed: int) -> str:
    """Like `replay_of`, also for a seed whose outcome was not kept."""
    unkept = SeedOutcome(seed, "valid", case=campaign.comparison.cases.get(seed))
    return replay_of(campaign, campaign.outcomes.get(seed, unkept))


def coverable(campaign: Campaign) -> tuple[Sequence[str], Sequence[str], Sequence[str]]:
    """Return everything that the campaign could cover: kinds of fault, error codes and protocol branches."""
    from fencepost.harness.simulation.execution import branches_of
    from fencepost.model.protocol import errors

    codes = sorted(value for name, value in vars(errors).items() if name.isupper() and isinstance(value, str))
    return possible_faults(campaign), codes, branches_of(campaign.config.spec.mode)
