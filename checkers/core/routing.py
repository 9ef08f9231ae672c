"""How events reach the methods that check them.

A checker derives from `EventRouter`, and marks its methods:

    @handles(OK)
    def _on_produce(self, event: Produce) -> None: ...  # gets each produce that succeeded

As in Jepsen, an event's `f` is its name, and its `type` is the phase of an operation, such as `invoke` or `ok`. An
`Observation` is what a node records about itself, and `Injected` is a fault.
"""

import inspect
from collections.abc import Callable
from functools import cache, partial
from typing import Any, ClassVar, get_args

from fencepost.histories.event import CLASSES, FAULT_CLASSES, Event
from fencepost.histories.vocabulary import MARKS, Injected, Observation

#: Takes the events of one kind. They agree in `f` and `type`, and in whether they have a `process` and a `node`.
type Handler = Callable[[Any], object]


def handles[Method: Callable[[Any, Any], object]](*types: str) -> Callable[[Method], Method]:
    """Make a method of an `EventRouter` get the events that its parameter's annotation names.

    That is a class of `histories.vocabulary`, or a union. `Event` stands for all that the router gets anyway.
    types: of operations, such as OK; by default all.
    """

    def mark(method: Method) -> Method:
        annotation = next(iter(inspect.get_annotations(method).values()))
        vars(method)["handled"] = get_args(annotation) or (annotation,), types
        return method

    return mark


class EventRouter:
    """Passes each event to the methods that `handles` marks for it, in the order of their definitions."""

    __slots__ = ()

    #: The names (`f`) of the events that it gets; None for all events. Those of the marked methods are added.
    consumes: frozenset[str] | None = None
    #: Whether it also gets every event of the nemesis, whatever the name. Set if a method handles `Injected`.
    consumes_faults: ClassVar[bool] = False
    #: name of a marked method -> (its classes of events, its types of operations)
    _handled: ClassVar[dict[str, tuple[tuple[type[Event], ...], tuple[str, ...]]]] = {}

    def __init_subclass__(cls) -> None:
        """Collect the marked methods, and add the names of their events to `consumes`."""
        super().__init_subclass__()
        marked = {name: method.handled for name, method in vars(cls).items() if hasattr(method, "handled")}
        cls._handled = {**cls._handled, **marked}
        named = tuple(kind for classes, _ in cls._handled.values() for kind in classes if kind is not Event)
        if named:
            # (name, class) of each event. `MARKS` are the events of the nemesis that are not faults, such as `heal`.
            declared = (*CLASSES.items(), *((f, FAULT_CLASSES[f]) for f in MARKS))
            cls.consumes = (cls.consumes or frozenset()).union(f for f, kind in declared if issubclass(kind, named))
            cls.consumes_faults |= Injected in named

    def feed(self, event: Event) -> None:
        """Take the next event. A checker's shared state already includes it."""
        handler = self.handler_for(event)
        if handler is not None:
            handler(event)

    def handler_for(self, event: Event) -> Handler | None:
        """Return what takes events of this kind, or None to ignore them. Raises ValueError for a missing node.

        The suite asks once for each kind of event, so the answer may depend only on the header, on `f` and `type`, and
        on whether the event has a `process` and a `node`.
        """
        classes: tuple[type, type] = type(self), type(event)
        handlers: list[Handler] = [getattr(self, name) for name in _methods(*classes, event.type)]
        if handlers and event.node is None and isinstance(event, Observation):
            raise ValueError("the observation has no node")
        if len(handlers) > 1:
            return partial(_call_all, handlers)
        return handlers[0] if handlers else None


@cache
def _methods(router: Any, kind: Any, type_: str) -> tuple[str, ...]:
    """Return the names of the methods of a router's class for a class and a type of events."""
    marked = router._handled.items()
    return tuple(name for name, (kinds, types) in marked if issubclass(kind, kinds) and (not types or type_ in types))


def _call_all(handlers: list[Handler], event: Event) -> None:
    for handler in handlers:
        handler(event)
