"""Applies --kafka-code, --kafka-home, --log and --java-debugger to a stored run."""

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.cli.options import refuse
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.options.given import CodeOptions
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import is_of_whole_kafka, stored_spec
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.run_spec import is_local_build, real_releases
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.histories.errors import InputError

_LOG_LEVEL = re.compile(r"([\w.$]+)=(trace|debug|info|warn|error)", re.IGNORECASE | re.ASCII)


def given_code(run_directory: Path, options: CodeOptions, debug_port: int | None = None) -> KafkaCode | None:
    """Return the code that the options give to a stored run, or None if they say nothing. Raises InputError."""
    arguments = options.kafka_code, options.kafka_baseline, options.exclude_class
    if arguments == (None, None, ()) and options.kafka_parts is None and debug_port is None and not options.refactoring:
        return None
    report = stored_report(run_directory)
    if report.application is not None:
        raise InputError(f"{run_directory}: the run of an application cannot have Kafka's code; take the option out")
    spec, version = stored_spec(run_directory), None
    if release := next(iter(real_releases(spec)), None):
        refuse(
            ["kafka_home"], "cannot be used with --kafka-code; name the build without your patch in --kafka-baseline"
        )
        version = None if spec.kafka_code or is_local_build(spec) else release
    spec = spec.with_kafka_code(*arguments, version, options.kafka_parts, options.refactoring)
    if release and spec.kafka_code and spec.kafka_code.release != release.partition("-")[0]:
        raise InputError(
            f"{run_directory}: this run used Kafka {release}, not {spec.kafka_code.release}; give a patch of that"
        )
    if (code := spec.kafka_code) is None:
        raise InputError("--java-debugger: this run has no code of Kafka; add --kafka-code")
    code.require_paths()
    _announce_debugger(debug_port)
    return replace(code, debug_port=debug_port)


def given_inspection(log_levels: Sequence[str], debug_port: int | None) -> Inspection:
    """Return what --log and --java-debugger ask of whole Kafka. Raises InputError."""
    levels = []
    for entry in log_levels:
        if not (found := _LOG_LEVEL.fullmatch(entry)):
            raise InputError(
                f"--log {entry:.80}: give a class, a package or root, and TRACE, DEBUG, INFO, WARN or ERROR, "
                "such as --log kafka.cluster.Partition=DEBUG"
            )
        levels.append(f"{found[1]}={found[2].upper()}")
    _announce_debugger(debug_port)
    return Inspection(tuple(levels), debug_port)


def _announce_debugger(port: int | None) -> None:
    if port is not None:
        remark(f"waiting for a Java debugger, such as `jdb -attach 127.0.0.1:{port}`")


def given_home(run_directory: Path, home: Path | None) -> Path | None:
    """Return the value of --kafka-home. Raises InputError unless the stored run is one of whole Kafka."""
    if home is not None and not is_of_whole_kafka(run_directory):
        raise InputError("--kafka-home: use it with a run of whole Kafka")
    return home
