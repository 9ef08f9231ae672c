"""In the test's process: applies what the processes of a run have changed.

Each instance of a test's coroutine ran in a fork, and has sent a report of its changes to the objects of the inventory.
A part is one way to read and write an object's state: `Items` for a sequence, `Entries` for keys or attributes.
Appended items are merged by their virtual time. Changes that conflict or cannot be copied leave an `Unavailable` in
place of the value, which fails the test when it is used.

`objects.known` has a `Known` for each object, by its id. Its `library` is the third-party object that it is a piece of,
if any. It `is_pinned` if a local variable or a fixture holds it, where it cannot be replaced. `inside` lists its
holders that cannot be written, such as tuples. A report's `lost` objects have changed in a way that cannot be copied,
its `unobserved` ones may have, and its `actions` are calls of mocks and log records to repeat.
"""

import random
import sqlite3
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from importlib.abc import MetaPathFinder
from operator import attrgetter, is_, itemgetter
from typing import Any

import pytest

from fencepost.harness.runtime.frameworks.of_coverage import add_covered
from fencepost.harness.tools.applications.virtual.objects import parts, transfer
from fencepost.harness.tools.applications.virtual.objects.inventory import CACHE, Inventory, Known
from fencepost.harness.tools.applications.virtual.objects.parts import ABSENT, Entries, Items
from fencepost.harness.tools.applications.virtual.objects.recording import (
    Appended,
    Assigned,
    Change,
    ForkReport,
    Replaced,
)
from fencepost.harness.tools.applications.virtual.objects.transfer import Unavailable

_SEVERAL = (
    "was changed by several instances or restarts, each in its own copy; "
    "let them append to a list, or keep it in a file"
)
_OPAQUE = (
    "is a {} that the coroutine has changed, and that cannot leave its process; "
    "make it in the coroutine, and return the data that the test needs"
)
_CACHED = "has cached an object that cannot leave the coroutine's process; call it before the run"
_FOR_A_PLUGIN = (
    "the coroutine has told a plugin something that cannot leave its process ({}); "
    "use a plain assert there, or call the plugin after the run"
)
_Step = Callable[[], None]


@dataclass(slots=True)
class MergeResult:
    """The problems and the clean-up that are left after the forks' changes were applied to a test's objects.

    problems: why the test would not see what has happened.
    warnings: why it might not.
    unheard: a sentence for each thing that the coroutine told pytest, Hypothesis or a plugin, and that cannot be passed
        on from a fork. Any of them fails the test, whatever the run's verdict is.
    undo_before_run: each resets an object that another run could not use as it is.
    undo_after_test: each resets a change of the application's state.
    """

    problems: list[str] = field(default_factory=list)
    unheard: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    undo_before_run: list[_Step] = field(default_factory=list)
    undo_after_test: list[_Step] = field(default_factory=list)


def bring_back(objects: Inventory, pickles: Mapping[tuple[int, int], bytes]) -> MergeResult:
    """Apply to the test's objects what its coroutine has changed in the forked processes.

    pickles: the last report of each process, by instance and start.
    """
    outcome, reports = MergeResult(), list[ForkReport]()
    for (instance, _), data in sorted(pickles.items()):
        if isinstance(report := _read(data, objects), ForkReport):
            reports.append(report)
            add_covered(report.covered)
            outcome.unheard += report.unheard
        else:
            outcome.problems.append(
                f"what instance {instance} changed in the test's objects is lost ({report}); "
                "keep plain data in them, and assert on anything else in the coroutine"
            )
    stale = {objects.known[key]: _why_lost(objects.known[key]) for report in reports for key in report.lost}
    _apply_all(objects, reports, stale, outcome)
    for action in sorted((action for report in reports for action in report.actions), key=attrgetter("at_us")):
        action.function(*action.arguments)
    outcome.unheard += [_FOR_A_PLUGIN.format(known.name) for known in stale if id(known.value) in objects.of_plugins]
    _withdraw(
        objects, {known: why for known, why in stale.items() if id(known.value) not in objects.of_plugins}, outcome
    )
    _guard_imports({name for report in reports for name in report.modules}, outcome)
    for known in (objects.known[key] for report in reports for key in report.unobserved):
        if known.library is None and id(known.value) not in objects.of_plugins:
            outcome.warnings.append(
                f"{known.name} is a native {type(known.value).__name__}, so the test will not see "
                "if the coroutine has changed it; make it in the coroutine"
            )
    return outcome


