"""Turns the proposals of `advise` into changes of the user's files, and says what must be done by hand.

A proposal, such as min.insync.replicas=2, becomes one `SettingEdit` for each place that needs the value: a line to
replace, or a slot. Each edit that is safe gives a `Splice`, a change of text at one position. The others keep the
reason why not. An `Edit` reports either outcome.

The patch must do no harm if it is applied alone. So it raises no minimum ISR without the replicas for it, and no
replication factor without the brokers.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.described.slots import Slot, Syntax
from fencepost.harness.options.cluster_files.syntax.positions import file_of, position_of
from fencepost.harness.tools.advice.assessing.changes import BROKERS, CONTROLLERS, FACTORS, ZOOKEEPERS
from fencepost.harness.tools.advice.fixes.patch.adding import addition, written
from fencepost.harness.tools.advice.fixes.patch.document import Document, NotSafe, Splice
from fencepost.harness.tools.advice.fixes.patch.replacing import replacement, stated_key
from fencepost.harness.tools.advice.fixes.patch.setting_edits import Given, SettingEdit, setting_edits
from fencepost.harness.tools.advice.fixes.proposals import Proposal
from fencepost.model.configuration.cluster.precedence import MIN_ISR, TRANSACTIONS_MIN_ISR
from fencepost.model.configuration.values import whole_number


@dataclass(frozen=True, slots=True)
class Edit:
    """An edit of one setting in one place, with the key spelled as in that file."""

    key: str
    value: str
    #: Such as "compose.yaml line 3"; empty if no file has a place for it.
    origin: str
    #: The lines that set it.
    lines: tuple[str, ...]
    #: Why the patch does not have it, or how to make it. Empty if the patch has it.
    by_hand: str = ""

    @property
    def words(self) -> str:
        """The edit in one line."""
        where, how = f"{self.origin}: " if self.origin else "", f"; {self.by_hand}" if self.by_hand else ""
        return f"{where}{self.key}={self.value}{how}"

    def to_data(self) -> dict[str, Any]:
        """An entry of the JSON field `edits`."""
        file, line = position_of(self.origin) or (None, None)
        return {"file": file, "line": line, "key": self.key, "value": self.value, "by_hand": self.by_hand or None}


class Patch:
    """The edits for some proposals, which are made together.

    others: edits that belong to no proposal.
    splices: what changes in each file.
    """

    def __init__(self, proposals: Sequence[Proposal], given: Given, others: Sequence[SettingEdit] = ()) -> None:
        self.splices: dict[Document, set[Splice]] = {}
        self._given = given
        self._documents: dict[Path, Document] = {}
        self._refused: dict[SettingEdit, str] = {}
        brokers = max(map(self._brokers_after, proposals), default=0)
        self._setting_edits = [list(dict.fromkeys(self._edits_of(proposal, brokers))) for proposal in proposals]
        self._setting_edits.append(list(others))
        self._make()
        if any(setting_edit.name in FACTORS for setting_edit in self._refused):
            # A higher minimum without the replicas for it would stop the writes.
            self._setting_edits = [
                [_after_replicas(setting_edit) for setting_edit in own] for own in self._setting_edits
            ]
            self._make()

    def _make(self) -> None:
        self.splices, self._refused = {}, {}
        self._final = _strongest(setting_edit for own in self._setting_edits for setting_edit in own)
        slots: dict[Slot, list[SettingEdit]] = {}
        for setting_edit in self._final:
            if setting_edit.by_hand:
                continue
            if setting_edit.slot is None:
                self._try([setting_edit])
            else:
                slots.setdefault(setting_edit.slot, []).append(setting_edit)
        for together in slots.values():
            self._try(together)

    @property
    def edits(self) -> list[Edit]:
        """All edits. A place that several proposals change has its last value."""
        return list(dict.fromkeys(map(self._edit, self._final)))

    def edits_of(self, place: int) -> list[Edit]:
        """The edits of the proposal with this index."""
        return list(dict.fromkeys(map(self._edit, self._setting_edits[place])))

    def _brokers_after(self, proposal: Proposal) -> int:
        for change in proposal.changes:
            if change.name == BROKERS:
                (setting_edit,) = setting_edits(change, proposal.subject, self._given)
                if not setting_edit.by_hand and self._try([setting_edit]):
                    return int(change.value)
        return proposal.subject.spec.shape.brokers

    def _edits_of(self, proposal: Proposal, brokers: int) -> Iterable[SettingEdit]:
        """Yield the edits of a proposal. Those that need more brokers are marked to be done by hand.

        With too few brokers, more replicas would keep Kafka from creating topics.
        """
        for change in proposal.changes:
            for setting_edit in setting_edits(change, proposal.subject, self._given):
                yield (
                    replace(setting_edit, by_hand="add the brokers first")
                    if change.brokers_needed > brokers
                    else setting_edit
                )

    def _line_at(self, origin: str) -> tuple[Document, int]:
        position = position_of(origin)
        if position is None:
            raise NotSafe("it is not in a file")
        path = Path(position.file).resolve()
        if path not in self._documents:
            self._documents[path] = Document(path)
        return self._documents[path], position.line - 1

    def _try(self, together: Sequence[SettingEdit]) -> bool:
        """Make one replacement, or all additions at one place in a file. Returns whether that is safe."""
        first = together[0]
        try:
            document, number = self._line_at(first.origin)
            if first.slot is None:
                assert first.present is not None
                splice = replacement(document, number, first.present, first.value)
            else:
                settings = {first.slot.spelled(setting_edit.name): setting_edit.value for setting_edit in together}
                splice = addition(document, number, first.slot, settings)
            own = self.splices.setdefault(document, set())
            if any(_clashes(splice, other) for other in own):
                raise NotSafe("nodes that need different changes share this place")
        except NotSafe as error:
            self._refused |= dict.fromkeys(together, str(error))
            return False
        own.add(splice)
        return True

    def _edit(self, setting_edit: SettingEdit) -> Edit:
        key, syntax = setting_edit.name, Syntax.LINES
        if setting_edit.slot is not None:
            key, syntax = setting_edit.slot.spelled(setting_edit.name), setting_edit.slot.syntax
        elif setting_edit.present is not None:
            with suppress(NotSafe):
                document, number = self._line_at(setting_edit.origin)
                found = stated_key(document.line(number), key)
                key = found.key if found else key
        lines = tuple(written(syntax, {key: setting_edit.value}))
        if setting_edit.slot is None and file_of(setting_edit.origin).endswith((".yaml", ".yml")) and key.isalpha():
            lines = (f"{key}: {setting_edit.value}",)
        if (
            key in (BROKERS, CONTROLLERS, ZOOKEEPERS) and setting_edit.present is None
        ):  # no key of the files counts them
            lines = (f"({setting_edit.value} {key} in all)",)
        return Edit(
            key,
            setting_edit.value,
            setting_edit.origin,
            lines,
            by_hand=setting_edit.by_hand or self._refused.get(setting_edit, ""),
        )


def _after_replicas(setting_edit: SettingEdit) -> SettingEdit:
    is_minimum = setting_edit.name in (MIN_ISR, TRANSACTIONS_MIN_ISR)
    return (
        replace(setting_edit, by_hand=setting_edit.by_hand or "raise the replicas first")
        if is_minimum
        else setting_edit
    )


def _strongest(every: Iterable[SettingEdit]) -> list[SettingEdit]:
    """Keep the highest value for each place, because later proposals build on earlier ones."""
    found: dict[SettingEdit, SettingEdit] = {}
    for setting_edit in every:
        place = replace(setting_edit, value="")
        found[place] = max(
            setting_edit, found.get(place, setting_edit), key=lambda setting: whole_number(setting.value) or 0
        )
    return list(found.values())


def _clashes(one: Splice, other: Splice) -> bool:
    """Whether two splices change the same characters differently, or would add the same line twice."""
    if one == other or (one.line, one.start) != (other.line, other.start):
        return False
    return bool(one.end) or not set(one.text.splitlines()).isdisjoint(other.text.splitlines())
