"""The fixture `virtual_cluster`."""

import asyncio
import contextlib
import os
import re
import signal
import socket
import sys
import threading
from dataclasses import replace
from pathlib import Path

import pytest
from suite.documents import python_files
from suite.locations import ROOT
from suite.plugged_pytest import draw_less, run_pytest

from fencepost.harness.property.context import FencepostWarning, context
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.tools.applications.results.summary import totals_words
from fencepost.histories.errors import InputError
from fencepost.strategies import application_faults

aiokafka = pytest.importorskip("aiokafka")
pytestmark = [
    pytest.mark.virtual_cluster("orders", brokers=1, controllers=1),
]
#: asyncio logs the exception of a task only when that is collected.
KEPT: list[asyncio.Task] = []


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
    with pytest.raises(InputError, match=r"'ordres', but there was never such a topic; did you mean orders\?"):
        one.records("ordres")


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


async def swallow_an_assertion() -> None:
    with contextlib.suppress(Exception):
        assert not os.environ


async def fail_in_a_task() -> None:
    async def divide() -> float:
        return 1 / 0

    KEPT.append(asyncio.create_task(divide()))


async def fail_in_a_callback() -> None:
    asyncio.get_running_loop().call_soon(lambda: 1 / 0)


async def fail_in_a_thread() -> None:
    threading.Thread(target=lambda: 1 / 0).start()


async def exit_early() -> None:
    sys.exit(0)
    assert not os.environ


async def forget_await() -> None:
    exit_early()


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        (forget_await, r"exit_early\(\) was never awaited, so the assertion at test_fixture.py:\d+ did not run"),
        (swallow_an_assertion, "assert not .*in swallow_an_assertion.*INVALID"),
        (fail_in_a_task, "ZeroDivisionError.*in divide.*UNKNOWN.*nothing handled"),
        pytest.param(fail_in_a_callback, "ZeroDivisionError.*UNKNOWN", marks=pytest.mark.soak),
        pytest.param(fail_in_a_thread, "ZeroDivisionError.*UNKNOWN", marks=pytest.mark.soak),
        pytest.param(exit_early, "UNKNOWN.*stopped before its assertion", marks=pytest.mark.soak),
    ],
)
def test_a_failure_that_the_coroutine_does_not_raise_fails_the_test(virtual_cluster, mistake, words: str) -> None:
    async def application(servers: str) -> None:
        await send(servers)
        await mistake()
        await asyncio.sleep(1)

    with pytest.raises(AssertionError, match=f"(?s){words}"):
        virtual_cluster.run(application)


@pytest.mark.parametrize("is_cancelled", [True, False])
def test_handled_failures_pass_but_not_a_task_that_waits_before_an_assertion(virtual_cluster, is_cancelled) -> None:
    async def check_later() -> None:
        await asyncio.sleep(600)
        assert not os.environ

    async def application(servers: str) -> None:
        with contextlib.suppress(AssertionError):
            assert not servers
        await fail_in_a_task()
        asyncio.get_running_loop().create_future().set_exception(ConnectionError())
        await send(servers)
        await asyncio.gather(*KEPT, return_exceptions=True)
        KEPT.append(asyncio.create_task(check_later()))
        await asyncio.sleep(0)
        if is_cancelled:
            KEPT[-1].cancel()
            await asyncio.sleep(0)

    place = f"test_fixture.py:{check_later.__code__.co_firstlineno + 2}"
    unknown = pytest.raises(AssertionError, match=f"(?s)UNKNOWN.*a task was stopped before its assertion at {place};")
    with contextlib.nullcontext() if is_cancelled else unknown:
        virtual_cluster.run(application)


@pytest.mark.soak
@pytest.mark.parametrize("how", ["exits", "ignores SIGTERM"])
def test_an_end_without_a_traceback_does_not_hide_an_assertion(virtual_cluster, how: str) -> None:
    async def application(servers: str) -> None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, print)
        await send(servers)
        if how == "exits":
            os._exit(0)
        await asyncio.Event().wait()
        assert not servers

    with pytest.raises(AssertionError, match="stopped before its assertion"):
        virtual_cluster.run(application, until_caught_up=True)


@pytest.mark.soak
def test_a_service_must_not_be_stopped_before_an_assertion(virtual_cluster, tmp_path: Path) -> None:
    async def service(servers: str) -> None:
        if not (started := tmp_path / "started").exists():
            started.touch()
            raise ConnectionError
        options = {"bootstrap_servers": servers, "group_id": "shipping", "auto_offset_reset": "earliest"}
        async with aiokafka.AIOKafkaConsumer("orders", **options) as consumer:
            async for record in consumer:
                assert record.value == b"first"

    async def checked_too_late(servers: str) -> None:
        await service(servers)
        assert not servers

    virtual_cluster.run(service, inputs={"orders": ["first"]}, until_caught_up=True, restarts=1)
    line = checked_too_late.__code__.co_firstlineno + 2
    with pytest.raises(AssertionError, match=rf"stopped before its assertion at test_fixture.py:{line};"):
        virtual_cluster.run(checked_too_late, inputs={"orders": ["first"]}, until_caught_up=True)


@pytest.mark.soak
@pytest.mark.parametrize("error", [KeyError, aiokafka.errors.KafkaTimeoutError])
def test_a_kill_hides_only_an_error_of_a_fault(virtual_cluster, tmp_path: Path, error: type[Exception]) -> None:
    async def fail() -> None:
        raise error

    async def application(servers: str) -> None:
        if not (started := tmp_path / "started").exists():
            started.touch()
            KEPT.append(asyncio.create_task(fail()))
        await send(servers)

    fails = pytest.raises(AssertionError, match="nothing handled the KeyError")
    with fails if error is KeyError else pytest.warns(FencepostWarning, match="KafkaTimeoutError at"):
        virtual_cluster.run(application, [{"kind": "kill", "at": "1s", "duration": "1s", "target": "client"}])


