"""After `virtual_cluster.run`, the test's objects have the coroutine's changes, or the test fails."""

import argparse
import asyncio
import functools
import hashlib
import io
import itertools
import logging
import os
import queue
import random
import signal
import sqlite3
import threading
import time
import unittest
import warnings
import weakref
from collections import Counter, OrderedDict, defaultdict, deque
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest
from suite.plugged_pytest import run_pytest

from fencepost.harness.property.context import FencepostWarning, context

aiokafka = pytest.importorskip("aiokafka")
pytestmark = [
    pytest.mark.virtual_cluster("orders", brokers=1, controllers=1),
]
KILL = {"kind": "kill", "at": "2s", "duration": "1s", "target": "client"}
LAST_ORDER = None


@pytest.fixture(autouse=True)
def _own_store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(context, "folder", tmp_path)


async def send(servers: str) -> None:
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as producer:
        await producer.send_and_wait("orders", os.urandom(8))


def doing(work):
    async def application(servers: str) -> None:
        await send(servers)
        work()

    return application


@dataclass(slots=True)
class Account:
    balance: int = 0
    orders: list = field(default_factory=list)


class Declined(Exception):
    def __init__(self, order: str, code: int) -> None:
        super().__init__(f"{order} was declined")
        self.code = code


class Service:
    started = 0

    def __init__(self) -> None:
        self.producer, self.sent = None, []

    async def run(self, servers: str) -> None:
        Service.started += 1
        if self.producer is None:
            self.producer = aiokafka.AIOKafkaProducer(bootstrap_servers=servers)
        async with self.producer:
            self.sent.append((await self.producer.send_and_wait("orders", b"first")).offset)


def test_containers_variables_and_attributes_get_the_changes(virtual_cluster) -> None:
    @dataclass
    class Receipt:
        account: Account

    account, total, errors = Account(), 0, []
    waiting, prices, seen, recent = [1, 2, 3], {"a": 1, "b": 2}, {"a"}, deque([1, 2], maxlen=2)
    cache, nested, given = OrderedDict(a=1, b=2), SimpleNamespace(by_key=({"a": []},)), []
    text, done, queues = io.StringIO(), asyncio.Event(), [queue.Queue(), queue.SimpleQueue(), asyncio.Queue()]

    def work(argument: list, default: list = []) -> None:  # noqa: B006
        global LAST_ORDER
        nonlocal total
        total, LAST_ORDER, account.balance = 7, "b", -5
        account.orders.append(Receipt(account))
        errors.append(Declined("a", 402))
        prices["c"] = prices.pop("a") + waiting.pop(0)
        seen.symmetric_difference_update("ab")
        cache.move_to_end("a")
        for one in (recent, nested.by_key[0]["a"], argument, default):
            one.append(3)
        for one in queues:
            one.put_nowait("a")
        text.write("charged 5 €")
        done.set()

    virtual_cluster.run(doing(functools.partial(work, given)))
    assert (total, LAST_ORDER, account.balance) == (7, "b", -5)
    assert account.orders[0].account is account
    assert [(type(one), str(one), one.code) for one in errors] == [(Declined, "a was declined", 402)]
    assert (waiting, prices, seen, list(recent), list(cache)) == ([2, 3], {"b": 2, "c": 2}, {"b"}, [2, 3], ["b", "a"])
    assert nested.by_key[0]["a"] == given == work.__defaults__[0] == [3]
    assert [one.get_nowait() for one in queues] == ["a"] * 3
    assert (text.getvalue(), done.is_set()) == ("charged 5 €", True)


