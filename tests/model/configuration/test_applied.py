"""The value that applies when the files of nodes differ."""

import pytest

from fencepost.model.configuration.checked import GivenProperties, NoEffect
from fencepost.model.configuration.cluster.precedence import (
    ELR,
    MIN_ISR,
    REPLICATION,
    RULES,
    UNCLEAN,
    Situation,
    rules_for,
)
from fencepost.model.configuration.cluster.reading import read_cluster
from fencepost.model.configuration.properties_file import Property

FLUSH = "log.flush.interval.messages"


def applied(release: str | None, name: str, controllers: list, brokers: list, **more: str) -> GivenProperties:
    """Each node has one of the values; None leaves the setting out."""
    nodes = []
    for number, (role, value) in enumerate(
        [*(("controller", one) for one in controllers), *(("broker", one) for one in brokers)]
    ):
        file = {
            "process.roles": role,
            "node.id": str(number + 10 * (role == "broker")),
            "controller.quorum.voters": "0@a:1",
            "controller.listener.names": "CONTROLLER",
            name: value,
            "listeners": "CONTROLLER://:1" if role == "controller" else "PLAINTEXT://:2",
            **{key.replace("_", "."): text for key, text in more.items()},
        }
        nodes.append((f"n{number}", [Property(key, str(text), f"n{number}") for key, text in file.items() if text]))
    return read_cluster(nodes, "kraft", release).given


@pytest.mark.parametrize(
    ("release", "name", "controllers", "brokers", "value", "remark"),
    [
        ("4.4", MIN_ISR, [None], [2, 2], None, "It belongs on the controllers (n1)"),
        ("4.1", MIN_ISR, [2], [None, None], "2", None),
        ("4.1", MIN_ISR, [], [2], None, "their files are not given"),
        ("4.0", MIN_ISR, [None], [2, 2], "2", None),
        ("3.9", MIN_ISR, [2], [None, None], None, "It belongs on the brokers (n0)"),
        (None, MIN_ISR, [None], [2, 2], None, "with eligible leader replicas"),
        ("4.0", MIN_ISR, [2], [2, 1, 2], "1", "the weakest value counts: 1 in n2"),
        ("4.1", REPLICATION, [3], [None] * 3, None, "for topics created on first use"),
        ("4.4", REPLICATION, [3], [None] * 3, "3", None),
        ("4.4", REPLICATION, [3], [2] * 3, "2", "for topics created on first use"),
        ("4.4", REPLICATION, [None], [3] * 3, None, "for topics created by an admin client"),
        ("4.0", UNCLEAN, ["true"], ["false"], "true", "It belongs on the controllers"),
        ("4.0", UNCLEAN, [None], ["true"], None, "It belongs on the controllers"),
        ("4.0", FLUSH, [None], [1, 1, None], None, "the weakest value counts"),
        ("4.0", FLUSH, [None], [1, 1, 1], "1", None),
    ],
)
def test_the_value_and_the_remark(release, name, controllers, brokers, value, remark):
    given = applied(release, name, controllers, brokers)
    remarks = [line for line in given.remarks if isinstance(line, NoEffect)]
    assert given.modelled.get(name) == value
    assert [remark in line for line in remarks] == [True] * bool(remark)


def test_the_brokers_minimum_counts_in_a_cluster_without_eligible_leader_replicas():
    assert applied("4.4", MIN_ISR, [None], [2], **{ELR: "false"}).modelled[MIN_ISR] == "2"


def test_the_brokers_replication_factor_does_not_count_if_they_create_no_topics():
    given = applied("3.9", REPLICATION, [3], [None] * 3, auto_create_topics_enable="false")
    assert given.modelled[REPLICATION] == "3"


@pytest.mark.parametrize(
    "situation",
    [Situation("zk", (2, 8)), *(Situation("kraft", (4, minor), elr) for minor in range(5) for elr in (False, True))],
)
def test_one_rule_decides_each_setting_and_way_of_creating_a_topic(situation):
    for name in {name for rule in RULES for name in rule.names}:
        ways = [rule.creation for rule in rules_for(name, situation)]
        assert ways == [None] or len(set(ways) - {None}) == len(ways) == 2
