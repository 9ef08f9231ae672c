"""Property tests for your own system, and for a simulated Kafka cluster as a state machine.

    from hypothesis import given, strategies as st
    from fencepost.testing import System, exercise, plans

    @given(plans({"put": st.tuples(st.just("x"), st.sampled_from("123")), "get": st.just("x")}))
    def test_linearizable(plan):
        exercise(Store(), plan).assert_linearizable("kv")

`Store` is a `System`, which defines `start`, `stop` and `invoke`. For Kafka, see `ClusterMachine`; for your
own Kafka clients, `LiveCluster`.
"""

from fencepost.harness.property.cluster.fixture import SteppedCluster
from fencepost.harness.property.cluster.live import LiveCluster
from fencepost.harness.property.cluster.machine import ClusterMachine
from fencepost.harness.property.cluster.steps import InjectedFault
from fencepost.harness.property.context import FencepostWarning
from fencepost.harness.property.strategies.plans import calls, interleavings, plans
from fencepost.harness.property.systems.exercise import exercise
from fencepost.harness.property.systems.interleaving import Interleaving, pause
from fencepost.harness.property.systems.process_system import ProcessSystem
from fencepost.harness.property.systems.recording import NotLinearizable, Recording
from fencepost.harness.property.systems.system import Call, Refused, System, Unclear
from fencepost.model.cluster.epoch_witness import StaleRequest

__all__ = [
    "Call",
    "ClusterMachine",
    "FencepostWarning",
    "InjectedFault",
    "Interleaving",
    "LiveCluster",
    "NotLinearizable",
    "ProcessSystem",
    "Recording",
    "Refused",
    "StaleRequest",
    "SteppedCluster",
    "System",
    "Unclear",
    "calls",
    "exercise",
    "interleavings",
    "pause",
    "plans",
]