def test_mocks_logs_output_and_files_get_the_calls(virtual_cluster, monkeypatch, caplog, capsys, tmp_path) -> None:
    gateway, notify, unused, effects = mock.MagicMock(), mock.AsyncMock(), mock.Mock(), []
    checked = mock.create_autospec(lambda order: None, side_effect=effects.append)
    monkeypatch.setattr(aiokafka, "refund", mock.Mock(), raising=False)

    async def application(servers: str) -> None:
        await send(servers)
        with gateway.connect() as connection:
            connection.charge("a", cents=5)
            connection.state = "charged"
        await notify.send("a")
        checked("a")
        checked.spy_return = 5
        aiokafka.refund("a")
        logging.getLogger("shop").error("lost %s", "a", exc_info=Declined("a", 402))
        print("done")
        file.write("a")

    with (tmp_path / "orders").open("w") as file:
        file.write("orders: ")
        virtual_cluster.run(application)
    connection = gateway.connect.return_value.__enter__.return_value
    connection.charge.assert_called_once_with("a", cents=5)
    assert (connection.state, len(gateway.mock_calls), effects) == ("charged", 4, ["a"])
    notify.send.assert_awaited_once_with("a")
    checked.assert_called_once_with("a")
    assert (checked.spy_return, checked.call_count) == (5, 1)
    aiokafka.refund.assert_called_once_with("a")
    unused.assert_not_called()
    assert ("shop", logging.ERROR, "lost a") in caplog.record_tuples
    assert "a was declined" in caplog.text
    assert (capsys.readouterr().out, (tmp_path / "orders").read_text()) == ("done\n", "orders: a")


@pytest.mark.soak
def test_a_client_fails_only_the_test_that_uses_it_and_a_later_run_is_the_same(virtual_cluster) -> None:
    service, started = Service(), Service.started
    one, other = virtual_cluster.run(service.run), virtual_cluster.run(service.run)
    assert one.result.data["digest"] == other.result.data["digest"]
    assert (service.sent, Service.started) == ([0, 0], started + 2)
    assert isinstance(service.producer, aiokafka.AIOKafkaProducer)
    with pytest.raises(pytest.fail.Exception, match=r"service.producer is a AIOKafkaProducer that cannot leave"):
        assert not service.producer


@pytest.mark.soak
@pytest.mark.virtual_cluster(instances=2)
def test_instances_and_killed_processes_add_up_in_the_order_of_time(virtual_cluster) -> None:
    ticks, counts, seen, called = [], Counter(tick=10), defaultdict(set), mock.Mock()
    state = SimpleNamespace(total=0, is_started=False)

    async def application(servers: str) -> None:
        state.is_started = True
        await send(servers)
        for _ in range(3):
            ticks.append(now := asyncio.get_running_loop().time())
            called(now)
            counts["tick"] += 1
            state.total += 1
            seen["instances"].add(os.environ["FENCEPOST_INSTANCE"])
            await asyncio.sleep(1.2)

    virtual_cluster.run(application, [KILL])
    assert len(ticks) > 6
    assert ticks == sorted(ticks) == [one.args[0] for one in called.call_args_list]
    assert (counts["tick"], seen, state.is_started) == (10 + len(ticks), {"instances": {"0", "1"}}, True)
    with pytest.raises(pytest.fail.Exception, match=r"state.total was changed by several instances or restarts"):
        assert state.total <= 3


@pytest.mark.soak
def test_a_list_that_processes_change_differently_is_unavailable(virtual_cluster) -> None:
    orders, seen = [1, 2, 3], set()

    async def application(servers: str) -> None:
        await send(servers)
        while orders:
            seen.add(orders.pop())
            await asyncio.sleep(1.2)

    with pytest.warns(FencepostWarning, match="added the same member to seen"):
        virtual_cluster.run(application, [KILL])
    with pytest.raises(pytest.fail.Exception, match="orders was changed by several"):
        len(orders)


def test_a_database_in_memory_fails_the_run_and_one_in_a_file_does_not(virtual_cluster, tmp_path: Path) -> None:
    memory, file = sqlite3.connect(":memory:"), sqlite3.connect(tmp_path / "orders.db")

    def insert() -> None:
        for database in (memory, file):
            database.execute("INSERT INTO orders VALUES (1)")
            database.commit()

    for database in (memory, file):
        database.execute("CREATE TABLE orders (id)")
    with pytest.raises(AssertionError, match=r"^virtual_cluster.run: memory has writes [^\n]*commit$"):
        virtual_cluster.run(doing(insert))
    assert file.execute("SELECT * FROM orders").fetchall() == [(1,)]
    memory.close()
    file.close()


