"""Runs the steps of a migration on the user's cluster as an ordinary procedure, for the verdict of `--migration`."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.harness.options.cluster_files.described.description import Description, Platform, values_of
from fencepost.harness.options.cluster_files.described.own_settings import (
    untested_input,
    with_checked_lines,
    with_own_settings,
)
from fencepost.harness.spec.procedures.account import AUTHORIZER, FOR_KRAFT, InputAccount
from fencepost.harness.spec.procedures.releases import other_release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.planned.change import rehearsal_spec
from fencepost.harness.tools.advice.planned.claims import UNKNOWN_ROLL, FileCheck, conclusion_of, obstacles_of
from fencepost.harness.tools.advice.planned.effects import StepDowntime, writes_check
from fencepost.harness.tools.advice.planned.rehearsal import RunOutcome, simulate
from fencepost.model.configuration.properties_file import Property
from fencepost.model.procedures.settings import ALL_CONTROLLERS, CONNECT, MIGRATION, ROLES, VOTERS
from fencepost.model.procedures.steps import Action, Condition, Group, NodeRole, Procedure, ProcedureStep


class MigrationRehearsal(NamedTuple):
    """The verdict on a migration, with the sentences of what prevents it, and of what is worth a check."""

    conclusion: Conclusion
    obstacles: Sequence[str]
    notes: Sequence[str]
    downtime: Mapping[int, StepDowntime] = {}


def _steps(spec: RunSpec) -> tuple[ProcedureStep, ...]:
    """Return the steps of `migration_words.WORDS`, with the edits that the preconditions ask for."""
    ended = dict.fromkeys((MIGRATION, CONNECT))
    edits = {name: value for name, value in FOR_KRAFT.items() if name != AUTHORIZER or spec.properties.get(name)}
    return (
        ProcedureStep(Action.START, Group.CONTROLLERS, until=Condition.LEADER),
        ProcedureStep(
            Action.RESTART, Group.BROKERS, {MIGRATION: "true", VOTERS: ALL_CONTROLLERS}, until=Condition.IN_SYNC
        ),
        ProcedureStep(Action.WAIT, until=Condition.DUAL_WRITES),
        ProcedureStep(
            Action.RESTART, Group.BROKERS, {ROLES: str(NodeRole.BROKER), **ended, **edits}, until=Condition.IN_SYNC
        ),
        ProcedureStep(Action.RESTART, Group.CONTROLLERS, ended, until=Condition.CAUGHT_UP),
    )


def rehearse_migration(
    spec: RunSpec,
    description: Description,
    of_files: Sequence[FileCheck],
    typed: Sequence[Property],
    is_assumed: bool,
    writable_rows: Collection[str],
) -> MigrationRehearsal:
    """Run the migration, unless the files already prevent it.

    description: the brokers as they are, or were, on ZooKeeper.
    typed: the settings of --broker-property.
    is_assumed: the user assumes all-input-read.
    writable_rows: those of --must-stay-writable.
    """
    checks, outcome = list(of_files), RunOutcome([Claim(ClaimKind.PROCEDURE)])
    notes = [note for check in checks for note in check.notes]
    if description.platform is Platform.MSK:
        checks.append(FileCheck(ClaimKind.INPUT, 0, doubts=[UNKNOWN_ROLL]))
    elif not obstacles_of(checks):
        values, account = values_of(typed), InputAccount()
        procedure = with_own_settings(Procedure(_steps(spec)), description, spec, values)
        procedure = replace(procedure, other_release=other_release(description.release))
        spec = with_checked_lines(rehearsal_spec(spec, procedure), description, values)
        account.add_steps(spec)
        account.add_unchanged(spec, (*description.all_settings, *typed))
        doubts = () if is_assumed else untested_input(account, description)
        outcome = simulate((spec, 1))
        writes = writes_check(spec, description.topics, outcome.effects, writable_rows)
        checks += [
            FileCheck(ClaimKind.INPUT, len(procedure.steps), doubts=doubts),
            *([writes] if writable_rows else []),
        ]
        notes += [
            *(() if writable_rows else writes.obstacles),
            *(setting.message for setting in outcome.effects.settings),
        ]
    obstacles = [*obstacles_of(checks), *([outcome.failure.message] if outcome.failure else [])]
    return MigrationRehearsal(conclusion_of(checks, outcome.claims), obstacles, notes, outcome.effects.downtime)
