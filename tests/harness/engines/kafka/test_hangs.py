"""Whole Kafka with servers that hang or cannot start, and the size of its JVM."""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from mistakes.kafka_patches import build
from suite.command_line import Command, in_process
from suite.documents import DOCS
from suite.prerequisites import providing

from fencepost.harness.engines.kafka import jvms
from fencepost.harness.engines.kafka.hangs import Examination
from fencepost.harness.engines.kafka.jvm.threads import Activity, JavaThread
from fencepost.harness.engines.kafka.observer import CONTROLLER_PROBES
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.model.configuration.shape import Shape

REAL = "real", "kafka", "--virtual-time"
SHORT = "--duration=5s", "--rate=5", "--clients=2"
SHORT_RECOVERY = "--consumer-property=max.poll.interval.ms=20000", "--producer-property=delivery.timeout.ms=31000"
IN_EVENT = "org.apache.kafka.queue.KafkaEventQueue$EventContext.run(KafkaEventQueue.java:134)"
IN_WORK = "kafka.Server.work(Server.scala:7)"
IN_MAIN = "kafka.server.KafkaServer.awaitShutdown(KafkaServer.scala:1)"


# --- the examination --------------------------------------------------------------------------------------------------


def examined(*threads: JavaThread, silent: int | None = None, outside: tuple[int, ...] = ()) -> tuple[bool, Mock]:
    """Examine the controllers 1 to 3 and broker 4 from 10 s on. Return whether they have passed, and the cluster."""
    cluster = Mock(controllers=(1, 2, 3), brokers=(4,), zookeepers=(), voters=dict, retired=())
    cluster.clock = Mock(origin_us=0, jvm=Mock(now_us=10_000_000, threads=lambda: threads))
    answered = {(node, request) for node in (1, 2, 3) for request in CONTROLLER_PROBES if node != silent}
    examination = Examination(cluster, Mock(probed=answered), outside)
    cluster.clock.jvm.now_us = 20_000_000
    has_passed = examination.has_passed()
    examination.record()
    return has_passed, cluster


def recorded(cluster: Mock) -> dict[int, dict[str, Any]]:
    return {call.args[1]: call.args[2] for call in cluster.observe.call_args_list}


@pytest.mark.parametrize(
    ("activity", "frame", "since_s", "stuck_in"),
    [
        (Activity.WAITS, IN_WORK, 1, None),
        (Activity.WAITS, IN_EVENT, 1, "event"),
        (Activity.WAITS, IN_EVENT, 11, None),
        (Activity.AWAITS_LOCK, IN_WORK, 1, "lock"),
        (Activity.AWAITS_RESULT, IN_WORK, 1, "result"),
        (Activity.AWAITS_RESULT, IN_MAIN, 1, None),
        (Activity.REPEATS, IN_WORK, 1, "loop"),
    ],
)
def test_a_thread_is_stuck_if_it_does_not_wait_for_work_and_has_not_moved_on(
    activity: Activity, frame: str, since_s: int, stuck_in: str | None
) -> None:
    has_passed, cluster = examined(JavaThread(4, "pool-96-thread-1", activity, since_s * 1_000_000, [frame]))
    value = recorded(cluster)[4]
    assert (has_passed, value.get("stuck_in"), cluster.distrust.called) == (stuck_in is None, stuck_in, False)
    assert value.get("thread") == (stuck_in and "pool-thread-1")


def test_a_loop_that_may_make_progress_is_no_finding_but_a_doubt() -> None:
    has_passed, cluster = examined(JavaThread(4, "main", Activity.RUNS, 0, [IN_WORK]))
    assert (has_passed, recorded(cluster)[4]) == (False, {"unanswered": []})
    assert cluster.distrust.call_args.args[0].endswith("may be in an endless loop, at Server.work:7")


@pytest.mark.parametrize(("outside", "passes"), [((), False), ((1,), False), ((1, 2), True), ((3,), True)])
def test_a_controller_must_answer_unless_it_or_its_quorum_is_gone(outside: tuple[int, ...], passes: bool) -> None:
    has_passed, cluster = examined(silent=3, outside=outside)
    assert (has_passed, any(value["unanswered"] for value in recorded(cluster).values())) == (passes, not passes)


@pytest.mark.parametrize(("brokers", "buffer_mb", "heap_mb"), [(5, 2, 2_048), (10, 128, 4_096), (30, 2, 4_096)])
def test_the_heap_grows_with_the_cluster(brokers: int, buffer_mb: int, heap_mb: int) -> None:
    setup = Mock(spec=["spec", "servers"], servers=lambda: {"log.cleaner.dedupe.buffer.size": str(buffer_mb << 20)})
    setup.spec.shape = Shape(brokers=brokers)
    assert jvms.heap_mb_for(setup) == heap_mb


