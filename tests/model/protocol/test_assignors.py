"""Every assignor gives each subscribed partition to one subscriber."""

from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.model.configuration.modelled import assignor_names
from fencepost.model.protocol.assignors import range_assignment, round_robin_assignment, sticky_assignment

_COUNTS = st.dictionaries(st.sampled_from("xyz"), st.integers(1, 5))
_SUBSCRIPTIONS = st.dictionaries(st.sampled_from("abcd"), st.sets(st.sampled_from("wxyz")), min_size=1)


@settings(max_examples=60, derandomize=True, deadline=None)
@given(_SUBSCRIPTIONS, _COUNTS, _SUBSCRIPTIONS)
def test_each_partition_goes_to_one_subscriber(subscriptions, counts, earlier):
    wanted = sorted(
        (topic, index)
        for topic, count in counts.items()
        for index in range(count)
        if any(topic in topics for topics in subscriptions.values())
    )
    previous = range_assignment(earlier, dict.fromkeys("xyz", 5))
    for assigned in (
        range_assignment(subscriptions, counts),
        round_robin_assignment(subscriptions, counts),
        sticky_assignment(subscriptions, counts, previous),
    ):
        assert sorted(one for partitions in assigned.values() for one in partitions) == wanted
        assert all(topic in subscriptions[member] for member, own in assigned.items() for topic, _ in own)


def test_the_first_members_get_the_longer_ranges():
    assert range_assignment({"a": "x", "b": "x"}, {"x": 3}) == {"a": [("x", 0), ("x", 1)], "b": [("x", 2)]}


def test_a_new_member_takes_only_its_share():
    before = sticky_assignment({"a": "x", "b": "x"}, {"x": 6}, {})
    after = sticky_assignment({"a": "x", "b": "x", "c": "x"}, {"x": 6}, before)
    assert [len(own) for own in after.values()] == [2, 2, 2]
    assert all({*after[member]} <= {*before[member]} for member in before)


def test_assignors_are_named_by_class_or_by_protocol():
    text = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor, a.RoundRobinAssignor,cooperative-sticky,"
    assert assignor_names(text) == ("cooperative-sticky", "roundrobin", "cooperative-sticky")
