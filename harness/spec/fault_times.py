"""When a written fault without a time begins, on either engine, and how long the run must be for each."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import MAX_DURATION_US, RunSpec
from fencepost.harness.spec.schedule_checks import topology_of
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.text.durations import SECOND_US, duration, read_duration
from fencepost.model.configuration.effective import AS_CONFIGURED, KAFKA_TIMEOUTS
from fencepost.nemesis.core.events import FAULT_ENDED
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.spellings import UNTIL_HEALED
from fencepost.nemesis.core.targets import members, wanted_count
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.line_fields import SLOW_START
from fencepost.nemesis.schedule.validation import most_with_role

_QUICK_START = "2s"
#: With Kafka's timeouts, the first partitions have leaders after 3 to 5 s.
_EARLIEST_WITH_FILES = "5s"


def ready_at(profile: str | None) -> str:
    """Return when a fault without a time begins. By then the cluster has a controller, and its topics have leaders."""
    return SLOW_START if profile in ("kafka-defaults", KAFKA_TIMEOUTS, AS_CONFIGURED) else _QUICK_START


def ready_with_files(spec: RunSpec, duration_us: int | None, lines_with: Callable[[str], Sequence[Fault]]) -> str:
    """Return the same for a cluster from the user's files, which a given duration may leave less time to start.

    lines_with: reads the lines with such a time. It is as much earlier as they need to fit.
    """
    if duration_us is None:
        return SLOW_START
    wanted_us = min(read_duration(SLOW_START), max(read_duration(_EARLIEST_WITH_FILES), duration_us // 4))
    for seconds in range(wanted_us // SECOND_US, read_duration(_QUICK_START) // SECOND_US, -1):
        if fit(lines_with(f"{seconds}s"), spec, duration_us):
            return f"{seconds}s"
    return _QUICK_START


def fit(faults: Sequence[Fault], spec: RunSpec, duration_us: int) -> bool:
    """Return whether each fault begins and ends within a fault period."""
    spans = (_span_us(fault, faults, spec, "--fault") for fault in faults)
    return all(begin_us < duration_us and end_us <= duration_us for begin_us, end_us in spans)


def long_enough(spec: RunSpec, written: Mapping[int, str | None], is_fixed: bool, where: str) -> RunSpec:
    """Return the spec with a fault period in which each written fault ends by itself.

    written: the positions of those faults in the spec's schedule, each with its line if it was one.
    is_fixed: the user has given the duration. A line that does not fit into it raises InputError. An object ends at
    the heal, and the result has a note.
    """
    ready_us, needed_us = read_duration(ready_at(spec.profile)), 0
    for position, line in written.items():
        fault = spec.schedule[position]
        begin_us, end_us = _span_us(fault, spec.schedule, spec, where)
        fits = begin_us < spec.duration_us and end_us <= spec.duration_us
        if line is None and (fits or is_fixed):
            continue
        needs = duration(end_us) if end_us > spec.duration_us else f"more than {duration(end_us)}"
        if is_fixed and not fits:
            raise InputError(
                f"{where}: {line!r:.80} needs {needs}, but all faults end at {duration(spec.duration_us)}; "
                "give a longer duration, or none"
            )
        if not is_fixed and end_us + ready_us > MAX_DURATION_US:
            name, endless = (f"{line!r:.80}", "no `for`") if line else (f"fault {position}", f'"{UNTIL_HEALED}"')
            raise InputError(
                f"{where}: {name} needs {needs}, but a run can last at most 24h; "
                f"a fault with {endless} lasts until all faults end"
            )
        # One that lasts until the heal needs time to have an effect, and to repeat it.
        open_us = max(3 * ready_us, 2 * fault.longest_us("period_us"))
        needed_us = max(needed_us, end_us + (ready_us if end_us > begin_us else open_us))
    return spec if is_fixed or needed_us <= spec.duration_us else replace(spec, duration_us=needed_us)


def _span_us(fault: Fault, others: Sequence[Fault], spec: RunSpec, where: str) -> tuple[int, int]:
    """Return the latest times at which a fault's last occurrence begins and ends."""
    begin_us = _begin_us(fault, others)
    if fault.every_us:
        begin_us += ((fault.repeats or 2) - 1) * fault.longest_us("every_us")
    return begin_us, begin_us + length_us(fault, spec, where)


def _begin_us(fault: Fault, others: Sequence[Fault]) -> int:
    """Return the latest time at which a fault begins, if each point that it waits for is reached at once."""
    if (trigger := fault.at_point) is None:
        return fault.longest_us("at_us")
    from_us = trigger.from_us
    for earlier in (other for other in others if other.name and other.name == trigger.after):
        lasts_us = earlier.longest_us("duration_us") if trigger.point == FAULT_ENDED and _ends(earlier) else 0
        # Faults that wait for each other never begin, so a circle may end anywhere.
        from_us = max(from_us, _begin_us(earlier, [other for other in others if other is not earlier]) + lasts_us)
    return from_us + trigger.delay_us


def _ends(fault: Fault) -> bool:
    """Whether a fault is meant to last for its duration. With `until`, that is only a limit."""
    return KINDS[fault.kind].lasts and fault.until is None and fault.duration_us != UNTIL_HEALED_US


def length_us(fault: Fault, spec: RunSpec, where: str) -> int:
    """Return the longest time that one occurrence takes; 0 if it is instant or has no fixed end."""
    if _ends(fault):
        return fault.longest_us("duration_us")
    if not fault.whole:
        return 0
    nodes = topology_of(spec, config_of(spec), where).nodes_with(spec.schedule)
    restarted = members(fault.other or {"role": str(fault.others).removesuffix("s"), "count": "all"})
    turns = sum(wanted_count(member, most_with_role(member["role"], nodes)) for member in restarted)
    # The last node starts again in the middle of its turn.
    return (2 * turns - 1) * fault.longest_us("period_us") // 2