def _apply_all(
    objects: Inventory, reports: Sequence[ForkReport], stale: dict[Known, str], outcome: MergeResult
) -> None:
    """Apply the changes of all forks to the test's objects.

    stale: the objects that miss a change, with the reason. It gets those whose changes cannot be combined.
    """
    changes: dict[tuple[int, int], list[Change]] = {}
    for report in reports:
        for key, change in report.changes.items():
            changes.setdefault(key, []).append(change)
    applied: list[tuple[Known, _Step]] = []
    for (owner, number), part_changes in changes.items():
        known = objects.known[owner]
        part, assigned = known.parts[number], [change for change in part_changes if isinstance(change, Assigned)]
        if owner in objects.of_plugins and (
            any(owner in report.incomplete for report in reports)
            or (len(part_changes) > 1 and Appended not in map(type, part_changes))
        ):
            # A value that is unavailable would fail in a hook, and end the whole session.
            outcome.unheard.append(_FOR_A_PLUGIN.format(known.name))
            continue
        if _clash(part_changes) or (len(part_changes) > 1 and issubclass(type(known.value), random.Random)):
            stale[known] = _SEVERAL
            continue
        if part is parts.MEMBERS and not (known.is_of_application or known.library) and _overlap(assigned):
            outcome.warnings.append(
                f"several instances or restarts added the same member to {known.name}, each in its own copy, so none "
                "saw that it was there; append to a list and look for duplicates after the run"
            )
        try:
            undo = (
                _apply_items(known, part, part_changes)
                if isinstance(part, Items)
                else _apply_entries(known, part, assigned)
            )
            applied.append((known, undo))
        except Exception as error:
            stale[known] = f"cannot take the coroutine's changes ({error!r}); use a list instead"
    # With unavailable values in it, the object of a library can be looked at, but it cannot run again.
    incomplete = [*stale, *(objects.known[key] for report in reports for key in report.incomplete)]
    broken = {
        _package(incomplete_object.library) for incomplete_object in incomplete if incomplete_object.library is not None
    }
    for known, undo in applied:
        if known.library is not None and _package(known.library) in broken:
            outcome.undo_before_run.append(undo)
        elif known.is_of_application:
            outcome.undo_after_test.append(undo)


def _package(library: Known) -> str:
    """Return the top-level package of a library's object. All objects of one package are updated together."""
    return type(library.value).__module__.partition(".")[0]


def _overlap(changes: Sequence[Assigned]) -> bool:
    added = [key for change in changes for key, value in change.entries if value is not ABSENT]
    return len(set(added)) < len(added)


def _read(data: bytes, objects: Inventory) -> ForkReport | str:
    """Unpickle a fork's report of its changes, or return why there is none."""
    if not data:
        return "its process ended without warning"
    try:
        report: ForkReport | str = transfer.loads(data, objects)
    except Exception as error:
        return f"{type(error).__name__}: {error}"
    return report


def _why_lost(known: Known) -> str:
    kind = type(known.value)
    if issubclass(kind, sqlite3.Connection):
        return "has writes that are only in the memory of the coroutine's process; use a database file, and commit"
    return _CACHED if kind is CACHE else _OPAQUE.format(kind.__name__)


def _withdraw(objects: Inventory, stale: Mapping[Known, str], outcome: MergeResult) -> None:
    """Replace each object whose change could not be copied back by an `Unavailable`, or else fail the run."""
    reasons: dict[int, str] = {}
    waiting = list(stale.items())
    for known, why in waiting:
        if id(known.value) in reasons:
            continue
        if known.is_pinned or issubclass(type(known.value), sqlite3.Connection):
            outcome.problems.append(f"{known.name} {why}")
        else:
            reasons[id(known.value)] = why
            waiting += [(outer, f"holds something that {why}") for outer in known.inside]
    if not reasons:
        return

    def substitute(value: Any) -> Any:
        return Unavailable(reasons[id(value)], type(value)) if id(value) in reasons else value

    for known in objects.known.values():
        for part in known.parts:
            if isinstance(part, Entries):
                if entries := [(key, substitute(held)) for key, held in part.read(known.value) if id(held) in reasons]:
                    outcome.undo_before_run.append(_apply_entries(known, part, [Assigned(entries)]))
            elif any(id(held) in reasons for held in part.read(known.value)):
                items = list(map(substitute, part.read(known.value)))
                outcome.undo_before_run.append(_apply_items(known, part, [Replaced(items)]))


class _ImportGuard(MetaPathFinder):
    """Fails a test that imports a module which only its forks had imported, because it would get fresh globals."""

    def __init__(self, modules: set[str]) -> None:
        self._modules = modules

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        __tracebackhide__ = True
        if name in self._modules:
            pytest.fail(f"virtual_cluster.run: {_only_imported(name)}")


