"""Rebuilds a stored run for `--schedule` from the list of faults that was copied out of its `spec.json`.

The aim is the same run again, so that a user can take one fault out and see what it changes. Its cluster and workload
are generated again, which gives the same run only with the same seed and options.
"""

from fencepost.harness.simulation.execution import complete
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.nemesis.core.faults import Fault


def with_generated_faults(generating: RunSpec, faults: list[Fault], source: str) -> tuple[RunSpec, list[str]]:
    """Return the run that the options generate, with these faults instead of its own.

    The second result is a note if the faults seem to come from another run.
    generating: the spec from the same options without a schedule.
    """
    spec = with_required_quorum(with_generated_cluster(generating))
    config = config_of(spec)
    # Generate the seed's own workload and faults. The faults serve only to see whether the given ones are among them.
    spec = complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape))
    if any(fault in spec.schedule for fault in faults):
        return spec.with_schedule(faults), []
    note = (
        f"{source}: seed {spec.seed} with these options generates other faults, so this may be another run than the "
        "one they are from; give that run's whole spec.json to repeat it"
    )
    return spec.with_schedule(faults), [note]
