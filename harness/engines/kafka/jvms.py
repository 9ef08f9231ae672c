"""Provides the JVM in which whole Kafka runs, and keeps it for the next run, because a warm JVM is much faster.

`with_programs` compiles Fencepost's own Java code (the clients, the servers' launchers and the collection of evidence)
against a release. `borrowed_jvm` then lends a JVM with that class path to one run.
"""

import atexit
import math
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.engines.kafka.jvm.aot_cache import AotCache
from fencepost.harness.engines.kafka.jvm.build import built_runtime
from fencepost.harness.engines.kafka.jvm.virtual_jvm import WITH_C2, StaticParts, VirtualJvm
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.java.cache import folder_of
from fencepost.harness.java.class_paths import entries_of, is_before, release_of
from fencepost.harness.java.programs import debugger_option
from fencepost.harness.spec.whole_kafka import FIRST_WITH_SHARE_GROUPS, Inspection

_SOURCES = Path(__file__).with_name("java")
#: The release's own bindings of SLF4J, which `java/logging` replaces.
_LOGGING = re.compile(r"slf4j-(reload4j|log4j12|simple)-|log4j-slf4j")
#: Static state that would carry over from one run into the next, and is therefore disabled or emptied:
#: - the thread pool and the histograms of the metrics library, which nothing reads;
#: - the producers' estimates of how well each topic compresses;
#: - the metrics registry, whose gauges would keep dead servers in memory.
_STATIC_PARTS = StaticParts(
    ["meter-tick"],
    ["com.yammer.metrics.core.Histogram.update"],
    ["CompressionRatioEstimator", "KafkaYammerMetrics.INSTANCE.metricsRegistry.metrics"],
)
#: A build may keep dead servers in other static fields. Its JVM is replaced when runs have left this much behind.
_MOST_LEFT_MB = 450
#: The heap's limit is a multiple of the step, so that one JVM fits all generated clusters.
_BASE_HEAP_MB, _SERVER_HEAP_MB, _HEAP_STEP_MB = 1_024, 40, 2_048
#: After so many consecutive runs, the JVM is replaced by one with the C2 compiler. Warming that up costs as much as
#: several runs, so it would slow down a shorter campaign.
_RUNS_WITHOUT_C2 = 25
#: With the value `off`, no AOT cache is made or used.
AOT_VARIABLE = "FENCEPOST_AOT_CACHE"
#: If the process that makes an AOT cache has failed or was killed, another is started after this time.
_TRAINING_AGAIN_S = 3_600


class Agent(NamedTuple):
    """The Java agent that measures a build's coverage, and other options of a JVM. Only equal agents share a JVM.

    edition: changes whenever the user's own files on the class path change, so that no JVM keeps old classes.
    is_of_baseline: the JVM runs the unpatched build. It is kept in addition to the JVM of the patched build.
    """

    options: tuple[str, ...] = ()
    class_path: str = ""
    edition: str = ""
    is_of_baseline: bool = False


@dataclass(slots=True)
class _Series:
    """Consecutive runs with one class path and one agent. jvm: the one that waits for the next run."""

    class_path: str
    agent: Agent
    runs: int = 0
    jvm: VirtualJvm | None = None

    def close_jvm(self) -> None:
        if self.jvm is not None:
            self.jvm.close()
        self.jvm = None


NO_AGENT = Agent()
#: The key is `is_of_baseline`.
_series: dict[bool, _Series] = {}


def with_programs(class_path: str) -> str:
    """Return a release's class path with the compiled programs. Raises InputError, also without JDK 25."""
    jars = [entry for entry in entries_of(class_path) if not _LOGGING.match(entry.name)]
    has_zookeeper = any(jar.name.startswith("zookeeper-") for jar in jars)
    folders = ["clients", "observer", "evidence", "logging", "servers", *(["zookeeper"] if has_zookeeper else [])]
    folders += [] if is_before(release_of(class_path), FIRST_WITH_SHARE_GROUPS) else ["share"]
    sources = [file for folder in folders for file in sorted((_SOURCES / folder).glob("*.java"))]
    release = os.pathsep.join(map(str, jars))
    failure = f"Fencepost's Java clients do not compile with Kafka {release_of(class_path)}; use 3.9 to 4.4"
    return f"{built_runtime().compile_program('virtual-kafka', sources, release, failure)}{os.pathsep}{release}"


