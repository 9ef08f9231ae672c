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
that hold even so (`fencepost.checkers.policy`). `--faults beyond` draws such faults.

A fault that `remains` has no duration: it outlasts the heal, to the end of the run. It strikes a server only if a
majority of its role is left, or if it is asked; what is demanded of the quiet phase is demanded of all others.

What else a fault needs or may have is said by its kind, and nothing beyond that is accepted.
"""

from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field, fields
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import TRAITS, Trait, has_trait
from fencepost.histories.suggestions import did_you_mean
from fencepost.nemesis.core.fields import AT, FIELDS, FaultError
from fencepost.nemesis.core.spellings import stored_form

_TRIGGER = ("point", "count", "from_us", "delay_us", "by")
#: The default of an argument for which "not given" differs from every value.
NOT_GIVEN: Any = None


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
    duration_us: int = NOT_GIVEN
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
    asked: bool = NOT_GIVEN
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
                object.__setattr__(self, name, trigger_from_data(value, where) if name == "at_point" else value)
            except FaultError as error:
                raise InputError(str(error)) from None
        if not isinstance(self.at_point, Trigger | None):
            raise InputError(f'{where}: at_point must be a Trigger or a dict, such as {{"point": "broker.appended"}}')
        if self.duration_us is NOT_GIVEN:
            if not self.remains and self.kind in TRAITS and not has_trait(self.kind, Trait.INSTANT):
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
        if self.asked is not NOT_GIVEN:
            data["asked"] = self.asked
        if self.beyond:
            data["beyond"] = True
        return data


def trigger_from_data(data: Any, where: str) -> Trigger:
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
