"""Generates the faults that a spec's plugins define."""

from functools import partial

from fencepost.harness.spec.plugins.faults import parts_of, selected_faults
from fencepost.harness.spec.run_spec import RunSpec, plugin_info
from fencepost.harness.spec.schedule_checks import check_generated
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault

#: How often a generated schedule has each fault of a plugin: at least and at most.
_OCCURRENCES = (2, 4)


def generate_plugin_faults(spec: RunSpec, timing: FaultTiming) -> list[Fault]:
    """Return a few occurrences of each selected fault, each in its own part of the fault phase. Raises InputError."""
    faults: list[Fault] = []
    for name in selected_faults(spec.draw_from, spec.plugins):
        rng = Stream(spec.seed, f"plugin fault {name}")
        occurrences = rng.between(*_OCCURRENCES)
        share_us = (timing.end_us - timing.begin_us) // occurrences
        for number in range(occurrences):
            at_us = timing.begin_us + number * share_us + rng.below(share_us // 2 + 1)
            parts = parts_of(spec.plugins, name, number, partial(plugin_info, spec), at_us)
            check_generated(spec, parts, f"the plugin's fault {name}")
            faults += parts
    return faults
