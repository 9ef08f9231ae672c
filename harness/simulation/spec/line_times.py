"""When a fault that is written as a line begins on the simulated cluster, and how long the run must be for it."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from fencepost.harness.simulation.plugins.faults import own_names
from fencepost.harness.simulation.spec.schedule_checks import topology_of
from fencepost.harness.simulation.spec.spec import RunSpec, config_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration, read_duration
from fencepost.model.configuration.effective import AS_CONFIGURED, KAFKA_TIMEOUTS
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import members, wanted_count
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.line_fields import SLOW_START
from fencepost.nemesis.schedule.lines import UNTIL_HEALED, typed_fault
from fencepost.nemesis.schedule.reading import parse_fault
from fencepost.nemesis.schedule.validation import most_with_role


def ready_at(profile: str | None) -> str:
    """Return when a fault without a time begins. By then the cluster has a controller, and its topics have leaders."""
    return SLOW_START if profile in ("kafka-defaults", KAFKA_TIMEOUTS, AS_CONFIGURED) else "2s"


def long_enough(spec: RunSpec, faults: Iterable[Any], is_fixed: bool, where: str) -> RunSpec:
    """Return the spec with a fault period in which each of the lines among these faults ends by itself.

    is_fixed: the user has given the duration. Raises InputError if it is too short then.
    """
    ready, needed_us = ready_at(spec.profile), 0
    for line in (fault for fault in faults if isinstance(fault, str)):
        written = typed_fault(line, ready, own_names(spec.plugins))
        if written["kind"] not in KINDS:  # of a plugin's fault, only the beginning is known here
            written = {"kind": "halves", "at": written["at"], "duration": UNTIL_HEALED}
        fault = parse_fault(written, where)
        begin_us = max(fault.begin_us, fault.longest_us("at_us"))
        begin_us += ((fault.repeats or 2) - 1) * fault.longest_us("every_us")
        end_us = begin_us + _length_us(fault, spec, where)
        if is_fixed and (end_us > spec.duration_us or begin_us >= spec.duration_us):
            needs = duration(end_us) if end_us > spec.duration_us else f"more than {duration(end_us)}"
            raise InputError(
                f"{where}: {line!r:.80} needs {needs}, but all faults end at {duration(spec.duration_us)}; "
                "give a longer duration, or none"
            )
        # One that lasts until the heal needs time to have an effect, and to repeat it.
        open_us = max(3 * read_duration(ready), 2 * fault.longest_us("period_us"))
        needed_us = max(needed_us, end_us + (read_duration(ready) if end_us > begin_us else open_us))
    return spec if is_fixed or needed_us <= spec.duration_us else replace(spec, duration_us=needed_us)


def _length_us(fault: Fault, spec: RunSpec, where: str) -> int:
    """Return the longest time that one occurrence takes; 0 if it lasts until the heal."""
    if fault.duration_us != read_duration(UNTIL_HEALED):
        return fault.longest_us("duration_us")
    if not fault.whole:
        return 0
    nodes = topology_of(spec, config_of(spec), where).nodes_with(spec.schedule)
    restarted = members(fault.other or {"role": str(fault.others).removesuffix("s"), "count": "all"})
    turns = sum(wanted_count(member, most_with_role(member["role"], nodes)) for member in restarted)
    # The last node starts again in the middle of its turn.
    return (2 * turns - 1) * fault.longest_us("period_us") // 2
