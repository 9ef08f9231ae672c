"""`replay` and `shrink` of a run of whole Kafka in virtual time. Both start its servers again."""

import os
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.gaps import Gap
from fencepost.checkers.core.plugin_claims import NO_CHANGED_CODE, NO_DIFFERENCE
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID
from fencepost.harness.cli.commands.common.reduced_output import print_shrunk
from fencepost.harness.cli.options import refuse
from fencepost.harness.java.class_paths import release_of
from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.kafka_code.choice import KafkaCode
from fencepost.harness.results.runs import replay as replays
from fencepost.harness.results.runs.loading import load_run, stored_report
from fencepost.harness.results.terminal import output, replay_output
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.violations.order import explained_first
from fencepost.harness.run_options.given import CodeOptions
from fencepost.harness.runtime.signals import interruptible
from fencepost.histories.errors import EXIT_CODES, InputError

if TYPE_CHECKING:
    from fencepost.harness.engines.kafka.stored import StoredVirtualRun
    from fencepost.harness.engines.kafka.target import VirtualTarget
    from fencepost.harness.real.run.lifecycle import RunRequest

_OF_OTHER_RUNS = ("plugins", "kafka_parts", "pdb", "java_debugger")
_CHANGED = "Fencepost, the JDK or the build of Kafka has changed since this run was stored"


def run_of_whole_kafka(run_dir: Path) -> "StoredVirtualRun | None":
    """Return the run if it is one. Raises InputError, also for an option that does not fit its kind."""
    stored = None
    if replays.is_of_real_servers(run_dir):
        from fencepost.harness.engines.kafka.stored import stored_run

        stored = stored_run(run_dir)
    if stored is None:
        refuse(["kafka_home"], "use it with a run of `fencepost real kafka --virtual-time`")
    else:
        refuse((*_OF_OTHER_RUNS, "runs_application"), "cannot be used with a run of whole Kafka")
    return stored


def _code_of(stored: "StoredVirtualRun", run_dir: Path, options: CodeOptions) -> KafkaCode | None:
    """Return the code that the options give to a stored run, or else its own. Raises InputError."""
    from fencepost.harness.kafka_code.builds import load_code

    own = stored_report(run_dir).kafka_code
    if options.kafka_code is None:
        refuse(("kafka_baseline", "exclude_class", "refactoring"), "needs --kafka-code")
        if own is None:
            return None
        own.require_paths()
        baseline = own.baseline.name if own.baseline else None
        options = replace(options, kafka_code=own.build.name, kafka_baseline=baseline, exclude_class=own.excluded)
    refuse(["kafka_home"], "cannot be used with --kafka-code; name the build without your patch in --kafka-baseline")
    assert options.kafka_code is not None
    version = None if own or stored.setup.is_local_build else stored.setup.release
    arguments = options.kafka_code, options.kafka_baseline, options.exclude_class
    return load_code(*arguments, version, own, (), options.refactoring)


def _target_of(stored: "StoredVirtualRun", run_dir: Path, home: Path | None, code: KafkaCode | None) -> "partial[Any]":
    """A stored run may be someone else's, so it never chooses a folder whose code is executed."""
    from fencepost.harness.engines.kafka.patched import PatchedTarget
    from fencepost.harness.engines.kafka.target import VirtualTarget

    setup = stored.setup
    if code is not None:
        if code.release != setup.release.partition("-")[0]:
            raise InputError(
                f"{run_dir}: this run used Kafka {setup.release}, not {code.release}; give a patch of that"
            )
        return partial(PatchedTarget, virtual=setup, kafka_code=code, setup=stored.spec.setup)
    if setup.is_local_build and home is None and not os.environ.get("KAFKA_HOME"):
        raise InputError(f"{run_dir}: this run used a folder with Kafka {setup.release}; name it with --kafka-home")
    class_path = kafka_class_path(home, None if setup.is_local_build else setup.release)
    if release_of(class_path) != setup.release:
        raise InputError(
            f"{run_dir}: this run used Kafka {setup.release}, not {release_of(class_path)}; to try another release, "
            f"use `fencepost real kafka --schedule {run_dir}`"
        )
    return partial(VirtualTarget, virtual=setup, class_path=class_path, setup=stored.spec.setup)


