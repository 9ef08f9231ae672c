"""The rules that a campaign's runs have broken, by their cause: for the terminal, the page and JSON."""

from collections.abc import Callable, Sequence
from typing import Any

from fencepost.checkers.core.rule import GUARANTEE
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.search.broken_rules import Breach, FailureCause
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.histories.text.plurals import count

type ReplayOf = Callable[[SeedOutcome], str]


def harm_words(campaign: Campaign) -> str:
    """Return the headline of a campaign as released: how many runs broke a guarantee, and how many another rule."""
    broken, failed = campaign.broken, campaign.count("invalid")
    if campaign.verdict == "valid":
        accepted = broken.harmed + broken.triggered + broken.unexplained
        return f"nothing new in {count(campaign.done, 'run')}; {accepted} met a known flaw, all accepted"
    kinds = (
        (broken.harmed, "broke a guarantee"),
        (broken.triggered, "met a known flaw that no client noticed"),
        (broken.unexplained, "broke an internal rule for an unknown reason"),
    )
    (number, what), *others = [kind for kind in kinds if kind[0]] or kinds[:1]
    words = f"{number} of {count(campaign.done, 'run')} {what}" + "".join(f", {n} {did}" for n, did in others)
    if campaign.config.accepted:
        is_open = campaign.config.kafka_code and campaign.count("unknown") > campaign.series.set_aside.total()
        words += f"; {failed} not accepted" if failed else "" if is_open else "; all accepted"
    return words


def cause_words(breach: Breach) -> str:
    """Return the flaws behind a broken rule as released, and whether `--accept` covers its runs."""
    if breach.outcome.is_accepted and not breach.flaw_ids:
        return "the baseline breaks it too, accepted"
    violation, accepted = breach.violation, ", accepted" if breach.outcome.is_accepted else ""
    if violation.after:
        return f"not judged, after {joined(violation.after)}"
    if violation.setting:
        return f"your setting, {violation.setting}"
    if violation.may_be:
        return f"may be {joined(violation.may_be)}"
    if violation.flaws is None:
        return "not traced"
    return (joined(breach.flaw_ids) if breach.flaw_ids else "no known flaw") + accepted


def _runs_words(breach: Breach) -> str:
    first = breach.outcome.name
    return f"in {first}" if breach.runs == 1 else f"in {count(breach.runs, 'run')}, such as {first}"


def add_breaches_as_released(screen: Screen, campaign: Campaign, replay_of: ReplayOf) -> None:
    """Add every broken rule with a seed: first the new ones, then those of each setting, and of each known flaw.

    Without --verbose, a known flaw has one line.
    """
    groups = campaign.broken.by_cause()
    breaches = [breach for group in groups.values() for breach in group]
    explained = next(iter(campaign.failures_to_tell().values()), None)
    for cause, group in groups.items():
        if cause.flaws and not screen.verbose:
            continue
        screen.heading(_group_words(campaign, cause, group), style="bold", hang=2)
        for breach in group:
            is_open = breach.violation.flaws is None or breach.violation.may_be or breach.violation.after
            is_plain = not (is_open or breach.outcome.is_accepted)  # the heading says it all
            remark = "" if is_plain else " (accepted)" if cause.flaws and not is_open else f" ({cause_words(breach)})"
            # One run often breaks several rules. Its worst says what happened.
            is_worst = breach is next(other for other in breaches if other.outcome is breach.outcome)
            rule = (f"  {breach.violation.rule}", "bold")
            screen.heading(
                rule, f" {_runs_words(breach)}{remark}", hang=4, shown=Shown.ALWAYS if is_worst else Shown.USEFUL
            )
            shown = Shown.ALWAYS if is_worst and breach.outcome is not explained else Shown.VERBOSE
            screen.heading(f"    {plain_message(breach.violation.message)}", hang=4, shown=shown)
            screen.command("replay", replay_of(breach.outcome), shown)
    if not screen.verbose:
        for line in known_flaw_lines(campaign):
            screen.heading(line, hang=2)
    if doubtful := doubtful_runs(campaign):
        why = "nothing showed that accepted flaws are the only cause, or a checker has crashed"
        screen.listed("doubtful", [f"{joined(doubtful)} not accepted: {why}"])
    known = {flaw["id"]: flaw for breach in breaches for flaw in breach.violation.flaws or ()}
    screen.listed("flaws", [f"{name}: {flaw['summary']}" for name, flaw in known.items()], Shown.VERBOSE, hang=2)
    if known:
        screen.command("about", f"fencepost bugs show {next(iter(known))}")
    screen.listed("accept", accept_lines(campaign))


