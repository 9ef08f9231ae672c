"""The plugin among a project's own fixtures, markers and ways to request a fixture."""

from pathlib import Path

import pytest
from suite.plugged_pytest import assert_only_these_fail, failures

PLUGIN = """
import pytest, types

@pytest.fixture(scope="session")
def live_cluster():
    return "theirs"

@pytest.fixture
def virtual_cluster():
    return types.SimpleNamespace(calls=0)

def pytest_generate_tests(metafunc):
    if "cluster" in metafunc.fixturenames:
        metafunc.parametrize("cluster", ["east"])
"""
FOREIGN = """
import sys, pytest

@pytest.mark.fencepost("off by one", seeds="many")
@pytest.mark.virtual_cluster(size=3)
def test_names(cluster, live_cluster):
    assert (cluster, live_cluster) == ("east", "theirs")

@pytest.mark.live_cluster("slow", topics=1)
def test_calls(virtual_cluster):
    assert virtual_cluster.calls == 0

def test_both(cluster, fencepost_cluster):
    assert (cluster, fencepost_cluster.spec.mode) == ("east", "kraft")
    ours = [one for name, one in sys.modules.items() if name.startswith("fencepost")]
    assert [one for one in ours if "@pytest_ar" in vars(one)] == []
"""


@pytest.mark.soak
def test_the_names_of_a_project_stay_its_own(tmp_path: Path) -> None:
    (tmp_path / "theirs.py").write_text(f"{PLUGIN}\npytest.register_assert_rewrite('fencepost')\n")
    found = failures(tmp_path, FOREIGN, "-p", "theirs")
    assert found == {"test_names[east]": "", "test_calls": "", "test_both[east-seed0]": ""}


REQUESTS = """
import unittest, pytest
pytestmark = pytest.mark.fencepost(brokers=2)
mark = pytest.mark.fencepost

@pytest.fixture(scope="module")
def wide(cluster):
    return cluster.spec

@pytest.fixture(scope="module")
def wide_by_name(request):
    return request.getfixturevalue("cluster").spec

@mark(seeds=[3, 4])
def test_wide(wide, request):
    assert (wide.shape.brokers, request.node.name) == (2, f"test_wide[seed{wide.seed}]")

class TestByName:
    def test_module(self, wide_by_name):
        assert wide_by_name.shape.brokers == 2

    @mark(brokers=4, seeds=[7])
    def test_own(self, wide_by_name):
        assert (wide_by_name.shape.brokers, wide_by_name.seed) == (4, 7)

    @mark(seeds=2)
    def test_seeds(self, request):
        request.getfixturevalue("cluster")

    @pytest.mark.live_cluster(brokers=1)
    def test_other_marker(self, request):
        request.getfixturevalue("cluster")

class TestOverride:
    @pytest.fixture(params=["mine"])
    def cluster(self, cluster):
        return cluster.spec.seed

    @mark(seeds=[5, 6])
    def test_it(self, cluster):
        assert cluster in (5, 6)

@pytest.mark.parametrize("cluster", [{"brokers": 5}, 5], indirect=True)
def test_indirect(cluster):
    assert cluster.spec.shape.brokers == 5

@mark(brokers=3)
@pytest.mark.parametrize("brokers", [3, pytest.param(4, marks=mark(brokers=4))])
def test_case(cluster, brokers):
    assert cluster.spec.shape.brokers == brokers

def test_late(cluster, request):
    request.applymarker(mark(brokers=5))

class TestUnit(unittest.TestCase):
    @pytest.fixture(autouse=True)
    def take(self, cluster):
        self.cluster = cluster

    def test_it(self):
        assert self.cluster.spec.shape.brokers == 2

from fencepost.testing import ClusterMachine

def machine(**attributes):
    return type("Orders", (ClusterMachine,), attributes)()

def test_machine():
    assert [len(one.cluster.brokers) for one in (machine(), machine(brokers=1))] == [2, 1]
    assert mark(mode="zk")(type("Marked", (ClusterMachine,), {}))().mode == "zk"
    assert machine(topic="orders", own=lambda self: self.topic).own() == "orders"
    assert machine(duration="3s")._run().result.spec.duration_us == 3_000_000

@mark(brokers=4)
def test_marked_machine():
    assert machine(brokers=1).brokers == 4

@pytest.mark.parametrize("name, value", [("broker", 5), ("seeds", 2), ("workload", "transactions"), ("combined", True)])
def test_refused(name, value):
    machine(**{name: value}).teardown()

def test_changed():
    orders = machine()
    orders.brokers = 5
    orders.teardown()

def test_never_torn_down():
    orders = machine(bug="KAFKA-18106", brokers=3)
    orders.inject({"kind": "kill", "at": "0s", "duration": "450ms", "target": "leader orders-0"})
    orders.wait(1000)

TestOrders = type("Orders", (ClusterMachine,), {}).TestCase
TestOrders.brokers = 5
"""


def test_a_setting_is_applied_or_refused(tmp_path: Path) -> None:
    found = failures(tmp_path, REQUESTS)
    assert {"test_wide[seed4]", "test_case[seed0-4]", "TestOverride.test_it[mine-seed6]"} <= found.keys()
    expected = {
        "TestByName.test_seeds": "2 seeds need a test each",
        "TestByName.test_other_marker": "live_cluster has no effect on cluster",
        "test_indirect[seed0-5]": "must be a dict",
        "test_late[seed0]": "was added after cluster was set up",
        "test_refused[broker-5]": "did you mean brokers?",
        "test_refused[seeds-2]": "cannot have 2 seeds",
        "test_refused[workload-transactions]": "no operation is a txn",
        "test_refused[combined-True]": "combined is not a setting",
        "test_changed": "brokers was changed after",
        "test_never_torn_down": "NoFencedBrokerInIsr",
        "TestOrders.runTest": "set Orders.brokers",
    }
    assert_only_these_fail(found, expected)


UNREAD = """
import threading, pytest
from fencepost.testing import LiveCluster

def small():
    return LiveCluster(["orders"], brokers=1, controllers=1)

@pytest.fixture(scope="class")
def kafka():
    with small() as cluster:
        yield cluster

class TestShared:
    def test_first(self, kafka):
        kafka.inject("lost-ack")

    @pytest.mark.xfail
    def test_last(self, kafka):
        raise KeyError

class TestRead:
    def test_first(self, kafka):
        kafka.inject("lost-ack")

    def test_last(self, kafka):
        assert kafka.result().verdict == "unknown"

@pytest.mark.parametrize("how", ["fault", "calm", "skip"])
def test_own(how):
    with small() as cluster:
        cluster.inject(*([] if how == "calm" else ["lost-ack"]))
        if how == "skip":
            pytest.skip()

@pytest.mark.live_cluster(pipelines=["orders:invoices"])
def test_marker(kafka):
    pass

def test_by_name(request):
    def check():
        try:
            assert not request
        except Exception:
            pass
    request.getfixturevalue("live_cluster")
    (thread := threading.Thread(target=check)).start()
    thread.join()

def test_left_running():
    global kept
    kept = small().__enter__()

def test_last():
    kept.inject("lost-ack")
"""


@pytest.mark.soak
def test_no_verdict_goes_unread(tmp_path: Path) -> None:
    expected = {
        "TestShared.test_last": "which the fixture kafka made",
        "test_own[fault]": "Nobody read the verdict",
        "test_marker": "no effect on your own LiveCluster",
        "test_by_name": "a thread, a task or a handler hid it",
        "test_last": "test_left_running made",
    }
    assert_only_these_fail(failures(tmp_path, UNREAD), expected)
