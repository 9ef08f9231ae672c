"""Replays a stored run of whole Kafka. The model's replay is in `results.runs.replay`, beside the debugger's."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.engines.choice import engine_of
from fencepost.harness.results.runs.replay import CHANGED, SAME, Replay, replay
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.spec.run_spec import RunSpec, inspected
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.histories.store import store_replay_logs

_CHANGED = "Fencepost, the JDK or the build of Kafka has changed since this run was stored"


def replay_in_fresh_jvm(run_directory: Path, spec: RunSpec, inspection: Inspection, watch: ProgressListener) -> Replay:
    """Perform the run's spec again, and compare the histories. Raises FencepostError if it cannot start."""
    engine = engine_of(spec)
    again = engine.repeat(inspected(spec, inspection), watch=watch)
    result = with_kept_logs(
        replay(run_directory, watch, repeated=again.events), run_directory, inspection.log_levels, again.logs
    )
    writer = result.report.written_by
    if result.is_identical or (writer is not None and writer.model == engine.fingerprint(spec) and not again.crash):
        return replace(result, model=SAME)
    if again.crash:  # that shows nothing about the stored run
        return replace(result, model=CHANGED, refused=again.crash)
    return replace(result, model=CHANGED, notes=(*result.notes, _CHANGED))


def with_kept_logs(result: Replay, run_directory: Path, levels: Sequence[str], logs: Mapping[str, str]) -> Replay:
    """Store a replay's logs if the user has chosen their levels. Raises StoreError."""
    if not levels:
        return result
    notes = list(result.notes)
    for level in ("DEBUG", "TRACE"):
        asked = [entry for entry in levels if entry.endswith(f"={level}")]
        if asked and not any(f" s] {one} " in text for text in logs.values() for one in {"DEBUG", level}):
            notes.append(f"--log {asked[0]} has added no line; name a class or a package that logs at this level")
    return replace(result, logs=store_replay_logs(run_directory, logs, result.digest or ""), notes=tuple(notes))
