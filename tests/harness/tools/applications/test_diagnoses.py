"""Real programs under a sweep: correct ones pass with a fixed id, and the diagnosis of a faulty one is true."""

import sys
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest
from oracles.diagnosis_truth import assert_is_true
from suite.locations import ROOT

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.search.cases import StorePolicy
from fencepost.harness.tools.applications.cluster.scripted_services import ScriptedServices
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.series import run_without_faults
from fencepost.harness.tools.applications.sweep.cases import SweepCase
from fencepost.harness.tools.applications.sweep.cells import Cell, run_case
from fencepost.harness.tools.applications.sweep.grid import Grid
from fencepost.harness.tools.applications.sweep.planner import SweepPlanner, watching_script
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers
from fencepost.harness.tools.applications.virtual.virtual_time import in_virtual_time

pytest.importorskip("aiokafka")
pytestmark = pytest.mark.slow

#: It copies orders in transactions, with one transactional id. Its argument names a mistake.
COPIER = """
import asyncio, os, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main():
    servers = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    producer = AIOKafkaProducer(**servers, transactional_id="copier")
    reset = "latest" if "latest" in sys.argv else "earliest"
    consumer = AIOKafkaConsumer("orders", **servers, group_id="g", enable_auto_commit=False, auto_offset_reset=reset)
    async with producer, consumer:
        while True:
            if not (batches := await consumer.getmany(timeout_ms=500)):
                continue
            ends = {partition: orders[-1].offset + 1 for partition, orders in batches.items()}
            if "commit-first" in sys.argv:
                await consumer.commit(ends)
            async with producer.transaction():
                orders = [order for orders in batches.values() for order in orders]
                deliveries = [await producer.send("numbered", order.value, key=order.key) for order in orders]
                if "no-wait" not in sys.argv:
                    await asyncio.gather(*deliveries)
                await producer.send_offsets_to_transaction(ends, "g")

asyncio.run(main())
"""
NUMBERING = str(ROOT / "examples" / "mistakes" / "service.py")


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    Path("copier.py").write_text(COPIER)
    yield
    close_fork_servers()


def planned(*command: str, seed: int = 1) -> tuple[ApplicationPlan, dict[str, SweepCase]]:
    work = {"topics": ["orders:2", "numbered"], "feeds": ["orders:10/s"], "pipelines": ["orders:numbered"]}
    small = {"brokers": 1, "controllers": 1, "duration": "5s", "allow": ["duplicates"], "store": Path("store")}
    deployment = describe({"command": [sys.executable, *command], **work, **small})
    plan = in_virtual_time(ApplicationPlan(deployment, real_time.perform))
    watched = run_without_faults(plan, seed, lambda _: nullcontext(NO_PROGRESS), script=watching_script(deployment))
    planner = SweepPlanner(plan, watched.reference, watched.result, seed, [])
    return plan, {case.name: case for case in planner.first_round()}


def test_a_case_waits_for_an_instance_that_is_restarting() -> None:
    plan, cases = planned("copier.py")
    case = cases["partition/returned-backlog"]
    assert Cell(case, run_case(plan, case, StorePolicy())).state is CaseState.PASSED


def test_a_case_whose_fault_finds_no_process_is_not_reached(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ScriptedServices, "_await_restarts", lambda *_: True)
    plan, cases = planned("copier.py")
    case = cases["partition/returned-backlog"]
    cell = Cell(case, run_case(plan, case, StorePolicy()))
    assert (cell.state, "no running client" in cell.reason) == (CaseState.NOT_REACHED, True)
    passed = Cell(case, run_case(plan, cases["instance/restart"], StorePolicy()))
    required = Cell(replace(case, is_required=True), cell.outcome)
    grids = [cell, passed, passed], [cell, passed], [required, passed, passed]
    assert [Grid(cells).conclusion().verdict for cells in grids] == ["valid", "unknown", "unknown"]


@pytest.mark.parametrize(
    ("program", "mistake", "case", "words"),
    [
        ("copier.py", "no-wait", "Produce:numbered/final-once", "its transaction committed without it"),
        ("copier.py", "commit-first", "Produce:numbered/kill-after", "only in the transaction"),
        ("copier.py", "latest", "scenario/crash-before-commit", "auto.offset.reset=earliest"),
        (NUMBERING, "ignore-delivery-errors", "Produce:numbered/final-once", "After a failed write"),
    ],
    ids=["no-wait", "commit-first", "latest", "ignore-delivery-errors"],
)
def test_each_clause_of_a_diagnosis_is_true(program: str, mistake: str, case: str, words: str) -> None:
    plan, cases = planned(program, mistake)
    others = [name for name in cases if name.endswith(("/kill-before", "/kill-after", "/final-once"))]
    messages = []
    for name in [case, *Random(mistake).sample(others, 2)]:
        result = plan.run(cases[name].run, NO_PROGRESS, cases[name].area)
        for violation in result.report.violations:
            if violation.rule == "NoSkippedInput":
                assert_is_true(violation.message, result.events, ApplicationHeader.of(result.run.header).exits)
                messages.append(violation.message)
    assert words in messages[0]
