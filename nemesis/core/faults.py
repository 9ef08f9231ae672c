"""Faults as data, and how they are read.

A fault is data: what (`kind`), when (`at_us`, or `at_point`: the n-th time that a named point of the model is passed),
for how long (`duration_us`, after which it is undone), and at whom (`target`, symbolic; see `targets`). All times are
whole microseconds.

`at_point` has the `point`'s name (see `points`), the `count` (1 where left out), `from_us` (passings before that time
do not count), `delay_us` (it strikes so long after the passing), and `by` (only passings at the node that the fault of
that name struck count). A `name` lets later faults refer to the node that this one strikes; no two faults have the same
one. `draws` is the number of the stream from which the fault's own choices are drawn, its place in the schedule if left
out.

A fault that is `asked` strikes whatever it destroys, the last copy of committed data too. Others are skipped where that
could be lost. Schedules that somebody wrote are read so, unless they say `"asked": false`.

A fault that is `beyond` does the same, and once it has destroyed what had been durable, only those rules are judged
that hold even so (`fencepost.checkers.suite.beyond`). `--faults beyond` draws such faults.

A fault that `remains` has no duration: it outlasts the heal, to the end of the run. It strikes a server only if a
majority of its role is left, or if it is asked; what is demanded of the quiet phase is demanded of all others.

What else a fault needs or may have is said by its kind, and nothing beyond that is accepted.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import InitVar, dataclass, field, fields, replace
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean
from fencepost.nemesis.core.aliases import KIND_WORDS
from fencepost.nemesis.core.fields import ASKED, AT, BEYOND, DRAWS, DURATION, FIELDS, FaultError
from fencepost.nemesis.core.modes import supports_mode
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.core.targets import check_target
from fencepost.nemesis.kinds import KINDS

_COMMON = ("kind", "name", "at_us", "at_point", "duration_us", "target", "draws", "asked", "beyond")
_TRIGGER = ("point", "count", "from_us", "delay_us", "by")
#: The default of an argument for which "not given" differs from every value.
_NOT_GIVEN: Any = None


@dataclass(frozen=True, slots=True)
class Trigger:
    """`delay_us` after the `count`-th passing of `point` (counted from 1, from `from_us` on).

    by: only the node counts that the fault of that name struck; None: every node.
    is_generated: a Hypothesis strategy chose it, so a fault that waits for it in vain does not fail a test.
    """

    point: str
    count: int = 1
    from_us: int = 0
    delay_us: int = 0
    by: str | None = None
    is_generated: bool = field(default=False, compare=False, repr=False)

    def to_data(self) -> dict[str, Any]:
        """As a fault's data holds it."""
        data: dict[str, Any] = {"point": self.point, "count": self.count, "from_us": self.from_us}
        if self.delay_us:
            data["delay_us"] = self.delay_us
        if self.by is not None:
            data["by"] = self.by
        return data


