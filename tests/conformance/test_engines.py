"""Written schedules get the same verdict on both engines, as the same release with the same timeouts.

docs/reference/real-servers.md gives the cause of each difference in `DIFFERENT`.
"""

from collections.abc import Iterator
from dataclasses import replace

import pytest
from suite.prerequisites import providing

from fencepost import RunResult, run
from fencepost.checkers.core.claims import INVARIANTS, Status
from fencepost.checkers.core.findings import Violation
from fencepost.harness.engines.kafka.jvms import close_kept_jvm
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.model.bugs.catalogue import all_entries

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java")]
KRAFT = SimulationOptions(mode="kraft", kafka_version="4.4.0", as_released=True, duration=8_000_000)
ZK = replace(KRAFT, mode="zk", kafka_version="3.9.1")
ONE_COPY = "min.insync.replicas=1", "default.replication.factor=1"
UNCLEAN = "min.insync.replicas=1", "unclean.leader.election.enable=true"
ALONE = "kill broker 2 at 2s for 5s", "kill broker 3 at 2s for 5s"
SCHEDULES: dict[str, tuple[SimulationOptions, *tuple[str, ...]]] = {
    "killed-leader": (KRAFT, "kill leader orders-0 for 3s"),
    "stopped-leader": (KRAFT, "shutdown leader orders-0 for 3s"),
    "paused-leader": (KRAFT, "pause leader orders-0 for 3s"),
    "isolated-leader": (KRAFT, "isolate leader orders-0 for 3s"),
    "leader-without-power": (KRAFT, "power-loss leader orders-0 for 2s"),
    "wiped-leader": (KRAFT, "wiped-disk leader orders-0 for 2s"),
    "killed-controller": (KRAFT, "kill active-controller for 2s"),
    "paused-controller": (KRAFT, "pause active-controller for 3s"),
    "broker-without-controllers": (KRAFT, "partition broker 1 from controllers for 3s"),
    "killed-servers": (KRAFT, "kill servers at 3s for 1s"),
    "combined": (replace(KRAFT, combined=True), "kill active-controller for 3s"),
    "transactions": (replace(KRAFT, workload_kind="transactions"), "pause broker 1 for 3s"),
    "one-copy-wiped": (replace(KRAFT, broker_property=ONE_COPY), "wiped-disk leader orders-0 at 5s for 1s"),
    "all-without-power": (KRAFT, "power-loss brokers at 5s for 1s"),
    "all-without-power-strict": (replace(KRAFT, no_excuses=True), "power-loss brokers at 5s for 1s"),
    "last-replica-wiped": (replace(KRAFT, broker_property=UNCLEAN), *ALONE, "wiped-disk broker 1 at 6s for 1s"),
    "zk-killed-leader": (ZK, "kill leader orders-0 for 3s"),
    "zk-stopped-leader": (ZK, "shutdown leader orders-0 for 3s"),
    "zk-isolated-leader": (ZK, "isolate leader orders-0 for 4s"),
    "zk-paused-controller": (ZK, "pause active-controller for 4s"),
    "zk-deleted-controller": (ZK, "delete-controller at 3s"),
    "zk-killed-zookeeper-leader": (ZK, "kill zookeeper-leader for 2s"),
    "zk-broker-without-zookeeper": (ZK, "partition zookeeper from broker 1 for 4s"),
    "zk-one-copy-wiped": (replace(ZK, broker_property=ONE_COPY), "wiped-disk leader orders-0 at 4s for 3s"),
    "zk-all-without-power": (ZK, "power-loss servers at 5s for 500ms"),
}
DIFFERENT = {"zk-killed-zookeeper-leader"}


@pytest.fixture(scope="module", autouse=True)
def _shared_jvm() -> Iterator[None]:
    yield
    close_kept_jvm()


def is_beyond_model(violation: Violation, result: RunResult) -> bool:
    standing = result.account.standings.get(violation.identity)
    return bool(standing and standing.is_known) and not any(all_entries()[flaw].rules for flaw in standing.causes)


def outcome(options: SimulationOptions) -> tuple[str, set[str]]:
    """Return the verdict, and the invariants that are broken, except by flaws that the model does not have."""
    result = run(plan_run(1, options, Purpose.RUN).spec)
    violations = (violation for checked in result.results for violation in checked.violations)
    broken = {violation.rule for violation in violations if not is_beyond_model(violation, result)}
    violated = [claim for claim in result.claims if claim.kind in INVARIANTS and claim.status == Status.VIOLATED]
    verdict = "valid" if result.verdict == "invalid" and not broken else result.verdict
    return verdict, {claim.kind for claim in violated if broken & {*claim.rules, *claim.refuted_by}}


@pytest.mark.parametrize("name", SCHEDULES)
def test_both_engines_agree(name: str) -> None:
    options, *faults = SCHEDULES[name]
    with providing("kafka"):
        kafka_artifacts(options.kafka_version)
    model, whole = (outcome(replace(options, fault=tuple(faults), real_kafka=real)) for real in (False, True))
    assert "unknown" not in (model[0], whole[0])
    assert (model == whole) is (name not in DIFFERENT), (model, whole)
