"""The fixture `virtual_cluster`."""

import asyncio
import os
import re
from pathlib import Path

import pytest
from locations import ROOT
from plugged_pytest import draw_less, run_pytest

from fencepost.harness.property.context import FencepostWarning, context
from fencepost.histories.errors import InputError
from fencepost.strategies import application_faults

aiokafka = pytest.importorskip("aiokafka")
pytestmark = [
    pytest.mark.virtual_cluster("orders", brokers=1, controllers=1),
    pytest.mark.filterwarnings("ignore:PYTHONHASHSEED"),
]


@pytest.fixture(autouse=True)
def _own_store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(context, "folder", tmp_path)


async def send(servers: str) -> int:
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True) as producer:
        await asyncio.sleep(5)
        return (await producer.send_and_wait("orders", os.urandom(8))).offset


def test_a_run_returns_its_value_and_its_records_and_repeats(virtual_cluster) -> None:
    one, other = (virtual_cluster.run(send, ["lost-ack"], inputs={"orders": ["first"]}) for _ in range(2))
    assert (one.value, len(one.records("orders"))) == (1, 2)
    assert one.result.data["digest"] == other.result.data["digest"]


def test_an_assertion_makes_the_run_invalid(virtual_cluster) -> None:
    async def application(servers: str) -> None:
        assert await send(servers) == 7

    with pytest.raises(AssertionError, match=r"(?s)assert 0 == 7.*INVALID.*An assertion.*replay.*repeats exactly"):
        virtual_cluster.run(application)


def test_an_exception_and_a_run_without_kafka_fail_the_test(virtual_cluster) -> None:
    async def application(servers: str) -> float:
        return 1 / await send(servers)

    with pytest.raises(AssertionError, match=r"(?s)ZeroDivisionError.*UNKNOWN"):
        virtual_cluster.run(application)
    with pytest.raises(AssertionError, match="never connected"):
        virtual_cluster.run(asyncio.sleep(1))


@pytest.mark.skipif(os.environ.get("PYTHONHASHSEED") == "0", reason="the hashes are fixed")
def test_it_says_that_hashes_differ_between_processes(virtual_cluster) -> None:
    with pytest.warns(FencepostWarning, match="run pytest with PYTHONHASHSEED=0"):
        virtual_cluster.run(send)


def test_bad_arguments(virtual_cluster) -> None:
    with pytest.raises(InputError, match="is not a coroutine function"):
        virtual_cluster.run("python app.py")
    with pytest.raises(InputError, match="kinds is a list of"):
        application_faults(kinds=["explode"])


@pytest.mark.soak
@pytest.mark.parametrize("is_idempotent", [True, False])
def test_the_test_of_the_readme(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_idempotent: bool) -> None:
    monkeypatch.setenv("PYTHONHASHSEED", "0")
    blocks = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
    (source,) = (block for block in blocks if "virtual_cluster" in block)
    draw_less(tmp_path, max_examples=15)
    done = run_pytest(tmp_path, source.replace("idempotence=True", f"idempotence={is_idempotent}"))
    assert done.returncode == (not is_idempotent), done.stdout
    assert is_idempotent or re.search(r"faults=\[Fault\(.reset.[^\n]*draws=0\)\],\n", done.stdout)
