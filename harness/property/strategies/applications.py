"""A strategy for faults that begin at a step of the user's application, such as its third acknowledged write.

A Hypothesis test passes them to the fixture `virtual_cluster`, which runs the user's coroutine against a simulated
cluster. A fault at a fixed time would mostly miss such a short program. So each has a `Trigger`: the n-th time that the
cluster sees a step. Its target is "here", the broker that sees the step, or "peer", the application's instance.
"""

from collections.abc import Sequence
from dataclasses import replace

from hypothesis import strategies as st

from fencepost.harness.property.examples import expect
from fencepost.harness.property.strategies.clusters import GeneratedFaults
from fencepost.harness.property.strategies.faults import selection_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import read_duration
from fencepost.nemesis.core.events import APPLICATION
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.selection import kinds_among

#: Those that every application reaches come first.
_STEPS = ("working", "acknowledged", "producing", "fetched", "committing", "committed", "ending-transaction")
_COUNTS = (1, 2, 3, 5, 8, 13, 21)
_DURATIONS_US = (200_000, 1_000_000, 3_000_000, 6_000_000, 15_000_000, 45_000_000, 90_000_000)
#: The kinds that hit the broker at which the step takes place, the mildest first. None of them loses data.
_OF_BROKERS = ("reset", "pause", "isolate", "shutdown", "kill")
_OF_INSTANCES = ("pause", "shutdown", "kill")


def application_faults(
    kinds: Sequence[str] = _OF_BROKERS, longest: str = "15s", max_size: int = 4, hit_application: bool = False
) -> st.SearchStrategy[list[Fault]]:
    """Generate 1 to `max_size` faults for `virtual_cluster.run`. They shrink to fewer, earlier and shorter ones.

    kinds: of reset, pause, isolate, shutdown and kill, in the words of `--faults`.
    longest: no fault lasts longer.
    hit_application: they also pause the coroutine, or end it and start it again from its beginning.
    Raises InputError.
    """
    longest_us = read_duration(longest)
    kinds = kinds and kinds_among(selection_of(kinds), _OF_BROKERS)
    if not kinds or not set(kinds) <= set(_OF_BROKERS) or longest_us <= 0 or max_size < 1:
        raise InputError(
            f"application_faults: kinds is a list of {', '.join(_OF_BROKERS)}; longest and max_size are above 0"
        )
    hits = [(kind, "here") for kind in _OF_BROKERS if kind in kinds]
    hits += [(kind, "peer") for kind in _OF_INSTANCES if kind in kinds and hit_application]
    durations_us = [*(duration_us for duration_us in _DURATIONS_US if duration_us < longest_us), longest_us]
    fault = st.builds(_fault, *map(st.sampled_from, (hits, _STEPS, _COUNTS, durations_us)))
    return st.lists(fault, min_size=1, max_size=max_size).map(_numbered)


def _numbered(faults: Sequence[Fault]) -> list[Fault]:
    """Give each fault the number of its own random stream (`draws`), which also marks it as generated."""
    # The test fails with this message if it generates faults and then does not use them.
    expect(application_faults, "the faults of application_faults were not given to virtual_cluster.run")
    return GeneratedFaults(replace(fault, draws=position) for position, fault in enumerate(faults))


def _fault(hit: tuple[str, str], step: str, count: int, duration_us: int) -> Fault:
    kind, role = hit
    trigger = Trigger(APPLICATION + step, count, is_generated=True)
    if kind == "reset":
        # It closes the broker's connections to clients, and has no duration.
        return Fault(kind, 0, at_us=None, at_point=trigger, target={"role": role}, others="clients")
    return Fault(kind, duration_us, at_us=None, at_point=trigger, target={"role": role})