def _only_imported(module: str) -> str:
    return f"only the coroutine imported {module}, so its globals are lost; import it before the run"


def _guard_imports(modules: set[str], outcome: MergeResult) -> None:
    """Keep the test from using the modules that only its forks have imported.

    Unpickling may have imported one already. That gives a warning.
    """
    outcome.warnings += map(_only_imported, sorted(modules & sys.modules.keys()))
    if modules:
        sys.meta_path.insert(0, guard := _ImportGuard(modules))
        outcome.undo_before_run.append(partial(sys.meta_path.remove, guard))


def _clash(changes: Sequence[Change]) -> bool:
    """Whether several processes have changed a list in ways that cannot be combined."""
    replaced = [change.items for change in changes if isinstance(change, Replaced)]
    return bool(replaced) and (
        len(replaced) < len(changes) or not all(_are_same(replaced[0], items) for items in replaced)
    )


def _are_same(items: Sequence[Any], others: Sequence[Any]) -> bool:
    return len(items) == len(others) and all(map(is_, items, others, strict=False))


def _apply_items(known: Known, part: Items, changes: Sequence[Change]) -> Callable[[], None]:
    before = part.read(known.value)
    added = sorted(
        (item for change in changes if isinstance(change, Appended) for item in change.items), key=itemgetter(0)
    )
    items = changes[0].items if isinstance(changes[0], Replaced) else [*before, *(item for _, item in added)]
    for item in items:
        transfer.place(item, f"an item of {known.name}")
    part.write(known.value, items)
    return partial(_undo_items, known.value, part, before, part.read(known.value))


def _undo_items(owner: Any, part: Items, before: list[Any], after: list[Any]) -> None:
    if _are_same(part.read(owner), after):
        part.write(owner, before)


def _apply_entries(known: Known, part: Entries, changes: Sequence[Assigned]) -> Callable[[], None]:
    before = dict(part.read(known.value))
    values: dict[Any, list[Any]] = {}
    for change in changes:
        # An equal key may have been removed and added again.
        for key, value in dict(change.entries).items():
            values.setdefault(key, []).append(value)
    after = {
        key: _combined(known.value, part, before.get(key, ABSENT), new_values) for key, new_values in values.items()
    }
    for key, value in after.items():
        transfer.place(key, f"a key of {known.name}")
        transfer.place(value, part.name(known.name, key), before.get(key, ABSENT))
        part.write(known.value, key, value)
    if (order := changes[-1].order) is not None:
        entries = dict(part.read(known.value))
        for key in filter(entries.__contains__, order):
            part.write(known.value, key, ABSENT)
            part.write(known.value, key, entries[key])
    return partial(_undo_entries, known.value, part, before, after)


def _undo_entries(owner: Any, part: Entries, before: dict[Any, Any], after: dict[Any, Any]) -> None:
    """Restore the entries that a run has changed, except those changed again since, as by `monkeypatch`."""
    now = dict(part.read(owner))
    for key, value in after.items():
        if now.get(key, ABSENT) is value:
            part.write(owner, key, before.get(key, ABSENT))


def _combined(owner: Any, part: Entries, before: Any, values: Sequence[Any]) -> Any:
    """Merge the values that several forked processes have assigned to one key.

    Values that conflict give an `Unavailable`. Even equal numbers conflict: after `count += 1` in two processes, both
    have 1, but the test would expect 2.
    """
    first, kinds = values[0], {type(value) for value in values}
    if type(before) is Unavailable and kinds <= {int, float}:
        return before  # they have counted on from an outdated number
    if len(values) == 1:
        return first
    if part is parts.KEYS and isinstance(owner, Counter) and kinds <= {int, float}:
        base = 0 if before is ABSENT else before
        return base + sum(value - base for value in values)
    if part is parts.KEYS and isinstance(owner, defaultdict) and before is ABSENT and kinds == {set}:
        return set().union(*values)
    if part is parts.KEYS and isinstance(owner, defaultdict) and before is ABSENT and kinds == {list}:
        return [item for value in values for item in value]
    if all(_agree(first, before, value) for value in values):
        return first
    return Unavailable(_SEVERAL, type(first))


def _agree(first: Any, before: Any, value: Any) -> bool:
    """Whether two processes have assigned the same value, so that the test can simply get that value.

    This is False for numbers, and for a string that extends the old value (`before`). Each process may have used `+=`,
    and then both additions should count.
    """
    if type(value) is not type(first):
        return False
    if issubclass(type(value), str | bytes):  # `isinstance` would believe an `Unavailable`
        return bool(value == first) and not (type(before) is type(value) and value.startswith(before))
    return type(value) is Unavailable or (value is first and type(value) not in (int, float))
