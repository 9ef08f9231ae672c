"""Replays a stored run of whole Kafka. The model's replay is in `results.runs.replay`, beside the debugger's."""

from dataclasses import replace
from pathlib import Path

from fencepost.harness.engines.choice import engine_of
from fencepost.harness.results.runs.replay import CHANGED, SAME, Replay, replay
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.simulation.spec.spec import RunSpec

_CHANGED = "Fencepost, the JDK or the build of Kafka has changed since this run was stored"


def replay_in_fresh_jvm(run_directory: Path, spec: RunSpec, watch: ProgressListener) -> Replay:
    """Perform the run's spec again, and compare the histories. Raises FencepostError if it cannot start."""
    engine = engine_of(spec)
    again = engine.repeat(spec, watch=watch)
    result = replay(run_directory, watch, repeated=again.events)
    writer = result.report.written_by
    if result.is_identical or (writer is not None and writer.model == engine.fingerprint(spec) and not again.crash):
        return replace(result, model=SAME)
    if again.crash:  # that shows nothing about the stored run
        return replace(result, model=CHANGED, refused=again.crash)
    return replace(result, model=CHANGED, notes=(*result.notes, _CHANGED))
