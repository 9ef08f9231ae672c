"""The cases of a sweep: one for each step and each fault that applies to it."""

from collections import Counter
from collections.abc import Iterator, Sequence
from operator import itemgetter
from typing import NamedTuple

from fencepost.harness.search.failovers.tracing import FailoverStep, TracedFailover
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, stream_number
from fencepost.nemesis.generators.selection import kinds_among
from fencepost.nemesis.sequences.kraft import HERE

_CRASHES = ("kill", "power-loss")
_OF_MESSAGES = ("hold-message", "reset-at-message")
_EXPIRY = "expire-session"
_KINDS = (*_CRASHES, "pause", "isolate", *_OF_MESSAGES, _EXPIRY)
_INSTANT = ("reset-at-message", _EXPIRY)
#: In a sweep, these kinds of `--faults` mean those that hit one message.
_SYNONYMS = {"hold": "hold-message", "reset": "reset-at-message"}


def swept_kinds(selection: str, mode: Mode) -> tuple[str, ...]:
    """Return the kinds of fault that --faults selects. Raises InputError for one that a sweep does not have."""
    kinds = tuple(kind for kind in _KINDS if kind != _EXPIRY or mode != "kraft")
    named = [_SYNONYMS.get(name, name) for name in kinds_among(selection, kinds)]
    if others := [name for name in named if name not in kinds]:
        raise InputError(f"--faults {others[0]!r:.60}: in this mode a sweep has {', '.join(kinds)}; choose among these")
    return tuple(kind for kind in kinds if kind in named)


def allowed_kinds(kinds: Sequence[str]) -> tuple[str, ...]:
    """Return those of these kinds of fault that a sweep has."""
    named = {_SYNONYMS.get(kind, kind) for kind in kinds}
    return tuple(kind for kind in _KINDS if kind in named)


class SweepCase(NamedTuple):
    """One fault at one step of a failover. Without a fault, it is the failover alone."""

    name: str
    failover: TracedFailover
    fault: Fault | None = None
    step_kind: str = ""

    @property
    def heal_us(self) -> int | None:
        """When the failover's cause is over, and a long fault at this step would be. None to keep the spec's heal."""
        spec = self.failover.spec
        if self.fault is None or not self.failover.heals_early:
            return None
        causes_us = (cause.begin_us + cause.duration_us for cause in spec.schedule)
        return max(self.fault.begin_us + self.failover.times.long_us, *causes_us) + 1


class _Rank(NamedTuple):
    """A case's place. repeat: counts this fault at this kind of step. turn: counts that kind within the repeat."""

    repeat: int
    is_episode: bool
    turn: int


def case_names(failover: TracedFailover, kinds: Sequence[str]) -> list[dict[str, str]]:
    """Return for each step the name of the case of each kind that applies to it.

    A node is hit when its handler has returned. So the steps of one node in one instant share those cases.
    """
    rows, firsts = [], dict[tuple[int, int], int]()
    for number, step in enumerate(failover.steps, 1):
        first = firsts.setdefault((step.time_us, step.node), number)
        rows.append(
            {
                kind: f"{failover.name}/{number if kind in _OF_MESSAGES else first}/{kind}"
                for kind in kinds
                if _applies(kind, step)
            }
        )
    return rows


def _applies(kind: str, step: FailoverStep) -> bool:
    if kind in _OF_MESSAGES:
        return step.peer is not None
    return step.has_session if kind == _EXPIRY else step.is_on_server


def _cases_of(failover: TracedFailover, kinds: Sequence[str]) -> Iterator[SweepCase]:
    times, seen = failover.times, set[str]()
    draws = max((stream_number(fault, place) for place, fault in enumerate(failover.spec.schedule)), default=-1) + 1
    for step, names in zip(failover.steps, case_names(failover, kinds), strict=True):
        for kind, name in names.items():
            if name not in seen:
                seen.add(name)
                duration_us = 0 if kind in _INSTANT else times.brief_us if kind in _CRASHES else times.long_us
                fault = Fault(kind, duration_us, at_point=step.trigger, target=dict(HERE), draws=draws)
                yield SweepCase(name, failover, fault, step.kind)


def sweep_cases(failovers: Sequence[TracedFailover], kinds: Sequence[str], seed: int) -> list[SweepCase]:
    """Return all cases. Each run without a further fault comes first, and then unseen kinds of step.

    So a short sweep hits every kind of step once, then each kind with its other faults, and only then the same kind on
    other nodes and in other failovers. The long runs of role episodes come after the second of these three parts.
    """
    alone: list[SweepCase] = []
    for failover in failovers:
        if all(failover.spec is not case.failover.spec for case in alone):
            alone.append(SweepCase(failover.name, failover))
    plain = _ranked([failover for failover in failovers if not failover.is_episode], kinds, seed)
    ranked = plain + _ranked([failover for failover in failovers if failover.is_episode], kinds, seed)
    return [*alone, *(case for _, case in sorted(ranked, key=itemgetter(0)))]


def _ranked(failovers: Sequence[TracedFailover], kinds: Sequence[str], seed: int) -> list[tuple[_Rank, SweepCase]]:
    cases = Stream(seed, "sweep order").shuffled(
        [case for failover in failovers for case in _cases_of(failover, kinds)]
    )
    repeats, turns, ranked = Counter[tuple[str, str]](), Counter[tuple[str, int]](), []
    for case in cases:
        assert case.fault is not None
        repeats[case.step_kind, case.fault.kind] += 1
        repeat = repeats[case.step_kind, case.fault.kind]
        turns[case.step_kind, repeat] += 1
        ranked.append((_Rank(repeat, case.failover.is_episode, turns[case.step_kind, repeat]), case))
    return ranked
