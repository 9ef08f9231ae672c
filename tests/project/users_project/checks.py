"""The tests of that project. Those with `wrong` in their names must fail."""

import sys
from unittest import mock

import pytest
import shop
from freezegun import freeze_time

from fencepost import FencepostError
from fencepost.testing import LiveCluster

pytestmark = pytest.mark.filterwarnings("error::fencepost.testing.FencepostWarning")
ORDERS = {"orders": ["a", "b", "c"]}


@pytest.mark.fencepost(duration="2s")
def test_the_simulator_is_not_rewritten(cluster):
    assert cluster.spec.duration_us == 2_000_000
    assert not [name for name, one in sys.modules.items() if name.startswith("fencepost") and "@pytest_ar" in vars(one)]


@freeze_time("2020-02-29")
def test_a_frozen_clock(virtual_cluster):
    records = virtual_cluster.run(shop.publish, ["lost-ack"]).records("orders")
    assert sorted(one.value for one in records) == [b"2020-02-29 %d" % number for number in (0, 1, 2, 4)]


def test_a_ticking_clock(virtual_cluster):
    with freeze_time("2020-02-29", tick=True), pytest.raises(FencepostError, match="without tick=True"):
        virtual_cluster.run(shop.publish)


@pytest.mark.asyncio
async def test_inside_an_event_loop(virtual_cluster):
    with mock.patch("shop.charge") as charge:
        virtual_cluster.run(shop.bill, inputs=ORDERS, until_caught_up=True)
    assert charge.call_count == 3


@pytest.mark.asyncio
async def test_in_real_time(live_cluster):
    await shop.publish(live_cluster.bootstrap_servers)
    assert len(live_cluster.records("orders")) == 4


def test_wrong_charges(virtual_cluster, monkeypatch):
    charged = []
    monkeypatch.setattr(shop, "charge", charged.append)
    virtual_cluster.run(shop.bill, ["crash-before-commit"], inputs=ORDERS, until_caught_up=True)
    assert len(charged) == len(set(charged)), "charged twice"


def test_wrong_log(virtual_cluster, caplog):
    virtual_cluster.run(shop.publish)
    assert "dropped" not in caplog.text


@pytest.mark.timeout(3, func_only=True)
def test_wrong_endless_loop(virtual_cluster):
    async def spin():
        while True:
            pass

    virtual_cluster.run(spin)


@pytest.fixture(scope="class")
def kafka():
    with LiveCluster(topics=["orders"]) as cluster:
        yield cluster


@pytest.mark.asyncio
async def test_wrong_shared_cluster(kafka):
    kafka.inject("lost-ack")
    await shop.publish(kafka.bootstrap_servers, is_idempotent=False)