def aot_cache_of(class_path: str) -> AotCache:
    """Return the AOT cache for a result of `with_programs`. It may not exist yet."""
    return AotCache(built_runtime(), class_path, _STATIC_PARTS)


def _begin_training(class_path: str) -> None:
    """Start a detached process that makes a release's AOT cache, unless one is running already."""
    log = folder_of(".training", aot_cache_of(class_path).key).with_suffix(".log")
    command = ["nice", "-n", "19", sys.executable, "-P", "-m", f"{__package__}.training", release_of(class_path)]
    with suppress(OSError):  # runs work without the cache
        if log.exists() and time.time() - log.stat().st_mtime > _TRAINING_AGAIN_S:
            log.unlink()
        with log.open("x") as output:
            # The shell ends at once, so that this process has no child to wait for.
            detached = ["sh", "-c", '"$@" &', "sh", *command]
            subprocess.run(detached, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0)


def options_for(inspection: Inspection) -> tuple[str, ...]:
    """Return the JVM's options for extra logging and for a debugger, which may hold a thread for any time."""
    levels, port = inspection.log_levels, inspection.debug_port
    options = [f"-Dfencepost.log={','.join(levels)}"] if levels else []
    return *options, *(() if port is None else (debugger_option(port), "-Dfencepost.debugged=true"))


def cleaners_mb(setup: VirtualSetup) -> int:
    """Return the size of the buffers that the brokers' log cleaners allocate when they start."""
    buffer = setup.servers().get("log.cleaner.dedupe.buffer.size", "").strip()
    return setup.spec.shape.brokers * int(buffer) >> 20 if buffer.isdecimal() else 0  # Kafka refuses any other value


def heap_mb_for(setup: VirtualSetup) -> int:
    """Return the limit of the heap for a cluster."""
    servers = setup.spec.shape.brokers + setup.spec.shape.controllers
    return math.ceil((_BASE_HEAP_MB + servers * _SERVER_HEAP_MB + cleaners_mb(setup)) / _HEAP_STEP_MB) * _HEAP_STEP_MB


@contextmanager
def borrowed_jvm(
    class_path: str,
    is_fresh: bool = False,
    agent: Agent = NO_AGENT,
    heap_mb: int = _HEAP_STEP_MB,
    may_cache: bool = False,
) -> Iterator[VirtualJvm]:
    """Yield a JVM for one run. A later run finds its classes loaded and compiled, and costs about half as much.

    class_path: from `with_programs`.
    is_fresh: the JVM is new, and ends with the block.
    heap_mb: from `heap_mb_for`.
    may_cache: the classes are those of a downloaded release. If they have no AOT cache, it is made after the run.
    """
    series = _Series(class_path, agent) if is_fresh else _series_of(class_path, agent)
    if series.runs == _RUNS_WITHOUT_C2 or (series.jvm is not None and series.jvm.most_heap_mb < heap_mb):
        series.close_jvm()
    options = (*agent.options, *(WITH_C2 if series.runs >= _RUNS_WITHOUT_C2 else ()))
    lacks_cache = False
    if (jvm := series.jvm) is None:
        may_cache &= os.environ.get(AOT_VARIABLE) != "off"
        prepared = aot_cache_of(class_path).find() if may_cache else None
        lacks_cache = may_cache and prepared is None
        jvm = VirtualJvm(built_runtime(), class_path, _STATIC_PARTS, options, agent.class_path, heap_mb, prepared)
    series.jvm, series.runs = None, series.runs + 1
    try:
        yield jvm
        jvm.end()
        if lacks_cache:
            _begin_training(class_path)
        if not is_fresh and jvm.escape is None and jvm.heap_mb < _MOST_LEFT_MB:
            series.jvm = jvm
    finally:
        if series.jvm is not jvm:
            jvm.close()


def _series_of(class_path: str, agent: Agent) -> _Series:
    series = _series.setdefault(agent.is_of_baseline, _Series(class_path, agent))
    if (series.class_path, series.agent) != (class_path, agent):
        series.close_jvm()
        series = _series[agent.is_of_baseline] = _Series(class_path, agent)
    return series


@atexit.register
def close_kept_jvm() -> None:
    """End the JVMs that wait for another run."""
    while _series:
        _series.popitem()[1].close_jvm()
