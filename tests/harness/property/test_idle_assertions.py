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


HELPERS = """
def on_order(value): assert value == 1
def check(value): _compare(value)
def _compare(value): assert value == 1
class Listener:
    def on_assign(self, partitions): assert partitions
"""

SERVICE = """
def on_payment(value):
    assert value == 1
class Service:
    def start(self): assert self
    def stop(self): assert self
"""

OTHER_FORMS = """
from unittest.mock import Mock
import pytest, helpers, service
from helpers import Listener, check
pytestmark = pytest.mark.usefixtures("cluster")

def records(value): assert value
def verify(value): assert value

class Shop:
    def assert_paid(self): assert self.paid

class Base:
    def on_record(self, value): assert value

class TestDerived(Base):
    def test_inherited(self): print(self.on_record)
    def test_not_named(self): pass

@pytest.fixture
def verified():
    yield
    verify(1)

@pytest.fixture
def finalized(request):
    def end(): assert request
    request.addfinalizer(end)

def test_imported(): print(helpers.on_order)
def test_helper_in_a_handler(): print(lambda value: service.on_payment(value))
def test_imported_class(): Listener()
def test_handler_of_the_application(): print(service.on_payment)
def test_class_of_the_application(): service.Service()
def test_lambda(): print(lambda value: Mock().assert_called_with(value))
def test_lambda_that_runs(): list(map(lambda value: value or pytest.fail("wrong"), [1]))
def test_same_names(): print(records := Mock(), records.verify)
def test_helper_class(): Shop()
def test_helper_in_teardown(verified): pass
def test_finalizer(finalized): pass

@pytest.mark.parametrize("handler", [records, print])
def test_parameter(handler): pass

def test_application_asserts():
    def on_record(value): assert value
    service.Service().start()

def test_helper_of_a_helper():
    def on_record(value): assert value
    check(1)

def test_match():
    def on_record(value):
        match value:
            case 2: pytest.fail("wrong")

def test_tombstone():
    def on_record(value): assert value is None

@pytest.mark.parametrize("count", [0, 1])
def test_loop(count):
    def on_record(value): assert value
    for number in range(count):
        assert number == 0

def test_error_handlers():
    def first(error): assert 1 == 0
    def second(error):
        if error.fatal(): pytest.fail(error)
"""


def test_handlers_are_found_in_other_forms_and_modules(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text("import pytest\npytest.register_assert_rewrite('helpers')\n")
    (tmp_path / "helpers.py").write_text(HELPERS)
    (tmp_path / "service.py").write_text(SERVICE)
    expected = {
        "TestDerived.test_inherited[seed0]": "on_record()",
        "test_imported[seed0]": "on_order() at helpers.py:2",
        "test_helper_in_a_handler[seed0]": "on_payment()",
        "test_imported_class[seed0]": "on_assign()",
        "test_handler_of_the_application[seed0]": "on_payment()",
        "test_lambda[seed0]": "<lambda>()",
        "test_parameter[seed0-records]": "records()",
        "test_application_asserts[seed0]": "on_record()",
        "test_match[seed0]": "on_record()",
        "test_tombstone[seed0]": "on_record()",
        "test_loop[seed0-0]": "on_record()",
    }
    assert_only_these_fail(failures(tmp_path, OTHER_FORMS), expected)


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
