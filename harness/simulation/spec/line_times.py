"""When a fault that is written as a line begins on the simulated cluster, and how long the run must be for it."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration, read_duration
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.nemesis.core.fault_lines import UNTIL_HEALED, typed_fault
from fencepost.nemesis.core.spellings import stored_form


def ready_at(profile: str | None) -> str:
    """Return when a fault without a time begins. By then the cluster has a controller, and its topics have leaders."""
    return "20s" if profile in ("kafka-defaults", AS_CONFIGURED) else "2s"


def long_enough(spec: RunSpec, faults: Iterable[Any], is_fixed: bool, where: str) -> RunSpec:
    """Return the spec with a fault period in which each of the lines among these faults ends by itself.

    is_fixed: the user has given the duration. Raises InputError if it is too short then.
    """
    ready, needed_us = ready_at(spec.profile), 0
    for line in (fault for fault in faults if isinstance(fault, str)):
        fault = stored_form(typed_fault(line, ready), where)
        lasts_us = fault.get("duration_us", 0)
        end_us = fault["at_us"] + (0 if lasts_us == read_duration(UNTIL_HEALED) else lasts_us)
        if is_fixed and (end_us > spec.duration_us or fault["at_us"] >= spec.duration_us):
            needs = duration(end_us) if end_us > spec.duration_us else f"more than {duration(end_us)}"
            raise InputError(
                f"{where}: {line!r:.80} needs {needs}, but all faults end at {duration(spec.duration_us)}; "
                "give a longer duration, or none"
            )
        # One that lasts until the heal needs time to have an effect.
        needed_us = max(needed_us, end_us + read_duration(ready) * (1 if end_us > fault["at_us"] else 3))
    return spec if is_fixed or needed_us <= spec.duration_us else replace(spec, duration_us=needed_us)