@dataclass(frozen=True, slots=True, repr=False)
class Fault:
    """One fault of a schedule. Times are virtual microseconds since the start of the run.

    Exactly one of `at_us` and `at_point` is set. A later fault may target the node that the one of that `name` struck.
    draws: the number of the stream from which the fault's choices are drawn; None: its place in the schedule.
    asked: somebody wants it whatever it destroys; None unless it is given. beyond: it may destroy what the protocol
    promises to keep.

    It takes the spellings of schedule files too: `Fault("kill", at="1s", duration="500ms", target="leader orders-0")`,
    and a dict as `at_point`. They are converted at once; InputError is raised for one that cannot be read.
    """

    kind: str
    duration_us: int = _NOT_GIVEN
    at_us: int | None = None
    at_point: Trigger | None = None
    target: Any = field(default_factory=dict)
    other: Any = None
    others: str | None = None
    direction: str | None = None
    name: str | None = None
    delay_us: int | None = None
    file: str | None = None
    partition: str | None = None
    replicas: Sequence[int] | None = None
    topic: str | None = None
    setting: str | None = None
    election: str | None = None
    latency_us: int | None = None
    period_us: int | None = None
    loss_per_mille: int | None = None
    offset_us: int | None = None
    rate_ppm: int | None = None
    remains: bool | None = None
    draws: int | None = None
    asked: bool = _NOT_GIVEN
    beyond: bool = False
    directory: int | None = None
    wiped: bool | None = None
    at: InitVar[str | None] = None
    duration: InitVar[str | None] = None
    delay: InitVar[str | None] = None
    latency: InitVar[str | None] = None
    period: InitVar[str | None] = None
    offset: InitVar[str | None] = None

    def __post_init__(
        self, at: str | None, duration: str | None, delay: str | None, latency: str | None, period: str | None,
        offset: str | None,
    ) -> None:
        times = {"at": at, "duration": duration, "delay": delay, "latency": latency, "period": period, "offset": offset}
        written: dict[str, Any] = {name: text for name, text in times.items() if text is not None}
        written |= {f"{name}_us": value for name in written if (value := getattr(self, f"{name}_us")) is not None}
        written |= {name: value for name in ("target", "other", "at_point")
                    if isinstance(value := getattr(self, name), dict if name == "at_point" else str)}
        where = f"Fault({self.kind!r})"
        for name, value in stored_form(written, where).items():
            try:
                object.__setattr__(self, name, _trigger(value, where) if name == "at_point" else value)
            except FaultError as error:
                raise InputError(str(error)) from None
        if not isinstance(self.at_point, Trigger | None):
            raise InputError(f'{where}: at_point must be a Trigger or a dict, such as {{"point": "broker.appended"}}')
        if self.duration_us is _NOT_GIVEN:
            if not self.remains and self.kind in KINDS and KINDS[self.kind].lasts:
                raise InputError(f'{where}: the fault has no duration; give it one, such as duration="1s"')
            object.__setattr__(self, "duration_us", 0)

    @property
    def destroys(self) -> bool:
        """Whether it strikes even where the last copy of something is lost by it."""
        return self.asked or self.beyond

    @property
    def begin_us(self) -> int:
        """When it strikes, or from when on it waits for its point."""
        if self.at_us is not None:
            return self.at_us
        assert self.at_point is not None
        return self.at_point.from_us

    def __repr__(self) -> str:
        """As one would write it: without what was not given."""
        given = [f"{item.name}={value!r}" for item in fields(self)[2:]
                 if (value := getattr(self, item.name)) not in (item.default, {})]
        return f"Fault({', '.join([repr(self.kind), repr(self.duration_us), *given])})"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """For Hypothesis and IPython, which would show every field."""
        printer.text(repr(self))

    def to_data(self) -> dict[str, Any]:
        """The fault as a spec or a schedule file stores it."""
        data: dict[str, Any] = {"kind": self.kind}
        if self.name is not None:
            data["name"] = self.name
        if self.at_us is not None:
            data["at_us"] = self.at_us
        if self.at_point is not None:
            data["at_point"] = self.at_point.to_data()
        data["duration_us"] = self.duration_us
        if self.target:
            data["target"] = dict(self.target) if isinstance(self.target, Mapping) else self.target
        for name in FIELDS:
            value = getattr(self, name)
            if value is not None:
                data[name] = dict(value) if isinstance(value, Mapping) else value
        if self.draws is not None:
            data["draws"] = self.draws
        if self.asked is not _NOT_GIVEN:
            data["asked"] = self.asked
        if self.beyond:
            data["beyond"] = True
        return data


def kinds_of(mode: str) -> tuple[str, ...]:
    """The names of the kinds that schedules of this mode are drawn from, if nobody names others."""
    return tuple(name for name, kind in KINDS.items() if supports_mode(kind.modes, mode) and not kind.only_if_named)


