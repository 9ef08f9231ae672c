"""Tests whose marker has `real_kafka`."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from suite.prerequisites import providing

from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.engines.kafka import jvms
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.spec.obstacles.virtual_obstacles import fault_obstacles
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault
from fencepost.strategies import faults

pytest_plugins = ["pytester"]
WRITES = {"at": "1s", "times": 10, "every": "200ms", "client": 0, "f": "produce", "topic": "orders", "partition": 0}
WORKLOAD = [WRITES | {"count": 1, "acks": "all", "idempotent": True}]
SEARCH = """
import pytest
from hypothesis import given, seed, settings
from fencepost.strategies import schedules, transactions

@pytest.mark.fencepost(
    real_kafka="4.4.0", properties={"default.replication.factor": 1}, topic_config={"min.insync.replicas": 1}
)
@seed(1)
@settings(max_examples=100, deadline=None, database=None, report_multiple_bugs=False)
@given(schedules(kinds=["shutdown broker", "kill broker"]), transactions())
def test_transactions_are_atomic(cluster, faults, workload):
    cluster.run(faults, workload).assert_valid()
"""


@pytest.fixture
def _kafka() -> Iterator[None]:
    with providing("kafka"):
        kafka_artifacts("4.4.0")
    yield
    jvms.close_kept_jvm()


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"real_kafka": "latest"}, "must be a release"),
        ({"real_kafka": "3.8.1"}, "is too old"),
        ({"real_kafka": "4.4.0", "bug": "KAFKA-20734"}, "bug cannot be used with real_kafka"),
    ],
)
def test_the_marker_refuses_what_only_the_model_has(options: dict[str, str], words: str) -> None:
    with pytest.raises(InputError, match=words):
        specs_of(options, None, "test")


@pytest.mark.fencepost(real_kafka="4.4.0")
def test_the_cluster_refuses_written_parts_by_name(cluster: ClusterUnderTest) -> None:
    with pytest.raises(InputError, match="cannot follow the fault torn-tail"):
        cluster.run(["torn-tail broker 1 for 1s"], WORKLOAD)
    with pytest.raises(InputError, match="cannot follow a SCRAM credential"):
        cluster.run(
            [],
            [
                {
                    "at": "1s",
                    "client": 0,
                    "f": "alter-client",
                    "key": "user:alice",
                    "name": "SCRAM-SHA-256",
                    "value": "salt",
                }
            ],
        )
    with pytest.raises(InputError, match=r"`cluster.start\(\)` cannot be used with real_kafka"):
        cluster.start()


@pytest.mark.fencepost(real_kafka="4.4.0")
@settings(max_examples=30, deadline=None, derandomize=True)
@given(fault=faults())
def test_strategies_generate_only_faults_that_whole_kafka_can_get(cluster: ClusterUnderTest, fault: Fault) -> None:
    assert set(fault_obstacles(fault, "kraft")) == set()


@pytest.mark.needs("java")
@pytest.mark.usefixtures("_kafka")
@pytest.mark.fencepost(real_kafka="4.4.0")
def test_runs_use_the_release_and_share_a_jvm(cluster: ClusterUnderTest) -> None:
    pids = []
    for _ in range(2):
        run = cluster.run(["kill leader orders-0 at 1500ms for 500ms"], WORKLOAD).assert_valid()
        pids.append(jvms._series[False].jvm.pid)
    assert (run.result.header.release, run.result.header.virtual_time, len(set(pids))) == ("4.4.0", True, 1)


@pytest.mark.needs("java")
@pytest.mark.usefixtures("_kafka")
@pytest.mark.fencepost(real_kafka="4.4.0")
@settings(max_examples=1, deadline=None)
@given(seed=st.just(1))
def test_an_example_does_not_repeat_an_equal_run(cluster: ClusterUnderTest, seed: int) -> None:
    first, equal, other = (cluster.run([], WORKLOAD, seed=one).assert_valid().result for one in (seed, seed, 2))
    assert (equal is first, other is first) == (True, False)


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.needs("java")
@pytest.mark.usefixtures("_kafka")
def test_hypothesis_finds_kafka_20734_and_shrinks_it(pytester: pytest.Pytester) -> None:
    # Hypothesis stops shrinking after five minutes, in which a busy machine gets through few examples.
    pytester.makeconftest("from hypothesis.internal.conjecture import engine\nengine.MAX_SHRINKING_SECONDS = 600")
    result = pytester.runpytest_subprocess(pytester.makepyfile(SEARCH))
    result.assert_outcomes(failed=1)
    result.stdout.re_match_lines([r".*seed 0 of Kafka 4\.4\.0, [12] faults?"])
    result.stdout.re_match_lines([r".*INVALID +(DecisionIsFinal|TxnAtomicity|NoAbortedRead|NoHangingTransaction)"])
    (logs,) = Path(pytester.path, ".fencepost").glob("*/logs")
    assert any("Couldn't find leader endpoint" in log.read_text() for log in logs.iterdir())


@pytest.mark.needs("java")
@pytest.mark.usefixtures("_kafka")
@pytest.mark.conformance
@pytest.mark.fencepost(real_kafka="4.4.0")
def test_a_failing_example_replaces_the_stored_one(cluster: ClusterUnderTest, tmp_path: Path) -> None:
    result = cluster.run([], WORKLOAD).assert_valid().result
    failed = replace(result, verdict=INVALID)
    assert len({store_run(failed, tmp_path, test="test_one") for _ in range(2)}) == 1
