"""Is a run with a plugin or with Kafka's code a function of its spec? Replaying and shrinking rely on that."""

from collections.abc import Container

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.engines.engine import Repetition
from fencepost.harness.java.kafka_code.choice import Experiment
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.variants import in_experiment
from fencepost.harness.results.runs.replay import DETERMINISM_ADVICE
from fencepost.harness.results.violations.reported import subjects_of
from fencepost.harness.simulation.plugin_use import acts_during_run
from fencepost.histories.text.durations import seconds

#: A campaign repeats its first run, and then one in so many. It also repeats each failure.
_RUNS_PER_REPETITION = 8
#: A run in a warm JVM is repeated in a fresh one if its seed is a multiple of this, whatever its verdict.
_SEEDS_PER_FRESH_JVM = 20
_JAVA_ADVICE = "use Kafka's Time, and no thread, unseeded Random or static state"


def check_shared_state(run: Examination) -> None:
    """Leave the run open if a change has kept state in its module or its class."""
    advice = "keep it in `self` or in `self.host.state`, and use `self.host.send` between nodes"
    for plugin in run.spec.plugins:
        if plugin.changes and (name := plugin.contents.state.check()):
            why = f"{plugin.file} has changed {name}, which all nodes share; {advice}"
            run.leave_open(GapKind.UNREALISTIC_CHANGE, why)


def ask_about_determinism(
    run: Examination, extra_runs: ExtraRuns, position: int, confirmed_rules: Container[str]
) -> Repetition:
    """Repeat a run that depends on foreign code, and make it UNKNOWN if the histories differ.

    position: the run's number in its campaign, from 0.
    confirmed_rules: earlier runs of its campaign have broken these, and no known flaw has explained that.
    Returns the repetition, which traces the known flaws of a failure; an empty one if there was none.
    """
    spec, code = run.spec, run.spec.kafka_code
    if spec.abilities.is_costly:
        if run.performed.is_warm and run.is_finished and _needs_fresh_jvm(run, confirmed_rules):
            _repeat_in_fresh_jvm(run, extra_runs)
        return Repetition(())
    advice = {" or ".join(plugin.file for plugin in spec.plugins): DETERMINISM_ADVICE} if acts_during_run(spec) else {}
    if code is not None and (spec.has_patch or run.has_failed):
        advice[code.build.words] = _JAVA_ADVICE
        spec = in_experiment(spec, Experiment(traces=run.has_failed))
    if not advice or run.crash or (position % _RUNS_PER_REPETITION and not run.has_failed):
        return Repetition(())
    missing, again = extra_runs.repeat(spec)
    if missing is not None:
        course = f"failed: {again.crash}" if again.crash else f"differs from {seconds(missing.time_us)} on"
        why = f"{' or '.join(advice)} is not deterministic: a second run {course}; {'; '.join(advice.values())}"
        run.leave_open(GapKind.NOT_DETERMINISTIC, why)
    return again


def _needs_fresh_jvm(run: Examination, confirmed_rules: Container[str]) -> bool:
    """Whether the run is in the sample, or is the first to break a rule without a known flaw."""
    if run.spec.seed % _SEEDS_PER_FRESH_JVM == 0:
        return True
    new = {subject for subject in subjects_of(run.results) if subject[0] not in confirmed_rules}
    return bool(new) and not new <= run.account.flaws_by_subject.keys()


def _repeat_in_fresh_jvm(run: Examination, extra_runs: ExtraRuns) -> None:
    """If the run does not repeat, something that virtual time does not control has decided it, so nothing counts."""
    missing, again = extra_runs.repeat(run.spec)
    if missing is not None:
        course = f"it failed: {again.crash}" if again.crash else f"it differs from event {missing.index} on"
        run.header.doubts = [f"the run is not deterministic: in a fresh JVM, {course}"]
