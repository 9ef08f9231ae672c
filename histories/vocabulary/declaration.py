"""How an event is declared. Each annotation becomes a property that reads the event's `value` or `epochs`.

    class LeaderStart(ReplicaEvent, f="leader-start"):
        isr: Sequence[int]            # value["isr"]
        min_isr: int | None = None    # optional: an event without it gives the default
        left: Sequence[str] = SOME    # only some events have it; the others raise KeyError
        leader_epoch: Epoch           # epochs["leader_epoch"]
        age_us: Measured[int]         # the node's own measurement, which no rule may take on trust
        from_: int                    # value["from"]: the underscore avoids a keyword or an attribute of `Event`

A field without a default is never guessed. If a damaged history lacks it, reading it raises KeyError (TypeError if
there is no value at all), and the verdict is UNKNOWN. The docstring is the event's entry in the reference.
"""

import inspect
from collections.abc import Callable, Mapping
from enum import Enum, auto
from types import MappingProxyType
from typing import Annotated, Any, ClassVar, NamedTuple, TypeVar, get_args

from fencepost.histories.event import CLASSES, FAULT_CLASSES, Event

#: The type of a field in `epochs`.
Epoch = Annotated[int, "epochs"]
_T = TypeVar("_T")
#: A figure that the checked server has measured itself, such as an age or a size. A broken server reports a wrong
#: one. So a rule may hold it against the server, or compare it with the history, but no tolerance may rest on it.
Measured = Annotated[_T, "measured"]
#: In place of a default: only some events have the field, and reading it from another raises KeyError.
SOME: Any = object()
#: The default of a mapping.
EMPTY: Mapping[Any, Any] = MappingProxyType({})
_ALWAYS = object()


class Section(Enum):
    """The groups of events, in the order of the reference. Those of observations have a title."""

    OPERATIONS = auto()
    APPLICATION_OPERATIONS = auto()
    ENSEMBLE_OPERATIONS = auto()
    FAULTS = auto()
    MARKS = auto()
    PROCESSES = "Processes and disks"
    DERIVED = "Derived state and promises"
    REAL_CLUSTERS = "Real clusters"
    APPLICATIONS = "Real applications"
    RAFT = "Raft"
    CONTROLLER = "Controller"
    BROKERS = "Brokers"
    TIERED_STORAGE = "Tiered storage"
    GROUPS = "Group coordinators"
    SHARE_GROUPS = "Share groups"
    TRANSACTIONS = "Transactions"
    ZOOKEEPER = "ZooKeeper"
    MIGRATION = "Migration"


class Field(NamedTuple):
    """A field of an event.

    name: its name in the history's file.
    is_optional: an event may lack the field without being damaged.
    """

    name: str
    type: Any
    is_epoch: bool
    is_optional: bool
    is_measured: bool = False


class Declared(Event):
    """The base of all declared events. A class without `f` only holds what several events have in common.

    section, key (what the event's key is): arguments of the class, which its subclasses inherit.
    """

    F: ClassVar[str]
    SECTION: ClassVar[Section | None] = None
    KEY: ClassVar[str] = ""
    #: By the name of the attribute.
    FIELDS: ClassVar[Mapping[str, Field]] = EMPTY

    def __init_subclass__(cls, f: str | None = None, section: Section | None = None, key: str | None = None) -> None:
        cls.SECTION, cls.KEY = section or cls.SECTION, cls.KEY if key is None else key
        fields = {name: field for base in cls.__bases__ for name, field in getattr(base, "FIELDS", EMPTY).items()}
        for attribute, annotation in inspect.get_annotations(cls).items():
            if attribute in Event._fields:  # it only narrows the type
                continue
            default = vars(cls).get(attribute, _ALWAYS)
            is_epoch = Epoch in (annotation, *get_args(annotation))
            is_measured = getattr(annotation, "__metadata__", ()) == ("measured",)
            kind = get_args(annotation)[0] if is_measured else annotation
            field = Field(attribute.removesuffix("_"), kind, is_epoch, default is not _ALWAYS, is_measured)
            fields[attribute] = field
            setattr(cls, attribute, property(_getter(field, default)))
        cls.FIELDS = fields
        if f is not None:
            cls.F = f
            (FAULT_CLASSES if cls.SECTION in (Section.FAULTS, Section.MARKS) else CLASSES)[f] = cls

    @classmethod
    def meaning(cls) -> str:
        """Return the first paragraph of the docstring, as one line."""
        return " ".join((cls.__doc__ or "").split("\n\n")[0].split())


def _getter(field: Field, default: Any) -> Callable[[Event], Any]:
    name = field.name
    if default is _ALWAYS or default is SOME:
        return (lambda event: (event.epochs or EMPTY)[name]) if field.is_epoch else (lambda event: event.value[name])
    if field.is_epoch:
        return lambda event: (event.epochs or EMPTY).get(name, default)
    return lambda event: (event.value or EMPTY).get(name, default)


def declared_in(section: Section) -> dict[str, type[Declared]]:
    """Return the events of a section by their `f`, in the order of their declarations."""
    classes: list[tuple[str, Any]] = [*CLASSES.items(), *FAULT_CLASSES.items()]
    return {f: event_class for f, event_class in classes if event_class.SECTION is section}


class Observation(Declared):
    """An event of type `observe`, in which a node records a change of its own state."""

    node: int


class KeyedObservation(Observation):
    """An observation about a partition, a group or another named subject."""

    key: str


class Operation(Declared):
    """The invocation or the completion of a client's operation. A completion repeats the invocation's fields."""

    process: int
