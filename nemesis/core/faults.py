"""A fault as data: its kind, its time or trigger, its duration and its target.

`docs/reference/schedules.md` describes every field. `schedule.reading` reads faults and checks them against their
kinds.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import InitVar, dataclass, field, fields, replace
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import TRAITS, Trait, has_trait
from fencepost.histories.text.durations import as_us
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.fields import AT, FIELDS, FaultError
from fencepost.nemesis.core.spellings import TRIGGER_FIELDS, python_literal, short_form, stored_form
from fencepost.nemesis.core.targets import check_target

_TRIGGER = ("point", "count", "from_us", "delay_us", "by", "after", "on", "peers")
#: The default of an argument for which "not given" differs from every value.
NOT_GIVEN: Any = None


def _read_times(owner: object, names: Sequence[str]) -> None:
    """Convert those fields of a frozen object that were given as a text, such as "300ms"."""
    for name in names:
        if isinstance(text := getattr(owner, name), str):
            object.__setattr__(owner, name, as_us(text))


@dataclass(frozen=True, slots=True, repr=False)
class Trigger:
    """Triggers a fault `delay_us` after `point` is reached for the `count`-th time since `from_us`.

    point: a failpoint (`failpoints`), or a general point (`events`).
    by: count only on the node that the fault with this name hit; None counts on every node.
    is_generated: a Hypothesis strategy chose this trigger, so the test does not fail if it never fires.
    after: count only once the fault with this name was injected or skipped.
    on: count only on nodes that fit this target.
    peers: count only if the other end of the request or message is one of these nodes.
    """

    point: str
    count: int = 1
    from_us: int = 0
    delay_us: int = 0
    by: str | None = None
    is_generated: bool = field(default=False, compare=False, repr=False)
    after: str | None = None
    on: Mapping[str, Any] | None = field(default=None, hash=False)
    peers: tuple[int, ...] | None = None

    def __post_init__(self) -> None:
        _read_times(self, ("from_us", "delay_us"))

    def __repr__(self) -> str:
        """Return the constructor call, without `after`, `on` and `peers` if they are not set."""
        given = [
            f"{name}={getattr(self, name)!r}"
            for name in _TRIGGER
            if name not in ("after", "on", "peers") or getattr(self, name) is not None
        ]
        return f"Trigger({', '.join(given)})"

    def to_data(self) -> dict[str, Any]:
        """Return the trigger as a schedule stores it."""
        data: dict[str, Any] = {"point": self.point, "count": self.count, "from_us": self.from_us}
        if self.delay_us:
            data["delay_us"] = self.delay_us
        if self.by is not None:
            data["by"] = self.by
        if self.after is not None:
            data["after"] = self.after
        if self.on is not None:
            data["on"] = dict(self.on)
        if self.peers is not None:
            data["peers"] = list(self.peers)
        return data


@dataclass(frozen=True, slots=True, repr=False)
class Fault:
    """One fault of a schedule. Times are virtual microseconds since the start of the run.

    Exactly one of `at_us` and `at_point` is set.
    until: the fault ends when this trigger fires, if that is before the end of its duration.
    name: lets later faults target the node that this fault hit.
    draws: the number of the random stream for the fault's own choices; None means its position in the schedule.
    asked: inject the fault even if it destroys the last copy of committed data; None if not given.
    beyond: like `asked`, and afterwards only the rules that must survive such a loss are checked.
    remains: the fault has no duration and lasts to the end of the run.
    part_of: the plugin's fault that it belongs to, and which occurrence of that, such as "double_crash/2".
    every_us, repeats: it occurs at this interval, that many times or until the heal.
    up_to: the upper end of each time that is a range, by its field. The field itself has the lower end.

    The short forms of schedule files work too: `Fault("kill", at="1s", duration="500ms", target="leader orders-0")`,
    and a dict as `at_point`. Raises InputError if one cannot be read, or if a required duration is missing.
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
    new_address: bool | None = None
    removed: bool | None = None
    at: InitVar[str | None] = None
    duration: InitVar[str | None] = None
    delay: InitVar[str | None] = None
    latency: InitVar[str | None] = None
    period: InitVar[str | None] = None
    offset: InitVar[str | None] = None
    until: Trigger | None = None
    request: str | None = None
    error: str | None = None
    times: int | None = None
    applied: bool | None = None
    realistic: bool | None = None
    subject: str | None = None
    peers: Sequence[int] | None = None
    dependency: str | None = None
    call: int | None = None
    untried: bool | None = None
    sticky: bool | None = None
    part_of: str | None = None
    whole: bool | None = None
    every_us: int | None = None
    repeats: int | None = None
    up_to: Mapping[str, int] | None = None
    every: InitVar[str | None] = None

    def __post_init__(
        self,
        at: str | None,
        duration: str | None,
        delay: str | None,
        latency: str | None,
        period: str | None,
        offset: str | None,
        every: str | None,
    ) -> None:
        _read_times(self, ("duration_us", "at_us", "delay_us", "latency_us", "period_us", "every_us"))
        times = {"at": at, "duration": duration, "delay": delay, "latency": latency, "period": period, "offset": offset}
        times["every"] = every
        written: dict[str, Any] = {name: text for name, text in times.items() if text is not None}
        written |= {f"{name}_us": value for name in written if (value := getattr(self, f"{name}_us")) is not None}
        written |= {
            name: value
            for name in ("target", "other", *TRIGGER_FIELDS)
            if isinstance(value := getattr(self, name), dict if name in TRIGGER_FIELDS else str) or callable(value)
        }
        where = f"Fault({self.kind!r})"
        for name, value in (stored_form(written, where) if written else {}).items():
            try:
                object.__setattr__(
                    self, name, trigger_from_data(value, where, name) if name in TRIGGER_FIELDS else value
                )
            except FaultError as error:
                raise InputError(str(error)) from None
        for name in TRIGGER_FIELDS:
            if not isinstance(getattr(self, name), Trigger | None):
                raise InputError(f'{where}: {name} must be a Trigger or a dict, such as {{"point": "broker.appended"}}')
        if self.duration_us is NOT_GIVEN:
            if not self.remains and self.kind in TRAITS and not has_trait(self.kind, Trait.INSTANT):
                raise InputError(f'{where}: the fault has no duration; give it one, such as duration="1s"')
            object.__setattr__(self, "duration_us", 0)

    @property
    def is_generated(self) -> bool:
        """Whether Fencepost has chosen it, and not the user. Only such a fault has a random stream of its own."""
        return self.draws is not None

    @property
    def is_plain(self) -> bool:
        """Whether it occurs once, with fixed times. `schedule.occurrences` turns any other into such faults."""
        return self.every_us is None and not self.up_to

    def longest_us(self, name: str) -> int:
        """Return a time field, or the upper end of its range; 0 if it is not set."""
        return (self.up_to or {}).get(name, getattr(self, name) or 0)

    @property
    def plugin_fault(self) -> str:
        """The name of the plugin's fault that this fault is a part of. Empty if there is none."""
        return (self.part_of or "").partition("/")[0]

    @property
    def is_required(self) -> bool:
        """Whether the verdict is UNKNOWN if the fault is not injected."""
        return self.asked or (self.beyond and not self.is_generated)

    @property
    def may_destroy_data(self) -> bool:
        """Whether the fault is injected even if it destroys the last copy of committed data."""
        return self.asked or self.beyond

    #: The manual of 0.9.0 shows this name too.
    destroys = may_destroy_data

    @property
    def begin_us(self) -> int:
        """The time of the fault, or the time from which it waits for its failpoint."""
        if self.at_us is not None:
            return self.at_us
        assert self.at_point is not None
        return self.at_point.from_us

    @property
    def triggers(self) -> dict[str, Trigger]:
        """The triggers that the fault has, by their field."""
        return {name: trigger for name in TRIGGER_FIELDS if (trigger := getattr(self, name)) is not None}

    def __repr__(self) -> str:
        """Return the constructor call in the short spelling, without the fields that have their defaults."""
        given: dict[str, Any] = {"at_us": self.at_us} if self.at_us is not None else {}
        for item in fields(self)[1:]:
            if (value := getattr(self, item.name)) not in (item.default, {}):
                given[item.name] = _short_trigger(value) if isinstance(value, Trigger) else value
        if not self.duration_us and (self.remains or has_trait(self.kind, Trait.INSTANT)):
            del given["duration_us"]
        arguments = [f"{name}={python_literal(value)}" for name, value in short_form(given).items()]
        return f"Fault({', '.join([python_literal(self.kind), *arguments])})"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Make Hypothesis and IPython use `repr`. They would print every field."""
        printer.text(repr(self))

    def to_data(self) -> dict[str, Any]:
        """Return the fault as a spec or a schedule file stores it."""
        data: dict[str, Any] = {"kind": self.kind}
        if self.name is not None:
            data["name"] = self.name
        if self.at_us is not None:
            data["at_us"] = self.at_us
        if self.at_point is not None:
            data["at_point"] = self.at_point.to_data()
        data["duration_us"] = self.duration_us
        if self.until is not None:
            data["until"] = self.until.to_data()
        if self.target:
            data["target"] = dict(self.target) if isinstance(self.target, Mapping) else self.target
        for name in (*FIELDS, "every_us", "repeats", "up_to"):
            value = getattr(self, name)
            if value is not None:
                data[name] = dict(value) if isinstance(value, Mapping) else value
        if self.part_of is not None:
            data["part_of"] = self.part_of
        if self.draws is not None:
            data["draws"] = self.draws
        if self.asked is not NOT_GIVEN:
            data["asked"] = self.asked
        if self.beyond:
            data["beyond"] = True
        return data


def _short_trigger(trigger: Trigger) -> dict[str, Any]:
    """Return a trigger as a user writes it, without the fields that have their defaults."""
    defaults = {"count": 1, "from_us": 0}
    return short_form({name: value for name, value in trigger.to_data().items() if value != defaults.get(name)})


def without_unused_names(schedule: Sequence[Fault]) -> list[Fault]:
    """Return the faults without the names to which none of them refers."""
    used = {text for fault in schedule for text in _texts_in(replace(fault, name=None).to_data())}
    return [fault if fault.name in used else replace(fault, name=None) for fault in schedule]


def with_plain_names(schedule: Sequence[Fault]) -> list[Fault]:
    """Return the same schedule, with each named fault called by its kind and position, such as "kill-2"."""
    names = {fault.name: f"{fault.kind}-{place}" for place, fault in enumerate(schedule, 1) if fault.name}

    def plain(name: Any) -> Any:
        return names.get(name, name)

    def in_target(target: Any) -> Any:
        if not target:
            return target
        others = {"and": [in_target(member) for member in target["and"]]} if "and" in target else {}
        return {**target, **{key: plain(target[key]) for key in ("name", "but") if key in target}, **others}

    def in_fault(fault: Fault) -> Fault:
        triggers: dict[str, Any] = {
            name: replace(trigger, by=plain(trigger.by), after=plain(trigger.after), on=in_target(trigger.on))
            for name, trigger in fault.triggers.items()
        }
        target, other = in_target(fault.target), in_target(fault.other)
        return replace(fault, name=plain(fault.name), target=target, other=other, **triggers)

    return [in_fault(fault) for fault in schedule]


def _texts_in(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from _texts_in(part)


def at_time(fault: Fault, at_us: int) -> Fault:
    """Return the fault with this time in place of its own time or trigger."""
    return replace(fault, at_us=at_us, at_point=None)


def later(fault: Fault, by_us: int) -> Fault:
    """Return a copy of the fault that starts `by_us` later."""
    if fault.at_point is not None:
        return replace(fault, at_point=replace(fault.at_point, from_us=fault.at_point.from_us + by_us))
    if fault.up_to and "at_us" in fault.up_to:
        fault = replace(fault, up_to={**fault.up_to, "at_us": fault.up_to["at_us"] + by_us})
    return replace(fault, at_us=fault.begin_us + by_us)


def triggered(fault: Fault, trigger: Trigger) -> Fault:
    """Return the fault with this trigger in place of its own time or trigger."""
    return replace(fault, at_us=None, at_point=trigger)


def as_requested(fault: Fault) -> Fault:
    """Return a fault that a user has given. It is required, unless it is generated or says otherwise."""
    is_decided = fault.is_generated or fault.is_required or fault.asked is not NOT_GIVEN
    return fault if is_decided else replace(fault, asked=True)


def stream_number(fault: Fault, place: int) -> int:
    """Return the number of the random stream of the fault at this position of a schedule."""
    return place if fault.draws is None else fault.draws


def schedule_data(faults: Iterable[Fault]) -> list[dict[str, Any]]:
    """Return the faults as a spec or a schedule file stores them."""
    return [fault.to_data() for fault in faults]


def sorted_by_time(faults: Sequence[Fault]) -> list[Fault]:
    """Return the faults sorted by the earliest time at which they can be injected."""
    return sorted(faults, key=lambda fault: fault.begin_us)


def trigger_from_data(data: Any, where: str, field_name: str = "at_point") -> Trigger:
    """Read the field `at_point` or `until`. Raises FaultError, with a message that begins with `where`."""
    inside = f"{where}: {field_name}"
    if not isinstance(data, dict) or not isinstance(data.get("point"), str):
        raise FaultError(f'{inside} needs a point, such as {{"point": "broker.appended"}}')
    for name in data:
        if name not in _TRIGGER:
            raise FaultError(f"{inside}: unknown field {name!r}; {did_you_mean(name, _TRIGGER)}")
    for name in ("by", "after"):
        if not isinstance(data.get(name), str | None):
            raise FaultError(f"{inside}: {name} must be the name of a fault, not {data[name]!r:.60}")
    count = data.get("count", 1)
    if not isinstance(count, int) or isinstance(count, bool) or not 1 <= count < 2**63:
        raise FaultError(f"{inside}: count must be a whole number from 1, not {count!r:.60}")
    if data["point"] in (FAULT_BEGAN, FAULT_ENDED) and (data.get("after") is None or count > 1):
        raise FaultError(f"{inside}: {data['point']} happens once; give the fault's name as after, and no count")
    on = data.get("on")
    if on is not None and (wrong := check_target(on)) is not None:
        raise FaultError(f"{inside}: on: {wrong}")
    if on is not None and on["role"] in ("here", "peer"):
        raise FaultError(f"{inside}: on: {on['role']} is not known before the point is reached; use another target")
    peers = data.get("peers")
    if peers is not None and not (isinstance(peers, list) and peers and all(type(peer) is int for peer in peers)):
        raise FaultError(f"{inside}: peers must be a list of node ids, such as [1001], not {peers!r:.60}")
    return Trigger(
        data["point"],
        count,
        AT.read(data.get("from_us", 0), "from_us", where),
        AT.read(data.get("delay_us", 0), "delay_us", where),
        data.get("by"),
        after=data.get("after"),
        on=on,
        peers=None if peers is None else tuple(peers),
    )