def known_flaw_lines(campaign: Campaign) -> list[str]:
    """Return a line for each known flaw: its runs, the worst rule that it broke with a seed, and its fix."""
    by_flaw: dict[str, list[Breach]] = {}
    for breach in campaign.broken.worst_first():
        for flaw in breach.flaw_ids:
            by_flaw.setdefault(flaw, []).append(breach)
    lines = []
    for flaw, breaches in by_flaw.items():
        # A breach keeps only its first seeds.
        runs = max(len({seed for breach in breaches for seed in breach.seeds}), *(breach.runs for breach in breaches))
        first = min(breaches, key=lambda breach: bool(breach.violation.after))
        worst = f"{first.violation.rule} in {first.outcome.name}"
        if unjudged := dict.fromkeys(breach.violation.rule for breach in breaches if breach.violation.after):
            worst += f"; not judged after it: {joined(unjudged)}"
        fixes = (data["fixed_in"] for breach in breaches for data in breach.violation.flaws or () if data["id"] == flaw)
        fixed = f"; fixed in {fix}" if (fix := next(fixes, None)) else ""
        is_accepted = campaign.verdict == "invalid" and all(breach.outcome.is_accepted for breach in breaches)
        lines.append(f"Known flaw {flaw}, in {count(runs, 'run')}: {worst}{fixed}{'; accepted' if is_accepted else ''}")
    return lines


def _group_words(campaign: Campaign, cause: FailureCause, group: Sequence[Breach]) -> str:
    if cause.setting:
        return f"Caused by your setting, {cause.setting}"
    if not (flaws := cause.flaws):
        return (
            "New: no known flaw"
            if all(breach.violation.flaws is not None for breach in group)
            else "New: no flaw identified"
        )
    fixes = dict.fromkeys(
        flaw["fixed_in"] for breach in group for flaw in breach.violation.flaws or () if flaw["fixed_in"]
    )
    fixed = f"; fixed in {joined(fixes)}" if fixes else ""
    runs = max(campaign.runs_by_cause[flaws], *(breach.runs for breach in group))
    return f"Known flaw {joined(flaws)}, in {count(runs, 'run')}{fixed}"


def accept_lines(campaign: Campaign) -> list[str]:
    """Return how to accept the known flaws that the campaign has met, unless it has accepted them all."""
    met = dict.fromkeys(flaw for cause in campaign.broken.by_cause() for flaw in cause.flaws)
    if met.keys() <= set(campaign.config.accepted):
        return []
    return [f"to fail only for other causes, add --accept known or --accept {','.join(met)}"]


def doubtful_runs(campaign: Campaign) -> list[str]:
    """Return the names of the listed runs that fail although `--accept` names every flaw behind them."""
    accepted = set(campaign.config.accepted)

    def is_doubtful(outcome: SeedOutcome) -> bool:
        covered = (violation.known_flaws and {*violation.known_flaws} <= accepted for violation in outcome.violations)
        return not outcome.is_accepted and all(covered)

    return list(
        dict.fromkeys(breach.outcome.name for breach in campaign.broken.worst_first() if is_doubtful(breach.outcome))
    )


def add_broken_guarantees(screen: Screen, campaign: Campaign, explained: str | None) -> None:
    """Add each broken guarantee with a seed, unless the only one is the rule that is explained next."""
    guarantees = [breach for breach in campaign.broken.worst_first() if breach.kind is GUARANTEE]
    if [breach.violation.rule for breach in guarantees] not in ([], [explained]):
        screen.listed(
            "harm", ["; ".join(f"{guarantee.violation.rule} {_runs_words(guarantee)}" for guarantee in guarantees)]
        )


def broken_data(campaign: Campaign, replay_of: ReplayOf) -> dict[str, Any]:
    """Return the field `broken` of `--json`."""
    broken = campaign.broken
    rules = [
        {
            "rule": breach.violation.rule,
            "kind": str(breach.kind),
            "runs": breach.runs,
            "seed": breach.outcome.seed,
            "message": breach.violation.message,
            "flaws": None if breach.violation.flaws is None else list(breach.flaw_ids),
            "after": list(breach.violation.after or ()),
            "may_be": list(breach.violation.may_be or ()),
            "setting": breach.violation.setting,
            "accepted": breach.outcome.is_accepted,
            "replay": replay_of(breach.outcome),
        }
        for group in broken.by_cause().values()
        for breach in group
    ]
    counts = {"harmed": broken.harmed, "triggered": broken.triggered, "unexplained": broken.unexplained}
    return {
        **counts,
        "accepted": campaign.series.accepted_flaws,
        "within_damage": round(campaign.series.damaged_share, 4),
        "rules": rules,
    }