def consuming(*topics: str, reset: str = "earliest"):
    async def application(servers: str) -> None:
        await send(servers)
        options = {"bootstrap_servers": servers, "group_id": "shipping", "auto_offset_reset": reset}
        async with aiokafka.AIOKafkaConsumer(*topics, **options) as consumer:
            for records in (await consumer.getmany(timeout_ms=2000)).values():
                assert records[0].offset == 0

    return application


@pytest.mark.parametrize(
    ("application", "words"),
    [
        (consuming("orders", reset="latest"), "received none of its records"),
        pytest.param(consuming("order"), "subscribed to order but received nothing", marks=pytest.mark.soak),
    ],
)
def test_a_consumer_that_gets_no_record_fails_the_test(virtual_cluster, application, words: str) -> None:
    with pytest.raises(AssertionError, match=f"(?s)UNKNOWN.*{words}") as failure:
        virtual_cluster.run(application)
    assert " --" not in str(failure.value)


@pytest.mark.soak
def test_a_further_topic_that_stays_empty_is_a_warning(virtual_cluster) -> None:
    with pytest.warns(FencepostWarning, match="subscribed to refunds but received nothing"):
        run = virtual_cluster.run(consuming("orders", "refunds"))
    about = ApplicationFacts(**run.result.data["application"])
    assert totals_words([about]).startswith("1 record, ")
    assert totals_words([replace(about, acknowledged=0)]).startswith("1 fetched record, ")


@pytest.mark.soak
def test_one_example_must_get_a_record_and_have_the_topic_that_is_read(tmp_path: Path) -> None:
    source = """
import aiokafka, pytest
from hypothesis import given, settings, strategies as st

@pytest.mark.parametrize("resets", [["latest"], ["latest", "earliest"]], ids=["none", "one"])
@settings(deadline=None)
@given(data=st.data())
def test_orders(virtual_cluster, resets, data):
    reset = data.draw(st.sampled_from(resets))
    async def application(servers):
        options = {"bootstrap_servers": servers, "group_id": "g", "auto_offset_reset": reset}
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as producer:
            await producer.send_and_wait("orders", b"first")
        async with aiokafka.AIOKafkaConsumer("orders", **options) as consumer:
            await consumer.getmany(timeout_ms=2000)
    virtual_cluster.run(application)

@pytest.mark.parametrize("read", ["ordres", "refunds"])
@settings(deadline=None)
@given(written=st.sampled_from(["orders", "refunds"]))
def test_records(virtual_cluster, read, written):
    async def application(servers):
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as producer:
            await producer.send_and_wait(written, b"first")
    for record in virtual_cluster.run(application).records(read):
        assert record.value == b"first"
"""
    output = run_pytest(tmp_path, source).stdout
    assert re.findall(r"FAILED \S+::(\S+)", output) == ["test_orders[none]", "test_records[ordres]"], output
    assert "no example of this test" in output


def test_a_connection_that_the_test_has_opened_is_another_service(virtual_cluster) -> None:
    with socket.create_server(("127.0.0.1", 0)) as service, socket.create_connection(service.getsockname()) as client:

        async def application() -> None:
            client.sendall(b"order")

        with pytest.raises(AssertionError, match=r"cannot simulate a connection to another service \(127.0.0.1"):
            virtual_cluster.run(application)


@pytest.mark.soak
@pytest.mark.skipif(os.environ.get("PYTHONHASHSEED") == "0", reason="the hashes are fixed")
def test_only_a_failure_says_that_hashes_differ_between_processes(virtual_cluster) -> None:
    async def fail(servers):
        await send(servers)
        raise ValueError

    virtual_cluster.run(send)
    with pytest.raises(AssertionError, match="PYTHONHASHSEED=0"):
        virtual_cluster.run(fail)


@pytest.mark.soak
def test_generated_faults_must_be_used(tmp_path: Path) -> None:
    source = """
import aiokafka, pytest
from hypothesis import given, settings
from fencepost.strategies import application_faults

async def send(servers):
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as producer:
        await producer.send_and_wait("orders", b"first")

@pytest.mark.virtual_cluster("orders", brokers=1, controllers=1)
@settings(max_examples=2)
@given(faults=application_faults())
def test_orders(virtual_cluster, faults):
    virtual_cluster.run(send)
"""
    done = run_pytest(tmp_path, source)
    assert done.returncode == 1
    assert "were not given to virtual_cluster.run" in done.stdout


@pytest.mark.virtual_cluster(expect="final")
def test_messages_name_arguments_and_no_options(virtual_cluster) -> None:
    with pytest.raises(InputError, match='virtual_cluster: expect="final": use it with pipelines=,'):
        virtual_cluster.run(send)


def test_bad_arguments(virtual_cluster) -> None:
    with pytest.raises(InputError, match="is not a coroutine function"):
        virtual_cluster.run("python app.py")
    with pytest.raises(InputError, match="kinds is a list of"):
        application_faults(kinds=["explode"])


@pytest.mark.soak
def test_the_test_of_the_guide_passes_with_idempotence_where_warnings_are_errors(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    (source,) = (block for block in python_files(ROOT / "docs/applications/pytest.md") if "virtual_cluster" in block)
    draw_less(tmp_path, max_examples=15)
    done = run_pytest(tmp_path, source.replace('acks="all"', "enable_idempotence=True"), "-W", "error")
    assert done.returncode == 0, done.stdout
