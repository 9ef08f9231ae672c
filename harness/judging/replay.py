"""Replays a stored run on its engine, and compares the two histories."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.engine import Repetition
from fencepost.harness.engines.model.engine import repetition_of
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import (
    CHANGED,
    SAME,
    UNREPEATABLE,
    Replay,
    comparison,
    model_of,
    stored_execution,
    stored_spec,
)
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.plugin_use import acts_during_run
from fencepost.harness.spec.plugins.plugin import Plugin
from fencepost.harness.spec.run_spec import inspected
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.histories.errors import FencepostError
from fencepost.histories.store import SPEC, read_json, run_file, store_replay_logs

_CHANGED = "Fencepost, the JDK or the build of Kafka has changed since this run was stored"
_AS_STORED = Inspection()


def replay(
    run_directory: Path,
    watch: ProgressListener = NO_PROGRESS,
    plugins: Sequence[Plugin] = (),
    kafka_code: KafkaCode | None = None,
    home: Path | None = None,
    inspection: Inspection = _AS_STORED,
) -> Replay:
    """Perform a stored run again, and compare the histories. An application's run uses its recorded requests.

    home: the folder of --kafka-home.
    Raises InputError if the directory has no complete run, and FencepostError if its servers cannot start.
    """
    read_json(run_file(run_directory, SPEC))
    report, spec = stored_report(run_directory), None
    model = model_of(report)
    try:
        if report.application is None:
            spec = stored_spec(run_directory).with_kafka_home(home).with_plugins(plugins).with_kafka_code(kafka_code)
            model = model_of(report, engine_of(spec).fingerprint(spec))
            again = engine_of(spec).repeat(inspected(spec, inspection), watch=watch, events=report.stopped_at)
        else:
            execution = stored_execution(run_directory, report, plugins, kafka_code)
            again = repetition_of(execution.with_progress(watch), events=report.stopped_at)
    except Exception as error:
        if model == SAME or (spec is not None and spec.abilities.has_real_servers):
            raise
        # A later model may refuse the spec. The stored verdict is shown then.
        again = Repetition((), str(error) if isinstance(error, FencepostError) else f"{type(error).__name__}: {error}")
    result = replace(comparison(run_directory, again.events, watch), model=model)
    result = with_kept_logs(result, run_directory, inspection.log_levels, again.logs)
    if result.is_identical:
        return result
    if again.crash and (report.crash is None or not again.events):  # that shows nothing about the stored run
        unreplayed = replace(result, digest=None, difference=None, stored=None, replayed=None)
        return replace(unreplayed, model=CHANGED if model == SAME else model, refused=again.crash)
    if spec is not None and model == SAME and acts_during_run(spec):
        return replace(result, notes=(*result.notes, UNREPEATABLE))
    if spec is not None and model != SAME and spec.abilities.has_real_servers:
        return replace(result, notes=(*result.notes, _CHANGED))
    return result


def with_kept_logs(result: Replay, run_directory: Path, levels: Sequence[str], logs: Mapping[str, str]) -> Replay:
    """Store a replay's logs if the user has chosen their levels. Raises StoreError."""
    if not levels:
        return result
    notes = list(result.notes)
    for level in ("DEBUG", "TRACE"):
        asked = [entry for entry in levels if entry.endswith(f"={level}")]
        if asked and not any(
            f" s] {shown_level} " in text for text in logs.values() for shown_level in {"DEBUG", level}
        ):
            notes.append(f"--log {asked[0]} has added no line; name a class or a package that logs at this level")
    return replace(result, logs=store_replay_logs(run_directory, logs, result.digest or ""), notes=tuple(notes))