def test_an_opaque_object_fails_the_test_that_uses_it_by_any_way(virtual_cluster) -> None:
    owner, untouched = Service(), iter([1])
    held = SimpleNamespace(ids=itertools.count(), owners=weakref.WeakSet(), digest=hashlib.sha256())
    held.slots, held.pair = threading.Semaphore(2), (iter([1, 2]), 0)
    library = argparse.Namespace(sent=[], client=None)

    def work() -> None:
        assert (next(held.ids), next(held.pair[0]), library.client) == (0, 1, None)
        held.owners.add(owner)
        held.digest.update(b"order")
        held.slots.acquire()
        library.client = asyncio.get_running_loop()
        library.sent.append(1)

    for _ in range(2):
        virtual_cluster.run(doing(work))
    for name, value in vars(held).items():
        with pytest.raises(pytest.fail.Exception, match=f"held.{name} .* that the coroutine has changed"):
            bool(value)
    assert (library.sent, next(untouched)) == ([1], 1)


@pytest.fixture
def ids():
    return itertools.count()


def test_an_opaque_fixture_fails_the_run(virtual_cluster, ids) -> None:
    with pytest.raises(AssertionError, match="ids is a count that the coroutine has changed"):
        virtual_cluster.run(doing(lambda: next(ids)))


def test_warnings_descriptors_the_environment_and_generators(virtual_cluster, capfd) -> None:
    generator, twin, charge = random.Random(1), random.Random(1), mock.Mock(side_effect=[1, 2])

    def work() -> None:
        warnings.warn("late order", stacklevel=1)
        os.write(2, b"dropped")
        os.environ["LAST_ORDER"] = str(generator.random())
        charge()
        charge.reset_mock()

    with pytest.warns(UserWarning, match="late order"):
        virtual_cluster.run(doing(work))
    assert (os.environ["LAST_ORDER"], generator.random()) == (str(twin.random()), twin.random())
    assert (capfd.readouterr().err, charge.called, charge()) == ("dropped", False, 2)


def test_objects_that_only_a_library_holds(virtual_cluster, monkeypatch) -> None:
    monkeypatch.setattr(time, "account", Account(), raising=False)

    def work() -> None:
        time.account.orders.append(threading.Lock())
        logging.getLogger("shop").info("charged")

    with unittest.TestCase().assertLogs("shop") as logs:
        virtual_cluster.run(doing(work))
    assert (logs.output, time.account.orders[0].locked()) == (["INFO:shop:charged"], False)


def test_patches_reach_the_application_and_not_the_simulation(virtual_cluster) -> None:
    async def application(servers: str) -> tuple:
        await send(servers)
        await asyncio.sleep(3600)
        time.sleep(7)
        with open("prices") as file:
            return time.time(), time.monotonic(), os.getpid(), file.read()

    with (
        mock.patch("time.sleep") as sleep,
        mock.patch("asyncio.sleep") as wait,
        mock.patch("time.time", return_value=5),
        mock.patch("time.monotonic", side_effect=[6]),
        mock.patch("os.getpid", return_value=7),
        mock.patch("socket.socket", side_effect=OSError),
        mock.patch("builtins.open", mock.mock_open(read_data="8")),
    ):
        run = virtual_cluster.run(application)
        assert time.time() == 5
    assert (run.value, sleep.mock_calls, wait.await_args_list) == ((5, 6, 7, "8"), [mock.call(7)], [mock.call(3600)])


def test_unavailable_values_cannot_pass_for_distinct(virtual_cluster) -> None:
    charged, seen = [], set()

    def work() -> None:
        @dataclass(frozen=True)
        class Charge:
            order: int

        charged.extend([Charge(1), Charge(1)])
        seen.update(charged)

    virtual_cluster.run(doing(work))
    assert (len(charged), len(seen)) == (2, 1)
    with pytest.raises(pytest.fail.Exception, match="is a Charge that cannot leave"):
        set(charged)


