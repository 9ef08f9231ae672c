"""Simulated runs whose controllers are compared with Kafka's classes at every decision."""

from collections import Counter

from suite.prerequisites import providing

from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.java.kafka_code.controller.comparison import DecisionComparison
from fencepost.harness.java.kafka_code.jvm import jvm_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.simulation.execution import Execution, make_cluster
from fencepost.harness.spec.as_released import as_released, exact_release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.releases import ELR_FEATURE, TABLE, named_release

#: The bridge fits the releases from 4.0 on.
RELEASES = tuple(f"{name}.0" for name, release in TABLE.items() if ELR_FEATURE in release.features)


def new_comparison(version: str) -> DecisionComparison:
    """Return a comparison with that release's jars. Skips the test if they cannot be fetched."""
    with providing("kafka"):
        class_path = kafka_class_path(version=version)
    return DecisionComparison(jvm_of(class_path), named_release(version, "kraft"))


def execution_with(spec: RunSpec, variants: dict[type, type]) -> Execution:
    """Run the spec to its end, with these subclasses in the place of the model's components."""

    class Varied(Execution):
        def _new_cluster(
            self, spec: RunSpec, config: EffectiveConfig, refusals: Counter[str] | None, acts: Counter[type] | None
        ) -> SimulatedCluster:
            return make_cluster(spec, config, self.recorder, refusals, acts, variants)

    with infrequent_gc():
        execution = Varied(spec)
        execution.run_to_end()
    return execution


def compared(spec: RunSpec) -> DecisionComparison:
    """Run the spec beside the classes of its release."""
    comparison = new_comparison(exact_release(spec))
    execution_with(spec, comparison.variants())
    return comparison


def seed_of(version: str, seed: int) -> RunSpec:
    """Return a seed of the default campaign, as released."""
    return as_released(RunSpec(seed, draws_cluster=True).with_release(version))
