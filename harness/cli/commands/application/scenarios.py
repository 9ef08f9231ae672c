"""The cases of `fencepost exec` without `--runs` or `--sweep`: one run for each schedule."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from fencepost.harness.cli.commands.application.flow import CaseKind, progress_of_run
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.application.output import scenario_writers
from fencepost.harness.cli.commands.campaign.command import run_cases
from fencepost.harness.cli.commands.common.ending import Writers
from fencepost.harness.cli.options import typed_parameters
from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit
from fencepost.harness.tools.applications.deployment.scenarios import Schedule
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.scenario_runs import (
    ScenarioResults,
    ScenarioSubject,
    require_applicable,
)
from fencepost.harness.tools.applications.running.series import Reference, Watched


class ScenarioKind(CaseKind[ScenarioSubject, ScenarioResults]):
    """Each schedule once. Raises InputError for one that cannot happen."""

    def __init__(self, plan: ApplicationPlan, schedules: Sequence[Schedule], options: ApplicationOptions) -> None:
        require_applicable(plan, schedules)
        has_one_port = plan.deployment.cluster.port and not typed_parameters(["jobs"])
        options = replace(options, jobs=1 if has_one_port else options.jobs or 1)
        is_table = len(schedules) > 1
        is_quiet = is_table and not options.verbose
        super().__init__(plan, options, schedules, options.seed, is_quiet=is_quiet, is_table=is_table)

    def run_without_reference(self) -> ScenarioResults | None:
        plan, subject = self.plan, self._subject(Reference())
        # It also shows whether runs at once would share files, and gives exact runs the same input in all processes.
        has_setup = plan.is_exact and plan.deployment.setup is not None
        if (self.is_table and (self.options.jobs > 1 or has_setup)) or subject.needs_reference():
            return None
        done = run_cases(subject, replace(self.options, jobs=1), is_here=subject.showing is not None)
        # A run may show several groups, of which it has hit only one.
        has_missed_aims = not done.interrupted and subject.needs_reference(list(done.named.values()))
        return None if has_missed_aims else subject.results(done)

    def needs_work(self, watched: Watched) -> bool:
        return self.subject(watched).has_several_aims()

    def subject(self, watched: Watched) -> ScenarioSubject:
        return self._subject(watched.reference)

    def _subject(self, reference: Reference) -> ScenarioSubject:
        showing = None if self.is_quiet else partial(progress_of_run, self.options, False)
        return ScenarioSubject(self.plan, reference, self.schedules, seed=self.options.seed, showing=showing)

    def can_run_at_once(self, subject: ScenarioSubject) -> bool:
        return len(subject.planned) > 1

    def run(
        self, subject: ScenarioSubject, options: ApplicationOptions, room: ConcurrencyLimit | None
    ) -> ScenarioResults:
        subject = replace(subject, showing=None) if options.jobs > 1 else subject
        return subject.results(run_cases(subject, options, subject.showing is not None, room))

    def writers(self, result: ScenarioResults) -> Writers:
        return scenario_writers(result, self.is_table)
