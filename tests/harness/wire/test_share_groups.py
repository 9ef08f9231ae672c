"""Share groups over the wire: the responses of real Kafka, a closed connection, and a group's own settings."""

import pytest
from on_the_wire.wire_cluster import assert_valid
from on_the_wire.wire_exchanges import share_groups, stored_lines
from on_the_wire.wire_peer import SimulatedPeer
from written.checked_history import broken_rules
from written.share_history import OF_SIMULATION

from fencepost.model.broker.share.membership import ShareMembership


@pytest.mark.parametrize("exchange", share_groups.EXCHANGES, ids=lambda exchange: exchange.__name__)
def test_the_responses_are_those_of_kafka(exchange):
    peer = SimulatedPeer(exchange.__name__, more=share_groups.PROPERTIES)
    exchange(peer)
    assert peer.lines == stored_lines(exchange.__name__, share_groups.STORED)
    assert_valid(peer.cluster.execution)


def test_a_closed_connection_releases_its_records():
    peer = SimulatedPeer("closed", more=share_groups.PROPERTIES)
    group = share_groups.Group(peer)
    group.write(1)
    group.fetch("a")
    peer.send_bytes("no request", b"\0\0\0\1\0")
    group.fetch("b")
    assert peer.lines[-1].endswith("{1: 2}")
    assert_valid(peer.cluster.execution)


def test_dead_letters_of_the_brokers_leave_a_gap():
    peer = SimulatedPeer("g", more=share_groups.PROPERTIES)
    alter(peer, {"errors.deadletterqueue.topic.name": "dlq.g"})
    share_groups.Group(peer)
    assert ["dead letters" in gap for gap in peer.cluster.execution.context.gaps] == [True]


def test_an_unsubscribed_topic_is_taken_away_before_the_next_target():
    peer = SimulatedPeer("g", more=share_groups.PROPERTIES)
    group = share_groups.Group(peer)
    alter(peer, {"share.assignment.interval.ms": "15000"})
    answer = peer.silently("share_group_heartbeat", 1, **group.beat("a", group.member_epoch, ["other"]))
    assert answer["member_epoch"] == group.member_epoch
    assert not answer["assignment"]["topic_partitions"]
    assert_valid(peer.cluster.execution)


@pytest.mark.parametrize(
    ("stays_assigned", "wait_us", "is_broken"), [(True, 0, True), (False, 29_000_000, False), (False, 31_000_000, True)]
)
def test_a_record_of_an_unsubscribed_topic(stays_assigned, wait_us, is_broken, monkeypatch):
    if stays_assigned:
        monkeypatch.setattr(ShareMembership, "subscribed_partitions", lambda _, member: member.assignment)
    peer = SimulatedPeer("g", more=share_groups.PROPERTIES)
    group = share_groups.Group(peer)
    alter(peer, {"share.assignment.interval.ms": "15000"})
    peer.silently("share_group_heartbeat", 1, **group.beat("a", group.member_epoch, ["other"]))
    peer.cluster.run_for(wait_us)
    group.write(1)
    group.fetch("a")
    run = peer.cluster.execution
    assert ("ShareOnlySubscribed" in broken_rules(run.header, run.recorder.events, *OF_SIMULATION)) == is_broken


def test_a_session_too_many_is_refused_after_the_wait():
    peer = SimulatedPeer(
        "g", more={**share_groups.PROPERTIES, "group.share.max.share.sessions": "1", "group.share.max.size": "1"}
    )
    group = share_groups.Group(peer)
    began_us = peer.cluster.execution.cluster.now_us
    group.fetch("b", max_wait=2000)
    assert "SHARE_SESSION_LIMIT_REACHED" in peer.lines[-1]
    assert peer.cluster.execution.cluster.now_us - began_us >= 2_000_000


def test_the_brokers_properties_limit_a_groups_settings():
    peer = SimulatedPeer("g", more={**share_groups.PROPERTIES, "group.share.min.record.lock.duration.ms": "2000"})
    alter(peer, {"share.record.lock.duration.ms": "2000"})
    alter(peer, {"share.record.lock.duration.ms": "1999"}, "INVALID_CONFIG")


def alter(peer, settings, error=None):
    configs = [{"name": name, "value": value} for name, value in settings.items()]
    resource = {"resource_type": 32, "resource_name": "g", "configs": configs}
    assert peer.silently("incremental_alter_configs", 1, resources=[resource])["responses"][0]["error_code"] == error


@pytest.mark.parametrize("protocol", ["consumer", "share"])
def test_only_the_group_with_its_own_timeouts_gets_them(protocol):
    peer = SimulatedPeer("settings", more=share_groups.PROPERTIES)
    alter(peer, {f"{protocol}.session.timeout.ms": "60000", f"{protocol}.heartbeat.interval.ms": "7000"})
    join = {"member_id": "a", "subscribed_topic_names": ["t"], "rebalance_timeout": 1000, "topic_partitions": []}
    answers = [peer.silently(f"{protocol}_group_heartbeat", 1, group_id=name, member_epoch=0, **join) for name in "gh"]
    assert [answer["heartbeat_interval"] for answer in answers] == [7000, 5000]
    for wait_us, members in ((58_000_000, [1, 0]), (3_000_000, [0, 0])):
        peer.cluster.run_for(wait_us)
        groups = peer.silently(f"{protocol}_group_describe", 1, group_ids=["g", "h"])["groups"]
        assert [len(group["members"]) for group in groups] == members
    assert not peer.cluster.execution.context.unused_settings.lines()
    assert_valid(peer.cluster.execution)
