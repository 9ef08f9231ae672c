"""Counts, lists and node names in messages."""

from fencepost.harness.runtime.text.words import NodeNames, joined
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count


def test_counts_and_lists():
    assert count(1, "record") == "1 record"
    assert count(1904, "ISR change") == "1,904 ISR changes"
    assert joined(["a", "b", "c"]) == "a, b and c"
    assert [count(2, thing) for thing in ("loss", "reply", "key", "batch", "epoch")] == [
        "2 losses",
        "2 replies",
        "2 keys",
        "2 batches",
        "2 epochs",
    ]
    assert joined([]) == "none"


def test_node_names():
    names = NodeNames(Header.of({"controllers": [1, 101], "brokers": [1, 2], "clients": [1001]}))
    assert [names(node) for node in (1, 2, 101, 1001, 9)] == [
        "node 1",
        "broker 2",
        "controller 101",
        "client 0",
        "node 9",
    ]
    assert NodeNames(Header.of({"brokers": [1], "zookeepers": [201]}))(201) == "ZooKeeper server 201"
