"""A rule counts as applied to a patch only if all its clauses run on whole Kafka."""

from fencepost.harness.engines.kafka.unapplied_rules import unapplied_rules


def test_a_rule_is_named_unless_all_its_clauses_run() -> None:
    names = unapplied_rules(["org/apache/kafka/controller/ClusterControlManager"], "kraft")
    assert "LeaderBoundedTime (in part)" in names
    assert not [name for name in names if name.startswith("UnfencedBoundedTime")]
    assert "CoordinatorBoundedTime" in unapplied_rules(["org/apache/kafka/coordinator/group/Group"], "kraft")
