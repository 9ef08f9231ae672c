"""A run of whole Kafka goes on until its groups have converged."""

from written.served_history import KEY, ServedHistory

from fencepost.harness.engines.kafka.settling_groups import SettlingGroups


def test_a_group_has_converged_when_each_partition_has_one_owner():
    history = ServedHistory()
    groups = SettlingGroups(history.recorder.events)
    assert groups.have_converged([KEY])
    history.joins("a", KEY)
    assert groups.have_converged([KEY, "audit-0"])
    assert not groups.have_converged([KEY, "orders-1"])
    history.joins("b", KEY)
    assert not groups.have_converged([KEY])
    history.reports("b", "closed")
    assert groups.have_converged([KEY])