def test_a_long_series_gets_one_jvm_with_c2_but_a_fresh_run_does_not(monkeypatch: pytest.MonkeyPatch) -> None:
    start = Mock(side_effect=lambda *_: Mock(escape=None, heap_mb=0, most_heap_mb=2_048))
    monkeypatch.setattr(jvms, "VirtualJvm", start)
    monkeypatch.setattr(jvms, "built_runtime", Mock())
    monkeypatch.setattr(jvms, "_series", {})
    for is_fresh in [False] * 30 + [True, False]:
        with jvms.borrowed_jvm("classes", is_fresh):
            pass
    assert [call.args[3] for call in start.call_args_list] == [(), jvms.WITH_C2, ()]


@pytest.mark.parametrize(
    ("may_cache", "variable", "exists", "trains"),
    [(True, "on", False, True), (True, "on", True, False), (True, "off", False, False), (False, "on", False, False)],
)
def test_a_missing_aot_cache_is_made_only_after_the_run(
    monkeypatch: pytest.MonkeyPatch, may_cache: bool, variable: str, exists: bool, trains: bool
) -> None:
    start, train, prepared = Mock(return_value=Mock(escape=None, heap_mb=0)), Mock(), Mock() if exists else None
    monkeypatch.setenv(jvms.AOT_VARIABLE, variable)
    monkeypatch.setattr(jvms, "VirtualJvm", start)
    monkeypatch.setattr(jvms, "built_runtime", Mock())
    monkeypatch.setattr(jvms, "aot_cache_of", lambda _: Mock(find=lambda: prepared))
    monkeypatch.setattr(jvms, "_begin_training", train)
    with jvms.borrowed_jvm("classes", is_fresh=True, may_cache=may_cache):
        assert (start.call_args.args[-1], train.called) == (prepared, False)
    assert train.called == trains


# --- Kafka ------------------------------------------------------------------------------------------------------------


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    with providing("kafka"):
        kafka_artifacts("4.4.0")
    monkeypatch.chdir(tmp_path)
    yield in_process(monkeypatch, capsys)
    jvms.close_kept_jvm()


@pytest.mark.needs("java")
def test_a_server_that_cannot_start_names_the_cause(fencepost: Command) -> None:
    code, _, error = fencepost(*REAL, *SHORT, "--broker-property", "metric.reporters=kafka.Missing")
    assert code in (254, 255)
    assert error.splitlines()[-1].endswith("java.lang.ClassNotFoundException: kafka.Missing")


@pytest.mark.conformance
@pytest.mark.needs("java", "maven")
def test_standby_controllers_that_hang_are_named_with_their_stacks(fencepost: Command) -> None:
    blocks = (
        "if (heartbeatManager == null && brokerRegistrations.containsKey(record.brokerId())) "
        "new java.util.concurrent.CompletableFuture<>().join();"
    )
    build(("ClusterControlManager", 555, r"(replay\(RegisterBrokerRecord .*)", rf"\1 {blocks}"))
    shutil.copytree(kafka_artifacts("4.3.0"), "home/libs", copy_function=os.symlink)
    Path(shutil.make_archive("patch", "zip", "classes")).rename("home/libs/a-patch.jar")
    fault = "--fault=kill broker 1 at 2s for 1s"
    report = json.loads(fencepost(*REAL, *SHORT, *SHORT_RECOVERY, "--kafka-home=home", fault, "--json")[1])
    assert [one["rule"] for one in report["violations"]] == ["ServerEventuallyReturns"] * 2
    assert all("ClusterControlManager.replay:555" in one["message"] for one in report["violations"])
    stacks = [file.read_text() for file in Path(report["run_directory"], "logs").glob("10?.threads")]
    assert sum("ClusterControlManager.replay(" in text for text in stacks) == 2


@pytest.mark.conformance
@pytest.mark.needs("java")
def test_a_broker_that_spins_at_its_start_is_named_with_its_loop(fencepost: Command) -> None:
    schedule = "--schedule", str(DOCS / "findings" / "gap-in-metadata-log.json")
    code, out, _ = fencepost(*REAL, "--seed=1", *schedule, "--broker-property=metadata.log.segment.ms=2000", "--json")
    message = next(
        found["message"] for found in json.loads(out)["violations"] if found["rule"] == "ServerEventuallyReturns"
    )
    assert (code, "a loop without progress" in message, "maybeLoadLog" in message) == (1, True, True)