@pytest.mark.soak
def test_side_effects_context_and_a_logger_that_does_not_propagate(virtual_cluster, caplog, monkeypatch) -> None:
    charge, opened = mock.Mock(side_effect=[1, 2]), mock.mock_open()
    variable, local, logger = ContextVar[list]("orders"), threading.local(), logging.getLogger("quiet shop")
    variable.set([])
    local.orders = []
    monkeypatch.setattr(logger, "propagate", False)
    monkeypatch.setattr(logger, "handlers", [caplog.handler])

    def work() -> None:
        variable.get().append(charge())
        local.orders.append(1)
        opened("orders").write("a")
        logger.error("lost")

    virtual_cluster.run(doing(work))
    charge.assert_called_once()
    opened.return_value.write.assert_called_once_with("a")
    assert (variable.get(), local.orders, caplog.messages.count("lost")) == ([1], [1], 1)


def test_a_cache_stays_as_it_was_and_a_singleton_must_exist_before_the_run(virtual_cluster) -> None:
    price, early, late = (functools.lru_cache(one) for one in (lambda cents: 2 * cents, dict, lambda: Account()))
    early()
    virtual_cluster.run(doing(lambda: (early().update(a=price(1)), late().orders.append(1))))
    assert (price(1), early()) == (2, {"a": 2})
    with pytest.raises(pytest.fail.Exception, match="late has cached an object"):
        late()
    late.cache_clear()


@pytest.mark.soak
def test_a_failed_run_counts_once_although_it_is_repeated(virtual_cluster) -> None:
    charged = []
    with pytest.raises(AssertionError, match="repeats exactly"):
        virtual_cluster.run(doing(lambda: (charged.append(1), 1 / 0)))
    assert charged == [1]


@pytest.mark.soak
@pytest.mark.parametrize("end", ["SIGTERM", "exit", "own kill"])
def test_the_changes_survive_each_end_of_the_process(virtual_cluster, tmp_path: Path, end: str) -> None:
    charged = []

    async def application(servers: str) -> None:
        await send(servers)
        if (started := tmp_path / "started").exists():
            return
        started.touch()
        charged.append(1)
        if end == "exit":
            os._exit(0)
        os.kill(os.getpid(), signal.SIGTERM if end == "SIGTERM" else signal.SIGKILL)

    virtual_cluster.run(application, restarts=1)
    assert charged == [1]


@pytest.mark.soak
def test_a_module_that_only_the_coroutine_imports_must_not_be_used_later(
    virtual_cluster, monkeypatch, tmp_path
) -> None:
    (tmp_path / "late_shop.py").write_text("CHARGED = []")
    monkeypatch.syspath_prepend(tmp_path)
    virtual_cluster.run(doing(lambda: __import__("late_shop").CHARGED.append(1)))
    with pytest.raises(pytest.fail.Exception, match="only the coroutine imported late_shop"):
        __import__("late_shop")


@pytest.mark.soak
def test_the_applications_globals_last_for_one_test_or_example(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text("""
from faststream.kafka import KafkaBroker

broker, SEEN, handled = KafkaBroker("broker-1.fencepost.invalid:9092", logger=None), set(), 0

def charge(order):
    raise NotImplementedError

@broker.subscriber("orders", group_id="shop", auto_offset_reset="earliest")
async def handle(order: str):
    global handled
    handled += 1
    if order not in SEEN:
        SEEN.add(order)
        charge(order)
""")
    source = """
import asyncio, pytest, shop
from unittest import mock
from hypothesis import given, settings, strategies as st

pytestmark = pytest.mark.virtual_cluster("orders", brokers=1, controllers=1)

async def serve():
    await shop.broker.start()
    await asyncio.Event().wait()

def check(virtual_cluster):
    with mock.patch("shop.charge") as charge:
        virtual_cluster.run(serve, inputs={"orders": ["a", "a"]}, until_caught_up=True)
    charge.assert_called_once_with("a")
    assert (shop.SEEN, shop.handled) == ({"a"}, 2)

@pytest.fixture
def checked_at_teardown():
    yield
    assert shop.handled == 2

def test_first(virtual_cluster, checked_at_teardown):
    check(virtual_cluster)

@settings(deadline=None)
@given(st.booleans())
def test_examples(virtual_cluster, _):
    check(virtual_cluster)

def test_last():
    assert (shop.SEEN, shop.handled, type(shop.charge)) == (set(), 0, type(check))
"""
    pytest.importorskip("faststream")
    done = run_pytest(tmp_path, source)
    assert done.returncode == 0, done.stdout
