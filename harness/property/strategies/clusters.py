"""Chooses the cluster of a generated example, as far as the test's marker leaves it open.

A strategy returns only faults, but `cluster.run` must also learn which cluster they were generated for. So the list of
faults is a `GeneratedFaults`, which carries the cluster. If a test builds a list of its own from generated faults,
`cluster.run` finds the cluster in `context`.
"""

import json
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from hypothesis import strategies as st

from fencepost.harness.property.context import context
from fencepost.harness.property.defaults import (
    DURATION_US,
    QUORUM,
    QUORUM_SHARE,
    SHAPE,
    ClusterSettings,
    GeneratedCluster,
)
from fencepost.harness.property.strategies.fault_lines import split_lines
from fencepost.harness.runtime.frameworks.of_hypothesis import after_example, draw_chance
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.modes import MODES, Mode
from fencepost.histories.text.durations import read_duration
from fencepost.nemesis.core.faults import Fault, stream_number, with_plain_names
from fencepost.nemesis.schedule.lines import fault_line, typed_fault
from fencepost.nemesis.schedule.reading import parse_fault

#: All strategies of one example agree on it.
_HAS_QUORUM = st.shared(st.builds(partial(draw_chance, QUORUM_SHARE)), key="fencepost quorum")


class GeneratedFaults(list[Fault]):
    """A list of faults that a strategy generated, with the cluster that it was generated for.

    A fault may be given as a line. An empty list tests nothing, whereas a hand-written `[]` is intended.

    fault_seeds: for each fault, the seed of its random choices, such as which broker it hits. The default is its
        position. None marks a hand-written fault.
    """

    def __init__(
        self,
        faults: Iterable[Fault | str] = (),
        cluster: GeneratedCluster | None = None,
        fault_seeds: Sequence[int | None] | None = None,
    ) -> None:
        given = [_of_line(fault) if isinstance(fault, str) else fault for fault in faults]
        if fault_seeds is None:
            fault_seeds = [stream_number(fault, place) for place, fault in enumerate(given)]
        if len(fault_seeds) != len(given):
            raise InputError("GeneratedFaults: fault_seeds must have one entry for each fault")
        super().__init__(replace(fault, draws=seed) for fault, seed in zip(given, fault_seeds, strict=True))
        self.cluster = cluster or GeneratedCluster()

    def __repr__(self) -> str:
        """Return Python code for the same run, with each fault as a line if there is one that means the same."""
        faults = (_shortest_code(replace(fault, draws=None)) for fault in with_plain_names(self))
        arguments = [f"[{', '.join(faults)}]"]
        if self.cluster != GeneratedCluster():
            arguments.append(repr(self.cluster))
        if (seeds := [fault.draws for fault in self]) != list(range(len(self))):
            arguments.append(f"fault_seeds={seeds}")
        return "[]" if arguments == ["[]"] else f"GeneratedFaults({', '.join(arguments)})"


def _of_line(line: str) -> Fault:
    return parse_fault(typed_fault(line), "GeneratedFaults")


def _shortest_code(fault: Fault) -> str:
    line = fault_line(fault.to_data())
    return json.dumps(line) if line and _of_line(line) == fault else repr(fault)


def end_us(faults: Iterable[Fault]) -> int:
    """Estimate when the last fault ends.

    A fault that waits for the effect of another fault is assumed to begin halfway through that other fault.
    """
    middles_us: dict[str, int] = {}
    last_us = 0
    for fault in faults:
        begin_us = fault.begin_us
        if (trigger := fault.at_point) is not None:
            begin_us = max(begin_us, middles_us.get(trigger.after or "", 0)) + trigger.delay_us
        if fault.name is not None:
            middles_us[fault.name] = begin_us + fault.duration_us // 2
        begin_us += ((fault.repeats or 2) - 1) * (fault.every_us or 0)
        last_us = max(last_us, begin_us + fault.duration_us)
    return last_us


def marked_spec(mode: Mode | None, cluster: GeneratedCluster) -> RunSpec:
    """Return the spec of the running test's cluster, combined with a strategy's arguments."""
    if mode not in (None, *MODES):
        raise InputError(f"mode={mode!r:.60}: must be {' or '.join(MODES)}")
    spec = RunSpec(0, shape=SHAPE, duration_us=DURATION_US) if context.settings is None else context.settings.spec
    if mode is not None and mode != spec.mode:
        spec = RunSpec(0, mode, spec.profile, spec.shape, spec.duration_us)
    return spec_for(cluster, ClusterSettings(spec, frozenset()))


def draw_cluster(
    draw: st.DrawFn,
    duration: str | None,
    topics: Sequence[str],
    brokers: int | None = None,
    clients: int | None = None,
    kinds: Sequence[str] | None = None,
) -> GeneratedCluster:
    """Choose the cluster of the running example.

    Most examples have three controllers or ZooKeeper servers, unless the marker gives their number. All do if a line
    among the `kinds` hits one of them.
    """
    settings, has_quorum = context.settings, False
    if settings is not None and settings.open_quorums:
        has_quorum = needs_quorum(kinds, settings) or draw(_HAS_QUORUM)
    return announce(GeneratedCluster(QUORUM if has_quorum else None, brokers, clients, duration, tuple(topics)))


def needs_quorum(kinds: Sequence[str] | None, settings: ClusterSettings) -> bool:
    """Return whether a line among these kinds hits a controller or a ZooKeeper server, whose number is open."""
    return bool(settings.quorums_for(line.fault for line in split_lines(kinds, settings.spec)[1]))


def fixed_heal_us(spec: RunSpec, cluster: GeneratedCluster) -> int | None:
    """Return when all faults end, if the marker or the strategy has given the duration."""
    is_marked = context.settings is not None and "duration" in context.settings.given
    return spec.duration_us if is_marked or cluster.duration is not None else None


def announce(cluster: GeneratedCluster) -> GeneratedCluster:
    """Store the cluster in `context` until the running example ends, so that `cluster.run` finds it. Return it."""
    context.generated = cluster
    after_example(partial(setattr, context, "generated", None))
    return cluster


def spec_for(cluster: GeneratedCluster, settings: ClusterSettings, faults: Iterable[Fault] = ()) -> RunSpec:
    """Return the test's spec, in which the generated cluster and its faults decide what the test has left open."""
    spec = settings.spec
    sizes: dict[str, Any] = dict.fromkeys(settings.open_quorums, cluster.quorum)
    sizes |= {"brokers": cluster.brokers, "clients": cluster.clients}
    chosen = {name: size for name, size in sizes.items() if size is not None and name not in settings.given}
    if "duration" in settings.given:
        duration_us = spec.duration_us
    elif cluster.duration is not None:
        duration_us = read_duration(cluster.duration)
    else:
        duration_us = max(spec.duration_us, end_us(faults))
    return replace(spec, shape=replace(spec.shape, **chosen), duration_us=duration_us)