def replay_whole_kafka(
    stored: "StoredVirtualRun", run_dir: Path, home: Path | None, given: CodeOptions, as_json: bool, verbose: bool
) -> int:
    """Repeat the run in a fresh JVM, compare the histories, and return the exit code."""
    from fencepost.harness.real.run.lifecycle import repeated

    code = _code_of(stored, run_dir, given)
    target = _target_of(stored, run_dir, home, code)()
    if code is not None and code.baseline is not None:
        return _replay_patch(target, stored, run_dir, as_json, verbose)
    with interruptible(), ProgressDisplay() as watch:
        result = replays.replay(run_dir, watch, repeated=repeated(target, stored.spec, watch))
    has_changed = target.code != stored.code
    result = replace(result, model=replays.CHANGED if has_changed else replays.SAME)
    if has_changed and not result.is_identical:
        result = replace(result, notes=(*result.notes, _CHANGED))
    if as_json:
        output.print_json(replay_output.replay_data(result))
    else:
        replay_output.print_replay(result, verbose)
    return EXIT_CODES[result.verdict]


def _replay_patch(
    target: "VirtualTarget", stored: "StoredVirtualRun", run_dir: Path, as_json: bool, verbose: bool
) -> int:
    """Perform and check the run with a patch that may have changed, and return the exit code of its verdict."""
    from fencepost.harness.real.run.lifecycle import real_run

    with real_run(target, _request_of(stored, run_dir), run_dir, stored_name=lambda _: None) as (again, real):
        compared = replays.replay(run_dir, repeated=list(again.events))
    is_restored = restores_baseline(compared.report.verdict, again.verdict, again.gaps)
    verdict = VALID if is_restored else again.verdict
    if as_json:
        output.print_json(replay_output.replay_data(compared) | {"verdict": verdict, "with_plugins": real.to_data()})
    else:
        screen = Screen(verbose=verbose)
        if is_restored:
            screen.heading("the failure is gone, and the patch behaves like its baseline", style="yellow", hang=2)
        output.add_verdict(screen, real.report, shown_by="--verbose shows them")
        screen.listed(
            "history", ["identical" if compared.is_identical else f"differs from event {compared.difference} on"]
        )
        screen.show()
    return EXIT_CODES[verdict]


def restores_baseline(stored_verdict: str, verdict: str, gaps: Sequence[Gap]) -> bool:
    """Return whether a failure is gone, and only a difference is missing. That shows that the correction was built."""
    lacks_only_difference = bool(gaps) and set(gaps) <= {NO_CHANGED_CODE, NO_DIFFERENCE}
    return (stored_verdict, verdict) == (INVALID, UNKNOWN) and lacks_only_difference


def _request_of(stored: "StoredVirtualRun", run_dir: Path) -> "RunRequest":
    from fencepost.harness.real.run.lifecycle import RunRequest

    spec = stored.spec
    return RunRequest(spec.seed, spec.duration_us, spec.schedule, excuses=load_run(run_dir).history.header.excuses)


def shrink_whole_kafka(
    stored: "StoredVirtualRun",
    run_dir: Path,
    home: Path | None,
    given: CodeOptions,
    store: Path,
    rule: str | None,
    budget_us: int,
    as_json: bool,
    verbose: bool,
) -> int:
    """Remove the faults and operations that the failure does not need, one run at a time. Return the exit code."""
    from fencepost.harness.engines.kafka.shrinking import OperationsReducer, with_only
    from fencepost.harness.search.real_time.one_run import RealJob
    from fencepost.harness.search.real_time.shrinking import reducer_of_faults

    loaded, spec = load_run(run_dir), stored.spec
    broken = [one.rule for one in explained_first(loaded.report.violations)] if loaded.verdict == "invalid" else []
    if not broken or rule not in (None, *broken):
        raise InputError(f"{run_dir}: this run did not break {rule or 'a rule'}, so there is nothing to shrink")
    request = _request_of(stored, run_dir)._replace(is_one_of_many=True)
    make_target = _target_of(stored, run_dir, home, _code_of(stored, run_dir, given))
    job = RealJob(make_target, True, request, store, is_virtual=True)
    with interruptible(), ProgressDisplay() as watch:
        reducer = reducer_of_faults(
            job,
            rule or broken[0],
            spec.schedule,
            str(run_dir),
            budget_us / 1_000_000,
            watch,
            target_with=lambda only: partial(make_target, virtual=with_only(stored.setup, only)),
            reducer=partial(OperationsReducer, stored.setup.operations or ()),
        )
        reduced = reducer.run(shrinks=True)
    return print_shrunk(reduced, output.add_verdict, as_json, verbose)
