"""Refuses what cannot be combined with Kafka's own code."""

from dataclasses import replace

from fencepost.harness.java.kafka_code.choice import Part, part_words
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_share_groups
from fencepost.harness.spec.plugins.plugin import changes_in
from fencepost.harness.spec.run_spec import RunSpec, require_kraft
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import MASKED
from fencepost.model.bugs.catalogue import find_bug


def with_usable_parts(spec: RunSpec) -> RunSpec:
    """Return the spec without those parts of Kafka that a patch has added, and whose model it needs.

    Raises InputError if its code was not given, or if something in the spec would have no effect with it.
    """
    if (code := spec.kafka_code) is None:
        return spec
    code.require_paths()
    if spec.abilities.has_real_servers:  # they need no bridge
        return spec
    require_kraft(spec)
    if exact_release(spec) != code.release:
        raise InputError(
            f"the run has the {part_words(code.parts)} of Kafka {code.release}; give --kafka-code for another release"
        )
    if spec.procedure is not None and (spec.procedure.releases or spec.procedure.follows_levels):
        raise InputError("--kafka-code: it has one release and fixed feature levels; rehearse an upgrade without it")
    obstacles = {part: why for part in code.parts if (why := _why_model_is_needed(spec, part))}
    for part, why in obstacles.items():
        if part not in code.added_parts:
            raise InputError(f"--kafka-code: {why}; leave one of them out")
    if not obstacles:
        return spec
    parts = tuple(part for part in code.parts if part not in obstacles) or (Part.CONTROLLER,)
    return with_usable_parts(replace(spec, kafka_code=replace(code, parts=parts)))


def _why_model_is_needed(spec: RunSpec, part: Part) -> str | None:
    from fencepost.harness.java.kafka_code.parts import PARTS

    changes = [(f"--bug {bug}", patch) for bug in spec.bugs for patch in find_bug(bug, spec.mode).patches]
    changes += [(f"the plugin's {change.__name__}", change) for change in changes_in(spec.plugins)]
    for name, change in changes:
        if issubclass(change, PARTS[part].replaced):
            return f"{name} changes decisions that Kafka's classes make as the {part_words([part])}"
    if part is Part.RAFT and not config_of(spec).kafka.raft_prevote:
        return "fencepost.raft.prevote=false switches off what Kafka's Raft always does"
    if part is Part.COORDINATOR and uses_share_groups(spec):
        return "the workload has share groups, which need the simulated group coordinator"
    if part is Part.COORDINATOR and spec.coordinator_hash == MASKED:
        return 'without "coordinator_hash": "absolute", the stored run has other partitions than Kafka\'s coordinator'
    return None
