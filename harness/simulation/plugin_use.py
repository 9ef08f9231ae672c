"""Connects a spec's plugins to its run: asks their targets, mixes in their changes, and finds what is never used."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace

from fencepost.harness.spec.configuration import SHORTCUTS
from fencepost.harness.spec.plugins.attributes import assigned_private_attributes
from fencepost.harness.spec.plugins.faults import python_name, selected_faults
from fencepost.harness.spec.plugins.plugin import (
    Plugin,
    change_names,
    changes_in,
    functions_in,
    plugin_options,
    waived_rules,
)
from fencepost.harness.spec.run_spec import WORKLOADS, RunSpec
from fencepost.histories.errors import InputError, PluginError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.kernel.change_activity import ChangeActivity
from fencepost.model.kernel.composition import Composer
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import ROLES
from fencepost.nemesis.generators.selection import MIXES
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.validation import targets_of
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC

_EVENTS_BETWEEN_SAMPLES = 64
_TAKEN_NAMES = {"fault": (*KINDS, *MIXES, CATASTROPHIC), "target": tuple(ROLES), "workload": WORKLOADS}


def _target_names(faults: Iterable[Fault]) -> list[str]:
    return [target["function"] for fault in faults for _, target in targets_of(fault) if "function" in target]


def acts_during_run(spec: RunSpec) -> bool:
    """Return whether the history of a complete spec depends on a plugin's code: a change, or a target."""
    return bool(spec.plugins) and bool(change_names(spec.plugins) or _target_names(spec.schedule))


def check_plugins(plugins: Sequence[Plugin], faults: Iterable[Fault]) -> None:
    """Raise InputError if a plugin's function has one of Fencepost's names, or if no plugin has a fault's target."""
    missing = [plugin for plugin in plugins if plugin.source is None]
    functions = [key for plugin in plugins if plugin not in missing for key in plugin.contents.functions]
    for kind, name in functions:
        if name in map(python_name, _TAKEN_NAMES[kind]):
            raise InputError(f"Fencepost has a {kind} {name} too; rename the one of your plugin")
    known = functions_in(plugins, "target")
    if unknown := [name for name in _target_names(faults) if name not in known]:
        advice = did_you_mean(unknown[0], known) if known else "define it with @target in a plugin"
        advice = f"add{plugin_options(missing)}" if missing else advice
        raise InputError(f"no plugin that was given has the target {unknown[0]!r:.60}; {advice}")


@dataclass(frozen=True, slots=True)
class PluginTargets:
    """Calls the plugins' target functions when the nemesis needs the nodes for a fault."""

    plugins: Sequence[Plugin]
    cluster: SimulatedCluster

    def __call__(self, name: str) -> list[int]:
        """Return the nodes that the target of this name chooses now. Raises PluginError if it returns anything else."""
        from fencepost.harness.simulation.cluster_state import NoPartitionError
        from fencepost.harness.simulation.running_state import RunningState

        try:
            chosen = functions_in(self.plugins, "target")[name](RunningState(self))
            nodes = list(chosen) if isinstance(chosen, Iterable) else [chosen]
        except NoPartitionError:
            return []
        nodes = [node for node in nodes if node not in (None, -1)]  # -1 leads a partition without a leader
        known = (*self.cluster.servers, *self.cluster.client_ids)
        if any(type(node) is not int or node not in known for node in nodes):
            raise PluginError(f"the target {name} returned {chosen!r:.60}; it must return ids of nodes, or None")
        return sorted(set(nodes))


