"""Hypothesis strategies for simulated Kafka clusters: faults, workloads, shapes, configurations, and whole runs.

    from hypothesis import given
    from fencepost.strategies import scenarios

    @given(scenario=scenarios())
    def test_nothing_is_lost(cluster, scenario):
        cluster.run(*scenario).assert_valid()
"""

from fencepost.harness.property.strategies.applications import application_faults
from fencepost.harness.property.strategies.faults import faults, schedules, stories, targets, triggers
from fencepost.harness.property.strategies.operations import TRANSACTIONAL, operations, transactions, workloads
from fencepost.harness.property.strategies.scenarios import Scenario, scenarios
from fencepost.harness.property.strategies.specs import configurations, shapes, specs
from fencepost.nemesis.core.faults import Fault, Trigger

__all__ = [
    "TRANSACTIONAL", "Fault", "Scenario", "Trigger", "application_faults", "configurations", "faults", "operations",
    "scenarios", "schedules", "shapes", "specs", "stories", "targets", "transactions", "triggers", "workloads",
]
