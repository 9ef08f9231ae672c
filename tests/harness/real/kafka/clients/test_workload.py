"""The workload of real clients."""

from fencepost.harness.real.kafka.clients.workload import renamed


def test_on_an_existing_cluster_only_own_names_are_touched() -> None:
    workload = [
        {"f": "produce", "topic": "orders", "partition": 0},
        {"f": "poll", "group": "billing", "topics": ["orders"]},
        {"f": "create-acl", "key": "topic:clicks"},
        {"f": "create-acl", "key": "topic:*"},
        {"f": "create-acl", "key": "cluster:kafka-cluster"},
        {"f": "unregister-broker", "key": "1"},
        {"f": "final-offsets", "group": "billing", "partitions": [["orders", 0]]},
        {"f": "describe-topics"},
    ]
    assert renamed(workload, "own-") == [
        {"f": "produce", "topic": "own-orders", "partition": 0},
        {"f": "poll", "group": "own-billing", "topics": ["own-orders"]},
        {"f": "create-acl", "key": "topic:own-clicks"},
        {"f": "final-offsets", "group": "own-billing", "partitions": [["own-orders", 0]]},
        {"f": "describe-topics"},
    ]