def plugins_in_header(
    given: RunSpec, schedule: Sequence[Fault], activity: ChangeActivity, is_one_of_many: bool
) -> Header:
    """Return the header fields from which the checkers see whether the plugins were tested.

    given: the spec before its faults were generated.
    activity: the header gets its running counts.
    """
    selected = selected_faults(given.draw_from, given.plugins) if given.faults is None else []
    occurrences: dict[str, dict[str, list[int]]] = {name: {} for name in selected}
    for index, fault in enumerate(schedule):
        if fault.part_of:
            occurrences.setdefault(fault.plugin_fault, {}).setdefault(fault.part_of, []).append(index)
    changed = [plugin for plugin in given.plugins if plugin.changes]  # a replay needs no other plugin's code
    return Header(
        plugins=[plugin.to_data() for plugin in given.plugins],
        calls_of_changes=activity.calls,
        different_answers=activity.differences,
        private_overrides=[method for plugin in changed for method in plugin.contents.private_overrides],
        waived_rules=waived_rules(given.plugins),
        plugin_faults={name: list(parts.values()) for name, parts in occurrences.items()},
        is_one_of_many=is_one_of_many,
    )


def with_changes(composer: Composer, plugins: Sequence[Plugin]) -> Composer:
    """Return a composer that also mixes in the plugins' changes."""
    changes = changes_in(plugins)
    if not changes:
        return composer
    from fencepost.harness.spec.plugins.decisions import comparable_overrides

    composer = composer.with_changes(changes, comparable_overrides(changes))
    composer.activity.removed = tuple(method for plugin in plugins for method in plugin.removed_overrides)
    return composer


def without_changes(spec: RunSpec, names: Collection[str] | None = None) -> RunSpec:
    """Return the spec without these changes; by default its baseline, without any.

    The plugins keep their rules and targets, and the shortcuts stay off.
    """
    names = change_names(spec.plugins) if names is None else names
    plugins = [
        replace(plugin, changes=tuple(name for name in plugin.changes if name not in names)) for plugin in spec.plugins
    ]
    return replace(spec, plugins=tuple(plugins), properties={**spec.properties, SHORTCUTS: "false"})


def watch_shared_state(plugins: Sequence[Plugin], recorder: Recorder) -> None:
    """Look at the changes' modules and classes during the run too, because an entry there may be gone at its end."""
    states = [plugin.contents.state for plugin in plugins if plugin.changes]

    def sample(event: Event) -> None:
        if event.index % _EVENTS_BETWEEN_SAMPLES == 0:
            for state in states:
                state.check()

    if states:
        recorder.subscribe(sample)


def private_notes(plugins: Sequence[Plugin]) -> list[str]:
    """Return a note on each override that is not among the stable decisions, and on each use of a private attribute."""
    return attribute_notes(plugins) + [
        f"{plugin.file}: {method} overrides a private method, which a later version may change or remove"
        for plugin in plugins
        for method in plugin.contents.private_overrides
    ]


def attribute_notes(plugins: Iterable[Plugin]) -> list[str]:
    """Return a note on each private attribute of the model to which a change assigns."""
    return [
        f"{plugin.file}: {attribute} is a private attribute of the model; if you mean your own, rename it"
        for plugin in plugins
        for change in changes_in([plugin])
        for attribute in assigned_private_attributes(change)
    ]


def unused_parts(spec: RunSpec, plugin: Plugin) -> list[str]:
    """Return a sentence on each fault, workload and target of a plugin that the spec's runs will not have."""
    is_generated = spec.faults is None and spec.procedure is None
    faults = selected_faults(spec.draw_from, spec.plugins) if is_generated else []
    used = {
        "fault": [*faults, *(fault.plugin_fault for fault in spec.schedule)],
        "workload": [python_name(spec.workload_kind)],
        # Which targets a generated fault uses may differ from seed to seed.
        "target": list(functions_in(spec.plugins, "target")) if faults else _target_names(spec.schedule),
    }
    advice = {
        "fault": "name it in --faults, or in the schedule",
        "workload": "choose it with --workload",
        "target": "name it in a fault",
    }
    return [
        f"{plugin.file}: the {kind} {name} is not used; {advice[kind]}"
        for kind, name in plugin.contents.functions
        if name not in used[kind]
    ]


def is_unused(spec: RunSpec, plugin: Plugin) -> bool:
    """Return whether the spec's runs would be the same without the plugin."""
    contents = plugin.contents
    return not (contents.rules or contents.changes) and len(unused_parts(spec, plugin)) == len(contents.functions)
