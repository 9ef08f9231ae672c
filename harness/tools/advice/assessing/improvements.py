"""Finds the changes of the configuration that prevent losses or outages, and what each costs in availability.

The candidates are tried from the cheapest on, each on top of those that have helped so far: the rows that lose data are
simulated again with it. To save time, only a row's key scenarios and its worst case are run.

Example: min.insync.replicas=2 does not help while the producer has acks=1. A candidate that does not help alone waits,
and is proposed together with the later one that needs it.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from fencepost.checkers.core.verdict import UNKNOWN
from fencepost.harness.spec.release_defaults import Release
from fencepost.harness.tools.advice.assessing.changes import (
    CONTROLLERS,
    ZOOKEEPERS,
    SettingChange,
    changed,
    needed,
    possible_changes,
)
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures.scenarios import scenarios
from fencepost.harness.tools.advice.failures.simulator import Case, Cases, Simulator
from fencepost.harness.tools.advice.results.outcome import UNTIL_REPAIRED_US, DataLoss
from fencepost.harness.tools.advice.results.rows import ONE_NODE, RANDOM, ROWS
from fencepost.harness.tools.advice.results.table import RowResult, Table

#: The rows in which the cost in availability is measured. A lost disk or power interrupts no more than a crash.
_AVAILABILITY_ROWS = ("broker", "crash-during-maintenance", "rack", "crash-several-down")
#: A downtime counts as longer if it grows by this factor and by more than the noise.
_LONGER, _NOISE_US = 1.5, 100_000
_DOING = "trying changes"
RECORDS_KEPT, OFFSETS_KEPT, COPY_LEFT = "records-kept", "offsets-kept", "copy-left"


@dataclass(frozen=True, slots=True)
class Improvement:
    """Changes that help, on top of the improvements before them. The other fields are names of rows.

    saves: nothing is lost any more.
    deduplicates: no more duplicates.
    softens: row -> how its loss gets milder: `RECORDS_KEPT`, `OFFSETS_KEPT` or `COPY_LEFT`.
    stops_writes, stops_groups: the service used to resume by itself, and now waits for the repair.
    slows: row -> how long writes are interrupted now, in virtual microseconds, if that is longer than before.
    unblocks_metadata: metadata could not change until the repair, and now can.
    """

    changes: tuple[SettingChange, ...]
    saves: tuple[str, ...]
    softens: Mapping[str, str]
    deduplicates: tuple[str, ...]
    stops_writes: tuple[str, ...]
    stops_groups: tuple[str, ...]
    slows: Mapping[str, int]
    unblocks_metadata: tuple[str, ...] = ()


class Search:
    """Searches for the changes of configuration that make one group of topics safer.

    cases, table: what was simulated without changes, and its outcomes.
    rows: those that may be simulated.
    """

    def __init__(
        self,
        simulator: Simulator,
        subject: AdviceSubject,
        release: Release,
        cases: Cases,
        table: Table,
        rows: Collection[str] = ROWS,
    ) -> None:
        self._simulator, self._subject = simulator, subject
        self._candidates = possible_changes(subject, release)
        self._cases, self._table, self._rows = cases, table, rows

    def improvements(self) -> list[Improvement]:
        """Apply the candidates in order. One that does not help alone is deferred until a later one needs it."""
        found: list[Improvement] = []
        applied: list[SettingChange] = []
        waiting: list[tuple[SettingChange, ...]] = []
        state = {name: row for name, row in self._table.items() if name != RANDOM}
        for candidate in self._candidates:
            is_for_duplicates = candidate[0].name == "enable.idempotence"
            names = [name for name, row in state.items() if (row.duplicates if is_for_duplicates else row.loss)]
            if is_for_quorum := candidate[0].name in (CONTROLLERS, ZOOKEEPERS):
                names += [name for name, row in state.items() if name in ONE_NODE and row.stops_metadata]
            after = self._try([*applied, *_flat(waiting), *candidate], names)
            better = {name: row for name, row in after.items() if _is_better(row, state[name], is_for_quorum)}
            if not better:
                if not is_for_duplicates:
                    waiting.append(candidate)
                continue
            # Keep only those waiting candidates without which the result would be worse.
            with_it = needed(waiting, partial(self._reaches, applied, candidate, better))
            waiting = [other for other in waiting if other not in with_it]
            # A later change of the same setting replaces an earlier one.
            step = tuple({change.name: change for change in (*_flat(with_it), *candidate)}.values())
            before = self._try(applied, _AVAILABILITY_ROWS)
            applied += step
            found.append(_compare(step, state, better, before, self._try(applied, _AVAILABILITY_ROWS)))
            state |= better
            # More replicas or brokers bring new rows, in which a later change can help.
            rows = scenarios(layout_of(changed(self._subject, applied)), only_key=True)
            state |= self._try(applied, [name for name in rows if name not in state and name in self._rows])
        return [] if self._simulator.interrupted else found

    def settings_for(self, name: str) -> tuple[tuple[SettingChange, ...] | None, int]:
        """Return the fewest settings that prevent a row's loss (or None), and how many of its runs still lose data.

        The settings are chosen from a few runs, so that number can be above 0.
        """

        def helps(changes: Sequence[SettingChange]) -> bool:
            return bool(changes) and not self._try(changes, [name])[name].loss

        settings = [changes[0] for changes in self._candidates if changes[0].is_setting]
        if not self._table[name].loss or not helps(settings) or self._simulator.interrupted:
            return None, 0
        changes = tuple(needed(settings, helps))
        subject = changed(self._subject, changes)
        cases = self._losing(name) if name == RANDOM else scenarios(layout_of(subject))[name]
        return changes, len(self._simulator.table(subject, {name: cases}, _DOING)[name].losing)

    def _reaches(
        self,
        applied: Sequence[SettingChange],
        candidate: Sequence[SettingChange],
        wanted: Table,
        others: Sequence[tuple[SettingChange, ...]],
    ) -> bool:
        """Return whether the candidate, with only these other changes, is as good as `wanted`."""
        changes = [*applied, *_flat(others), *candidate]
        return all(not _is_better(row, self._try(changes, [name]).get(name, row)) for name, row in wanted.items())

    def _try(self, changes: Sequence[SettingChange], names: Sequence[str]) -> dict[str, RowResult]:
        """Simulate these rows with the changes: their key scenarios, and the one that lost most without changes."""
        subject = changed(self._subject, changes)
        layout = layout_of(subject)
        key, every = scenarios(layout, only_key=True), scenarios(layout)
        cases: dict[str, list[Case]] = {}
        for name in names:
            if name == RANDOM:
                cases[name] = self._losing(name)[:1]
            elif name in key:
                worst = [case for case in self._losing(name)[:1] if case in every[name] and case not in key[name]]
                cases[name] = [*key[name], *worst]
        return self._simulator.table(subject, cases, _DOING)

    def _losing(self, name: str) -> list[Case]:
        """The cases of a row that lost data without changes, worst first."""
        if name not in self._table:
            return []
        runs = sorted(zip(self._cases[name], self._table[name].outcomes, strict=True), key=lambda run: -run[1].loss)
        return [case for case, outcome in runs if outcome.loss]


def _flat(groups: Sequence[tuple[SettingChange, ...]]) -> list[SettingChange]:
    return [change for changes in groups for change in changes]


def _losses(row: RowResult) -> tuple[DataLoss, DataLoss]:
    """Return how badly records and committed offsets were lost. KEPT is 0, and higher values are worse."""
    return row.records, row.offsets or DataLoss.KEPT


def _is_better(after: RowResult, before: RowResult, counts_metadata: bool = False) -> bool:
    """Return whether a row has improved: it loses less, or the same but no longer has duplicates or a metadata outage.

    UNKNOWN is never better.
    """
    if after.verdict == UNKNOWN or any(new > old for new, old in zip(_losses(after), _losses(before), strict=True)):
        return False
    if counts_metadata and _stops(after.controller_us, before.controller_us):
        return True
    return _losses(after) != _losses(before) or (before.duplicates and not after.duplicates)


def _compare(step: tuple[SettingChange, ...], state: Table, better: Table, before: Table, after: Table) -> Improvement:
    """Return what a step of changes gains and costs.

    state, better: the rows that improve, before and after.
    before, after: the rows that measure availability.
    """
    both = [(name, before[name], row) for name, row in after.items() if name in before]
    less_lost = [name for name, row in better.items() if _losses(row) != _losses(state[name])]
    return Improvement(
        changes=step,
        saves=tuple(name for name in less_lost if not better[name].loss),
        softens={name: _milder(better[name], state[name]) for name in less_lost if better[name].loss},
        deduplicates=tuple(name for name, row in better.items() if state[name].duplicates and not row.duplicates),
        stops_writes=tuple(name for name, old, new in both if _stops(old.writes_us, new.writes_us)),
        stops_groups=tuple(name for name, old, new in both if _stops(old.groups_us, new.groups_us)),
        unblocks_metadata=tuple(
            name for name, row in better.items() if _stops(row.controller_us, state[name].controller_us)
        ),
        slows={
            name: new.writes_us
            for name, old, new in both
            if old.writes_us is not None
            and new.writes_us is not None
            and old.writes_us * _LONGER + _NOISE_US < new.writes_us < UNTIL_REPAIRED_US
        },
    )


def _milder(after: RowResult, before: RowResult) -> str:
    if before.records and not after.records:
        return RECORDS_KEPT
    return OFFSETS_KEPT if before.offsets and not after.offsets else COPY_LEFT


def _stops(before_us: int | None, after_us: int | None) -> bool:
    return before_us is not None and after_us is not None and before_us < UNTIL_REPAIRED_US <= after_us
