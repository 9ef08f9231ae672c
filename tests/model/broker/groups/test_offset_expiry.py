"""Unused offsets expire after the retention period, and the rules do not report that as a loss."""

from dataclasses import replace

import pytest
from model_parts.group_broker import CLICKS, CONFIG, ORDERS, Answer, loaded_broker
from small_runs.steady_workload import with_steady_workload

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.broker.groups.offset_expiry import OffsetExpiry
from fencepost.model.configuration.effective import SHORTENED
from fencepost.model.protocol.group import OffsetCommitRequest

SECOND = 1_000_000


@pytest.fixture
def broker():
    broker = loaded_broker(replace(CONFIG, offsets_retention_us=8 * SECOND, offsets_retention_check_interval_us=SECOND))
    broker.log.commits_at_once = True
    return broker


def test_without_a_group_each_commit_has_its_own_retention(broker):
    broker.commit_offset(5)
    broker.run(5 * SECOND)
    broker.commit_offset(6, partition=CLICKS)
    broker.run(5 * SECOND)
    assert (broker.committed(), broker.committed(CLICKS)) == (-1, 6)
    assert [event.value for event in broker.seen("offset-expired")] == [
        {"of": "orders-0", "partition": "__consumer_offsets-0", "record_offset": 2}
    ]


def test_a_group_keeps_the_offsets_of_the_topics_that_it_reads(broker):
    (member,) = broker.form_group(None)
    broker.commit_offset(5, member, 1)
    broker.commit_offset(6, member, 1, partition=CLICKS)
    broker.run(9 * SECOND)
    assert (broker.committed(), broker.committed(CLICKS)) == (5, -1)


def test_the_retention_begins_when_the_last_member_leaves_and_outlasts_a_failover(broker):
    (member,) = broker.form_group(None)
    broker.commit_offset(5, member, 1)
    broker.run(9 * SECOND)
    broker.leave(member)
    broker.log.follow(2)
    broker.run(4 * SECOND)
    broker.serve(3)
    broker.run(SECOND)
    assert broker.committed() == 5
    broker.run(2 * SECOND)
    assert broker.committed() == -1


def test_a_commit_with_its_own_retention_expires_after_that(broker):
    request = OffsetCommitRequest("g", -1, "", None, ((ORDERS, 5, -1),), retention_us=3 * SECOND)
    broker.coordinator.handle_offset_commit(request, Answer())
    broker.run(2 * SECOND)
    assert broker.committed() == 5
    broker.run(2 * SECOND)
    assert broker.committed() == -1


def test_a_commit_that_waits_for_its_replicas_stays(broker):
    broker.log.commits_at_once = False
    broker.commit_offset(5)
    broker.run(10 * SECOND)
    assert not broker.seen("offset-expired")


def run_with_a_short_retention(mode):
    return run(
        with_steady_workload(
            RunSpec(
                1,
                mode,
                SHORTENED,
                duration_us=4 * SECOND,
                faults=[],
                properties={"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "3000"},
            )
        )
    )


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_cluster_that_expires_offsets_in_use_breaks_the_rules_of_expiry_and_no_other(monkeypatch, mode):
    assert run_with_a_short_retention(mode).verdict == "valid"
    monkeypatch.setattr(OffsetExpiry, "unused_since_us", lambda *_: -4 * SECOND)
    results = run_with_a_short_retention(mode).results
    assert {violation.rule for result in results for violation in result.violations} == {
        "OffsetInUseNeverExpires",
        "OffsetKeptForRetention",
    }
