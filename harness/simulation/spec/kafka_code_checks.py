"""Refuses what cannot be combined with Kafka's own code."""

from fencepost.harness.simulation.plugins.plugin import changes_in
from fencepost.harness.simulation.spec.as_released import exact_release
from fencepost.harness.simulation.spec.spec import RunSpec, require_kraft
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import find_bug


def check_kafka_code(spec: RunSpec) -> None:
    """Raise InputError if the spec's code was not given, or if a part of the spec would have no effect with it."""
    if (code := spec.kafka_code) is None:
        return
    from fencepost.harness.kafka_code.flaw_tracing import REPLACED

    require_kraft(spec)
    code.require_paths()
    if exact_release(spec) != code.release:
        raise InputError(f"the run has the controller of Kafka {code.release}; give --kafka-code for another release")
    if spec.procedure is not None and (spec.procedure.releases or spec.procedure.follows_levels):
        raise InputError("--kafka-code: it has one release and fixed feature levels; rehearse an upgrade without it")
    changes = [(f"--bug {bug}", patch) for bug in spec.bugs for patch in find_bug(bug, spec.mode).patches]
    changes += [(f"the plugin's {change.__name__}", change) for change in changes_in(spec.plugins)]
    for name, change in changes:
        if issubclass(change, REPLACED):
            raise InputError(f"--kafka-code: {name} changes decisions that Kafka's classes make; leave one of them out")
