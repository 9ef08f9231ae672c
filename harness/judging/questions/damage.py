"""Records how much of a run fell within damage, and makes sure that known violations hide no new one.

A result lists only the first violations of each rule. If a known flaw explains all of those, a new violation among the
`unlisted` ones would not be shown.
"""

from fencepost.harness.judging.damage.share import damaged_checks
from fencepost.harness.judging.examination import Examination


def ask_about_damage(run: Examination, is_alone: bool) -> None:
    """Note the checks within damage, and list the first new violation of each subject.

    is_alone: the run is not one of a campaign or of a test's examples.
    """
    account = run.account
    if account.of_flaws or account.by_design:
        run.header.damaged_checks = list(damaged_checks(account, run.header, run.events))
        run.header.is_judged_alone = is_alone
        if run.spec.has_patch and run.has_failed:
            run.header.first_damage_us = min(damage.since_us for damage in (*account.of_flaws, *account.by_design))
    if not account.flaws:
        return
    # The listed violations of a rule may all be known.
    for result in run.results:
        listed = {
            (violation.rule, violation.key)
            for violation in result.violations
            if violation.identity not in account.standings
        }
        for violation in list(result.unlisted):
            standing, subject = account.standings.get(violation.identity), (violation.rule, violation.key)
            if not (standing and standing.is_known) and subject not in listed:
                listed.add(subject)
                result.unlisted.remove(violation)
                result.violations.append(violation)
