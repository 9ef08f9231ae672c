"""The names that the shell completes by tab. Each function imports what it needs, for the shell waits for it."""

import contextlib
from collections.abc import Iterable
from pathlib import Path

import click

from fencepost.histories.errors import InputError


def bug_ids(context: click.Context) -> Iterable[str]:
    """The known bugs, of the mode that was typed."""
    from fencepost.model.bugs.catalogue import all_bugs

    mode = context.params.get("mode")
    return [bug.bug_id for bug in all_bugs().values() if mode in (None, bug.mode) or bug.mode == "any"]


def fault_kinds(context: click.Context) -> Iterable[str]:
    """What schedules may be drawn from."""
    from fencepost.nemesis.generators.selection import ALL, CORE
    from fencepost.nemesis.schedule.reading import kinds_of
    from fencepost.nemesis.sequences.beyond import BEYOND

    return [ALL, CORE, BEYOND, *kinds_of(context.params.get("mode") or "kraft")]


def schedules(context: click.Context) -> Iterable[str]:
    """The examples."""
    from fencepost.harness.schedules.example_schedules import examples

    return examples()


def contracts(context: click.Context) -> Iterable[str]:
    """What histories can be judged by."""
    from fencepost.harness.checking.check import model_descriptions

    return [name for name, _ in model_descriptions()]


def contract_options(context: click.Context) -> Iterable[str]:
    """The options of the anomalies that are looked for."""
    from fencepost.checkers.anomaly_models import ANOMALY_MODELS

    model = ANOMALY_MODELS.get(str(context.params.get("model")))
    return [f"{name}=" for name in model.options] if model else []


def formats(context: click.Context) -> Iterable[str]:
    """The formats of histories."""
    from fencepost.histories.formats import FORMATS

    return FORMATS


def topic_properties(context: click.Context) -> Iterable[str]:
    """Kafka's properties of topics, of the release that the mode follows."""
    from fencepost.model.configuration.known import RELEASE_OF_MODE, definitions

    release = RELEASE_OF_MODE[context.params.get("mode") or "kraft"]
    return [f"{name}=" for name in sorted(definitions("topic", release))]


def run_directories(context: click.Context) -> Iterable[str]:
    """The stored runs, the latest first."""
    from fencepost.harness.runs.latest_run import stored_runs

    return [str(run) for run in stored_runs(_store(context))]


def broken_rules(context: click.Context) -> Iterable[str]:
    """The rules that the run broke."""
    from fencepost.harness.runs.latest_run import latest_run
    from fencepost.harness.runs.replay import stored_results

    with contextlib.suppress(InputError):
        results = stored_results(context.params.get("run_dir") or latest_run(_store(context)))
        return sorted({violation["rule"] for violation in results.get("violations", [])})
    return []


def _store(context: click.Context) -> Path:
    return context.params.get("store") or Path("store")