def unknown_kind(name: Any, known: Iterable[str]) -> str:
    """What to say of a kind of fault that is none of the known."""
    if name is None:
        return "the fault has no kind, such as \"kind\": \"pause\""
    return f"unknown kind of fault {name!r:.60}; " + did_you_mean(
        name, known, listed_by="fencepost faults", other_words=KIND_WORDS)


def _fields_of(kind: Any, name: str) -> str:
    """The end of a message about an unknown field: what is meant, of the fields that a fault of that kind takes."""
    own = (*KINDS[kind].needs, *KINDS[kind].may) if isinstance(kind, str) and kind in KINDS else FIELDS
    return did_you_mean(name, (*_COMMON, *own))


def fault_from_data(data: Any, where: str) -> Fault:
    """Read a fault; raises FaultError with `where` (file and place) when a field is missing, wrong or not its."""
    if not isinstance(data, dict):
        raise FaultError(f"{where}: a fault must be an object with a kind, a time and a duration, not {data!r:.60}")
    for name in data:
        if name not in (*_COMMON, *FIELDS):
            raise FaultError(f"{where}: unknown field {name!r}; {_fields_of(data.get('kind'), name)}")
    if not isinstance(data.get("kind"), str) or data["kind"] not in KINDS:
        raise FaultError(f"{where}: {unknown_kind(data.get('kind'), KINDS)}")
    if ("at_us" in data) == ("at_point" in data):
        both = "at and at_point contradict each other; keep one of them"
        neither = 'the fault has no time; give it "at", such as "at": "3s", or "at_point"'
        raise FaultError(f"{where}: {both if 'at_us' in data else neither}")
    name = data.get("name")
    if name is not None and not (isinstance(name, str) and name):
        raise FaultError(f"{where}: name must be a text that is not empty, not {name!r:.60}")
    if "remains" in data and data.get("duration_us", 0) != 0:
        raise FaultError(f"{where}: a fault that remains has no duration; keep one of them")
    needs_none = "remains" in data or not KINDS[data["kind"]].lasts
    if "duration_us" not in data and not needs_none:
        raise FaultError(f'{where}: the fault has no duration; give it one, such as "duration": "1s"')
    return Fault(
        data["kind"], DURATION.read(data.get("duration_us", 0 if needs_none else None), "duration_us", where),
        AT.read(data["at_us"], "at_us", where) if "at_us" in data else None,
        _trigger(data["at_point"], where) if "at_point" in data else None, _target(data, where), name=name,
        draws=DRAWS.read(data["draws"], "draws", where) if "draws" in data else None,
        asked=ASKED.read(data["asked"], "asked", where) if "asked" in data else _NOT_GIVEN,
        beyond=BEYOND.read(data.get("beyond", False), "beyond", where), **_own_fields(data, where))


def schedule_from_data(data: Sequence[Any], where: str) -> list[Fault]:
    """Read a schedule; raises FaultError, also where faults contradict each other or refer to one that is not there."""
    faults = [fault_from_data(fault, f"{where}: fault {index}") for index, fault in enumerate(data)]
    names: dict[str, int] = {}
    for index, fault in enumerate(faults):
        if fault.name is not None and names.setdefault(fault.name, index) != index:
            raise FaultError(f"{where}: fault {index}: fault {names[fault.name]} has the name {fault.name!r} too; "
                             "give each fault another name")
    for index, fault in enumerate(faults):
        for field_name, name in references(fault):
            if name not in names:
                raise FaultError(f"{where}: fault {index}: {field_name} is {name!r:.60}, but no fault has that name; "
                                 + (did_you_mean(name, names) if names else 'give one a "name"'))
    return faults


def references(fault: Fault) -> list[tuple[str, str]]:
    """The names of other faults that a fault refers to, each with the field that does."""
    found = [("by", fault.at_point.by)] if fault.at_point is not None and fault.at_point.by is not None else []
    for target in (fault.target, fault.other or {}):
        found += [(name, target[name]) for name in ("name", "but") if name in target]
    return found


