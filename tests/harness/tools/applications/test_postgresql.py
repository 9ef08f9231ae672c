"""The faults of a dependency against a real PostgreSQL, and the example that uses one."""

import json
import os
import re
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psycopg
import pytest
from suite.command_line import in_process
from suite.locations import ROOT

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.results import load

pytestmark = pytest.mark.needs("postgresql")
Exec = Callable[..., dict[str, Any]]
ORDER = '{"order_id": "${id}", "customer": "ada", "item": "lamp"}'
ANSWERS = {"url": "http://127.0.0.1:{port}/orders", "body": ORDER}
#: The shipping service by itself, with a feed in Avro.
SHIPPING = """
topic = "orders:2"
key = "avro:order_id"
schedule = "dependency-down"
output-ids = "SELECT order_id FROM shipments"
dependency.db = { server = "postgresql", script = "tables.sql", variable = "DATABASE_URL" }
schema.orders.value = "checkout/order.avsc"
feed.orders.value = '{"order_id": "A-${id}", "customer": "ada", "item": "lamp", "cents": 2500}'
[service.shipping]
command = "python shipping/shipping.py"
pipeline = "orders:"
environment = { BROKER = "{kafka}", REGISTRY_URL = "{schema_registry}", ORDERS_TOPIC = "orders" }
"""


@pytest.fixture(autouse=True)
def _in_the_example(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.chdir(shutil.copytree(ROOT / "examples" / "shop", tmp_path / "shop"))
    Path("careless.toml").write_text(SHIPPING)


@pytest.fixture
def executed(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Exec:
    return lambda *options: json.loads(in_process(monkeypatch, capfd)("exec", "--json", *options)[1])


def test_only_a_commit_that_reaches_the_database_takes_effect() -> None:
    dependencies = {"db": "postgresql"}
    with (
        LiveCluster(brokers=1, controllers=1, dependencies=dependencies) as cluster,
        psycopg.connect(cluster.variables["FENCEPOST_DEPENDENCY_DB"], autocommit=True) as direct,
    ):

        def insert_under(fault: str) -> None:
            with psycopg.connect(cluster.address_of("db")) as database:  # BEGIN, INSERT and COMMIT
                cluster.inject(f"{fault} times=1")
                database.execute("INSERT INTO faults VALUES (%s)", [fault])

        direct.execute("CREATE TABLE faults (fault text)")
        insert_under("slow-calls delay=10ms")
        for fault in ("refuse-calls call=3", "lose-answers call=2", "lose-answers call=3"):
            with pytest.raises(psycopg.OperationalError):
                insert_under(fault)
        assert sorted(direct.execute("TABLE faults")) == [("lose-answers call=3",), ("slow-calls delay=10ms",)]


def test_a_deadlock_rolls_the_transaction_back() -> None:
    with (
        LiveCluster(brokers=1, controllers=1, dependencies={"db": "postgresql"}) as cluster,
        psycopg.connect(cluster.address_of("db")) as database,
    ):
        database.execute("CREATE TABLE t (n int)")
        for write in (
            lambda: database.execute("INSERT INTO t VALUES (1)"),
            lambda: database.execute("INSERT INTO t VALUES (%s)", [2]),
            lambda: database.execute("/* prepared */ insert INTO t VALUES (%s)", [3], prepare=True),
            lambda: database.cursor().executemany("INSERT INTO t VALUES (%s)", [[4], [5]]),
        ):
            database.commit()
            cluster.inject("reject-calls call=2 times=1")
            database.execute("INSERT INTO t VALUES (0)")
            database.execute("SELECT 1")
            with pytest.raises(psycopg.errors.DeadlockDetected):
                write()
            database.commit()
            write()
        assert [number for (number,) in database.execute("TABLE t")] == [1, 2, 3, 4, 5]


@pytest.mark.soak
@pytest.mark.parametrize("clock", ["--skip-waits", "--no-skip-waits"])
def test_a_commit_after_a_failed_write_is_invalid(executed: Exec, clock: str) -> None:
    [violation] = executed("--config", "careless.toml", "--duration", "1s", clock)["violations"]
    assert violation["rule"] == "NoSkippedInput"
    assert "a call of instance 0 (shipping) to db failed" in violation["message"]


@pytest.mark.soak
@pytest.mark.parametrize(
    ("program", "verdict"),
    [("shipping.py", "invalid"), pytest.param("careful.py", "valid", marks=pytest.mark.exhaustive)],
)
def test_two_answers_make_a_test_of_the_compose_file(executed: Exec, program: str, verdict: str) -> None:
    assert len(executed("--init")["questions"]) == len(ANSWERS)
    text = Path("fencepost.toml").read_text().replace("shipping.py", program)
    Path("fencepost.toml").write_text(
        re.sub(r"(?m)^(\S+) = .\?{3}.*", lambda one: f"{one[1]} = '{ANSWERS[one[1]]}'", text)
    )
    assert executed("--quick", "--until-failure")["verdict"] == verdict


@pytest.mark.soak
def test_watching_follows_a_request_into_its_table(executed: Exec) -> None:
    executed("--init", "--url", "/orders", "--sample", ORDER.replace("${id}", "A-1"))
    assert executed("--init", "--update", "--skip-waits")["pipelines"] == [":orders", "orders:"]
    assert 'effects."table:shipments" = "required"' in Path("fencepost.toml").read_text()


@pytest.mark.soak
def test_the_table_of_another_service_is_no_output(executed: Exec) -> None:
    fill = """psql {db} -c 'CREATE TABLE "Asked" (id text)' -c "INSERT INTO public.\\"Asked\\" {rows}"; sleep 999"""
    line = fill.replace("{rows}", "SELECT 'A-' || generate_series(100000000, 100000019)")
    unanswered = re.sub(r"(?m)^(schedule|output-ids|pipeline).*", "", SHIPPING)
    Path("fencepost.toml").write_text(f"{unanswered}[service.api]\ncommand = {json.dumps(line)}")
    assert executed("--init", "--skip-waits")["effects"] == ["table:shipments"]


@pytest.mark.soak
@pytest.mark.parametrize(("constraint", "verdict"), [(" PRIMARY KEY", "valid"), ("", "invalid")])
def test_a_retry_after_a_lost_answer_must_be_idempotent(executed: Exec, constraint: str, verdict: str) -> None:
    Path("tables.sql").write_text(Path("tables.sql").read_text().replace(" PRIMARY KEY", constraint))
    data = executed("--config", "careless.toml", "--schedule", "lost-answer", "--", "python", "shipping/careful.py")
    assert data["verdict"] == verdict
    assert all("was lost" in one["message"] for one in data["violations"])
