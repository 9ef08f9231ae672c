"""Candidates for tab completion. Each function imports only what it needs, because the shell waits for it."""

import contextlib
from collections.abc import Iterable
from pathlib import Path

import click

from fencepost.histories.errors import InputError


def bug_ids(context: click.Context) -> Iterable[str]:
    """Return the known bugs of the chosen mode."""
    from fencepost.model.bugs.catalogue import all_bugs

    mode = context.params.get("mode")
    return [bug.bug_id for bug in all_bugs().values() if mode in (None, bug.mode) or bug.mode == "any"]


def fault_kinds(context: click.Context) -> Iterable[str]:
    """Return the values of --faults."""
    from fencepost.nemesis.generators.selection import MIXES
    from fencepost.nemesis.schedule.reading import kinds_of
    from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC

    return [*MIXES, CATASTROPHIC, *kinds_of(context.params.get("mode") or "kraft")]


def schedules(context: click.Context) -> Iterable[str]:
    """Return the names of the example schedules."""
    from fencepost.harness.spec.schedules.schedule_file import examples

    return examples()


def contracts(context: click.Context) -> Iterable[str]:
    """Return the values of --model."""
    from fencepost.harness.results.checking.models import model_descriptions

    return [name for name, _ in model_descriptions()]


def contract_options(context: click.Context) -> Iterable[str]:
    """Return the options of the chosen model."""
    from fencepost.checkers.linearizability.models import MODELS
    from fencepost.harness.results.checking.models import anomaly_models, negative_answers_of
    from fencepost.histories.interpretation.negative_answers import OPTION

    name = str(context.params.get("model"))
    model = anomaly_models().get(name)
    options = [*model.options] if model else []
    if (model or name in MODELS) and negative_answers_of(name) is not None:
        options.append(OPTION)
    return [f"{option}=" for option in options]


def levels(context: click.Context) -> Iterable[str]:
    """Return the isolation levels."""
    from fencepost.harness.results.checking.models import isolation_levels

    return isolation_levels()


def formats(context: click.Context) -> Iterable[str]:
    """Return the history formats."""
    from fencepost.histories.formats import FORMATS

    return FORMATS


def topic_properties(context: click.Context) -> Iterable[str]:
    """Return Kafka's topic properties, for the release that the chosen mode models."""
    from fencepost.model.configuration.known import RELEASE_OF_MODE, definitions

    release = RELEASE_OF_MODE[context.params.get("mode") or "kraft"]
    return [f"{name}=" for name in sorted(definitions("topic", release))]


def run_directories(context: click.Context) -> Iterable[str]:
    """Return the stored runs, newest first."""
    from fencepost.harness.results.runs.store import stored_runs

    return [str(run) for run in stored_runs(_store(context))]


def broken_rules(context: click.Context) -> Iterable[str]:
    """Return the rules that the chosen run violated."""
    from fencepost.harness.results.runs.loading import stored_report
    from fencepost.harness.results.runs.store import latest_run

    with contextlib.suppress(InputError):
        results = stored_report(context.params.get("run_dir") or latest_run(_store(context)))
        return sorted({violation.rule for violation in results.violations})
    return []


def _store(context: click.Context) -> Path:
    return context.params.get("store") or Path("store")
