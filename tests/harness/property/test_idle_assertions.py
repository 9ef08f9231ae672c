"""A test with a cluster fails if all its assertions are in handlers that never ran."""

from pathlib import Path

from suite.plugged_pytest import assert_only_these_fail, failures

TESTS = """
import threading
import pytest
from hypothesis import given, settings, strategies as st

class App:
    def __init__(self): self.handlers = {}
    def on(self, key): return lambda handler: self.handlers.setdefault(key, handler)
    def send(self, key, value=1): self.handlers.get(key, id)(value)

app = App()

@app.on("order")
def on_order(value):
    assert value == 1

class Listener:
    def on_assign(self, partitions): assert partitions

@pytest.fixture
def handler():
    def check(value):
        assert value == 1
    return check

@pytest.fixture
def seen():
    yield (values := [])
    assert values

@pytest.mark.parametrize("key", ["Order", "order", "ORDER"])
def test_registered(cluster, key): app.send(key)

def test_nested(cluster):
    def on_record(value): assert value == 1

def test_class(cluster): Listener()

def test_condition(cluster):
    def on_record(value):
        if value != 1:
            pytest.fail("wrong")

def test_of_a_fixture(cluster, handler): pass

def test_of_a_fixture_in_a_thread(cluster, handler):
    (thread := threading.Thread(target=handler, args=(1,))).start()
    thread.join()

def test_teardown_asserts(cluster, handler, seen): seen.append(1)

def test_body_asserts(cluster, handler): assert cluster

def test_without_a_cluster(handler): pass

def test_error_handlers(cluster):
    def first(error): assert False, error
    def second(error): pytest.fail(error)
    def third(error): raise AssertionError(error)
    def fourth(error): assert error is None
    def retry():
        try: pass
        except OSError as error: assert error.errno

@settings(max_examples=5)
@given(st.booleans())
def test_one_example_calls(cluster, handler_runs):
    def on_record(value): assert value
    if handler_runs: on_record(1)

@pytest.mark.parametrize("is_called", [False, True])
def test_fork(virtual_cluster, is_called):
    from aiokafka import AIOKafkaProducer

    def on_sent(record):
        assert record.offset == 0

    async def application(servers):
        async with AIOKafkaProducer(bootstrap_servers=servers, acks="all") as producer:
            record = await producer.send_and_wait("orders", b"1")
            if is_called:
                on_sent(record)

    virtual_cluster.run(application).assert_valid()
"""


def test_a_test_fails_unless_one_of_its_assertions_runs(tmp_path: Path) -> None:
    expected = {
        "test_registered[seed0-Order]": "on_order() at test_kafka.py:15",
        "test_registered[seed0-ORDER]": "on_order()",
        "test_nested[seed0]": "on_record()",
        "test_class[seed0]": "on_assign()",
        "test_condition[seed0]": "on_record()",
        "test_of_a_fixture[seed0]": "check()",
        "test_fork[False]": "on_sent()",
    }
    assert_only_these_fail(failures(tmp_path, TESTS, "-W", "default::UserWarning"), expected)
