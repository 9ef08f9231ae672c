"""Expired records must go, unless their topic keeps them longer."""

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.generators.clients import one_write, topic_creations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.workload import Op
from fencepost.model.broker.log_retention import LogRetention

NAMES = ("log.retention.ms", "log.roll.ms", "log.retention.check.interval.ms", "log.initial.task.delay.ms")


@pytest.mark.parametrize(
    ("is_idle", "configs", "rules"),
    [(False, {}, []), (True, {}, ["ExpiredRecordsDeleted"]), (True, {"retention.ms": "60000"}, [])],
)
def test_a_broker_that_stops_deleting(monkeypatch, is_idle, configs, rules):
    if is_idle:
        monkeypatch.setattr(LogRetention, "start", lambda _: None)
    workload = [
        *topic_creations("t", 500_000, 3, configs),
        one_write(900_000, 0, "t", 0),
        Op("describe-topics", at_us=7_000_000, client=0),
    ]
    spec = RunSpec(1, duration_us=2_000_000, properties=dict.fromkeys(NAMES, "300"), faults=[], workload=workload)
    assert [violation.rule for one in run(spec).results for violation in one.violations] == rules