def without_dangling(faults: Iterable[Fault]) -> list[Fault]:
    """The faults of a schedule from which some were taken, so that it can be read again: who would strike nobody is
    gone, too, nobody is spared or waited for who is not there, and of two with one name the later has lost it."""
    kept = list(faults)
    for place, fault in enumerate(kept):
        if fault.name is not None and any(earlier.name == fault.name for earlier in kept[:place]):
            kept[place] = replace(fault, name=None)
    before = None
    while before != kept:
        before = kept
        names = tuple(fault.name for fault in kept)
        kept = [_settled(fault, names) for fault in kept
                if all(target.get("name") in (None, *names) for target in (fault.target, fault.other or {}))]
    return kept


def _settled(fault: Fault, names: tuple[str | None, ...]) -> Fault:
    """The fault without `but` and `by` that refer to nobody."""
    def spares(target: Mapping[str, Any]) -> dict[str, Any]:
        return {name: value for name, value in target.items() if name != "but" or value in names}

    trigger = fault.at_point
    if trigger is not None and trigger.by not in (None, *names):
        trigger = replace(trigger, by=None)
    other = None if fault.other is None else spares(fault.other)
    return replace(fault, target=spares(fault.target), other=other, at_point=trigger)


def _target(data: dict[str, Any], where: str) -> dict[str, Any]:
    kind = KINDS[data["kind"]]
    if "target" not in data:
        if kind.has_target and kind.default_target is None:
            raise FaultError(f'{where}: {kind.name} needs a target, such as "target": "active-controller"')
        return dict(kind.default_target or {})
    if not kind.has_target and "target" not in kind.ignores:
        raise FaultError(f"{where}: {kind.name} has no target; take it out")
    wrong = check_target(data["target"])
    if wrong is not None:
        raise FaultError(f"{where}: target: {wrong}")
    return dict(data["target"])


def _own_fields(data: dict[str, Any], where: str) -> dict[str, Any]:
    """The fields that the kind brings along."""
    kind = KINDS[data["kind"]]
    for name in kind.needs:
        if name not in data:
            raise FaultError(f"{where}: {kind.name} needs {name.removesuffix('_us')}: {FIELDS[name].allowed}")
    own: dict[str, Any] = {}
    for name in data:
        if name in _COMMON:
            continue
        if name not in (*kind.needs, *kind.may, *kind.ignores):
            takes = ", ".join((*kind.needs, *kind.may))
            raise FaultError(f"{where}: {kind.name} has no field {name}; " + (
                f"it can have {takes}" if takes else "take it out"))
        own[name] = FIELDS[name].read(data[name], name, where)
    refusal = kind.refusal(own)
    if refusal is not None:
        raise FaultError(f"{where}: {refusal}")
    if own.get("other") is not None:
        own["other"] = dict(own["other"])
    return own


def _trigger(data: Any, where: str) -> Trigger:
    if not isinstance(data, dict) or not isinstance(data.get("point"), str):
        raise FaultError(f"{where}: at_point needs a point, such as {{\"point\": \"broker.appended\"}}")
    for name in data:
        if name not in _TRIGGER:
            raise FaultError(f"{where}: at_point: unknown field {name!r}; {did_you_mean(name, _TRIGGER)}")
    by = data.get("by")
    if by is not None and not isinstance(by, str):
        raise FaultError(f"{where}: at_point: by must be the name of a fault, not {by!r:.60}")
    count = data.get("count", 1)
    if not isinstance(count, int) or isinstance(count, bool) or count < 1:
        raise FaultError(f"{where}: at_point: count must be a whole number from 1, not {count!r:.60}")
    return Trigger(data["point"], count, AT.read(data.get("from_us", 0), "from_us", where),
                   AT.read(data.get("delay_us", 0), "delay_us", where), by)
