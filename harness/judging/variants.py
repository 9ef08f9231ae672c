"""The variants of a spec that extra runs have: without a change, a patch or a flaw, and with another timing."""

from collections.abc import Iterable
from dataclasses import replace

from fencepost.harness.java.kafka_code.choice import Experiment
from fencepost.harness.simulation.plugin_use import without_changes
from fencepost.harness.spec.plugins.plugin import change_names
from fencepost.harness.spec.run_spec import RunSpec, inspected
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.histories.header import Header

#: A change or a flaw shifts the timing of all that follows it, so one run without it proves little.
TIMINGS = 4


def timings_of(spec: RunSpec) -> list[RunSpec]:
    """Return a complete spec with its own seed and the next ones, which keep the faults and the operations."""
    return [replace(spec, seed=spec.seed + number) for number in range(TIMINGS)]


def as_extra_run(spec: RunSpec) -> RunSpec:
    """Return the spec without what concerns only the examined run, so that equal variants compare equal."""
    code = spec.kafka_code and spec.kafka_code.in_experiment(spec.kafka_code.experiment)
    return inspected(replace(spec, doubted_flaws=(), kafka_code=code), Inspection())


def with_flaws(spec: RunSpec, flaws: Iterable[str]) -> RunSpec:
    """Return the spec with only these of its flaws, which keep their order. The others leave its bugs too."""
    left_out = set(spec.flaws or ()).difference(flaws)
    bugs = tuple(bug for bug in spec.bugs if bug not in left_out)
    return replace(spec, bugs=bugs, flaws=spec.flaws and tuple(flaw for flaw in spec.flaws if flaw not in left_out))


def without_flaws(spec: RunSpec, flaws: Iterable[str]) -> RunSpec:
    """Return the spec with its other flaws."""
    return with_flaws(spec, set(spec.flaws or ()).difference(flaws))


def is_changed(spec: RunSpec) -> bool:
    """Return whether a bug, a plugin's change or a patch is switched on."""
    return bool(spec.bugs or change_names(spec.plugins) or spec.has_patch)


def without_any_change(spec: RunSpec) -> RunSpec:
    """Return the spec without its plugins' changes. One that has none keeps its shortcuts, and so its timing."""
    return without_changes(spec) if change_names(spec.plugins) else spec


def in_experiment(spec: RunSpec, experiment: Experiment) -> RunSpec:
    """Return the spec of an extra run with Kafka's code."""
    assert spec.kafka_code is not None
    return replace(spec, kafka_code=spec.kafka_code.in_experiment(experiment))


def without_patch(spec: RunSpec) -> RunSpec:
    """Return the spec in which a patch's baseline decides."""
    return in_experiment(spec, Experiment(baseline_from_us=0)) if spec.has_patch else spec


def without_override(spec: RunSpec, method: str) -> RunSpec:
    """Return the spec in which a change lacks one method, given as "Class.method"."""
    return replace(spec, plugins=tuple(replace(plugin, removed_overrides=(method,)) for plugin in spec.plugins))


def baseline_of(spec: RunSpec, header: Header) -> RunSpec:
    """Return a run's spec without its plugins' changes, and without its patch if that may have decided differently."""
    may_differ = header.different_decisions or not spec.abilities.sees_memory  # a bridge compares each decision
    return without_any_change(without_patch(spec) if may_differ else spec)
